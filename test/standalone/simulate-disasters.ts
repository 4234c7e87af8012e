import { runDisaster } from '../simulation/nodes/disasters.ts';
import { runSeeds } from '../simulation/nodes/seeds.ts';
import { runSwitchover } from '../simulation/nodes/switchovers.ts';

/**
 * Each seed runs twice in the simulator. First a site fails at a random moment, and its standby takes over. Then an operator repeats,
 * interrupts and cancels the commands of a failover, while nodes restart and the line breaks.
 *
 *   npm run long -- simulate-disasters --seed 4000 --runs 50     runs 4000 to 4049
 */
await runSeeds('disaster', async seed => {
  const disaster = await runDisaster(seed);
  return disaster.violation === undefined ? { ...disaster, ...(await runSwitchover(seed)) } : disaster;
});
