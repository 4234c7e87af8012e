import { VERSIONS } from '../../../lib/versions.ts';
import { NEVER_FAILED } from '../../commands/limits.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { arrivalMs } from '../remembering/history-copies.ts';
import { namesToChange } from '../remembering/stream-names.ts';
import { allowSurplus } from './surplus.ts';

/** Continues the past of the arriving message, which an operator, a task or a backup has stored again at `position`. */
export function continuePast(state: ShardState, queue: QueueState, position: number): void {
  if (queue.isStream) return;
  const { deliveryCount, isAboveLimit } = state.arriving.again!;
  if (isAboveLimit) allowSurplus(state, queue);
  if (deliveryCount === 0) return;
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  const storage = chunk.storage!;
  const hasFailed = deliveryCount !== NEVER_FAILED;
  storage.counts[slot] = hasFailed ? deliveryCount : 1;
  if (!hasFailed) storage.pardonColumn()[slot] = 1;
}

/**
 * Called when these queues have accepted the arriving message of a lasting publisher. If it was in a queue before, it is from the restore of
 * a single queue. The shard may forget that publisher, so the time shows a later restore that it may be a repetition.
 */
export function noteRestore(state: ShardState, queues: readonly QueueState[]): void {
  if (state.arriving.again === undefined || state.version < VERSIONS.v2_0_0) return;
  for (const queue of queues) {
    state.tracker.touch(queue);
    // The time in the totals of a stream would let the maximum age of its other messages begin again.
    const record = queue.isStream ? namesToChange(state, queue) : state.totalsOf(queue);
    record.restoredMs = Math.ceil(state.timeMs);
  }
}

/**
 * Returns the shard time that a stream stores with the arriving message of a backup. Times in a stream never go back, and none is in the
 * future. The maximum age begins again.
 */
export function restoreArrival(state: ShardState, stream: QueueState): number {
  const { id, messages } = stream;
  const { publishedMs } = state.arriving;
  // The history of a restored queue begins now.
  if (publishedMs === 0 || state.version < VERSIONS.v76 || !state.queues.has(id)) return state.timeMs;
  state.tracker.touch(stream);
  state.totalsOf(stream).restoredMs = Math.floor(state.timeMs);
  scheduleDeadline(state, stream);
  const lastMs = messages.ready === 0 ? 0 : arrivalMs(messages, messages.tail - 1);
  return Math.min(Math.max(lastMs, state.dayTimes.adopt(state.tracker, publishedMs)), state.timeMs);
}
