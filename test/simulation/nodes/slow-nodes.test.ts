import { expect, it } from 'vitest';
import { slowNodeOf, slowNodeProblem } from '../../../src/admin/collect/slow-node.ts';
import { keyOf } from './network.ts';
import { SITE, untilFollowed } from './operator.ts';
import { ShellCluster, type ShellClusterOptions } from './shell-cluster.ts';
import { SICKNESSES, sicken } from './sicknesses.ts';
import { SteadyClient } from './steady-client.ts';

/** `sick` leads group 0 and the queue, which a client of another node uses. */
async function scene(options?: ShellClusterOptions, publishEveryMs = 23) {
  const cluster = await ShellCluster.formed(options);
  await cluster.world.run(10_000);
  const sick = cluster.leaderOf()!.name;
  const [healthy, third] = cluster.names.filter(name => name !== sick) as [string, string];
  await (await cluster.client(sick)).declare('q');
  const leader = () => cluster.leaderOf(cluster.homeOf('q'))?.name;
  expect(leader()).toBe(sick);
  const client = await SteadyClient.start(cluster, healthy, 'q', publishEveryMs);
  const slow = () => cluster.running().flatMap(node => slowNodeOf(node.cluster!));
  return { cluster, world: cluster.world, sick, healthy, third, leader, client, slow };
}

it.each(Object.entries(SICKNESSES))('a node with %s delays no other one after ten seconds', async (_, sickness) => {
  const { cluster, world, sick, healthy, client, slow } = await scene();
  sicken(cluster, sickness, () => sick);
  await world.run(10_000);
  client.takeLongest();
  await world.run(6_000);
  expect(Math.max(...Object.values(client.takeLongest()))).toBeLessThan(25);
  expect(slow().map(slowNodeProblem)).toMatchObject([
    {
      level: 'warning',
      text: expect.stringMatching(new RegExp(`${sick} is slow because of its ${sickness.cause}`, 'i')),
    },
  ]);
  const members = await world.answer('the members', cluster.node(healthy).cluster!.members.overview.list());
  expect(members.filter(({ slow }) => slow !== '')).toMatchObject([{ name: sick, slow: sickness.cause, leads: 0 }]);
  expect(cluster.leaderOf()!.name).not.toBe(sick);
});

it.each([1, 2, 3, 4])(
  'a node with a fifth of the CPU time is found at five messages a second (seed %i)',
  async seed => {
    const { cluster, world, sick, leader, slow } = await scene({ seed }, 200);
    await world.run(25 * seed);
    sicken(cluster, SICKNESSES['a fifth of the CPU time'], () => sick);
    await world.until('another node leads', () => leader() !== undefined && leader() !== sick, 12_000);
    await world.run(5_000);
    expect(slow()).toMatchObject([{ name: sick, cause: 'cpu' }]);
  },
);

it.each([5, 12])('a node that stalls is not taken for a distant one, and so stays slow (seed %i)', async seed => {
  const { cluster, world, sick, leader, slow } = await scene({ seed }, 200);
  await world.run(13 * seed);
  sicken(cluster, SICKNESSES['a fifth of the CPU time'], () => sick);
  await world.run(30_000);
  expect(slow()).toMatchObject([{ name: sick, cause: 'cpu', returnsInMs: undefined }]);
  expect(leader()).not.toBe(sick);
});

it('a node that stops passes the slow one over, which leads again when it has been well', async () => {
  const { cluster, world, sick, healthy, third, leader, slow } = await scene();
  const heal = sicken(cluster, SICKNESSES['a slow disk'], () => sick);
  await world.until('it is slow', () => slow().length > 0);
  await world.run(1_000);
  await world.answer('the handover', cluster.node(third).cluster!.members.handOver(2_000));
  await world.run(20);
  const { groups } = cluster.node(healthy).cluster!.replicas.metadata.machine.shards;
  expect(groups.map(group => cluster.leaderOf(group)?.name)).toEqual(groups.map(() => healthy));
  heal();
  await world.run(20_000);
  expect([leader(), slow().map(slowNodeProblem)]).toMatchObject([healthy, [{ level: 'note' }]]);
  await world.until('it leads again', () => leader() === sick, 15_000);
  expect(slow()).toEqual([]);
});

it('a leader whose disk hangs hands over while clients hardly wait', async () => {
  const { cluster, world, sick, leader, client } = await scene();
  cluster.node(sick).hangDisk(10_000);
  await world.run(2_500);
  expect(leader()).not.toBe(sick);
  expect(client.takeLongest().confirmMs).toBeLessThan(40);
});

it('a leader whose load makes each node slow moves only a few times in a minute', async () => {
  const { cluster, world, sick, leader } = await scene();
  const leaders = [sick];
  sicken(cluster, { ...SICKNESSES.pauses, everyMs: 1_000 }, () => {
    if (leader() !== undefined && leader() !== leaders.at(-1)) leaders.push(leader()!);
    return leader();
  });
  await world.run(60_000);
  expect(leaders.length).toBeOneOf([2, 3, 4]);
});

it('a node that is 30 ms away is not slow', async () => {
  const { cluster, world, sick, leader, slow } = await scene();
  for (const other of cluster.names) cluster.network.slowLinks.set(keyOf(sick, other), 30);
  await world.run(15_000);
  expect([leader(), slow()]).toEqual([sick, []]);
});

it('the only node that writes is not slow if shards have one replica', async () => {
  const { cluster, world, slow } = await scene({
    change: given => ({ ...given, metadata: { ...given.metadata, replicasPerShard: 1 } }),
  });
  for (const name of cluster.names) sicken(cluster, SICKNESSES['a slow disk'], () => name);
  await world.run(8_000);
  expect(slow()).toEqual([]);
});

it.each(['pauses', 'lost packets'] as const)('a node with %s delays no other one if there is a standby', async name => {
  const { cluster, world, sick, client } = await scene();
  cluster.follow(SITE);
  sicken(cluster, SICKNESSES[name], () => sick);
  await world.run(10_000);
  client.takeLongest();
  // A node learns which of its answers the standby has, although no leader waits for it.
  const { answers } = cluster.node(sick).cluster!.standbys;
  const { now } = answers;
  await world.run(9_000);
  expect(Math.max(...Object.values(client.takeLongest()))).toBeLessThan(25);
  expect(answers.before).toBeGreaterThan(now);
  await untilFollowed(cluster);
});

it('a distant node that must lead its shard delays no other shard if there is a standby', async () => {
  const cluster = await ShellCluster.formed({ change: options => ({ ...options, replicasPerShard: 1 }) });
  const { world, network, names } = cluster;
  await world.run(10_000);
  const near = cluster.leaderOf()!.name;
  const far = names.find(name => name !== near)!;
  const client = await SteadyClient.start(cluster, near, 'q', 23);
  expect(cluster.leaderOf(cluster.homeOf('q'))!.name).toBe(near);
  cluster.follow(SITE);
  for (const name of names) network.slowLinks.set(keyOf(name, far), 70);
  await untilFollowed(cluster);
  await world.run(5_000);
  client.takeLongest();
  await untilFollowed(cluster);
  await world.run(5_000);
  expect(Math.max(...Object.values(client.takeLongest()))).toBeLessThan(25);
});
