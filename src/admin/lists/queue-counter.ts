import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { QueueStatistics } from '../../broker/operators/queue-statistics.ts';
import { type Clock, pause } from '../../lib/clock.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';

/** A planned change of a leader takes some milliseconds, an election less than a second. */
const PAUSES_MS = [50, 100, 200, 400];

export interface CountingDependencies {
  readonly gateway: Pick<ClusterGateway, 'topology'>;
  readonly queries: Pick<ClusterQueries, 'lists'>;
  readonly clock: Pick<Clock, 'after'>;
}

/** Asks the leaders for the numbers of queues, for one list. */
export class QueueCounter {
  readonly #deps: CountingDependencies;
  #pausesMs: readonly number[] = PAUSES_MS;

  constructor(deps: CountingDependencies) {
    this.#deps = deps;
  }

  /**
   * Asks about at most 1,000 queues, and again about those without an answer, because their shard soon has a new leader. If that was in
   * vain, the rest of the list does not wait.
   */
  async count(queues: readonly QueueId[]): Promise<ReadonlyMap<QueueId, QueueStatistics>> {
    const { gateway, queries, clock } = this.#deps;
    const counts = new Map(await queries.lists.queueStatistics(queues));
    const missing = (): QueueId[] =>
      queues.filter(id => !counts.has(id) && gateway.topology.queueById(id) !== undefined);
    for (const pauseMs of this.#pausesMs) {
      if (missing().length === 0) return counts;
      await pause(clock, pauseMs);
      for (const [id, numbers] of await queries.lists.queueStatistics(missing())) counts.set(id, numbers);
    }
    if (missing().length > 0) this.#pausesMs = [];
    return counts;
  }
}
