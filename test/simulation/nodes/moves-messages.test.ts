import { expect, it } from 'vitest';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import type { MoveRefusal } from '../../../src/cluster/membership/refusals.ts';
import { groupId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { shardOverview } from '../../harness/queue/shard-views.ts';
import { upTo } from '../../harness/runs.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

/** Moves the queue to the next shard. */
async function move(cluster: ShellCluster, name: string): Promise<MoveRefusal | undefined> {
  const home = cluster.homeOf(name);
  const leader = cluster.leaderOf(home)!.cluster!;
  const { id } = leader.replicas.metadata.machine.topology.queue('/', name)!;
  const moving = leader.members.queueMoves.move({ queue: id, to: groupId((home % 3) + 1) }, leader.self);
  return cluster.world.answer('the queue moves', moving);
}

const recordOf = (cluster: ShellCluster, name: string) =>
  cluster.leaderOf()!.cluster!.replicas.metadata.machine.topology.queue('/', name)!;

async function publish(cluster: ShellCluster, publisher: ShellClient, first: number, count: number): Promise<void> {
  for (let i = first; i < first + count; i++) publisher.publish('q', `${i}`);
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
}

const ascending = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

it('a queue moves with its messages, which consumers get before later ones', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  await publish(cluster, publisher, 0, 500);
  const home = cluster.homeOf('q');
  expect(await move(cluster, 'q')).toBeUndefined();
  expect(cluster.homeOf('q')).not.toBe(home);
  await publish(cluster, publisher, 500, 500);
  expect(await publisher.count('q')).toBe(1_000);
  expect(await move(cluster, 'q')).toBe('parts');
  const consumer = await cluster.client('node-1');
  consumer.onDelivery = received => consumer.settle(received);
  await consumer.consume('q', 1);
  await cluster.world.until('all have come', () => consumer.received.length >= 1_000);
  expect(consumer.received.map(({ body }) => Number(body))).toEqual(ascending(1_000));
  await cluster.world.until('the queue has one part', () => recordOf(cluster, 'q').previous === undefined);
  await publish(cluster, publisher, 1_000, 10);
  await cluster.world.until('the rest has come', () => consumer.received.length >= 1_010);
  expect(await publisher.count('q')).toBe(0);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, publisher, 1_010, 10);
  await cluster.world.until('the rest has come', () => consumer.received.length >= 1_020);
  expect(consumer.received.map(({ body }) => Number(body))).toEqual(ascending(1_020));
});

it('a client gets, counts and purges the messages of both partitions', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  await publish(cluster, client, 0, 3);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, client, 3, 3);
  const session = (await cluster.client('node-2')).session;
  const got = await client.answer('a message', session.get({ queue: 'q', autoAck: true, consumer: 1 }));
  expect(got).toMatchObject({ value: { messagesLeft: 5 } });
  const bodies: unknown[] = [];
  for (let i = 0; i < 4; i++) bodies.push(((await client.get('q')) as { body: string }).body);
  expect(bodies).toEqual(['1', '2', '3', '4']);
  expect(await client.count('q')).toBe(1);
  await client.answer('it ends', client.session.close());
  client.session = client.connection.openSession(client);
  expect(await client.count('q')).toBe(5);
  const remove = (ifEmpty: boolean) =>
    client.answer('an answer', client.session.deleteQueue({ name: 'q', ifUnused: false, ifEmpty }));
  expect(await remove(true)).toMatchObject({ error: { code: 'not-empty' } });
  expect(await client.answer('a purge', client.session.purgeQueue('q'))).toMatchObject({ value: { messageCount: 5 } });
  expect(await client.count('q')).toBe(0);
});

it('a queue that is deleted while it has two partitions is deleted in both', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  await publish(cluster, client, 0, 3);
  const shard = cluster.leaderOf(cluster.homeOf('q'))!.cluster!.replicas.shard(cluster.homeOf('q'))!;
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, client, 3, 3);
  const consumer = await cluster.client('node-1');
  await consumer.consume('q', 1, { window: 1 });
  await cluster.world.until('one has come', () => consumer.received.length === 1);
  const request = { name: 'q', ifUnused: false, ifEmpty: false };
  const deleted = await client.answer('an answer', client.session.deleteQueue(request));
  expect(deleted).toMatchObject({ value: { messageCount: 5 } });
  await cluster.world.until('the consumer hears of it', () => consumer.cancelledHandles.length === 1);
  await cluster.world.until('nothing is left', () => shardOverview(shard.machine).queues.length === 0);
  await client.declare('q');
  expect(await client.count('q')).toBe(0);
});

it('the prefetch of a consumer applies to both partitions together', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  await publish(cluster, publisher, 0, 4);
  const consumer = await cluster.client('node-1');
  await consumer.consume('q', 1, { window: 5 });
  await cluster.world.until('all have come', () => consumer.received.length === 4);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, publisher, 4, 10);
  await cluster.world.run(1_000);
  expect(consumer.bodies).toEqual(['0', '1', '2', '3', '4']);
  // One of each partition makes room for two.
  for (const i of [0, 4]) consumer.settle(consumer.received[i]!);
  await cluster.world.run(1_000);
  expect(consumer.bodies.slice(5)).toEqual(['5', '6']);
  // A message that returns to the old partition comes again before the next one of the new partition.
  consumer.settle(consumer.received[1]!, 'return');
  await cluster.world.run(1_000);
  expect(consumer.bodies.slice(7)).toEqual(['7']);
  consumer.settle(consumer.received[2]!);
  await cluster.world.run(1_000);
  expect(consumer.bodies.slice(8)).toEqual(['1']);
  consumer.onDelivery = received => consumer.settle(received);
  for (const i of [3, 5, 6, 7, 8]) consumer.settle(consumer.received[i]!);
  await cluster.world.until('all have come', () => consumer.received.length === 15);
  const again = consumer.received.filter(({ redelivered }) => redelivered).map(({ body }) => body);
  expect([again, consumer.bodies.filter(body => body !== '1').length]).toEqual([['1'], 13]);
  await cluster.world.until('the queue has one part', () => recordOf(cluster, 'q').previous === undefined);
});

/** The first two differ in their consumers and in the turns of their groups. */
const SEEDS = [3, 2, 1, 4, 5, 6].slice(0, upTo(6));

it.each(SEEDS)('moves of a busy queue lose, duplicate and reorder nothing while nodes are lost (%i)', async seed => {
  const cluster = await ShellCluster.formed({ seed });
  const { world } = cluster;
  const random = new SeededRandom(seed).fork('messages');
  const [first, ...others] = cluster.names;
  const publisher = await cluster.client(first!);
  const dead = table({ 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('dead') });
  await publisher.declare('q', { arguments: dead });
  await publisher.declare('dead');
  const ended = new Set<string>();
  const deadLetters: string[] = [];
  const began = new Set<string>();
  const doubled: string[] = [];
  const reordered: unknown[] = [];
  const isAlone = seed % 2 === 1;
  let isOver = false;
  /** The consumer returns some messages, and gives others up. */
  const consume = async (name: string, handle: number): Promise<void> => {
    const consumer = await cluster.client(name);
    let last = -1;
    consumer.onDelivery = received => {
      const { body, redelivered } = received;
      // Apart from returned messages, a single consumer gets all in their order.
      if (isAlone && !redelivered && Number(body) <= last) reordered.push([last, Number(body)]);
      if (!redelivered) last = Number(body);
      if (!redelivered && began.has(body)) doubled.push(body);
      began.add(body);
      const [end, delayMs] = [random.next(), random.integer(0, 20)];
      world.schedule(delayMs, () => {
        if (consumer.closedReason !== undefined || consumer.node.life.isOver) return;
        const how = end < 0.1 ? 'return' : end < 0.2 ? 'discard' : 'settle';
        consumer.settle(received, isOver && how === 'return' ? 'settle' : how);
        if (how === 'settle' || (isOver && how === 'return')) ended.add(body);
      });
    };
    await consumer.consume('q', handle, { window: random.integer(5, 30) });
  };
  const collector = await cluster.client(first!);
  collector.onDelivery = received => {
    deadLetters.push(received.body);
    ended.add(received.body);
    collector.settle(received);
  };
  await collector.consume('dead', 1);
  for (const name of isAlone ? [first!] : cluster.names) await consume(name, 1);
  let published = 0;
  const next = (): void => {
    for (let i = 0; i < 5 && publisher.connection.mayPublish; i++) publisher.publish('q', `${published++}`);
    if (!isOver) world.schedule(20, next);
  };
  next();
  let [moves, divided] = [0, 0];
  for (let i = 0; i < 5 + upTo(20); i++) {
    await world.run(random.integer(50, 600));
    const home = cluster.homeOf('q');
    const leader = cluster.leaderOf(home)?.cluster;
    const id = leader?.replicas.metadata.machine.topology.queue('/', 'q')?.id;
    if (leader === undefined || id === undefined) continue;
    const to = groupId((home % 3) + 1);
    void leader.members.queueMoves.move({ queue: id, to }, leader.self).then(refusal => {
      if (refusal === undefined) moves++;
      if (cluster.leaderOf() !== undefined && recordOf(cluster, 'q').previous !== undefined) divided++;
    });
    if (i % 5 !== 4) continue;
    await world.run(random.integer(0, 60));
    const name = others[random.integer(0, others.length - 1)]!;
    cluster.kill(name);
    await world.run(random.integer(100, 3_000));
    cluster.start(name);
    await cluster.allReady();
    if (!isAlone) await consume(name, 1);
  }
  isOver = true;
  await world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
  await world.until('all have ended', () => ended.size === published, 60_000);
  await world.until('the queue has one part', () => recordOf(cluster, 'q').previous === undefined, 60_000);
  await world.run(1_000);
  expect(deadLetters.length).toBe(new Set(deadLetters).size);
  expect(await publisher.count('q')).toBe(0);
  expect(reordered).toEqual([]);
  expect(doubled).toEqual([]);
  expect(
    [moves, divided].every(count => count > 0),
    `${moves} moves, ${divided} with messages`,
  ).toBe(true);
});

it.each(SEEDS)('moves keep the order of each group, and hold back no others, while nodes are lost (%i)', async seed => {
  const GROUPS = 6;
  const cluster = await ShellCluster.formed({ seed });
  const { world } = cluster;
  const random = new SeededRandom(seed).fork('groups');
  const [first, ...others] = cluster.names;
  const publisher = await cluster.client(first!);
  const turns = seed % 3 === 0 ? { 'x-group-turns': text('fair') } : {};
  await publisher.declare('q', { arguments: table({ 'x-group-header': text('group'), ...turns }) });
  /** By group: the jobs that were published, and those that are done. */
  const [made, done] = [new Array<number>(GROUPS).fill(0), new Array<number>(GROUPS).fill(0)];
  const wrong: string[] = [];
  let isOver = false;
  const consume = async (name: string): Promise<void> => {
    const consumer = await cluster.client(name);
    consumer.onDelivery = received => {
      const [group, job] = received.body.split('/').map(Number) as [number, number];
      if (job > done[group]!) wrong.push(`${received.body} came before ${done[group]} was done`);
      if (job < done[group]! && !received.redelivered) wrong.push(`${received.body} came again`);
      const isLong = !isOver && random.next() < 0.01;
      world.schedule(isLong ? 2_000 : random.integer(0, 20), () => {
        if (consumer.closedReason !== undefined || consumer.node.life.isOver) return;
        const how = !isOver && random.next() < 0.1 ? 'return' : 'settle';
        consumer.settle(received, how);
        if (how === 'settle') done[group] = Math.max(done[group]!, job + 1);
      });
    };
    await consumer.consume('q', 1, { window: random.integer(2, 10) });
  };
  for (const name of cluster.names) await consume(name);
  const next = (): void => {
    for (let i = 0; i < 2 && publisher.connection.mayPublish; i++) {
      const group = random.integer(0, GROUPS - 1);
      publisher.publish('q', `${group}/${made[group]!++}`, '', { headers: () => table({ group: text(`${group}`) }) });
    }
    if (!isOver) world.schedule(20, next);
  };
  next();
  let divided = 0;
  for (let i = 0; i < 5 + upTo(15); i++) {
    await world.run(random.integer(50, 600));
    const home = cluster.homeOf('q');
    const leader = cluster.leaderOf(home)?.cluster;
    const id = leader?.replicas.metadata.machine.topology.queue('/', 'q')?.id;
    if (leader === undefined || id === undefined) continue;
    void leader.members.queueMoves.move({ queue: id, to: groupId((home % 3) + 1) }, leader.self).then(() => {
      if (cluster.leaderOf() !== undefined && recordOf(cluster, 'q').previous !== undefined) divided++;
    });
    if (i % 5 !== 4) continue;
    await world.run(random.integer(0, 60));
    const name = others[random.integer(0, others.length - 1)]!;
    cluster.kill(name);
    await world.run(random.integer(100, 3_000));
    cluster.start(name);
    await cluster.allReady();
    await consume(name);
  }
  isOver = true;
  await world.until('all are done', () => done.every((count, group) => count === made[group]), 60_000);
  await world.until('the queue has one part', () => recordOf(cluster, 'q').previous === undefined, 60_000);
  expect(wrong).toEqual([]);
  expect(divided).toBeGreaterThan(0);
  expect(await publisher.count('q')).toBe(0);
});

it('a group with a long job in the old shard holds back no other one', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: table({ 'x-group-header': text('group') }) });
  await client.consume('q', 1, { window: 5 });
  const send = (group: string, body: string) =>
    client.publish('q', body, '', { headers: () => table({ group: text(group) }) });
  send('a', 'a1');
  await cluster.world.until('the job has begun', () => client.received.length === 1);
  expect(await move(cluster, 'q')).toBeUndefined();
  for (const body of ['a2', 'b1', 'c1']) send(body[0]!, body);
  await cluster.world.until('the others have come', () => client.received.length === 3);
  expect(client.bodies).toEqual(['a1', 'b1', 'c1']);
  client.settle(client.received[0]!);
  await cluster.world.until('the next one has come', () => client.received.length === 4);
  expect(client.bodies.at(-1)).toBe('a2');
});

async function gotInTwoSeconds(cluster: ShellCluster, client: ShellClient): Promise<number> {
  let got = 0;
  for (const endMs = cluster.world.nowMs + 2_000; cluster.world.nowMs < endMs; await cluster.world.run(5))
    if ((await client.get('q', true)) !== 'empty') got++;
  return got;
}

it('a queue whose rate an operator has set never delivers twice as much, and moves when it is empty', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  expect(await client.answer('a rate', client.session.orderQueue('q', order('rate', 20)))).toMatchObject({ ok: true });
  const relocate = () => {
    const { queueMoves } = cluster.leaderOf()!.cluster!.members;
    return cluster.world.answer('an answer', queueMoves.relocate(recordOf(cluster, 'q').id));
  };
  await publish(cluster, client, 0, 50);
  const refusal = await relocate();
  await publish(cluster, client, 50, 50);
  const got = await gotInTwoSeconds(cluster, client);
  expect(got).toBeGreaterThan(30);
  expect(got).toBeLessThanOrEqual(42);
  expect(refusal).toBe('rate');
  await client.answer('a purge', client.session.purgeQueue('q'));
  expect(await relocate()).toBeUndefined();
});

it('a rate that an operator sets after a move applies to both partitions of the queue together', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  await publish(cluster, client, 0, 50);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, client, 50, 50);
  expect(await client.answer('a rate', client.session.orderQueue('q', order('rate', 20)))).toMatchObject({ ok: true });
  expect(await gotInTwoSeconds(cluster, client)).toBeLessThanOrEqual(42);
  for (let i = 0; i < 2; i++) await gotInTwoSeconds(cluster, client);
  expect(await client.count('q')).toBe(0);
});

it('a rate applies to both partitions of a queue together while different consumers take from them', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q');
  const headers = table({ 'x-needs-release': text('1.43') });
  const needing = { headers: () => headers, properties: encodeProperties({ headers }) };
  for (let i = 0; i < 300; i++) client.publish('q', 'old part', '', needing);
  await cluster.world.until('all is confirmed', () => client.unanswered === 0);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, client, 0, 300);
  await client.answer('a rate', client.session.orderQueue('q', order('rate', 20)));
  for (const [consumer, release] of ['1.42', '1.43'].entries()) {
    const request = { queue: 'q', consumer, tag: '', autoAck: true, exclusive: false, window: undefined };
    const named = table({ 'x-release': text(release) });
    await client.answer('it consumes', client.session.consume({ ...request, arguments: named }));
  }
  await cluster.world.run(10_000);
  expect(client.received.length).toBeGreaterThan(180);
  expect(client.received.length).toBeLessThan(220);
  await cluster.world.until('all have come', () => client.received.length === 600, 25_000);
});

it.each([
  ['a rate of each group', { 'x-group-header': text('group'), 'x-group-rate-limit': int(1_000) }],
  ['a single active consumer', { 'x-single-active-consumer': { type: 'boolean', value: true } as const }],
])('an operator moves a queue with %s, and later messages wait for all earlier ones', async (_what, settings) => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: table(settings) });
  const consumers = [await cluster.client('node-1'), await cluster.client('node-2')];
  for (const consumer of consumers) await consumer.consume('q', 1, { window: 2 });
  await publish(cluster, publisher, 0, 10);
  expect(await move(cluster, 'q')).toBe('in-order');
  const { members, replicas } = cluster.leaderOf()!.cluster!;
  const { id } = replicas.metadata.machine.topology.queue('/', 'q')!;
  expect(await cluster.world.answer('an answer', members.queueMoves.relocate(id))).toBeUndefined();
  await publish(cluster, publisher, 10, 10);
  const received = () => consumers.flatMap(({ bodies }) => bodies.map(Number));
  let settled = 0;
  while (settled < 10) {
    await cluster.world.run(200);
    expect(Math.max(...received())).toBeLessThan(10);
    for (const consumer of consumers) {
      for (const one of consumer.received.splice(0)) {
        consumer.settle(one);
        settled++;
      }
    }
  }
  for (const consumer of consumers) consumer.onDelivery = one => consumer.settle(one);
  await cluster.world.until('the rest has come', () => received().length === 10);
  expect(received().sort((a, b) => a - b)).toEqual(ascending(20).slice(10));
});

it('a queue with priorities moves if its consumers take the messages within a second', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('q', { arguments: table({ 'x-max-priority': { type: 'int8', value: 5 } }) });
  await publish(cluster, client, 0, 1_000);
  expect(await move(cluster, 'q')).toBe('surplus');
  client.onDelivery = received => cluster.world.schedule(100, () => client.settle(received));
  await client.consume('q', 1, { window: 10 });
  // That takes ten seconds, because the rate of a queue is measured every five.
  await cluster.world.until('most are done', () => client.received.length > 975);
  expect(await move(cluster, 'q')).toBeUndefined();
  expect(recordOf(cluster, 'q').previous).toBeDefined();
  await publish(cluster, client, 1_000, 100);
  await cluster.world.until('all have come', () => client.received.length >= 1_100);
  expect(client.received.map(({ body }) => Number(body))).toEqual(ascending(1_100));
});

it('a client that goes while it gets a message takes none along', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  const consumer = await cluster.client('node-1');
  await consumer.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 1);
  await cluster.world.until('it has the message', () => consumer.received.length === 1);
  expect(await move(cluster, 'q')).toBeUndefined();
  await publish(cluster, publisher, 1, 5);
  const node = cluster.leaderOf(cluster.homeOf('q')) === cluster.node('node-0') ? 'node-2' : 'node-0';
  for (let ms = 0; ms < 12; ms++) {
    const client = await cluster.client(node);
    void client.session.get({ queue: 'q', autoAck: false, consumer: 1 });
    await cluster.world.run(ms);
    await client.answer('it ends', client.session.close());
    await cluster.world.run(20);
  }
  expect(await publisher.count('q')).toBe(5);
});

it('busy queues that are never empty spread over the shards by themselves', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  const names = ['q0', 'q1', 'q2'];
  for (const name of names) {
    await client.declare(name);
    await client.consume(name, Number(name[1]), { window: 10 });
  }
  // Consumers take as much as is published, and are always 500 messages behind.
  for (const name of names) for (let i = 0; i < 500; i++) client.publish(name, 'work');
  let isOver = false;
  const next = (): void => {
    if (client.connection.mayPublish) for (const name of names) client.publish(name, 'work');
    for (const handle of [0, 1, 2]) {
      const i = client.received.findIndex(one => one.handle === handle);
      if (i >= 0) client.settle(client.received.splice(i, 1)[0]!);
    }
    if (!isOver) cluster.world.schedule(40, next);
  };
  next();
  const isSpread = (): boolean => new Set(names.map(name => cluster.homeOf(name))).size === 3;
  expect(isSpread()).toBe(false);
  await cluster.world.until('each is in a shard of its own', isSpread, 120_000);
  isOver = true;
});

it('an exclusive consumer may follow another one of which the new shard has not yet heard that it has ended', async () => {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q');
  const request = {
    queue: 'q',
    consumer: 1,
    tag: '',
    autoAck: false,
    exclusive: true,
    arguments: new Map(),
    window: 3,
  };
  const old = cluster.leaderOf(cluster.homeOf('q'))!;
  const first = await cluster.client(old.name);
  await first.answer('it consumes', first.session.consume(request));
  await publish(cluster, publisher, 0, 5);
  const { members, self, replicas } = old.cluster!;
  const to = replicas.metadata.machine.shards.groups.find(group => cluster.leaderOf(group) !== old)!;
  const moving = members.queueMoves.move({ queue: recordOf(cluster, 'q').id, to, mayWait: true }, self);
  expect(await cluster.world.answer('the queue moves', moving)).toBeUndefined();
  await publish(cluster, publisher, 5, 5);
  const leader = cluster.leaderOf(cluster.homeOf('q'))!;
  const next = await cluster.client(cluster.names.find(name => name !== old.name && name !== leader.name)!);
  cluster.network.cut(old.name, leader.name, 10_000);
  void first.session.close();
  while (!(await next.answer('an answer', next.session.consume(request))).ok) await cluster.world.run(1);
  await cluster.world.run(100);
  cluster.network.heal(old.name, leader.name);
  next.onDelivery = received => next.settle(received);
  for (const received of next.received) next.settle(received);
  await cluster.world.until('all have come', () => next.received.length === 10);
  expect([next.bodies.map(Number), next.cancelledHandles]).toEqual([ascending(10), []]);
});
