import { once } from 'node:events';
import type { ChannelModel, ConfirmChannel, GetMessage, Options } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** What RabbitMQ's plugin for deduplication and LavinMQ promise of queues, and what their queues do not know: windows. */
let cluster: RunningCluster;
let client: ChannelModel;
let channel: ConfirmChannel;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management);
  client = await cluster.connect('guest');
  channel = await client.createConfirmChannel();
});

afterAll(() => cluster.stop());

const declare = (queue: string, options: object = {}): Promise<unknown> =>
  channel.assertQueue(queue, { arguments: { 'x-message-deduplication': true, ...options } });

/** Resolves when it is confirmed. */
async function publish(queue: string, id: unknown, options: Options.Publish = {}): Promise<void> {
  const headers = id === undefined ? {} : { 'x-deduplication-header': id };
  channel.sendToQueue(queue, Buffer.from(`${id}`), { headers, ...options });
  await channel.waitForConfirms();
}

const count = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;
const take = async (queue: string): Promise<GetMessage> => (await channel.get(queue)) as GetMessage;

const duplicatesOf = async (queue: string): Promise<number> => {
  const { message_stats: stats } = await http.get<{ message_stats: Record<string, number> }>(
    `/api/queues/%2F/${queue}`,
  );
  return stats.deduplicated!;
};

describe('a queue that recognises duplicates', () => {
  it.each([
    ['text', 'once'],
    ['integers', 42],
    ['floating-point numbers', 4.2],
  ])('has one message of those whose id is %s, until it is acknowledged', async (name, id) => {
    const queue = `ids that are ${name}`;
    await declare(queue);
    await publish(queue, id);
    await publish(queue, id);
    const message = await take(queue);
    expect(await channel.get(queue)).toBe(false);
    await publish(queue, id);
    expect(await count(queue)).toBe(0);
    channel.ack(message);
    await publish(queue, id);
    expect(await count(queue)).toBe(1);
  });

  it.each([
    ['no header', undefined],
    ['null', null],
    ['an empty text', ''],
  ])('takes all messages that have %s for an id', async (name, id) => {
    const queue = `without ids, ${name}`;
    await declare(queue);
    await publish(queue, id);
    await publish(queue, id);
    expect(await count(queue)).toBe(2);
  });

  it('takes an id again when its message has expired, was dead-lettered, or was one too many', async () => {
    await declare('expires');
    await publish('expires', 'a', { expiration: '1' });
    await expect.poll(() => count('expires')).toBe(0);
    await publish('expires', 'a');
    expect(await count('expires')).toBe(1);

    await declare('rejects', { 'x-dead-letter-exchange': 'amq.direct' });
    await publish('rejects', 'a');
    channel.nack(await take('rejects'), false, false);
    await publish('rejects', 'a');
    expect(await count('rejects')).toBe(1);

    await declare('short', { 'x-max-length': 1 });
    for (const id of ['this', 'that', 'this']) {
      channel.sendToQueue('short', Buffer.from(id), { headers: { 'x-deduplication-header': id } });
    }
    await channel.waitForConfirms();
    expect(`${(await take('short')).content}`).toBe('this');
  });

  it('takes its dead letters back, and messages that an operator moves, though it knows them', async () => {
    await declare('home', {
      'x-cache-ttl': 60_000,
      'x-dead-letter-exchange': '',
      'x-dead-letter-routing-key': 'break',
    });
    const back = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'home', 'x-message-ttl': 1 };
    await channel.assertQueue('break', { arguments: back });
    await publish('home', 'a');
    channel.nack(await take('home'), false, false);
    await expect.poll(() => count('home')).toBe(1);
    await channel.assertQueue('aside');
    await http.ask('POST', '/api/warren/queues/%2F/home/move', { to: 'aside' });
    await http.ask('POST', '/api/warren/queues/%2F/aside/move', { to: 'home' });
    expect(await count('home')).toBe(1);
    await publish('home', 'a');
    expect(await count('home')).toBe(1);
  });

  it('knows ids for as long as it is told, whatever became of their messages, until it is purged', async () => {
    await declare('payments', { 'x-cache-ttl': 60_000, 'x-deduplication-header': 'message-id' });
    const pay = (messageId: string) => publish('payments', undefined, { messageId });
    await pay('payment-4711');
    channel.ack(await take('payments'));
    await pay('payment-4711');
    await pay('payment-4712');
    expect(await count('payments')).toBe(1);
    expect(await duplicatesOf('payments')).toBe(1);
    await channel.purgeQueue('payments');
    await pay('payment-4711');
    expect(await count('payments')).toBe(1);
  });

  it('forgets the oldest id when there are too many, and the status says so', async () => {
    await declare('busy', { 'x-cache-ttl': 60_000, 'x-cache-size': 2 });
    for (const id of ['a', 'b', 'c', 'c', 'a']) await publish('busy', id);
    expect(await count('busy')).toBe(4);
    const { out } = await runWarren(cluster, 'status');
    expect(out).toMatch(/^warning: queue busy remembers message ids for \d+ m?s instead of 60 s$/m);
    expect(out).toContain('its argument x-cache-size takes precedence over policies');
  });

  it('gets a message again only if it refused it', async () => {
    await declare('full', { 'x-max-length': 0, 'x-overflow': 'reject-publish' });
    await declare('roomy');
    await channel.assertExchange('both', 'fanout');
    for (const queue of ['full', 'roomy']) await channel.bindQueue(queue, 'both', '');
    const send = (): Promise<unknown> =>
      new Promise(resolve => {
        channel.publish('both', '', Buffer.from(''), { headers: { 'x-deduplication-header': 'a' } }, resolve);
      });
    expect(await send()).toBeInstanceOf(Error);
    await http.ask('PUT', '/api/policies/%2F/room', { pattern: '^full$', definition: { 'max-length': 5 } });
    expect(await send()).toBeInstanceOf(Error);
    expect([await count('full'), await count('roomy')]).toEqual([0, 1]);
  });

  it('looks for ids behind delayed exchanges when their time has come', async () => {
    await declare('later', { 'x-cache-ttl': 60_000 });
    await channel.assertExchange('delayed', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
    await channel.bindQueue('later', 'delayed', '');
    for (const delay of [1, 2]) {
      channel.publish('delayed', '', Buffer.from(''), { headers: { 'x-delay': delay, 'x-deduplication-header': 'a' } });
    }
    await channel.waitForConfirms();
    await expect.poll(() => duplicatesOf('later')).toBe(1);
    expect(await count('later')).toBe(1);
  });

  it('can be made of any queue by a policy', async () => {
    await channel.assertQueue('old');
    const definition = { 'message-deduplication': true, 'deduplication-header': 'order', 'cache-ttl': 60_000 };
    await http.ask('PUT', '/api/policies/%2F/once', { pattern: '^old$', definition });
    await publish('old', undefined, { headers: { order: 7 } });
    await publish('old', undefined, { headers: { order: 7 } });
    expect(await count('old')).toBe(1);
  });

  it('can be made by the definitions of a RabbitMQ with the plugin', async () => {
    const policy = { vhost: '/', name: 'plugin', pattern: '^moved$', 'apply-to': 'queues', priority: 0 };
    const definition = { 'x-message-deduplication': true, 'x-cache-ttl': 60_000 };
    const { status } = await http.ask('POST', '/api/definitions', { policies: [{ ...policy, definition }] });
    expect(status).toBe(204);
    await channel.assertQueue('moved');
    await publish('moved', 'a');
    await publish('moved', 'a');
    expect(await count('moved')).toBe(1);
    channel.ack(await take('moved'));
    await publish('moved', 'a');
    expect(await count('moved')).toBe(1);
  });
});

describe('a queue that keeps the last message with each id', () => {
  it('has one job for the changes that come while a customer is worked on, also by a policy', async () => {
    await channel.assertQueue('index');
    const definition = { 'message-deduplication': true, 'deduplication-keep': 'last' };
    await http.ask('PUT', '/api/policies/%2F/last', { pattern: '^index$', definition });
    const change = (id: string, body: string) => {
      channel.sendToQueue('index', Buffer.from(body), { headers: { 'x-deduplication-header': id } });
      return channel.waitForConfirms();
    };
    await change('7', 'a');
    await change('8', 'other');
    await change('7', 'b');
    const running = await take('index');
    expect(`${running.content}`).toBe('b');
    for (const body of ['c', 'd']) await change('7', body);
    expect(await count('index')).toBe(2);
    expect(`${(await take('index')).content}`).toBe('other');
    expect(await channel.get('index')).toBe(false);
    channel.nack(running);
    const last = await take('index');
    expect([`${last.content}`, last.fields.redelivered]).toEqual(['d', false]);
    channel.ack(last);
    expect(await channel.get('index')).toBe(false);
  });

  it.each(['x-cache-ttl', 'x-group-header'])('cannot have %s', async name => {
    const other = await client.createChannel();
    const closed = once(other, 'error');
    const value = name === 'x-cache-ttl' ? 1_000 : 'account';
    const last = { 'x-message-deduplication': true, 'x-deduplication-keep': 'last', [name]: value };
    other.assertQueue(`last with ${name}`, { arguments: last }).catch(() => {});
    expect(`${await closed}`).toContain(`a queue with ${name} cannot keep the last message`);
  });
});

it('knows an id from each protocol again', async () => {
  await declare('everybody', { 'x-cache-ttl': 60_000, 'x-deduplication-header': 'order' });
  await channel.bindQueue('everybody', 'amq.topic', 'orders');
  const { grpc, mqtt, stomp } = cluster.ports[0]!;

  const sender = await RawMqttClient.enter(mqtt, { clientId: 'orders' }, 5);
  const properties = { userProperties: { order: '7' } };
  sender.send({ cmd: 'publish', topic: 'orders', payload: 'from MQTT', qos: 1, messageId: 1, properties });
  await sender.next('puback');
  sender.drop();
  expect(await count('everybody')).toBe(1);

  await publish('everybody', undefined, { headers: { order: 7 } });
  const stomper = await RawStompClient.enter(stomp, '1.2');
  stomper.send('SEND', { destination: '/topic/orders', order: '7', receipt: 'sent' }, 'from STOMP');
  await stomper.next('RECEIPT');
  stomper.drop();
  const caller = new GrpcTestClient(grpc);
  const publisher = caller.publish();
  const headers = { order: { value: { case: 'string', value: '7' } } } as const;
  publisher.send({
    messages: [{ exchange: 'amq.topic', routingKey: 'orders', body: Buffer.from('from gRPC'), headers }],
  });
  await publisher.until(() => publisher.responses.length > 0);
  publisher.call.end();
  caller.close();
  expect(await count('everybody')).toBe(1);
  expect(await duplicatesOf('everybody')).toBe(3);
});

it('takes the id in a SEND for that of the message, whether the queue is there or not', async () => {
  const stomper = await RawStompClient.enter(cluster.ports[0]!.stomp, '1.2');
  const other = await RawStompClient.enter(cluster.ports[0]!.stomp, '1.2');
  const queue = { destination: '/queue/sent', 'x-message-deduplication': 'true' };
  for (const [sender, id] of [
    [stomper, 'a'],
    [other, 'a'],
    [other, 'b'],
  ] as const) {
    sender.send('SEND', { ...queue, 'x-deduplication-header': id, receipt: id });
    await sender.next('RECEIPT');
  }
  expect(await count('sent')).toBe(2);
  stomper.drop();
  other.drop();
});

it('is for queues: exchanges with its arguments are refused', async () => {
  const options = { 'x-message-deduplication': true, 'x-cache-size': 10 };
  const asking = await cluster.connect('guest');
  const closed = once(asking, 'error');
  (await asking.createChannel()).assertExchange('once', 'topic', { arguments: options }).catch(() => {});
  const refusal = /'x-message-deduplication' for exchange 'once' in vhost '\/' is not supported/;
  expect(await closed).toEqual([expect.objectContaining({ code: 540, message: expect.stringMatching(refusal) })]);
  const { status, text } = await http.ask('PUT', '/api/exchanges/%2F/once', { type: 'topic', arguments: options });
  expect([status, text]).toEqual([400, expect.stringMatching(refusal)]);
});
