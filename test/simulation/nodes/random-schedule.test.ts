import { expect, it } from 'vitest';
import { upTo } from '../../harness/runs.ts';
import { runSchedule } from './schedule.ts';

/** `npm run long -- simulate-nodes` runs more. */
const RUNS = upTo(3);

it('keeps its promises under random schedules of faults', async () => {
  const reports = [];
  for (let seed = 1; seed <= RUNS; seed++) {
    const report = await runSchedule(seed);
    expect(report.violation, `seed ${seed}`).toBeUndefined();
    reports.push(report);
  }
  expect(reports.reduce((sum, { confirmed }) => sum + confirmed, 0)).toBeGreaterThan(RUNS * 100);
  expect(reports.reduce((sum, { moved }) => sum + moved, 0)).toBeGreaterThan(RUNS);
  // A run takes half a minute, so only the soak checks that a seed gives the same run again.
  if (RUNS > 1) expect(await runSchedule(1)).toEqual(reports[0]);
});
