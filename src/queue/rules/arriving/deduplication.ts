import { assert } from '../../../lib/assert.ts';
import type { Digest } from '../../../lib/digest.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import { type Deduplication, keepsLast } from '../../commands/queue-config.ts';
import { IdPage } from '../../pages/id-page.ts';
import { Deadline } from '../../state/deadlines.ts';
import { IdWindow } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { QueuedIds } from '../../state/queued-ids.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isRetryOfNewLife } from '../remembering/published-retries.ts';
import { takeTurnOf } from '../waiting/waiting.ts';
import { holdId, holdsIds, isIdPurged } from './held-ids.ts';

/** The id of the arriving message in the header that the queue uses. If that is the new id of a replay, the id of its original counts. */
export function idOf({ arriving: { ids, replayOf } }: ShardState, { header }: Deduplication): Digest | undefined {
  const id = ids?.find(one => one.header === header)?.digest;
  if (id === undefined || replayOf === undefined) return id;
  const own = trackedDigestIn(ids);
  return id.every((word, i) => word === own?.[i]) ? replayOf.digest : id;
}

/**
 * Whether the key of the arriving message decides about it. Such a message is a duplicate only while a job with that key is in the queue
 * (`remembering/job-keys.ts`), regardless of `x-cache-ttl`.
 */
export const isKeyed = ({ version, arriving }: ShardState, { config }: QueueState): boolean =>
  arriving.isKeyed && config.track !== undefined && version >= VERSIONS.v1_1_0;

/** Whether the queue has had the arriving message before. */
export function isKnown(state: ShardState, queue: QueueState): boolean {
  const { deduplication } = queue.config;
  const id = deduplication && idOf(state, deduplication);
  if (id === undefined) return false;
  const { window } = deduplication!;
  if (window === undefined) return queue.queuedIds?.knows(id) === true;
  const known = queue.idWindow?.find(id, state.timeMs, window);
  if (known === undefined || isKeyed(state, queue) || isIdPurged(state, queue, id)) return false;
  return !isRetryOfNewLife(state, queue, known.page.timeAt(known.slot));
}

/**
 * Whether the queue does not store the arriving message although it has room. A queue that keeps the last message with each id stores all
 * publishes. It does not store a message that was in a queue before if a client has published a newer one.
 */
export function isDuplicate(state: ShardState, queue: QueueState): boolean {
  if (state.arriving.isMoved !== keepsLast(queue.config) || !isKnown(state, queue)) return false;
  return !state.arriving.isMoved || state.version < VERSIONS.storedAgain || hasNewer(state, queue);
}

/**
 * Whether the last message with the id of the arriving one is newer. If both were in a queue before, the one that was published later is newer
 * or, if the times are not known, the arriving one.
 */
function hasNewer({ arriving }: ShardState, { id, config, messages, queuedIds }: QueueState): boolean {
  const { ids, again, publishedMs } = arriving;
  const { header } = config.deduplication!;
  const position = queuedIds!.find(ids!.find(one => one.header === header)!.digest);
  const chunk = messages.chunkOfHeld(position);
  const slot = chunk.slotOf(position);
  if (chunk.storage!.hasComeBack(slot)) return publishedMs > 0 && chunk.storage!.publishedMs(slot) > publishedMs;
  const origin = again?.replaces;
  return origin?.queue !== id || chunk.storage!.entries[slot]! > origin.entry;
}

export function countDuplicate(state: ShardState, queue: QueueState): void {
  reached('shard.double-not-stored');
  state.tracker.touch(queue);
  state.totalsOf(queue).deduplicated++;
  state.hash.mixWide(queue.id);
}

/** Records the id of the arriving message, which the queue has stored at `position`. `isNew`: no message with this id was there. */
export function rememberId(state: ShardState, queue: QueueState, position: number, isNew: boolean): void {
  const { config } = queue;
  const { deduplication } = config;
  const id = deduplication && idOf(state, deduplication);
  if (id === undefined) return;
  const { isMoved, publishedMs, replayOf } = state.arriving;
  const isOrdered = state.version >= VERSIONS.storedAgain && keepsLast(config);
  const { window } = deduplication!;
  const comesAgain = isNew && isMoved && !isOrdered && isKnown(state, queue);
  // A known id stays with the original of a replay. Otherwise a purge of the replay would free the id of a job that is done.
  const isOfOriginal = comesAgain && replayOf !== undefined;
  if (holdsIds(state, queue) && !isKeyed(state, queue) && !isOfOriginal) holdId(state, queue, id, position);
  if (comesAgain) {
    if (window === undefined && state.version >= VERSIONS.passedIds) passId(state, queue, id, position);
    return;
  }
  if (window === undefined) {
    queue.queuedIds ??= new QueuedIds(queue.messages);
    if (isNew) queue.queuedIds.add(id, position);
    if (!isMoved || !isOrdered) return;
    const chunk = queue.messages.chunkOfHeld(position);
    chunk.storage!.markComeBack(chunk.slotOf(position), publishedMs);
  } else if (isNew && !isKeyed(state, queue)) windowOf(state, queue).add(state.tracker, id, state.timeMs, window);
}

/** An operator has made the arriving message from another one, which leaves the queue now. Its id stays known. */
function passId(state: ShardState, { id: self, messages, queuedIds }: QueueState, id: Digest, position: number): void {
  const origin = state.arriving.again?.replaces;
  if (queuedIds === undefined || origin?.queue !== self) return;
  const chunk = messages.chunkOfHeld(queuedIds.find(id));
  const slot = chunk.slotOf(queuedIds.find(id));
  if (chunk.storage!.entries[slot] !== origin.entry) return;
  state.tracker.touch(chunk);
  queuedIds.pass(id, chunk, slot, position);
}

const newPageOf =
  (queue: QueueId) =>
  (number: number): IdPage =>
    new IdPage(queue, number);

export function windowOf(state: ShardState, queue: QueueState): IdWindow {
  if (queue.idWindow === undefined) {
    const opened = new IdWindow(newPageOf(queue.id));
    for (const page of opened.pages()) state.tracker.touch(page);
    openWindow(state, queue, opened);
  }
  return queue.idWindow!;
}

function openWindow(state: ShardState, queue: QueueState, idWindow: IdWindow): void {
  queue.idWindow = idWindow;
  queue.deadline ??= new Deadline(queue);
  state.windowed.add(queue);
}

/** Called when the queue is deleted. */
export function closeWindow(state: ShardState, queue: QueueState): void {
  queue.idWindow?.remove(state.tracker);
  state.windowed.delete(queue);
}

/**
 * Called by a purge. A queue that keeps the last message with each id still knows the ids of messages that consumers have. A job queue
 * frees the id of each job that it drops (`held-ids.ts`).
 */
export function forgetWaitingIds(state: ShardState, queue: QueueState): void {
  if (holdsIds(state, queue)) return;
  const held = keepsLast(queue.config) ? [...heldIds(queue)] : [];
  forgetAllIds(state, queue);
  if (held.length > 0) queue.queuedIds = new QueuedIds(queue.messages);
  for (const { id, position } of held) queue.queuedIds!.add(id, position);
}

function* heldIds({ messages, consumers }: QueueState): Generator<{ readonly id: Digest; readonly position: number }> {
  for (const { unsettled } of consumers?.values() ?? []) {
    for (const position of unsettled.positions()) {
      const chunk = messages.chunkOfHeld(position);
      const id = chunk.storage!.idOf(chunk.slotOf(position));
      if (id !== undefined) yield { id, position };
    }
  }
}

function forgetAllIds(state: ShardState, queue: QueueState): void {
  queue.idWindow?.clear(state.tracker);
  if (queue.queuedIds === undefined) return;
  queue.queuedIds = undefined;
  for (const chunk of queue.messages.chunks?.values() ?? []) {
    if (chunk.storage?.ids === undefined) continue;
    state.tracker.touch(chunk);
    chunk.storage.ids = undefined;
  }
}

/** The pages of each queue from a checkpoint, ascending. */
export function restoredByQueue<Kind extends IdPage>(
  state: ShardState,
  pages: readonly Kind[],
): Map<QueueState, readonly Kind[]> {
  const byQueue = new Map<QueueState, Kind[]>();
  for (const page of [...pages].sort((a, b) => a.number - b.number)) {
    const queue = state.stored(page.queue);
    assert(queue !== undefined, () => `ids of unknown queue ${page.queue}`);
    state.tracker.restored(page);
    byQueue.getOrInsertComputed(queue, () => []).push(page);
  }
  return byQueue;
}

/** Restores the tables of ids from a checkpoint, after all messages were restored. */
export function restoreIds(state: ShardState, pages: readonly IdPage[]): void {
  for (const [queue, found] of restoredByQueue(state, pages)) {
    openWindow(state, queue, new IdWindow(newPageOf(queue.id), found));
  }
  for (const queue of state.allQueues()) {
    const chunks = [...(queue.messages.chunks?.values() ?? [])];
    if (chunks.some(({ storage }) => storage?.ids !== undefined)) queue.queuedIds = new QueuedIds(queue.messages);
  }
}

/** Forgets all ids if the header has changed, or if the queue has got a window or lost it. */
export function changeDeduplication(state: ShardState, queue: QueueState, before: Deduplication | undefined): void {
  const now = queue.config.deduplication;
  if (now?.header === before?.header && (now?.window === undefined) === (before?.window === undefined)) return;
  const followers = [...(queue.queuedIds?.followers ?? [])];
  forgetAllIds(state, queue);
  for (const position of followers) takeTurnOf(state, queue, position);
}

/** A queue that forgets ids before their time, because it has reached their maximum number. */
export interface ShortWindow {
  readonly vhost: string;
  readonly name: string;
  readonly wantedMs: number;
  readonly idsMax: number;
  /** The time for which the queue remembers ids at present. */
  readonly knownMs: number;
}

export function* shortWindows({ windowed, timeMs }: ShardState): Generator<ShortWindow> {
  for (const { config, idWindow, isSealed } of windowed) {
    if (isSealed) continue;
    const { window } = config.deduplication ?? {};
    const sinceMs = window && idWindow!.knownSinceMs(timeMs, window);
    if (sinceMs === undefined) continue;
    yield {
      vhost: config.vhost,
      name: config.name,
      wantedMs: window!.ms,
      idsMax: window!.idsMax,
      knownMs: timeMs - sinceMs,
    };
  }
}
