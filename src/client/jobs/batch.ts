/** The calls of applications for batches: `Job.batch`, `Job.partResults` and `JobHandle.batch`. */
import { randomUUID } from 'node:crypto';
import { BATCH_HEADER, isPart, isPartCount, PARTS_HEADER, partIdOf, recordIdOf } from '../../message/batch.ts';
import { Message } from '../consuming/message.ts';
import { cancelMessage, messageResult, messageState, parsedResult } from '../job-state/message-state.ts';
import { type Link, pathOf } from '../link/link.ts';
import type { Broker } from '../queues/broker.ts';
import { type Checks, checked, refuse, shortString } from '../values/checks.ts';
import { invalid, messageOf } from '../values/errors.ts';
import { JSON_TYPE } from '../values/outgoing.ts';
import { PermanentError } from '../values/permanent-error.ts';
import { BatchPublisher, type ParentCalls, type PartQueue, type SavedBatch } from './batch-publisher.ts';
import { jsonOfData, parsedData } from './job-data.ts';
import type { EffectiveArguments } from './job-declaration.ts';
import { type Schema, validated } from './schema.ts';

/** The number of results that `partResults` asks for at a time. The node returns fewer if they are large. */
const RESULTS_AHEAD = 1_000;
/** The name under which the state is saved among the steps of the parent. */
const STEP = '#batch';

/** The final job of a batch, for `Job.batch`. */
export interface FinalJob<Data = unknown> {
  /** The name by which the handler distinguishes the final job from the parts, which have none. */
  readonly name: string;
  /** The data of the final job. Default: null. */
  readonly data?: Data;
}

/** How far a batch has come, as `JobHandle.batch` returns it. */
export interface BatchProgress {
  /** The parts that have succeeded. */
  readonly done: number;
  /** The parts that have failed with no attempt left. */
  readonly failed: number;
  /** The number of all parts. */
  readonly total: number;
}

const FINAL: Checks<FinalJob> = { name: shortString, data: (_, value) => value };

interface QueueRules {
  readonly schema: Schema<unknown, unknown> | undefined;
  /** `isFresh`: asks the cluster for them. */
  readArguments(isFresh: boolean): Promise<EffectiveArguments>;
  untilNextStream(): AbortSignal;
}

/** What a batch must know of each job queue of this process, and applications need not. */
export const rulesOfQueues = new WeakMap<object, QueueRules>();

/** Why a queue with these arguments takes no batches. A final job would run without a part that has left the queue unfinished. */
export function unfitForBatches(effective: EffectiveArguments): string | undefined {
  if (effective['x-group-header'] !== BATCH_HEADER) return 'create it with the option batches: true';
  if (effective['x-on-failure'] !== 'hold')
    return "its onFailure is not 'hold', or the cluster's upgrade is not finished";
  if (effective['x-track'] === undefined) return 'it has several partitions, and so keeps no states of its jobs';
  const losesParts =
    effective['x-message-ttl'] !== undefined ||
    effective['x-overflow'] === 'drop-head' ||
    effective['x-overflow'] === 'reject-publish-dlx';
  return losesParts ? 'its argument x-message-ttl or x-overflow would remove parts' : undefined;
}

/** No part may run if the final job, which has this data, cannot follow. */
async function checkQueue(parts: PartQueue, rules: QueueRules, data: unknown): Promise<void> {
  const json = jsonOfData(data);
  const why = unfitForBatches(await rules.readArguments(false)) && unfitForBatches(await rules.readArguments(true));
  if (why !== undefined) throw invalid(`queue '${parts.queue.name}' takes no batches: ${why}`);
  if (rules.schema === undefined) return;
  await validated(rules.schema, parsedData(json)).catch(error => {
    throw invalid(`the final job does not match the schema of queue '${parts.queue.name}': ${messageOf(error)}`);
  });
}

/** The job that calls `batch`. */
export interface Parent {
  readonly broker: Broker;
  readonly queue: string;
  readonly id: string | undefined;
  readonly message: Message;
}

export async function publishBatch(
  parent: Parent,
  parts: PartQueue,
  items: Iterable<unknown> | AsyncIterable<unknown>,
  given: FinalJob,
): Promise<void> {
  const { name, data = null } = checked<FinalJob>('batch', given, FINAL);
  if (!name) throw invalid('the final job of a batch needs a name, by which its handler tells it from the parts');
  if (typeof items === 'string' || !(Symbol.iterator in Object(items) || Symbol.asyncIterator in Object(items)))
    refuse('the items', 'an array, a generator or a stream', items);
  if (parent.id === undefined) throw new PermanentError('a job without an id cannot have a batch');
  if (isPart(parent.message.headers))
    throw new PermanentError(
      'a part cannot have a batch, because its own final job would not wait for it: add the items to the outer batch, or begin their batch in its final job',
    );
  const rules = rulesOfQueues.get(parts);
  if (rules === undefined) return refuse('the queue of a batch', 'a job queue, as warren.jobs returns it', parts);
  await checkQueue(parts, rules, data);
  await new BatchPublisher(callsOf(parent, parent.id), parts, rules.untilNextStream).publish(items, name, data);
}

function callsOf({ broker: { link, questions }, queue, message }: Parent, id: string): ParentCalls {
  const progress = Message.progress(message);
  return {
    id,
    queue,
    rootId: message.headers.root_id ?? id,
    saved: progress.saved(STEP) as SavedBatch | undefined,
    newBatchId: randomUUID,
    save: state => progress.record(STEP, state),
    status: () => messageState(questions, queue, id),
    record(kind, record) {
      const path = pathOf('warren/results/:vhost/:queue/:id', link.vhost, queue, recordIdOf(id, kind));
      return link.api('PUT', path, { content_type: JSON_TYPE, payload: JSON.stringify(record) });
    },
    cancel: () => cancelMessage(questions, queue, id),
  };
}

/** Yields the results of the parts whose final job is this message. */
export async function* partResults({ broker, queue, message }: Parent): AsyncGenerator<unknown, void, undefined> {
  const { [BATCH_HEADER]: id, [PARTS_HEADER]: total } = message.headers;
  if (typeof id !== 'string' || !isPartCount(total)) throw invalid('only the final job of a batch has partResults');
  const path = pathOf('warren/results/:vhost/:queue', broker.link.vhost, queue);
  for (let first = 0; first < total;) {
    const ids = Array.from({ length: Math.min(RESULTS_AHEAD, total - first) }, (_, i) => partIdOf(id, first + i));
    const { results, read } = await broker.link.api('POST', path, { ids });
    const stored = new Map(results.map(result => [result.id, result]));
    const values = ids.slice(0, read).map(async part => {
      const result = stored.get(part);
      // The state of the part says why its result is gone, or that a worker without this client has given none.
      if (result === undefined) return messageResult(broker.questions, queue, part);
      const body = Buffer.from(result.payload, result.payload_encoding === 'base64' ? 'base64' : 'utf8');
      return parsedResult({ body, contentType: result.content_type ?? '' });
    });
    for (const outcome of await Promise.allSettled(values)) {
      if (outcome.status === 'rejected') throw outcome.reason;
      yield outcome.value;
    }
    first += read;
  }
}

export async function batchProgress(link: Link, queue: string, parent: string): Promise<BatchProgress | undefined> {
  const { batch } = await link.api(
    'GET',
    pathOf('warren/job-queues/:vhost/:queue/batches/:id', link.vhost, queue, parent),
  );
  return batch && { done: batch.done, failed: batch.failed, total: batch.total };
}
