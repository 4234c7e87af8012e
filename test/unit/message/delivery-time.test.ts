import { expect, it } from 'vitest';
import { ownTimeOf } from '../../../src/message/delivery-time.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { valueOrError } from '../../harness/results.ts';

const NOW = 1_800_000_000_000;
const YEAR = 366 * 86_400_000;

function deliveryTimeOf(properties: Uint8Array, nowMs: () => number): number | undefined {
  const time = ownTimeOf(properties, nowMs);
  return !time.ok ? undefined : (time.value.notBeforeMs ?? 0);
}

const timeOf = (value: FieldValue, name = 'x-opt-delivery-time') =>
  deliveryTimeOf(encodeProperties({ contentType: 'x', headers: [[name, value]] }), () => NOW);

it.each([
  ['a number', { type: 'int64', value: BigInt(NOW + 5) }, NOW + 5],
  ['a text with a number', { type: 'string', value: String(NOW + 5) }, NOW + 5],
  ['a timestamp, which is in seconds', { type: 'timestamp', value: 1_800_000_001n }, NOW + 1_000],
  ['a time that is over', { type: 'int64', value: 5n }, 5],
  ['a negative number', { type: 'int32', value: -5 }, 0],
  ['a year', { type: 'int64', value: BigInt(NOW + YEAR) }, NOW + YEAR],
  ['more than a year', { type: 'int64', value: BigInt(NOW + YEAR + 1) }, undefined],
  ['seconds, which would be over', { type: 'int64', value: BigInt(NOW / 1_000 + 60) }, undefined],
  ['a text without a number', { type: 'string', value: 'tomorrow' }, undefined],
] as [string, FieldValue, number | undefined][])('reads %s', (_, value, expected) => {
  expect(timeOf(value)).toBe(expected);
  expect(timeOf(value, 'x-opt-deferred-time')).toBe(expected);
});

it('defers a message', () => {
  const properties = encodeProperties({ headers: [['x-opt-deferred-time', { type: 'int64', value: BigInt(NOW) }]] });
  expect(valueOrError(ownTimeOf(properties, () => NOW))).toEqual({ notBeforeMs: NOW, isDeferred: true });
});

it('finds the header among others, and only there', () => {
  const headers: [string, FieldValue][] = [
    ['text', { type: 'string', value: 'x-opt-delivery-time' }],
    ['table', { type: 'table', value: new Map([['x-opt-delivery-time', { type: 'int32', value: 7 }]]) }],
  ];
  expect(deliveryTimeOf(encodeProperties({ headers }), () => NOW)).toBe(0);
  headers.push(['x-opt-delivery-time', { type: 'int32', value: 9 }]);
  expect(deliveryTimeOf(encodeProperties({ headers }), () => NOW)).toBe(9);
  expect(deliveryTimeOf(encodeProperties({ messageId: 'x-opt-delivery-time' }), () => NOW)).toBe(0);
});
