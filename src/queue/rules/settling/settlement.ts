import { asserted, unreachable } from '../../../lib/assert.ts';
import type { ByteReader } from '../../../lib/bytes.ts';
import type { ConsumerId } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { isShovelTag, isWebhookTag, SHARED_WEBHOOK_TAG } from '../../../message/shovel-tags.ts';
import { isDone, Settlement } from '../../commands/commands.ts';
import { DELIVERY_COUNT_MAX, FREE_ENDS, SUSPECT_BYTES_MAX, SUSPECT_LOSSES } from '../../commands/limits.ts';
import { NO_TERMS, readTerms, type SettleTerms, settlementOf } from '../../commands/settle-terms.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import { noteBytes } from '../../pages/notes.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { ClientSession } from '../../state/client-sessions.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import { offer } from '../../state/consumers.ts';
import type { ReturnWork } from '../../state/pending-work.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isOutdated } from '../arriving/last-messages.ts';
import { isExempt } from '../delivering/gate.ts';
import { noteWork } from '../failing/canary.ts';
import { classifyOutcome } from '../failing/circuit-breaker.ts';
import { attemptOf, noteFailure } from '../failing/failures.ts';
import { mayIsolate, noteSuspectSettled } from '../failing/isolation.ts';
import { countsAsAttempt, hasFailed, pauseMsOf } from '../failing/retry-pause.ts';
import { dropPurged, dropReference, releaseFromReader } from '../leaving/drop-reference.ts';
import { noteReturn } from '../leaving/expiry-tracking.ts';
import { countRemoved, giveUp } from '../leaving/give-up.ts';
import { forgetConsumer } from '../managing/deletion.ts';
import { noteDeadline } from '../next-deadline.ts';
import { forgetResult } from '../remembering/results.ts';
import { noteDeparture, noteEnd, noteFailedAttempt } from '../remembering/tracking.ts';
import { delay, markSuspect } from '../waiting/delayed-messages.ts';
import { comeBackToMessageGroup } from '../waiting/message-group-turns.ts';
import { noteReadiness, reserve, turnMs, waitBehindGroup } from '../waiting/waiting.ts';

/**
 * Ends deliveries. A consumer holds each delivered message until it settles it, is closed, or its node is fenced. Then the
 * message is removed (acknowledged), returns to its queue (at once, or after a delay), or is given up (rejected, or at the
 * delivery limit). A number that the consumer does not hold is ignored, so a late or repeated settlement removes nothing.
 *
 * One command can concern any number of messages, but one `apply` settles only `settlementsLeft` of them. The rest waits in
 * `pending.returns`, and is continued with the next entries. The work for one consumer is done in the order of its commands.
 */

const queueOf = ({ queue }: QueueConsumer): QueueState =>
  asserted(queue, 'a consumer that holds a message has a queue');
const storageOf = ({ storage }: ReferenceChunk): ChunkStorage =>
  asserted(storage, 'the chunk of a held message has its storage');

/** Executes the command `settle`, which ends at `end`. */
export function settle(state: ShardState, session: ClientSession, reader: ByteReader, end: number): void {
  const flagged = reader.u8();
  const consumer = session.consumer(reader.u32() as ConsumerId);
  const terms = readTerms(reader, flagged);
  while (reader.position < end) {
    const first = reader.u48();
    const last = reader.u48();
    if (consumer) settleRange(state, consumer, settlementOf(flagged), first, last, terms);
    else state.counters.ignoredSettlements++;
  }
}

/** Settles the deliveries from `first` to `last` that the consumer holds. Other numbers are ignored. */
export function settleRange(
  state: ShardState,
  consumer: QueueConsumer,
  how: Settlement,
  first: number,
  last: number,
  terms = NO_TERMS,
): void {
  const end = Math.min(last, consumer.lastDelivery);
  const held = consumer.unsettled.firstHeld(first, end);
  if (held === 0) {
    state.counters.ignoredSettlements++;
    return;
  }
  if (held === end && state.settlementsLeft > 0 && consumer.pendingWork === 0) {
    settleOne(state, consumer, how, held, terms);
    offer(state, consumer);
    return;
  }
  schedule(state, { kind: 'settle', consumer, how, next: held, last: end, terms }, consumer.pendingWork === 0);
}

/** Returns the deliveries from `first` to `last`, which no client has seen. */
export function withdrawRange(state: ShardState, consumer: QueueConsumer, first: number, last: number): void {
  const next = consumer.unsettled.firstHeld(first, last);
  if (next === 0) return;
  reached('shard.unseen-message-returns');
  schedule(
    state,
    { kind: 'settle', consumer, how: Settlement.unseen, next, last, terms: NO_TERMS },
    consumer.pendingWork === 0,
  );
}

/** Returns all messages of the consumer, and removes it. Its deliveries must have stopped. */
export function closeConsumer(state: ShardState, consumer: QueueConsumer): void {
  consumer.isLeaving = true;
  schedule(state, { kind: 'close', consumer }, consumer.pendingWork === 0);
}

/** Closes all consumers of a fenced client session, then removes it. */
export function closeSession(state: ShardState, session: ClientSession): void {
  schedule(state, { kind: 'fence', session }, state.pending.returns.length === 0);
}

/** Continues left-over work, the oldest first, until this `apply` reaches its limit. */
export function continueReturns(state: ShardState): void {
  const { returns } = state.pending;
  let done = 0;
  while (done < returns.length && state.settlementsLeft > 0) {
    const work = returns[done]!;
    if (!step(state, work)) break;
    if (work.kind !== 'fence') work.consumer.pendingWork--;
    done++;
  }
  if (done > 0) returns.splice(0, done);
}

/** `isFirst`: no older work concerns the same consumers, so this work may begin at once. */
function schedule(state: ShardState, work: ReturnWork, isFirst: boolean): void {
  if (isFirst && state.settlementsLeft > 0 && step(state, work)) return;
  if (work.kind !== 'fence') work.consumer.pendingWork++;
  reached('shard.return-work-left-over');
  state.pending.returns.push(work);
}

/** Returns whether the work is finished. */
function step(state: ShardState, work: ReturnWork): boolean {
  switch (work.kind) {
    case 'settle':
      return stepSettle(state, work);
    case 'close':
      return stepClose(state, work.consumer);
    case 'fence':
      return stepFence(state, work.session);
    default:
      return unreachable(work);
  }
}

function stepSettle(state: ShardState, work: Extract<ReturnWork, { kind: 'settle' }>): boolean {
  const { consumer, last, terms } = work;
  let next = consumer.unsettled.firstHeld(work.next, last);
  while (next > 0 && state.settlementsLeft > 0) {
    settleOne(state, consumer, work.how, next, terms);
    if (work.how === Settlement.ended) work.how = Settlement.spared;
    next = consumer.unsettled.firstHeld(next + 1, last);
  }
  offer(state, consumer);
  if (next > 0) work.next = next;
  return next === 0;
}

function stepClose(state: ShardState, consumer: QueueConsumer): boolean {
  let next = consumer.unsettled.firstHeld(1, consumer.lastDelivery);
  while (next > 0 && state.settlementsLeft > 0) {
    settleOne(state, consumer, lossOf(state, consumer), next, NO_TERMS);
    next = consumer.unsettled.firstHeld(next + 1, consumer.lastDelivery);
  }
  if (next > 0) return false;
  forgetConsumer(state, consumer);
  return true;
}

/** How the loss of a consumer counts for its messages. Operators do not process those that they take, and shovels are lost with their node. */
function lossOf({ version }: ShardState, { state, tag }: QueueConsumer): Settlement {
  if (state === 'taker' || (version >= VERSIONS.v0_4_0 && isShovelTag(tag))) return Settlement.spared;
  return version >= VERSIONS.delayedMessages ? Settlement.lost : Settlement.return;
}

function stepFence(state: ShardState, session: ClientSession): boolean {
  for (const consumer of session.consumers.values()) {
    if (state.settlementsLeft <= 0 || !stepClose(state, consumer)) return false;
    // Each consumer counts towards the limit, even if it holds nothing.
    state.settlementsLeft--;
  }
  reached('shard.fenced-sender-gone');
  state.sessions.remove(session);
  return true;
}

/** The consumer must hold `number`. */
function settleOne(
  state: ShardState,
  consumer: QueueConsumer,
  asked: Settlement,
  number: number,
  terms: SettleTerms,
): void {
  const queue = queueOf(consumer);
  state.tracker.touch(queue);
  const position = consumer.unsettled.take(state, number);
  if (consumer.isAlone && consumer.unsettled.count === 0) noteSuspectSettled(state, queue, consumer);
  state.settlementsLeft--;
  state.hash.mix(position ^ asked);
  const isGone = isDone(asked);
  if (consumer.isReader) {
    if (isGone || asked === Settlement.discard) state.totalsOf(queue).settled++;
    releaseFromReader(state, queue, position);
    return;
  }
  const { messages } = queue;
  state.counters.checkedOut--;
  messages.unacked--;
  if (queue.permits !== undefined) state.effects.addLimited(queue.id);
  const chunk = messages.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  const told = asked === Settlement.ended ? endOf(consumer, storageOf(chunk), i) : asked;
  // The failures of one endpoint among many tell nothing about the others, and a message without a call does not use the rate.
  const isOfOne = hasFailed(told) && consumer.tag === SHARED_WEBHOOK_TAG && state.version >= VERSIONS.v0_4_0;
  const isUncalled = told === Settlement.released && terms.attempt === undefined && isWebhookTag(consumer.tag);
  if (isOfOne && isUncalled) queue.pace?.stepBack(queue.config.rate);
  if (isUncalled && queue.permits !== undefined && state.version >= VERSIONS.v0_5_0) queue.permits.returned++;
  const isJudged = queue.circuit !== undefined && !isOfOne && !isExempt(state, consumer);
  // A framework acknowledges a message that has failed, after it has told the reason.
  const failure = isGone && state.version >= VERSIONS.v0_5_0 ? terms.attempt : undefined;
  const work = failure === undefined ? told : Settlement.failed;
  const judged = isJudged
    ? classifyOutcome(state, consumer, chunk, i, work, !isGone && isLastReturn(queue, chunk, i, told), isGone)
    : told;
  const how = isGone ? told : judged;
  if (queue.canary !== undefined && !isExempt(state, consumer)) noteWork(state, queue, consumer, work);
  if (how === Settlement.unseen) {
    const { lengths, notes } = storageOf(chunk);
    consumer.bytesDelivered -= lengths[i]! + noteBytes(notes?.get(i));
  }
  const isCancelled = !isGone && storageOf(chunk).cancelled?.[i] === 1;
  const isReplaced = !isGone && how !== Settlement.discard && isOutdated(queue, chunk, i);
  if (!isGone && !isCancelled && !isReplaced && how !== Settlement.discard && !isLastReturn(queue, chunk, i, how)) {
    requeueMessage(state, consumer, position, how, terms);
    if (queue.turns !== undefined) comeBackToMessageGroup(state, queue, chunk, i, true);
    return;
  }
  messages.unackedBytes -= storageOf(chunk).sizeAt(i);
  if (isGone || isCancelled || isReplaced) {
    if (isGone) {
      state.counters.settled++;
      state.totalsOf(queue)[how === Settlement.moved ? 'moved' : 'settled']++;
    } else countRemoved(state, queue, isCancelled);
    if (storageOf(chunk).tracked !== undefined) {
      if (failure !== undefined) noteEnd(state, queue, chunk, i, 'rejected', failure);
      else noteDeparture(state, consumer, chunk, i, isCancelled ? 'cancelled' : isReplaced ? 'replaced' : how);
    }
    dropReference(state, chunk, i);
    if (chunk.alive === 0) messages.chunkEmptied(state.tracker, state.pool, chunk);
    else if (messages.delayed > 0 || queue.grouped !== undefined) chunk.packOnce(state.pool);
    return;
  }
  const reason = how === Settlement.discard ? 'rejected' : 'delivery_limit';
  const isKept = giveUp(state, queue, chunk, i, reason, attemptOf(state, consumer, how, terms.attempt));
  if (!isKept) state.counters.discarded++;
  // Another dead letter leaves less room for expired messages.
  else noteDeadline(state, queue);
}

/**
 * What the orderly end of its consumer means for the message that it has had longest. Clients end in this way when they are restarted, and
 * also when a handler has failed. So a message with new progress has not failed. Otherwise, the first ends are free, except where a message
 * is never delivered alone.
 */
function endOf(consumer: QueueConsumer, storage: ChunkStorage, i: number): Settlement {
  if (storage.hasProgressed(i)) return Settlement.spared;
  const isNeverAlone = queueOf(consumer).config.deliveryLimit === 0 || !maySuspect(consumer, storage, i);
  return isNeverAlone || storage.freeEndsAt(i) >= FREE_ENDS ? Settlement.lost : Settlement.ended;
}

/** An exclusive consumer gets all messages in order, and there are no other consumers to protect. */
const maySuspect = ({ isExclusive }: QueueConsumer, { lengths }: ChunkStorage, i: number): boolean =>
  !isExclusive && lengths[i]! <= SUSPECT_BYTES_MAX;

/** Whether the message has reached the delivery limit. */
function isLastReturn({ config }: QueueState, chunk: ReferenceChunk, i: number, how: Settlement): boolean {
  if (config.deliveryLimit === undefined || how === Settlement.unseen || !countsAsAttempt(config, how)) return false;
  const { counts, pardons } = storageOf(chunk);
  return counts[i]! - (pardons?.[i] ?? 0) >= config.deliveryLimit;
}

/** Returns the message to its place, or delays it first. It carries `redelivered` from now on if a client may have seen it. */
function requeueMessage(
  state: ShardState,
  consumer: QueueConsumer,
  position: number,
  how: Settlement,
  terms: SettleTerms,
): void {
  const queue = queueOf(consumer);
  const { messages } = queue;
  const chunk = messages.chunkOfHeld(position);
  dropPurged(state, queue, chunk);
  state.tracker.touch(chunk);
  const storage = storageOf(chunk);
  const i = chunk.slotOf(position);
  const size = storage.sizeAt(i);
  messages.unackedBytes -= size;
  storage.endProgress(i);
  const delayMs = delayLeftMs(state, storage, i);
  const askedMs = how === Settlement.unseen ? 0 : noteAttempt(state, consumer, chunk, i, how, terms.pauseMs);
  const pauseMs = Math.max(askedMs, delayMs);
  const attempt = attemptOf(state, consumer, how, terms.attempt);
  if (attempt !== undefined) noteFailure(state, queue, chunk, i, attempt);
  if (storage.tracked !== undefined) {
    forgetResult(state, queue, storage.idOf(i, 'tracked'));
    if (attempt !== undefined) noteFailedAttempt(state, queue, chunk, i, attempt);
  }
  const timeMs = storage.times?.[i] ?? NEVER;
  // An expired message is not delayed.
  if ((pauseMs > 0 || storage.isDeferred(i)) && timeMs > state.timeMs) {
    reached('shard.returned-message-rests');
    delay(state, queue, position, state.timeMs + pauseMs);
    return;
  }
  if (storage.isSuspect(i) && timeMs > state.timeMs && mayIsolate(state, queue, chunk, i, true)) {
    markSuspect(state, queue, position);
    return;
  }
  if (turnMs(queue, chunk, i) > state.timeMs && timeMs > state.timeMs) {
    waitBehindGroup(state, queue, chunk, i);
    state.counters.ready++;
    return;
  }
  storage.states[i] = ReferenceState.ready;
  messages.readyBytes += size;
  messages.putBack(position);
  noteReadiness(state, chunk, i);
  noteReturn(messages, position, timeMs);
  noteDeadline(state, queue);
  state.counters.ready++;
  state.pending.touch(queue);
  reserve(state, queue, chunk, i);
}

/** The time for which a message that an operator has taken is still delayed. */
function delayLeftMs({ timeMs }: ShardState, storage: ChunkStorage, i: number): number {
  const untilMs = storage.delayedAgainUntilMs(i);
  if (untilMs === 0) return 0;
  asserted(storage.dues, 'a delayed message has a due time')[i] = 0;
  return untilMs - timeMs;
}

/** Messages may be released without limit. When the count has reached its maximum, further failures reduce the pardons instead. */
function countReturn({ version }: ShardState, storage: ChunkStorage, i: number, isFailure: boolean): void {
  const { counts } = storage;
  const isFull = version >= VERSIONS.releases && counts[i]! >= DELIVERY_COUNT_MAX - 1;
  if (!isFull) {
    counts[i] = Math.min(counts[i]! + 1, DELIVERY_COUNT_MAX);
    if (!isFailure) storage.pardonColumn()[i]!++;
  } else if (isFailure && storage.pardons?.[i]) storage.pardons[i]!--;
}

/** Counts the return of a message, and returns its delay. */
function noteAttempt(
  state: ShardState,
  consumer: QueueConsumer,
  chunk: ReferenceChunk,
  i: number,
  how: Settlement,
  askedMs: number,
): number {
  const queue = queueOf(consumer);
  state.totalsOf(queue).returned++;
  const storage = storageOf(chunk);
  const { config } = queue;
  countReturn(state, storage, i, countsAsAttempt(config, how));
  const attempts = storage.counts[i]! - (storage.pardons?.[i] ?? 0);
  if (how === Settlement.ended) storage.countFreeEnd(i);
  if ((how === Settlement.lost || how === Settlement.ended) && maySuspect(consumer, storage, i)) {
    // Before its last attempt, a message is a suspect at once. Otherwise, it might be lost for good together with a harmful one.
    const isLastChance = config.deliveryLimit !== undefined && attempts >= config.deliveryLimit;
    storage.setLosses(i, isLastChance ? SUSPECT_LOSSES : Math.min(storage.lossesAt(i) + 1, SUSPECT_LOSSES));
  }
  if (how === Settlement.postponed || askedMs > 0) return askedMs;
  return pauseMsOf(config, how, attempts, chunk.positionAt(i));
}
