import { expect, it } from 'vitest';
import { longJsonText, parseLongJson } from '../../../src/lib/exact-json.ts';

it.each([
  ['[9007199254740991,9007199254740992,-4611686018427388000]', [2 ** 53 - 1, 2n ** 53n, -4611686018427388000n]],
  [
    '{"a":"4611686018427388905","b":0.30000000000000004,"c":1e+21}',
    { a: '4611686018427388905', b: 0.1 + 0.2, c: 1e21 },
  ],
  ['[{" long":"17"},18446744073709551616]', [{ ' long': '17' }, 2n ** 64n]],
])('reads and writes all digits: %s', (text, value) => {
  expect([parseLongJson(text), longJsonText(value)]).toEqual([value, text]);
});
