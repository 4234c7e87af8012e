import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect } from 'amqplib';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, fact, none, note, progress } from '../load/acceptance.ts';
import { checkHistory } from '../load/history-checker.ts';
import { LoadedQueue } from '../load/loaded-queue.ts';
import type { ServerCluster } from '../nodes/warren-cluster.ts';
import { eventually, nowMs } from '../waiting.ts';
import type { Fault, PlainWorld } from './faults.ts';
import type { OnceReport } from './once-queue.ts';
import type { Episode } from './page.ts';
import { isNoticed } from './tampered-history.ts';

export const NODES = ['warren-0', 'warren-1', 'warren-2'];
export const HEALTHY_MAX_MS = 180_000;
/** A stopped or isolated node closes its clients' connections, and loses what they settled, only when it goes on. */
const CHECK = { noticeMs: 25_000, fenceMs: 40_000, settleMs: 35_000 };

export async function startLoads(cluster: ServerCluster, perSecond: number): Promise<LoadedQueue[]> {
  const loads: LoadedQueue[] = [];
  for (const node of NODES) {
    const load = await LoadedQueue.start(cluster, { queue: `of-${node}`, perSecond, bodyBytes: 200, prefetch: 100 });
    loads.push(load);
    // Publishers and consumers are on all nodes, and each pair is on two different ones.
    await load.publisher.moveTo(node);
    await load.consumer.moveTo(NODES[(NODES.indexOf(node) + 1) % NODES.length]!);
  }
  return loads;
}

export function shuffled(names: readonly string[], random: Random): string[] {
  const order = [...names];
  for (let i = order.length - 1; i > 0; i--) {
    const j = random.integer(0, i);
    [order[i], order[j]] = [order[j]!, order[i]!];
  }
  return order;
}

/** Causes a fault, and waits until the cluster is healthy again. Nodes that end by themselves are added to `deaths`. */
export async function runFault<World extends PlainWorld>(
  world: World,
  name: string,
  fault: Fault<World>,
  loads: readonly LoadedQueue[],
  deaths: string[],
): Promise<Episode> {
  const { cluster, random } = world;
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
      await Promise.all(cluster.nodes.map(one => probe(cluster, one.name)));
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

/**
 * Throws unless the node opens and closes an AMQP connection. A node that wakes without its lease resets its connections. amqplib then
 * emits an error, but its `close` never ends, so `cluster.serving` would hang.
 */
async function probe(cluster: ServerCluster, node: string): Promise<void> {
  try {
    const client = await connect(cluster.url(node), { timeout: 10_000 });
    client.on('error', () => {});
    await Promise.all([once(client, 'close', { signal: AbortSignal.timeout(HEALTHY_MAX_MS) }), client.close()]);
  } catch (cause) {
    throw new Error(`${node} does not serve AMQP: ${cause}`, { cause });
  }
}

/** The test has not ended it. A node may stop when its disk fails: then operators start it again, or give it an empty directory. */
function revive({ cluster }: PlainWorld, fault: string, node: string, deaths: string[]): void {
  const last = readFileSync(cluster.logFile(node), 'utf8').trimEnd().split('\n').at(-1) ?? '';
  progress(`${node} has ended by itself: ${last.slice(0, 500)}`);
  if (fault !== 'full-disk' && fault !== 'flipped-bit') deaths.push(`${node} during ${fault}`);
  cluster.startNode(node);
}

export function judge(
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
      'delivered and never published',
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
    note('warren-client: confirmed', once.confirmed),
    none('warren-client: lost', once.lost),
    none('warren-client: twice in the queue', once.twice),
    none('warren-client: publishes that failed', once.failed.length),
    fact('the checker finds a message that is taken out', isNoticed(history, 'loss')),
    fact('one that is put in twice', isNoticed(history, 'duplicate')),
    fact('two that are swapped', isNoticed(history, 'swap')),
  ];
}
