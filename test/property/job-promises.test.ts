import { expect, it } from 'vitest';
import { runJobs } from '../simulation/jobs/run.ts';

it.each(Array.from({ length: 25 }, (_, i) => i + 1))('the promises about jobs hold with seed %d', async seed => {
  expect(await runJobs(seed)).toMatchObject({ violation: undefined });
});
