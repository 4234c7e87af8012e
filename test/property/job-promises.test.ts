import { expect, it } from 'vitest';
import { runJobs } from '../simulation/jobs/run.ts';

/** These seeds have found faults. */
const REGRESSIONS = [
  7100134, 7100457, 7100500, 7200185, 7400331, 7402373, 7410247, 7410626, 7801530, 8200102, 8201062, 8202359, 8309839,
  8311684, 1043222553,
];

it.each([...Array.from({ length: 25 }, (_, i) => i + 1), ...REGRESSIONS])(
  'the promises about jobs hold with seed %d',
  async seed => {
    expect(await runJobs(seed)).toMatchObject({ violation: undefined });
  },
);
