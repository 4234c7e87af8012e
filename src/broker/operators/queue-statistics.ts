import type { NodeId } from '../../lib/ids.ts';
import type { QueueCounts } from '../../queue/rules/managing/queue-counts.ts';
import type { QueueEndings, QueueTraffic } from '../../queue/views/shard-view.ts';

/** Rates per second, averaged over the last seconds. */
export interface QueueRates extends Omit<QueueTraffic, 'timed' | 'workedMs'> {
  /** The change in ready messages. */
  readonly ready: number;
  readonly unacked: number;
  readonly resting: number;
}

/** The numbers of a queue that operators see; `QUEUE_NUMBERS` describes each of them. A queue that was never used has no totals. */
export interface QueueNumbers extends QueueCounts, Partial<QueueTraffic>, Partial<QueueEndings> {
  /** See `QueueRateSampler.consumerCapacity`. */
  readonly capacity: number;
  /** See `runnableJobs`. */
  readonly runnable?: number | undefined;
  /** See `QueueBrowser.waitingSinceMs`. */
  readonly waitingSinceMs: number | undefined;
  /** Undefined while the queue is active, and for a new queue. */
  readonly idleSinceMs: number | undefined;
}

export interface QueueStatistics extends QueueNumbers {
  /** The node that answered for the queue. */
  readonly node: NodeId;
  /** Undefined while the queue is idle. */
  readonly rates: QueueRates | undefined;
}
