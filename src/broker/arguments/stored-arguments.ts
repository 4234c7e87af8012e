import { parseDuration, parseSize } from '../../lib/typed-values.ts';
import { type FieldTable, type FieldValue, textOf } from '../../message/field-table.ts';
import type { QueueArgument } from './argument.ts';
import { storedInterval } from './interval.ts';
import { QUEUE_ARGUMENTS } from './queue-arguments.ts';
import { QUEUE_TYPE } from './queue-type.ts';

/**
 * Converts a text to the value in the format that replicas of every release understand: `7d` becomes the age `7D` or 604,800,000 ms, and
 * `2GiB` a number of bytes. Other texts stay unchanged; the checks refuse invalid ones.
 */
export function storedValue({ unit, value }: QueueArgument, text: string): string | number {
  if (value.form === 'text') return value.example === undefined ? text : storedInterval(text);
  // RabbitMQ refuses a number in the form of a text.
  if (!/[a-z]/i.test(text)) return text;
  return (unit === 'ms' ? parseDuration(text) : unit === 'bytes' ? parseSize(text) : undefined) ?? text;
}

/** RabbitMQ treats these types as missing. Some of its releases export the first one. */
const NO_TYPES: readonly unknown[] = ['undefined', ''];

export function storedArguments(table: FieldTable): FieldTable {
  let stored: Map<string, FieldValue> | undefined;
  if (NO_TYPES.includes(textOf(table.get(QUEUE_TYPE)))) {
    stored = new Map(table);
    stored.delete(QUEUE_TYPE);
  }
  for (const argument of QUEUE_ARGUMENTS) {
    const field = table.get(argument.name);
    if (field?.type !== 'string') continue;
    const value = storedValue(argument, field.value);
    if (value === field.value) continue;
    stored ??= new Map(table);
    stored.set(
      argument.name,
      typeof value === 'string' ? { type: 'string', value } : { type: 'int64', value: BigInt(value) },
    );
  }
  return stored ?? table;
}
