import { runBatches, UPHEAVALS } from '../simulation/jobs/batch-run.ts';
import { runKeyedJobs } from '../simulation/jobs/keyed-run.ts';
import { runJobs } from '../simulation/jobs/run.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Customers, workers, bad jobs, outages and deploys on the queue that the manual recommends, with the promises of the manual.
 * Every tenth run has three nodes, with failovers and moves. Another tenth also plays 1,000 jobs with keys (`keyed-orders.ts`),
 * beside a schedule, replays (`own-ids.ts`), `keepLast` and `pausesQueue` (`last-changes.ts`);
 * half of those finish an upgrade meanwhile. A third tenth plays batches and
 * jobs on hold (`batch-orders.ts`), which then live through a move, a restore or a standby's takeover.
 *
 *   npm run long -- simulate-jobs --seed 4000 --runs 200     runs 4000 to 4199
 */
await runSeeds('promises', async seed => {
  const report = await runJobs(seed);
  const keys = seed % 10 === 1 ? await runKeyedJobs(seed, 1_000, seed % 20 === 1) : undefined;
  const batches = seed % 10 === 2 ? await runBatches(seed, 100, UPHEAVALS[seed % UPHEAVALS.length]!) : undefined;
  return { ...report, keys, batches, violation: report.violation ?? keys?.violation ?? batches?.violation };
});
