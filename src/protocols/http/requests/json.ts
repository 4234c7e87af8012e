import { utf8Decode } from '../../../lib/bytes.ts';
import { LongInteger } from '../../../lib/exact-json.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';

export type Json = string | number | boolean | null | LongInteger | readonly Json[] | JsonObject;
export type JsonObject = { readonly [name: string]: Json | undefined };

export const toJsonText = (value: unknown): string => JSON.stringify(value);

function integer(value: bigint): Json {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : new LongInteger(value);
}

/** Converts arguments or headers to JSON, which has fewer types than AMQP. */
export const tableJson = (table: FieldTable): JsonObject =>
  Object.fromEntries(Array.from(table, ([name, field]) => [name, fieldJson(field)]));

export function fieldJson(field: FieldValue): Json {
  switch (field.type) {
    case 'void':
      return null;
    case 'int64':
    case 'timestamp':
      return integer(field.value);
    case 'decimal':
      return field.value / 10 ** field.scale;
    case 'bytes':
      return utf8Decode(field.value);
    case 'array':
      return field.value.map(fieldJson);
    case 'table':
      return tableJson(field.value);
    default:
      return field.value;
  }
}
