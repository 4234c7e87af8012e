import { beforeAll, describe, expect, it } from 'vitest';
import { type Catch, hunt } from '../simulation/mutants/hunt.ts';
import { MUTANTS } from '../simulation/mutants/index.ts';

/** Fixed in a full run, so that a failure can be repeated; `npm run long -- mutants` draws fresh ones. */
const SEED = 620_400_000;
/** A mutant that only whole nodes notice takes minutes. */
const HUNT_MS_MAX = 7_200_000;

describe('a build that breaks one rule is found by the ordinary simulation', () => {
  const catches = new Map<string, Catch>();

  beforeAll(async () => {
    await hunt(MUTANTS, [SEED], ({ name }, _, found) => catches.set(name, found));
  }, HUNT_MS_MAX);

  it.each(MUTANTS)('$name: $breaks', ({ name }) => {
    const { runs, violation } = catches.get(name)!;
    expect(violation, `seed ${SEED}: nothing was noticed in ${runs} runs`).toBeDefined();
  });
});
