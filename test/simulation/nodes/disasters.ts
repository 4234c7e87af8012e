import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { keyOf } from './network.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

const SITE = 'madrid';
const QUEUES = 4;
const CHAINS = 9;
const WORK_MS_MAX = 6_000;
const CHECK_MS = 1;
/** Much longer than a confirm takes between the other nodes. */
const SLOW_MS = 30;
/** What was confirmed earlier before the disaster must be there. */
const LOST_MS_MAX = 3_000;

/** Nodes often write checkpoints, and keep no other entries than those that a standby lacks. */
export function withShortLogs(options: ClusterOptions): ClusterOptions {
  const few = { entries: 5, idleMs: 200, trailingEntries: 1, trailingBytesMax: 0 };
  const checkpoints = { ...options.replica.checkpoints, ...few };
  return { ...options, replica: { ...options.replica, checkpoints } };
}

/** Like `withShortLogs`, but a standby that was away for a moment gets snapshots. */
export function withFewEntries(options: ClusterOptions): ClusterOptions {
  const { replica } = withShortLogs(options);
  return { ...options, replica: { ...replica, behindStandbyBytesMax: 0 } };
}

export interface DisasterReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly jobs: number;
  readonly followUps: number;
  readonly moved: number;
  /** Jobs that the standby was said to have. */
  readonly followed: number;
  /** The time between the moment of the failover and the disaster. */
  readonly behindMs: number;
}

/**
 * Chains of clients publish a job, wait for its confirm, and then publish its follow-up into another queue, while queues move and leaders
 * change. Then all nodes of the site fail at once, and the standby takes over: no follow-up may be there without its job, and no job may be
 * missing that was confirmed some seconds before.
 */
export async function runDisaster(seed: number): Promise<DisasterReport> {
  const random = new SeededRandom(seed).fork('disaster');
  const cluster = await ShellCluster.formed({
    seed,
    change: options => (seed % 2 === 0 ? withFewEntries(options) : options),
  });
  const { world, network } = cluster;
  const names = ['job', 'next'].flatMap(kind => Array.from({ length: QUEUES }, (_, i) => `${kind}-${i}`));
  const first = await cluster.client('node-0');
  for (const name of names) await first.declare(name);
  cluster.follow(SITE);
  const state = () => cluster.node(SITE).cluster?.standbys.follower?.state();
  await world.until('the standby is ready', () => state()?.upToMs !== undefined);
  // One node hears of each moment late, while clients of the third node work with both.
  const { name: leader } = cluster.leaderOf()!;
  const late = pick(
    random,
    cluster.names.filter(name => name !== leader),
  );
  network.slowLinks.set(keyOf(leader, late), SLOW_MS);
  const confirmedMs = new Map<number, number>();
  /** Returns for each job whether its node says that the standby has it. */
  const followed = new Map<number, () => boolean>();
  let jobs = 0;
  const work = (client: ShellClient, job: number | undefined): void => {
    if (client.closedReason !== undefined) return;
    const isFree = client.unanswered === 0 && client.connection.mayPublish;
    if (isFree && job !== undefined) {
      confirmedMs.set(job, world.nowMs);
      const { answers } = client.node.cluster!.standbys;
      const { now } = answers;
      followed.set(job, () => now < answers.before);
      client.publish(`next-${(job >> 2) % QUEUES}`, String(job));
    }
    const next = isFree && job === undefined ? jobs++ : isFree ? undefined : job;
    if (isFree && next !== undefined) client.publish(`job-${next % QUEUES}`, String(next));
    world.schedule(CHECK_MS, () => work(client, next), client.node.life);
  };
  for (let i = 0; i < CHAINS; i++) work(await cluster.client(cluster.names[i % 3]!), undefined);
  let moved = 0;
  const endMs = world.nowMs + random.integer(500, WORK_MS_MAX);
  while (world.nowMs < endMs) {
    const { cluster: node } = cluster.node(pick(random, cluster.names));
    const queue = node?.replicas.metadata.machine.topology.queue('/', pick(random, names));
    if (queue !== undefined)
      void node?.members.queueMoves.relocate(queue.id).then(refusal => (moved += refusal ? 0 : 1));
    if (random.next() < 0.05) {
      const name = pick(random, cluster.names);
      if (cluster.running().length === cluster.names.length) cluster.kill(name, 'process');
      else for (const one of cluster.names) if (cluster.node(one).life.isOver) cluster.start(one);
    }
    await world.run(random.integer(0, 200));
  }
  // A standby that is being filled cannot take over, and its state says so.
  await world.until('the standby has everything', () => state()?.upToMs !== undefined);
  const failedMs = world.nowMs;
  const wallMs = cluster.node(SITE).clock.wallMs();
  const kept = [...followed].flatMap(([job, isFollowed]) => (isFollowed() ? [job] : []));
  for (const name of [...cluster.names, SITE]) if (!cluster.node(name).life.isOver) cluster.kill(name);
  const behindMs = wallMs - (await cluster.failOver(SITE));
  cluster.start(SITE);
  await cluster.allReady();
  const reader = await cluster.client(SITE);
  const found = { job: new Set<number>(), next: new Set<number>() };
  for (const [i, name] of names.entries()) {
    const before = reader.received.length;
    const count = Number(await reader.count(name));
    await reader.consume(name, i + 1);
    await world.until(`${name} is read`, () => reader.received.length === before + count);
    const kind = name.startsWith('job') ? 'job' : 'next';
    for (const body of reader.bodies.slice(before)) found[kind].add(Number(body));
  }
  const orphans = [...found.next].filter(job => !found.job.has(job));
  const isOld = (ms: number): boolean => failedMs - ms > Math.max(LOST_MS_MAX, behindMs);
  const lost = [...confirmedMs].filter(([job, ms]) => isOld(ms) && !found.job.has(job)).map(([job]) => job);
  const violations = [
    ['follow-ups without their jobs', orphans],
    ['jobs are lost', lost],
    ['jobs are lost that the standby was said to have', kept.filter(job => !found.job.has(job))],
  ] as const;
  const [violation] = violations.flatMap(([what, jobs]) => (jobs.length > 0 ? `${what}: ${jobs.slice(0, 5)}` : []));
  return { seed, violation, jobs: found.job.size, followUps: found.next.size, moved, followed: kept.length, behindMs };
}
