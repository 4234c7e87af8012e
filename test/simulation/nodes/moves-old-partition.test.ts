import { expect, it } from 'vitest';
import { shardOf } from '../../../src/broker/records/topology-records.ts';
import { order } from '../../../src/broker/session/declaring/queue-orders.ts';
import type { FieldTable } from '../../../src/message/field-table.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';

const recordOf = (cluster: ShellCluster, name = 'q') =>
  cluster.leaderOf()!.cluster!.replicas.metadata.machine.topology.queue('/', name)!;

/** Moves the queue as an operator does. */
async function relocate(cluster: ShellCluster): Promise<void> {
  const { members } = cluster.leaderOf()!.cluster!;
  const moving = members.queueMoves.relocate(recordOf(cluster).id);
  expect(await cluster.world.answer('the queue moves', moving)).toBeUndefined();
}

async function publish(cluster: ShellCluster, publisher: ShellClient, first: number, count: number): Promise<void> {
  for (let i = first; i < first + count; i++) publisher.publish('q', `${i}`);
  await cluster.world.until('all is confirmed', () => publisher.unanswered === 0);
  expect(publisher.rejectedNumbers.size).toBe(0);
}

async function started(settings: FieldTable = new Map()): Promise<[ShellCluster, ShellClient, ShellClient]> {
  const cluster = await ShellCluster.formed();
  const publisher = await cluster.client('node-0');
  await publisher.declare('q', { arguments: settings });
  return [cluster, publisher, await cluster.client('node-1')];
}

it('an undeliverable dead letter in the old partition does not hold up the messages of a single active consumer', async () => {
  const [cluster, publisher, consumer] = await started(
    table({
      'x-single-active-consumer': { type: 'boolean', value: true },
      'x-dead-letter-exchange': text('nowhere'),
    }),
  );
  await consumer.consume('q', 1, { window: 5 });
  await publish(cluster, publisher, 0, 1);
  await cluster.world.until('it has come', () => consumer.received.length === 1);
  consumer.settle(consumer.received[0]!, 'discard');
  await cluster.world.run(100);
  await relocate(cluster);
  await publish(cluster, publisher, 1, 3);
  await cluster.world.until('the rest has come', () => consumer.received.length === 4);
});

it('a worker saves the progress of a message that is in the old partition', async () => {
  const [cluster, publisher, consumer] = await started();
  await consumer.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 2);
  await cluster.world.until('it has come', () => consumer.received.length === 1);
  await relocate(cluster);
  expect(recordOf(cluster).previous).toBeDefined();
  const { number } = consumer.received[0]!;
  consumer.publish('', 'half', '', { resultOf: { consumer: 1, number, note: 'progress', percent: 50 } });
  await cluster.world.until('it is decided', () => consumer.unanswered === 0);
  expect(consumer.rejectedNumbers.size).toBe(0);
});

it('consumers with a common prefetch get new messages when the old partition has ended', async () => {
  const [cluster, publisher, consumer] = await started();
  await publisher.declare('other');
  consumer.session.setPrefetch('session', 10);
  consumer.onDelivery = received => consumer.settle(received);
  for (const [i, name] of ['q', 'other'].entries()) await consumer.consume(name, i);
  const holder = await cluster.client('node-2');
  await holder.consume('q', 1, { window: 1 });
  for (let sent = 0; holder.received.length === 0; sent++) await publish(cluster, publisher, sent, 1);
  const first = consumer.received.length;
  await relocate(cluster);
  expect(recordOf(cluster).previous).toBeDefined();
  await cluster.world.run(1_000);
  holder.onDelivery = received => holder.settle(received);
  for (const received of holder.received) holder.settle(received);
  await cluster.world.until('the queue has one part', () => recordOf(cluster).previous === undefined);
  await holder.answer('it ends', holder.session.close());
  await cluster.world.run(1_000);
  await publish(cluster, publisher, 1_000, 5);
  await cluster.world.until('they have come', () => consumer.received.length >= first + 5);
});

it('a message that returns to the old partition does not wait until a busy consumer has nothing else', async () => {
  const [cluster, publisher, holder] = await started();
  await holder.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 1);
  await cluster.world.until('it has come', () => holder.received.length === 1);
  await relocate(cluster);
  await publish(cluster, publisher, 1, 100);
  const worker = await cluster.client('node-2');
  worker.onDelivery = received => cluster.world.schedule(2_000, () => worker.settle(received));
  await worker.consume('q', 1, { window: 1 });
  await cluster.world.until('it works', () => worker.received.length === 3);
  await holder.answer('it ends', holder.session.close());
  await cluster.world.until('it has some more', () => worker.received.length === 7, 60_000);
  expect(worker.bodies).toContain('0');
});

it('a client learns that a paused queue in two shards has no message for it now', async () => {
  const [cluster, publisher, consumer] = await started();
  const request = { queue: 'q', tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: undefined };
  await consumer.answer('it consumes', consumer.session.consume({ ...request, consumer: 1, isCredited: true }));
  await publish(cluster, publisher, 0, 3);
  await relocate(cluster);
  await publish(cluster, publisher, 3, 3);
  await publisher.answer('it is paused', publisher.session.orderQueue('q', order('pause', true)));
  const isAnswered = () => new Promise<void>(resolve => consumer.session.setCredit(1, 6, resolve));
  await consumer.answer('it is told', isAnswered());
  await cluster.world.run(1_000);
  expect(consumer.received).toEqual([]);
  await publisher.answer('it goes on', publisher.session.orderQueue('q', order('pause', false)));
  consumer.onDelivery = received => consumer.settle(received);
  consumer.session.setCredit(1, 6);
  await cluster.world.until('all have come', () => consumer.received.length === 6);
  expect(consumer.bodies).toEqual(['0', '1', '2', '3', '4', '5']);
});

it('a paused queue in two shards does not expire while a client asks it for messages', async () => {
  const [cluster, publisher, consumer] = await started(
    table({ 'x-single-active-consumer': { type: 'boolean', value: true }, 'x-expires': int(2_000) }),
  );
  await consumer.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 2);
  await relocate(cluster);
  expect(recordOf(cluster).previous).toBeDefined();
  await publisher.answer('it is paused', publisher.session.orderQueue('q', order('pause', true)));
  await consumer.answer('it ends', consumer.session.close());
  for (let i = 0; i < 6; i++) {
    expect(await publisher.get('q')).toBe('empty');
    await cluster.world.run(1_000);
  }
  expect(await publisher.count('q')).toBe(2);
});

it('a long group in the old partition does not keep consumers from the messages of others', async () => {
  const [cluster, publisher, slow] = await started(table({ 'x-group-header': text('group') }));
  const inGroup = (group: string) => ({ headers: () => table({ group: text(group) }) });
  slow.onDelivery = received => cluster.world.schedule(1_000, () => slow.settle(received));
  await slow.consume('q', 1, { window: 1 });
  for (let i = 0; i < 100; i++) publisher.publish('q', 'long', '', inGroup('long'));
  await relocate(cluster);
  const worker = await cluster.client('node-2');
  worker.onDelivery = received => cluster.world.schedule(10, () => worker.settle(received));
  await worker.consume('q', 1, { window: 1 });
  for (let i = 0; i < 2_000; i++) publisher.publish('q', 'short', '', inGroup(`${i}`));
  await cluster.world.until('it works', () => worker.received.length > 0);
  await cluster.world.run(10_000);
  // Each message takes 10 ms and the way to the shard and back. Looking for others in the old partition would cost some 50.
  expect(worker.received.length).toBeGreaterThan(725);
});

it('consumers that change the partition get the messages that are on their way to them', async () => {
  const [cluster, publisher, holder] = await started();
  const { world } = cluster;
  await holder.consume('q', 1, { window: 1 });
  await publish(cluster, publisher, 0, 1);
  await world.until('it has come', () => holder.received.length === 1);
  await relocate(cluster);
  const late: string[] = [];
  let isOver = false;
  for (const name of cluster.names) {
    const consumer = await cluster.client(name);
    let last = 0;
    consumer.onDelivery = received => {
      const number = Number(received.body);
      if (number < last && !received.redelivered) late.push(`${number} after ${last}`);
      if (!received.redelivered) last = number;
      else consumer.settle(received);
    };
    await consumer.consume('q', 1, { window: 10_000 });
  }
  await world.run(1_000);
  let published = 1;
  const next = (): void => {
    if (publisher.connection.mayPublish) publisher.publish('q', `${published++}`);
    if (!isOver) world.schedule(0.3, next);
  };
  next();
  // One consumer goes to the old partition for this message, and all leave the partition when it is done.
  await world.run(20);
  await holder.answer('it ends', holder.session.close());
  await world.until('the queue has one part', () => recordOf(cluster).previous === undefined);
  await world.run(20);
  isOver = true;
  expect(late).toEqual([]);
});

it.each([{ mayRoute: true }, { mayRoute: false }])(
  'a leader of the old shard that has not heard of the move keeps its messages and held publishes: %j',
  async ({ mayRoute }) => {
    const [cluster] = await started();
    const { world, network } = cluster;
    const first = cluster.leaderOf()!;
    const [mover, late] = cluster.running().filter(node => node !== first);
    const nodeSession = late!.cluster!.nodeSession!;
    const publisher = await cluster.client(late!.name);
    await publish(cluster, publisher, 0, 3);
    const { id } = recordOf(cluster);
    const from = shardOf(recordOf(cluster))!;
    const to = first.cluster!.replicas.metadata.machine.shards.groups.find(group => group !== from)!;
    const oldShard = () => cluster.leaderOf(from)!.cluster!.replicas.shard(from)!.machine;
    const lead = async (group: typeof from, node: typeof first): Promise<void> => {
      cluster.leaderOf(group)!.cluster!.replicas.driver(group)!.raft.transferLeadership(node.cluster!.self);
      await world.until(`${node.name} leads`, () => node.cluster!.replicas.driver(group)!.isServing);
      await world.run(100);
    };
    for (const group of [from, to]) await lead(group, mover!);
    network.cut(first.name, late!.name, 10_000);
    void mover!.cluster!.members.queueMoves.move({ queue: id, to }, mover!.cluster!.self);
    await world.until('group 0 has the move', () => recordOf(cluster).previous !== undefined);
    for (const body of ['3', '4', '5']) publisher.publish('q', body);
    // The next leader finds the move in group 0. It must wait for all nodes that may route, too.
    await lead(from, first);
    if (!mayRoute) {
      network.cut(mover!.name, late!.name, 10_000);
      await world.until('the move has ended', () => !nodeSession.mayRoute() && !oldShard().isDeparting(id));
      network.heal(mover!.name, late!.name);
    }
    expect(oldShard().isDeparting(id)).toBe(mayRoute);
    await lead(from, mover!);
    await lead(from, late!);
    expect([nodeSession.mayRoute(), nodeSession.topology.queueById(id)!.moves]).toEqual([mayRoute, undefined]);
    expect(oldShard().queueCounts(id)?.ready).toBe(3);
    network.heal(first.name, late!.name);
    await world.until('all is answered', () => publisher.unanswered === 0);
    expect(publisher.rejectedNumbers.size).toBe(0);
    const consumer = await cluster.client(mover!.name);
    consumer.onDelivery = received => consumer.settle(received);
    await consumer.consume('q', 1, { window: 5 });
    await world.until('all have come', () => consumer.received.length === 6);
    expect(consumer.bodies).toEqual(['0', '1', '2', '3', '4', '5']);
    await world.until('the queue has one part', () => recordOf(cluster).previous === undefined);
  },
);

it('a publish is not confirmed if its node loses its lease while it is held for a move, or before it is sent', async () => {
  const [cluster, publisher] = await started();
  await publisher.declare('other');
  await publish(cluster, publisher, 0, 1);
  publisher.gateway.holds.hold(recordOf(cluster), 3_000);
  const number = publisher.publish('q', 'held');
  let late: unknown;
  publisher.onDecided = () => {
    late ??= publisher.session.publish(plainPublish('other', 'late', { sequence: 3 }));
  };
  cluster.isolate('node-0', 1_000);
  await cluster.world.until('the lease is lost', () => publisher.gateway.isEnded);
  expect.soft([publisher.confirmedNumbers.size, [...publisher.rejectedNumbers]]).toEqual([1, [number]]);
  expect(late).toMatchObject({ code: 'unavailable' });
});
