import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { type ChannelModel, type ConfirmChannel, connect } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LAG_MAX_MS } from '../../src/queue/commands/shard-time.ts';
import { DevCluster, PROGRAM } from '../harness/nodes/warren-cluster.ts';
import { eventually, nowMs } from '../harness/waiting.ts';

const MESSAGES = 3_000;
/** The messages are due while nodes are killed and restarted. */
const FIRST_MS = 5_000;
const LAST_MS = 15_000;

let cluster: DevCluster;
const clients: ChannelModel[] = [];

beforeAll(async () => {
  cluster = await DevCluster.start({ restartAfterMs: 500 });
});

afterAll(async () => {
  await Promise.allSettled(clients.map(client => client.close()));
  await cluster?.stop();
});

async function open(node: string): Promise<ConfirmChannel> {
  const client = await connect(cluster.url(node), { timeout: 60_000 });
  client.on('error', () => {});
  clients.push(client);
  const channel = await client.createConfirmChannel();
  channel.on('error', () => {});
  return channel;
}

async function warren(...words: readonly string[]): Promise<string> {
  const args = [PROGRAM, ...words, '--address', `127.0.0.1:${cluster.node('warren-1').grpc}`];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}

it('delayed messages arrive once, and none too early, while the leaders of their shards are killed', async () => {
  const channel = await open('warren-1');
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'topic' } });
  await channel.assertQueue('jobs', { durable: true });
  await channel.bindQueue('jobs', 'later', 'job.#');
  const due = new Map<string, { readonly delayMs: number; readonly atMs: number }>();
  const came = new Map<string, number>();
  const early: string[] = [];
  let isClosed = false;
  channel.on('close', () => {
    isClosed = true;
  });
  await channel.prefetch(500);
  await channel.consume('jobs', message => {
    const body = message!.content.toString();
    const { delayMs, atMs } = due.get(body)!;
    came.set(body, (came.get(body) ?? 0) + 1);
    if (nowMs() < atMs) early.push(body);
    expect(message!.properties.headers).toEqual({ 'x-delay': -delayMs });
    channel.ack(message!);
  });
  // What is published on a node waits in a shard that it leads.
  const victims = ['warren-0', 'warren-2'];
  for (const name of victims) {
    const publisher = await open(name);
    for (let i = 0; i < MESSAGES / victims.length; i++) {
      const delayMs = FIRST_MS + ((i * 7_919) % (LAST_MS - FIRST_MS));
      const body = `${name} ${i}`;
      due.set(body, { delayMs, atMs: nowMs() + delayMs });
      publisher.publish('later', `job.${i}`, Buffer.from(body), { persistent: true, headers: { 'x-delay': delayMs } });
    }
    await publisher.waitForConfirms();
  }
  for (const name of victims) {
    cluster.kill(name);
    await cluster.revive(name);
    await cluster.allServing();
  }
  await eventually('all messages', () => came.size === MESSAGES || isClosed);
  expect(isClosed, 'the node that was not killed has closed the channel of the consumer').toBe(false);
  expect([...came].filter(([, times]) => times !== 1)).toEqual([]);
  expect(early).toEqual([]);
});

/** The time of a busy shard can lag, so a message can become due later, but never earlier (R28). */
const withLaterDue = (row: { readonly due: string }): object => ({
  ...row,
  due: expect.toSatisfy((due: string) => due >= row.due && Date.parse(due) <= Date.parse(row.due) + LAG_MAX_MS),
});

it('operators list and cancel what an exchange holds back, wherever it waits', async () => {
  const nodes = cluster.nodes.map(({ name }) => name);
  const routingKeys = nodes.map(name => `of ${name}`);
  const channel = await open('warren-1');
  await channel.assertExchange('calendar', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  for (const [i, name] of nodes.entries()) {
    const publisher = await open(name);
    const headers = { 'x-delay': (3 - i) * 3_600_000 };
    publisher.publish('calendar', routingKeys[i]!, Buffer.from('x'), { headers, messageId: `m${i}` });
    await publisher.waitForConfirms();
  }
  const listed = JSON.parse(await warren('delays', 'list', 'calendar', '--json'));
  expect(listed).toMatchObject([
    { routingKey: routingKeys[2], messageId: 'm2' },
    { routingKey: routingKeys[1], messageId: 'm1' },
    { routingKey: routingKeys[0], messageId: 'm0' },
  ]);
  expect(Date.parse(listed[0].due) - Date.now()).toBeGreaterThan(3_500_000);
  expect(await warren('delays', 'cancel', 'calendar', listed[1].id)).toBe('cancelled 1 message\n');
  expect(await warren('delays', 'cancel', 'calendar', listed[1].id)).toContain('1 no longer delayed');
  expect(JSON.parse(await warren('delays', 'list', 'calendar', '--json'))).toEqual(
    [listed[0], listed[2]].map(withLaterDue),
  );
  expect(await warren('delays', 'cancel', 'calendar', '--all')).toBe('cancelled 2 messages\n');
});
