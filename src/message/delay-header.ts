import { assert } from '../lib/assert.ts';
import { joinBlindKeys, splitBlindKeys } from './blind-keys.ts';
import { INTEGERS } from './erlang-term.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue, textsOf } from './field-table.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from './properties.ts';

const DELAY = 'x-delay';
/** The header that keeps the keys of blind copies while the message is delayed. */
const BLIND_COPIES = 'BCC';
const COPIES = 'CC';

const DAY_MS = 24 * 60 * 60 * 1_000;
/** A leap year. */
export const DELAY_MAX_MS = 366 * DAY_MS;
const INT32_MAX = 2 ** 31 - 1;

/**
 * The delay in the header `x-delay`: a number of any type, or a text with one. 0 or less, another type, or no header means no delay.
 * Undefined: the delay is too long, or a text has no number.
 */
export function delayMsOf(headers: FieldTable | undefined): number | undefined {
  const field = headers?.get(DELAY);
  const delayMs = field === undefined ? 0 : numberIn(field);
  return delayMs <= DELAY_MAX_MS ? delayMs : undefined;
}

/** The number in a header, or in its text; `NaN` for a text without one, 0 for anything else. */
export function numberIn(field: FieldValue): number {
  if (INTEGERS.has(field.type)) return Number((field as { readonly value: number | bigint }).value);
  switch (field.type) {
    case 'string':
      return /^[+-]?\d+$/.test(field.value) ? Number(field.value) : Number.NaN;
    case 'float':
    case 'double':
      return Math.trunc(field.value);
    case 'decimal':
      return Math.trunc(field.value / 10 ** field.scale);
    default:
      return 0;
  }
}

/** Removes an invalid delay from the headers of a message whose publisher no longer waits for an answer. */
export function withoutFaultyDelay(headers: FieldTable): FieldTable {
  if (delayMsOf(headers) !== undefined) return headers;
  const sound = new Map(headers);
  sound.delete(DELAY);
  return sound;
}

/** The headers of a message whose delay is over. */
export function withoutDelay(headers: FieldTable | undefined): FieldTable | undefined {
  return headers?.has(DELAY) ? new Map([...headers].filter(([name]) => name !== DELAY)) : headers;
}

/** The properties of a delayed message, with the keys of its blind copies. `released` removes these before receivers could see them. */
export function withBlindCopies(bytes: Uint8Array, keys: readonly string[]): Uint8Array {
  if (keys.length === 0) return bytes;
  const properties = decodeProperties(bytes)!;
  const headers = new Map<string, FieldValue>(properties.headers);
  const blind = keys.slice(textsOf(headers.get(COPIES)).length);
  if (blind.length === 0) return bytes;
  headers.set(BLIND_COPIES, { type: 'array', value: blind.map(value => ({ type: 'string', value })) });
  return encodeProperties({ ...properties, headers });
}

/** The properties for a queue, with the keys of blind copies for a dead letter. `keys` begins with those of the header CC. */
export function withBlindKeys(bytes: Uint8Array, keys: readonly string[]): Uint8Array {
  if (keys.length === 0) return bytes;
  const properties = decodeProperties(bytes)!;
  const blind = keys.slice(textsOf(properties.headers?.get(COPIES)).length);
  if (blind.length === 0) return bytes;
  return encodeProperties({ ...properties, sections: joinBlindKeys(blind, properties.sections) });
}

/** The further routing keys of a stored message. */
export const storedCopiesOf = ({ headers, sections }: BasicProperties): string[] => [
  ...copiesOf(headers),
  ...splitBlindKeys(sections).keys,
];

/** The further routing keys of a message, from the headers CC and BCC. */
export const copiesOf = (headers: FieldTable | undefined): string[] => [
  ...textsOf(headers?.get(COPIES)),
  ...textsOf(headers?.get(BLIND_COPIES)),
];

/** A message whose delay is over, without its body. */
export interface Released {
  readonly properties: Uint8Array;
  readonly headers: FieldTable;
  /** The keys of the headers CC and BCC. */
  readonly moreRoutingKeys: readonly string[];
  /** The time after which the message expires in a queue. */
  readonly expirationMs: number | undefined;
}

/** Negates the delay, as RabbitMQ's plugin does: no other exchange delays the message again, and its receiver sees the delay. */
export function released(bytes: Uint8Array): Released {
  const properties = decodeProperties(bytes);
  assert(properties !== undefined, 'properties are checked before they are stored');
  const headers = new Map<string, FieldValue>(properties.headers ?? EMPTY_TABLE);
  const moreRoutingKeys = storedCopiesOf(properties);
  headers.delete(BLIND_COPIES);
  const delayMs = delayMsOf(headers) ?? 0;
  headers.set(
    DELAY,
    delayMs <= INT32_MAX ? { type: 'int32', value: -delayMs } : { type: 'int64', value: BigInt(-delayMs) },
  );
  properties.headers = headers;
  const { expiration } = properties;
  return {
    properties: encodeProperties(properties),
    headers,
    moreRoutingKeys,
    expirationMs: expiration === undefined ? undefined : Number(expiration),
  };
}
