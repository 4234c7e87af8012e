import { NEVER } from '../../commands/shard-time.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/**
 * A provider that responds with `Retry-After` means all calls, not only those of one job. So a worker can return a job, and make the whole queue
 * back off: it delivers nothing until the job's delay is over. The time is part of the queue's page, so it outlasts a failover. It is apart
 * from an operator's pause, and neither ends the other.
 */

/** Lets the queue back off for at least this time. Its page must have been touched. */
export function backOff(state: ShardState, queue: QueueState, forMs: number): void {
  const untilMs = Math.ceil(state.timeMs + forMs);
  if (queue.backoffUntilMs !== NEVER && queue.backoffUntilMs >= untilMs) return;
  // On the queue's page, this field follows the totals, which must exist.
  state.totalsOf(queue);
  queue.backoffUntilMs = untilMs;
  queue.deadline ??= new Deadline(queue);
  scheduleDeadline(state, queue);
  state.hash.mixWide(untilMs);
}

/** Called when the time is over, or when an operator resumes a queue that is not paused. */
export function endBackoff(state: ShardState, queue: QueueState): void {
  if (queue.backoffUntilMs === NEVER) return;
  state.tracker.touch(queue);
  queue.backoffUntilMs = NEVER;
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
  state.hash.mixWide(queue.id);
}
