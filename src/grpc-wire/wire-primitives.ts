import { getTextEncoding, WireType } from '@bufbuild/protobuf/wire';
import { shortText } from '../lib/bytes.ts';
import { copyBytes } from '../lib/copy-bytes.ts';

/** The first number of a field: its number and its wire type (Protocol Buffers, "Encoding"). */
export const varintTag = (field: number): number => field * 8 + WireType.Varint;
export const blockTag = (field: number): number => field * 8 + WireType.LengthDelimited;

/** The maximum length of an ASCII string that is converted without the library, whose call costs more than such a loop. */
const SHORT_MAX = 64;
/** The reader takes numbers of up to 49 bits, which a `number` holds exactly. */
const VARINT_FACTOR_MAX = 128 ** 6;
/** The room for the small fields after a large body, so that they do not double the buffer. */
const SPARE_BYTES = 256;

function varintBytes(value: number): number {
  let count = 1;
  for (let rest = value; rest > 127; rest = Math.floor(rest / 128)) count++;
  return count;
}

/** Appends fields of Protocol Buffers to a buffer that grows. */
export class WireWriter {
  #bytes: Buffer;
  /** The number of written bytes. Setting an earlier value drops the later bytes. */
  length = 0;

  constructor(expectedBytes: number) {
    this.#bytes = Buffer.allocUnsafe(expectedBytes + SPARE_BYTES);
  }

  /** `value` is a safe integer from 0 on. */
  number(tag: number, value: number): void {
    this.#reserve(10);
    this.length = this.#store(this.#store(this.length, tag), value);
  }

  block(tag: number, value: Uint8Array): void {
    this.number(tag, value.length);
    this.raw(value);
  }

  string(tag: number, value: string): void {
    if (!this.#ascii(tag, value)) this.block(tag, getTextEncoding().encodeUtf8(value));
  }

  /** Appends fields that are encoded already. */
  raw(value: Uint8Array): void {
    this.#reserve(value.length);
    copyBytes(value, this.#bytes, this.length);
    this.length += value.length;
  }

  /** Begins a nested message of at least `leastBytes`, and returns the position of its content. */
  begin(tag: number, leastBytes: number): number {
    this.number(tag, leastBytes);
    return this.length;
  }

  /** Ends the nested message that `begin` has begun with the same `leastBytes`. The content moves if its length needs more bytes. */
  end(start: number, leastBytes: number): void {
    const size = this.length - start;
    const reserved = varintBytes(leastBytes);
    const more = varintBytes(size) - reserved;
    if (more > 0) {
      this.#reserve(more);
      this.#bytes.copyWithin(start + more, start, this.length);
      this.length += more;
    }
    this.#store(start - reserved, size);
  }

  /** A view of the written bytes. */
  finish(): Buffer {
    return this.#bytes.subarray(0, this.length);
  }

  #ascii(tag: number, value: string): boolean {
    // A caller in JavaScript may pass another type, which the library converts.
    if (typeof value !== 'string' || value.length > SHORT_MAX) return false;
    this.#reserve(3 + value.length);
    const bytes = this.#bytes;
    let at = this.#store(this.length, tag);
    bytes[at++] = value.length;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code > 127) return false;
      bytes[at++] = code;
    }
    this.length = at;
    return true;
  }

  /** Stores a varint, and returns the position after it. */
  #store(position: number, value: number): number {
    const bytes = this.#bytes;
    let at = position;
    let rest = value;
    for (; rest > 127; rest = Math.floor(rest / 128)) bytes[at++] = (rest & 127) | 128;
    bytes[at] = rest;
    return at + 1;
  }

  #reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed + SPARE_BYTES, 2 * this.#bytes.length));
    this.#bytes.copy(grown, 0, 0, this.length);
    this.#bytes = grown;
  }
}

/** Thrown for bytes that are left to the library, valid or not. One object serves all cases, because a stack trace is expensive. */
export const UNUSUAL = new Error('bytes that only the library reads');

/** Recent names by a hash of their bytes. V8 looks up a property faster with a string that it has seen before. */
const NAMES = new Array<string>(256).fill('');

/** Reads fields of Protocol Buffers. It throws `UNUSUAL` wherever the library might return something else. */
export class WireReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get position(): number {
    return this.#at;
  }

  /** Whether a message that ends at `end` has another field. */
  hasMore(end: number): boolean {
    if (this.#at > end) throw UNUSUAL;
    return this.#at < end;
  }

  varint(): number {
    const value = this.shortVarint();
    if (value === undefined) throw UNUSUAL;
    return value;
  }

  /** Undefined if the number is too long, as all negative ones are, or if the input ends within it. */
  shortVarint(): number | undefined {
    const bytes = this.#bytes;
    let value = 0;
    for (let factor = 1; factor <= VARINT_FACTOR_MAX && this.#at < bytes.length; factor *= 128) {
      const byte = bytes[this.#at++]!;
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    return undefined;
  }

  /** Reads the length of a block, and returns the position of its end. */
  blockEnd(): number {
    const end = this.varint() + this.#at;
    if (end > this.#bytes.length) throw UNUSUAL;
    return end;
  }

  /** Returns a view of the same class as the input, as the library does: clients get a body as a `Buffer`. */
  block(): Uint8Array {
    const end = this.blockEnd();
    return this.span(this.#at, end);
  }

  /** Returns a view, and continues after it. */
  span(start: number, end: number): Uint8Array {
    this.#at = end;
    return this.#bytes.subarray(start, end);
  }

  string(): string {
    const end = this.blockEnd();
    return this.#stringTo(end);
  }

  /** Reads a string that many messages repeat. */
  name(): string {
    const end = this.blockEnd();
    const start = this.#at;
    const bytes = this.#bytes;
    if (end - start > SHORT_MAX) return this.#stringTo(end);
    let hash = 0;
    let bits = 0;
    for (let at = start; at < end; at++) {
      hash = (hash * 31 + bytes[at]!) & (NAMES.length - 1);
      bits |= bytes[at]!;
    }
    if (bits > 127) return this.#stringTo(end);
    const known = NAMES[hash]!;
    let isKnown = known.length === end - start;
    for (let i = 0; isKnown && i < known.length; i++) isKnown = known.charCodeAt(i) === bytes[start + i];
    if (!isKnown) NAMES[hash] = this.#stringTo(end);
    this.#at = end;
    return NAMES[hash]!;
  }

  #stringTo(end: number): string {
    const start = this.#at;
    this.#at = end;
    return shortText(this.#bytes, start, end) ?? getTextEncoding().decodeUtf8(this.#bytes.subarray(start, end), true);
  }
}
