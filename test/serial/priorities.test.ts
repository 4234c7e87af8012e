import { type Channel, type ChannelModel, type ConsumeMessage, connect } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const MESSAGES = 1_000;
const HELD = 50;

let cluster: DevCluster;
const clients: ChannelModel[] = [];

beforeAll(async () => {
  cluster = await DevCluster.start({ restartAfterMs: 500 });
});

afterAll(async () => {
  await Promise.allSettled(clients.map(client => client.close()));
  await cluster?.stop();
});

async function client(node: string): Promise<ChannelModel> {
  const opened = await connect(cluster.url(node), { timeout: 60_000 });
  opened.on('error', () => {});
  clients.push(opened);
  return opened;
}

/** Consumes with a prefetch until `count` messages have arrived. Unacknowledged ones stay with the channel. */
async function take(channel: Channel, queue: string, count: number, done: (message: ConsumeMessage) => void) {
  const taken: ConsumeMessage[] = [];
  await channel.prefetch(HELD);
  await channel.consume(queue, message => {
    taken.push(message!);
    done(message!);
  });
  await eventually(`${count} messages of ${queue}`, async () => taken.length >= count);
  return taken;
}

const textOf = ({ content }: ConsumeMessage): string => content.toString();

it('the highest priority comes first, over a kill of the leader, and again where rejected messages go', async () => {
  const publisher = await (await client('warren-1')).createConfirmChannel();
  const deadLetters = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'rejected' };
  await publisher.assertQueue('jobs', { durable: true, maxPriority: 9, arguments: deadLetters });
  await publisher.assertQueue('rejected', { durable: true, maxPriority: 3 });
  const sent = Array.from({ length: MESSAGES }, (_, i) => ({ body: `${i}`, priority: (i * 7) % 12 }));
  for (const { body, priority } of sent) {
    publisher.sendToQueue('jobs', Buffer.from(body), { persistent: true, priority });
  }
  await publisher.waitForConfirms();
  const leader = await cluster.leaderOf('jobs');
  const other = cluster.nodes.find(({ name }) => name !== leader)!.name;
  const consumers = await client(other);
  const holder = await consumers.createChannel();
  await take(holder, 'jobs', HELD, () => {});
  cluster.kill(leader);
  await holder.close();
  const worker = await consumers.createChannel();
  const taken = await take(worker, 'jobs', MESSAGES, message => worker.nack(message, false, false));
  // 11 counts as 9, and sort keeps the order in which they were sent.
  const inOrder = sent.toSorted((a, b) => Math.min(b.priority, 9) - Math.min(a.priority, 9));
  expect(taken.map(textOf)).toEqual(inOrder.map(({ body }) => body));
  expect(taken.filter(({ fields }) => fields.redelivered)).toHaveLength(HELD);

  await eventually('the rejected messages', async () => {
    const { messageCount } = await worker.checkQueue('rejected');
    return messageCount === MESSAGES;
  });
  const rejected = await take(worker, 'rejected', MESSAGES, message => worker.ack(message));
  const priorities = rejected.map(({ properties }) => Math.min(properties.priority, 3));
  expect(priorities).toEqual(priorities.toSorted((a, b) => b - a));
});
