import { expect, it } from 'vitest';
import { changePartitions } from '../../../src/admin/collect/queue-places.ts';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import {
  arePartitionsChanging,
  partitionsOf,
  type QueueRecord,
  shardOf,
} from '../../../src/broker/records/topology-records.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import { groupId } from '../../../src/lib/ids.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { policySet } from '../../harness/broker/policy-commands.ts';
import { shareOf } from '../../harness/runs.ts';
import { keyOf } from './network.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt, bodiesIn } from './task-controllers.ts';

const sorted = (bodies: readonly string[]): string[] => bodies.toSorted((a, b) => Number(a) - Number(b));
const ascending = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);

/** With two shards for each node. */
const formed = (): Promise<ShellCluster> =>
  ShellCluster.formed({
    change: options => ({ ...options, metadata: { ...options.metadata, shardsPerNode: 2 } }),
  });

function recordOf(cluster: ShellCluster, name = 'q'): QueueRecord {
  return cluster.leaderOf()!.cluster!.replicas.metadata.machine.topology.queue('/', name)!;
}

/** Changes the number of partitions, and waits until that is done. */
async function change(cluster: ShellCluster, count: number, isWaiting = true): Promise<void> {
  const { members } = cluster.node('node-1').cluster!;
  const { topology } = cluster.node('node-1').cluster!.replicas.metadata.machine;
  const asked = members.partitionChanges.change(topology.queue('/', 'q')!, count);
  expect(await cluster.world.answer('the request is taken', asked)).toMatchObject({ ok: true });
  if (!isWaiting) return;
  await cluster.world.until(`there are ${count} parts`, () => !arePartitionsChanging(recordOf(cluster)));
  // All nodes hear of it.
  await cluster.world.run(100);
}

const grouped = (group: string) => {
  const headers = table({ group: text(group) });
  return { headers: () => headers, properties: encodeProperties({ headers }) };
};

async function publish(cluster: ShellCluster, publisher: ShellClient, first: number, count: number): Promise<void> {
  for (let i = first; i < first + count; i++) publisher.publish('q', `${i}`);
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
}

function lengths(cluster: ShellCluster): number[] {
  return partitionsOf(recordOf(cluster)).map(({ id, home }) => {
    const group = home.kind === 'shard' ? home.group : undefined;
    return cluster.leaderOf(group)!.cluster!.replicas.shard(group!)!.machine.queueCounts(id)?.ready ?? 0;
  });
}

it('a queue in use gets partitions, more partitions, and fewer again', async () => {
  const cluster = await formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  await publish(cluster, publisher, 0, 10);
  await change(cluster, 3);
  await publish(cluster, publisher, 10, 96);
  expect(lengths(cluster)).toEqual([42, 32, 32]);
  await change(cluster, 5);
  await publish(cluster, publisher, 106, 80);
  expect(lengths(cluster)).toEqual([58, 48, 48, 16, 16]);
  expect(await publisher.count('q')).toBe(186);
  await change(cluster, 2, false);
  await cluster.world.run(2_000);
  await publish(cluster, publisher, 186, 14);
  const consumer = await cluster.client('node-2');
  await consumer.consume('q', 1);
  await cluster.world.until('all have come', () => consumer.received.length === 200);
  for (const received of consumer.received) consumer.settle(received);
  await cluster.world.until('two parts are left', () => !arePartitionsChanging(recordOf(cluster)));
  expect(partitionsOf(recordOf(cluster)).length).toBe(2);
  expect(sorted(consumer.bodies)).toEqual(ascending(200));
  expect(await publisher.declare('q')).toMatchObject({ ok: true });
});

it.each(shareOf([5, 0, 1, 200]))(
  'a consumer with a prefetch of %i follows the partitions, and gets each message once',
  async window => {
    const cluster = await formed();
    const publisher = await cluster.client('node-0');
    await publisher.declare('q');
    const consumer = await cluster.client('node-1');
    let held = 0;
    consumer.onDelivery = received => {
      held++;
      if (window > 0) expect(held).toBeLessThanOrEqual(window);
      cluster.world.schedule(3, () => {
        held--;
        consumer.settle(received);
      });
    };
    await consumer.consume('q', 1, { window });
    let published = 0;
    const next = (): void => {
      if (published >= 1_000) return;
      for (let i = 0; i < 5; i++) publisher.publish('q', `${published++}`);
      cluster.world.schedule(20, next);
    };
    next();
    for (const count of [3, 6, 2, 4, 1]) await change(cluster, count);
    await cluster.world.until(
      'all have come',
      () => published === 1_000 && new Set(consumer.bodies).size === 1_000,
      60_000,
    );
    await cluster.world.run(500);
    expect(consumer.received.length).toBe(1_000);
    expect(consumer.cancelledHandles).toEqual([]);
    expect(await publisher.count('q')).toBe(0);
  },
);

it('a change that is asked for while partitions leave is not lost', async () => {
  const cluster = await formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: table({ 'x-parts': int(5) }) });
  for (let delayMs = 0; delayMs < 40; delayMs++) {
    await change(cluster, 2, false);
    await cluster.world.until('two parts are used', () => recordOf(cluster).partCount === 2);
    await cluster.world.run(delayMs);
    await change(cluster, 5);
    expect(recordOf(cluster).partCount, `after ${delayMs} ms`).toBe(5);
  }
});

it('a change that has waited for silent nodes is tried again within 40 seconds', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5 });
  const leader = cluster.leaderOf()!;
  const client = await cluster.client(leader.name);
  await client.declare('q');
  void leader.cluster!.members.partitionChanges.change(recordOf(cluster), 3);
  await cluster.world.until('publishes are held', () => recordOf(cluster).partsChange?.isHeld === true);
  // The hold waits for the routing lease of the first node, and the release for that of the second.
  for (const name of cluster.names.filter(name => name !== leader.name).slice(0, 2)) {
    cluster.isolate(name, 1_500);
    await cluster.world.run(1_500);
  }
  await cluster.world.run(2_000);
  cluster.healAll();
  await cluster.world.run(30_000);
  // Another leader would not know of the attempt.
  expect(cluster.leaderOf()).toBe(leader);
  expect(recordOf(cluster)).toMatchObject({ partCount: 1, partsChange: { isHeld: false } });
  await cluster.world.until('there are three parts', () => recordOf(cluster).partCount === 3, 11_000);
});

it('publishes go on if a new partition loses its majority while the leader of group 0 hands over to it', async () => {
  const cluster = await ShellCluster.formed({ nodes: 5 });
  await cluster.world.run(3_000);
  const leader = cluster.leaderOf()!;
  const client = await cluster.client(leader.name);
  await client.declare('q');
  expect(cluster.leaderOf(cluster.homeOf('q'))).toBe(leader);
  void leader.cluster!.members.partitionChanges.change(recordOf(cluster), 5);
  await cluster.world.until('publishes are held', () => recordOf(cluster).partsChange?.isHeld === true);
  const { shards, members } = leader.cluster!.replicas.metadata.machine;
  const nodesOf = (partition: QueueRecord): string[] =>
    shards
      .list()
      .find(({ group }) => group === shardOf(partition))!
      .replicas.map(id => members.get(id)!.name);
  const spare = cluster.names.filter(name => !nodesOf(recordOf(cluster)).includes(name));
  const target = partitionsOf(recordOf(cluster)).find(partition =>
    spare.every(name => nodesOf(partition).includes(name)),
  )!;
  const { sendBuffer } = client.gateway.client(target.home)!;
  const before = sendBuffer.lastSequence;
  await cluster.world.until('the hand-over has begun', () => sendBuffer.lastSequence > before);
  for (const name of spare) cluster.isolate(name, 1_500);
  await publish(cluster, client, 0, 10);
  expect(recordOf(cluster).partCount).toBe(1);
  cluster.healAll();
  await cluster.world.until('there are five parts', () => recordOf(cluster).partCount === 5);
  await publish(cluster, client, 10, 10);
  expect(await client.count('q')).toBe(20);
});

it('a client subscribes while partitions come and leave', async () => {
  const cluster = await formed();
  const client = await cluster.client('node-2');
  await client.declare('q', { arguments: table({ 'x-parts': int(5) }) });
  let handle = 0;
  for (const count of [1, 5, 2, 4, 1, 3, 1]) {
    await change(cluster, count, false);
    while (arePartitionsChanging(recordOf(cluster))) {
      expect(await client.consume('q', ++handle, { window: 10 })).toMatchObject({ ok: true });
      await client.answer('it is cancelled', client.session.cancel(handle));
    }
  }
  expect(client.cancelledHandles).toEqual([]);
});

it('the messages of a group keep their order while the number of partitions changes', async () => {
  const cluster = await formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: table({ 'x-group-header': text('group') }) });
  const last = new Map<string, number>();
  const wrong: string[] = [];
  let count = 0;
  for (const name of cluster.names) {
    const consumer = await cluster.client(name);
    consumer.onDelivery = received => {
      const [group, number] = received.body.split(' ') as [string, string];
      if (Number(number) !== (last.get(group) ?? -1) + 1) wrong.push(received.body);
      last.set(group, Number(number));
      count++;
      cluster.world.schedule(30, () => consumer.settle(received));
    };
    await consumer.consume('q', 1, { window: 4 });
  }
  let published = 0;
  const next = (): void => {
    if (published >= 2_000) return;
    for (let i = 0; i < 10; i++, published++)
      publisher.publish('q', `${published % 40} ${Math.floor(published / 40)}`, '', grouped(`${published % 40}`));
    cluster.world.schedule(20, next);
  };
  next();
  for (const partitions of [2, 5, 3, 6, 1]) await change(cluster, partitions);
  await cluster.world.until('all have come', () => count === 2_000, 120_000);
  expect(wrong).toEqual([]);
  expect(publisher.rejectedNumbers.size).toBe(0);
});

it('a queue that has had partitions becomes an ordinary one: it keeps a history, and moves with its consumers', async () => {
  const cluster = await formed();
  const { world } = cluster;
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: table({ 'x-parts': int(5), 'x-group-header': text('group') }) });
  const consumer = await cluster.client('node-2');
  consumer.onDelivery = received => world.schedule(5, () => consumer.settle(received));
  await consumer.consume('q', 1, { window: 20 });
  let published = 0;
  const publishMore = async (): Promise<void> => {
    for (let i = 0; i < 100; i++) publisher.publish('q', `${published++}`, '', grouped(`${i % 20}`));
    await world.until('all is confirmed', () => publisher.unanswered === 0);
  };
  for (const count of [1, 3, 1]) {
    await publishMore();
    await change(cluster, count);
  }
  expect(recordOf(cluster)).not.toHaveProperty('siblings');
  expect(recordOf(cluster).arguments.has('x-parts')).toBe(false);
  const set = policySet('p', { 'history-max-age': '1h' });
  await publishMore();
  const { members, self } = cluster.leaderOf(cluster.homeOf('q'))!.cluster!;
  const to = groupId((cluster.homeOf('q') % 6) + 1);
  const moved = members.queueMoves.move({ queue: recordOf(cluster).id, to }, self);
  expect(await world.answer('the queue moves', moved)).toBeUndefined();
  await publishMore();
  await world.until('all have come', () => consumer.received.length === published, 60_000);
  expect(new Set(consumer.bodies).size).toBe(published);
  await publisher.answer('the policy is set', publisher.gateway.changeParameter(set));
  await publishMore();
  await world.until(
    'the history has them',
    () => publisher.gateway.settings.historyOf(recordOf(cluster)) !== undefined,
  );
  await change(cluster, 1);
  expect(publisher.rejectedNumbers.size).toBe(0);
});

it('a policy sets the number of partitions, also of queues that are declared later', async () => {
  const cluster = await formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  await client.declare('urgent', { arguments: table({ 'x-max-priority': int(3) }) });
  const set = policySet('many', { parts: 3 }, { pattern: '' });
  expect(await cluster.world.answer('the policy is set', client.gateway.changeParameter(set))).toEqual({ ok: true });
  await cluster.world.until('the queue has three parts', () => recordOf(cluster).partCount === 3);
  await client.declare('later', { arguments: table({ 'x-parts': int(2) }) });
  await cluster.world.until('the new queue, too', () => recordOf(cluster, 'later').partCount === 3);
  await cluster.world.run(1_000);
  expect(recordOf(cluster, 'urgent').siblings).toBeUndefined();
});

it('a queue gets no partitions while it has settings that its partitions could not share', async () => {
  const cluster = await formed();
  const { world } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  const { gateway, node } = client;
  const { members } = node.cluster!;
  const divide = () => world.answer('asked', changePartitions(members.partitionChanges, gateway, recordOf(cluster), 3));
  const refusal = (reason: string) => ({ error: { code: 'invalid', text: expect.stringContaining(reason) } });
  const setPolicy = (definition: Parameters<typeof policySet>[1]) =>
    world.answer('the policy is set', gateway.changeParameter(policySet('p', definition)));
  for (const [key, value, reason] of [
    ['history-max-age', '1h', 'history'],
    ['track', '1h', 'tracking'],
    ['rate-limit', 5, 'rate limit'],
  ] as const) {
    await setPolicy({ [key]: value });
    expect(await divide()).toMatchObject(refusal(`a queue with x-parts has no ${reason}`));
    await setPolicy({ [key]: value, parts: 3 });
    await world.run(500);
    expect(recordOf(cluster).arguments.size, key).toBe(0);
  }
  await setPolicy({ 'max-length': 1_000 });
  await client.answer('a rate is set', client.session.orderQueue('q', order('rate', 5)));
  expect(await divide()).toMatchObject(refusal('an operator has set its rate'));
  // A policy has partitions wait for the end of the rate.
  await setPolicy({ parts: 3 });
  await world.run(1_000);
  expect(recordOf(cluster).partCount).toBe(1);
  expect(await client.answer('the rate ends', client.session.orderQueue('q', order('rate', undefined)))).toMatchObject({
    ok: true,
  });
  await world.until('the queue has three parts', () => recordOf(cluster).partCount === 3);
});

it.each([
  ['x-max-length', 4],
  ['x-max-length-bytes', 4_400],
])(
  'a queue gets no further partitions while delayed messages fill it above its new share of %s',
  async (name, limit) => {
    const cluster = await formed();
    const client = await cluster.client('node-0');
    await client.declare('q', { arguments: table({ [name]: int(limit) }) });
    const laterMs = BigInt(Math.round(client.node.clock.wallMs()) + 3_600_000);
    const headers = table({ 'x-opt-delivery-time': { type: 'int64', value: laterMs } });
    const delayed = { headers: () => headers, properties: encodeProperties({ headers }) };
    for (let i = 0; i < 4; i++) client.publish('q', `${i}`.repeat(1_000), '', i < 2 ? {} : delayed);
    await cluster.world.until('all is confirmed', () => client.unanswered === 0);
    expect(lengths(cluster)).toEqual([2]);
    await change(cluster, 2, false);
    await cluster.world.run(2_000);
    // A smaller share would drop the ready messages first.
    expect(lengths(cluster)).toEqual([2, 0]);
    expect(recordOf(cluster).partCount).toBe(1);
    await client.answer('the queue is purged', client.session.purgeQueue('q'));
    await cluster.world.until('the queue has two parts', () => recordOf(cluster).partCount === 2);
  },
);

it('a repeated id or mark is known, whichever partition it comes to', async () => {
  const cluster = await formed();
  const clients = await Promise.all(cluster.names.map(node => cluster.client(node)));
  const known = { 'x-message-deduplication': { type: 'boolean', value: true }, 'x-cache-ttl': int(60_000) } as const;
  await clients[0]!.declare('q', { arguments: table({ ...known, 'x-parts': int(2) }) });
  await clients[0]!.declare('marked', { arguments: table({ 'x-parts': int(2) }) });
  const repeat = async (): Promise<void> => {
    for (const client of clients) {
      for (let i = 1; i <= 60; i++) {
        const headers = table({ 'x-deduplication-header': text(`${i}`) });
        client.publish('q', `${i}`, '', { headers: () => headers, properties: encodeProperties({ headers }) });
        client.publish('marked', `${i}`, '', { producerSequence: { publisher: [i, 7], number: 1, settledTo: 0 } });
      }
      await cluster.world.until('all is confirmed', () => client.unanswered === 0);
    }
  };
  await repeat();
  for (const count of [5, 3, 6]) {
    await change(cluster, count, false);
    const { members, replicas } = cluster.node('node-1').cluster!;
    const marked = replicas.metadata.machine.topology.queue('/', 'marked')!;
    await cluster.world.answer('taken', members.partitionChanges.change(marked, count));
    await cluster.world.until('both have changed', () =>
      ['q', 'marked'].every(name => recordOf(cluster, name).partCount === count),
    );
    await repeat();
    expect([await clients[0]!.count('q'), await clients[0]!.count('marked')]).toEqual([60, 60]);
  }
});

it.each([1, 2, 5])(
  'a backup has all ids of a queue that changes from 3 to %i partitions while they are read',
  async count => {
    const cluster = await formed();
    const client = await cluster.client('node-0');
    const known = { 'x-message-deduplication': { type: 'boolean', value: true }, 'x-cache-ttl': int(600_000) } as const;
    await client.declare('q', { arguments: table({ ...known, 'x-parts': int(3) }) });
    await client.declare('restored', { arguments: table(known) });
    const publishTo = async (queue: string, messages: number): Promise<string[]> => {
      for (const id of ascending(messages)) {
        const headers = table({ 'x-deduplication-header': text(id) });
        client.publish(queue, id, '', { headers: () => headers, properties: encodeProperties({ headers }) });
      }
      await cluster.world.until('all is confirmed', () => client.unanswered === 0);
      return bodiesIn(cluster, queue);
    };
    expect(await publishTo('q', 30)).toHaveLength(30);
    const { clock } = cluster.node('node-0');
    const [ask] = cluster.names.map(name => askAt(cluster, name));
    const stored = new StoredMessages({ queries: { ask } as never, gateway: client.gateway, clock });
    const placeOf = (queue: string) => ({ vhost: '/', queue, exchange: undefined });
    const pages = stored.readIds(placeOf('q'));
    for (let read = 1; ; read++) {
      const page = await client.answer('a page', pages.next());
      if (page.done) break;
      const ids = page.value.ok ? page.value.value : expect.fail(page.value.error.code);
      await client.answer('it is restored', stored.storer().storeIds(placeOf('restored'), ids));
      if (read === 2) await change(cluster, count);
    }
    expect(await publishTo('restored', 31)).toEqual(['30']);
  },
);

it.each(['gets parts', 'moves'])('a queue can be deleted at any moment while it %s', async how => {
  const cluster = await formed();
  for (const step of shareOf([...Array(150).keys()])) {
    const name = cluster.names[step % 3]!;
    const client = await cluster.client(name);
    await client.declare('q');
    await publish(cluster, client, 0, 1);
    const { id } = recordOf(cluster);
    if (how === 'moves') {
      void cluster.node(name).cluster!.members.queueMoves.relocate(id);
    } else {
      await change(cluster, 3, false);
      await cluster.world.until('publishes are held', () => recordOf(cluster).partsChange!.isHeld);
    }
    const ids = partitionsOf(recordOf(cluster)).map(partition => partition.id);
    await cluster.world.run(step * (how === 'moves' ? 2 : 0.01));
    const deleting = client.session.deleteQueue({ name: 'q', ifEmpty: false, ifUnused: false });
    expect(await client.answer('it is deleted', deleting)).toMatchObject({ ok: true });
    const shards = cluster.running().flatMap(node => [...node.cluster!.replicas.shards()]);
    await cluster.world.until(`no shard has it in step ${step}`, () =>
      shards.every(({ machine }) => ids.every(partition => machine.queueCounts(partition) === undefined)),
    );
    await client.answer('it ends', client.session.close());
  }
  expect(cluster.running()).toHaveLength(3);
});

it('leaves no partition behind that reaches its shard after the queue was deleted', async () => {
  const cluster = await formed();
  const { world, network } = cluster;
  const client = await cluster.client('node-0');
  await client.declare('q');
  await (await cluster.client('node-1')).consume('q', 1);
  network.slowLinks.set(keyOf('node-1', 'node-2'), 300);
  // The deletion begins before its node knows the new partitions.
  void cluster.node('node-0').cluster!.members.partitionChanges.change(recordOf(cluster), 6);
  const deleted = client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false });
  expect(await world.answer('the deletion', deleted)).toMatchObject({ ok: true });
  await world.run(3_000);
  const shards = cluster.running().flatMap(node => [...node.cluster!.replicas.shards()]);
  expect(shards.flatMap(({ machine }) => [...machine.queueIds()])).toEqual([]);
});
