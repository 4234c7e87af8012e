import type { FieldValue as WireValue } from '../../gen/warren/v1/message_pb.ts';
import { newFieldValue } from '../../grpc-wire/message-wire.ts';
import { setOwn } from '../../lib/maps.ts';
import { bytesIn, hidesContent, isError } from './bodies.ts';
import { classOf, date, described, record, unicodeString } from './checks.ts';
import { invalid, messageOf } from './errors.ts';

/** The value of a header or an argument. Whole numbers are sent as integers, and a `Date` as a timestamp in whole seconds. */
export type Value =
  string | number | bigint | boolean | null | Date | Uint8Array | readonly Value[] | { readonly [name: string]: Value };

const INT32_MAX = 2 ** 31 - 1;
/** The maximum depth of tables and arrays. The broker has the same limit. */
const DEPTH_MAX = 32;

export function toFields(values: Readonly<Record<string, Value | undefined>>, depth = 1): Record<string, WireValue> {
  const fields: Record<string, WireValue> = {};
  for (const name of Object.keys(values)) {
    const value = values[name];
    if (value !== undefined) setOwn(fields, name, newFieldValue(toWire(name, value, depth)));
  }
  return fields;
}

export function fromFields(fields: Readonly<Record<string, WireValue>>): Record<string, Value> {
  const values: Record<string, Value> = {};
  for (const name of Object.keys(fields)) setOwn(values, name, fromWire(fields[name]!.value));
  return values;
}

function toWire(name: string, value: Value, depth: number): WireValue['value'] {
  if (value === null) return { case: 'void', value: { $typeName: 'warren.v1.Void' } };
  switch (typeof value) {
    case 'string':
      return { case: 'string', value: unicodeString(`'${name}'`, value) };
    case 'boolean':
      return { case: 'boolean', value };
    case 'bigint':
      if (BigInt.asIntN(64, value) !== value) throw invalid(`'${name}' does not fit into 64 bits`);
      return { case: 'int64', value };
    case 'number':
      if (!Number.isSafeInteger(value)) return { case: 'double', value };
      if (Math.abs(value) <= INT32_MAX) return { case: 'int32', value };
      return { case: 'int64', value: BigInt(value) };
  }
  if (classOf(value) === 'Date') return { case: 'timestamp', value: secondsOf(date(`'${name}'`, value)) };
  const bytes = bytesIn(value);
  if (bytes !== undefined) return { case: 'bytes', value: bytes };
  if (isError(value) && hidesContent(value)) return { case: 'string', value: messageOf(value) };
  // Such an object, as a URL or a decimal number, is more than its properties.
  const { toJSON } = Object(value) as { toJSON?: unknown };
  if (typeof toJSON === 'function' && depth < DEPTH_MAX) return toWire(name, toJSON.call(value), depth + 1);
  if (typeof value !== 'object' || hidesContent(value))
    throw invalid(`'${name}' is ${described(value)}, which no header or argument can be`);
  if (depth >= DEPTH_MAX)
    throw invalid(`'${name}' in the headers or arguments is nested more than ${DEPTH_MAX} levels deep`);
  if (Array.isArray(value)) {
    const values = Array.from(value, (item: Value) => newFieldValue(toWire(name, item, depth + 1)));
    return { case: 'array', value: { $typeName: 'warren.v1.FieldArray', values } };
  }
  const fields = toFields(value as Record<string, Value>, depth + 1);
  return { case: 'table', value: { $typeName: 'warren.v1.FieldTable', fields } };
}

function fromWire(value: WireValue['value']): Value {
  switch (value.case) {
    case undefined:
    case 'void':
      return null;
    case 'timestamp':
      return new Date(Number(value.value) * 1_000);
    case 'int64':
      return Number.isSafeInteger(Number(value.value)) ? Number(value.value) : value.value;
    case 'decimal':
      return value.value.value / 10 ** value.value.scale;
    case 'array':
      return value.value.values.map(item => fromWire(item.value));
    case 'table':
      return fromFields(value.value.fields);
    default:
      return value.value;
  }
}

export const secondsOf = (time: Date): bigint => BigInt(Math.floor(time.getTime() / 1_000));

/** The check of headers or arguments. */
export const table = record<Readonly<Record<string, Value>>>;
