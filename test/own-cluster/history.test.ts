import { mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ConfirmChannel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import type { ReplayCount, Task } from '../../src/http-api/services.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { delay } from '../harness/waiting.ts';

const HISTORY = 'amq.history.orders';
const ORDERS = ['a', 'b', 'c', 'd'];

let cluster: RunningCluster;
let channel: ConfirmChannel;
/** Between the first half of the orders and the second. */
let middleMs = 0;

beforeAll(async () => {
  cluster = await RunningCluster.start(2);
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('orders', { arguments: { 'x-history-max-age': '7D' } });
  for (const [i, order] of ORDERS.entries()) {
    if (i === 2) {
      await delay(1_100);
      middleMs = Date.now();
      await delay(1_100);
    }
    channel.sendToQueue('orders', Buffer.from(order), { headers: { number: i } });
    await channel.waitForConfirms();
    await channel.get('orders', { noAck: true });
  }
});

afterAll(() => cluster.stop());

async function read(offset: unknown, node: number, count: number): Promise<string[]> {
  const reader = await (await cluster.connect('guest', { node })).createChannel();
  await reader.prefetch(10);
  const found: string[] = [];
  await new Promise<void>((resolve, reject) => {
    const options = { arguments: { 'x-stream-offset': offset } };
    const take = reader.consume(
      HISTORY,
      message => {
        found.push(message!.content.toString());
        reader.ack(message!);
        if (found.length === count) resolve();
      },
      options,
    );
    take.catch(reject);
  });
  await reader.close();
  return found;
}

it.each([0, 1])('amqplib reads what was acknowledged long ago, from a time on, at node %i', async node => {
  expect(await read('first', node, 4)).toEqual(ORDERS);
  expect(await read(3, node, 1)).toEqual(['d']);
  const since = { '!': 'timestamp', value: Math.floor(middleMs / 1_000) };
  expect(await read(since, node, 2)).toEqual(['c', 'd']);
});

it('STOMP and gRPC read it as well', async () => {
  const client = await RawStompClient.enter(cluster.ports[0]!.stomp!, '1.2');
  const destination = `/amq/queue/${HISTORY}`;
  client.send('SUBSCRIBE', { destination, id: 1, ack: 'client', 'prefetch-count': 10, 'x-stream-offset': 'offset=1' });
  expect((await client.next('MESSAGE')).body).toBe('b');
  client.drop();
  const warren = await connect(`127.0.0.1:${cluster.ports[1]!.grpc}`);
  const messages = warren.existingQueue(HISTORY).consume({ from: 'first' });
  const found: string[] = [];
  for await (const message of messages) {
    found.push(message.text());
    if (found.length === ORDERS.length) break;
  }
  expect(found).toEqual(ORDERS);
  await warren.close();
});

it('lists, sums and metrics leave it out, and the row of its queue tells of it', async () => {
  const client = new HttpTestClient(cluster.ports[0]!.management!);
  const rows = await client.get<{ name: string; messages: number; history?: object }[]>('/api/queues');
  const history = { messages: 4, bytes: expect.any(Number), memory: 116, since: expect.any(String) };
  expect(rows).toMatchObject([{ name: 'orders', messages: 0, history }]);
  const overview = await client.get<{ queue_totals: object }>('/api/overview');
  expect(overview.queue_totals).toMatchObject({ messages: 0 });
  const { out } = await runWarren(cluster, 'status');
  expect(out).toMatch(/^1 +0 +0 +0$/m);
  expect(out).toMatch(/^histories +messages +bytes +memory\n1 +4 +\d+ +116$/im);
});

it('what operators see of the queue, and what comes again out of its history, is not there twice', async () => {
  const client = new HttpTestClient(cluster.ports[1]!.management!);
  const path = '/api/warren/queues/%2F/orders';
  const { json } = await client.ask('POST', `${path}/history`, { where: { number: 2 } });
  expect(json).toMatchObject({ messages: [{ payload: 'c' }] });
  const { stored_at: cameMs } = (json as { messages: { stored_at: number }[] }).messages[0]!;
  const { status } = await client.ask('POST', `${path}/replay`, { where: { number: 2 } });
  expect(status).toBe(201);
  await expect.poll(async () => (await channel.checkQueue('orders')).messageCount).toBe(1);
  const time = { '!': 'timestamp', value: Math.floor(cameMs / 1_000) };
  expect((await channel.get('orders', { noAck: true })) || undefined).toMatchObject({
    content: Buffer.from('c'),
    properties: { headers: { number: 2, 'x-replayed-from': { queue: 'orders', offset: 2, time } } },
  });
  expect((await channel.checkQueue(HISTORY)).messageCount).toBe(4);
});

it('is not in a backup, and after its import begins with the messages of the queue', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  const other = await RunningCluster.start(1);
  try {
    for (const body of ['first left', 'second left']) channel.sendToQueue('orders', Buffer.from(body));
    await channel.waitForConfirms();
    const file = join(directory, 'backup');
    expect(await runWarren(cluster, 'backup', file)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^2 messages/),
    });
    expect(await runWarren(other, 'restore', file)).toMatchObject({ code: 0, error: '' });
    const restored = await (await other.connect('guest')).createConfirmChannel();
    restored.sendToQueue('orders', Buffer.from('new'));
    await restored.waitForConfirms();
    const { out } = await runWarren(other, 'messages', 'history', 'orders', '--json');
    expect(JSON.parse(out)).toMatchObject(['first left', 'second left', 'new'].map(body => ({ body })));
    expect((await restored.checkQueue('orders')).messageCount).toBe(3);
  } finally {
    await other.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});

it('drops its oldest messages while a disk fills, and publishers go on', async () => {
  const { bavail, bsize, blocks } = statfsSync(tmpdir());
  // Half of what stands between the end of the room and the limit.
  const left = Math.min((blocks * bsize) / 20, 4 * 1024 ** 3) / 2;
  const tight = await RunningCluster.start(1, { diskFreeBytesMin: Math.floor(bavail * bsize - left) });
  try {
    const publisher = await (await tight.connect('guest')).createConfirmChannel();
    await publisher.assertQueue('orders', { arguments: { 'x-history-max-age': '7D' } });
    // Histories below 64 MiB stay: cutting them would free nothing.
    for (let i = 0; i < 40; i++) {
      publisher.sendToQueue('orders', Buffer.alloc(2 * 1024 ** 2, i));
      await publisher.waitForConfirms();
    }
    const kept = async () => (await publisher.checkQueue(HISTORY)).messageCount;
    await expect.poll(kept).toBeLessThan(40);
    expect((await publisher.checkQueue('orders')).messageCount).toBe(40);
    publisher.sendToQueue('orders', Buffer.from('more'));
    await publisher.waitForConfirms();
  } finally {
    await tight.stop();
  }
});

it('a replay leaves out the jobs that its dry run has counted as waiting, also if they are done by then', async () => {
  await channel.assertQueue('owed', { arguments: { 'x-history-max-age': '1h', 'x-track': '1h' } });
  const send = async (id: string): Promise<void> => {
    channel.sendToQueue('owed', Buffer.from(id), { messageId: id });
    await channel.waitForConfirms();
  };
  const work = async (): Promise<void> => {
    channel.ack((await channel.get('owed')) as GetMessage);
    await channel.checkQueue('owed');
  };
  const client = new HttpTestClient(cluster.ports[1]!.management!);
  const replay = async (body: object) => (await client.ask('POST', '/api/warren/queues/%2F/owed/replay', body)).json;
  for (const id of ['done', 'waiting']) await send(id);
  await work();
  const counted = (await replay({ dry_run: true })) as ReplayCount;
  expect(counted.states).toEqual({ done: 1 });
  await send('later');
  await work();
  await work();
  const order = { shown: counted.shown };
  expect(await replay({ ...order, dry_run: true })).toMatchObject({ messages: 1 });
  const { id } = (await replay(order)) as Task;
  const tasks = () => client.get<Task[]>('/api/warren/jobs');
  await expect.poll(async () => (await tasks()).find(task => task.id === id)?.state).toBe('done');
  expect((await channel.checkQueue('owed')).messageCount).toBe(1);
  expect(String(((await channel.get('owed')) as GetMessage).content)).toBe('done');
});
