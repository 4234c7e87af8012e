import { runLeased } from '../simulation/nodes/leased.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Workers keep their jobs by leases while nodes fail, in the simulator.
 *
 *   npm run long -- simulate-leases --seed 4000 --runs 50     runs 4000 to 4049
 */
await runSeeds('leased', runLeased);
