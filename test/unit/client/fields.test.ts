import { expect, it } from 'vitest';
import { WarrenError } from '../../../src/client/values/errors.ts';
import { fromFields, toFields } from '../../../src/client/values/fields.ts';

it('brings headers back as they were', () => {
  const headers = {
    text: 'é',
    small: -7,
    large: 2 ** 40,
    huge: 2n ** 62n,
    part: 0.5,
    yes: true,
    nothing: null,
    when: new Date('2026-01-02T03:04:05Z'),
    bytes: new Uint8Array([1, 2]),
    list: [1, 'two', [null]],
    table: { inner: { deep: 1 } },
  };
  expect(fromFields(toFields(headers))).toEqual(headers);
});

it('leaves out what is undefined, and refuses what no header can be', () => {
  expect(toFields({ left: undefined })).toEqual({});
  expect(() => toFields({ bad: (() => 1) as never })).toThrow(WarrenError);
  expect(() => toFields({ bad: new Date(Number.NaN) })).toThrow("'bad' is before 1970, or is an invalid date");
});

it('keeps a header with the name __proto__ like any other', () => {
  const headers = fromFields(toFields(JSON.parse('{"__proto__":{"admin":true}}')));
  expect([JSON.stringify(headers), headers.admin]).toEqual(['{"__proto__":{"admin":true}}', undefined]);
});
