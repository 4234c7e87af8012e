import { runJobs } from '../simulation/jobs/run.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Customers, workers, bad jobs, outages and deploys on the queue that the manual recommends, with the promises of the manual.
 * Every tenth run has three nodes, with failovers and moves.
 *
 *   npm run long -- simulate-jobs --seed 4000 --runs 200     runs 4000 to 4199
 */
await runSeeds('promises', seed => runJobs(seed));
