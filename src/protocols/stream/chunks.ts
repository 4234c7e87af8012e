import { crc32 } from '../../lib/crc32.ts';
import type { OutputPool } from '../../lib/memory-pool.ts';
import { AmqpWriter } from '../../message/primitives.ts';
import { Key } from './spec.ts';

/** The head of a Deliver frame of version 1, and that of its chunk (`osiris_log.erl`). */
const HEAD_BYTES = 9 + 48;
/** A chunk fits a piece of the pool unless its only message is larger. So its number of messages fits 16 bits. */
const CHUNK_BYTES_MAX = 65_536;
const MAGIC_AND_VERSION = 0x50;
const VERSION_AT = 6;
const COMMITTED_AT = 9;
const EPOCH = 1;
const NOTHING: Uint8Array = new Uint8Array(0);

export interface Chunk {
  /** A Deliver frame. */
  readonly frame: Uint8Array;
  readonly firstOffset: number;
  readonly count: number;
}

/** Completes a frame just before it is sent. Version 2 names the newest committed chunk; as in the statistics, each message counts as one. */
export function setCommitted(frame: Uint8Array, offset: number): void {
  const view = new DataView(frame.buffer, frame.byteOffset);
  if (view.getUint16(VERSION_AT) === 2) view.setBigUint64(COMMITTED_AT, BigInt(offset));
}

export interface ChunkOptions {
  readonly subscription: number;
  readonly frameBytesMax: number;
  readonly version: 1 | 2;
  readonly pool: OutputPool;
  /** Receives a chunk, whose frame is valid only during the call. */
  readonly built: (chunk: Chunk) => void;
}

/** Builds the chunks of a subscription. They are never stored. The messages of a chunk have consecutive offsets and one time of arrival. */
export class ChunkBuilder {
  readonly #options: ChunkOptions;
  readonly #headBytes: number;
  readonly #bytesMax: number;
  readonly #out = new AmqpWriter();
  #count = 0;
  #firstOffset = 0;
  #timeMs = 0;
  #hasMatch = false;

  constructor(options: ChunkOptions) {
    this.#options = options;
    this.#headBytes = HEAD_BYTES + (options.version === 2 ? 8 : 0);
    this.#bytesMax = Math.min(options.frameBytesMax, CHUNK_BYTES_MAX);
  }

  /** Returns the writer into which the caller must copy the message. A chunk in which no message matches the reader's filter is dropped. */
  add(bytes: number, offset: number, timeMs: number, isMatch: boolean): AmqpWriter {
    const out = this.#out;
    const follows = offset === this.#firstOffset + this.#count && timeMs === this.#timeMs;
    if (!follows || out.length + 4 + bytes > this.#bytesMax) this.finish();
    if (this.#count++ === 0) {
      out.bytes = this.#options.pool.take();
      out.length = this.#headBytes;
      this.#firstOffset = offset;
      this.#timeMs = timeMs;
      this.#hasMatch = false;
    }
    this.#hasMatch ||= isMatch;
    out.reserve(4 + bytes);
    out.u32(bytes);
    return out;
  }

  /** Ends the current chunk, if there is one. */
  finish(): void {
    const count = this.#count;
    if (count === 0) return;
    const out = this.#out;
    const { bytes, length } = out;
    const { subscription, version, pool, built } = this.#options;
    out.length = 0;
    out.u32(length - 4);
    out.u16(Key.deliver);
    out.u16(version);
    out.u8(subscription);
    // See `setCommitted`.
    if (version === 2) out.u64(0);
    out.u8(MAGIC_AND_VERSION);
    // The type of chunks with messages. The numbers of entries and of records follow.
    out.u8(0);
    out.u16(count);
    out.u32(count);
    out.u64(Math.floor(this.#timeMs));
    out.u64(EPOCH);
    out.u64(this.#firstOffset);
    out.u32(crc32(bytes.subarray(this.#headBytes, length)));
    out.u32(length - this.#headBytes);
    // There is no trailer and no Bloom filter.
    out.u64(0);
    out.bytes = NOTHING;
    this.#count = 0;
    if (this.#hasMatch) built({ frame: bytes.subarray(0, length), firstOffset: this.#firstOffset, count });
    pool.give(bytes);
  }
}
