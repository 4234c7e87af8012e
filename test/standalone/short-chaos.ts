import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { wholeNumber } from '../../src/cli/lib/arguments.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { HEALTHY_MAX_MS, judge, NODES, runFault, shuffled, startLoads } from '../harness/chaos/chaos-run.ts';
import { PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { longestWaitMs } from '../harness/chaos/longest-wait.ts';
import { OnceQueue } from '../harness/chaos/once-queue.ts';
import type { Episode } from '../harness/chaos/page.ts';
import { type Criterion, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * The faults of `chaos.ts` that need Node.js alone, each once, on three real nodes under load.
 *
 *   npm run chaos [-- --seed N]
 *
 * The seed decides the order of the faults, their nodes and their durations.
 */
const { values } = parseArgs({ options: { seed: { type: 'string' } } });
const seed = wholeNumber('seed', values.seed ?? String(randomInt(2 ** 31)), 0, 2 ** 32);
const PER_SECOND = 100;
const CALM_MS = 1_000;

/** Each node calls each other one through a port of this process. */
const links = new Map<string, CuttablePort>();
for (const from of NODES) for (const to of NODES) links.set(`${from} ${to}`, await CuttablePort.open());
const network: PlainWorld['network'] = {
  lose: (from, to) => links.get(`${from} ${to}`)!.cut(),
  heal: () => {
    for (const link of links.values()) link.heal();
  },
};

async function underFaults(cluster: ServerCluster): Promise<Criterion[]> {
  const world = { cluster, network, random: new SeededRandom(seed) };
  const loads = await startLoads(cluster, PER_SECOND);
  const once = await OnceQueue.start(cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`));
  const startMs = nowMs();
  const episodes: Episode[] = [];
  const deaths: string[] = [];
  const names = shuffled(Object.keys(PLAIN_FAULTS), world.random);
  for (const [i, name] of names.entries()) {
    const fault = PLAIN_FAULTS[name]!;
    progress(`[${i + 1}/${names.length}] ${fault.what}`);
    await delay(CALM_MS);
    episodes.push(await runFault(world, name, fault, loads, deaths));
  }
  const span = [startMs, nowMs()] as const;
  progress('reading the remaining messages');
  const [report] = await Promise.all([once.finish(HEALTHY_MAX_MS), ...loads.map(load => load.drain(HEALTHY_MAX_MS))]);
  const waitMs = Math.max(...loads.map(({ history }) => longestWaitMs(history, episodes, span)));
  return [...judge(loads, episodes, deaths, report), note('longest wait on a healthy node, s', waitMs / 1_000)];
}

async function run(): Promise<Criterion[]> {
  progress(`seed ${seed}: starting three nodes, with publishers and consumers on each`);
  const cluster = await ServerCluster.start({
    peerAddress: (name, port, caller) => links.get(`${caller} ${name}`)!.leadTo(port),
  });
  let hasPassed = false;
  try {
    const criteria = await underFaults(cluster);
    hasPassed = criteria.every(({ holds }) => holds);
    return criteria;
  } finally {
    if (!hasPassed) progress(`the nodes' logs and data are in ${cluster.keepDirectory()}`);
    await cluster.stop();
  }
}

await runAcceptance('Chaos test of three nodes', run, () => `npm run chaos -- --seed ${seed}`);
