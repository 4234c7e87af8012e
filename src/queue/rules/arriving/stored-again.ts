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
