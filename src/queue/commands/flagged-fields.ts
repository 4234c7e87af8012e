/**
 * The bytes of optional fields, as in the configuration of a queue. Each field has a flag, and a value if its flag is set. The flags stand
 * in groups, and each group is followed by its values:
 *
 *     u8 flags of version 1, values
 *     u16 flags of versions 2 and 3, values
 *     u32 flags of versions 4 to 15, values
 *     u8 flags of the first eight fields since version 16, values
 *     u8 flags of the next eight, values, and so on without a limit
 *
 * A version has the groups of all fields that it knows. The writer chooses the lowest version that knows the fields that are set. A new
 * field therefore changes no bytes unless it is set, and it must not be set before all nodes know it (R22).
 */

import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { NAME_BYTES_MAX } from './queue-config.ts';

export interface Field<Name extends string> {
  /** The version of the format that introduced the field. */
  readonly since: number;
  /** The type of the value that follows the flags. `nothing`: the flag itself is the value. */
  readonly as: 'nothing' | 'u8' | 'u48' | 'text';
  /** Only queues of this kind have the field. Streams are those with the field `stream`. */
  readonly of?: 'queues' | 'streams';
  /** An earlier field, without which this one is invalid. */
  readonly needs?: Name;
  /** The minimum and the maximum of the number. */
  readonly range?: readonly [number, number];
}

type Value = boolean | number | string | undefined;
type Named<Name extends string> = Field<Name> & { readonly name: Name };

/** The first version with any number of flags. */
const UNLIMITED_FLAGS = 16;
const ANY: readonly [number, number] = [0, Number.POSITIVE_INFINITY];

export class FlaggedFields<Name extends string> {
  /** The latest version of the format. */
  readonly version: number;
  readonly #all: readonly Named<Name>[];
  readonly #groups: { readonly flags: 'u8' | 'u16' | 'u32'; readonly fields: readonly Named<Name>[] }[];

  /** `table` has the fields in the order of their flags. */
  constructor(table: Readonly<Record<Name, Field<Name>>>) {
    const all = Object.entries<Field<Name>>(table).map(([name, field]) => ({ name: name as Name, ...field }));
    const between = (first: number, last: number) => all.filter(({ since }) => since >= first && since <= last);
    this.#all = all;
    this.version = Math.max(UNLIMITED_FLAGS, all.at(-1)!.since);
    this.#groups = [
      { flags: 'u8', fields: between(1, 1) },
      { flags: 'u16', fields: between(2, 3) },
      { flags: 'u32', fields: between(4, UNLIMITED_FLAGS - 1) },
    ];
    const later = between(UNLIMITED_FLAGS, this.version);
    while (later.length > 0) this.#groups.push({ flags: 'u8', fields: later.splice(0, 8) });
    const isAscending = all.every(({ since }, at) => at === 0 || since >= all[at - 1]!.since);
    assert(isAscending && this.#groups[2]!.fields.length <= 31, 'a new field is the last one, and has a new version');
  }

  /** The lowest version that knows all fields that are set. */
  versionOf(values: Readonly<Record<Name, Value>>): number {
    return this.#all.findLast(({ name }) => isSet(values[name]))?.since ?? 1;
  }

  write(out: ByteWriter, version: number, values: Readonly<Record<Name, Value>>): void {
    for (const { flags, fields } of this.#groups) {
      if (fields[0]!.since > version) return;
      out[flags](fields.reduce((bits, { name }, at) => (isSet(values[name]) ? bits | (1 << at) : bits), 0));
      for (const { name, as } of fields) {
        const value = values[name];
        if (as === 'nothing' || !isSet(value)) continue;
        if (as === 'text') out.string(value as string);
        else out[as](value as number);
      }
    }
  }

  read(from: ByteReader, version: number, into: Record<Name, Value>): void {
    for (const { flags, fields } of this.#groups) {
      if (fields[0]!.since > version) return;
      const bits = from[flags]();
      for (let at = 0; at < fields.length; at++) {
        const { name, as } = fields[at]!;
        if ((bits & (1 << at)) !== 0) into[name] = as === 'nothing' || (as === 'text' ? from.string() : from[as]());
      }
    }
  }

  /** Whether the fields from another node are well-formed. Reads them to their end. */
  isSound(reader: ByteReader, version: number): boolean {
    const found: Named<Name>[] = [];
    const has = (wanted: string): boolean => found.some(({ name }) => name === wanted);
    for (const { flags, fields } of this.#groups) {
      if (fields[0]!.since > version) break;
      const bits = reader[flags]();
      if (bits >= 2 ** fields.filter(({ since }) => since <= version).length) return false;
      const set = fields.filter((_, at) => (bits & (1 << at)) !== 0);
      if (!set.every(field => isValueValid(reader, field))) return false;
      found.push(...set);
    }
    const kind = has('stream') ? 'streams' : 'queues';
    const fit = found.every(({ of = kind, needs }) => of === kind && (needs === undefined || has(needs)));
    return fit && (version === 1 || found.some(({ since }) => since > 1));
  }
}

const isSet = (value: Value): boolean => value !== undefined && value !== false;

function isValueValid(reader: ByteReader, { as, range: [min, max] = ANY }: Field<string>): boolean {
  if (as === 'nothing') return true;
  if (as === 'text') return isNameValid(reader);
  const value = reader[as]();
  return value >= min && value <= max;
}

export function isNameValid(reader: ByteReader): boolean {
  const length = reader.u16();
  if (length > NAME_BYTES_MAX) return false;
  reader.skip(length);
  return true;
}
