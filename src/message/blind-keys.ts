/**
 * The keys of the header BCC also route the dead letter of a message, but receivers must not see them. They are therefore stored in
 * front of `sections`, which no delivery contains: a mark, the number of keys, and each key as a long string.
 */

import { utf8Decode, utf8Encode } from '../lib/bytes.ts';
import { AmqpReader, AmqpWriter, readU32 } from './primitives.ts';

/** The sections of AMQP 1.0 begin with a length, which is never this large, or with another mark. */
const MAGIC = 0xffff_fffe;

export const hasBlindKeys = (sections: Uint8Array): boolean => sections.length >= 8 && readU32(sections, 0) === MAGIC;

/** Returns the keys in `sections`, and the rest, which is undefined if it is empty. */
export function splitBlindKeys(sections: Uint8Array | undefined): { keys: string[]; rest: Uint8Array | undefined } {
  const keys: string[] = [];
  if (sections === undefined || !hasBlindKeys(sections)) return { keys, rest: sections };
  const reader = new AmqpReader();
  reader.reset(sections, 4, sections.length);
  for (let left = reader.u32(); left > 0 && !reader.failed; left--) keys.push(utf8Decode(reader.longstr()));
  return { keys, rest: reader.failed || reader.remaining === 0 ? undefined : sections.subarray(reader.position) };
}

/** The keys replace those that `sections` has. */
export function joinBlindKeys(keys: readonly string[], sections: Uint8Array | undefined): Uint8Array {
  const writer = new AmqpWriter();
  writer.u32(MAGIC);
  writer.u32(keys.length);
  for (const key of keys) writer.longstr(utf8Encode(key));
  const { rest } = splitBlindKeys(sections);
  if (rest !== undefined) writer.raw(rest);
  return writer.finish();
}
