import { once } from 'node:events';
import type { Socket } from 'node:net';
import { type ConfirmChannel, connect } from 'amqplib';
import { connectAsync } from 'mqtt';
import rhea from 'rhea';
import { delay } from '../../test/harness/waiting.ts';

/** The ports of a node on this machine. */
export interface Address {
  readonly amqp: number;
  readonly mqtt?: number;
}

/** The clients of one node. */
export interface Turn {
  /** Runs before the time begins. */
  prepare?(forMs: number): Promise<void>;
  /** Returns the time of each message in milliseconds. */
  run(forMs: number): Promise<number[]>;
  close(): Promise<unknown>;
}

const HOST = '127.0.0.1';
const LOGIN = { username: 'guest', password: 'guest' };
const BODY = Buffer.alloc(100, 'x');
const PREFETCH = 100;
const PACED_PER_MS = 0.5;
/** More than any broker hands out with `basic.get`. */
const GETS_PER_MS_MAX = 10;

async function oneAtATime(forMs: number, step: () => Promise<unknown>): Promise<number[]> {
  const times: number[] = [];
  for (let atMs = performance.now(), endMs = atMs + forMs; atMs < endMs; atMs = performance.now()) {
    await step();
    times.push(performance.now() - atMs);
  }
  return times;
}

async function paced(forMs: number, step: () => Promise<unknown>): Promise<number[]> {
  const times: Promise<number>[] = [];
  for (const beganMs = performance.now(); times.length < forMs * PACED_PER_MS; await delay(1)) {
    const atMs = performance.now();
    while (times.length < (atMs - beganMs) * PACED_PER_MS) times.push(step().then(() => performance.now() - atMs));
  }
  return Promise.all(times);
}

async function openChannel({ amqp }: Address, queue: string) {
  const connection = await connect({ hostname: HOST, port: amqp, ...LOGIN }, { noDelay: true });
  const channel = await connection.createConfirmChannel();
  await channel.assertQueue(queue, { arguments: { 'x-queue-type': 'quorum' } });
  return { channel, close: () => connection.close() };
}

const publish = (channel: ConfirmChannel, queue: string): Promise<void> =>
  new Promise((resolve, reject) => {
    channel.sendToQueue(queue, BODY, { persistent: true }, error => (error ? reject(error) : resolve()));
  });

async function amqp(node: Address, queue: string, pace: typeof paced): Promise<Turn> {
  const [publisher, consumer] = [await openChannel(node, queue), await openChannel(node, queue)];
  await consumer.channel.prefetch(PREFETCH);
  return {
    async run(forMs) {
      const { channel } = consumer;
      const { consumerTag } = await channel.consume(queue, message => message && channel.ack(message));
      const times = await pace(forMs, () => publish(publisher.channel, queue));
      await channel.cancel(consumerTag);
      return times;
    },
    close: () => Promise.all([publisher.close(), consumer.close()]),
  };
}

async function get(node: Address): Promise<Turn> {
  const queue = 'get';
  const { channel, close } = await openChannel(node, queue);
  return {
    async prepare(forMs) {
      const { messageCount } = await channel.checkQueue(queue);
      const length = forMs * GETS_PER_MS_MAX - messageCount;
      await Promise.all(Array.from({ length }, () => publish(channel, queue)));
    },
    run: forMs =>
      oneAtATime(forMs, async () => {
        const message = await channel.get(queue);
        if (message === false) throw new Error('the queue is empty');
        channel.ack(message);
      }),
    close,
  };
}

async function amqp10(node: Address): Promise<Turn> {
  const queue = 'amqp-1.0';
  await (await openChannel(node, queue)).close();
  const options = { host: HOST, port: node.amqp, ...LOGIN, tcp_no_delay: true, reconnect: false };
  const [publisher, consumer] = [rhea.connect(options), rhea.connect(options)];
  const sender = publisher.open_sender(`/queues/${queue}`);
  await once(sender, 'sendable');
  const message = { durable: true, body: rhea.message.data_section(BODY) };
  return {
    async run(forMs) {
      const receiver = consumer.open_receiver({ source: `/queues/${queue}`, credit_window: PREFETCH });
      await once(receiver, 'receiver_open');
      const times = await oneAtATime(forMs, () => {
        sender.send(message);
        return once(sender, 'accepted');
      });
      receiver.close();
      await once(receiver, 'receiver_close');
      return times;
    },
    close: () =>
      Promise.all(
        [publisher, consumer].map(connection => {
          connection.close();
          return once(connection, 'connection_close');
        }),
      ),
  };
}

/** The subscriber's session stays, so that the broker stores each message. */
async function mqtt({ mqtt: port }: Address): Promise<Turn> {
  const open = async (clientId: string, clean: boolean) => {
    const client = await connectAsync(`mqtt://${HOST}:${port}`, { ...LOGIN, clientId, clean });
    (client.stream as Socket).setNoDelay();
    return client;
  };
  const [publisher, subscriber] = [await open('publisher', true), await open('subscriber', false)];
  await subscriber.subscribeAsync('singles', { qos: 1 });
  return {
    run: forMs => oneAtATime(forMs, () => publisher.publishAsync('singles', BODY, { qos: 1 })),
    close: () => Promise.all([publisher.endAsync(), subscriber.endAsync()]),
  };
}

const atEach = (open: (node: Address) => Promise<Turn>) => (nodes: readonly Address[]) => Array.fromAsync(nodes, open);

/** Each load has one queue, and clients at each node. */
export const LOADS: Readonly<Record<string, (nodes: readonly Address[]) => Promise<Turn[]>>> = {
  amqp: atEach(node => amqp(node, 'amqp', oneAtATime)),
  'amqp-1.0': atEach(amqp10),
  mqtt: atEach(mqtt),
  get: atEach(get),
  paced: atEach(node => amqp(node, 'paced', paced)),
};
