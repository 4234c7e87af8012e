import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { deadLetterQueues } from '../../broker/operators/dead-letter-queues.ts';
import { JOB_SETTINGS } from '../../broker/policies/parameter-records.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { FailedJobs as FailedOfQueue } from '../../http-api/queues.ts';
import { type Death, lastDeathOf } from '../../message/first-life.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeProperties } from '../../message/properties.ts';
import { CachedResponse } from '../lists/cached-response.ts';
import { lengthOf } from '../messages/job-counts.ts';
import type { Messages } from '../messages/messages.ts';
import type { QueueRow } from '../rows/cluster-queries.ts';
import { DeadLetterRoutes, type DeadLetterRoutesDependencies } from './dead-letter-routes.ts';
import { FailedJobCounter, type FailedJobs, type FilledQueue } from './failed-jobs.ts';

/** A queue where dead letters of other queues end. */
export interface FailedQueue extends Pick<QueueRecord, 'vhost' | 'name'> {
  readonly messages: number;
  /** Some of the queues whose dead letters arrive here, and their total number. */
  readonly sources: readonly string[];
  readonly sourceCount: number;
  /** Reads the last death of the oldest message. Undefined if it is not a dead letter, or if no node answers. */
  readonly oldest: () => Promise<Death | undefined>;
}

export interface FailedQueuesDependencies extends DeadLetterRoutesDependencies {
  readonly gateway: DeadLetterRoutesDependencies['gateway'] & Pick<ClusterGateway, 'parameters'>;
  readonly messages: Pick<Messages, 'browse' | 'failures'>;
  readonly queueRows: (queues: readonly QueueRecord[]) => Promise<(queue: QueueRecord) => QueueRow>;
}

const SOURCES_SHOWN = 3;

/**
 * Finds failed messages. They are in queues that receive dead letters, send none, and have no consumer. Queues in which messages wait for a
 * retry send them on.
 */
export class FailedQueues {
  readonly #deps: FailedQueuesDependencies;
  readonly #found: CachedResponse<readonly FailedQueue[]>;
  readonly #counter: FailedJobCounter;
  readonly deadLetters: DeadLetterRoutes;

  constructor(deps: FailedQueuesDependencies) {
    this.#deps = deps;
    this.#counter = new FailedJobCounter(deps.messages, deps.clock);
    this.deadLetters = new DeadLetterRoutes(deps);
    this.#found = new CachedResponse(deps.clock, () => this.#find());
  }

  /** Returns all queues with failed messages, the longest first. */
  all(): Promise<readonly FailedQueue[]> {
    return this.#found.get();
  }

  /** Returns the queues in which dead letters end, including queues whose leader does not answer. */
  async ends(): Promise<readonly QueueRecord[]> {
    const { gateway } = this.#deps;
    const { sources, givesOn } = await this.deadLetters.ways();
    return [...sources.keys()].filter(queue => !givesOn.has(queue.id) && !gateway.settings.of(queue).stream);
  }

  /** Returns the jobs that failed for good, by the queue in which they failed. */
  async jobs(): Promise<readonly FailedJobs[]> {
    return this.#counter.count(await this.#filled());
  }

  /** Undefined if the queue is no job queue. */
  async ofJobQueue(record: QueueRecord): Promise<FailedOfQueue | undefined> {
    const { gateway, queueRows } = this.#deps;
    const { vhost, name } = record;
    if (gateway.parameters.get({ vhost, component: JOB_SETTINGS, name }) === undefined) return undefined;
    const [end] = deadLetterQueues(gateway, vhost, gateway.settings.of(record).deadLetter ?? {});
    if (end === undefined) return {};
    const { counts } = (await queueRows([end]))(end);
    return { queue: end.name, ...(counts && { messages: lengthOf(counts) }) };
  }

  /** Returns the queues with failed messages, the longest first. */
  async #filled(): Promise<readonly FilledQueue[]> {
    const ends = await this.ends();
    const rowOf = await this.#deps.queueRows(ends);
    const filled = ends.flatMap(record => {
      const { counts } = rowOf(record);
      return counts === undefined || counts.consumers > 0 || lengthOf(counts) === 0 ? [] : [{ record, counts }];
    });
    return filled.sort((a, b) => lengthOf(b.counts) - lengthOf(a.counts));
  }

  async #find(): Promise<readonly FailedQueue[]> {
    const found: FailedQueue[] = [];
    for (const { record, counts } of await this.#filled()) {
      const { vhost, name } = record;
      const { names: sources, count: sourceCount } = await this.deadLetters.sourcesOf([record], SOURCES_SHOWN);
      const messages = lengthOf(counts);
      const oldest = new CachedResponse(this.#deps.clock, () => this.#oldest(record));
      found.push({ vhost, name, messages, sources, sourceCount, oldest: () => oldest.get() });
    }
    return found;
  }

  async #oldest({ vhost, name }: QueueRecord): Promise<Death | undefined> {
    const page = await this.#deps.messages.browse({ vhost, queue: name, from: undefined, count: 1, bodyBytesMax: 0 });
    const row = page.ok ? page.value.rows[0] : undefined;
    if (row === undefined) return undefined;
    const { headers } = decodeProperties(decodeMessageBlock(row.block).properties)!;
    return lastDeathOf(headers, row.cameMs, name);
  }
}
