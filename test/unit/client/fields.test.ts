import { expect, it } from 'vitest';
import { checked } from '../../../src/client/values/checks.ts';
import { WarrenError } from '../../../src/client/values/errors.ts';
import { fromFields, toFields } from '../../../src/client/values/fields.ts';
import { messageWith, PUBLISH } from '../../../src/client/values/outgoing.ts';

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

it('sends an object with toJSON as what that returns', () => {
  const headers = { link: new URL('https://example.com/a'), amount: { digits: [1, 5], toJSON: () => '1.5' } };
  expect(fromFields(toFields(headers as never))).toEqual({ link: 'https://example.com/a', amount: '1.5' });
  const endless = { toJSON: (): unknown => endless };
  expect(() => toFields({ endless } as never)).toThrow('nested more than 32 levels deep');
});

it.each<[string, (half: string) => unknown]>([
  ["'name'", name => toFields({ name })],
  ['messageId', messageId => checked('publish', { messageId }, PUBLISH)],
  ['group', group => checked('publish', { group }, PUBLISH)],
  ['the body', body => messageWith('the body', body)],
])('refuses half a surrogate pair in %s, which would arrive as U+FFFD', (name, send) => {
  expect(() => send('\u{1F600}'.slice(0, 1))).toThrow(`${name} has half a surrogate pair`);
  expect(send('\u{1F600}')).toBeDefined();
});
