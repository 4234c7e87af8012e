import type { QueueId } from '../../lib/ids.ts';
import type { QueueConfig } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import { type StreamOffset, startTimeOf } from '../commands/stream-offset.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { MessageList } from './message-list.ts';
import type { QueueTotals } from './queue-totals.ts';

/**
 * The messages of a stream, which stay after delivery until its limits drop them. All from `head` on are ready, and each consumer has a
 * cursor.
 */
export class StreamList extends MessageList {
  readonly #stream: { readonly totals: QueueTotals | undefined };

  constructor(stream: { readonly id: QueueId; readonly totals: QueueTotals | undefined }, config: QueueConfig) {
    super(stream.id, config);
    this.#stream = stream;
  }

  /** The time of arrival. Shard time never goes back. */
  override timeOf(nowMs: number): number {
    return nowMs;
  }

  override get head(): number {
    return super.head - this.bundled;
  }

  /**
   * The stream drops its first message at the maximum age, or at once if the stream is too large. The age of a restored message counts from
   * the restore, so that an old backup is still of use.
   */
  override get headExpiryMs(): number {
    const { maxAgeMs = NEVER, maxBytes, maxMessages } = this.config.stream!;
    const restoredMs = this.#stream.totals?.restoredMs ?? 0;
    if (this.bundled > 0) {
      const { count, bytes, timeMs } = this.bundles!.oldest;
      // Several messages are dropped together only if the last of them would be, whatever its size.
      if (maxBytes !== undefined && this.readyBytes - (count > 1 ? bytes - 1 : 0) > maxBytes) return 0;
      return maxMessages !== undefined && this.ready - count >= maxMessages
        ? 0
        : Math.max(timeMs, restoredMs) + maxAgeMs;
    }
    if (maxBytes !== undefined && this.readyBytes > maxBytes && this.ready > 1) return 0;
    if (maxMessages !== undefined && this.ready > maxMessages) return 0;
    return Math.max(super.headExpiryMs, restoredMs) + maxAgeMs;
  }

  override isShared({ storage }: ReferenceChunk, slot: number): boolean {
    return storage!.counts[slot]! > 0;
  }

  /** Without an offset, the reader begins at the next message that arrives. */
  override cursorFor(nowMs: number, offset: StreamOffset | undefined): number {
    const { head, tail } = this;
    const sinceMs = startTimeOf(offset, nowMs);
    if (sinceMs !== undefined) return this.#firstSince(sinceMs);
    switch (offset?.from) {
      case 'first':
        return head;
      case 'last':
        return Math.max(head, tail - 1);
      case 'offset':
        return Math.min(Math.max(head, offset.offset), tail);
      default:
        return tail;
    }
  }

  /** Position of the first message that arrived at `timeMs` or later; the tail if there is none. In a bundle: the start of that bundle. */
  #firstSince(timeMs: number): number {
    const { bundles } = this;
    const number = bundles?.search(({ lastMs }) => lastMs >= timeMs) ?? 0;
    if (bundles !== undefined && number < bundles.end) return Math.max(bundles.head, bundles.row(number).first);
    let low = this.firstReady;
    let high = this.tail;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      const chunk = this.chunkOfHeld(middle);
      if (chunk.storage!.times![chunk.slotOf(middle)]! < timeMs) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
