import type { ChannelModel, ConfirmChannel, ConsumeMessage, GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const PARTITIONS = { 'x-parts': 6 };
const ascending = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);

let cluster: RunningCluster;
let connection: ChannelModel;
let publisher: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  connection = await cluster.connect('guest');
  publisher = await connection.createConfirmChannel();
});

afterAll(() => cluster.stop());

async function declare(queue: string, more: object = {}): Promise<void> {
  await publisher.assertQueue(queue, { arguments: { ...PARTITIONS, ...more } });
}

async function fill(queue: string, count: number): Promise<string[]> {
  const bodies = ascending(count);
  for (const body of bodies) publisher.sendToQueue(queue, Buffer.from(body));
  await publisher.waitForConfirms();
  return bodies;
}

const count = async (queue: string): Promise<number> => (await publisher.checkQueue(queue)).messageCount;
const sorted = (bodies: readonly string[]): string[] => bodies.toSorted((a, b) => Number(a) - Number(b));

it('several AMQP consumers take all messages of a queue with partitions, within their prefetch', async () => {
  await declare('busy');
  const all = new Map<string, number>();
  for (let node = 0; node < 3; node++) {
    for (const prefetch of [1, 10, 200]) {
      const channel = await (await cluster.connect('guest', { node })).createChannel();
      await channel.prefetch(prefetch);
      let held = 0;
      await channel.consume('busy', message => {
        expect(++held).toBeLessThanOrEqual(prefetch);
        const { fields, content } = message as ConsumeMessage;
        setImmediate(() => {
          held--;
          // Each fifth message comes again.
          const isReturned = Number(content) % 5 === 0 && !fields.redelivered;
          if (isReturned) channel.nack(message!);
          else channel.ack(message!);
          if (!isReturned) all.set(`${content}`, (all.get(`${content}`) ?? 0) + 1);
        });
      });
    }
  }
  const bodies = await fill('busy', 5_000);
  await expect.poll(() => all.size).toBe(bodies.length);
  expect([...all.values()].every(times => times === 1)).toBe(true);
  await expect.poll(() => count('busy')).toBe(0);
});

it('clients of all protocols take all messages of a queue with partitions', async () => {
  await declare('spoken');
  const { amqp, grpc, stomp, mqtt } = cluster.ports[1]!;

  const bodies = await fill('spoken', 100);
  const rhea = await RheaClient.connect(amqp);
  const receiver = await rhea.receiver('/queues/spoken');
  const seen: string[] = [];
  while (seen.length < bodies.length) {
    const { message, delivery } = await receiver.next();
    seen.push(`${(message.body as { readonly content: Buffer }).content}`);
    delivery.accept();
  }
  await receiver.drain();
  await rhea.close();
  expect(sorted(seen)).toEqual(bodies);

  await fill('spoken', 100);
  const client = await RawStompClient.enter(stomp);
  client.send('SUBSCRIBE', {
    id: 'all',
    destination: '/amq/queue/spoken',
    ack: 'client-individual',
    'prefetch-count': 3,
  });
  seen.length = 0;
  while (seen.length < bodies.length) {
    const { headers, body } = await client.next('MESSAGE');
    seen.push(body);
    client.send('ACK', { id: headers.ack });
  }
  await client.leave();
  expect(sorted(seen)).toEqual(bodies);

  await fill('spoken', 100);
  const warren = await connect([`127.0.0.1:${grpc}`]);
  seen.length = 0;
  for await (const message of (await warren.queue('spoken', { arguments: PARTITIONS })).consume({ prefetch: 7 })) {
    seen.push(message.text());
    message.ack();
    if (seen.length === bodies.length) break;
  }
  await warren.close();
  expect(sorted(seen)).toEqual(bodies);

  await publisher.bindQueue('spoken', 'amq.topic', 'a.b');
  const sender = await RawMqttClient.enter(mqtt, { clientId: 'sender' });
  for (let messageId = 1; messageId <= 5; messageId++) {
    sender.send({ cmd: 'publish', topic: 'a/b', payload: `${messageId}`, qos: 1, messageId });
    await sender.next('puback');
  }
  sender.drop();
  expect(await count('spoken')).toBe(5);
});

it('dead letters, retries and pauses work in all partitions', async () => {
  await declare('late', { 'x-message-ttl': 200, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'letters' });
  await declare('letters');
  const bodies = await fill('late', 60);
  await expect.poll(() => count('letters')).toBe(bodies.length);
  const { properties } = (await publisher.get('letters')) as GetMessage;
  expect(properties.headers?.['x-death']).toMatchObject([{ queue: 'late', reason: 'expired', count: 1 }]);

  await declare('paused');
  expect((await runWarren(cluster, 'queues', 'pause', 'paused')).error).toBe('');
  await fill('paused', 60);
  const channel = await connection.createChannel();
  const seen: string[] = [];
  await channel.consume('paused', message => seen.push(`${message!.content}`), { noAck: true });
  expect(await count('paused')).toBe(60);
  expect(seen).toEqual([]);
  expect((await runWarren(cluster, 'queues', 'resume', 'paused')).error).toBe('');
  await expect.poll(() => sorted(seen)).toEqual(ascending(60));
});

it.each([
  [{ 'x-max-priority': 3 }, {}, 'maximum priority'],
  [{ 'x-single-active-consumer': true }, {}, 'single active consumer'],
  [{ 'x-rate-limit': 3 }, {}, 'rate limit'],
  [{ 'x-expires': 3_000 }, {}, 'expiry'],
  [{ 'x-history-max-age': '1D' }, {}, 'history'],
  [{ 'x-parts': 65 }, {}, 'expected an integer from 1 to 64'],
  [{}, { autoDelete: true }, 'auto-delete'],
  [{}, { durable: false }, 'transient'],
  [{ 'x-queue-type': 'stream' }, {}, 'x-parts'],
])('refuses partitions with %j %j, and says why', async (more, options, reason) => {
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  await expect(channel.assertQueue('refused', { ...options, arguments: { ...PARTITIONS, ...more } })).rejects.toThrow(
    reason,
  );
});
