import { SeededRandom } from '../../../src/lib/random.ts';
import { RestlessOperator } from './moves-operator.ts';
import { PUBLISH_MS, RESTLESS_LIMIT, RestlessQueue } from './moves-queue.ts';
import { ShellCluster } from './shell-cluster.ts';

const QUEUES = 4;
const WORK_MS = 12_000;
const LAST_WORK_MS = 500;
const STEP_MS_MAX = 150;
/** The time between two looks at what is still missing. */
const CHECK_MS = 20;
/** When all nodes are back, each move and each change of partitions ends within this time. */
const END_MS = 30_000;
const DRAIN_MS = 60_000;

export interface RestlessReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly sent: number;
  readonly moved: number;
  /** Queues that had several partitions, or two shards, at the end of the work. */
  readonly divided: number;
  readonly kills: number;
  readonly refusals: Readonly<Record<string, number>>;
}

/**
 * Queues with random settings move, change their partitions and get policies, all at the same time, while shards get other leaders and nodes
 * are killed or cut off. Some have messages that are due long after the run. No message may be lost, doubled or out of order, each one that is due
 * is delivered, and everything that was begun ends.
 */
export async function runRestless(seed: number): Promise<RestlessReport> {
  const violations: string[] = [];
  const cluster = await ShellCluster.formed({
    seed,
    change: options => {
      const { replica, metadata } = options;
      // In half of the runs, nodes that come back often get snapshots.
      const few = { entries: 5, idleMs: 200, trailingEntries: 1, trailingBytesMax: 0, catchUpBytesMax: 0 };
      const checkpoints = { ...replica.checkpoints, ...(seed % 2 === 0 && few) };
      const shardsPerNode = seed % 3 === 0 ? 1 : 2;
      return { ...options, metadata: { ...metadata, shardsPerNode }, replica: { ...replica, checkpoints } };
    },
  });
  const { world } = cluster;
  const violation = (text: string): void => void violations.push(`${world.nowMs.toFixed(0)} ms: ${text}`);
  const random = new SeededRandom(seed).fork('restless');
  const names = Array.from({ length: QUEUES }, (_, i) => `q${i}`);
  const queues = names.map(name => new RestlessQueue(name, cluster, random.fork(name), violation));
  const { nodeSession } = cluster.leaderOf()!.cluster!;
  await world.answer('set a limit', nodeSession!.changeParameter({ kind: 'set-parameter', ...RESTLESS_LIMIT }));
  for (const queue of queues) await queue.declare();
  const operator = new RestlessOperator(cluster, random.fork('operator'), WORK_MS);
  const work = (): void => {
    for (const queue of queues) queue.step();
    world.schedule(PUBLISH_MS, work);
  };
  work();
  const until = async (what: string, missing: () => readonly string[], limitMs: number): Promise<void> => {
    const lastMs = world.nowMs + limitMs;
    while (violations.length === 0 && missing().length > 0) {
      if (world.nowMs > lastMs) violation(`never happened: ${what}; ${missing().slice(0, 5).join('; ')}`);
      await world.run(CHECK_MS);
    }
  };
  const unconfirmed = (): string[] =>
    queues.flatMap(({ name, unconfirmed }) => (unconfirmed === 0 ? [] : `${name}: ${unconfirmed}`));
  // A node that fails without an answer to anybody.
  const failed = (error: unknown): void => violation(`${error}`);
  process.on('unhandledRejection', failed);
  let divided = 0;
  try {
    const endMs = world.nowMs + WORK_MS;
    while (world.nowMs < endMs && violations.length === 0) {
      operator.step();
      await world.run(random.integer(0, STEP_MS_MAX));
    }
    for (const queue of queues) queue.isPublishing = false;
    operator.end();
    await cluster.allReady();
    await until('each move and change has ended', () => unfinished(cluster), END_MS);
    await until('all is confirmed', unconfirmed, END_MS);
    divided = operator.divided();
    // All nodes can read what they have stored.
    for (const name of cluster.names) cluster.kill(name);
    for (const name of cluster.names) cluster.start(name);
    await cluster.allReady();
    for (const queue of queues) queue.isSlow = false;
    // These messages find the last policies, new consumers, and the messages that are still in former shards.
    for (const queue of queues) queue.isPublishing = true;
    await world.run(LAST_WORK_MS);
    for (const queue of queues) queue.isPublishing = false;
    await until('all is confirmed', unconfirmed, END_MS);
    await until('all due messages have come', () => queues.flatMap(queue => queue.missing()), DRAIN_MS);
    await until('all delayed messages are kept', () => queues.flatMap(queue => queue.missingLater()), END_MS);
    const mayEnd = (name: string): boolean => queues[names.indexOf(name)]!.laterGroups === 0;
    await until('each former part has ended', () => operator.inFormerShards().filter(mayEnd), END_MS);
  } catch (error) {
    violation((error as Error).message);
  }
  process.off('unhandledRejection', failed);
  const { moved, kills, refusals } = operator;
  const sent = queues.reduce((sum, queue) => sum + queue.sent, 0);
  const settings = queues
    .map(queue => `${queue.name}: ${[...queue.arguments.keys()]}, ${queue.laterGroups} delayed`)
    .join('; ');
  const found = violations[0] && `${violations.slice(0, 3).join(', ')} (${settings})`;
  return { seed, violation: found, sent, moved, divided, kills, refusals };
}

/** Queues that are on their way to another shard, and publishes that nodes hold. */
function unfinished(cluster: ShellCluster): string[] {
  const nodes = cluster.running().map(({ cluster }) => cluster!);
  const led = nodes.flatMap(({ replicas }) => [...replicas.shards()].filter(({ driver }) => driver.isServing));
  const { topology, shards } = nodes[0]!.replicas.metadata.machine;
  if (led.length < shards.count) return [`${shards.count - led.length} shards have no leader`];
  return [
    ...led.flatMap(({ group, machine }) =>
      [...machine.departures()].map(({ queue, to }) => `queue ${queue} moves from shard ${group} to ${to}`),
    ),
    ...nodes.flatMap(({ self, nodeSession }) => (nodeSession?.holds.size === 0 ? [] : `node ${self} holds publishes`)),
    ...topology.changingQueues().flatMap(({ name, partsChange }) => (partsChange?.isHeld ? `${name} is held` : [])),
  ];
}
