import { runKeyedJobs } from '../simulation/jobs/keyed-run.ts';
import { runJobs } from '../simulation/jobs/run.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Customers, workers, bad jobs, outages and deploys on the queue that the manual recommends, with the promises of the manual.
 * Every tenth run has three nodes, with failovers and moves. Another tenth also plays 1,000 jobs with keys (`keyed-orders.ts`),
 * beside a schedule and replays (`own-ids.ts`); half of those finish an upgrade meanwhile.
 *
 *   npm run long -- simulate-jobs --seed 4000 --runs 200     runs 4000 to 4199
 */
await runSeeds('promises', async seed => {
  const report = await runJobs(seed);
  const keys = seed % 10 === 1 ? await runKeyedJobs(seed, 1_000, seed % 20 === 1) : undefined;
  return { ...report, keys, violation: report.violation ?? keys?.violation };
});
