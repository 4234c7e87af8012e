import { VERSIONS } from '../../../lib/versions.ts';
import { BATCH_HEADER } from '../../../message/batch.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { moveToEnd } from './deferred-messages.ts';
import { setReadyTime } from './message-group-turns.ts';
import { arrivingGroup, leaveMessageGroup } from './message-groups.ts';

/**
 * A part can arrive after the final job of its batch (`message/batch.ts`): Celery retries a task by publishing it again, and an operator
 * redrives a dead letter. The final job must wait for that part, too. So it stays the last message of its group until a worker has it, and a
 * part that is published for later joins its group at once. A job queue never leaves messages in an old shard, because it tracks them (R33).
 */

export const takesBatches = ({ version }: ShardState, { config }: QueueState): boolean =>
  config.groupHeader === BATCH_HEADER && version >= VERSIONS.v2_0_0;

/** Whether the arriving message belongs to a batch in this queue. */
export const joinsBatch = (state: ShardState, queue: QueueState): boolean =>
  takesBatches(state, queue) && arrivingGroup(state, queue) !== undefined;

/** Moves the final job behind the arriving message, which the queue has at `arrived`, if that is one of its parts. */
export function keepFinalJobLast(state: ShardState, queue: QueueState, arrived: number): void {
  const { grouped } = queue;
  if (grouped === undefined || state.arriving.isBarrier || !joinsBatch(state, queue)) return;
  const position = grouped.previousOf(arrived);
  const chunk = grouped.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  // Only the first message of a group can have run. An operator may have taken and returned any other.
  if (chunk.storage!.barriers?.[slot] && (chunk.storage!.counts[slot] === 0 || !grouped.isHead(chunk, slot)))
    moveBehindParts(state, queue, chunk, slot);
}

/** Called when a message is back that no worker has seen. If it is a final job, it moves behind the parts that have arrived meanwhile. */
export function keepReturnedFinalJobLast(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  slot: number,
): void {
  if (!chunk.storage!.barriers?.[slot] || !takesBatches(state, queue) || queue.isSealed) return;
  // A suspect has run, and keeps its place in the group.
  if (chunk.storage!.isSuspect(slot)) return;
  const grouped = queue.grouped!;
  const head = grouped.headOf(chunk.storage!.messageGroupOf(slot));
  // A deferred message is in no group yet.
  if (head === undefined) return;
  const last = grouped.previousOf(head);
  const lastChunk = grouped.chunkOfHeld(last);
  if (!lastChunk.storage!.barriers?.[lastChunk.slotOf(last)]) moveBehindParts(state, queue, chunk, slot);
}

function moveBehindParts(state: ShardState, queue: QueueState, chunk: ReferenceChunk, slot: number): void {
  const storage = chunk.storage!;
  if (storage.states[slot] === ReferenceState.checkedOut || storage.states[slot] === ReferenceState.delayed) return;
  setReadyTime(state, queue, chunk.positionAt(slot), NEVER);
  // An expired one stays ready, and leaves the queue.
  if (storage.states[slot] !== ReferenceState.behind) return;
  state.tracker.touch(chunk);
  leaveMessageGroup(state, chunk, slot);
  queue.messages.leaveAside(chunk, slot);
  moveToEnd(state, queue, chunk, slot, storage.messageGroupOf(slot));
}
