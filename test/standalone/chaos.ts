import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { ChaosNetwork } from '../harness/chaos/chaos-network.ts';
import { HEALTHY_MAX_MS, judge, NODES, runFault, shuffled, startLoads } from '../harness/chaos/chaos-run.ts';
import { FAULTS, type FaultWorld, writeShift } from '../harness/chaos/faults.ts';
import { longestWaitMs } from '../harness/chaos/longest-wait.ts';
import { OnceQueue } from '../harness/chaos/once-queue.ts';
import { type Episode, renderPage } from '../harness/chaos/page.ts';
import { PartitionedQueues } from '../harness/chaos/partitioned-queues.ts';
import { SlowSyncs } from '../harness/chaos/sicknesses.ts';
import { below, type Criterion, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { noStalledWork } from '../harness/load/stalled-work.ts';
import { SmallDisks } from '../harness/nodes/small-disks.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { enterNamespaces } from '../harness/process/own-namespaces.ts';
import { delay, nowMs } from '../harness/waiting.ts';

/**
 * Faults of all kinds, one after the other, under load on all nodes; then what the clients saw is judged. Each node has
 * a network namespace and a file system of its own. Needs root, nftables, a C compiler and, for `clock`, libfaketime; for `far`,
 * Debian's vde-wirefilter and vdeplug.
 *
 *   npm run long -- chaos --minutes 20 [--faults all|kill,isolated] [--seed N] [--per-second 200] [--page chaos.html] [--parts 6]
 *
 * The seed decides which faults come, whom they hit and for how long. `--parts 6`: there are also queues with one to six partitions, whose number
 * changes again and again.
 */
const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '5' },
    // The most frequent faults in production.
    faults: { type: 'string', default: 'kill,stop,isolated,flapping,loss,slow-disk,slow-cpu' },
    seed: { type: 'string', default: String(randomInt(2 ** 31)) },
    'per-second': { type: 'string', default: '200' },
    page: { type: 'string', default: 'chaos.html' },
    parts: { type: 'string', default: '0' },
  },
});
const seed = Number(values.seed);
const names = values.faults === 'all' ? Object.keys(FAULTS) : values.faults.split(',');
const unknown = names.filter(name => !(name in FAULTS));
if (unknown.length > 0 || !(Number(values.minutes) > 0)) {
  const known = Object.entries(FAULTS).map(([name, { what }]) => `  ${name.padEnd(12)} ${what}`);
  progress(`--minutes is a number above 0; --faults is 'all' or a list of these, with commas:\n${known.join('\n')}`);
  process.exit(2);
}
enterNamespaces('--net', '--mount');

const DISK_BYTES = 2 ** 30;
const FAKETIME = '/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1';
const CALM_MS = 2_000;
/** Others lead after two or three seconds; nodes that wait for a processor, too, need longer. */
const SERVED_MAX_S = 15;

await runAcceptance(`chaos, ${values.minutes} minutes, seed ${seed}`, async () => {
  progress(`seed ${seed}`);
  const directory = mkdtempSync(join(tmpdir(), 'warren-chaos-'));
  const disks = new SmallDisks(directory, DISK_BYTES);
  const network = new ChaosNetwork(NODES);
  const points = new Map(NODES.map(name => [name, disks.mount(name)]));
  const shiftOf = (node: string): string => join(directory, `${node}.shift`);
  for (const node of NODES) writeShift(shiftOf(node), 0);
  const hasClocks = names.includes('clock');
  if (hasClocks && !existsSync(FAKETIME)) throw new Error(`the fault 'clock' needs ${FAKETIME} (Debian's libfaketime)`);
  mkdirSync(join(directory, 'cluster'));
  const syncs = new SlowSyncs(directory, 0);
  const cluster = await ServerCluster.start({
    environment: syncs.environment,
    directory: join(directory, 'cluster'),
    readyTimeoutMs: HEALTHY_MAX_MS,
    host: name => network.hostOf(name),
    dataDirectory: name => join(points.get(name)!, 'data'),
    configuration: 'loopbackUsers: []',
    wrap: name => [...network.enter(name), ...(hasClocks ? ['env', ...clockOf(shiftOf(name), syncs)] : [])],
  });
  const world: FaultWorld = {
    cluster,
    network,
    syncs,
    random: new SeededRandom(seed),
    shiftClock: (node, seconds) => writeShift(shiftOf(node), seconds),
    diskOf: node => points.get(node)!,
  };
  let isKept = true;
  try {
    const criteria = await rage(world);
    isKept = criteria.some(({ holds }) => !holds);
    return criteria;
  } finally {
    await cluster.stop();
    disks.unmount();
    if (isKept) progress(`the nodes' logs and disks, and the histories, are in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  }
});

function clockOf(shift: string, { environment }: SlowSyncs): string[] {
  return [
    `LD_PRELOAD=${FAKETIME}:${environment.LD_PRELOAD}`,
    `FAKETIME_TIMESTAMP_FILE=${shift}`,
    'FAKETIME_DONT_FAKE_MONOTONIC=1',
    'FAKETIME_CACHE_DURATION=1',
  ];
}

async function rage(world: FaultWorld): Promise<Criterion[]> {
  const { cluster, network } = world;
  const loads = await startLoads(cluster, Number(values['per-second']));
  const addresses = cluster.nodes.map(({ name, grpc }) => `${network.hostOf(name)}:${grpc}`);
  const once = await OnceQueue.start(addresses);
  const partitions = Number(values.parts);
  const partitioned =
    partitions > 0 ? await PartitionedQueues.start(cluster, addresses, partitions, new SeededRandom(seed)) : undefined;
  const startMs = nowMs();
  const episodes: Episode[] = [];
  const deaths: string[] = [];
  const order: string[] = [];
  while (nowMs() - startMs < Number(values.minutes) * 60_000) {
    if (order.length === 0) order.push(...shuffled(names, world.random));
    const name = order.pop()!;
    episodes.push(await runFault(world, name, FAULTS[name]!, loads, deaths));
    await delay(CALM_MS);
  }
  const span = [startMs, nowMs()] as const;
  progress('no more faults: draining');
  for (const load of loads) await load.drain(HEALTHY_MAX_MS);
  const onceReport = await once.finish(HEALTHY_MAX_MS);
  const ofPartitions = (await partitioned?.finish(HEALTHY_MAX_MS)) ?? [];
  const waits = loads.map(({ history }) => longestWaitMs(history, episodes, span));
  const criteria = [
    ...judge(loads, episodes, deaths, onceReport),
    ...ofPartitions,
    noStalledWork(cluster),
    below('longest wait for a confirm while most nodes were well, s', Math.max(...waits) / 1_000, SERVED_MAX_S),
  ];
  const run = { seed, startMs, endMs: nowMs(), episodes, criteria };
  const histories = loads.map(({ history }) => history);
  writeFileSync(values.page, renderPage(run, histories));
  progress(`${values.page} shows the run`);
  if (criteria.some(({ holds }) => !holds)) {
    for (const [index, history] of histories.entries()) {
      await history.writeTo(join(cluster.directory, `history-${index}.jsonl`));
    }
  }
  return criteria;
}
