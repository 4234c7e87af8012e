/** `npm test` and `.ci/run` take this share of the runs. The soak sets `TEST_RUNS_FACTOR` to more. */
const QUICK_FACTOR = 0.2;

const factor = Number(process.env.TEST_RUNS_FACTOR ?? QUICK_FACTOR);
if (!(factor > 0)) throw new Error('TEST_RUNS_FACTOR must be a number above 0');

/** The number of random runs of a test that takes `usual` runs with the factor 1. */
export const runs = (usual: number): number => Math.ceil(usual * factor);

/** Parameters for fast-check. It counts the examples as runs, so they are added: recorded regressions always run. */
export const runsAfter = <Example>(examples: Example[], usual: number) => ({
  examples,
  numRuns: examples.length + runs(usual),
});

/**
 * The seed of a test's first run; the soak sets a fresh one. A failure must print the seed of its run.
 * The default is fixed, because tests also check that their runs have reached certain cases, which a few runs can miss by chance.
 */
export const FIRST_SEED = Number(process.env.SEED ?? 1);

/** The seeds for `runs(usual)` runs. */
export const seeds = (usual: number): number[] => Array.from({ length: runs(usual) }, (_, i) => FIRST_SEED + i);

/**
 * The factor's share of a list of slow, similar cases, evenly spread; all of them from the factor 1 on. The seed and `shift` choose which;
 * by default, the first case is among them. Recorded regressions do not belong into such a list.
 */
export function shareOf<Case>(cases: readonly Case[], shift = 0): readonly Case[] {
  const { length } = cases;
  const count = upTo(length);
  return cases.filter((_, i) => ((i + length - 1 + FIRST_SEED + shift) * count) % length < count);
}

/** Like `runs`, but never more than `usual`: for rounds within one test, and for tests whose seeds are fixed. */
export const upTo = (usual: number): number => Math.min(usual, runs(usual));
