import { expect, it } from 'vitest';
import { encodedName, hasHeaders, mayHaveHeader } from '../../../src/message/header-scan.ts';
import { encodeProperties } from '../../../src/message/properties.ts';

const NAME = encodedName('x-key');
const withHeaders = (...names: string[]) =>
  encodeProperties({
    contentType: 'text/plain',
    contentEncoding: 'gzip',
    headers: names.map(name => [name, { type: 'void' }]),
    messageId: 'x-key',
  });

it.each([[['x-key']], [['x-key', 'other']], [['other', 'x-key']]])('finds a header among %j, at any offset', names => {
  expect(hasHeaders(withHeaders(...names))).toBe(true);
  expect(mayHaveHeader(withHeaders(...names), NAME)).toBe(true);
  expect(mayHaveHeader(Uint8Array.of(0, 0, 0, ...withHeaders(...names)), NAME, 3)).toBe(true);
});

it('looks only at the headers', () => {
  expect(mayHaveHeader(withHeaders('x-keys'), NAME)).toBe(false);
  expect(mayHaveHeader(withHeaders(), NAME)).toBe(false);
  expect(hasHeaders(withHeaders())).toBe(false);
});
