import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { CREDIT_WAIT_MS } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ArrivingMessage } from '../../pages/arriving-message.ts';
import { NO_GROUP, ReferenceState, WAS_DEFERRED } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { allowSurplus } from '../arriving/surplus.ts';
import { dropPurgedAtTail } from '../leaving/drop-reference.ts';
import { scheduleExpiry } from '../leaving/expiry-tracking.ts';
import { noteCopy } from '../remembering/history-copies.ts';
import { arrivingGroup, joinMessageGroup } from './message-groups.ts';

/**
 * A reminder for tomorrow must not suffer from the rules for the work of today. A deferred message is a delayed one that counts as arriving
 * only when it is due. Until then, the queue's time to live does not run, `drop-head` ignores the message, and it is in no group.
 *
 * - `ChunkStorage.deferrals` marks the message, and has the group that it will join.
 * - When it is due, it becomes a delayed message whose delay is over.
 * - Groups and `drop-head` go by positions, so a message that these concern then gets a new position at the end of the queue. Other messages
 *   keep theirs, and do not wait for a backlog.
 * - A retry that a worker has published is work that the queue has accepted before, so it pushes no other message out.
 * - The old shard of a queue that has moved has no new positions (R33). So a queue with groups leaves no deferred message there.
 */

/** The queue's time to live for an arriving message that is due at `dueMs`. Consumers need a moment to get it. */
export const ttlAfterMs = ({ timeMs }: ShardState, { messageTtlMs }: QueueState, dueMs: number): number =>
  dueMs - timeMs + Math.max(messageTtlMs, CREDIT_WAIT_MS);

/** Marks the arriving message at `position`, which must be delayed next. */
export function defer(state: ShardState, queue: QueueState, position: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  const messageGroup = queue.grouped && arrivingGroup(state, queue);
  chunk.storage!.deferralColumn()[slot] = messageGroup ?? NO_GROUP;
  if (messageGroup !== undefined && state.arriving.isBarrier) chunk.storage!.barrierColumn()[slot] = 1;
  if (queue.grouped !== undefined) joinMessageGroup(state, queue, position, undefined, false);
}

/** Ends the deferral of the message that is due or expires first. */
export function endDeferral(state: ShardState, queue: QueueState): void {
  const { messages } = queue;
  const position = messages.deferredOrder!.firstPosition;
  messages.deferredOrder!.pop();
  const chunk = messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  state.tracker.touch(queue);
  state.tracker.touch(chunk);
  messages.leaveAside(chunk, slot);
  const { deferrals, times } = chunk.storage!;
  const messageGroup = deferrals![slot] === NO_GROUP ? undefined : deferrals![slot];
  deferrals![slot] = WAS_DEFERRED;
  const isOver = (times?.[slot] ?? NEVER) <= state.timeMs;
  // A message that waits for an earlier one with its id or key keeps its position, unless it joins a group.
  const mayBeDropped = queue.config.length?.overflow === 'drop-head' && !queue.isFollower(position);
  const isRetry = chunk.storage!.isRetry(slot);
  if ((messageGroup === undefined && !mayBeDropped) || isOver || queue.isSealed) messages.countAside(chunk, slot);
  else {
    reached('shard.deferred-message-moves');
    moveToEnd(state, queue, chunk, slot, messageGroup);
  }
  if (isRetry && state.version >= VERSIONS.v2_0_0) allowSurplus(state, queue);
}

/** Moves a message that waits aside, and is neither counted nor in a group, to the end of the queue and of this group. */
export function moveToEnd(
  state: ShardState,
  queue: QueueState,
  from: ReferenceChunk,
  i: number,
  messageGroup?: number,
): void {
  const { messages, queuedIds, tracking } = queue;
  const { priority } = from;
  state.totalsOf(queue).repositioned++;
  dropPurgedAtTail(state, queue, priority);
  const position = messages.append(state.tracker, state.pool, Object.assign(new ArrivingMessage(), { priority }));
  const chunk = messages.chunkOfHeld(position);
  const [storage, slot] = [chunk.storage!, chunk.slotOf(position)];
  storage.copySlot(slot, from.storage!, i);
  chunk.isMixed = true;
  if (queue.grouped !== undefined && storage.turns !== undefined) storage.turns[slot] = 0;
  queuedIds?.move(from, i, position);
  tracking?.move(from, i, position);
  // `prepareBundles` may have passed this chunk.
  noteCopy(state, queue, chunk, slot);
  from.storage!.notes?.delete(i);
  from.storage!.stackTraces?.clear(i);
  from.storage!.states[i] = ReferenceState.gone;
  from.alive--;
  if (queue.grouped !== undefined)
    joinMessageGroup(state, queue, position, messageGroup, storage.barriers?.[slot] === 1);
  messages.countAside(chunk, slot);
  messages.passOver(position, priority);
  scheduleExpiry(state, messages, position, storage.times?.[slot] ?? NEVER);
  if (from.alive === 0) messages.chunkEmptied(state.tracker, state.pool, from);
  else from.packOnce(state.pool);
}
