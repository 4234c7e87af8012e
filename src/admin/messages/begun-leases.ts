/**
 * Each busy AMQP worker keeps asking whether its lease has begun (R41), and the answer is almost always no. Only the queue's leader knows,
 * so the workers of a queue share one query to it for a moment.
 */

import type { Result } from '../../broker/port/broker.ts';
import { locationsOf, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { Clock } from '../../lib/clock.ts';
import { succeeded } from '../../lib/result.ts';
import { type AskingDependencies, queryLeader } from './query-leader.ts';

/** All answers are dropped after this time. A worker learns of its lease that much later. */
const SHARED_MS = 2_000;

type Dependencies = AskingDependencies & { readonly clock: Pick<Clock, 'monotonicMs'> };
type Ids = Promise<Result<ReadonlySet<number>>>;

export class BegunLeases {
  readonly #deps: Dependencies;
  readonly #byQueue = new Map<QueueRecord['id'], Ids>();
  #untilMs = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** The ids of the leases in all partitions of a queue. */
  of(queue: QueueRecord): Ids {
    const nowMs = this.#deps.clock.monotonicMs();
    if (nowMs >= this.#untilMs) {
      this.#byQueue.clear();
      this.#untilMs = nowMs + SHARED_MS;
    }
    return this.#byQueue.getOrInsertComputed(queue.id, () => this.#ask(queue));
  }

  async #ask(queue: QueueRecord): Ids {
    const ids = new Set<number>();
    for (const location of locationsOf(queue)) {
      const response = await queryLeader(this.#deps, 'lease-ids', { ...location, isPart: true }, {});
      if (!response.ok) return response;
      for (const id of response.value) ids.add(id);
    }
    return succeeded(ids);
  }
}
