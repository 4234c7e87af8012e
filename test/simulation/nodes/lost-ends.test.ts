import { expect, it } from 'vitest';
import { runLostEnd } from './lost-ends.ts';

it.each([
  [6, 'failover'],
  [12, 'failover'],
  [2, 'recovery of the cluster'],
  [4, 'older disk of a single node'],
  [16, 'older disk of a single node'],
] as const)('no job ends without a run of its own (seed %i, %s)', async (seed, loss) => {
  expect(await runLostEnd(seed, loss)).toMatchObject({ violation: undefined });
});
