import { assert } from '../../../lib/assert.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { SUSPECT_CRASHES } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { rescheduleExpiry } from '../leaving/expiry-tracking.ts';
import { giveUpReady } from '../leaving/give-up.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { endDeferral } from './deferred-messages.ts';
import { comeBackToMessageGroup, findTurn, rejoin, updateOffersAt } from './message-group-turns.ts';
import { reserve, stampReadySince, turnMs, waitBehindGroup } from './waiting.ts';

/** Delays the message at `position`, which no consumer has and which does not count as ready, until `untilMs`. */
export function delay(state: ShardState, queue: QueueState, position: number, untilMs: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  queue.messages.setAside(chunk, chunk.slotOf(position), untilMs);
  state.counters.resting++;
  // Delayed messages count towards the length limit.
  if (queue.config.length !== undefined) state.pending.touch(queue);
  queue.deadline ??= new Deadline(queue);
  scheduleDeadline(state, queue);
}

/** Makes a message a suspect: it may have ended its consumers. No consumer may have it, and it must not count as ready. */
export function markSuspect(state: ShardState, queue: QueueState, position: number): void {
  reached('shard.suspect-waits');
  const chunk = queue.messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  failureRulesOf(state).isolate(state, queue, chunk, chunk.slotOf(position));
  state.counters.ready++;
  queue.deadline ??= new Deadline(queue);
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
}

/** Delays a message that has just arrived. If it must not wait at all, it expires. */
export function delayNew(
  state: ShardState,
  queue: QueueState,
  position: number,
  untilMs: number,
  expiryMs: number,
): void {
  reached('shard.message-for-later');
  if (expireIfDue(state, queue, position, expiryMs)) return;
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  messages.readyBytes -= chunk.storage!.sizeAt(chunk.slotOf(position));
  state.counters.ready--;
  delay(state, queue, position, untilMs);
  messages.passOver(position, chunk.priority);
  scheduleDeadline(state, queue);
}

/** Makes a message that has just arrived wait for others of its group, if it must. */
export function waitForTurn(state: ShardState, queue: QueueState, position: number, expiryMs: number): void {
  const { messages, turns } = queue;
  const chunk = messages.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  if (turns !== undefined && !queue.isFollower(position) && findTurn(state, queue, chunk, i)) return;
  if (turnMs(queue, chunk, i) <= state.timeMs || expireIfDue(state, queue, position, expiryMs)) return;
  messages.readyBytes -= chunk.storage!.sizeAt(i);
  waitBehindGroup(state, queue, chunk, i);
  messages.passOver(position, chunk.priority);
  scheduleDeadline(state, queue);
}

function expireIfDue(state: ShardState, queue: QueueState, position: number, expiryMs: number): boolean {
  if (expiryMs > state.timeMs) return false;
  if (!giveUpReady(state, queue, position, 'expired')) state.counters.expired++;
  return true;
}

/** Records when the delay of a message has ended, because its age counts from then. The message must still be delayed. */
function recordDueTime({ version, timeMs }: ShardState, storage: ChunkStorage, slot: number): void {
  if (version >= VERSIONS.v2_0_0) storage.dueSinceColumn()[slot] = Math.min(storage.dueMs(slot), timeMs);
}

/** Makes the message at `position` ready, whatever it waits for. A suspect is no longer one until its next crash. */
export function wake(state: ShardState, queue: QueueState, position: number): void {
  const { messages } = queue;
  state.tracker.touch(queue);
  const chunk = messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  const slot = chunk.slotOf(position);
  const storage = chunk.storage!;
  const wasSuspect = storage.states[slot] === ReferenceState.suspect;
  const wasDelayed = storage.states[slot] === ReferenceState.delayed;
  if (wasSuspect) storage.setCrashes(slot, SUSPECT_CRASHES - 1);
  if (wasDelayed) {
    recordDueTime(state, storage, slot);
    state.counters.resting--;
    state.counters.ready++;
  }
  messages.wake(chunk, slot);
  stampReadySince(state, chunk, slot);
  rescheduleExpiry(messages, position, storage.times?.[slot] ?? NEVER);
  if (queue.turns !== undefined && (wasSuspect || wasDelayed)) rejoin(queue.turns, chunk, slot, wasSuspect);
}

/** Makes the message ready whose wait ends first, other than a deferred one. There must be one. Returns its position. */
export function wakeFirst(state: ShardState, queue: QueueState): number {
  const { messages } = queue;
  assert(messages.firstMsIn('dueOrder') !== NEVER, () => `no message is delayed in queue ${queue.id}`);
  const position = messages.dueOrder!.firstPosition;
  messages.dueOrder!.pop();
  wake(state, queue, position);
  return position;
}

/**
 * Makes messages ready whose delay is over, and also expired ones, which then leave with the others. False: this `apply` has reached its
 * limit.
 */
export function wakeDueMessages(state: ShardState, queue: QueueState): boolean {
  const { messages } = queue;
  state.pending.touch(queue);
  while (messages.firstDueMs <= state.timeMs) {
    if (state.expiriesLeft === 0) {
      reached('shard.rests-left-over');
      scheduleDeadline(state, queue);
      return false;
    }
    state.expiriesLeft--;
    if (messages.firstMsIn('deferredOrder') <= state.timeMs) {
      endDeferral(state, queue);
      continue;
    }
    if (waitsOn(state, queue)) continue;
    const position = wakeFirst(state, queue);
    updateOffersAt(state, queue, position);
    reserveAgain(state, queue, position);
  }
  scheduleDeadline(state, queue);
  return true;
}

/** The message at `position` has waited for something else until now. An expired one leaves the queue. */
export function reserveAgain(state: ShardState, queue: QueueState, position: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  if ((chunk.storage!.times?.[slot] ?? NEVER) > state.timeMs) reserve(state, queue, chunk, slot);
}

/** If the next message must still wait after its delay, for a free consumer or for its group, makes it wait and returns true. */
function waitsOn(state: ShardState, queue: QueueState): boolean {
  const { messages } = queue;
  const position = messages.dueOrder!.firstPosition;
  const chunk = messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  const { storage } = chunk;
  const isOver = (storage!.times?.[slot] ?? NEVER) <= state.timeMs;
  if (storage!.states[slot] !== ReferenceState.delayed || isOver) return false;
  // A suspect is the first message of its group, or needs a place there.
  const isSuspect = storage!.isSuspect(slot) && failureRulesOf(state).mayIsolate(state, queue, chunk, slot, false);
  if (!isSuspect && turnMs(queue, chunk, slot) <= state.timeMs) return false;
  state.tracker.touch(queue);
  state.tracker.touch(chunk);
  messages.dueOrder!.pop();
  recordDueTime(state, storage!, slot);
  messages.leaveAside(chunk, slot);
  if (isSuspect) failureRulesOf(state).isolate(state, queue, chunk, slot);
  else waitBehindGroup(state, queue, chunk, slot);
  state.counters.resting--;
  state.counters.ready++;
  if (queue.turns !== undefined) comeBackToMessageGroup(state, queue, chunk, slot, false);
  return true;
}

/** Called when the rate of groups has changed. Messages no longer wait because of the old rate. */
export function endPauses(state: ShardState, queue: QueueState): void {
  queue.pace?.forgetPauses();
  for (const chunk of queue.grouped?.chunks?.values() ?? []) {
    for (let i = 0; i < chunk.slots; i++) {
      const position = chunk.positionAt(i);
      if (chunk.storage!.states[i] !== ReferenceState.paced || !queue.messages.isAside(position)) continue;
      wake(state, queue, position);
      reserveAgain(state, queue, position);
    }
  }
}
