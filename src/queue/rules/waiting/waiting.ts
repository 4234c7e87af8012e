import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { hasGroup } from '../../commands/group-number.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { rescheduleExpiry } from '../leaving/expiry-tracking.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** When a waiting message may be delivered; `NEVER`: others of its group, or with its id or key, come first, here or in another shard. */
export function turnMs(queue: QueueState, chunk: ReferenceChunk, i: number): number {
  const { grouped, turns, pace } = queue;
  if (queue.isFollower(chunk.positionAt(i))) return NEVER;
  if (grouped === undefined) return 0;
  // With turns, `updateOffers` decides this when the message waits.
  if (turns !== undefined) return chunk.storage!.messageGroupOf(i) === 0 ? 0 : NEVER;
  if (hasGroup(grouped.heldGroups, chunk.storage!.messageGroupOf(i))) return NEVER;
  return grouped.isHead(chunk, i) ? (pace?.pauseEndMs(chunk.storage!.messageGroupOf(i)) ?? 0) : NEVER;
}

/** Makes a message wait for its group's turn. No consumer may have it, and it must not count as ready. */
export function waitBehindGroup(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  untilMs = turnMs(queue, chunk, i),
): void {
  state.tracker.touch(chunk);
  queue.messages.setAside(chunk, i, untilMs, untilMs === NEVER ? ReferenceState.behind : ReferenceState.paced);
  // A returned message may exceed the length limit.
  if (queue.config.length !== undefined) state.pending.touch(queue);
  if (chunk.storage!.waitEndMs(i) === NEVER) return;
  queue.deadline ??= new Deadline(queue);
  scheduleDeadline(state, queue);
}

/** Called when a message leaves its queue for any reason. */
export function forgetId(state: ShardState, chunk: ReferenceChunk, slot: number): void {
  const queue = state.stored(chunk.queue);
  const follower = queue?.queuedIds?.remove(chunk, slot);
  if (follower !== undefined) takeTurnOf(state, queue!, follower);
}

/** Called when the message at `position` no longer waits for an earlier one. A delayed message has its turn later. */
export function takeTurnOf(state: ShardState, queue: QueueState, position: number): void {
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  if (chunk.storage!.states[slot] !== ReferenceState.behind) return;
  reached('shard.next-in-turn');
  state.tracker.touch(chunk);
  if (turnMs(queue, chunk, slot) > state.timeMs) {
    messages.leaveAside(chunk, slot);
    waitBehindGroup(state, queue, chunk, slot);
    return;
  }
  makeReady(state, queue, chunk, slot);
}

/** Makes a message ready that waits aside. Its page must have been touched. */
export function makeReady(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const { messages } = queue;
  messages.wake(chunk, i);
  stampReadySince(state, chunk, i);
  rescheduleExpiry(messages, chunk.positionAt(i), chunk.storage!.times?.[i] ?? NEVER);
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
  reserve(state, queue, chunk, i);
}

/** Makes a ready message wait for a consumer with the release that it needs, if it needs one. Its page must have been touched. */
export function reserve(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const storage = chunk.storage!;
  if (storage.needAt(i) === '' || storage.states[i] !== ReferenceState.ready) return;
  const { messages } = queue;
  messages.readyBytes -= storage.sizeAt(i);
  messages.setAside(chunk, i, NEVER, ReferenceState.reserved);
  messages.passOver(chunk.positionAt(i), chunk.priority);
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
}

/** Records since when a message of a group is ready, for operators. */
export function stampReadySince({ version, timeMs }: ShardState, { storage }: ReferenceChunk, i: number): void {
  const isReady = storage!.states[i] === ReferenceState.ready;
  if (isReady && version >= VERSIONS.groupTurns && storage!.messageGroupOf(i) !== 0)
    storage!.setReadySinceMs(i, timeMs);
}
