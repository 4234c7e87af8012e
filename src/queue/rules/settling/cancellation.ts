import type { Digest } from '../../../lib/digest.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { removeReady } from '../leaving/give-up.ts';
import { statusOf } from '../remembering/tracking.ts';
import { wake } from '../waiting/delayed-messages.ts';

/** Cancels all messages with an id if the command says so, and answers with their state. */
export function messageStatus(
  state: ShardState,
  queue: QueueState,
  { id, isCancelled }: CommandOf<'message-status'>,
): Outcome {
  if (isCancelled) cancelAll(state, queue, id);
  return { kind: 'status', status: statusOf(state, queue.id, id)! };
}

export function cancelAll(state: ShardState, queue: QueueState, id: Digest): void {
  for (const position of queue.tracking?.positionsOf(id) ?? []) cancelMessage(state, queue, position);
}

/** A message that waits is removed. One that a consumer has is removed when the consumer returns it. */
function cancelMessage(state: ShardState, queue: QueueState, position: number): void {
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  if (chunk.storage!.states[slot] === ReferenceState.checkedOut) {
    state.tracker.touch(chunk);
    chunk.storage!.cancelledColumn()[slot] = 1;
    state.hash.mix(position);
    return;
  }
  if (messages.isAside(position)) wake(state, queue, position);
  if (messages.isReady(position)) removeReady(state, queue, position, 'cancelled');
}
