import { VERSIONS } from '../../../lib/versions.ts';
import { BATCH_HEADER } from '../../../message/batch.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { moveToEnd } from './deferred-messages.ts';
import { setReadyTime } from './message-group-turns.ts';
import { arrivingGroup, leaveMessageGroup } from './message-groups.ts';

/**
 * A part can arrive after the final job of its batch (`message/batch.ts`): Celery retries a task by publishing it again, and an operator
 * redrives a dead letter. The final job must wait for that part, too. So it stays the last message of its group until it is delivered, and a
 * part that is published for later joins its group at once.
 */

/** Whether the arriving message belongs to a batch in this queue. */
export const joinsBatch = (state: ShardState, queue: QueueState): boolean =>
  queue.config.groupHeader === BATCH_HEADER &&
  state.version >= VERSIONS.v2_0_0 &&
  arrivingGroup(state, queue) !== undefined;

/** Moves the final job behind the arriving message, which the queue has at `arrived`, if that is one of its parts. */
export function keepFinalJobLast(state: ShardState, queue: QueueState, arrived: number): void {
  const { grouped } = queue;
  if (grouped === undefined || state.arriving.isBarrier || !joinsBatch(state, queue)) return;
  const position = grouped.previousOf(arrived);
  const chunk = grouped.chunkOfHeld(position);
  const [storage, slot] = [chunk.storage!, chunk.slotOf(position)];
  // Only the first message of a group can have run. An operator may have taken and returned any other.
  if (!storage.barriers?.[slot] || (storage.counts[slot]! > 0 && grouped.isHead(chunk, slot))) return;
  if (storage.states[slot] === ReferenceState.checkedOut || storage.states[slot] === ReferenceState.delayed) return;
  setReadyTime(state, queue, position, NEVER);
  // An expired one stays ready, and leaves the queue.
  if (storage.states[slot] !== ReferenceState.behind) return;
  state.tracker.touch(chunk);
  leaveMessageGroup(state, chunk, slot);
  grouped.leaveAside(chunk, slot);
  moveToEnd(state, queue, chunk, slot, storage.messageGroupOf(slot));
}
