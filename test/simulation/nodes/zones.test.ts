import { describe, expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { shareOf } from '../../harness/runs.ts';
import { ShellCluster } from './shell-cluster.ts';

const SIX = ['a', 'a', 'b', 'b', 'c', 'c'];
const QUEUES = Array.from({ length: 8 }, (_, i) => `q${i}`);
const twoShardsEach = (options: ClusterOptions): ClusterOptions => ({
  ...options,
  metadata: { ...options.metadata, shardsPerNode: 2 },
});

const isSpread = (cluster: ShellCluster) => (): boolean => cluster.groupsAtRisk().length === 0;
const replicasOf = (cluster: ShellCluster) =>
  cluster
    .leaderOf()!
    .cluster!.replicas.metadata.machine.shards.list()
    .map(({ replicas }) => replicas.join());

let published = 0;

async function publishTo(cluster: ShellCluster, node: string, count: number): Promise<string[]> {
  const client = await cluster.client(node);
  const sent: string[] = [];
  for (const queue of QUEUES) {
    expect((await client.declare(queue)).ok).toBe(true);
    for (let i = 0; i < count; i++) {
      const body = `message ${published++}`;
      client.publish(queue, body);
      sent.push(body);
    }
  }
  await cluster.world.until('all are confirmed', () => client.unanswered === 0, 60_000);
  return sent;
}

async function receiveAll(cluster: ShellCluster, node: string, sent: readonly string[]): Promise<void> {
  const reader = await cluster.client(node);
  for (const [i, queue] of QUEUES.entries()) expect((await reader.consume(queue, i + 1)).ok).toBe(true);
  await cluster.world.until('everything has come', () => reader.received.length >= sent.length, 60_000);
  expect(reader.bodies.toSorted()).toEqual(sent.toSorted());
}

describe('six nodes in three zones', () => {
  it.each(shareOf(['a', 'b', 'c']))('serve every queue when all nodes of zone %s die at once', async lost => {
    const cluster = await ShellCluster.formed({ nodes: 6, zones: SIX, change: twoShardsEach });
    await cluster.world.until('no zone holds a majority of a group', isSpread(cluster), 120_000);
    const sent = await publishTo(cluster, 'node-0', 10);
    const dead = cluster.names.filter(name => cluster.zones.get(name) === lost);
    for (const name of dead) cluster.kill(name);
    await cluster.allReady();
    const alive = cluster.running()[0]!.name;
    const more = await publishTo(cluster, alive, 10);
    await receiveAll(cluster, alive, [...sent, ...more]);
    for (const name of dead) cluster.start(name);
    await cluster.allReady();
    await cluster.world.until('it is so again', isSpread(cluster), 120_000);
  });

  it('move what has to move when a node comes back in another zone', async () => {
    const zones = ['a', 'a', 'b', 'b', 'c', 'b'];
    const cluster = await ShellCluster.formed({ nodes: 6, zones, change: twoShardsEach });
    await cluster.world.until('no zone holds a majority of a group', isSpread(cluster), 120_000);
    const sent = await publishTo(cluster, 'node-1', 10);
    // In zone c only node-0 remains, which had replicas together with node-1.
    for (const [name, zone] of [
      ['node-4', 'a'],
      ['node-0', 'c'],
    ] as const) {
      cluster.kill(name);
      cluster.zones.set(name, zone);
      cluster.start(name);
      await cluster.allReady();
    }
    await cluster.world.until('no zone holds a majority of a group again', isSpread(cluster), 120_000);
    cluster.kill('node-0');
    await cluster.allReady();
    await receiveAll(cluster, 'node-5', sent);
  });

  it('keep to the zones when nodes join, and leave', async () => {
    const cluster = await ShellCluster.formed({ nodes: 4, zones: ['a', 'b', 'c', 'a'], change: twoShardsEach });
    await cluster.world.until('no zone holds a majority of a group', isSpread(cluster), 120_000);
    const sent = await publishTo(cluster, 'node-1', 10);
    cluster.zones.set('added', 'c');
    cluster.grow('added');
    await cluster.allReady();
    const { members, replicas } = cluster.leaderOf()!.cluster!;
    const heldBy = (name: string) => replicas.metadata.machine.shards.heldBy(cluster.idOf(name)).length;
    await cluster.world.until('the newcomer has its share', () => heldBy('added') > 2, 120_000);
    expect((await cluster.world.answer('node-2 leaves', members.change('node-2', 'leaving'))).ok).toBe(true);
    await cluster.world.until('node-2 is empty', () => heldBy('node-2') === 0 && isSpread(cluster)(), 120_000);
    await receiveAll(cluster, 'added', sent);
  });
});

describe('without zones, or with nodes that know none', () => {
  it('nothing moves', async () => {
    const cluster = await ShellCluster.formed({ nodes: 6, change: twoShardsEach });
    const before = replicasOf(cluster);
    await cluster.world.run(60_000);
    expect(replicasOf(cluster)).toEqual(before);
  });
});
