import { readU32 } from './primitives.ts';
import { headersStart, PropertyFlag } from './properties.ts';

/** The encoded name of a header, for `mayHaveHeader`. */
export const encodedName = (header: string): readonly number[] => [
  header.length,
  ...Array.from(header, letter => letter.charCodeAt(0)),
];

const flagsOf = (bytes: Uint8Array, start: number): number => bytes[start]! << 8;

/** Whether encoded properties have at least one header. Some libraries send an empty table with each message. */
export function hasHeaders(properties: Uint8Array): boolean {
  const flags = flagsOf(properties, 0);
  return (flags & PropertyFlag.headers) !== 0 && readU32(properties, headersStart(properties, flags)) > 0;
}

/** Whether the encoded properties at `start` seem to have a header. This is much faster than decoding them, so each message can ask. */
export function mayHaveHeader(bytes: Uint8Array, name: readonly number[], start = 0): boolean {
  const flags = flagsOf(bytes, start);
  if ((flags & PropertyFlag.headers) === 0) return false;
  const table = headersStart(bytes, flags, start);
  const last = Math.min(table + 4 + readU32(bytes, table), bytes.length) - name.length;
  const first = name[0];
  for (let at = table + 4; at <= last; at++) {
    if (bytes[at] !== first) continue;
    let same = 1;
    while (same < name.length && bytes[at + same] === name[same]) same++;
    if (same === name.length) return true;
  }
  return false;
}
