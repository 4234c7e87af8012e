import { utf8Decode } from '../../../lib/bytes.ts';
import { parseExactJson } from '../../../lib/exact-json.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';

export type Json = string | number | boolean | null | LongInteger | readonly Json[] | JsonObject;
export type JsonObject = { readonly [name: string]: Json | undefined };

let isExact = true;

/** An integer with more digits than JavaScript's numbers can represent. */
class LongInteger {
  readonly value: bigint;

  constructor(value: bigint) {
    this.value = value;
  }

  toJSON(): number {
    isExact = false;
    return Number(this.value);
  }
}

/** Writes JSON like `JSON.stringify`, with all digits of long integers. */
export function toJsonText(value: unknown): string {
  isExact = true;
  const text = JSON.stringify(value);
  return isExact ? text : exactText(value as Json);
}

function exactText(value: Json): string {
  if (value instanceof LongInteger) return String(value.value);
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (isArray(value)) return `[${value.map(exactText).join(',')}]`;
  const fields = Object.entries(value).filter((field): field is [string, Json] => field[1] !== undefined);
  return `{${fields.map(([name, field]) => `${JSON.stringify(name)}:${exactText(field)}`).join(',')}}`;
}

/** Reads JSON like `JSON.parse`, with all digits of long integers for `toJsonText`. */
export const fromJsonText = (text: string): unknown => parseExactJson(text, value => new LongInteger(value));

function integer(value: bigint): Json {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : new LongInteger(value);
}

const isArray = (value: Json): value is readonly Json[] => Array.isArray(value);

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
