import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { runFault, shuffled } from '../harness/chaos/chaos-run.ts';
import { type Fault, PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { RunningJobs } from '../harness/chaos/running-jobs.ts';
import { type Criterion, none, note, runAcceptance } from '../harness/load/acceptance.ts';
import { buildCommit, clientOf } from '../harness/nodes/builds.ts';
import { delay } from '../harness/waiting.ts';

/**
 * Jobs of up to 20 s run on three nodes, of which one at a time is killed, frozen, cut off or restarted, or all are down. See `RunningJobs`
 * for what must hold. With `--client`, the workers use the client of that commit.
 *
 *   npm run long -- running-jobs [--jobs 10000] [--faults 50] [--seed 1] [--client COMMIT]
 */
const { values } = parseArgs({
  options: {
    jobs: { type: 'string', default: '10000' },
    faults: { type: 'string', default: '50' },
    seed: { type: 'string', default: '1' },
    client: { type: 'string' },
  },
});
const [faults, seed] = [Number(values.faults), Number(values.seed)];
const PER_FAULT = Math.ceil(Number(values.jobs) / faults);
const KINDS = ['outage', 'kill', 'stop', 'isolated', 'restart'];

const OUTAGE: Fault<PlainWorld> = {
  what: 'all nodes are killed or stopped, and start again after signals have aborted and timeouts have passed',
  leavesMajority: false,
  run: async ({ cluster, random }, victim, others) => {
    const [all, how] = [[victim, ...others], random.next() < 0.7 ? 'SIGKILL' : 'SIGTERM'] as const;
    await Promise.all(all.map(node => cluster.stopNode(node, how)));
    await delay(random.integer(8_000, 12_000));
    for (const node of all) cluster.startNode(node);
  },
};

async function underFaults(world: PlainWorld): Promise<Criterion[]> {
  const client = values.client && (await clientOf(buildCommit(join(world.cluster.directory, 'client'), values.client)));
  const jobs = await RunningJobs.start(
    world.cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`),
    Math.ceil(PER_FAULT / 3),
    client ? client.connect : undefined,
  );
  const random = new SeededRandom(seed).fork('jobs');
  // Short faults end during an election, and long ones after the node is declared dead.
  const faultMs = (): number => (random.next() < 0.3 ? random.integer(8_000, 15_000) : random.integer(200, 3_000));
  const deaths: string[] = [];
  const names = Array.from({ length: faults }, (_, i) => KINDS[i % KINDS.length]!);
  for (const name of shuffled(names, random)) {
    jobs.publish(PER_FAULT, 20_000, random);
    await delay(random.integer(0, 1_000));
    await runFault({ ...world, faultMs }, name, PLAIN_FAULTS[name] ?? OUTAGE, [], deaths);
  }
  return [note('faults', faults), ...(await jobs.finish()), none('nodes that ended by themselves', deaths.length)];
}

await runAcceptance(`Running jobs with seed ${seed}`, () => inPlainWorld(seed, underFaults));
