import type { QueueState } from '../../state/queue-state.ts';
import { WAIT_OVER } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** Called when a consumer of a moved queue has followed, or is gone. After the last one, the queue no longer waits. */
export function endWaitIfAllFollowed(state: ShardState, queue: QueueState): void {
  if (queue.waitsUntilMs <= WAIT_OVER) return;
  for (const { following } of queue.consumers?.values() ?? []) if (following !== undefined) return;
  endWait(state, queue);
}

/** Ends the wait. The queue is served before its messages expire or exceed its length limit. */
export function endWait(state: ShardState, queue: QueueState): void {
  state.tracker.touch(queue);
  queue.totals!.waitsUntilMs = WAIT_OVER;
  state.pending.touch(queue);
  scheduleDeadline(state, queue);
  state.hash.mixWide(queue.id);
}
