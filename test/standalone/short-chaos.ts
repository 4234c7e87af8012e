import { randomInt } from 'node:crypto';
import { parseArgs } from 'node:util';
import { wholeNumber } from '../../src/cli/lib/arguments.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { HEALTHY_MAX_MS, judge, runFault, shuffled, startLoads } from '../harness/chaos/chaos-run.ts';
import { PLAIN_FAULTS, type PlainWorld } from '../harness/chaos/faults.ts';
import { longestWaitMs } from '../harness/chaos/longest-wait.ts';
import { OnceQueue } from '../harness/chaos/once-queue.ts';
import type { Episode } from '../harness/chaos/page.ts';
import { inPlainWorld } from '../harness/chaos/plain-world.ts';
import { RunningJobs } from '../harness/chaos/running-jobs.ts';
import { type Criterion, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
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
const JOBS_PER_FAULT = 30;
const JOB_MS_MAX = 10_000;
const CALM_MS = 1_000;

async function underFaults(world: PlainWorld): Promise<Criterion[]> {
  const { cluster } = world;
  const loads = await startLoads(cluster, PER_SECOND);
  const addresses = cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`);
  const once = await OnceQueue.start(addresses);
  const jobs = await RunningJobs.start(addresses, JOBS_PER_FAULT);
  const durations = new SeededRandom(seed).fork('jobs');
  const startMs = nowMs();
  const episodes: Episode[] = [];
  const deaths: string[] = [];
  const names = shuffled(Object.keys(PLAIN_FAULTS), world.random);
  for (const [i, name] of names.entries()) {
    const fault = PLAIN_FAULTS[name]!;
    progress(`[${i + 1}/${names.length}] ${fault.what}`);
    jobs.publish(JOBS_PER_FAULT, JOB_MS_MAX, durations);
    await delay(CALM_MS);
    episodes.push(await runFault(world, name, fault, loads, deaths));
  }
  const span = [startMs, nowMs()] as const;
  progress('reading the remaining messages');
  const [report] = await Promise.all([once.finish(HEALTHY_MAX_MS), ...loads.map(load => load.drain(HEALTHY_MAX_MS))]);
  const waitMs = Math.max(...loads.map(({ history }) => longestWaitMs(history, episodes, span)));
  return [
    ...judge(loads, episodes, deaths, report),
    ...(await jobs.finish()),
    note('longest wait on a healthy node, s', waitMs / 1_000),
  ];
}

progress(`seed ${seed}: starting three nodes, with publishers and consumers on each`);
await runAcceptance(
  'Chaos test of three nodes',
  () => inPlainWorld(seed, underFaults),
  () => `npm run chaos -- --seed ${seed}`,
);
