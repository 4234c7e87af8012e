import { assert } from '../../lib/assert.ts';
import { type ByteReader, ByteWriter, utf8Decode, utf8Encode } from '../../lib/bytes.ts';
import { block, flag, type Layout, layout, list, number, record } from '../../lib/layout.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../../message/field-table.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { checkNameLength } from '../port/names.ts';

/** The maximum depth of nested tables and arrays, which limits every recursion over a table. */
export const TABLE_DEPTH_MAX = 32;
const TABLE_BYTES_MAX = 65_536;
/** The maximum size of a field without its name and without a value of variable size: the name's length, the tag, and a decimal. */
const FIELD_BYTES_MAX = 12;

const quantity = record({ value: number('f64') });
const bits64 = (signed: (bits: number, value: bigint) => bigint) =>
  record({
    value: layout<bigint>(
      (out, value) => {
        const bits = BigInt.asUintN(64, value);
        out.u32(Number(bits >> 32n));
        out.u32(Number(bits & 0xffff_ffffn));
      },
      from => signed(64, (BigInt(from.u32()) << 32n) | BigInt(from.u32())),
    ),
  });

/** The fields after the type tag, which is the position in this list. So the order must never change. */
const VALUES = {
  void: record({}),
  boolean: record({ value: flag }),
  int8: quantity,
  uint8: quantity,
  int16: quantity,
  uint16: quantity,
  int32: quantity,
  uint32: quantity,
  int64: bits64(BigInt.asIntN),
  float: quantity,
  double: quantity,
  decimal: record({ scale: number('u8'), value: number('f64') }),
  string: record({
    value: layout<string>(
      (out, value) => out.block(utf8Encode(value)),
      from => utf8Decode(from.block()),
    ),
  }),
  bytes: record({ value: block() }),
  timestamp: bits64(BigInt.asUintN),
  array: record({ value: list('u32', layout(writeValue, readValue)) }),
  table: record({ value: layout(writeTable, readTable) }),
} satisfies Record<FieldValue['type'], unknown>;
const TYPES = Object.keys(VALUES) as FieldValue['type'][];

/** Must be called for each table of a client before it is encoded. */
export function checkTable(table: FieldTable): BrokerError | undefined {
  const error = checkFields(table, TABLE_DEPTH_MAX);
  if (error) return error;
  if (maxEncodedBytes(table) <= TABLE_BYTES_MAX) return undefined;
  const bytes = encodedTable(table).length;
  if (bytes <= TABLE_BYTES_MAX) return undefined;
  return { code: 'invalid', text: `arguments of ${bytes} bytes; at most ${TABLE_BYTES_MAX}` };
}

/** An upper bound of the encoded size, which costs far less than the encoding. A UTF-16 unit has at most three bytes in UTF-8. */
function maxEncodedBytes(fields: FieldTable | readonly FieldValue[]): number {
  let bytes = FIELD_BYTES_MAX;
  for (const [key, field] of fields.entries()) {
    bytes += FIELD_BYTES_MAX + (typeof key === 'string' ? 3 * key.length : 0);
    if (field.type === 'string' || field.type === 'bytes') bytes += 3 * field.value.length;
    else if (field.type === 'array' || field.type === 'table') bytes += maxEncodedBytes(field.value);
  }
  return bytes;
}

function checkFields(value: FieldTable | readonly FieldValue[], depthLeft: number): BrokerError | undefined {
  if (depthLeft === 0) return { code: 'invalid', text: `arguments nested more than ${TABLE_DEPTH_MAX} levels deep` };
  for (const [key, field] of value.entries()) {
    const error =
      (typeof key === 'string' ? checkNameLength('name of an argument', key) : undefined) ??
      (field.type === 'array' || field.type === 'table' ? checkFields(field.value, depthLeft - 1) : undefined);
    if (error) return error;
  }
  return undefined;
}

/** Writes the fields in a canonical order, not in that of the client. */
export function writeTable(writer: ByteWriter, table: FieldTable): void {
  writer.u32(table.size);
  for (const key of [...table.keys()].sort()) {
    writer.string(key);
    writeValue(writer, table.get(key)!);
  }
}

export function readTable(reader: ByteReader): FieldTable {
  const size = reader.u32();
  if (size === 0) return EMPTY_TABLE;
  const table = new Map<string, FieldValue>();
  for (let i = 0; i < size; i++) table.set(reader.string(), readValue(reader));
  return table;
}

export function encodedTable(table: FieldTable): Uint8Array {
  const writer = new ByteWriter();
  writeTable(writer, table);
  return writer.finish();
}

/** A text that is equal for tables with equal fields of equal types, so it can be used as a key. */
export function tableKey(table: FieldTable): string {
  if (table.size === 0) return '';
  let key = '';
  for (const byte of encodedTable(table)) key += String.fromCharCode(byte);
  return key;
}

function writeValue(out: ByteWriter, field: FieldValue): void {
  out.u8(TYPES.indexOf(field.type));
  (VALUES[field.type] as Layout<unknown>).write(out, field);
}

function readValue(from: ByteReader): FieldValue {
  const tag = from.u8();
  const type = TYPES[tag];
  assert(type !== undefined, () => `field with the unknown tag ${tag}`);
  return { type, ...VALUES[type].read(from) } as FieldValue;
}
