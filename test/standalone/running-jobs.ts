import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { runFault, shuffled } from '../harness/chaos/chaos-run.ts';
import { PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { RunningJobs } from '../harness/chaos/running-jobs.ts';
import { type Criterion, none, note, runAcceptance } from '../harness/load/acceptance.ts';
import { delay } from '../harness/waiting.ts';

/**
 * Jobs of up to 20 s run on three nodes, of which one at a time is killed, frozen, cut off or restarted. None may run twice.
 *
 *   npm run long -- running-jobs [--jobs 10000] [--faults 50] [--seed 1]
 */
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '10000' },
    faults: { type: 'string', default: '50' },
    seed: { type: 'string', default: '1' },
  },
});
const [faults, seed] = [Number(values.faults), Number(values.seed)];
const PER_FAULT = Math.ceil(Number(values.jobs) / faults);
const KINDS = ['kill', 'stop', 'isolated', 'restart'];

async function underFaults(world: PlainWorld): Promise<Criterion[]> {
  const jobs = await RunningJobs.start(
    world.cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    Math.ceil(PER_FAULT / 3),
  );
  const random = new SeededRandom(seed).fork('jobs');
  // Short faults end during an election, and long ones after the node is declared dead.
  const faultMs = (): number => (random.next() < 0.3 ? random.integer(8_000, 15_000) : random.integer(200, 3_000));
  const deaths: string[] = [];
  const names = Array.from({ length: faults }, (_, i) => KINDS[i % KINDS.length]!);
  for (const name of shuffled(names, random)) {
    jobs.publish(PER_FAULT, 20_000, random);
    await delay(random.integer(0, 1_000));
    await runFault({ ...world, faultMs }, name, PLAIN_FAULTS[name]!, [], deaths);
  }
  return [note('faults', faults), ...(await jobs.finish()), none('nodes that ended by themselves', deaths.length)];
}

await runAcceptance(`Running jobs with seed ${seed}`, () => inPlainWorld(seed, underFaults));
