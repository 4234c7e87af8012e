import type { LogIndex } from '../../../lib/ids.ts';
import { type ChunkStorage, ReferenceState } from '../../pages/chunk-storage.ts';
import { REPLAYED } from '../../pages/end-page.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { MessageList } from '../../state/message-list.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** Shard time at which a message of a history arrived. In a bundle, it may be an estimate: see `Bundles.timeAt`. */
export function arrivalMs(messages: MessageList, offset: number): number {
  const bundledMs = messages.bundles?.timeAt(offset);
  if (bundledMs !== undefined) return bundledMs;
  const chunk = messages.chunkOfHeld(offset);
  return chunk.storage!.times![chunk.slotOf(offset)]!;
}

/** The entry with which a message arrived; in a bundle, that of its last message. */
export function entryOf(messages: MessageList, position: number): LogIndex {
  const row = messages.bundles?.rowOf(position);
  if (row !== undefined) return row.lastEntry;
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.entries[chunk.slotOf(position)]!;
}

function positionInEntry(messages: MessageList, position: number): number {
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.positions[chunk.slotOf(position)]!;
}

/**
 * The offset of a message's copy in the history of its queue; both refer to the same body. `REPLAYED`: the message has no copy. Undefined:
 * the history does not reach back to the message.
 */
export function offsetOfCopy({ history }: QueueState, { storage }: ReferenceChunk, slot: number): number | undefined {
  if (history === undefined) return undefined;
  const copy = storage!.copies?.[slot] || findCopy(history.messages, storage!, slot);
  if (Math.abs(copy) <= history.messages.head) return undefined;
  return copy > 0 ? copy - 1 : REPLAYED;
}

/** Searches the references of a history. Returns a value for `ChunkStorage.copies`. */
function findCopy(messages: MessageList, storage: ChunkStorage, slot: number): number {
  if (messages.ready === 0) return 0;
  const { firstReady: head, tail } = messages;
  const [entry, position] = [storage.entries[slot]!, storage.positions[slot]!];
  if (entry < entryOf(messages, head)) return 0;
  let [low, high] = [head, tail];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const order = entryOf(messages, middle) - entry || positionInEntry(messages, middle) - position;
    if (order === 0) return middle + 1;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  // The position of a large message is its number, so an entry with such a message is not in order.
  while (low > head && entryOf(messages, low - 1) === entry) low--;
  for (let offset = low; offset < tail && entryOf(messages, offset) === entry; offset++) {
    if (positionInEntry(messages, offset) === position) return offset + 1;
  }
  // The copy may have been dropped if the history begins in this entry.
  return low === head ? 0 : -low;
}

/** Only a copy with a reference can be found. So if the history may have bundles, each tracked job stores the offset of its copy. */
export function noteCopy(state: ShardState, queue: QueueState, chunk: ReferenceChunk, slot: number): void {
  const storage = chunk.storage!;
  if (queue.history?.messages.bundles === undefined || storage.states[slot] === ReferenceState.gone) return;
  if ((storage.idOf(slot, 'tracked') ?? storage.earlierIdOf(slot)) === undefined) return;
  state.tracker.touch(chunk);
  storage.copyColumn()[slot] ||= findCopy(queue.history.messages, storage, slot);
}
