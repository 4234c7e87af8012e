import { parseArgs } from 'node:util';
import { LOSSES, type Outcome, outlive } from '../harness/clients/outliving-worker.ts';
import { type Criterion, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';

/**
 * Workers with leases outlive failovers, forced switchovers, recoveries and older disks of real nodes. No job may end without a run.
 *
 *   npm run long -- outliving-workers [--rounds 20] [--losses failover,recovery] [--at-once 3]
 */
const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '20' },
    losses: { type: 'string', default: Object.keys(LOSSES).join() },
    'at-once': { type: 'string', default: '3' },
  },
});

async function roundsOf(loss: keyof typeof LOSSES): Promise<Criterion[]> {
  const outcomes: Outcome[] = [];
  let begun = 0;
  const work = async (): Promise<void> => {
    while (begun++ < Number(values.rounds)) {
      const outcome = await outlive(loss);
      progress(`${loss} ${outcomes.push(outcome)}: ${outcome.faults.join('; ') || 'ok'}`);
    }
  };
  await Promise.all(Array.from({ length: Number(values['at-once']) }, work));
  return [
    note(`${loss}: rounds`, outcomes.length),
    note(`${loss}: rounds whose jobs became due after the loss`, outcomes.filter(one => one.wasDueLater).length),
    none(`${loss}: jobs that ended without their own run`, outcomes.flatMap(({ faults }) => faults).length),
  ];
}

await runAcceptance('Workers that outlive a log', async () => {
  const criteria: Criterion[] = [];
  for (const loss of values.losses.split(',')) criteria.push(...(await roundsOf(loss as keyof typeof LOSSES)));
  return criteria;
});
