import { createHash, randomBytes } from 'node:crypto';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { type ChannelModel, type ConfirmChannel, connect, type GetMessage, type Options } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LIMITS } from '../../src/node/config/limits.ts';
import { LoopbackServer } from '../harness/nodes/loopback-server.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { ServerCluster } from '../harness/nodes/warren-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** A message of the largest size is larger than each cache and buffer on its way. The small one shows that it blocks nothing. */
const BODIES = [randomBytes(LIMITS.messageBytesCeiling), Buffer.from('a small one')];
const CONFIGURATION = 'push: { hosts: [127.0.0.1] }';

const digestOf = (body: Uint8Array): string => createHash('sha1').update(body).digest('hex');
const DIGESTS = BODIES.map(digestOf);

/** A cluster, and a client of it. */
class Site {
  cluster!: ServerCluster;
  channel!: ConfirmChannel;
  #client: ChannelModel | undefined;

  async start(nodes: number): Promise<void> {
    this.cluster = await ServerCluster.start({ nodes, configuration: CONFIGURATION });
    this.#client = await connect(this.cluster.url('warren-0'));
    this.channel = await this.#client.createConfirmChannel();
  }

  async stop(): Promise<void> {
    // This waits until the acknowledgements are stored. For the close of a connection, the node waits only 5 s.
    await this.channel?.close();
    await this.#client?.close();
    await this.cluster?.stop();
  }

  async warren(...words: string[]): Promise<void> {
    const { code, error } = await runHere([...words, '--address', `127.0.0.1:${this.cluster.nodes[0]!.grpc}`]);
    expect(code, error).toBe(0);
  }

  async publish(exchange: string, key: string, options: Options.Publish = {}): Promise<void> {
    for (const body of BODIES) this.channel.publish(exchange, key, body, { persistent: true, ...options });
    await this.channel.waitForConfirms();
  }

  /** Declares a queue, and publishes the messages to it. */
  async fill(queue: string, settings: object = {}): Promise<void> {
    await this.channel.assertQueue(queue, { arguments: settings });
    await this.publish('', queue);
  }

  /** Takes as many messages as were published, and lets `end` settle each. Returns their digests. */
  async take(queue: string, end = (message: GetMessage) => this.channel.ack(message)): Promise<string[]> {
    const digests: string[] = [];
    for (const _ of BODIES) {
      const message = await eventually(`a message in ${queue}`, () => this.channel.get(queue));
      digests.push(digestOf(message.content));
      end(message);
    }
    return digests;
  }

  reject(queue: string, isRequeued = false): Promise<string[]> {
    return this.take(queue, message => this.channel.reject(message, isRequeued));
  }

  shovel(name: string, definition: object): Promise<void> {
    return this.warren('shovels', 'add', name, JSON.stringify({ 'src-uri': 'amqp://', ...definition }));
  }
}

const site = new Site();

beforeAll(() => site.start(3));
afterAll(() => site.stop());

const deadLettersTo = (queue: string) => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue });

/** Each way gets the name of a queue to declare, and an empty queue. It returns the digests if the messages end elsewhere. */
const WAYS: Readonly<Record<string, (from: string, to: string) => Promise<unknown>>> = {
  'dead letters that were rejected': async (from, to) => {
    await site.fill(from, deadLettersTo(to));
    await site.reject(from);
  },
  'dead letters that have expired': (from, to) => site.fill(from, { ...deadLettersTo(to), 'x-message-ttl': 1 }),
  'dead letters that a length limit drops': (from, to) => site.fill(from, { ...deadLettersTo(to), 'x-max-length': 0 }),
  'dead letters that a length limit refuses': async (from, to) => {
    const full = { ...deadLettersTo(to), 'x-max-length': 0, 'x-overflow': 'reject-publish-dlx' };
    await expect(site.fill(from, full)).rejects.toThrow('nacked');
  },
  'dead letters at the delivery limit': async (from, to) => {
    await site.fill(from, { ...deadLettersTo(to), 'x-delivery-limit': 0 });
    await site.reject(from, true);
  },
  'dead letters that wait for their exchange': async (from, to) => {
    await site.fill(from, { 'x-dead-letter-exchange': from });
    await site.reject(from);
    await eventually('the letters to be stuck', async () => (await site.cluster.status()).stuckQueues.length > 0);
    await site.channel.assertExchange(from, 'fanout');
    await site.channel.bindQueue(to, from, '');
  },
  'a delayed exchange': async (from, to) => {
    await site.channel.assertExchange(from, 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
    await site.channel.bindQueue(to, from, '');
    await site.publish(from, '', { headers: { 'x-delay': 1_000 } });
  },
  'a redrive': async (from, to) => {
    await site.channel.assertQueue(from);
    await site.fill(`${from}.work`, deadLettersTo(from));
    await site.reject(`${from}.work`);
    await eventually('the letters', async () => (await site.channel.checkQueue(from)).messageCount === BODIES.length);
    await site.warren('messages', 'redrive', from, '--to', to);
  },
  'a history, to a consumer': async from => {
    await site.fill(from, { 'x-history-max-age': '1D' });
    await site.take(from);
    const digests: string[] = [];
    await site.channel.prefetch(BODIES.length);
    const { consumerTag } = await site.channel.consume(
      `amq.history.${from}`,
      message => digests.push(digestOf(message!.content)),
      { arguments: { 'x-stream-offset': 'first' } },
    );
    await eventually('the past messages', () => digests.length === BODIES.length);
    site.channel.ackAll();
    await site.channel.cancel(consumerTag);
    return digests;
  },
  'a replay': async (from, to) => {
    await site.fill(from, { 'x-history-max-age': '1D' });
    await site.take(from);
    await site.warren('messages', 'replay', from, '--from', '1h', '--to', to);
  },
  'a shovel within the cluster': async (from, to) => {
    await site.fill(from);
    await site.shovel(from, { 'src-queue': from, 'dest-uri': 'amqp://', 'dest-queue': to });
  },
  'a shovel over AMQP': async (from, to) => {
    await site.fill(from);
    const uri = site.cluster.url('warren-1');
    await site.shovel(from, { 'src-uri': uri, 'src-queue': from, 'dest-uri': uri, 'dest-queue': to });
  },
  'a webhook': async from => {
    const digests: string[] = [];
    const receiver = new LoopbackServer(
      createServer(async (request, response) => {
        digests.push(digestOf(Buffer.concat(await request.toArray())));
        response.writeHead(204).end();
      }),
    );
    await receiver.open();
    await site.fill(from);
    await site.shovel(from, { 'src-queue': from, 'dest-uri': `http://${receiver.authority}/`, 'dest-timeout': 120 });
    await eventually('the calls', () => digests.length === BODIES.length).finally(() => receiver.close());
    return digests;
  },
  'a queue that moves': async from => {
    await site.fill(from);
    const shard = async () => (await site.cluster.status()).queues!.find(({ name }) => name === from)!.shard;
    const before = await shard();
    await site.warren('queues', 'relocate', from);
    await eventually('another shard', async () => (await shard()) !== before);
    return site.take(from);
  },
  'a backup and its restore': async from => {
    const [first, second] = [new Site(), new Site()];
    try {
      await Promise.all([first.start(1), second.start(1)]);
      await first.fill(from);
      const file = join(first.cluster.directory, 'backup');
      await first.warren('backup', file);
      await second.warren('restore', file);
      return await second.take(from);
    } finally {
      await Promise.all([first.stop(), second.stop()]);
    }
  },
};

it.each(Object.keys(WAYS))('a message of the largest size passes through %s', async way => {
  const name = way.replace(/\W+/g, '-');
  const to = `${name}.to`;
  // Another node leads this queue, so messages travel to it and back.
  await site.cluster.ask(client => client.api('PUT', `queues/%2F/${to}`, { durable: true }), 'warren-1');
  const arrived = ((await WAYS[way]!(name, to)) as string[] | undefined) ?? (await site.take(to));
  expect(arrived.toSorted()).toEqual(DIGESTS.toSorted());
});
