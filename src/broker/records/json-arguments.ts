import { utf8Decode } from '../../lib/bytes.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { checkTable, TABLE_DEPTH_MAX } from './field-table-codec.ts';

/** A value that cannot be an argument. */
export class InvalidArgument extends Error {}

/**
 * Reads arguments from RabbitMQ's JSON, which has fewer types than AMQP: integers become 64-bit integers, other numbers doubles, and null
 * becomes void. Integers may also be given as `bigint`. In old documents an empty list means no arguments. Throws `InvalidArgument`.
 * If `isExported`, numbers with more than 64 bits are doubles, because an export must be importable.
 */
export function tableFromJson(json: unknown, isExported = false): FieldTable {
  if (json === undefined || (Array.isArray(json) && json.length === 0)) return new Map();
  if (!isObject(json)) throw new InvalidArgument('arguments must be an object');
  const table = toTable(json, TABLE_DEPTH_MAX, isExported);
  const error = checkTable(table);
  if (error !== undefined) throw new InvalidArgument('text' in error ? error.text : error.code);
  return table;
}

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

function toTable(json: Readonly<Record<string, unknown>>, depthLeft: number, isExported: boolean): FieldTable {
  if (depthLeft === 0) throw new InvalidArgument(`arguments nested more than ${TABLE_DEPTH_MAX} levels deep`);
  return new Map(Object.entries(json).map(([name, value]) => [name, toValue(name, value, depthLeft - 1, isExported)]));
}

function toValue(name: string, json: unknown, depthLeft: number, isExported: boolean): FieldValue {
  if (depthLeft === 0) throw new InvalidArgument(`arguments nested more than ${TABLE_DEPTH_MAX} levels deep`);
  if (json === null) return { type: 'void' };
  switch (typeof json) {
    case 'boolean':
      return { type: 'boolean', value: json };
    case 'string':
      return { type: 'string', value: json };
    case 'number':
      if (!Number.isInteger(json) || (isExported && Math.abs(json) >= 2 ** 63)) return { type: 'double', value: json };
      if (Number.isSafeInteger(json)) return { type: 'int64', value: BigInt(json) };
      throw new InvalidArgument(`argument '${name}' is a number that JSON cannot represent exactly`);
    case 'bigint':
      if (BigInt.asIntN(64, json) === json) return { type: 'int64', value: json };
      if (isExported) return { type: 'double', value: Number(json) };
      throw new InvalidArgument(`argument '${name}' is an integer with more than 64 bits`);
    default:
      if (!Array.isArray(json))
        return { type: 'table', value: toTable(json as Record<string, unknown>, depthLeft, isExported) };
      return { type: 'array', value: json.map(item => toValue(name, item, depthLeft - 1, isExported)) };
  }
}

/** Writes arguments as JSON, ordered by name, with all digits of numbers. Types that JSON lacks are lost. */
export function tableToJson(table: FieldTable): string {
  const fields = [...table.keys()].sort().map(name => `${JSON.stringify(name)}:${valueToJson(table.get(name)!)}`);
  return `{${fields.join(',')}}`;
}

export function valueToJson(field: FieldValue): string {
  switch (field.type) {
    case 'void':
      return 'null';
    case 'int64':
    case 'timestamp':
      return String(field.value);
    case 'decimal':
      return String(field.value / 10 ** field.scale);
    case 'bytes':
      return JSON.stringify(utf8Decode(field.value));
    case 'array':
      return `[${field.value.map(valueToJson).join(',')}]`;
    case 'table':
      return tableToJson(field.value);
    default:
      return JSON.stringify(field.value);
  }
}
