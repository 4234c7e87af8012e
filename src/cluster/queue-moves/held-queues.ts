import type { QueueRecord } from '../../broker/records/topology-records.ts';
import type { QueueId } from '../../lib/ids.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import type { Replicas } from '../node-session/replicas.ts';

/** Publishes to a queue that moves or changes its partitions usually wait for some milliseconds. Operators hear of those that wait for this time. */
const LONG_MS = 10_000;

export interface HeldQueue {
  readonly queue: QueueRecord;
  readonly forMs: number;
}

/** Knows since when publishes to queues wait, because the queues leave their shards (R33) or change their partitions (R34). */
export class HeldQueues {
  readonly #replicas: Replicas;
  readonly #nodeSession: () => NodeSession | undefined;
  readonly #sinceMs = new Map<QueueId, number>();
  #nowMs = 0;

  constructor(replicas: Replicas, nodeSession: () => NodeSession | undefined) {
    this.#replicas = replicas;
    this.#nodeSession = nodeSession;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const held = new Set(this.#nodeSession()?.holds.queues());
    // When nodes have started again, they hold nothing, but the shard that the queue is leaving refuses their publishes.
    for (const { driver, machine } of this.#replicas.shards()) {
      if (driver.isServing) for (const { queue } of machine.departures()) held.add(queue);
    }
    for (const queue of this.#sinceMs.keys()) if (!held.has(queue)) this.#sinceMs.delete(queue);
    for (const queue of held) if (!this.#sinceMs.has(queue)) this.#sinceMs.set(queue, nowMs);
  }

  /** The queues and partitions whose publishes have waited for a long time. */
  *waiting(): Generator<HeldQueue> {
    const { topology } = this.#replicas.metadata.machine;
    for (const [id, sinceMs] of this.#sinceMs) {
      const queue = topology.queueById(id);
      const forMs = this.#nowMs - sinceMs;
      if (queue !== undefined && forMs >= LONG_MS) yield { queue, forMs };
    }
  }
}
