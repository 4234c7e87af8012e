import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { SeededRandom } from '../../src/lib/random.ts';
import { ChaosNetwork } from '../harness/chaos/chaos-network.ts';
import { FAULTS, type FaultWorld, writeShift } from '../harness/chaos/faults.ts';
import { longestWaitMs } from '../harness/chaos/longest-wait.ts';
import { OnceQueue, type OnceReport } from '../harness/chaos/once-queue.ts';
import { type Episode, renderPage } from '../harness/chaos/page.ts';
import { PartitionedQueues } from '../harness/chaos/partitioned-queues.ts';
import { isNoticed } from '../harness/chaos/tampered-history.ts';
import { below, type Criterion, fact, none, note, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { checkHistory } from '../harness/load/history-checker.ts';
import { LoadedQueue } from '../harness/load/loaded-queue.ts';
import { noStalledWork } from '../harness/load/stalled-work.ts';
import { SmallDisks } from '../harness/nodes/small-disks.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { enterNamespaces } from '../harness/process/own-namespaces.ts';
import { delay, eventually, nowMs } from '../harness/waiting.ts';

/**
 * Faults of all kinds, one after the other, under load on all nodes; then what the clients saw is judged. Each node has
 * a network namespace and a file system of its own. Needs root, nftables and, for `clock`, libfaketime; for `far`,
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
    faults: { type: 'string', default: 'kill,stop,isolated,flapping,loss' },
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

const NODES = ['warren-0', 'warren-1', 'warren-2'];
const DISK_BYTES = 2 ** 30;
const FAKETIME = '/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1';
const HEALTHY_MAX_MS = 180_000;
const CALM_MS = 2_000;
/** Others lead after two or three seconds; nodes that wait for a processor, too, need longer. */
const SERVED_MAX_S = 15;
/** A stopped or isolated node closes its clients' connections, and loses what they settled, only when it goes on. */
const CHECK = { noticeMs: 25_000, fenceMs: 40_000, settleMs: 35_000 };

/** Faults that are still to come in this round. */
let order: string[] = [];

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
  const cluster = await ServerCluster.start({
    directory: join(directory, 'cluster'),
    readyTimeoutMs: HEALTHY_MAX_MS,
    host: name => network.hostOf(name),
    dataDirectory: name => join(points.get(name)!, 'data'),
    configuration: 'loopbackUsers: []',
    wrap: name => [...network.enter(name), ...(hasClocks ? ['env', ...clockOf(shiftOf(name))] : [])],
  });
  const world: FaultWorld = {
    cluster,
    network,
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

function clockOf(shift: string): string[] {
  return [
    `LD_PRELOAD=${FAKETIME}`,
    `FAKETIME_TIMESTAMP_FILE=${shift}`,
    'FAKETIME_DONT_FAKE_MONOTONIC=1',
    'FAKETIME_CACHE_DURATION=1',
  ];
}

async function rage(world: FaultWorld): Promise<Criterion[]> {
  const { cluster, network } = world;
  const perSecond = Number(values['per-second']);
  const loads: LoadedQueue[] = [];
  for (const node of NODES) {
    const load = await LoadedQueue.start(cluster, { queue: `of-${node}`, perSecond, bodyBytes: 200, prefetch: 100 });
    loads.push(load);
    // Publishers and consumers are on all nodes, and each pair is on two different ones.
    await load.publisher.moveTo(node);
    await load.consumer.moveTo(NODES[(NODES.indexOf(node) + 1) % NODES.length]!);
  }
  const addresses = cluster.nodes.map(({ name, grpc }) => `${network.hostOf(name)}:${grpc}`);
  const once = await OnceQueue.start(addresses);
  const partitions = Number(values.parts);
  const partitioned =
    partitions > 0 ? await PartitionedQueues.start(cluster, addresses, partitions, new SeededRandom(seed)) : undefined;
  const startMs = nowMs();
  const episodes: Episode[] = [];
  const deaths: string[] = [];
  while (nowMs() - startMs < Number(values.minutes) * 60_000) {
    episodes.push(await runFault(world, loads, deaths));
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

/** Each fault once in a random order, then again in another one. */
function nextFault({ random }: FaultWorld): string {
  if (order.length === 0) {
    order = [...names];
    for (let i = order.length - 1; i > 0; i--) {
      const j = random.integer(0, i);
      [order[i], order[j]] = [order[j]!, order[i]!];
    }
  }
  return order.pop()!;
}

async function runFault(world: FaultWorld, loads: readonly LoadedQueue[], deaths: string[]): Promise<Episode> {
  const { cluster, random } = world;
  const name = nextFault(world);
  const fault = FAULTS[name]!;
  const first = random.integer(0, NODES.length - 1);
  const [node, ...others] = [...NODES.slice(first), ...NODES.slice(0, first)];
  for (const { history } of loads) history.marked(name, node!);
  const startMs = nowMs();
  await fault.run(world, node!, others);
  const endMs = nowMs();
  await eventually(
    `the cluster to be healthy after ${name} of ${node}`,
    async () => {
      for (const dead of cluster.nodes.filter(({ running }) => !running)) revive(world, name, dead.name, deaths);
      await cluster.allServing();
      const status = await cluster.status();
      return loads.every(load => load.isHealthy(status));
    },
    { timeoutMs: HEALTHY_MAX_MS },
  );
  const healthyMs = nowMs();
  progress(
    `${name} of ${node}: ${((endMs - startMs) / 1_000).toFixed(1)} s, healthy after ${((healthyMs - endMs) / 1_000).toFixed(1)} s`,
  );
  return { name, what: fault.what, node: node!, leavesMajority: fault.leavesMajority, startMs, endMs, healthyMs };
}

/** The test has not ended it. A node may stop when its disk fails: then operators start it again, or give it an empty directory. */
function revive({ cluster }: FaultWorld, fault: string, node: string, deaths: string[]): void {
  const last = readFileSync(cluster.logFile(node), 'utf8').trimEnd().split('\n').at(-1) ?? '';
  progress(`${node} has ended by itself: ${last.slice(0, 500)}`);
  if (fault !== 'full-disk' && fault !== 'flipped-bit') deaths.push(`${node} during ${fault}`);
  cluster.startNode(node);
}

function judge(
  loads: readonly LoadedQueue[],
  episodes: readonly Episode[],
  deaths: readonly string[],
  once: OnceReport,
): Criterion[] {
  const reports = loads.map(({ history }) => checkHistory(history, CHECK));
  for (const { examples } of reports) for (const { kind, text } of examples) progress(`${kind}: ${text}`);
  const sum = (value: (report: (typeof reports)[number]) => number): number =>
    reports.reduce((total, report) => total + value(report), 0);
  const [{ history }] = loads as [LoadedQueue];
  return [
    note('faults', episodes.length),
    note(
      'messages confirmed',
      sum(({ confirmed }) => confirmed),
    ),
    note(
      'delivered again',
      sum(({ repeated }) => repeated),
    ),
    note('share confirmed', sum(({ confirmed }) => confirmed) / sum(({ offered }) => offered)),
    none(
      'confirmed and lost',
      sum(({ counts }) => counts.lost),
    ),
    none(
      'never published',
      sum(({ counts }) => counts['unknown-message']),
    ),
    none(
      'out of order',
      sum(({ counts }) => counts.order),
    ),
    none(
      'repeated without redelivered',
      sum(({ counts }) => counts['unflagged-repeat']),
    ),
    none(
      'redelivered although held',
      sum(({ counts }) => counts['needless-redelivery']),
    ),
    none(
      'redelivered although settled',
      sum(({ counts }) => counts['settled-again']),
    ),
    none('nodes that ended by themselves', deaths.length),
    note('warren/client: confirmed', once.confirmed),
    none('warren/client: lost', once.lost),
    none('warren/client: twice in the queue', once.twice),
    none('warren/client: publishes that failed', once.failed.length),
    fact('the checker finds a message that is taken out', isNoticed(history, 'loss')),
    fact('one that is put in twice', isNoticed(history, 'duplicate')),
    fact('two that are swapped', isNoticed(history, 'swap')),
  ];
}
