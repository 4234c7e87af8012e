import { connect } from 'amqplib';
import rhea from 'rhea';
import { GrpcTestClient } from './grpc-client.ts';
import { RawMqttClient } from './mqtt-client.ts';
import { RheaClient } from './rhea-client.ts';
import { RawStompClient } from './stomp-client.ts';

const { message, types } = rhea;

/** A client that is subscribed to the topic `a/b`, and sends to it. */
export interface Peer {
  readonly send: () => Promise<void>;
  /** Returns the next message as the client sees it. */
  readonly receive: () => Promise<object>;
  readonly close: () => Promise<void> | void;
}

const EXCHANGE = 'amq.topic';
const KEY = 'a.b';
const TOPIC = 'a/b';

/** The fields of a library's object that are set. */
const given = (fields: object): object =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));

/** `more`: further headers of what it sends, as with the other protocols. */
export async function amqpPeer(port: number, more: object = {}): Promise<Peer> {
  const connection = await connect(`amqp://guest:guest@127.0.0.1:${port}`);
  const channel = await connection.createConfirmChannel();
  const { queue } = await channel.assertQueue('', { exclusive: true });
  await channel.bindQueue(queue, EXCHANGE, KEY);
  const seen = new Arrivals();
  await channel.consume(queue, message => seen.add(given({ ...message!.properties, body: `${message!.content}` })), {
    noAck: true,
  });
  const options = {
    headers: { text: 'x', number: 7, truth: true, list: ['x'], nothing: null, ...more },
    contentType: 'text/plain',
    contentEncoding: 'identity',
    persistent: true,
    priority: 3,
    correlationId: 'correlation',
    replyTo: 'replies',
    expiration: '60000',
    messageId: 'message',
    timestamp: 1_700_000_000,
    type: 'kind',
    appId: 'app',
  };
  const send = async (): Promise<void> => {
    channel.publish(EXCHANGE, KEY, Buffer.from('from AMQP'), options);
    await channel.waitForConfirms();
  };
  return { send, receive: () => seen.next(), close: () => connection.close() };
}

export async function amqp10Peer(port: number): Promise<Peer> {
  const queue = 'peer-amqp10';
  const declarer = await connect(`amqp://guest:guest@127.0.0.1:${port}`);
  const channel = await declarer.createChannel();
  await channel.assertQueue(queue);
  await channel.bindQueue(queue, EXCHANGE, KEY);
  await declarer.close();
  const client = await RheaClient.connect(port);
  const sender = await client.sender(`/exchanges/${EXCHANGE}/${KEY}`);
  const receiver = await client.receiver(`/queues/${queue}`);
  const sent = {
    durable: true,
    priority: 3,
    ttl: 60_000,
    message_id: 'message',
    correlation_id: 'correlation',
    reply_to: '/queues/replies',
    subject: 'subject',
    content_type: 'text/plain',
    content_encoding: 'identity',
    creation_time: new Date(1_700_000_000_000),
    group_id: 'app',
    application_properties: { text: 'x', number: types.wrap_byte(7), truth: true },
    message_annotations: { 'x-own': 'y' },
    body: message.data_section(Buffer.from('from AMQP 1.0')),
  };
  const send = async (): Promise<void> => {
    await sender.send(sent);
  };
  const receive = async (): Promise<object> => {
    const { message: seen, delivery } = await receiver.next();
    delivery.accept();
    const { content } = seen.body as { readonly content: Buffer };
    return given({ ...(seen as object), body: `${content}` });
  };
  return { send, receive, close: () => client.close() };
}

export async function stompPeer(port: number, more: object = {}): Promise<Peer> {
  const client = await RawStompClient.enter(port, '1.2');
  client.send('SUBSCRIBE', { id: 'all', destination: `/topic/${KEY}`, receipt: 'subscribed' });
  await client.next('RECEIPT');
  const headers = {
    destination: `/topic/${KEY}`,
    persistent: 'true',
    priority: '3',
    'content-type': 'text/plain',
    'correlation-id': 'correlation',
    'reply-to': '/queue/replies',
    expiration: '60000',
    'amqp-message-id': 'message',
    timestamp: '1700000000',
    type: 'kind',
    'app-id': 'app',
    text: 'x',
    number: '7',
    receipt: 'sent',
    ...more,
  };
  const send = async (): Promise<void> => {
    client.send('SEND', headers, 'from STOMP');
    await client.next('RECEIPT');
  };
  const receive = async (): Promise<object> => {
    const { headers: seen, body } = await client.next('MESSAGE');
    return { ...seen, 'message-id': typeof seen['message-id'], body };
  };
  return { send, receive, close: () => client.drop() };
}

export async function mqttPeer(port: number, version: 4 | 5, properties?: object): Promise<Peer> {
  const client = await RawMqttClient.enter(port, { clientId: `peer-${version}` }, version);
  client.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: TOPIC, qos: 1 }] });
  await client.next('suback');
  const send = async (): Promise<void> => {
    client.send({ cmd: 'publish', topic: TOPIC, payload: `from MQTT ${version}`, qos: 1, messageId: 2, properties });
    await client.next('puback');
  };
  const receive = async (): Promise<object> => {
    const { topic, qos, payload, properties: seen = {}, messageId } = await client.next('publish');
    if (qos === 1) client.send({ cmd: 'puback', messageId });
    const texts = Object.entries(seen as object).map(([name, value]) => [
      name,
      value instanceof Uint8Array ? `${value}` : value,
    ]);
    return { topic, qos, body: `${payload}`, ...Object.fromEntries(texts) };
  };
  return { send, receive, close: () => client.drop() };
}

export async function grpcPeer(port: number, more: Readonly<Record<string, string>> = {}): Promise<Peer> {
  const client = new GrpcTestClient(port);
  const queue = 'peer-grpc';
  await client.call('declareQueue', { name: queue, durable: true });
  await client.call('bindQueue', { queue, exchange: EXCHANGE, routingKey: KEY });
  const consumer = client.consume();
  consumer.send({ request: { case: 'open', value: { queue, autoSettle: true } } });
  await consumer.until(() => consumer.responses.length > 0);
  let last = 0;
  const send = async (): Promise<void> => {
    const publisher = client.publish();
    const headers = {
      text: { value: { case: 'string', value: 'x' } },
      number: { value: { case: 'int8', value: 7 } },
      ...Object.fromEntries(Object.entries(more).map(([name, value]) => [name, { value: { case: 'string', value } }])),
    } as const;
    const message = {
      exchange: EXCHANGE,
      routingKey: KEY,
      body: Buffer.from('from gRPC'),
      headers,
      contentType: 'text/plain',
    };
    publisher.send({ messages: [message] });
    await publisher.until(() => publisher.responses.length > 0);
    publisher.call.end();
  };
  const receive = async (): Promise<object> => {
    const messages = () =>
      consumer.responses.flatMap(({ response }) => (response.case === 'deliveries' ? response.value.deliveries : []));
    last++;
    await consumer.until(() => messages().length >= last);
    const { $typeName: _, body, headers, ...fields } = messages()[last - 1]!.message!;
    const kinds = Object.entries(headers).map(([name, { value }]) => [name, value.case]);
    const texts = Object.entries(fields).map(([name, value]) => [name, String(value)]);
    return { ...Object.fromEntries(texts), headers: Object.fromEntries(kinds), body: `${Buffer.from(body)}` };
  };
  return { send, receive, close: () => client.close() };
}

class Arrivals {
  readonly #seen: object[] = [];
  #wake: () => void = () => {};

  add(seen: object): void {
    this.#seen.push(seen);
    this.#wake();
  }

  async next(): Promise<object> {
    while (this.#seen.length === 0) await new Promise<void>(resolve => (this.#wake = resolve));
    return this.#seen.shift()!;
  }
}
