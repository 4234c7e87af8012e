import { VERSIONS } from '../../../lib/versions.ts';
import { NEVER_FAILED } from '../../commands/limits.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { allowSurplus } from './length-limit.ts';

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

/** The shard time that a stream stores with the arriving message of a backup. Times in a stream never go back, and none is in the future. */
export function restoredArrivalMs(state: ShardState, { id, messages }: QueueState): number {
  const { publishedMs } = state.arriving;
  // The history of a restored queue begins now.
  if (publishedMs === 0 || state.version < VERSIONS.v1_0_0 || !state.queues.has(id)) return state.timeMs;
  const last = messages.tail - 1;
  const chunk = last < messages.firstReady ? undefined : messages.chunkOfHeld(last);
  const lastMs = chunk === undefined ? 0 : chunk.storage!.times![chunk.slotOf(last)]!;
  return Math.min(Math.max(lastMs, state.dayTimes.adopt(state.tracker, publishedMs)), state.timeMs);
}
