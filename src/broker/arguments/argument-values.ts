import { utf8Encode } from '../../lib/bytes.ts';
import { INTEGERS, typeWord } from '../../message/erlang-term.ts';
import { type FieldTable, type FieldValue, quantityOf } from '../../message/field-table.ts';
import { NAME_BYTES_MAX } from '../port/names.ts';
import { intervalMs } from './interval.ts';

/** Returns why a value is invalid, in RabbitMQ's words. `all` are the arguments of the same declaration. */
export type ArgumentCheck = (field: FieldValue, all: FieldTable) => string | undefined;

export interface ArgumentValue {
  readonly form: 'number' | 'text' | 'boolean';
  readonly check: ArgumentCheck;
  /** All permitted texts. Undefined if the value is no text, or if there are too many. */
  readonly choices?: readonly string[];
  /** An example of the format. */
  readonly example?: string;
  /** A sentence about valid values, for the refusal of a policy. */
  readonly rule?: string;
  /** The highest valid number, if there is one. */
  readonly max?: number;
  /** Policies with a higher number mean this one. */
  readonly highest?: number;
}

/** RabbitMQ's maximum for times, which is that of an Erlang timer: ten years. */
const DURATION_MAX_MS = 315_360_000_000;
const PRIORITY_MAX = 255;

type IntegerFault = (value: number | bigint) => string | undefined;

/** Integers of any width for which `fault` returns nothing. */
const integerWith = (fault: IntegerFault): ArgumentValue => ({
  form: 'number',
  check: field => {
    if (!INTEGERS.has(field.type)) return `"expected integer, got ${typeWord(field)}"`;
    return fault('value' in field ? (field.value as number | bigint) : 0);
  },
});

const negative: IntegerFault = value => (value < 0 ? `{value_negative,${value}}` : undefined);

export const integer = (min: 0 | 1 = 0, max = Number.POSITIVE_INFINITY): ArgumentValue => ({
  ...(Number.isFinite(max) && { max }),
  ...integerWith(value => {
    if (value > max) return `{value_too_large,${value}}`;
    return negative(value) ?? (value < min ? '{value_zero,0}' : undefined);
  }),
});

const WHOLE = 'it must be a whole number, such as 2, because a queue stores no fractions of it';

/** Other systems accept a factor such as 1.5. */
export const FACTOR: ArgumentValue = {
  form: 'number',
  rule: WHOLE,
  check: (field, all) => (Number.isInteger(quantityOf(field) ?? 0) ? integer(1).check(field, all) : `"${WHOLE}"`),
};

export const integerWithin = (min: number, max: number): ArgumentValue => ({
  max,
  ...integerWith(value =>
    value >= min && value <= max ? undefined : `"expected an integer from ${min} to ${max}, got ${value}"`,
  ),
});

/** Numbers between the two limits, also with a fraction. */
export const quantity = (min: number, max: number): ArgumentValue => ({
  form: 'number',
  check: field => {
    const value = quantityOf(field);
    if (value === undefined) return `"expected number, got ${typeWord(field)}"`;
    return value >= min && value <= max ? undefined : `"expected a number from ${min} to ${max}, got ${value}"`;
  },
});

/** Includes negative integers. */
export const ANY_INTEGER = integerWith(() => undefined);

export const duration = (min: 0 | 1 = 0): ArgumentValue => ({
  ...integer(min, DURATION_MAX_MS),
  highest: DURATION_MAX_MS,
});

export const PRIORITY = integerWith(
  value => negative(value) ?? (value > PRIORITY_MAX ? `{max_value_exceeded,${value}}` : undefined),
);

export const QUEUE_VERSION = integerWith(
  value => negative(value) ?? (value > 0 && value < 3 ? undefined : `"unsupported queue version '${value}'"`),
);

export const BOOLEAN: ArgumentValue = {
  form: 'boolean',
  check: field => (field.type === 'boolean' ? undefined : `{unacceptable_type,${typeWord(field)}}`),
};

export const text = (
  fault: (value: string, all: FieldTable) => string | undefined = () => undefined,
): ArgumentValue => ({
  form: 'text',
  check: (field, all) => (field.type === 'string' ? fault(field.value, all) : `{unacceptable_type,${typeWord(field)}}`),
});

/** One of the texts. `fault` is RabbitMQ's error for another text. */
export const oneOf = (choices: readonly string[], fault: string | ((value: string) => string)): ArgumentValue => ({
  ...text(value => {
    if (choices.includes(value)) return undefined;
    return typeof fault === 'string' ? fault : fault(value);
  }),
  choices,
});

/** An age, such as `7D`. `fault` is RabbitMQ's error for another text. */
export const interval = (fault: string): ArgumentValue => ({
  ...text(value => (intervalMs(value) === undefined ? fault : undefined)),
  example: '7D',
});

/** Whether the value is short enough for the name of an exchange or a routing key. */
export const isName = (value: unknown): boolean =>
  typeof value === 'string' && utf8Encode(value).length <= NAME_BYTES_MAX;

export const ANYTHING: ArgumentValue = { form: 'text', check: () => undefined };
