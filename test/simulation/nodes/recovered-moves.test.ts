import { expect, it } from 'vitest';
import { changePartitions } from '../../../src/admin/collect/queue-places.ts';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { isInFormerShard, shardOf } from '../../../src/broker/records/topology-records.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { epochOf } from '../../../src/raft/epochs.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { withShortTimes } from './lost-shards.ts';
import { Operator, SITE, untilFollowed } from './operator.ts';
import { type Received, ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

const GROUPED = { 'x-group-header': text('group') };
const FAILING = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('failed') };

const withOneReplica = (options: ClusterOptions): ClusterOptions => ({
  ...options,
  metadata: { ...options.metadata, replicasPerShard: 1 },
});

/** The queue `q` is in the shard that fails. The client's node has no replica of that shard, and leads the shard `other`. */
async function started(settings: Record<string, FieldValue>, nodes: 3 | 5 = 3) {
  const cluster = await ShellCluster.formed({ nodes, change: nodes === 3 ? withOneReplica : withShortTimes });
  const { world } = cluster;
  await (await cluster.client('node-0')).declare('q', { arguments: table(settings) });
  const shard = cluster.homeOf('q');
  const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
  const holders = shards.get(shard)!.replicas.map(id => members.get(id)!.name);
  const spared = cluster.names.filter(name => !holders.includes(name));
  const other = shards.groups.find(group => spared.every(name => cluster.node(name).cluster!.replicas.shard(group)));
  const to = other ?? shards.groups.find(group => cluster.leaderOf(group)!.name === spared[0])!;
  const scene = {
    cluster,
    holders,
    client: await cluster.client(spared[0]!),
    record: (name = 'q') => scene.client.gateway.topology.queue('/', name)!,
    async move(name: string, group = to): Promise<void> {
      const { members, self } = cluster.leaderOf(cluster.homeOf(name))!.cluster!;
      const moved = members.queueMoves.move({ queue: scene.record(name).id, to: group }, self);
      expect(await world.answer('a move', moved)).toBeUndefined();
    },
    async publish(body: string, group = 'one'): Promise<void> {
      const { client } = scene;
      await world.until('the client may publish', () => client.connection.mayPublish);
      const headers = table({ group: text(group) });
      const more = { headers: () => headers, properties: encodeProperties({ headers }) };
      const number = client.publish('q', body, '', more) as number;
      await world.until(`${body} is confirmed`, () => client.confirmedNumbers.has(number));
    },
    async consume(queue: string, count: number): Promise<string[]> {
      const { client } = scene;
      client.onDelivery = received => client.settle(received);
      expect(await client.consume(queue, 1)).toMatchObject({ ok: true });
      await world.until('the messages have come', () => client.received.length >= count, 5_000);
      return client.bodies;
    },
    async recoverShard(): Promise<void> {
      const { lostShards } = scene.client.node.cluster!.members;
      const recovered = await world.answer('the command', lostShards.recover({ shard, acceptsLoss: true }));
      expect(recovered).toMatchObject({ ok: true });
      await world.run(1_500);
    },
    /** The first of three replicas falls behind. */
    async stopSurvivor(): Promise<void> {
      await world.run(500);
      cluster.kill(holders[0]!);
      await world.run(3_000);
    },
    /** The shard continues from that replica. */
    async loseOthers(): Promise<void> {
      await world.run(500);
      for (const name of holders.slice(1)) cluster.kill(name);
      cluster.start(holders[0]!);
      await world.run(12_000);
      scene.client = await cluster.client(spared[0]!);
      await scene.recoverShard();
    },
    /** The only replica is lost, and the shard starts empty. */
    async loseShard(): Promise<void> {
      cluster.kill(holders[0]!);
      cluster.replaceDisk(holders[0]!);
      const node = cluster.start(holders[0]!);
      await world.until('it is a member again', () => node.cluster?.nodeSession !== undefined);
      await world.run(1_000);
      await scene.recoverShard();
    },
    /** The cluster continues from the disk of the client's node, which lacks the shard. */
    async recoverCluster(): Promise<void> {
      await world.run(500);
      for (const name of cluster.names) cluster.kill(name);
      await cluster.recover(spared[0]!);
      cluster.start(spared[0]!);
      await cluster.allReady();
      await world.run(1_500);
      scene.client = await cluster.client(spared[0]!);
    },
  };
  return scene;
}

it.each(['loseShard', 'recoverCluster'] as const)(
  'a moved queue works after its former shard has started empty: %s',
  async failure => {
    const scene = await started(GROUPED);
    await scene.publish('lost');
    await scene.move('q');
    await scene[failure]();
    await scene.publish('new');
    expect(await scene.client.count('q')).toBe(1);
    expect(await scene.consume('q', 1)).toEqual(['new']);
    expect(scene.record().previous).toBeUndefined();
  },
);

it.each(['before', 'after'] as const)(
  'a moved queue delivers all messages if its former shard continues from a replica that stopped %s the move',
  async time => {
    const scene = await started(GROUPED, 5);
    await scene.publish('old');
    if (time === 'after') await scene.move('q');
    await scene.stopSurvivor();
    if (time === 'before') await scene.move('q');
    // The new shard gets a report from an entry that the survivor does not reach again.
    for (let i = 0; i < 100; i++) await scene.client.count('q');
    expect(await scene.client.get('q')).toMatchObject({ body: 'old' });
    await scene.loseOthers();
    await scene.publish('new');
    expect(await scene.consume('q', 2)).toEqual(['old', 'new']);
  },
);

it('a moved queue does not expire in a former shard that has lost the move', async () => {
  const scene = await started({ 'x-expires': int(25_000) }, 5);
  await scene.client.count('q');
  await scene.stopSurvivor();
  await scene.move('q');
  await scene.loseOthers();
  await scene.publish('new');
  await scene.client.consume('q', 1);
  await scene.cluster.world.run(26_000);
  expect(await scene.client.count('q')).toBe(0);
});

it('a queue can move from a recovered shard, and be deleted with the messages that it has left there', async () => {
  const scene = await started({});
  await scene.loseShard();
  await scene.publish('left');
  await scene.move('q');
  const { client } = scene;
  const deleted = client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false });
  expect(await client.answer('the deletion', deleted)).toMatchObject({ ok: true });
  expect(await client.count('q')).toBe('no-queue');
});

it('groups that got another partition go on after the shard of their former one has started empty', async () => {
  const scene = await started(GROUPED);
  const { cluster, client } = scene;
  for (let i = 0; i < 50; i++) await scene.publish('lost', `${i % 10}`);
  const changed = changePartitions(client.node.cluster!.members.partitionChanges, client.gateway, scene.record(), 2);
  expect(await cluster.world.answer('the change', changed)).toMatchObject({ ok: true });
  await scene.loseShard();
  for (let i = 0; i < 10; i++) await scene.publish('new', `${i}`);
  expect(await scene.consume('q', 10)).toEqual(Array(10).fill('new'));
});

it('new dead letters are not taken for repeats after the cluster has continued from one disk', async () => {
  const scene = await started(FAILING);
  await scene.client.declare('failed');
  await scene.move('failed');
  const reject = async (body: string): Promise<void> => {
    await scene.publish(body);
    scene.client.settle((await scene.client.get('q')) as Received, 'discard');
  };
  await reject('before');
  await scene.recoverCluster();
  await reject('after');
  expect(await scene.consume('failed', 2)).toEqual(['before', 'after']);
});

it('a standby follows a recovered shard, and takes over with its new messages', async () => {
  const scene = await started({});
  const { cluster } = scene;
  cluster.follow(SITE);
  for (let i = 0; i < 10; i++) await scene.publish('lost');
  await untilFollowed(cluster);
  await scene.loseShard();
  await scene.publish('new');
  await untilFollowed(cluster);
  const switched = new Operator(cluster).planned(scene.client.node.name);
  expect(await cluster.world.answer('the switchover', switched)).toMatchObject({ ok: true });
  await cluster.world.until('the standby serves', () => cluster.node(SITE).isReady);
  scene.client = await cluster.client(SITE);
  expect(await scene.consume('q', 1)).toEqual(['new']);
});

it('a queue that has expired in a former shard that had lost the move can return there', async () => {
  const scene = await started({ 'x-expires': int(25_000) }, 5);
  const former = scene.cluster.homeOf('q');
  await scene.client.count('q');
  await scene.stopSurvivor();
  await scene.move('q');
  await scene.loseOthers();
  for (let i = 0; i < 3; i++) {
    await scene.client.count('q');
    await scene.cluster.world.run(9_000);
  }
  await scene.publish('before');
  await scene.move('q', former);
  await scene.cluster.world.run(2_000);
  expect(await scene.client.count('q')).toBe(1);
  await scene.publish('after');
  expect(await scene.consume('q', 2)).toEqual(['before', 'after']);
});

it('a backup has all messages of a moved queue whose new shard has started empty', async () => {
  const scene = await started({});
  const { cluster, client } = scene;
  const shard = cluster.homeOf('q');
  await scene.move('q');
  for (let i = 0; i < 5; i++) await scene.publish('old');
  await scene.move('q', shard);
  await scene.loseShard();
  for (let i = 0; i < 8; i++) await scene.publish('new');
  const ask = cluster.names.map(name => askAt(cluster, name))[cluster.names.indexOf(client.node.name)]!;
  const stored = new StoredMessages({ queries: { ask } as never, gateway: client.gateway, clock: client.node.clock });
  const bodies: string[] = [];
  const backUp = async (): Promise<void> => {
    for await (const page of stored.read({ vhost: '/', queue: 'q', exchange: undefined }))
      for (const { block } of page.ok ? page.value : []) bodies.push(utf8Decode(decodeMessageBlock(block).body));
  };
  await client.answer('the backup', backUp());
  expect(bodies).toEqual([...Array(5).fill('old'), ...Array(8).fill('new')]);
});

it('a moved queue works, but stays in its shard, after its former shard has lost the last dead letters', async () => {
  const scene = await started(FAILING);
  const { cluster, client } = scene;
  await scene.publish('lost');
  await scene.move('q');
  client.settle((await client.get('q')) as Received, 'discard');
  await cluster.world.until('only the dead letter is left', () => scene.record().leftLetters === true, 5_000);
  await scene.loseShard();
  const { members } = client.node.cluster!;
  expect(await client.answer('a move', members.queueMoves.relocate(scene.record().id))).toBe('letters');
  await scene.publish('new');
  expect(await client.get('q')).toMatchObject({ body: 'new' });
});

it('a shard that has lost a move ends its partition when the dead letters have arrived', async () => {
  const scene = await started(FAILING, 5);
  await scene.publish('old');
  await scene.stopSurvivor();
  await scene.move('q');
  await scene.loseOthers();
  scene.client.settle((await scene.client.get('q')) as Received, 'discard');
  await scene.cluster.world.run(1_500);
  await scene.client.declare('failed');
  expect(await scene.consume('failed', 1)).toEqual(['old']);
  await scene.cluster.world.until('the partition has ended', () => !isInFormerShard(scene.record()), 5_000);
});

it('a recovered shard orders its first list of groups like the later ones', async () => {
  const scene = await started(GROUPED);
  const { cluster, client } = scene;
  await scene.loseShard();
  for (let i = 0; i < 10; i++) await scene.publish('old', `${i}`);
  const changed = changePartitions(client.node.cluster!.members.partitionChanges, client.gateway, scene.record(), 2);
  expect(await cluster.world.answer('the change', changed)).toMatchObject({ ok: true });
  const group = shardOf(scene.record().siblings![0]!)!;
  const holders = [...cluster.leaderOf(group)!.cluster!.replicas.shard(group)!.machine.parts.holders()];
  // Otherwise, the list of a replaced leader from before the change would count as newer, and release groups.
  expect(holders.map(({ held }) => epochOf(held.entry))).toEqual([1]);
});

it('each recovery of a whole cluster begins an epoch, also on a standby', async () => {
  const scene = await started({});
  const { cluster } = scene;
  cluster.follow(SITE);
  await scene.publish('old');
  await untilFollowed(cluster);
  for (const name of [...cluster.names, SITE]) cluster.kill(name);
  await cluster.recover(SITE);
  await cluster.recover(SITE);
  const node = cluster.start(SITE);
  await cluster.world.until('the standby serves', () => node.isReady);
  scene.client = await cluster.client(SITE);
  await scene.publish('new');
  expect(await scene.consume('q', 2)).toEqual(['old', 'new']);
  const { replicas } = node.cluster!;
  for (const { group, leaderRole } of replicas.shards())
    expect([leaderRole.epoch, replicas.metadata.machine.shards.epochOf(group)]).toEqual([2, 2]);
});
