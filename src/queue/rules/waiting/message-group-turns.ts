import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { type MessageGroupTurn, type TurnList, withdraw } from '../../state/turn-list.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { makeReady, stampReadySince, waitBehindGroup } from './waiting.ts';

/**
 * The rules for groups that have several unacknowledged messages, or take turns. The first waiting messages of a group may be delivered, as
 * many as it has free places. A delayed message takes no place, except in a group with a single place.
 */

/** Adds the message at `position`, which has just arrived, to the end of its group. A new group is the last one to have its turn. */
export function joinTurn(
  turns: TurnList,
  position: number,
  messageGroup: number | undefined,
  isBarrier: boolean,
): void {
  const chunk = turns.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  if (isBarrier && messageGroup !== undefined) chunk.storage!.barrierColumn()[i] = 1;
  const isNew = messageGroup === undefined || turns.turnOf(messageGroup) === undefined;
  if (messageGroup !== undefined) turns.join(position, messageGroup);
  if (isNew && turns.isFair) chunk.storage!.turnColumn()[i] = ++turns.lastTurn;
}

/** Called when a message leaves its queue for any reason. */
export function leaveTurn(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  const turns = queue.turns!;
  const messageGroup = chunk.storage!.messageGroupOf(i);
  const next = turns.leave(chunk, i);
  if (next !== undefined && turns.isFair) {
    const nextChunk = turns.chunkOfHeld(next);
    state.tracker.touch(nextChunk);
    nextChunk.storage!.turnColumn()[nextChunk.slotOf(next)] = chunk.storage!.turns?.[i] ?? 0;
  }
  updateOffers(state, queue, turns.turnOf(messageGroup));
}

/** Called when a consumer gets a message. `wasOut`: it already had a place in its group. */
export function takeTurn(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  wasOut: boolean,
): void {
  const turns = queue.turns!;
  const turn = turns.turnWith(chunk, i);
  if (turn === undefined) return;
  if (!wasOut) turns.handedOut(turn, chunk.positionAt(i));
  if (turns.isFair) {
    const head = turns.headOf(turn.messageGroup)!;
    const headChunk = turns.chunkOfHeld(head);
    state.tracker.touch(headChunk);
    state.tracker.touch(queue);
    headChunk.storage!.turnColumn()[headChunk.slotOf(head)] = ++turns.lastTurn;
  }
  updateOffers(state, queue, turn);
  // After a suspect, or a change of settings, another message may be ready already.
  if (turns.config.groupRate !== undefined)
    pauseOffered(state, queue, turn.messageGroup, queue.pace!.pauseEndMs(turn.messageGroup));
}

/** Called when a message has been returned, or its delay is over. `wasOut`: it had a place in its group until now. */
export function comeBackToMessageGroup(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  wasOut: boolean,
): void {
  rejoin(queue.turns!, chunk, i, wasOut);
  updateOffers(state, queue, queue.turns!.turnWith(chunk, i));
}

/** Puts a message back into its group, but changes no offers. */
export function rejoin(turns: TurnList, chunk: ReferenceChunk, i: number, wasOut: boolean): void {
  const turn = turns.turnWith(chunk, i);
  if (turn === undefined) return;
  const now = chunk.storage!.states[i];
  if (wasOut) turn.out--;
  if (now === ReferenceState.suspect) turn.out++;
  else if (now !== ReferenceState.delayed) turns.putBehind(turn, chunk.positionAt(i));
}

/** Whether a message that has just arrived has its turn, or will have it at a known time. If it must not wait, it needs its turn now. */
export function findTurn(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): boolean {
  const turn = queue.turns!.turnWith(chunk, i);
  if (turn === undefined) return true;
  updateOffers(state, queue, turn);
  if (turn.offered.at(-1) !== chunk.positionAt(i)) return false;
  stampReadySince(state, chunk, i);
  const mayWait = (chunk.storage!.times?.[i] ?? NEVER) > state.timeMs;
  return mayWait || (queue.pace?.pauseEndMs(turn.messageGroup) ?? 0) <= state.timeMs;
}

/** Offers the messages that may be delivered, and withdraws those that earlier messages have displaced. */
export function updateOffers(state: ShardState, queue: QueueState, turn: MessageGroupTurn | undefined): void {
  if (turn === undefined) return;
  const turns = queue.turns!;
  for (;;) {
    const { offered } = turn;
    const freeSlots = turns.freeSlotsOf(turn);
    const next = turns.nextOf(turn);
    const last = offered.at(-1) ?? -1;
    if (offered.length > freeSlots || (offered.length === freeSlots && next < last)) {
      reached('shard.group-turn-taken-back');
      withdraw(turn, last);
      turns.putBehind(turn, last);
      setReadyTime(state, queue, last, NEVER);
    } else {
      if (offered.length === freeSlots || !turns.isOpen(turn, next)) return;
      turns.offer(turn, next);
      setReadyTime(state, queue, next, queue.pace?.pauseEndMs(turn.messageGroup) ?? 0);
    }
  }
}

/** Called when the message at `position` has its turn because a time has passed. Other messages of its group may have their turn, too. */
export function updateOffersAt(state: ShardState, queue: QueueState, position: number): void {
  if (queue.turns === undefined) return;
  const chunk = queue.messages.chunkOfHeld(position);
  const turn = queue.turns.turnWith(chunk, chunk.slotOf(position));
  updateOffers(state, queue, turn);
  // Earlier messages may have taken the place of a suspect.
  const hasSlot = turn === undefined || turn.offered.includes(position) || state.version < VERSIONS.neededReleases;
  if (!hasSlot) setReadyTime(state, queue, position, NEVER);
}

/** Called when the rate of message groups has changed. */
export function updateAllOffers(state: ShardState, queue: QueueState): void {
  for (const turn of queue.turns?.messageGroups ?? []) updateOffers(state, queue, turn);
}

/** Delays the offered messages of a group. */
export function pauseOffered(state: ShardState, queue: QueueState, messageGroup: number, untilMs: number): void {
  for (const position of queue.turns?.turnOf(messageGroup)?.offered ?? [])
    setReadyTime(state, queue, position, untilMs);
  if (queue.turns !== undefined || state.version < VERSIONS.returnedToLateGroup) return;
  const head = queue.grouped?.headOf(messageGroup);
  if (head !== undefined && queue.messages.isReady(head)) setReadyTime(state, queue, head, untilMs);
}

/** Makes a waiting message ready from `untilMs` on; `NEVER`: it waits for others. An expired one stays as it is, and leaves the queue. */
export function setReadyTime(state: ShardState, queue: QueueState, position: number, untilMs: number): void {
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  const { states, times } = chunk.storage!;
  if ((times?.[i] ?? NEVER) <= state.timeMs) return;
  const isReady = states[i] === ReferenceState.ready;
  if (isReady && untilMs <= state.timeMs) return;
  state.tracker.touch(chunk);
  state.tracker.touch(queue);
  if (untilMs <= state.timeMs) {
    makeReady(state, queue, chunk, i);
    return;
  }
  if (isReady) messages.readyBytes -= chunk.storage!.sizeAt(i);
  else messages.leaveAside(chunk, i);
  waitBehindGroup(state, queue, chunk, i, untilMs);
  if (isReady) messages.passOver(position, chunk.priority);
  scheduleDeadline(state, queue);
}
