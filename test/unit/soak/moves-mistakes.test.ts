import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { MISTAKES } from '../../simulation/mutants/moves-mistakes.ts';

it('each mistake of moves replaces a text that its source file has once', () => {
  const stale = Object.values(MISTAKES)
    .flat()
    .filter(
      ({ file, find }) => readFileSync(join(import.meta.dirname, '../../..', file), 'utf8').split(find).length !== 2,
    );
  expect(stale).toEqual([]);
});
