import { runReverts } from '../simulation/nodes/reverts.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';

/**
 * Disks of whole nodes are reverted to earlier states, in the simulator.
 *
 *   npm run long -- simulate-reverts --seed 4000 --runs 500     runs 4000 to 4499
 */
await runSeeds('reverts', runReverts);
