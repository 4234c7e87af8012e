import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { DeathReason } from '../../../message/death-headers.ts';
import type { FailedAttempt } from '../../../message/failure-reason.ts';
import { isHistory } from '../../commands/histories.ts';
import { configOfDeadLetters, type QueueConfig } from '../../commands/queue-config.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { DeadLetterBox } from '../../state/dead-letters.ts';
import { Deadline } from '../../state/deadlines.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { QueueTotals } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { showBeforeDrop } from '../delivering/stream-readers.ts';
import { failureOfDeadLetter, forgetFailure } from '../failing/failures.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { takeNotes } from '../remembering/notes.ts';
import { trackEnd } from '../remembering/tracking.ts';
import { leaveMessageGroup } from '../waiting/message-groups.ts';
import { forgetId } from '../waiting/waiting.ts';
import { drop, dropReference, releaseRow } from './drop-reference.ts';

/**
 * Dead-letters a message, or drops it if the queue has no target for it. Returns whether it is a dead letter now. `attempt`: the failed
 * attempt that is the cause.
 */
export function giveUp(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  reason: DeathReason,
  attempt?: FailedAttempt,
): boolean {
  const { deadLetter, failedTarget } = queue.config;
  const target = deadLetter ?? (reason === 'delivery_limit' ? failedTarget : undefined);
  const isKept = target !== undefined && !(target.atMostOnce && queue.deadLetters?.isFull(state) === true);
  const totals = state.totalsOf(queue);
  if (queue.isStream) {
    totals.truncated++;
    showBeforeDrop(state, queue, chunk, i);
    if (isHistory(queue.id)) setCutTime(state, queue, totals, chunk.storage!.times![i]!);
  } else {
    totals.giveUp(reason);
    if (!isKept) totals.dropped++;
    if (!isHistory(queue.id)) state.effects.addGivenUp(queue, reason, isKept);
  }
  if (chunk.storage!.tracked !== undefined) {
    trackEnd(state, queue, chunk, i, reason, attempt, isKept ? target : undefined);
  }
  if (isKept) moveToDeadLetters(state, queue, chunk, i, reason, attempt);
  else drop(state, queue, chunk, i);
  if (chunk.alive === 0) queue.messages.chunkEmptied(state.tracker, state.pool, chunk);
  return isKept;
}

/** Drops the `oldest` or the `firstRow` of a stream's bundles. */
export function dropBundled(state: ShardState, stream: QueueState, what: 'oldest' | 'firstRow'): void {
  const { messages } = stream;
  const bundles = messages.bundles!;
  const dropped = bundles[what];
  const { count, bytes, timeMs } = dropped;
  if (count > 1) reached('shard.whole-bundle-dropped');
  state.tracker.touch(stream);
  const totals = state.totalsOf(stream);
  totals.truncated += count;
  if (isHistory(stream.id)) setCutTime(state, stream, totals, timeMs);
  messages.ready -= count;
  messages.readyBytes -= bytes;
  state.counters.ready -= count;
  state.counters.expired += count;
  state.hash.mix(~bundles.head);
  if (bundles.drop(state.tracker, dropped)) releaseRow(state, bundles);
  scheduleDeadline(state, stream);
}

/** Records that a history has dropped a message, which arrived at `timeMs`, before its maximum age. */
function setCutTime({ timeMs: nowMs }: ShardState, { config }: QueueState, totals: QueueTotals, timeMs: number): void {
  if (timeMs + (config.stream!.maxAgeMs ?? NEVER) > nowMs) totals.cutMs = Math.floor(timeMs);
}

/** Gives up a ready message. Returns whether it is a dead letter now. */
export function giveUpReady(state: ShardState, queue: QueueState, position: number, reason: DeathReason): boolean {
  const chunk = leaveReady(state, queue, position);
  const isKept = giveUp(state, queue, chunk, chunk.slotOf(position), reason);
  afterRemoval(state, queue, chunk, position);
  return isKept;
}

/** Counts a message that left its queue because it was cancelled, or because of a purge or a newer message. */
export function countRemoved(state: ShardState, queue: QueueState, isCancelled: boolean): void {
  state.counters.purged++;
  state.totalsOf(queue)[isCancelled && state.version >= VERSIONS.cancelledTotals ? 'cancelled' : 'purged']++;
}

/** Removes a ready message from any position, without dead-lettering it. `successor` names the job that replaces it. */
export function removeReady(
  state: ShardState,
  queue: QueueState,
  position: number,
  how: 'purged' | 'cancelled' | 'replaced' = 'purged',
  successor?: FailedAttempt,
): void {
  const chunk = leaveReady(state, queue, position);
  if (chunk.storage!.tracked !== undefined) trackEnd(state, queue, chunk, chunk.slotOf(position), how, successor);
  dropReference(state, chunk, chunk.slotOf(position));
  if (chunk.alive === 0) queue.messages.chunkEmptied(state.tracker, state.pool, chunk);
  countRemoved(state, queue, how === 'cancelled');
  afterRemoval(state, queue, chunk, position);
}

function leaveReady(state: ShardState, queue: QueueState, position: number): ReferenceChunk {
  state.tracker.touch(queue);
  const chunk = queue.messages.chunkOfTaken(position);
  queue.messages.readyBytes -= chunk.storage!.sizeAt(chunk.slotOf(position));
  state.counters.ready--;
  state.hash.mix(~position);
  return chunk;
}

function afterRemoval(state: ShardState, queue: QueueState, chunk: ReferenceChunk, position: number): void {
  queue.messages.passOver(position, chunk.priority);
  if (queue.messages.isWholeBehindHead(chunk)) chunk.pack(state.pool);
  scheduleDeadline(state, queue);
}

const losesNoDeadLetter = ({ deadLetter, failedTarget }: QueueConfig): boolean =>
  (deadLetter ?? failedTarget)?.atMostOnce === false;

/** Whether the capacity for dead letters is used up, and the queue may lose none. New messages could become further ones. */
export const isFullOfDeadLetters = (state: ShardState, { config, deadLetters }: QueueState): boolean =>
  losesNoDeadLetter(config) && deadLetters?.isFull(state) === true;

/** Whether consumers wait, because they give up messages faster than the dead letters leave. Publishers go on meanwhile. */
export const awaitsDeadLetters = ({ timeMs }: ShardState, { config, deadLetters }: QueueState): boolean =>
  deadLetters !== undefined &&
  deadLetters.holdsUntilMs !== NEVER &&
  deadLetters.holdsUntilMs > timeMs &&
  losesNoDeadLetter(config);

/** Moves the reference into the dead-letter box. Its share of the body stays in use. */
function moveToDeadLetters(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  reason: DeathReason,
  attempt: FailedAttempt | undefined,
): void {
  const box = queue.deadLetters ?? openDeadLetterBox(state, queue);
  state.tracker.touch(box);
  state.tracker.touch(chunk);
  const { entries, positions, lengths, shares, states, ids, messageGroups, failures } = chunk.storage!;
  const failure = failures === undefined ? attempt : failureOfDeadLetter(state, queue, chunk, i, attempt);
  if (ids !== undefined) forgetId(state, chunk, i);
  if (messageGroups !== undefined) leaveMessageGroup(state, chunk, i);
  if (failures !== undefined) forgetFailure(state, chunk, i);
  const notes = takeNotes(state, chunk, i);
  // The new shard of a queue that has moved uses the higher numbers.
  if (box.lastNumber < state.deadLettersFloor && !queue.isSealed) box.lastNumber = state.deadLettersFloor;
  box.noteMovement(state, 0);
  box.add({
    entry: entries[i]!,
    position: positions[i]!,
    length: lengths[i]!,
    shares: shares[i]!,
    reason,
    timeMs: state.timeMs,
    failure,
    notes,
  });
  states[i] = ReferenceState.gone;
  chunk.alive--;
  state.counters.dead++;
  state.hash.mixWide(box.lastNumber);
  state.effects.addDeadLetters(queue.id);
  if (box.holdsUntilMs === NEVER) return;
  // `scheduleDeadline` cannot read the queue while a message is leaving it.
  queue.deadline ??= new Deadline(queue);
  state.deadlines.set(queue.deadline, Math.min(queue.deadline.atMs, box.holdsUntilMs));
}

function openDeadLetterBox(state: ShardState, queue: QueueState): DeadLetterBox {
  const box = new DeadLetterBox(queue.id, configOfDeadLetters(queue.config)!);
  box.sizeMax = state.deadLettersMax;
  box.lastNumber = queue.totals?.lettersBefore ?? 0;
  state.deadLetterBoxes.set(queue.id, box);
  queue.deadLetters = box;
  return box;
}
