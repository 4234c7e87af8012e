import { expect, it } from 'vitest';
import { leaderResponses } from '../../../src/admin/collect/leader-responses.ts';
import { encodeIds, rememberIds } from '../../../src/admin/rows/known-ids.ts';
import { arePartitionsChanging } from '../../../src/broker/records/topology-records.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import type { ShellNode } from './shell-node.ts';

const HOUR_MS = 3_600_000;

it("goes on with a shard's time where the last leader was, whatever the wall clocks say by then", async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  const group = cluster.homeOf('q');
  const publish = async (): Promise<void> => {
    const publisher = await cluster.client(cluster.running().at(-1)!.name);
    publisher.publish('q', 'x');
    await cluster.world.until('it is confirmed', () => publisher.unanswered === 0);
  };
  const timeMs = (): number =>
    Math.max(...cluster.running().map(({ cluster: node }) => node!.replicas.shard(group)!.machine.timeMs));
  await publish();
  const before = timeMs();
  // Everybody's wall clock is set back by an hour, and the leader changes twice.
  for (const name of cluster.names) cluster.node(name).clock.wallAheadMs = -HOUR_MS;
  const startedMs = cluster.world.nowMs;
  for (let i = 0; i < 2; i++) {
    await cluster.world.run(3_000);
    const leader = cluster.leaderOf(group)!.name;
    cluster.kill(leader);
    await cluster.world.until('another leads', () => cluster.leaderOf(group) !== undefined);
    await cluster.world.run(1_000);
    await publish();
    const elapsedMs = cluster.world.nowMs - startedMs;
    expect(timeMs() - before).toBeGreaterThan(elapsedMs * 0.85);
    expect(timeMs() - before).toBeLessThan(elapsedMs * 1.1);
    cluster.start(leader).clock.wallAheadMs = -HOUR_MS;
    await cluster.allReady();
  }
});

it.each([1, 3])('delivers reminders on time in a cluster of size %i whose clocks were ahead', async nodes => {
  const cluster = new ShellCluster({ nodes });
  const { world } = cluster;
  for (const name of cluster.names) cluster.start(name).clock.wallAheadMs = 2 * HOUR_MS;
  await cluster.allReady();
  const declarer = await cluster.client('node-0');
  await declarer.declare('q');
  await world.until('it may publish', () => declarer.connection.mayPublish);
  declarer.publish('q', 'before');
  await world.until('it is confirmed', () => declarer.unanswered === 0);
  for (const name of cluster.names) cluster.node(name).clock.wallAheadMs = 0;
  await world.run(5_000);
  for (const when of ['at once', 'after a restart']) {
    if (when === 'after a restart') {
      for (const name of cluster.names) cluster.kill(name);
      for (const name of cluster.names) cluster.start(name);
      await cluster.allReady();
    }
    for (const name of cluster.names) {
      const client = await cluster.client(name);
      const publishedMs = world.nowMs;
      const value = BigInt(Math.floor(cluster.node(name).clock.wallMs()) + 15_000);
      const headers = new Map([['x-opt-delivery-time', { type: 'int64', value } as const]]);
      const text = `${when}, through ${name}`;
      await world.until('it may publish', () => client.connection.mayPublish);
      client.publish('q', text, '', { properties: encodeProperties({ headers }), headers: () => headers });
      let arrivedMs = 0;
      client.onDelivery = received => {
        client.settle(received);
        if (received.body === text) arrivedMs = world.nowMs;
      };
      expect((await client.consume('q', 1)).ok).toBe(true);
      await world.until('the reminder comes', () => arrivedMs > 0, 60_000);
      expect(arrivedMs - publishedMs).toBeGreaterThan(14_000);
      expect(arrivedMs - publishedMs).toBeLessThan(16_000);
      await world.answer('the client leaves', client.connection.close());
    }
  }
});

/** The times of shards differ: those of the first three nodes are ahead, because clocks were wrong. That of the added node is not. */
async function withTwoTimes() {
  const cluster = new ShellCluster();
  for (const name of cluster.names) cluster.start(name).clock.wallAheadMs = 2 * HOUR_MS;
  await cluster.allReady();
  for (const name of cluster.names) cluster.node(name).clock.wallAheadMs = 0;
  const groups = () => cluster.leaderOf()!.cluster!.replicas.metadata.machine.shards.groups;
  cluster.grow('added');
  const leads = () => groups().length === 4 && cluster.leaderOf(groups().at(-1)!)?.name === 'added';
  await cluster.world.until('the node leads a new shard', leads, 60_000);
  const client = await cluster.client('added');
  client.onDelivery = received => client.settle(received);
  const publish = async (ids: readonly string[]): Promise<void> => {
    for (const id of ids) {
      const headers = table({ 'x-deduplication-header': text(id) });
      client.publish('q', id, '', { headers: () => headers, properties: encodeProperties({ headers }) });
    }
    await cluster.world.until('all is confirmed', () => client.unanswered === 0);
    await cluster.world.run(2_000);
  };
  return { cluster, client, publish, ahead: groups()[0]!, right: groups().at(-1)! };
}

const KNOWN = { 'x-message-deduplication': { type: 'boolean', value: true } as const, 'x-cache-ttl': int(HOUR_MS) };
const recordOf = ({ cluster }: ShellNode) => cluster!.replicas.metadata.machine.topology.queue('/', 'q')!;

it('a queue keeps its ids and its rate when it moves between shards with different times', async () => {
  const { cluster, client, publish, ahead, right } = await withTwoTimes();
  await client.declare('q', { arguments: table({ ...KNOWN, 'x-rate-limit': int(2) }) });
  await client.consume('q', 1);
  const ids: string[] = [];
  for (const to of [right, ahead, right]) {
    while (cluster.homeOf('q') !== to) {
      const leader = cluster.leaderOf(cluster.homeOf('q'))!;
      const { members, self } = leader.cluster!;
      await cluster.world.answer('an answer', members.queueMoves.move({ queue: recordOf(leader).id, to }, self));
      await cluster.world.run(100);
    }
    ids.push(`message ${ids.length}`);
    await publish(ids);
    expect(client.bodies).toEqual(ids);
  }
});

it('partitions of a queue know the ids of each other although their times differ', async () => {
  const { cluster, client, publish, right } = await withTwoTimes();
  await client.declare('q', { arguments: table(KNOWN) });
  expect(cluster.homeOf('q')).toBe(right);
  await client.consume('q', 1);
  const ids = Array.from({ length: 20 }, (_, i) => `message ${i}`);
  await publish(ids);
  for (const partitions of [4, 1]) {
    const { members } = client.node.cluster!;
    await cluster.world.answer('an answer', members.partitionChanges.change(recordOf(client.node), partitions));
    await cluster.world.until('the parts have changed', () => !arePartitionsChanging(recordOf(client.node)), 60_000);
    await publish(ids);
    expect([recordOf(client.node).partCount ?? 1, client.received.length]).toEqual([partitions, ids.length]);
  }
});

it('a queue gets the ids of a backup from a shard with another time', async () => {
  const { cluster, client, publish, ahead, right } = await withTwoTimes();
  await client.declare('q', { arguments: table(KNOWN) });
  expect(cluster.homeOf('q')).toBe(right);
  await publish(['message 0']);
  const read = async (): Promise<Uint8Array> => {
    const leader = cluster.leaderOf(cluster.homeOf('q'))!;
    const { leaderRole } = leader.cluster!.replicas.shard(cluster.homeOf('q'))!;
    const answers = leaderResponses(leader.cluster!, { clock: leader.clock } as never);
    const request = { ...leaderRole, queue: recordOf(leader).id, from: 0 };
    return encodeIds((await answers['known-ids'](leaderRole, request))!.ids);
  };
  let ids = await read();
  for (const node of ['node-0', 'added']) {
    await client.answer(
      'the queue is deleted',
      client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false }),
    );
    await (await cluster.client(node)).declare('q', { arguments: table(KNOWN) });
    expect(cluster.homeOf('q') === right).toBe(node === 'added');
    await cluster.world.answer('the ids', rememberIds(client.gateway, recordOf(client.node), ids));
    await publish(['message 0']);
    expect(await client.count('q')).toBe(0);
    ids = await read();
  }
  expect(ahead).not.toBe(right);
});
