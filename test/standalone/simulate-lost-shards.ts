import { runLostShards } from '../simulation/nodes/lost-shards.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Shards lose their majority, and an operator recovers them, in the simulator.
 *
 *   npm run long -- simulate-lost-shards --seed 4000 --runs 50     runs 4000 to 4049
 */
await runSeeds('lost-shards', runLostShards);
