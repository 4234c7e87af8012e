import { readFileSync, rmSync } from 'node:fs';
import { type ChannelModel, connect } from 'amqplib';
import { afterEach, expect, it } from 'vitest';
import { wholeCluster } from '../harness/nodes/cluster-members.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const HISTORY = 'amq.history.orders';
const KEPT = { arguments: { 'x-history-max-age': '7D' } };
/** More than a leader keeps for followers that are away (R13), so that only a snapshot helps. */
const MESSAGES = 1_800;
const BODY_BYTES = 64 * 1024;

let cluster: ServerCluster | undefined;
const clients: ChannelModel[] = [];

afterEach(async () => {
  await Promise.allSettled(clients.splice(0).map(client => client.close()));
  await cluster?.stop();
  cluster = undefined;
});

async function open(node: string): Promise<ChannelModel> {
  const client = await connect(cluster!.url(node), { timeout: 60_000 });
  client.on('error', () => {});
  clients.push(client);
  return client;
}

const orderOf = (number: number): Buffer => Buffer.alloc(BODY_BYTES, `order ${number} `);

/** Brings orders into the queue and takes them out again, so that only the history has them. */
async function work(node: string, first: number, count: number): Promise<void> {
  const channel = await (await open(node)).createConfirmChannel();
  let done = 0;
  await channel.prefetch(200);
  await channel.consume('orders', message => {
    channel.ack(message!);
    done++;
  });
  for (let i = first; i < first + count; i++) {
    channel.sendToQueue('orders', orderOf(i));
    if (i % 100 === 0) await channel.waitForConfirms();
  }
  await channel.waitForConfirms();
  await eventually('all orders to be done', () => done === count);
  await channel.close();
}

async function historySeenBy(node: string, count: number): Promise<Buffer[]> {
  const channel = await (await open(node)).createChannel();
  const found: Buffer[] = [];
  await channel.prefetch(100);
  const take = { arguments: { 'x-stream-offset': 'first' } };
  await channel.consume(
    HISTORY,
    message => {
      found.push(message!.content);
      channel.ack(message!);
    },
    take,
  );
  await eventually('the history to be read', () => found.length >= count);
  await channel.close();
  return found;
}

it('goes to new replicas of its queue, with what consumers have acknowledged long ago', async () => {
  const one = await ServerCluster.start({});
  cluster = one;
  await (await (await open('warren-0')).createChannel()).assertQueue('orders', KEPT);
  await work('warren-0', 0, MESSAGES);
  const untouched = await one.leaderOf('orders');
  const refilled = one.nodes.map(({ name }) => name).filter(name => name !== untouched);
  for (const name of refilled) {
    await wholeCluster(one);
    await one.stopNode(name);
    rmSync(one.dataDirectory(name), { recursive: true });
    one.startNode(name);
    await one.serving(name);
  }
  await wholeCluster(one);
  for (const name of refilled) expect(readFileSync(one.logFile(name), 'utf8')).toContain('installed a snapshot');

  await one.stopNode(untouched);
  await work(refilled[0]!, MESSAGES, 1);
  const found = await historySeenBy(refilled[1]!, MESSAGES + 1);
  expect(found).toHaveLength(MESSAGES + 1);
  expect(found.findIndex((body, i) => !body.equals(orderOf(i)))).toBe(-1);
});
