import { type ChunkStorage, ReferenceState } from '../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import type { MessageList } from '../state/message-list.ts';

/**
 * Finds out for how long the oldest message of a queue has waited. A message waits from its arrival, or from the end of its last delay.
 * Messages arrive in the order of their positions, so the first one without a delay is the oldest of those. Delays end in any order, so the
 * chunks that have `dueSince` are searched whole.
 */

/** The maximum number of chunks that are searched: 262,144 messages. The result then ignores most messages of later chunks. */
const CHUNKS_MAX = 64;

/**
 * Returns the shard time since which the oldest message that is ready or with a consumer has been due. `arrivalOf` dates an entry of the log.
 * Undefined: there is no such message, or its time is not known yet.
 */
export function oldestDueMs(
  messages: MessageList,
  arrivalOf: (entry: number) => number | undefined,
): number | undefined {
  if (messages.waiting + messages.unacked === 0) return undefined;
  let [entry, dueMs] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
  /** Returns whether the message has waited since its arrival. */
  const include = ({ storage }: ReferenceChunk, slot: number): boolean => {
    const sinceMs = storage!.dueSince?.[slot];
    if (sinceMs) dueMs = Math.min(dueMs, sinceMs);
    else entry = Math.min(entry, storage!.entries[slot]!);
    return !sinceMs;
  };
  // The first ready messages count even if they are behind more delayed ones than are searched.
  for (const list of messages.allLists()) {
    for (const position of list.isEmpty ? [] : [messages.oldestIn(list), list.head]) {
      if (!messages.isReady(position)) continue;
      const chunk = messages.chunkOfTaken(position);
      include(chunk, chunk.slotOf(position));
    }
  }
  let [hasFirstArrival, searched] = [false, 0];
  for (const chunk of messages.chunks?.values() ?? []) {
    const { storage, slots } = chunk;
    // With priorities, a later chunk can have earlier messages.
    if (!storage || (hasFirstArrival && !storage.dueSince && !messages.hasPriorities)) continue;
    if (searched++ === CHUNKS_MAX) break;
    const isPurged = chunk.generation !== messages.generation;
    for (let slot = 0; slot < slots; slot++) {
      if (!isDue(storage, slot, isPurged) || !include(chunk, slot)) continue;
      hasFirstArrival = true;
      if (!storage.dueSince) break;
    }
  }
  const oldestMs = Math.min(dueMs, (entry === Number.POSITIVE_INFINITY ? undefined : arrivalOf(entry)) ?? dueMs);
  return oldestMs === Number.POSITIVE_INFINITY ? undefined : oldestMs;
}

function isDue(storage: ChunkStorage, slot: number, isPurged: boolean): boolean {
  const state = storage.states[slot];
  // An operator may hold a delayed message.
  if (state === ReferenceState.checkedOut) return storage.delayedAgainUntilMs(slot) === 0;
  return !isPurged && state !== ReferenceState.gone && state !== ReferenceState.delayed;
}
