import { expect, it } from 'vitest';
import { partitionsOf, type QueueRecord } from '../../../src/broker/records/topology-records.ts';
import * as metadataCommands from '../../../src/cluster/metadata/metadata-commands.ts';
import { type GroupId, groupId } from '../../../src/lib/ids.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

type Change = NonNullable<Parameters<typeof ShellCluster.formed>[0]>['change'];

/** With two shards for each node. */
const formed = (change: Change = options => options): Promise<ShellCluster> =>
  ShellCluster.formed({
    seed: 3,
    change: options => change({ ...options, metadata: { ...options.metadata, shardsPerNode: 2 } }),
  });

const recordOf = (cluster: ShellCluster): QueueRecord =>
  cluster.leaderOf()!.cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;

const changePartitions = (cluster: ShellCluster, count: number) =>
  cluster.leaderOf()!.cluster!.members.partitionChanges.change(recordOf(cluster), count);

function move(cluster: ShellCluster) {
  const home = cluster.homeOf('q');
  const { members, self } = cluster.leaderOf(home)!.cluster!;
  return members.queueMoves.move({ queue: recordOf(cluster).id, to: groupId((home % 6) + 1) }, self);
}

async function publish(cluster: ShellCluster, publisher: ShellClient, first: number, count: number): Promise<void> {
  await cluster.world.until('the client may publish', () => publisher.connection.mayPublish);
  for (let i = first; i < first + count; i++) publisher.publish('q', `${i}`);
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
}

async function restart(cluster: ShellCluster): Promise<void> {
  for (const name of cluster.names) cluster.kill(name);
  for (const name of cluster.names) cluster.start(name);
  await cluster.allReady();
}

/** Takes all messages with a consumer on each node, and returns their number. */
async function takeAll(cluster: ShellCluster, count: number): Promise<number> {
  const got = new Set<string>();
  for (const name of cluster.names) {
    const consumer = await cluster.client(name);
    consumer.onDelivery = received => {
      got.add(received.body);
      consumer.settle(received);
    };
    await consumer.consume('q', 1, { window: 50 });
  }
  await cluster.world.until('all have come', () => got.size >= count, 60_000);
  return got.size;
}

// A later request finds the queue moved, and is refused.
it.each([2, 5, 8, 11, 14])('a queue that gets partitions %i ms after it began to move loses nothing', async delayMs => {
  const cluster = await formed();
  // Until then, all shards have leaders.
  await cluster.world.run(1_000);
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  await publish(cluster, publisher, 0, 100);
  const moved = move(cluster);
  await cluster.world.run(delayMs);
  expect(await cluster.world.answer('the parts are asked for', changePartitions(cluster, 3))).toMatchObject({
    ok: true,
  });
  await cluster.world.answer('the queue has moved, or stays', moved);
  await publish(cluster, publisher, 100, 100);
  expect(await publisher.count('q')).toBe(200);
  await restart(cluster);
  expect(await (await cluster.client('node-1')).count('q')).toBe(200);
  expect(await takeAll(cluster, 200)).toBe(200);
  await cluster.world.until('the queue has three parts', () => recordOf(cluster).partCount === 3);
  expect(recordOf(cluster).previous).toBeUndefined();
  expect(await cluster.world.answer('one is asked for', changePartitions(cluster, 1))).toMatchObject({ ok: true });
  await cluster.world.until('the queue has one part', () => recordOf(cluster).siblings?.length === 0);
});

/** 40a97abc decided such changes, so the data directories of its clusters have such records. */
it('a queue with several partitions that has left messages in another shard is served whole', async () => {
  const cluster = await formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  await publish(cluster, publisher, 0, 60);
  const home = cluster.homeOf('q');
  const { replicas } = cluster.leaderOf(home)!.cluster!;
  const moved = move(cluster);
  const { id } = recordOf(cluster);
  await cluster.world.until('the queue leaves its shard', () => replicas.shard(home)!.machine.isSealed(id));
  const others = [1, 2, 3, 4, 5, 6].filter(group => group !== home && group !== (home % 6) + 1).slice(0, 2);
  const groups = others.map(groupId);
  const { nodeSession } = cluster.leaderOf()!.cluster!;
  const step = { queue: id, after: 0, wanted: 3, partCount: 3, isHeld: false, groups };
  void nodeSession!.changePlaces(metadataCommands.changePartitions(step));
  expect(await cluster.world.answer('the queue moves', moved)).toBeUndefined();
  expect(recordOf(cluster)).toMatchObject({ partCount: 3, previous: { home: { group: home } } });
  await publish(cluster, publisher, 60, 60);
  await restart(cluster);
  const client = await cluster.client('node-1');
  expect(await client.count('q')).toBe(120);
  expect(await client.answer('a purge', client.session.purgeQueue('q'))).toMatchObject({
    value: { messageCount: 120 },
  });
  await publish(cluster, await cluster.client('node-0'), 0, 60);
  expect(await takeAll(cluster, 60)).toBe(60);
  await cluster.world.until('the former part ends', () => recordOf(cluster).previous === undefined);
});

/**
 * Four partitions become one while a node holds publishes to them. After `cutMs`, that node is cut off, and gets group 0 as a snapshot later. Returns
 * the time until the change is decided, and the number of messages in the queue.
 */
async function missChange(cutMs?: number): Promise<{ readonly decidedMs: number; readonly stored: number | string }> {
  const cluster = await formed(options => {
    const checkpoints = { entries: 5, idleMs: 200, trailingEntries: 1, trailingBytesMax: 0, catchUpBytesMax: 0 };
    const { replica } = options;
    return { ...options, replica: { ...replica, checkpoints: { ...replica.checkpoints, ...checkpoints } } };
  });
  const { world } = cluster;
  const leader = cluster.leaderOf()!.name;
  const [away, other] = cluster.names.filter(name => name !== leader);
  const publisher = await cluster.client(away!);
  const operator = await cluster.client(other!);
  await operator.declare('q', { arguments: table({ 'x-parts': int(4) }) });
  await world.run(500);
  void changePartitions(cluster, 1);
  const { holds } = cluster.node(away!).cluster!.nodeSession!;
  await world.until('the node holds its publishes', () => holds.size > 0);
  for (let i = 0; i < 64; i++) publisher.publish('q', `${i}`);
  const sinceMs = world.nowMs;
  if (cutMs !== undefined) {
    await world.run(cutMs);
    cluster.isolate(away!, 100);
  }
  await world.until('the change is decided', () => recordOf(cluster).partCount === 1);
  const decidedMs = world.nowMs - sinceMs;
  if (cutMs !== undefined) {
    await world.until('one part is left', () => !recordOf(cluster).siblings?.length);
    expect(holds.size).toBe(4);
    for (let i = 0; i < 30; i++) await operator.declare(`other-${i}`);
    await world.run(1_500);
    cluster.healAll();
  }
  await world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.closedReason).toBeUndefined();
  return { decidedMs, stored: await operator.count('q') };
}

it('a node that missed a change of the partitions sends what it has held', async () => {
  const { decidedMs } = await missChange();
  expect((await missChange(decidedMs - 1)).stored).toBe(64);
});

const headersWith = (name: string, value: string) => {
  const headers = table({ [name]: text(value) });
  return { headers: () => headers, properties: encodeProperties({ headers }) };
};

/**
 * Changes two partitions to four. Meanwhile the shard of a partition gets another leader, and the link of a publisher is slow, so its publishes
 * are held for a while. Each of `names` is published during the change and after it.
 */
async function changeWithNewLeader(
  cluster: ShellCluster,
  publisher: ShellClient,
  header: string,
  names: readonly string[],
): Promise<void> {
  const { world } = cluster;
  const last = cluster.leaderOf()!.name;
  const other = cluster.names.find(name => name !== publisher.node.name && name !== last)!;
  const lead = (group: GroupId, name: string): Promise<void> =>
    world.until(`${name} leads shard ${group}`, () => {
      const leader = cluster.leaderOf(group);
      leader?.cluster?.replicas.driver(group)?.raft.transferLeadership(cluster.idOf(name));
      return leader?.name === name;
    });
  const [first, second] = partitionsOf(recordOf(cluster)).map(
    ({ home }) => (home.kind === 'shard' ? home.group : undefined)!,
  );
  await lead(first!, last);
  await lead(second!, other);
  cluster.network.cut(publisher.node.name, other, 20);
  for (let i = 0; i < 40; i++) publisher.publish('q', `early-${i}`, '', headersWith(header, `early-${i}`));
  void changePartitions(cluster, 4);
  const { holds } = publisher.node.cluster!.nodeSession!;
  await world.until('the node holds its publishes', () => holds.size > 0);
  await world.run(60);
  cluster.leaderOf(first)!.cluster!.replicas.driver(first!)!.raft.transferLeadership(cluster.idOf(publisher.node.name));
  await world.run(60);
  for (const name of names) publisher.publish('q', `${name} 1`, '', headersWith(header, name));
  await world.run(60);
  cluster.network.heal(publisher.node.name, other);
  const { topology } = publisher.node.cluster!.replicas.metadata.machine;
  await world.until('there are four parts', () => topology.queue('/', 'q')!.partCount === 4, 60_000);
  for (const name of names) publisher.publish('q', `${name} 2`, '', headersWith(header, name));
  await world.until('all is confirmed', () => publisher.unanswered === 0);
}

const NAMES = Array.from({ length: 40 }, (_, i) => `name ${i}`);

/** The publisher is on a node that does not lead group 0. */
async function publisherOf(cluster: ShellCluster, queueArguments: Parameters<typeof table>[0]): Promise<ShellClient> {
  const publisher = await cluster.client(cluster.names.find(name => name !== cluster.leaderOf()!.name)!);
  await publisher.declare('q', { arguments: table({ 'x-parts': int(2), ...queueArguments }) });
  return publisher;
}

it('a new leader of a partition does not end the hold of a change: ids are stored once', async () => {
  const cluster = await formed();
  const isDeduplicated = { type: 'boolean', value: true } as const;
  const publisher = await publisherOf(cluster, {
    'x-message-deduplication': isDeduplicated,
    'x-cache-ttl': int(600_000),
  });
  await changeWithNewLeader(cluster, publisher, 'x-deduplication-header', NAMES);
  expect(await publisher.count('q')).toBe(80);
});

it('a new leader of a partition does not end the hold of a change: groups keep their order', async () => {
  const cluster = await formed();
  const publisher = await publisherOf(cluster, { 'x-group-header': text('group') });
  const consumer = await cluster.client(cluster.leaderOf()!.name);
  const done = new Set<string>();
  const wrong: string[] = [];
  consumer.onDelivery = received => {
    const { body } = received;
    if (body.endsWith(' 2') && !done.has(body.replace(/2$/, '1'))) wrong.push(body);
    cluster.world.schedule(300, () => {
      done.add(body);
      consumer.settle(received);
    });
  };
  await consumer.consume('q', 1, { window: 200 });
  await changeWithNewLeader(cluster, publisher, 'group', NAMES);
  await cluster.world.until('all have come', () => done.size === 120, 60_000);
  expect(wrong).toEqual([]);
});
