import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parseRelaxedJson, RelaxedJson } from '../../../src/lib/relaxed-json.ts';

function inPieces(text: string, length: number): string {
  const relaxed = new RelaxedJson();
  let made = '';
  for (let at = 0; at < text.length; at += length) made += relaxed.push(text.slice(at, at + length));
  return made + relaxed.end();
}

describe('JSON that people write', () => {
  it.each<[string, string, unknown]>([
    ['a comma behind the last entry', '{"a":[1,2 , ],\n}', { a: [1, 2] }],
    ['comments', '{ // one, "\n"a": /* two, * / ] **/ 1 }', { a: 1 }],
    ['texts in single quotes', `{'a':'it\\'s "b"\\n'}`, { a: 'it\'s "b"\n' }],
    ['what only looks like it, in a text', `{"a,]":"// '\\",}"}`, { 'a,]': `// '",}` }],
  ])('may have %s', (_, text, expected) => {
    expect(parseRelaxedJson(text)).toEqual(expected);
    for (const length of [1, 2, 3]) expect(JSON.parse(inPieces(text, length))).toEqual(expected);
  });

  it.each(['[,]', '[1,,]', '{,}', '[1],', ',', "'a", '{"a":1 / 2}', '/', ''])('is refused all the same: %j', text => {
    expect(() => parseRelaxedJson(text)).toThrow(SyntaxError);
    expect(() => JSON.parse(inPieces(text, 1))).toThrow(SyntaxError);
  });

  it('is JSON if it was, however it comes', async () => {
    await fc.assert(
      fc.property(fc.json(), fc.integer({ min: 1, max: 5 }), fc.constantFrom(0, 1), (text, length, indent) => {
        const given = JSON.stringify(JSON.parse(text), null, indent);
        expect(JSON.parse(inPieces(given, length))).toEqual(JSON.parse(given));
      }),
    );
  });
});
