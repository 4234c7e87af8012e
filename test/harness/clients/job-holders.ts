import { connect as connectAmqp } from 'amqplib';
import { GrpcTestClient } from './grpc-client.ts';
import { RawMqttClient } from './mqtt-client.ts';
import { RheaClient } from './rhea-client.ts';
import { RawStompClient } from './stomp-client.ts';

/** The ports of a node, or others that lead to them. */
export interface HolderPorts {
  readonly amqp: number;
  readonly grpc: number;
  readonly mqtt: number;
  readonly stomp: number;
}

/** A client that has a message of a queue, and does not acknowledge it. */
export interface Holder {
  /** Ends the connection in the way that the protocol has for it. */
  readonly close: () => unknown;
}

/** By the name of a client: it takes one message of the queue. The name is also that of its connection, where the protocol has one. */
export const HOLDERS: Readonly<Record<string, (ports: HolderPorts, queue: string) => Promise<Holder>>> = {
  async amqplib({ amqp }, queue) {
    const client = await connectAmqp(`amqp://guest:guest@127.0.0.1:${amqp}`);
    client.on('error', () => {});
    const channel = await client.createChannel();
    channel.on('error', () => {});
    await channel.prefetch(1);
    await new Promise(resolve => void channel.consume(queue, resolve));
    return client;
  },
  async 'basic.get'({ amqp }, queue) {
    const client = await connectAmqp(`amqp://guest:guest@127.0.0.1:${amqp}`);
    client.on('error', () => {});
    const channel = await client.createChannel();
    channel.on('error', () => {});
    while ((await channel.get(queue)) === false);
    return client;
  },
  async rhea({ amqp }, queue) {
    const client = await RheaClient.connect(amqp);
    client.connection.on('disconnected', () => {});
    client.connection.on('connection_error', () => {});
    await (await client.receiver({ source: `/queues/${queue}`, credit_window: 1 })).next();
    return client;
  },
  async stomp({ stomp }, queue) {
    const client = await RawStompClient.enter(stomp);
    client.send('SUBSCRIBE', { id: '0', destination: `/amq/queue/${queue}`, ack: 'client-individual' });
    await client.next('MESSAGE');
    return { close: () => client.leave() };
  },
  /** Unlike `warren-client`, it does not connect again. */
  async grpc({ grpc }, queue) {
    const client = new GrpcTestClient(grpc);
    const stream = client.consume();
    stream.send({ request: { case: 'open', value: { queue, window: 1 } } });
    await stream.until(() => stream.responses.some(({ response }) => response.case === 'deliveries'));
    return { close: () => stream.call.end() };
  },
};

/** A client of MQTT takes messages of the queue of its own session, which has this name. */
export const sessionQueue = (clientId: string): string => `mqtt-subscription-${clientId}qos1`;

/** Sends a message to itself. */
export async function holdByMqtt({ mqtt }: HolderPorts, clientId: string, payload: string): Promise<Holder> {
  const client = await RawMqttClient.enter(mqtt, { clientId, clean: false });
  client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: clientId, qos: 1 }] });
  await client.next('suback');
  client.send({ cmd: 'publish', topic: clientId, payload, qos: 1, messageId: 2 });
  await client.next('publish');
  return { close: () => client.send({ cmd: 'disconnect' }) };
}
