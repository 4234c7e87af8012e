import { ByteWriter } from '../../lib/bytes.ts';
import type { StreamMessage } from './effects.ts';

/**
 * A bundle contains consecutive messages of a stream: first a table, then the message blocks. For each message, the table has
 * the f64 shard time of its arrival, and the u32 length of all blocks up to and including its own.
 */
export const TABLE_ROW_BYTES = 12;

export function writeBundleTable(out: ByteWriter, messages: readonly StreamMessage[]): void {
  let end = 0;
  for (const { arrivedMs, length } of messages) {
    end += length;
    out.f64(arrivedMs);
    out.u32(end);
  }
}

/** The offsets of the messages in a bundle. */
export interface OffsetRange {
  readonly first: number;
  readonly count: number;
}

/** Reads the messages of a bundle by their offsets. Only `blockAt` needs more bytes than the table. */
export class Bundle {
  readonly #first: number;
  readonly #bytes: Uint8Array;
  readonly #tableBytes: number;
  readonly #view: DataView;
  /** The offset after the last message. */
  readonly end: number;

  constructor({ first, count }: OffsetRange, bytes: Uint8Array) {
    this.#first = first;
    this.end = first + count;
    this.#bytes = bytes;
    this.#tableBytes = count * TABLE_ROW_BYTES;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, this.#tableBytes);
  }

  get byteLength(): number {
    return this.#bytes.length;
  }

  get table(): Uint8Array {
    return this.#bytes.subarray(0, this.#tableBytes);
  }

  timeAt(offset: number): number {
    return this.#view.getFloat64((offset - this.#first) * TABLE_ROW_BYTES);
  }

  /** The length of the blocks before this offset. */
  bytesBefore(offset: number): number {
    return offset === this.#first ? 0 : this.#view.getUint32((offset - this.#first) * TABLE_ROW_BYTES - 4);
  }

  lengthAt(offset: number): number {
    return this.bytesBefore(offset + 1) - this.bytesBefore(offset);
  }

  blockAt(offset: number): Uint8Array {
    const start = this.#tableBytes;
    return this.#bytes.subarray(start + this.bytesBefore(offset), start + this.bytesBefore(offset + 1));
  }

  has(offset: number): boolean {
    return offset >= this.#first && offset < this.end;
  }

  /** Copies the messages from `first` on that fit into `bytesMax`. */
  copyFrom(first: number, bytesMax: number): Bundle {
    const skipped = this.bytesBefore(first);
    const bytesTo = (end: number): number => (end - first) * TABLE_ROW_BYTES + this.bytesBefore(end) - skipped;
    let end = first;
    while (end < this.end && bytesTo(end + 1) <= bytesMax) end++;
    const out = new ByteWriter(bytesTo(end));
    for (let offset = first; offset < end; offset++) {
      out.f64(this.timeAt(offset));
      out.u32(this.bytesBefore(offset + 1) - skipped);
    }
    out.bytes(this.#bytes.subarray(this.#tableBytes + skipped, this.#tableBytes + this.bytesBefore(end)));
    return new Bundle({ first, count: end - first }, out.view());
  }

  /** The first offset from `from` on whose message arrived at `timeMs` or later; `end` if there is none. */
  firstSince(from: number, timeMs: number): number {
    let offset = from;
    while (offset < this.end && this.timeAt(offset) < timeMs) offset++;
    return offset;
  }
}
