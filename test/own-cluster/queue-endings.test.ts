import type { Channel, ChannelModel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

interface QueueJson {
  readonly messages: number;
  readonly messages_dlx: number;
  readonly message_stats: Readonly<Record<string, number>>;
}

let cluster: RunningCluster;
let client: ChannelModel;
let channel: Channel;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.start(1);
  http = new HttpTestClient(cluster.ports[0]!.management);
  client = await cluster.connect('guest');
  channel = await client.createChannel();
});

afterAll(() => cluster.stop());

const got = async (queue: string): Promise<GetMessage> => (await channel.get(queue)) as GetMessage;

/** One message leaves in each way, and one stays. */
async function useUp(queue: string, options: object, more = {}): Promise<void> {
  const send = (body: string, rest = {}): boolean => channel.sendToQueue(queue, Buffer.from(body), rest);
  const limits = { 'x-delivery-limit': 1, 'x-queue-type': 'quorum' };
  await channel.assertQueue(queue, { maxLength: 1, ...options, arguments: { ...limits, ...more } });
  for (const settle of [
    (message: GetMessage) => channel.ack(message),
    (message: GetMessage) => channel.nack(message, false, false),
    (message: GetMessage) => channel.nack(message),
  ]) {
    send('taken');
    settle(await got(queue));
  }
  channel.nack(await got(queue));
  send('one too many');
  send('to be purged');
  await channel.purgeQueue(queue);
  send('for nobody', { expiration: '1' });
  await expect.poll(async () => (await channel.checkQueue(queue)).messageCount).toBe(0);
  send('stays');
  await channel.checkQueue(queue);
}

const EACH_WAY = { publish: 7, ack: 1, rejected: 1, delivery_limit: 1, maxlen: 1, expired: 1, purged: 1, moved: 0 };

describe('messages that leave a queue', () => {
  it('are told by the way they left, and those that it gave up are lost with at-most-once', async () => {
    await useUp('jobs', {}, { 'x-dead-letter-strategy': 'at-most-once' });
    const { messages, message_stats: stats } = await http.get<QueueJson>('/api/queues/%2F/jobs');
    expect(messages).toBe(1);
    expect(stats).toMatchObject({ ...EACH_WAY, dropped: 4, dead_lettered: 0, cycled: 0 });
    const left = stats.ack! + stats.rejected! + stats.delivery_limit! + stats.maxlen! + stats.expired! + stats.purged!;
    expect(stats.publish).toBe(messages + left);
  });

  it('are kept at the delivery limit without a dead-letter exchange, until the command in the status makes their queue', async () => {
    await useUp('plain', {});
    const row = await http.get<QueueJson>('/api/queues/%2F/plain');
    expect(row).toMatchObject({ messages: 1, messages_dlx: 1, message_stats: { ...EACH_WAY, dropped: 3 } });
    await expect
      .poll(async () => (await runWarren(cluster, 'status')).out)
      .toContain('warren queues declare plain.failed');
    await runWarren(cluster, 'queues', 'declare', 'plain.failed');
    await expect.poll(async () => (await channel.checkQueue('plain.failed')).messageCount).toBe(1);
    const { properties } = await got('plain.failed');
    expect(properties.headers).toMatchObject({
      'x-first-death-reason': 'delivery_limit',
      'x-first-death-queue': 'plain',
    });
  });

  it('are told with a dead-letter exchange, too, and how many of them wait, have arrived, or are lost', async () => {
    await channel.assertQueue('failed');
    await useUp('careful', { deadLetterExchange: '', deadLetterRoutingKey: 'failed' });
    await expect.poll(async () => (await channel.checkQueue('failed')).messageCount).toBe(4);
    await useUp('stuck', { deadLetterExchange: 'missing' });
    const stats = { ...EACH_WAY, dropped: 0, cycled: 0 };
    const read = (queue: string) => http.get<QueueJson>(`/api/queues/%2F/${queue}`);
    await expect
      .poll(() => read('careful'))
      .toMatchObject({ messages_dlx: 0, message_stats: { ...stats, dead_lettered: 4 } });
    expect(await read('stuck')).toMatchObject({ messages_dlx: 4, message_stats: { ...stats, dead_lettered: 0 } });
  });

  it('are told of queues in the memory of one node, too', async () => {
    await useUp('of this connection', { exclusive: true, durable: false });
    const { message_stats: stats } = await http.get<QueueJson>('/api/queues/%2F/of%20this%20connection');
    expect(stats).toMatchObject({ ...EACH_WAY, dropped: 4 });
  });

  it('are no acknowledged ones if an operator has moved them', async () => {
    await channel.assertQueue('from');
    channel.sendToQueue('from', Buffer.from('x'));
    await channel.checkQueue('from');
    const moved = await http.ask('POST', '/api/warren/queues/%2F/from/move', { to: 'failed' });
    expect(moved.json).toMatchObject({ moved: 1 });
    const { message_stats: stats } = await http.get<QueueJson>('/api/queues/%2F/from');
    expect(stats).toMatchObject({ publish: 1, ack: 0, moved: 1 });
  });
});

describe('queues that drop messages', () => {
  it('are shown by warren status', async () => {
    const { out } = await runWarren(cluster, 'status');
    expect(out).toMatch(
      /^warning: queue jobs has dropped 1 message: returned too often, and there is no dead-letter exchange$/m,
    );
  });

  it('are named by the log, once for each reason, and by the status', async () => {
    const named = cluster.warnings.filter(text => text.startsWith('a queue drops messages'));
    const missing = 'and there is no dead-letter exchange';
    // Once for each queue.
    expect(named.sort()).toEqual([
      `a queue drops messages: rejected by consumers, ${missing}`,
      `a queue drops messages: rejected by consumers, ${missing}`,
      `a queue drops messages: rejected by consumers, ${missing}`,
      `a queue drops messages: returned too often, ${missing}`,
      `a queue drops messages: returned too often, ${missing}`,
    ]);
    const address = `127.0.0.1:${cluster.ports[0]!.grpc}`;
    const admin = await AdminClient.connect(new Map(Object.entries({ address })));
    const { droppingQueues } = await admin.call('getStatus', {});
    admin.close();
    expect(
      droppingQueues.filter(({ queue }) => queue === 'jobs').map(({ dropped, failed }) => [dropped, failed]),
    ).toEqual([
      [1n, true],
      [1n, true],
      [1n, false],
      [1n, false],
    ]);
  });

  it('show in the metrics by the names of RabbitMQ', async () => {
    const { text } = await new HttpTestClient(cluster.ports[0]!.metrics, '').ask('GET', '/metrics');
    for (const reason of ['maxlen', 'expired', 'rejected', 'delivery_limit']) {
      const [lost, kept] = reason === 'delivery_limit' ? [2, 3] : [3, 2];
      const name = `rabbitmq_global_messages_dead_lettered_${reason}_total{queue_type="rabbit_quorum_queue"`;
      expect(text).toContain(`${name},dead_letter_strategy="disabled"} ${lost}\n`);
      expect(text).toContain(`${name},dead_letter_strategy="at_least_once"} ${kept}\n`);
    }
    const confirmed = '{queue_type="rabbit_quorum_queue",dead_letter_strategy="at_least_once"} 5\n';
    expect(text).toContain(`rabbitmq_global_messages_dead_lettered_confirmed_total${confirmed}`);
    const monitor = new HttpTestClient(cluster.ports[0]!.metrics, '');
    const each = await monitor.ask('GET', '/metrics/detailed?family=queue_ending_metrics');
    expect(each.text).toContain('rabbitmq_detailed_queue_messages_dropped_total{vhost="/",queue="jobs"} 4\n');
    expect(each.text).toContain('rabbitmq_detailed_queue_dead_letters{vhost="/",queue="stuck"} 4\n');
  });
});
