import { readFileSync } from 'node:fs';
import { utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';

/** A text, or an error that continues the name of its source. */
export type TextInput = Result<string, string>;

/** Thrown with one sentence for input that cannot be used. */
export class WrongInput extends Error {}

const ADVICE = 'save it as UTF-8, or as UTF-16 with a byte order mark';
const UTF8_BOM = [0xef, 0xbb, 0xbf];
const UTF32_BOMS = [
  [0xff, 0xfe, 0, 0],
  [0, 0, 0xfe, 0xff],
];
const LITTLE_ENDIAN_BOM = [0xff, 0xfe];
const BIG_ENDIAN_BOM = [0xfe, 0xff];

/**
 * Decodes UTF-8, or the encoding in the byte order mark. Other bytes are refused with their position, because code pages cannot be
 * distinguished, and a wrong guess would silently change names and passwords.
 */
export function decodeText(bytes: Uint8Array): TextInput {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const begins = (mark: readonly number[]): boolean => mark.every((byte, at) => buffer[at] === byte);
  if (UTF32_BOMS.some(begins)) return failed(`is UTF-32; ${ADVICE}`);
  if (begins(LITTLE_ENDIAN_BOM)) return decodeUtf16(buffer.subarray(LITTLE_ENDIAN_BOM.length));
  if (begins(BIG_ENDIAN_BOM)) {
    const units = buffer.subarray(BIG_ENDIAN_BOM.length);
    return decodeUtf16(units.length % 2 === 0 ? Buffer.from(units).swap16() : units);
  }
  return decodeUtf8(begins(UTF8_BOM) ? buffer.subarray(UTF8_BOM.length) : buffer);
}

export function readTextFile(path: string): TextInput {
  try {
    return decodeText(readFileSync(path));
  } catch (error) {
    return failed(`cannot be read: ${(error as Error).message}`);
  }
}

export const firstLine = (text: string): string => text.split(/\r?\n/, 1)[0]!;

function decodeUtf8(bytes: Uint8Array): TextInput {
  const text = utf8Decode(bytes);
  const wrong = text.search(/\p{Surrogate}/u);
  if (wrong < 0) return withoutZeros(text);
  const byte = utf8Encode(text[wrong]!)[0]!.toString(16);
  return failed(`is not valid UTF-8: byte 0x${byte} at ${lineAndColumnAfter(text.slice(0, wrong))}; ${ADVICE}`);
}

function decodeUtf16(units: Buffer): TextInput {
  if (units.length % 2 !== 0) return failed('is UTF-16 that ends in the middle of a character: some of it is missing');
  const text = units.toString('utf16le');
  const wrong = text.search(/\p{Surrogate}/u);
  if (wrong >= 0)
    return failed(`is not valid UTF-16: incomplete character at ${lineAndColumnAfter(text.slice(0, wrong))}`);
  return withoutZeros(text);
}

/** Refuses zero bytes, which texts do not contain. UTF-16 without a byte order mark has many. */
function withoutZeros(text: string): TextInput {
  const zero = text.indexOf('\0');
  if (zero < 0) return succeeded(text);
  return failed(`is not a text file: a zero byte at ${lineAndColumnAfter(text.slice(0, zero))}; ${ADVICE}`);
}

export function lineAndColumnAfter(before: string): string {
  const lines = before.split(/\r\n|\r|\n/);
  return `line ${lines.length}, column ${[...lines.at(-1)!].length + 1}`;
}
