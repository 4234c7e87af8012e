import { runLostEnd } from '../simulation/nodes/lost-ends.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Workers with leases outlive failovers, switchovers, recoveries, restores and older disks, in the simulator.
 *
 *   npm run long -- simulate-lost-ends --seed 4000 --runs 120     runs 4000 to 4119, 20 of each kind
 */
await runSeeds('lost-ends', runLostEnd);
