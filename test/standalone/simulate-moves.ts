import { runRestless } from '../simulation/nodes/moves-run.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Queues move, change their partitions and get policies while nodes fail, in the simulator.
 *
 *   npm run long -- simulate-moves --seed 4000 --runs 50     runs 4000 to 4049
 */
await runSeeds('restless', runRestless);
