import { expect, it } from 'vitest';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { encodeCut } from '../../../src/cluster/node-session/history-capacity.ts';
import { historyId } from '../../../src/queue/commands/histories.ts';
import { FrameKind } from '../../../src/replication/transport/frames.ts';
import { TINY_BUNDLES } from '../../harness/cluster/tiny-bundles.ts';
import { SITE, untilFollowed } from './operator.ts';
import { ShellCluster } from './shell-cluster.ts';

/** Longer than several cuts take. */
const LONG_MS = 40_000;
const MESSAGES = 400;

/** A cluster with a queue that keeps what came, as many messages as said, and has handed all of it out. */
async function remembering(change?: (options: ClusterOptions) => ClusterOptions) {
  const cluster = await ShellCluster.formed(change && { change });
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: new Map([['x-history-max-age', { type: 'string', value: '7D' }]]) as never });
  for (let i = 0; i < MESSAGES; i++) {
    client.publish('q', `message ${i}`);
    // Messages of one entry of the log leave together.
    await cluster.world.run(10);
  }
  await cluster.world.until('all are confirmed', () => client.unanswered === 0);
  const kept = (): number => {
    const { machine } = cluster.leaderOf(cluster.homeOf('q'))!.cluster!.replicas.shard(cluster.homeOf('q'))!;
    return machine.queueCounts(historyId([...machine.queueIds()][0]!))!.ready;
  };
  return { cluster, kept };
}

it('leaves small histories alone when a disk fills: they are not what fills it', async () => {
  const { cluster, kept } = await remembering();
  expect(kept()).toBe(MESSAGES);
  for (const name of cluster.names) cluster.node(name).store.isSpaceTight = true;
  await cluster.world.run(LONG_MS);
  expect(kept()).toBe(MESSAGES);
});

it('has the leader cut a history that is large when the disk of any replica fills', async () => {
  const { cluster, kept } = await remembering(options => ({
    ...options,
    cleaning: { ...options.cleaning, segmentBytes: 1_000 },
  }));
  const leader = cluster.leaderOf(cluster.homeOf('q'))!.name;
  const follower = cluster.names.find(name => name !== leader)!;
  cluster.node(follower).store.isSpaceTight = true;
  await cluster.world.run(LONG_MS);
  expect(kept()).toBeLessThan(MESSAGES * 0.75);
  expect(kept()).toBeGreaterThan(MESSAGES * 0.5);
});

it('makes no bundles while the disk of a follower has no room for copies', async () => {
  const bundles = { ...TINY_BUNDLES, messagesMin: MESSAGES };
  const { cluster } = await remembering(options => ({ ...options, bundles }));
  const leader = cluster.leaderOf(cluster.homeOf('q'))!;
  const { machine } = leader.cluster!.replicas.shard(cluster.homeOf('q'))!;
  const bundled = (): number => machine.streamView(historyId([...machine.queueIds()][0]!))!.firstReference;
  const { store } = cluster.node(cluster.names.find(name => name !== leader.name)!);
  store.isSpaceTight = true;
  await cluster.world.run(5_000);
  (await cluster.client('node-0')).publish('q', 'one more');
  await cluster.world.run(LONG_MS);
  expect(bundled()).toBe(0);
  store.isSpaceTight = false;
  await cluster.world.run(LONG_MS);
  expect(bundled()).toBeGreaterThan(0);
});

it('keeps a large history when the disk of a standby fills', async () => {
  const { cluster, kept } = await remembering(options => ({
    ...options,
    cleaning: { ...options.cleaning, segmentBytes: 1_000 },
  }));
  const standby = cluster.follow(SITE);
  await untilFollowed(cluster);
  standby.store.isSpaceTight = true;
  // A standby of an earlier release asks for the cut.
  const group = cluster.homeOf('q');
  standby.cluster!.peers.send(
    cluster.leaderOf(group)!.cluster!.self,
    'log',
    FrameKind.cutHistories,
    group,
    encodeCut(MESSAGES),
  );
  await cluster.world.run(6_000);
  expect(kept()).toBe(MESSAGES);
});

it('drops a history on all replicas when the memory of a follower is full, and keeps the messages', async () => {
  const { cluster } = await remembering();
  const group = cluster.homeOf('q');
  const follower = cluster.names.find(name => name !== cluster.leaderOf(group)!.name)!;
  // The node measures what it has loaded first.
  await cluster.world.run(LONG_MS / 4);
  cluster.node(follower).memory.recordBudget = 0;
  await cluster.world.run(LONG_MS / 2);
  for (const name of cluster.names) {
    const { machine } = cluster.node(name).cluster!.replicas.shard(group)!;
    expect(machine.queueCounts([...machine.queueIds()][0]!)).toMatchObject({ ready: MESSAGES, historyMessages: 0 });
  }
});

it.each(['its disk', 'the log', 'a snapshot'])('a small node deletes no records that it gets from %s', async source => {
  const { cluster, kept } = await remembering(options => {
    const checkpoints = {
      ...options.replica.checkpoints,
      entries: source === 'a snapshot' ? 50 : 1e9,
      trailingEntries: 0,
      catchUpBytesMax: 0,
      idleMs: 1e9,
    };
    return { ...options, replica: { ...options.replica, checkpoints } };
  });
  const client = await cluster.client('node-0');
  const publish = async (): Promise<void> => {
    await cluster.world.until('publishes are allowed', () => client.connection.mayPublish);
    for (let i = 0; i < MESSAGES; i++) client.publish('q', 'more');
    await cluster.world.until('all are confirmed', () => client.unanswered === 0);
  };
  if (source !== 'the log') await publish();
  cluster.kill('node-2');
  if (source === 'the log') await publish();
  if (source === 'a snapshot') cluster.replaceDisk('node-2');
  cluster.start('node-2').memory.recordBudget = 1;
  await cluster.world.run(LONG_MS);
  expect(cluster.log.some(line => line.includes('installed a snapshot'))).toBe(source === 'a snapshot');
  expect(kept()).toBe(2 * MESSAGES);
  await publish();
  await cluster.world.until('new records replace old ones', () => kept() < 3 * MESSAGES);
});
