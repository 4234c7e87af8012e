import type { QueueId } from '../../lib/ids.ts';
import { exceedsLimit } from '../rules/arriving/length-limit.ts';
import type { ShardState } from '../state/shard-state.ts';

/** A queue with consumers has room between two refusals, so it counts as full for this time after the last one. */
const RECENT_MS = 60_000;

/** The queues whose length limit has refused a publish, and that did so recently or have no room now. */
export function* fullQueues({ queues }: ShardState, nowMs: number): Generator<QueueId> {
  for (const queue of queues.values()) {
    const {
      totals,
      config: { length },
    } = queue;
    if (!totals?.refused || length === undefined || length.overflow === 'drop-head') continue;
    if (nowMs - totals.refusedMs < RECENT_MS || exceedsLimit(queue, length, 1, 1)) yield queue.id;
  }
}
