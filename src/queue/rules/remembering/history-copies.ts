import type { LogIndex } from '../../../lib/ids.ts';
import { REPLAYED } from '../../pages/end-page.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { MessageList } from '../../state/message-list.ts';
import type { QueueState } from '../../state/queue-state.ts';

/** Shard time at which a message of a history arrived. */
export function arrivalMs(messages: MessageList, offset: number): number {
  const chunk = messages.chunkOfHeld(offset);
  return chunk.storage!.times![chunk.slotOf(offset)]!;
}

/** The entry that contains the first message. There must be one. */
export const firstEntryOf = (messages: MessageList): LogIndex => entryOf(messages, messages.head);

export function entryOf(messages: MessageList, position: number): LogIndex {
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
  if (history === undefined || history.messages.ready === 0) return undefined;
  const { messages } = history;
  const { head, tail } = messages;
  const [entry, position] = [storage!.entries[slot]!, storage!.positions[slot]!];
  if (entry < firstEntryOf(messages)) return undefined;
  let [low, high] = [head, tail];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const order = entryOf(messages, middle) - entry || positionInEntry(messages, middle) - position;
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  // The position of a large message is its number, so an entry with such a message is not in order.
  while (low > head && entryOf(messages, low - 1) === entry) low--;
  const mayBeDropped = low === head && entry === firstEntryOf(messages);
  for (; low < tail && entryOf(messages, low) === entry; low++) {
    if (positionInEntry(messages, low) === position) return low;
  }
  return mayBeDropped ? undefined : REPLAYED;
}
