import { runJobReads } from '../simulation/nodes/job-reads.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Clients read the states of jobs while nodes fail, in the simulator.
 *
 *   npm run long -- simulate-reads --seed 4000 --runs 50     runs 4000 to 4049
 */
await runSeeds('reads', runJobReads);
