import { toBinary } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import type { ConfirmChannel } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { type GetStatusResponse, GetStatusResponseSchema } from '../../src/gen/warren/v1/admin_pb.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** Queues with names as long as they may be: an answer with them in it would have 75 KB. */
const QUEUES = 300;
const STATUS_BYTES_MAX = 2_000;

let cluster: RunningCluster;
const channels: ConfirmChannel[] = [];

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  await cluster.administration().putUser({ user: 'worker', password: { clear: 'w' }, tags: [] });
  for (const node of [0, 1, 2]) {
    channels.push(await (await cluster.connect('guest', { node })).createConfirmChannel());
  }
  const names = Array.from({ length: QUEUES }, (_, i) => `${i}`.padEnd(255, '-'));
  await Promise.all(names.map((name, i) => channels[i % 3]!.assertQueue(name)));
});

afterAll(() => cluster.stop());

async function asked<Answer>(user: string, ask: (client: AdminClient) => Promise<Answer>, node = 0): Promise<Answer> {
  const address = `127.0.0.1:${cluster.ports[node]!.grpc}`;
  const client = await AdminClient.connect(new Map(Object.entries({ address, user })));
  try {
    return await ask(client);
  } finally {
    client.close();
  }
}

const statusFor = (user: string, node?: number): Promise<GetStatusResponse> =>
  asked(user, client => client.call('getStatus', {}), node);

async function namesFor(user: string): Promise<string[]> {
  return asked(user, async client => {
    const names: string[] = [];
    for await (const { queues } of client.stream('listQueues', {})) names.push(...queues.map(({ name }) => name));
    return names;
  });
}

it('is as small with hundreds of queues as with none, and counts them', async () => {
  for (const node of [0, 1, 2]) {
    const answer = await statusFor('guest:guest', node);
    expect(answer).toMatchObject({ queueCount: QUEUES, ready: 0n, unacked: 0n });
    expect(toBinary(GetStatusResponseSchema, answer).length).toBeLessThan(STATUS_BYTES_MAX);
  }
});

it('counts the messages of all queues, wherever they live', async () => {
  const [first, second] = channels as [ConfirmChannel, ConfirmChannel];
  for (const queue of ['0', '1', '2']) first.sendToQueue(queue.padEnd(255, '-'), Buffer.from('x'));
  await second.assertQueue('own', { exclusive: true });
  for (let i = 0; i < 4; i++) first.sendToQueue('own', Buffer.from('x'));
  await first.waitForConfirms();
  await second.prefetch(1);
  await second.consume('own', () => {});
  // The one that the consumer may have is unacknowledged.
  await expect
    .poll(() => statusFor('guest:guest', 2))
    .toMatchObject({ queueCount: QUEUES + 1, ready: 6n, unacked: 1n });
});

it('is for every user; the names of queues are for those who may list them', async () => {
  expect(await statusFor('worker:w')).toMatchObject({ nodes: [{ up: true }, { up: true }, { up: true }] });
  await expect(namesFor('worker:w')).rejects.toMatchObject({ code: status.PERMISSION_DENIED });
  expect((await namesFor('guest:guest')).length).toBeGreaterThanOrEqual(QUEUES);
  await expect(statusFor('worker:wrong')).rejects.toMatchObject({ code: status.UNAUTHENTICATED });
});

it('names users whose AMQP clients publish to durable queues without confirms, also when they have left', async () => {
  const administration = cluster.administration();
  await administration.putUser({ user: 'hasty', password: { clear: 'hasty' } });
  await administration.setPermissions({ user: 'hasty', vhost: '/', configure: '.*', write: '.*', read: '.*' });
  const told = async () => (await statusFor('guest:guest')).concerns.filter(({ text }) => text.includes('user hasty'));
  expect(await told()).toEqual([]);
  const connection = await cluster.connect('hasty', { node: 1 });
  const channel = await connection.createChannel();
  const temporary = await channel.assertQueue('', { exclusive: true });
  channel.sendToQueue(temporary.queue, Buffer.from('x'));
  await channel.checkQueue(temporary.queue);
  expect(await told()).toEqual([]);
  channel.sendToQueue('3'.padEnd(255, '-'), Buffer.from('x'));
  // amqplib would leave the message out if it closed the connection at once.
  await channel.close();
  await connection.close();
  expect(await told()).toMatchObject([{ text: expect.stringContaining('user hasty publishes to queue 3---') }]);
});

it('names a worker that should have a lease and has none, with the reason', async () => {
  const told = async () => (await statusFor('guest:guest')).concerns.filter(({ text }) => text.includes('no lease'));
  const channel = channels[1]!;
  const consumers = [
    ['leased', {}, { 'x-lease': true }],
    ['plain', {}, {}],
    ['in-parts', { 'x-parts': 2 }, { 'x-lease': true }],
    ['unable', {}, { 'x-no-lease': 'its pool is solo' }],
  ] as const;
  for (const [queue, ofQueue, ofConsumer] of consumers) {
    await channel.assertQueue(queue, { arguments: ofQueue });
    await channel.consume(queue, () => {}, { arguments: ofConsumer });
  }
  expect(await told()).toMatchObject([
    { text: expect.stringMatching(/queue in-parts, .*: the queue gives it none$/) },
    { text: expect.stringMatching(/queue unable, .*: its pool is solo$/) },
  ]);
  for (const [queue] of consumers) await channel.deleteQueue(queue);
  await expect.poll(told).toEqual([]);
});

it("does not call Celery's events and broadcasts lost when no program listens", async () => {
  const channel = channels[1]!;
  const alerted = async (): Promise<number> => {
    const metrics = await (await fetch(`http://127.0.0.1:${cluster.ports[1]!.metrics}/metrics`)).text();
    return Number(/^warren_unroutable_messages_total\{protocol="amqp091"\} (\d+)$/m.exec(metrics)![1]);
  };
  const before = await alerted();
  for (const exchange of ['celeryev', 'celery.pidbox', 'reply.celery.pidbox', 'celery']) {
    await channel.assertExchange(exchange, 'direct');
    channel.publish(exchange, 'worker.heartbeat', Buffer.from('{}'));
  }
  await channel.waitForConfirms();
  const lost = (await statusFor('guest:guest')).concerns.filter(({ text }) => text.includes('reached no queue'));
  expect(lost).toMatchObject([{ text: expect.stringContaining('of exchange celery reached') }]);
  expect(await alerted()).toBe(before + 1);
});

it('names clients that acknowledge automatically on durable queues', async () => {
  const told = async () =>
    (await statusFor('guest:guest')).concerns.filter(({ text }) => text.includes('automatically'));
  const channel = await (await cluster.connect('guest', { node: 2 })).createChannel();
  const temporary = await channel.assertQueue('', { exclusive: true });
  await channel.consume(temporary.queue, () => {}, { noAck: true });
  await channel.consume('4'.padEnd(255, '-'), () => {});
  expect(await told()).toEqual([]);
  await channel.consume('5'.padEnd(255, '-'), () => {}, { noAck: true });
  expect(await told()).toMatchObject([{ text: expect.stringContaining('messages of queue 5---') }]);
});
