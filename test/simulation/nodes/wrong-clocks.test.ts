import { expect, it } from 'vitest';
import { findProblems, problemsIn } from '../../../src/admin/collect/problems.ts';
import { keyOf } from './network.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { ShellCluster, type ShellClusterOptions } from './shell-cluster.ts';

const HOUR_MS = 3_600_000;

/** Returns the problems with clocks that these nodes report. */
async function problemsAt(cluster: ShellCluster, names: readonly string[]): Promise<string[]> {
  const reports = names.map(name => {
    const { cluster: node, clock } = cluster.node(name);
    const sources = { clients: () => undefined, shovels: () => [], stalled: () => [], isShortOfTime: () => false };
    return findProblems(node!, { ...sources, repeatedJobs: () => [], wallMs: () => clock.wallMs() }, async () => {});
  });
  const problems = await problemsIn(await Promise.all(reports), { of: async () => () => undefined });
  return problems.filter(({ kind }) => kind === 'wrong-clock').map(({ text }) => text);
}

async function withClocks(aheadMs: readonly number[], options?: ShellClusterOptions): Promise<ShellCluster> {
  const cluster = await ShellCluster.formed(options);
  for (const [i, ms] of aheadMs.entries()) cluster.node(`node-${i}`).clock.wallAheadMs = ms;
  await cluster.world.run(2_000);
  return cluster;
}

it('names each node with a wrong clock once, also if that node reports nothing itself', async () => {
  const cluster = await withClocks([2 * HOUR_MS, -45_000, 0, 0, 0], { nodes: 5 });
  const named = [
    'the clock of node node-0 is 2 hours ahead of the other nodes',
    'the clock of node node-1 is 45 s behind the other nodes',
  ];
  expect(await problemsAt(cluster, cluster.names)).toEqual(named);
  expect(await problemsAt(cluster, ['node-4'])).toEqual(named);
});

it.each([
  [1_000, 'ahead of'],
  [-1_000, 'behind'],
])('names a clock that is off by %i ms', async (aheadMs, how) => {
  const cluster = await withClocks([aheadMs]);
  await cluster.world.run(12_000);
  expect(await problemsAt(cluster, cluster.names)).toEqual([
    `the clock of node node-0 is 1000 ms ${how} the other nodes`,
  ]);
});

it.each([
  { nodes: 3, aheadMs: -HOUR_MS },
  { nodes: 3, aheadMs: HOUR_MS },
  { nodes: 5, aheadMs: -HOUR_MS },
])('a bare majority of $nodes nodes ignores a clock that is $aheadMs ms ahead after an outage', async given => {
  const cluster = await ShellCluster.formed({ nodes: given.nodes });
  const { world, names } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  client.publish('q', 'before');
  await world.run(2_000);
  for (const name of names) cluster.kill(name);
  await world.run(60_000);
  const started = names.slice(0, (names.length + 1) / 2);
  for (const name of started) cluster.start(name);
  cluster.node('node-1').clock.wallAheadMs = given.aheadMs;
  await world.run(15_000);
  const nowMs = cluster.node('node-0').clock.wallMs();
  const nodes = started.map(name => cluster.node(name).cluster!);
  const shardsMs = nodes.flatMap(({ replicas }) => replicas.times().map(({ timeMs }) => timeMs));
  expect(shardsMs.length).toBeGreaterThan(0);
  for (const ms of [...shardsMs, ...nodes.map(({ members }) => members.wallMs())])
    expect(Math.abs(ms - nowMs)).toBeLessThan(1_000);
  expect(await problemsAt(cluster, started)).toEqual([expect.stringContaining('the clock of node node-1 is')]);
});

it('names no node for small differences, after its clock was set, or while it is down', async () => {
  const cluster = await withClocks([HOUR_MS, -HOUR_MS, 0, 500, -500], { nodes: 5 });
  cluster.node('node-0').clock.wallAheadMs = 0;
  cluster.kill('node-1');
  await cluster.world.run(15_000);
  expect(await problemsAt(cluster, ['node-0', 'node-2', 'node-3', 'node-4'])).toEqual([]);
});

it('names a standby with a wrong clock, and does not switch over while that clock would expire messages', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const standby = cluster.follow(SITE);
  await untilFollowed(cluster);
  const operator = new Operator(cluster);
  standby.clock.wallAheadMs = 2 * HOUR_MS;
  await world.run(2_000);
  expect(await problemsAt(cluster, operator.primary)).toEqual([
    'the clock of node madrid is 2 hours ahead of the other nodes',
  ]);
  expect(await world.answer('the switchover', operator.planned('node-0'))).toMatchObject({
    ok: false,
    error: { text: expect.stringContaining('the clock of standby madrid is 2 hours ahead') },
  });
  standby.clock.wallAheadMs = 0;
  await world.run(2_000);
  expect(await world.answer('the switchover', operator.planned('node-0'))).toMatchObject({ ok: true });
});

it('takes late gossip for no jump of the clocks', async () => {
  const cluster = await withClocks([]);
  const { world, network } = cluster;
  const { clock, cluster: node } = cluster.node('node-0');
  await world.run(8_000);
  let earlyMs = 0;
  for (let lateMs = 100; lateMs <= 1_600; lateMs += 100) {
    for (const other of cluster.names) network.slowLinks.set(keyOf('node-0', other), lateMs);
    await world.run(300);
    earlyMs = Math.max(earlyMs, clock.wallMs() - node!.members.latestWallMs());
  }
  expect({ earlyMs, jumps: cluster.log.filter(line => line.includes('jumped')) }).toEqual({ earlyMs: 0, jumps: [] });
});

it.each([
  [700, 0],
  [0, 150],
])('begins a delay at the right time on a node that is %i ms ahead and %i ms away', async (aheadMs, awayMs) => {
  const cluster = await withClocks([aheadMs]);
  for (const other of cluster.names) cluster.network.slowLinks.set(keyOf('node-0', other), awayMs);
  await cluster.world.run(12_000);
  const longerMs = cluster.node('node-0').cluster!.members.latestWallMs() - cluster.node('node-1').clock.wallMs();
  expect(longerMs).toBeGreaterThanOrEqual(0);
  expect(longerMs).toBeLessThan(20);
});
