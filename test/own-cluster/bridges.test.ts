import type { Channel, ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { isBridgeConnection } from '../../src/service-definitions/shovel/bridge-names.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let there: RunningCluster;
let here: RunningCluster;
let http: HttpTestClient;

beforeAll(async () => {
  there = await RunningCluster.start(1);
  here = await RunningCluster.start(1);
  http = new HttpTestClient(here.ports[0]!.management);
});

afterAll(() => Promise.all([there.stop(), here.stop()]));

interface Row {
  readonly name: string;
  readonly state: string;
  readonly reason?: string;
  readonly forwarded?: number;
}

const rowOf = async (name: string): Promise<Row | undefined> =>
  (await http.get<readonly Row[]>('/api/shovels')).find(row => row.name === name);

/** Declares the queue on both sides, and joins the two. */
async function bridge(queue: string, mode = 'on-demand'): Promise<{ readonly old: Channel; readonly young: Channel }> {
  const old = await (await there.connect('guest')).createConfirmChannel();
  const young = await (await here.connect('guest')).createConfirmChannel();
  for (const channel of [old, young]) await channel.assertQueue(queue);
  await join(queue, mode);
  return { old, young };
}

async function join(queue: string, mode: string): Promise<void> {
  const value = {
    'src-uri': `amqp://guest:guest@127.0.0.1:${there.ports[0]!.amqp}`,
    'src-queue': queue,
    'dest-uri': 'amqp://',
    'dest-queue': queue,
    bridge: mode,
  };
  expect((await http.ask('PUT', `/api/parameters/shovel/%2F/${queue}`, { value })).text).toBe('');
}

const running = (queue: string): Promise<true> =>
  eventually(`bridge ${queue} to run`, async () => (await rowOf(queue))?.state === 'running');

const bodiesOf = (messages: readonly ConsumeMessage[]): string[] => messages.map(({ content }) => content.toString());

async function consume(channel: Channel, queue: string, got: ConsumeMessage[]): Promise<string> {
  const { consumerTag } = await channel.consume(queue, message => {
    got.push(message!);
    channel.ack(message!);
  });
  return consumerTag;
}

it('messages follow the consumers of a queue here and back, as they were published', async () => {
  const { old, young } = await bridge('orders');
  await running('orders');
  await old.bindQueue('orders', 'amq.topic', 'order.#');
  await young.assertQueue('other');
  await old.assertQueue('other');
  const publish = (channel: Channel, body: string): unknown =>
    channel.publish('amq.topic', 'order.new', Buffer.from(body), { CC: ['other'] });
  for (let i = 0; i < 3_000; i++) publish(old, `m${i}`);

  const here1: ConsumeMessage[] = [];
  const tag = await consume(young, 'orders', here1);
  await eventually('all messages here', () => here1.length === 3_000);
  expect(bodiesOf(here1)).toEqual(Array.from({ length: 3_000 }, (_, i) => `m${i}`));
  expect(here1[0]!.fields).toMatchObject({ exchange: 'amq.topic', routingKey: 'order.new' });
  // What is published there from now on comes at once.
  publish(old, 'late');
  await eventually('a late one', () => here1.length === 3_001);

  await young.cancel(tag);
  await young.bindQueue('orders', 'amq.topic', 'order.#');
  publish(young, 'for those who went back');
  const there1: ConsumeMessage[] = [];
  await consume(old, 'orders', there1);
  await eventually('one that goes back', () => there1.length === 1);
  expect(there1[0]!.fields.routingKey).toBe('order.new');
  // Neither way leads to queues that the message was not taken from.
  expect([(await old.checkQueue('other')).messageCount, (await young.checkQueue('other')).messageCount]).toEqual([
    0, 0,
  ]);
});

it('moves nothing without consumers, and everything on request', async () => {
  const { old, young } = await bridge('archive');
  for (let i = 0; i < 50; i++) old.sendToQueue('archive', Buffer.from(String(i)));
  await running('archive');
  expect(await rowOf('archive')).toMatchObject({ forwarded: 0 });
  await join('archive', 'to-here');
  await eventually('all here', async () => (await young.checkQueue('archive')).messageCount === 50);
  await join('archive', 'to-there');
  await eventually('all there', async () => (await old.checkQueue('archive')).messageCount === 50);
});

it('slow consumers on both sides share what there is, and do not take it from each other for ever', async () => {
  const { old, young } = await bridge('jobs');
  for (let i = 0; i < 100; i++) old.sendToQueue('jobs', Buffer.from(String(i)));
  await running('jobs');
  // These consumers never acknowledge their message.
  await old.prefetch(1);
  await old.consume('jobs', () => {});
  await young.prefetch(1);
  await young.consume('jobs', () => {});
  const levels = async (): Promise<readonly number[]> => [
    (await old.checkQueue('jobs')).messageCount,
    (await young.checkQueue('jobs')).messageCount,
  ];
  // A message on its way is on neither side.
  await eventually('both to have some, and all together', async () => {
    const [theirs, ours] = await levels();
    return theirs! > 0 && ours! > 0 && theirs! + ours! === 98;
  });
  expect((await rowOf('jobs'))!.forwarded).toBeLessThan(100);
});

it('the bridges of a node share one connection for taking, and another one for publishing', async () => {
  const names = ['one', 'two', 'three'];
  for (const name of names) await bridge(name);
  for (const name of names) await running(name);
  const { old, young } = await bridge('outward');
  const got: ConsumeMessage[] = [];
  await consume(old, 'outward', got);
  young.sendToQueue('outward', Buffer.from('x'));
  await eventually('the message', () => got.length === 1);
  const connections = await new HttpTestClient(there.ports[0]!.management).get<
    readonly { readonly channels: number; readonly client_properties: { readonly connection_name?: string } }[]
  >('/api/connections');
  const ours = connections.filter(({ client_properties: { connection_name: name = '' } }) => isBridgeConnection(name));
  expect(ours.length).toBe(2);
  expect(Math.max(...ours.map(({ channels }) => channels))).toBeGreaterThanOrEqual(names.length);
});

it('a paused bridge moves nothing, but keeps the queues on both sides from expiring', async () => {
  const { old, young } = await bridge('brief');
  await running('brief');
  await http.ask('PUT', '/api/shovels/vhost/%2F/brief/pause');
  const apis = [http, new HttpTestClient(there.ports[0]!.management)];
  for (const channel of [old, young]) channel.sendToQueue('brief', Buffer.from('x'));
  for (const channel of [old, young]) await channel.assertQueue('brief-unused');
  for (const api of apis) {
    await api.ask('PUT', '/api/policies/%2F/brief', { pattern: '^brief$', definition: { expires: 5_000 } });
    await api.ask('PUT', '/api/policies/%2F/unused', { pattern: '^brief-unused$', definition: { expires: 7_000 } });
  }
  for (const api of apis) {
    await eventually(
      'an unused queue to expire',
      async () => (await api.ask('GET', '/api/queues/%2F/brief-unused')).status === 404,
    );
  }
  for (const channel of [old, young])
    expect(await channel.checkQueue('brief')).toMatchObject({ messageCount: 1, consumerCount: 0 });
  expect(await rowOf('brief')).toMatchObject({ exact_state: 'paused' });
});

it('a bridge joins a queue here with one elsewhere, and nothing else', async () => {
  const value = {
    'src-uri': 'amqp://',
    'src-queue': 'a',
    'dest-uri': 'amqp://',
    'dest-queue': 'b',
    bridge: 'on-demand',
  };
  const { status, text } = await http.ask('PUT', '/api/parameters/shovel/%2F/wrong', { value });
  expect([status, text]).toEqual([400, expect.stringMatching(/'bridge' needs a queue of this cluster/)]);
});
