import { assert } from './assert.ts';
import { copyBytes } from './copy-bytes.ts';

/** The largest number in a field of six bytes. */
export const UINT48_MAX = 2 ** 48 - 1;
const INITIAL_CAPACITY = 256;

/** The maximum length of an ASCII text that is converted without `TextEncoder` and `TextDecoder`. */
const SHORT = 64;

/** Appends big-endian values to a buffer that grows. `finish` copies the bytes; `reset` begins again in the same memory. */
export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  /** `memory` is the initial buffer or its size. */
  constructor(memory: number | Uint8Array = INITIAL_CAPACITY) {
    this.#bytes = typeof memory === 'number' ? new Uint8Array(memory) : memory;
    this.#view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length);
  }

  get length(): number {
    return this.#length;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  u16(value: number): void {
    this.#reserve(2);
    this.#view.setUint16(this.#length, value);
    this.#length += 2;
  }

  u32(value: number): void {
    this.#reserve(4);
    this.#view.setUint32(this.#length, value);
    this.#length += 4;
  }

  u48(value: number): void {
    this.#reserve(6);
    this.#view.setUint16(this.#length, Math.floor(value / 0x1_0000_0000));
    this.#view.setUint32(this.#length + 2, value >>> 0);
    this.#length += 6;
  }

  /** A whole number from 0 on: seven bits in each byte. */
  varint(value: number): void {
    let rest = value;
    for (; rest > 127; rest = Math.floor(rest / 128)) this.u8((rest % 128) + 128);
    this.u8(rest);
  }

  f64(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value);
    this.#length += 8;
  }

  bytes(value: Uint8Array): void {
    this.#reserve(value.length);
    copyBytes(value, this.#bytes, this.#length);
    this.#length += value.length;
  }

  /** Writes a u32 length and the bytes. */
  block(value: Uint8Array): void {
    this.u32(value.length);
    this.bytes(value);
  }

  /** Writes a u16 length and UTF-8, at most 65,535 bytes. */
  string(value: string): void {
    if (value.length <= SHORT && this.#shortString(value)) return;
    const encoded = utf8Encode(value);
    assert(encoded.length <= 0xffff, () => `string of ${encoded.length} bytes; at most 65535`);
    this.u16(encoded.length);
    this.bytes(encoded);
  }

  /** Writes a short ASCII text without a call of the encoder. Returns false for other texts. */
  #shortString(value: string): boolean {
    this.#reserve(2 + value.length);
    const start = this.#length + 2;
    for (let i = 0; i < value.length; i++) {
      const code = value.charCodeAt(i);
      if (code > 0x7f) return false;
      this.#bytes[start + i] = code;
    }
    this.u16(value.length);
    this.#length += value.length;
    return true;
  }

  /** Reserves bytes for another writer of the same memory. */
  skip(count: number): void {
    this.#reserve(count);
    this.#length += count;
  }

  /** Overwrites four earlier bytes with a length that is known only afterwards. */
  patchU32(position: number, value: number): void {
    assert(position + 4 <= this.#length, 'patch after the end');
    this.#view.setUint32(position, value);
  }

  /** A view of the written bytes, valid until the next write. */
  view(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** A copy of the written bytes. */
  finish(): Uint8Array {
    return this.#bytes.slice(0, this.#length);
  }

  reset(): void {
    this.#length = 0;
  }

  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#bytes.length) return;
    let capacity = this.#bytes.length * 2;
    while (capacity < needed) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}

/** Thrown by `ByteReader` when the bytes end too early. The caller knows whether the cause is damage or a peer. */
export class TruncatedError extends Error {
  override readonly name = 'TruncatedError';
}

/** Reads big-endian values. Reading past the end of the bytes throws `TruncatedError`. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #position: number;

  constructor(bytes: Uint8Array, position = 0) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#position = position;
  }

  get position(): number {
    return this.#position;
  }

  get remaining(): number {
    return this.#bytes.length - this.#position;
  }

  u8(): number {
    return this.#bytes[this.#take(1)]!;
  }

  u16(): number {
    return this.#view.getUint16(this.#take(2));
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4));
  }

  u48(): number {
    const at = this.#take(6);
    return this.#view.getUint16(at) * 0x1_0000_0000 + this.#view.getUint32(at + 2);
  }

  varint(): number {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.u8();
      value += (byte % 128) * factor;
      if (byte < 128) return value;
    }
  }

  f64(): number {
    return this.#view.getFloat64(this.#take(8));
  }

  /** Returns a view, not a copy. */
  bytes(length: number): Uint8Array {
    const at = this.#take(length);
    return this.#bytes.subarray(at, at + length);
  }

  block(): Uint8Array {
    return this.bytes(this.u32());
  }

  string(): string {
    const length = this.u16();
    const at = this.#take(length);
    return shortText(this.#bytes, at, at + length) ?? utf8Decode(this.#bytes.subarray(at, at + length));
  }

  skip(length: number): void {
    this.#take(length);
  }

  #take(length: number): number {
    const at = this.#position;
    if (at + length > this.#bytes.length) {
      throw new TruncatedError(`${length} bytes wanted at ${at}, ${this.#bytes.length - at} there`);
    }
    this.#position = at + length;
    return at;
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: false, ignoreBOM: true });
const REPLACEMENT = '\ufffd';
/** A byte that is not UTF-8 is decoded as the surrogate of this number plus the byte, as in Python's `surrogateescape`. */
const ESCAPE = 0xdc00;
const LONE_SURROGATE = /[\ud800-\udfff]/u;

/** Decodes `bytes[start, end)` if it is short ASCII, without a call of the decoder; otherwise undefined. */
export function shortText(bytes: Uint8Array, start: number, end: number): string | undefined {
  if (end - start > SHORT) return undefined;
  // Appending characters one by one would build a tree of strings, which costs three times as much for a UUID.
  const codes = new Array<number>(end > start ? end - start : 0);
  for (let at = start; at < end; at++) {
    const byte = bytes[at]!;
    if (byte > 0x7f) return undefined;
    codes[at - start] = byte;
  }
  return String.fromCharCode.apply(null, codes);
}

/** Encodes a text as UTF-8. Restores the original bytes of all results of `utf8Decode`. */
export function utf8Encode(value: string): Uint8Array {
  const encoded = encoder.encode(value);
  return encoded.length > value.length && LONE_SURROGATE.test(value) ? encodeEscaped(value) : encoded;
}

/** Decodes UTF-8. Other bytes are kept as surrogates, so that `utf8Encode` restores a client's text unchanged. */
export function utf8Decode(bytes: Uint8Array): string {
  const text = decoder.decode(bytes);
  return text.includes(REPLACEMENT) ? decodeEscaped(bytes) : text;
}

function decodeEscaped(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLength(bytes[at]!);
    const character = length === 0 ? REPLACEMENT : decoder.decode(bytes.subarray(at, at + length));
    const isWhole = !character.includes(REPLACEMENT) || isReplacement(bytes, at);
    text += isWhole ? character : String.fromCharCode(ESCAPE + bytes[at]!);
    at += isWhole ? length : 1;
  }
  return text;
}

/** The length of the UTF-8 character that begins with this byte; 0 if no character begins with it. */
function sequenceLength(first: number): number {
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;
  if (first < 0xe0) return 2;
  return first < 0xf0 ? 3 : 4;
}

const isReplacement = (bytes: Uint8Array, at: number): boolean =>
  bytes[at] === 0xef && bytes[at + 1] === 0xbf && bytes[at + 2] === 0xbd;

function encodeEscaped(value: string): Uint8Array {
  const bytes: number[] = [];
  for (const character of value) {
    const code = character.codePointAt(0)!;
    if (code >= ESCAPE + 0x80 && code <= ESCAPE + 0xff) bytes.push(code - ESCAPE);
    else bytes.push(...encoder.encode(character));
  }
  return Uint8Array.from(bytes);
}

export function bytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

/** Copies the parts into memory of their own. `Buffer.concat` is faster, but a result that is kept would keep its whole pool. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}
