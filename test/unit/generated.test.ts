import { expect, it } from 'vitest';
import { staleGenerated } from '../../scripts/generators/verify-generated.ts';

it('npm run generate would change nothing: src/gen follows from proto/, the tables of the manual from the program', () => {
  expect(staleGenerated()).toEqual([]);
});
