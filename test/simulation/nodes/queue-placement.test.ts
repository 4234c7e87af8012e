import { describe, expect, it } from 'vitest';
import { Balance } from '../../../src/cli/commands/cluster/rebalance.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

const NAMES = Array.from({ length: 50 }, (_, i) => `jobs-${i}`);
const TRACKED = table({ 'x-track': text('1h') });

const shardsOf = (cluster: ShellCluster) => cluster.leaderOf()!.cluster!.replicas.metadata.machine.shards.list();

async function twoShardsEach(nodes = 3, zones: readonly string[] = []): Promise<ShellCluster> {
  const change = (given: ClusterOptions) => ({
    ...given,
    metadata: { ...given.metadata, shardsPerNode: 2 },
    busyPerSecond: 10,
  });
  const cluster = await ShellCluster.formed({ nodes, zones, change });
  const isLed = () => shardsOf(cluster).filter(({ group }) => cluster.leaderOf(group)).length >= 2 * nodes;
  await cluster.world.until('all shards have leaders', isLed, 120_000);
  await cluster.world.run(3_000);
  return cluster;
}

async function declare({ session }: ShellClient, name: string, queueArguments = table({})): Promise<void> {
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false };
  expect((await session.declareQueue({ name, ...flags, arguments: queueArguments })).ok).toBe(true);
}

/** Declares the two queues in the order of `warren.jobs`. */
async function declareJobs(client: ShellClient, name: string): Promise<void> {
  await declare(client, `${name}.failed`);
  await declare(client, name, TRACKED);
}

async function inTurn(client: ShellClient, names: readonly string[]): Promise<void> {
  for (const name of names) await declareJobs(client, name);
}

const atOnce = (client: ShellClient, names: readonly string[]) =>
  Promise.all(names.map(name => declareJobs(client, name)));

const third = (i: number) => NAMES.filter((_, at) => at % 3 === i);

const countsOf = (cluster: ShellCluster, names: readonly string[]): number[] =>
  shardsOf(cluster).map(({ group }) => names.filter(name => cluster.homeOf(name) === group).length);

describe('50 job queues spread over six shards', () => {
  it.each<[string, (clients: ShellClient[]) => Promise<unknown>]>([
    ['in turn', ([one]) => inTurn(one!, NAMES)],
    ['at once', ([one]) => atOnce(one!, NAMES)],
    ['in turn, a third through each node', all => Promise.all(all.map((one, i) => inTurn(one, third(i))))],
    ['at once, a third through each node', all => Promise.all(all.map((one, i) => atOnce(one, third(i))))],
    ['in turn, all through each node', all => Promise.all(all.map(one => inTurn(one, NAMES)))],
    ['at once, all through each node', all => Promise.all(all.map(one => atOnce(one, NAMES)))],
    [
      'at once, in another order through each node',
      all => Promise.all(all.map((one, i) => atOnce(one, [...third(i), ...NAMES.toReversed()]))),
    ],
  ])('%s', async (_, declareAll) => {
    const cluster = await twoShardsEach();
    const clients: ShellClient[] = [];
    for (const name of cluster.names) clients.push(await cluster.client(name));
    await cluster.world.answer('the declarations', declareAll(clients));
    await cluster.world.run(1_000);
    const counts = countsOf(cluster, NAMES);
    expect(counts).toHaveLength(6);
    expect(Math.max(...counts), counts.join(' ')).toBeLessThanOrEqual(11);
    expect(NAMES.filter(name => cluster.homeOf(name) !== cluster.homeOf(`${name}.failed`))).toEqual([]);
  });
});

it('job queues spread evenly beside other queues and their load', async () => {
  const cluster = await twoShardsEach();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  for (let i = 0; i < 60; i++) await client.declare(`other-${i}`);
  for (let second = 0; second < 25; second++) {
    for (let i = 0; i < 150; i++) client.publish(`other-${i % 3}`, 'message');
    await world.run(1_000);
  }
  await world.answer('the declarations', inTurn(client, NAMES.slice(0, 12)));
  await world.run(1_000);
  expect(countsOf(cluster, NAMES.slice(0, 12))).toEqual([2, 2, 2, 2, 2, 2]);
});

it('a queue that workers have declared first is led by their node, and its dead-letter queue follows it', async () => {
  const cluster = await twoShardsEach();
  const client = await cluster.client('node-1');
  await client.declare('celery');
  await cluster.world.run(60_000);
  await (await cluster.client('node-2')).declare('celery.failed');
  await cluster.world.run(1_000);
  expect(cluster.leaderOf(cluster.homeOf('celery'))?.name).toBe('node-1');
  expect(cluster.homeOf('celery.failed')).toBe(cluster.homeOf('celery'));
});

it('a job queue does not follow its dead-letter queue into a lost shard', async () => {
  const cluster = await twoShardsEach(5);
  await (await cluster.client('node-0')).declare('jobs.failed');
  await cluster.world.run(1_000);
  const lost = shardsOf(cluster).find(({ group }) => group === cluster.homeOf('jobs.failed'))!;
  const victims = cluster.names.filter(name => lost.replicas.includes(cluster.idOf(name))).slice(0, 2);
  for (const name of victims) cluster.kill(name);
  await cluster.world.run(15_000);
  const client = await cluster.client(cluster.running()[0]!.name);
  await cluster.world.answer('the declaration', declare(client, 'jobs', TRACKED));
  expect(cluster.homeOf('jobs')).not.toBe(lost.group);
});

it('declarations that end with a fence no longer count', async () => {
  const cluster = await twoShardsEach();
  const { world, network } = cluster;
  const cutOff = await cluster.client('node-0');
  const firsts = Array.from({ length: 24 }, (_, i) => `first-${i}`);
  for (const name of firsts) await cutOff.declare(name);
  // The dead-letter queues of these queues would all go to one shard.
  const together = firsts.filter(name => cluster.homeOf(name) === cluster.homeOf(firsts[0]!));
  expect(together.length).toBeGreaterThan(3);
  for (const other of ['node-1', 'node-2']) network.cut('node-0', other, 1_000);
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false, arguments: TRACKED };
  for (const name of together) {
    const client = await cluster.client('node-0');
    void client.session.declareQueue({ name: `${name}.failed`, ...flags });
  }
  await world.run(45_000);
  for (const other of ['node-1', 'node-2']) network.heal('node-0', other);
  await cluster.allReady();
  await world.run(3_000);
  await world.answer('the declarations', inTurn(await cluster.client('node-0'), NAMES));
  const counts = countsOf(cluster, NAMES);
  expect(Math.max(...counts) - Math.min(...counts), counts.join(' ')).toBeLessThanOrEqual(1);
});

it('nine nodes with a load by day and little at night copy no replica after the first day', async () => {
  const cluster = await twoShardsEach();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const queues = NAMES.slice(0, 6);
  await world.answer('the declarations', atOnce(client, queues));
  for (let i = 0; i < 6; i++) cluster.grow(`added-${i}`);
  await cluster.allReady();
  const replicas = (): string => JSON.stringify(shardsOf(cluster).map(shard => shard.replicas));
  const seen = new Set<string>();
  const spend = async (seconds: number, isDay: boolean): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      for (const name of queues)
        for (let i = 0; i < (isDay ? 3 : 1); i++) client.publish(isDay ? name : queues[0]!, 'job');
      await world.run(1_000);
      seen.add(replicas());
    }
  };
  await spend(150, true);
  expect(seen.size).toBeGreaterThan(1);
  seen.clear();
  await spend(120, false);
  await spend(90, true);
  expect(seen.size).toBe(1);
});

it('after a busy day, shards keep to the zones, and a node can be drained', async () => {
  const zones = ['a', 'b', 'c', 'a', 'b', 'c'];
  const cluster = await twoShardsEach(zones.length, zones);
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const queues = NAMES.slice(0, 2);
  await world.answer('the declarations', atOnce(client, queues));
  for (let second = 0; second < 60; second++) {
    for (const name of queues) for (let i = 0; i < 10; i++) client.publish(name, 'job');
    await world.run(1_000);
  }
  await world.run(60_000);
  expect(cluster.groupsAtRisk()).toEqual([]);

  const busy = shardsOf(cluster).find(({ group }) => group === cluster.homeOf(queues[0]!))!;
  const leaver = cluster.names.find(name => name !== 'node-0' && busy.replicas.includes(cluster.idOf(name)))!;
  const asked = cluster.leaderOf()!.cluster!.members.change(leaver, 'leaving');
  expect((await world.answer('the drain', asked)).ok).toBe(true);
  const isDrained = () => shardsOf(cluster).every(({ replicas }) => !replicas.includes(cluster.idOf(leaver)));
  await world.until('the node is empty', isDrained, 120_000);
  await world.run(30_000);
  const settled = shardsOf(cluster);
  await world.run(60_000);
  expect(shardsOf(cluster)).toEqual(settled);
  expect(cluster.groupsAtRisk()).toEqual([]);
  for (const name of queues) expect(await client.count(name)).toBe(600);
});

it('`cluster rebalance` returns at once in an even cluster, and otherwise after the last move', async () => {
  const cluster = await twoShardsEach();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  const queues = NAMES.slice(0, 6);
  await world.answer('the declarations', atOnce(client, queues));
  const second = async (): Promise<void> => {
    for (const name of queues) for (let i = 0; i < 4; i++) client.publish(name, 'job');
    await world.run(1_000);
  };
  const members = () =>
    cluster.names.map(name => {
      const held = shardsOf(cluster).filter(({ replicas }) => replicas.includes(cluster.idOf(name)));
      const leads = held.filter(({ group }) => cluster.leaderOf(group)?.name === name).length;
      return { name, up: true, leaving: false, filling: 0, shards: held.length, leads };
    });
  expect(new Balance().isReached(members(), true)).toBe(true);
  for (let i = 0; i < 30; i++) await second();
  for (let i = 0; i < 2; i++) cluster.grow(`added-${i}`);
  await cluster.allReady();
  for (let seconds = 0, balance = new Balance(); !balance.isReached(members(), true); seconds++) {
    expect(seconds, 'simulated seconds until the shards and leaders are even').toBeLessThan(600);
    await second();
  }
  const reached = members();
  for (let i = 0; i < 40; i++) await second();
  expect(members()).toEqual(reached);
});
