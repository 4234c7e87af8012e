import { createServer } from 'node:http';
import { connect } from '../../../src/client/client.ts';
import { LoopbackServer } from '../nodes/loopback-server.ts';
import { runWarren } from '../nodes/run-warren.ts';
import type { RunningCluster } from '../nodes/running-cluster.ts';
import { delay } from '../waiting.ts';
import { sessionQueue } from './job-holders.ts';
import { left } from './left.ts';
import { RawMqttClient } from './mqtt-client.ts';
import { RheaClient } from './rhea-client.ts';
import { RawStompClient } from './stomp-client.ts';

/** The release of the workers that have one, and the most jobs that each takes at a time. */
export const RELEASE = '1.2';
const ROOM = 10;
const POLL_MS = 20;

export interface Order {
  readonly cluster: RunningCluster;
  /** Unique. The names of the client and of its queue follow from it. */
  readonly id: string;
  readonly got: (body: string, ack: () => void) => void;
  /** Called when a client that polls has found the queue empty. */
  readonly gotNone: () => void;
}

/** A way to take the messages of a queue. */
export interface Taker {
  /** `worker`: it has a release. `device`: it has none, and its own queue. `passer`: it passes jobs on. */
  readonly role: 'worker' | 'device' | 'passer';
  readonly polls?: boolean;
  /** It acknowledges jobs without `ack`. */
  readonly keepsNone?: boolean;
  /** Creates the queue, if other clients cannot, and returns its name. */
  readonly ownQueue?: (order: Order) => Promise<string>;
  /** Returns a function that ends the client. */
  readonly start: (order: Order) => Promise<() => unknown>;
}

const workerName = (id: string): string => `${id}@${RELEASE}`;
/** Clients use the last node, and operators the first. */
const portsOf = ({ cluster }: Order) => cluster.ports.at(-1)!;

async function amqpChannel({ cluster, id }: Order, name = workerName(id)) {
  const client = await cluster.connect('guest', { name, node: cluster.ports.length - 1 });
  return { channel: await client.createChannel(), end: () => left(client) };
}

const consumer = (isOfChannel: boolean): Taker => ({
  role: 'worker',
  async start(order) {
    const { channel, end } = await amqpChannel(order);
    await channel.prefetch(ROOM, isOfChannel);
    await channel.consume(order.id, message => message && order.got(`${message.content}`, () => channel.ack(message)));
    return end;
  },
});

/** Repeats a step until it fails because its client has ended, or until the returned function is called. */
function repeat(step: () => Promise<unknown>, end: () => unknown): () => unknown {
  let isOver = false;
  void (async () => {
    while (!isOver) await step();
  })().catch(() => {});
  return () => {
    isOver = true;
    return end();
  };
}

/** `take` asks for one job, and tells whether there was one. */
function poll(order: Order, take: () => Promise<boolean>, end: () => unknown): () => unknown {
  return repeat(async () => {
    if (await take()) return;
    order.gotNone();
    await delay(POLL_MS);
  }, end);
}

async function shovel({ cluster, id }: Order, destination: object): Promise<() => Promise<unknown>> {
  const definition = { 'src-uri': 'amqp://', 'src-queue': id, 'src-prefetch-count': ROOM, ...destination };
  const { code, error } = await runWarren(cluster, 'shovels', 'add', id, JSON.stringify(definition));
  if (code !== 0) throw new Error(error);
  return () => runWarren(cluster, 'shovels', 'delete', id, '--yes');
}

const enterMqtt = (order: Order) =>
  RawMqttClient.enter(
    portsOf(order).mqtt,
    { clientId: order.id, clean: false, properties: { sessionExpiryInterval: 3_600, receiveMaximum: ROOM } },
    5,
  );

/** The raw clients give up when nothing comes for a while. */
function unlessSilent(error: Error): undefined {
  if (!error.message.startsWith('nothing comes')) throw error;
  return undefined;
}

export const TAKERS = {
  consumer: consumer(false),
  'prefetch of the channel': consumer(true),
  get: {
    role: 'worker',
    polls: true,
    async start(order) {
      const { channel, end } = await amqpChannel(order);
      const take = async (): Promise<boolean> => {
        const message = await channel.get(order.id);
        if (message) order.got(`${message.content}`, () => channel.ack(message));
        return message !== false;
      };
      return poll(order, take, end);
    },
  },
  drain: {
    role: 'worker',
    polls: true,
    async start(order) {
      const client = await RheaClient.connect(portsOf(order).amqp, { container_id: workerName(order.id) });
      const receiver = await client.receiver({ source: `/queues/${order.id}`, credit_window: 0 });
      const take = async (): Promise<boolean> => {
        const answered = new Promise(resolve => {
          const end = (): void => resolve(receiver.link.off('message', end).off('receiver_drained', end));
          receiver.link.on('message', end).on('receiver_drained', end);
        });
        receiver.link.add_credit(1);
        receiver.link.drain_credit();
        await answered;
        if (receiver.waiting === 0) return false;
        const { message, delivery } = await receiver.next();
        order.got(`${message.body.content}`, () => delivery.accept());
        return true;
      };
      return poll(order, take, () => client.connection.is_open() && client.close());
    },
  },
  STOMP: {
    role: 'worker',
    async start(order) {
      const client = await RawStompClient.enter(portsOf(order).stomp);
      const terms = { ack: 'client-individual', 'prefetch-count': ROOM, 'x-release': RELEASE };
      client.send('SUBSCRIBE', { id: '0', destination: `/amq/queue/${order.id}`, ...terms });
      const take = async (): Promise<void> => {
        const frame = await client.next('MESSAGE').catch(unlessSilent);
        if (frame) order.got(frame.body, () => client.send('ACK', { id: frame.headers.ack }));
      };
      return repeat(take, () => client.drop());
    },
  },
  MQTT: {
    role: 'device',
    async ownQueue(order) {
      const client = await enterMqtt(order);
      client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: '#', qos: 1 }] });
      await client.next('suback');
      client.send({ cmd: 'disconnect', reasonCode: 0 });
      await client.closed();
      return sessionQueue(order.id);
    },
    async start(order) {
      const client = await enterMqtt(order);
      const take = async (): Promise<void> => {
        const packet = await client.next('publish').catch(unlessSilent);
        if (packet) order.got(`${packet.payload}`, () => client.send({ cmd: 'puback', messageId: packet.messageId }));
      };
      return repeat(take, () => client.drop());
    },
  },
  gRPC: {
    role: 'worker',
    async start(order) {
      const client = await connect(`127.0.0.1:${portsOf(order).grpc}`, { name: order.id, release: RELEASE });
      const take = async (): Promise<void> => {
        for await (const message of client.existingQueue(order.id).consume({ prefetch: ROOM }))
          order.got(message.text(), () => message.ack());
      };
      void take().catch(() => {});
      return () => client.close();
    },
  },
  shovel: {
    role: 'passer',
    keepsNone: true,
    async start(order) {
      // Jobs still need their release in the destination.
      const { channel, end } = await amqpChannel(order, 'destination@9');
      const { queue } = await channel.assertQueue(`passed-${order.id}`);
      await channel.consume(queue, message => message && order.got(`${message.content}`, () => {}), { noAck: true });
      const stop = await shovel(order, { 'dest-uri': 'amqp://', 'dest-queue': queue });
      return () => stop().then(end);
    },
  },
  webhook: {
    role: 'passer',
    async start(order) {
      const server = new LoopbackServer(
        createServer(async (request, response) => {
          order.got(`${Buffer.concat(await request.toArray())}`, () => response.writeHead(204).end());
        }),
      );
      await server.open();
      const stop = await shovel(order, { 'dest-uri': `http://${server.authority}/`, 'dest-timeout': 300 });
      return () => stop().then(() => server.close());
    },
  },
} satisfies Record<string, Taker>;
