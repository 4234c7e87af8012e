import type { LogIndex } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { isAside, ReferenceState } from '../../pages/chunk-storage.ts';
import { accountedBytes, LARGE, type ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { Bundles } from '../../state/bundles.ts';
import type { PendingDeadLetter } from '../../state/pending-dead-letter.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { forgetWaitingIds } from '../arriving/deduplication.ts';
import { freePurgedIds } from '../arriving/held-ids.ts';
import { forgetFailure } from '../failing/failures.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { forgetFollowers } from '../remembering/job-keys.ts';
import { releaseNotes, takeNotes } from '../remembering/notes.ts';
import { trackEnd } from '../remembering/tracking.ts';
import { leaveMessageGroup, regroupHeld } from '../waiting/message-groups.ts';
import { forgetId } from '../waiting/waiting.ts';

/** Removes a reference and releases its share of the body. The caller must check whether the chunk is empty. */
export function dropReference(state: ShardState, chunk: ReferenceChunk, i: number): void {
  state.tracker.touch(chunk);
  const { states, ids, messageGroups } = chunk.storage!;
  if (ids !== undefined) forgetId(state, chunk, i);
  if (messageGroups !== undefined) leaveMessageGroup(state, chunk, i);
  releaseReference(state, chunk, i);
  states[i] = ReferenceState.gone;
  chunk.alive--;
}

/** Releases the share of the body, the notes and the last failure of a message whose reference is removed or replaced. */
export function releaseReference(state: ShardState, chunk: ReferenceChunk, i: number): void {
  const { entries, positions, lengths, shares, failures, notes, stackTraces } = chunk.storage!;
  if (failures !== undefined) forgetFailure(state, chunk, i);
  const noted = (notes ?? stackTraces) && takeNotes(state, chunk, i);
  if (noted !== undefined) releaseNotes(state, noted);
  release(state, entries[i]!, positions[i]!, lengths[i]!, shares[i]!);
}

/** Releases a dead letter's share of the body, and its notes. */
export function releaseDeadLetter(
  state: ShardState,
  { entry, position, length, shares, notes }: PendingDeadLetter,
): void {
  release(state, entry, position, length, shares);
  if (notes !== undefined) releaseNotes(state, notes);
}

/** Releases a share of a body. A gap in a stream has none. */
export function release(state: ShardState, entry: LogIndex, position: number, length: number, shares: number): void {
  const { bodiesReleased } = state.effects;
  if (shares === LARGE) state.large.release(state.tracker, position, bodiesReleased);
  else if (length > 0) bodiesReleased.add(entry, accountedBytes(length, shares));
}

/** Releases the body of the oldest row that has no messages any more. */
export function releaseRow(state: ShardState, bundles: Bundles): void {
  const { entry, position, length, shares } = bundles.takeDropped(state.tracker);
  release(state, entry, position, length, shares);
}

/** Releases the rows of a purged or deleted stream. False: this `apply` has reached its limit. */
function releaseRows(state: ShardState, { messages: { bundles } }: QueueState): boolean {
  while (bundles !== undefined && bundles.start < bundles.headRow) {
    if (state.dropsLeft <= 0) return false;
    state.dropsLeft--;
    releaseRow(state, bundles);
  }
  return true;
}

/** Drops a message. While readers of a stream hold it, its reference is kept, because it may have to be sent to them again. */
export function drop(state: ShardState, queue: QueueState, chunk: ReferenceChunk, i: number): void {
  if (!queue.messages.isShared(chunk, i)) {
    dropReference(state, chunk, i);
    return;
  }
  reached('shard.dropped-message-is-held');
  state.tracker.touch(chunk);
  chunk.storage!.states[i] = ReferenceState.checkedOut;
}

/** Called when a reader of a stream has settled the message at `position` in any way. */
export function releaseFromReader(state: ShardState, queue: QueueState, position: number): void {
  const chunk = queue.messages.chunkOfHeld(position);
  state.tracker.touch(chunk);
  const i = chunk.slotOf(position);
  const { counts, states } = chunk.storage!;
  counts[i]!--;
  if (counts[i]! > 0 || states[i] !== ReferenceState.checkedOut) return;
  dropReference(state, chunk, i);
  if (chunk.alive === 0) queue.messages.chunkEmptied(state.tracker, state.pool, chunk);
}

/** Drops the purged references of this chunk. Must be called before one of its references becomes ready again. */
export function dropPurged(state: ShardState, queue: QueueState, chunk: ReferenceChunk): void {
  if (chunk.generation === queue.messages.generation) return;
  state.tracker.touch(chunk);
  reached('shard.purged-chunk-freshened');
  chunk.generation = queue.messages.generation;
  for (let i = 0; i < chunk.slots; i++) {
    const slot = chunk.storage!.states[i];
    if (slot !== ReferenceState.ready && !isAside(slot!)) continue;
    freePurgedIds(state, queue, chunk, i);
    if (chunk.storage!.tracked !== undefined) trackEnd(state, queue, chunk, i, 'purged');
    chunk.storage!.messageGroups?.leave(i);
    drop(state, queue, chunk, i);
  }
}

/** Continues to drop the references of purged and deleted messages, one chunk at a time. */
export function continueDrops(state: ShardState): void {
  const { drops } = state.pending;
  while (drops.length > 0 && state.dropsLeft > 0) {
    const { kind, queue } = drops[0]!;
    const isDone = kind === 'purge' ? stepPurge(state, queue) : stepDelete(state, queue);
    if (!isDone) return;
    drops.shift();
  }
}

function stepPurge(state: ShardState, queue: QueueState): boolean {
  if (!releaseRows(state, queue)) return false;
  if (!queue.messages.chunks) return true;
  for (const chunk of queue.messages.chunks.values()) {
    if (chunk.generation === queue.messages.generation) continue;
    if (state.dropsLeft <= 0) return false;
    state.dropsLeft -= chunk.count;
    dropPurged(state, queue, chunk);
    if (chunk.alive === 0) queue.messages.chunkEmptied(state.tracker, state.pool, chunk);
  }
  return true;
}

function stepDelete(state: ShardState, queue: QueueState): boolean {
  if (!releaseRows(state, queue)) return false;
  for (const page of queue.messages.bundles?.pages() ?? []) state.tracker.remove(page);
  queue.messages.bundles = undefined;
  if (!queue.messages.chunks) return true;
  for (const chunk of queue.messages.chunks.values()) {
    if (state.dropsLeft <= 0) return false;
    state.dropsLeft -= chunk.count;
    for (let i = 0; i < chunk.slots; i++) {
      if (chunk.storage!.states[i] !== ReferenceState.gone) dropReference(state, chunk, i);
    }
    state.tracker.touch(chunk);
    chunk.empty(state.pool);
    state.tracker.remove(chunk);
    queue.messages.chunks.delete(chunk.number);
  }
  queue.messages.chunks = undefined;
  return true;
}

/**
 * Drops purged references from the chunk to which the next message of this priority is added. In queues with priorities, this waits for
 * that message, because there may be hundreds of such chunks.
 */
export function dropPurgedAtTail(state: ShardState, queue: QueueState, priority: number): void {
  const { tailChunk: tail } = queue.messages.listOf(priority);
  if (tail === undefined || tail.generation === queue.messages.generation) return;
  state.dropsLeft -= tail.count;
  dropPurged(state, queue, tail);
  if (tail.alive === 0) queue.messages.chunkEmptied(state.tracker, state.pool, tail);
}

/** Removes all waiting messages at once for every observer. Their bodies are released now or in later steps. */
export function purge(state: ShardState, queue: QueueState): number {
  const { waiting, delayed } = queue.messages;
  const messages = waiting + delayed;
  forgetWaitingIds(state, queue);
  forgetFollowers(state, queue);
  if (messages === 0) {
    scheduleDeadline(state, queue);
    return 0;
  }
  state.tracker.touch(queue);
  queue.messages.bundles?.clear(state.tracker);
  queue.messages.startGeneration();
  regroupHeld(state, queue);
  scheduleDeadline(state, queue);
  state.counters.ready -= waiting;
  state.counters.resting -= delayed;
  state.counters.purged += messages;
  state.totalsOf(queue).purged += messages;
  if (!queue.messages.hasPriorities) dropPurgedAtTail(state, queue, 0);
  if (!stepPurge(state, queue) && !state.pending.drops.some(work => work.queue === queue)) {
    state.pending.drops.push({ kind: 'purge', queue });
  }
  return messages;
}
