import { expect, it } from 'vitest';
import { OLDEST_VERSION } from '../../../src/lib/versions.ts';
import { LEASE_MS } from '../../../src/message/job-lease.ts';
import { withPartition } from '../../../src/queue/commands/partition-numbers.ts';
import { LeasedStream } from './leased-stream.ts';
import { ShellCluster } from './shell-cluster.ts';

it('a job that runs when an upgrade is finished keeps its lease', async () => {
  const cluster = await ShellCluster.formed({
    version: OLDEST_VERSION,
    change: given => ({ ...given, finishUpgradeAfterMs: 3_000 }),
  });
  const client = await cluster.client('node-0');
  await client.declare('jobs');
  client.publish('jobs', 'long');
  const stream = new LeasedStream(cluster, cluster.random, 'jobs', 1);
  void stream.open(1, () => {});
  await cluster.world.until('the job runs', () => stream.running.size === 1);
  expect(stream.isGranted).toBe(true);
  await cluster.world.until('the upgrade is finished', () => client.gateway.version > OLDEST_VERSION);
  stream.close();
  await cluster.world.run(4_000);
  expect(await client.count('jobs')).toBe(0);
  await cluster.world.run(1_500);
  expect(await client.count('jobs')).toBe(1);
});

it('the job of a dead worker returns 30 seconds after the last change of the leader', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const first = await cluster.client('node-0');
  await first.declare('jobs');
  first.publish('jobs', 'long');
  const stream = new LeasedStream(cluster, cluster.random, 'jobs', 1);
  void stream.open(1, () => {});
  await world.until('the job runs', () => stream.running.size === 1);
  const group = cluster.homeOf('jobs');
  const leader = () => cluster.leaderOf(group)?.name;
  const name = leader()!;
  stream.close();
  await world.run(500);
  cluster.kill(name, 'process');
  await world.run(1_000);
  cluster.start(name);
  await world.until('another leader', () => (leader() ?? name) !== name);
  await world.until('the node leads again', () => leader() === name);
  const client = await cluster.client('node-0');
  await world.run(LEASE_MS - 2_000);
  expect(await client.count('jobs')).toBe(0);
  await world.run(3_000);
  expect(await client.count('jobs')).toBe(1);
});

it('a lease in the former shard of a moved queue counts as a consumer until it ends', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('jobs');
  client.publish('jobs', 'long');
  const stream = new LeasedStream(cluster, cluster.random, 'jobs', 1);
  void stream.open(1, () => {});
  await world.until('the job runs', () => stream.running.size === 1);
  const { id } = client.gateway.topology.queue('/', 'jobs')!;
  expect(await world.answer('the move', cluster.leaderOf()!.cluster!.members.queueMoves.relocate(id))).toBeUndefined();
  const countsAfter = async (ms: number) => {
    await world.run(ms);
    const group = cluster.homeOf('jobs');
    const { machine } = cluster.leaderOf(group)!.cluster!.replicas.shard(group)!;
    return withPartition(machine.queueCounts(id)!, machine.otherPartition(id));
  };
  expect(await countsAfter(3_000)).toMatchObject({ consumers: 1, unacked: 1 });
  stream.close();
  expect(await countsAfter(3_000)).toMatchObject({ consumers: 1, unacked: 1 });
  expect(await countsAfter(6_000)).toMatchObject({ consumers: 0, ready: 1 });
});
