import { expect, it } from 'vitest';
import { ask } from '../../../src/broker/gateway/ask-home.ts';
import type { QueuePosition } from '../../../src/broker/operators/queued-message.ts';
import { partitionsOf } from '../../../src/broker/records/topology-records.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';
import { shareOf } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

const THREE = table({ 'x-parts': int(3) });

const ascending = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);
const sorted = (bodies: readonly string[]): string[] => bodies.toSorted((a, b) => Number(a) - Number(b));

async function publish(cluster: ShellCluster, publisher: ShellClient, first: number, count: number): Promise<void> {
  for (let i = first; i < first + count; i++) publisher.publish('q', `${i}`);
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
}

/** The number of messages in each partition. */
function lengths(cluster: ShellCluster): number[] {
  const { topology } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
  return partitionsOf(topology.queue('/', 'q')!).map(({ id, home }) => {
    const group = home.kind === 'shard' ? home.group : undefined;
    return cluster.leaderOf(group)!.cluster!.replicas.shard(group!)!.machine.queueCounts(id)?.ready ?? 0;
  });
}

it('a queue with partitions spreads its messages over shards, and clients see one queue', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  expect(await client.declare('q', { arguments: THREE })).toMatchObject({ ok: true });
  await publish(cluster, client, 0, 96);
  expect(lengths(cluster)).toEqual([32, 32, 32]);
  expect(await client.count('q')).toBe(96);
  const got = new Set<string>();
  for (let i = 0; i < 5; i++) got.add(((await client.get('q', true)) as { body: string }).body);
  expect([got.size, await client.count('q')]).toEqual([5, 91]);
  expect(await client.answer('a purge', client.session.purgeQueue('q'))).toMatchObject({ value: { messageCount: 91 } });
  expect(await client.get('q')).toBe('empty');
  expect(await client.declare('q', { arguments: THREE })).toMatchObject({ value: { messageCount: 0 } });
  // The number of partitions may have changed since the declaration.
  expect(await client.declare('q')).toMatchObject({ ok: true });
});

it('operators see all messages of a quorum queue with partitions, whatever their priorities', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: new Map([...THREE, ['x-queue-type', text('quorum')]]) });
  await publish(cluster, client, 0, 700);
  for (const priority of [0, 9]) client.publish('q', 'other', '', { properties: encodeProperties({ priority }) });
  await cluster.world.until('all is confirmed', () => client.unanswered === 0);
  const [ask] = cluster.names.map(name => askAt(cluster, name));
  const queue = client.gateway.topology.queue('/', 'q')!;
  const places = new Set<string>();
  let from: QueuePosition | undefined;
  do {
    const request = { from, countMax: 200, skip: 0, bytesMax: 1_000 };
    const page = await client.answer('a page', ask!('messages', queue, request));
    for (const { priority, position } of page!.rows) places.add(`${priority} ${position}`);
    from = page!.next;
  } while (from !== undefined);
  expect(places.size).toBe(702);
});

it('a consumer takes from all partitions, which share its prefetch', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: THREE });
  const consumer = await cluster.client('node-1');
  expect(await consumer.consume('q', 1, { window: 4 })).toMatchObject({ ok: true });
  await publish(cluster, publisher, 0, 60);
  await cluster.world.run(1_000);
  expect(consumer.received.map(({ number }) => number)).toEqual([1, 2, 3, 4]);
  // Another consumer gets the others at once.
  const second = await cluster.client('node-2');
  await second.consume('q', 1, { window: 40 });
  await cluster.world.run(1_000);
  expect(second.received.length).toBe(40);
  for (const received of second.received) second.settle(received);
  await cluster.world.run(1_000);
  expect(second.received.length).toBe(56);
  consumer.settle(consumer.received[0]!, 'return');
  await cluster.world.until('it comes again', () =>
    [...second.received, ...consumer.received].some(({ redelivered }) => redelivered),
  );
  // What an ended client has not settled returns.
  await consumer.answer('it ends', consumer.session.close());
  await cluster.world.until('all have come', () => new Set(second.bodies).size === 60);
  expect(sorted([...new Set(second.bodies)])).toEqual(ascending(60));
});

it('a consumer with a prefetch of one gets messages of all partitions, one after the other', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: THREE });
  const consumer = await cluster.client('node-1');
  let held = 0;
  consumer.onDelivery = received => {
    expect(++held).toBe(1);
    cluster.world.schedule(5, () => {
      held--;
      consumer.settle(received);
    });
  };
  await consumer.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 50);
  await cluster.world.until('all have come', () => consumer.received.length === 50);
  expect(sorted(consumer.bodies)).toEqual(ascending(50));
  expect(consumer.received.every(({ redelivered }) => !redelivered)).toBe(true);
  expect(await publisher.count('q')).toBe(0);
});

it.each([false, true])(
  'a client grants credit for all partitions together (settled by the broker: %s)',
  async autoAck => {
    const cluster = await ShellCluster.formed();
    const publisher = await cluster.client('node-0');
    await publisher.declare('q', { arguments: THREE });
    const consumer = await cluster.client('node-1');
    const request = { queue: 'q', consumer: 1, tag: '', autoAck, exclusive: false, arguments: new Map() };
    const { session } = consumer;
    await consumer.answer('it consumes', session.consume({ ...request, window: undefined, isCredited: true }));
    await publish(cluster, publisher, 0, 20);
    await cluster.world.run(500);
    expect(consumer.received.length).toBe(0);
    session.setCredit(1, 7);
    await cluster.world.run(500);
    expect(consumer.received.length).toBe(7);
    if (!autoAck) for (const received of consumer.received) consumer.settle(received);
    await cluster.world.run(500);
    expect([consumer.received.length, await publisher.count('q')]).toEqual([7, 13]);
    let drained = 0;
    session.setCredit(1, 5, () => drained++);
    await cluster.world.until('the credit is used', () => drained === 1);
    expect(consumer.received.length).toBe(12);
    session.setCredit(1, 100, () => drained++);
    await cluster.world.until('the queue is empty', () => drained === 2);
    expect(consumer.received.length).toBe(20);
    await publish(cluster, publisher, 20, 5);
    await cluster.world.run(500);
    expect([consumer.received.length, await publisher.count('q')]).toEqual([20, 5]);
    session.setCredit(1, 100, () => drained++);
    await cluster.world.until('the queue is empty', () => drained === 3);
    session.setCredit(1, 100, () => drained++);
    await cluster.world.until('the queue is still empty', () => drained === 4);
    expect(sorted(consumer.bodies)).toEqual(ascending(25));
  },
);

it('the messages of a group are in one partition, and keep their order', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: new Map([...THREE, ['x-group-header', text('group')]]) });
  const consumers = await Promise.all(['node-0', 'node-1', 'node-2'].map(node => cluster.client(node)));
  const byGroup = new Map<string, number[]>();
  for (const consumer of consumers) {
    consumer.onDelivery = received => {
      const [group, number] = received.body.split(' ');
      byGroup.set(group!, [...(byGroup.get(group!) ?? []), Number(number)]);
      consumer.settle(received);
    };
    await consumer.consume('q', 1, { window: 10 });
  }
  for (let i = 0; i < 200; i++) {
    const headers = table({ group: text(`${i % 20}`) });
    const from = [publisher, consumers[1]!][Math.floor(i / 20) % 2]!;
    from.publish('q', `${i % 20} ${Math.floor(i / 20)}`, '', {
      headers: () => headers,
      properties: encodeProperties({ headers }),
    });
    await cluster.world.until('it is confirmed', () => from.unanswered === 0);
  }
  await cluster.world.until('all have come', () => [...byGroup.values()].flat().length === 200);
  for (const numbers of byGroup.values()) expect(numbers).toEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]);
});

it('a message with a known id finds the partition that knows it, from whichever node it comes', async () => {
  const cluster = await ShellCluster.formed();
  const clients = await Promise.all(['node-0', 'node-1', 'node-2'].map(node => cluster.client(node)));
  const deduplicated = table({
    'x-parts': int(3),
    'x-message-deduplication': { type: 'boolean', value: true },
    'x-cache-ttl': int(60_000),
  });
  await clients[0]!.declare('q', { arguments: deduplicated });
  for (const client of clients) {
    for (let i = 0; i < 40; i++) {
      const headers = table({ 'x-deduplication-header': text(`${i}`) });
      client.publish('q', `${i}`, '', { headers: () => headers, properties: encodeProperties({ headers }) });
    }
    await cluster.world.until('all is confirmed', () => client.unanswered === 0);
  }
  expect(await clients[0]!.count('q')).toBe(40);
  expect(Math.min(...lengths(cluster))).toBeGreaterThan(0);
});

it('a client that goes while it gets a message without acknowledging it takes none along', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: THREE });
  await publish(cluster, publisher, 0, 40);
  let got = 0;
  for (let ms = 0; ms < 40; ms++) {
    const client = await cluster.client('node-1');
    let isThere = true;
    void client.session.get({ queue: 'q', autoAck: true, consumer: 1 }).then(result => {
      if (isThere && result.ok && !result.value.empty) got++;
    });
    await cluster.world.run(ms);
    isThere = false;
    await client.answer('it ends', client.session.close());
    await cluster.world.run(50);
  }
  expect(got).toBeGreaterThan(0);
  expect(await publisher.count('q')).toBe(40 - got);
});

it('a deleted queue is deleted in all shards, and its consumers are cancelled once', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: THREE });
  await publish(cluster, client, 0, 30);
  const consumer = await cluster.client('node-1');
  await consumer.consume('q', 7, { window: 3 });
  await cluster.world.until('some have come', () => consumer.received.length === 3);
  const request = { name: 'q', ifUnused: true, ifEmpty: false };
  const used = await client.answer('an answer', client.session.deleteQueue(request));
  expect(used).toMatchObject({ error: { code: 'in-use' } });
  const ifEmpty = await client.answer('an answer', client.session.deleteQueue({ ...request, ifEmpty: true }));
  expect(ifEmpty).toMatchObject({ error: { code: 'not-implemented' } });
  const { siblings } = client.gateway.topology.queue('/', 'q')!;
  const deleted = await client.answer('an answer', client.session.deleteQueue({ ...request, ifUnused: false }));
  expect(deleted).toMatchObject({ value: { messageCount: 27 } });
  await cluster.world.until('the consumer hears of it', () => consumer.cancelledHandles.length > 0);
  await cluster.world.run(1_000);
  expect(consumer.cancelledHandles).toEqual([7]);
  for (const group of [1, 2, 3] as const) {
    const shard = cluster.leaderOf(group as never)!.cluster!.replicas.shard(group as never)!;
    expect(shardOverview(shard.machine).queues).toEqual([]);
  }
  await client.declare('q');
  expect(await client.count('q')).toBe(0);
  // The node has forgotten the partitions: it would introduce them to their shards again.
  for (const partition of siblings!) {
    const { sendBuffer } = client.gateway.client(partition.home)!;
    const before = sendBuffer.lastSequence;
    sendBuffer.introduce(partition.id, client.gateway.settings.of(partition));
    expect(sendBuffer.lastSequence).toBe(before + 1);
  }
});

it('a deletion counts the delayed messages of all partitions, also while its node has other commands', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: THREE });
  await publish(cluster, client, 0, 96);
  const due = BigInt(Math.round(client.node.clock.wallMs() + 600_000));
  const headers = table({ 'x-opt-delivery-time': { type: 'int64', value: due } });
  for (let i = 0; i < 96; i++)
    client.publish('q', 'later', '', { headers: () => headers, properties: encodeProperties({ headers }) });
  const deleted = client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: false });
  expect(await client.answer('an answer', deleted)).toMatchObject({ value: { messageCount: 192 } });
});

it('if-empty does not delete a queue that gets partitions and messages while a slow node is asked', async () => {
  const cluster = await ShellCluster.formed();
  const { world } = cluster;
  const [publisher, client] = [await cluster.client('node-0'), await cluster.client('node-1')];
  await publisher.declare('q');
  client.node.giveBackElsewhere = () => new Promise(resolve => world.schedule(900, () => resolve(true)));
  const deleted = client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty: true });
  const record = () => publisher.gateway.topology.queue('/', 'q')!;
  await world.answer('the request is taken', publisher.node.cluster!.members.partitionChanges.change(record(), 2));
  await world.until('two partitions', () => record().partCount === 2 && !record().partsChange!.isHeld);
  // The first partition is empty again, and the second one is not.
  await publish(cluster, publisher, 0, 64);
  const first = publisher.gateway.home(record().home)!;
  await world.answer('a purge', ask(first, { kind: 'purge', queue: record().id }));
  expect(await client.answer('an answer', deleted)).toMatchObject({ error: { code: 'not-implemented' } });
  expect(lengths(cluster)).toEqual([0, 32]);
});

const SEEDS = shareOf([1, 2, 3, 4]);

it.each(SEEDS)('partitions lose, duplicate and reorder nothing while nodes are lost (%i)', async seed => {
  const cluster = await ShellCluster.formed({ seed });
  const { world } = cluster;
  const random = new SeededRandom(seed).fork('messages');
  const [first, ...others] = cluster.names;
  const publisher = await cluster.client(first!);
  const dead = { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('dead') };
  const grouped = { 'x-parts': int(3), 'x-group-header': text('group') };
  await publisher.declare('q', { arguments: table({ ...grouped, ...dead }) });
  // Dead letters must find the same partition when a leader repeats them.
  await publisher.declare('dead', { arguments: THREE });
  const ended = new Set<string>();
  const deadLetters: string[] = [];
  const began = new Set<string>();
  const doubled: string[] = [];
  const reordered: string[] = [];
  const last = new Map<string, number>();
  let isOver = false;
  const consume = async (name: string): Promise<void> => {
    const consumer = await cluster.client(name);
    consumer.onDelivery = received => {
      const { body, redelivered } = received;
      const [group, number] = [body.split(' ')[0]!, Number(body.split(' ')[1])];
      if (!redelivered && began.has(body)) doubled.push(body);
      if (!redelivered && number <= (last.get(group) ?? -1)) reordered.push(body);
      if (!redelivered) last.set(group, number);
      began.add(body);
      const [end, delayMs] = [random.next(), random.integer(0, 20)];
      world.schedule(delayMs, () => {
        if (consumer.closedReason !== undefined || consumer.node.life.isOver) return;
        const how = end < 0.1 && !isOver ? 'return' : end < 0.2 ? 'discard' : 'settle';
        consumer.settle(received, how);
        if (how === 'settle') ended.add(body);
      });
    };
    await consumer.consume('q', 1, { window: random.integer(1, 80) });
  };
  const collector = await cluster.client(first!);
  collector.onDelivery = received => {
    deadLetters.push(received.body);
    ended.add(received.body);
    collector.settle(received);
  };
  await collector.consume('dead', 1);
  for (const name of cluster.names) await consume(name);
  let published = 0;
  const next = (): void => {
    for (let i = 0; i < 5 && publisher.connection.mayPublish; i++) {
      const headers = table({ group: text(`${published % 30}`) });
      const body = `${published % 30} ${Math.floor(published / 30)}`;
      publisher.publish('q', body, '', { headers: () => headers, properties: encodeProperties({ headers }) });
      published++;
    }
    if (!isOver) world.schedule(20, next);
  };
  next();
  for (let i = 0; i < 6; i++) {
    await world.run(random.integer(300, 2_000));
    const name = others[random.integer(0, others.length - 1)]!;
    cluster.kill(name);
    await world.run(random.integer(100, 3_000));
    cluster.start(name);
    await cluster.allReady();
    await consume(name);
  }
  isOver = true;
  await world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
  await world.until('all have ended', () => ended.size === published, 60_000);
  await world.run(1_000);
  expect(deadLetters.length).toBe(new Set(deadLetters).size);
  expect([await publisher.count('q'), await publisher.count('dead')]).toEqual([0, 0]);
  expect([doubled, reordered]).toEqual([[], []]);
  expect(deadLetters.length).toBeGreaterThan(20);
});
