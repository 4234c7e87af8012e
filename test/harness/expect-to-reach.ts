import { expect, onTestFinished } from 'vitest';
import { countReached } from '../../src/lib/reached.ts';

/**
 * Fails the current test unless the rest of it reaches all these marks (`reached('...')`). Call it once in a test, with string literals:
 * `test/unit/reached-elsewhere.test.ts` reads the calls.
 */
export function expectToReach(...marks: readonly string[]): void {
  const reached = countReached();
  onTestFinished(() => {
    const missed = marks.filter(mark => !reached.has(mark));
    expect(missed, 'marks that the test has not reached').toEqual([]);
  });
}
