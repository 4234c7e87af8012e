/** The calls of applications for batches: `Job.batch`, `Job.partResults` and `JobHandle.batch`. */
import { randomUUID } from 'node:crypto';
import { BATCH_HEADER, isPartCount, PARTS_HEADER, partIdOf, recordIdOf } from '../../message/batch.ts';
import { Message } from '../consuming/message.ts';
import { cancelMessage, messageResult, messageState, parsedResult } from '../job-state/message-state.ts';
import { type Link, pathOf } from '../link/link.ts';
import type { Broker } from '../queues/broker.ts';
import { type Checks, checked, refuse, shortText } from '../values/checks.ts';
import { invalid } from '../values/errors.ts';
import { JSON_TYPE } from '../values/outgoing.ts';
import { PermanentError } from '../values/permanent-error.ts';
import { BatchPublisher, type ParentCalls, type PartQueue, type SavedBatch } from './batch-publisher.ts';
import { jsonOfData } from './job-data.ts';
import type { EffectiveArguments } from './job-declaration.ts';

/** The number of results that `partResults` asks for at a time. The node returns fewer if they are large. */
const RESULTS_AHEAD = 1_000;
/** The name under which the state is saved among the steps of the parent. */
const STEP = '#batch';

/** The final job of a batch, for `Job.batch`. */
export interface FinalJob<Data = unknown> {
  /** The name by which the handler tells the final job from the parts, which have none. */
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

const FINAL: Checks<FinalJob> = { name: shortText, data: (_, value) => value };

/** Returns the arguments of each job queue of this process. `isFresh`: asks the cluster for them. */
export const argumentReaders = new WeakMap<object, (isFresh: boolean) => Promise<EffectiveArguments>>();

export const takesBatches = (effective: EffectiveArguments): boolean =>
  effective['x-group-header'] === BATCH_HEADER && effective['x-on-failure'] === 'hold';

async function checkQueue(parts: PartQueue): Promise<void> {
  const read = argumentReaders.get(parts);
  if (read === undefined) return refuse('the queue of a batch', 'a job queue, as warren.jobs returns it', parts);
  if (takesBatches(await read(false)) || takesBatches(await read(true))) return;
  throw invalid(`queue '${parts.queue.name}' takes no batches: create it with the option batches: true`);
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
  // No part may run if the final job cannot follow.
  jsonOfData(data);
  if (parent.id === undefined) throw new PermanentError('a job without an id cannot have a batch');
  await checkQueue(parts);
  await new BatchPublisher(callsOf(parent, parent.id), parts).publish(items, name, data);
}

function callsOf({ broker: { link, questions }, queue, message }: Parent, id: string): ParentCalls {
  const progress = Message.progress(message);
  const path = pathOf('warren/results/:vhost/:queue/:id', link.vhost, queue, recordIdOf(id));
  return {
    id,
    queue,
    rootId: message.headers.root_id ?? id,
    saved: progress.saved(STEP) as SavedBatch | undefined,
    newBatchId: randomUUID,
    save: state => progress.record(STEP, state),
    status: () => messageState(questions, queue, id),
    record: record => link.api('PUT', path, { content_type: JSON_TYPE, payload: JSON.stringify(record) }),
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
      // Only the state of the part tells a handler that has returned nothing from a result that is gone.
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
