import { createContext, Script } from 'node:vm';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Pattern } from '../../src/broker/policies/pattern.ts';
import { runs } from '../harness/runs.ts';

/** Patterns that mean the same in PCRE and in JavaScript. */
const { pattern: patternArb } = fc.letrec<{ pattern: string; atom: string; piece: string }>(tie => ({
  atom: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.constantFrom('a', 'b', '.', '\\.', '[ab]', '[^a]', '[a-c-]', '\\d', '\\W', '^', '$', '\\b', '\\B'),
    tie('pattern').map(inner => `(${inner})`),
    tie('pattern').map(inner => `(?:${inner})`),
    tie('pattern').map(inner => `(?=${inner})`),
    tie('pattern').map(inner => `(?!${inner})`),
    fc
      .tuple(fc.constantFrom('(?<=', '(?<!'), fc.constantFrom('a', 'b|ab', '^.', '[ab]{2}', '(?:a|b)c', 'a(?!b)', ''))
      .map(([look, inner]) => `${look}${inner})`),
  ),
  piece: fc
    .tuple(tie('atom'), fc.constantFrom('', '', '', '*', '+', '?', '*?', '{2}', '{0,2}', '{1,}'))
    .map(([atom, times]) => (/^[\^$]$|^\\[bB]$|^\(\?<?[=!]/.test(atom) ? atom : atom + times)),
  pattern: fc
    .array(fc.array(tie('piece'), { maxLength: 3 }), { minLength: 1, maxLength: 2 })
    .map(alternatives => alternatives.map(pieces => pieces.join('')).join('|')),
}));

const asked = createContext({});
const answer = new Script('names.map(name => new RegExp(text).test(name))');
const ANSWER_MAX_MS = 200;

/** Undefined: it would take the engine of JavaScript for ever, which goes back and forth in nested repetitions. */
function answersOfJavaScript(text: string, names: readonly string[]): boolean[] | undefined {
  Object.assign(asked, { text, names });
  try {
    return [...(answer.runInContext(asked, { timeout: ANSWER_MAX_MS }) as boolean[])];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_SCRIPT_EXECUTION_TIMEOUT') return undefined;
    throw error;
  }
}

it('finds what the engine of JavaScript finds', async () => {
  await fc.assert(
    fc.property(patternArb, fc.array(fc.stringMatching(/^[abc.1-]{0,8}$/), { maxLength: 8 }), (text, names) => {
      const pattern = Pattern.parse(text === '' ? '(?:)' : text);
      if (!pattern.ok) {
        // One pattern in some hundred thousand is longer than what is allowed.
        fc.pre(!/more than \d+ steps/.test(pattern.error));
        throw new Error(`${text}: ${pattern.error}`);
      }
      const expected = answersOfJavaScript(text, names);
      fc.pre(expected !== undefined);
      expect(names.map(name => pattern.value.matches(name))).toEqual(expected);
    }),
    { numRuns: runs(1_000) },
  );
});

it('takes any text: as a pattern, or with a reason why not', async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: fc.constantFrom(...'ab(){}[]?*+|\\^$.,:=!<>-i12xd'.split('')) }),
      fc.string(),
      (text, name) => {
        const pattern = Pattern.parse(text);
        if (pattern.ok) pattern.value.matches(name);
        else expect(pattern.error).not.toBe('');
      },
    ),
    { numRuns: runs(2_000) },
  );
});
