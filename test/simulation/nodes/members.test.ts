import { describe, expect, it } from 'vitest';
import { type GroupId, METADATA_GROUP, type NodeId } from '../../../src/lib/ids.ts';
import { ShellCluster } from './shell-cluster.ts';

const groupsOf = (cluster: ShellCluster): GroupId[] => {
  const { machine } = cluster.running()[0]!.cluster!.replicas.metadata;
  return [METADATA_GROUP, ...machine.shards.list().map(({ group }) => group)];
};

/** The voters of the group according to its leader; undefined while they are being changed. */
function votersOf(cluster: ShellCluster, group: GroupId): readonly NodeId[] | undefined {
  const raft = cluster.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
  return raft?.isMembershipSettled ? raft.membership.voters : undefined;
}

const areVoters = (cluster: ShellCluster, names: readonly string[]): boolean => {
  const wanted = names.map(name => cluster.node(name).cluster?.self).sort();
  return groupsOf(cluster).every(group => votersOf(cluster, group)?.toSorted().join() === wanted.join());
};

describe('a node that comes back with an empty disk', () => {
  it('takes the place of its former self, votes when it is filled, and is enough when the next disk is lost', async () => {
    const cluster = await ShellCluster.formed();
    const client = await cluster.client('node-0');
    await client.declare('q');
    const sent = Array.from({ length: 200 }, (_, i) => `message ${i}`);
    for (const body of sent) client.publish('q', body);
    await cluster.world.until('all are confirmed', () => client.unanswered === 0);
    for (const lost of ['node-2', 'node-1', 'node-0']) {
      cluster.kill(lost);
      cluster.replaceDisk(lost);
      cluster.start(lost);
      await cluster.world.until(`${lost} is a member`, () => cluster.node(lost).cluster !== undefined, 30_000);
      await cluster.world.until('everybody votes', () => areVoters(cluster, cluster.names), 60_000);
    }
    await cluster.allReady();
    expect(cluster.names.map(name => cluster.idOf(name))).toEqual([6, 5, 4]);
    const reader = await cluster.client('node-1');
    expect((await reader.consume('q', 1)).ok).toBe(true);
    await cluster.world.until('everything has come', () => reader.received.length === sent.length);
    expect(reader.bodies).toEqual(sent);
  });
});

describe('a node that joins', () => {
  it.each([4, 7, 8])('serves the queues of all shards, although it has no replica of any (seed %i)', async seed => {
    const cluster = await ShellCluster.formed({
      seed,
      change: options => ({ ...options, balanceAfterMs: Number.POSITIVE_INFINITY }),
    });
    // Until then, each node leads a shard.
    await cluster.world.run(1_000);
    const queues: string[] = [];
    for (const name of cluster.names) {
      const queue = `queue of ${name}`;
      const client = await cluster.client(name);
      await client.declare(queue);
      client.publish(queue, `from ${name}`);
      await cluster.world.until('it is confirmed', () => client.unanswered === 0);
      queues.push(queue);
    }
    expect(new Set(queues.map(queue => cluster.homeOf(queue))).size).toBe(3);
    cluster.grow('added');
    await cluster.allReady();
    const reader = await cluster.client('added');
    for (const [i, queue] of queues.entries()) expect((await reader.consume(queue, i + 1)).ok).toBe(true);
    await cluster.world.until('everything has come', () => reader.received.length === queues.length);
    // One shard gets another leader than its preferred one.
    cluster.kill('node-1');
    await cluster.world.until('all groups have leaders', () =>
      groupsOf(cluster).every(group => cluster.leaderOf(group)),
    );
    await cluster.world.until('the client may publish', () => reader.connection.mayPublish);
    for (const queue of queues) reader.publish(queue, 'later');
    await cluster.world.until('that has come, too', () => reader.received.length === 2 * queues.length, 10_000);
  });
});

it('a node that leaves is not reported as empty while a shard has no leader, which may still need its vote', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5 });
  const { world } = cluster;
  const { members, replicas } = cluster.node('node-4').cluster!;
  const held = async () =>
    (await world.answer('the list', members.overview.list())).find(({ name }) => name === 'node-4')!.shards;
  expect(await world.answer('it leaves', members.change('node-4', 'leaving'))).toMatchObject({ ok: true });
  for (let seconds = 0; seconds < 60 && (await held()) > 0; seconds++) await world.run(1_000);
  expect(await held()).toBe(0);
  const [shard] = replicas.metadata.machine.shards.list();
  const stopped = cluster.names.filter(name => shard!.replicas.includes(cluster.idOf(name))).slice(0, 2);
  for (const name of stopped) cluster.kill(name);
  await world.run(3_000);
  expect(await held()).toBeGreaterThan(0);
  for (const name of stopped) cluster.start(name);
  await cluster.allReady();
  await world.run(3_000);
  expect(await held()).toBe(0);
});
