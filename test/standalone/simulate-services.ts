import { runSeeds } from '../simulation/nodes/seeds.ts';
import { runServices } from '../simulation/nodes/services-run.ts';

/**
 * A schedule, a shovel, a delayed exchange, dead letters and a redrive run while nodes stall, are cut off and restart, in the simulator.
 *
 *   npm run long -- simulate-services --seed 4000 --runs 500     runs 4000 to 4499
 *   TRACE=1 npm run long -- simulate-services --seed 7 --runs 1  prints the faults and the nodes' logs of a run that fails
 */
await runSeeds('services', seed => runServices(seed, process.env.TRACE === undefined ? undefined : console.error));
