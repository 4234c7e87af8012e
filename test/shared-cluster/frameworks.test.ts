import type { ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** What the frameworks of docs/use/frameworks send that the tests cannot run, as their documentation and sources say. */
let cluster: RunningCluster;
let client: ChannelModel;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  client = await cluster.connect('guest');
  channel = await client.createConfirmChannel();
});

afterAll(() => cluster.stop());

/** The next message, for which a consumer comes and goes. */
async function take(queue: string): Promise<ConsumeMessage> {
  const taken: ConsumeMessage[] = [];
  const { consumerTag } = await channel.consume(queue, message => void taken.push(message!));
  await expect.poll(() => taken).toHaveLength(1);
  await channel.cancel(consumerTag);
  return taken[0]!;
}

it('MassTransit: exchanges between queues, redelivery after a delay, and an error queue', async () => {
  const bus = { durable: false, autoDelete: true, expires: 60_000 };
  await channel.assertQueue('host_bus_x1', bus);
  await channel.assertQueue('charges', { arguments: { 'x-group-header': 'customer' } });
  for (const exchange of ['charges', 'Shop:Charge']) await channel.assertExchange(exchange, 'fanout');
  await channel.bindQueue('charges', 'charges', '');
  await channel.bindExchange('charges', 'Shop:Charge', '');
  channel.publish('Shop:Charge', '', Buffer.from('{}'), { headers: { customer: 'acme' }, messageId: 'one' });
  const first = await take('charges');

  await channel.assertExchange('charges_delay', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.bindExchange('charges', 'charges_delay', '');
  channel.publish('charges_delay', '', first.content, { ...first.properties, headers: { 'x-delay': 100 } });
  await channel.waitForConfirms();
  channel.ack(first);
  const second = await take('charges');
  expect(second.properties.messageId).toBe('one');

  await channel.assertQueue('charges_error');
  await channel.assertExchange('charges_error', 'fanout');
  await channel.bindQueue('charges_error', 'charges_error', '');
  channel.publish('charges_error', '', second.content, { headers: { 'MT-Fault-Message': 'the card has expired' } });
  channel.ack(second);
  expect((await take('charges_error')).properties.headers).toEqual({ 'MT-Fault-Message': 'the card has expired' });
});

it('MassTransit: a fault is no lost message, and its job can be sent back', async () => {
  const events = ['MassTransit:Fault--Shop:Refund--', 'Shop:Refunded', 'Shop:Event'];
  for (const exchange of [...events, 'refunds_error', 'forgotten']) await channel.assertExchange(exchange, 'fanout');
  await channel.bindExchange('Shop:Event', 'Shop:Refunded', '');
  for (const queue of ['refunds', 'refunds_error']) await channel.assertQueue(queue);
  await channel.bindQueue('refunds_error', 'refunds_error', '');
  for (const exchange of [events[0]!, events[1]!, 'forgotten']) channel.publish(exchange, 'key', Buffer.from('{}'));
  const fault = { 'MT-Reason': 'fault', 'MT-Fault-Message': 'status 503', customer: 'acme' };
  const address = {
    'MT-Fault-InputAddress': 'rabbitmq://warren/refunds?durable=true',
    'MT-Fault-Timestamp': '2026-04-20T16:30:00.1234567Z',
  };
  for (const headers of [fault, { ...fault, ...address }])
    channel.publish('refunds_error', '', Buffer.from('{}'), { headers });
  await channel.waitForConfirms();
  const http = new HttpTestClient(cluster.ports[0]!.management!);
  const lostIn = async (name: string) =>
    (await http.get<{ unroutable_keys?: string[] }>(`/api/exchanges/%2F/${encodeURIComponent(name)}`))
      .unroutable_keys ?? [];
  await expect.poll(() => lostIn('forgotten')).toEqual(['key']);
  expect([await lostIn(events[0]!), await lostIn(events[1]!)]).toEqual([[], []]);
  await expect
    .poll(async () => (await runWarren(cluster, 'messages', 'failures')).out)
    .toMatch(/^refunds_error +2 +status # +refunds +2026-04-20T16:30:00.123Z .* 2 x status 503$/m);
  const left = await runWarren(cluster, 'messages', 'delete', 'refunds_error', '--failure', 'status 402');
  expect(left).toMatchObject({
    code: 0,
    out: 'deleted 0 messages\n',
    error: expect.stringContaining('2 messages are not deleted'),
  });
  const sent = await runWarren(cluster, 'messages', 'redrive', 'refunds_error', '--failure', 'status 503', '--exact');
  expect(sent).toMatchObject({ code: 0, out: 'moved 2 messages\n' });
  expect((await channel.checkQueue('refunds')).messageCount).toBe(2);
});

it('Wolverine: its dead letters can be sent back to work', async () => {
  const dead = 'wolverine-dead-letter-queue';
  await channel.assertQueue('wolverine.response.1', { durable: false, autoDelete: true });
  await channel.assertQueue('payments', { deadLetterExchange: dead });
  await channel.assertQueue(dead);
  await channel.assertExchange(dead, 'fanout');
  await channel.bindQueue(dead, dead, dead);
  channel.sendToQueue('payments', Buffer.from('{}'));
  channel.nack(await take('payments'), false, false);
  await expect.poll(async () => (await channel.checkQueue(dead)).messageCount).toBe(1);
  expect((await runWarren(cluster, 'messages', 'failures')).out).toContain('payments');
  expect(await runWarren(cluster, 'messages', 'redrive', dead)).toMatchObject({ code: 0 });
  channel.ack(await take('payments'));
});

it('Laravel: a job that fails returns after a delay, and is sent back to its queue after its last attempt', async () => {
  await channel.assertQueue('mails.failed');
  await channel.assertQueue('mails', { deadLetterExchange: '', deadLetterRoutingKey: 'mails.failed' });
  const other = await client.createChannel();
  await other.checkQueue('mails');
  const persistent = { contentType: 'application/json', deliveryMode: 2 };
  channel.sendToQueue('mails', Buffer.from('{}'), { ...persistent, headers: { laravel: { attempts: 0 } } });
  const job = await take('mails');
  const back = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'mails' };
  await channel.assertQueue('mails.delay.1000', { arguments: { ...back, 'x-message-ttl': 1_000, 'x-expires': 2_000 } });
  channel.sendToQueue('mails.delay.1000', job.content, { ...persistent, headers: { laravel: { attempts: 1 } } });
  channel.ack(job);
  const last = await take('mails');
  expect(last.properties.headers).toMatchObject({ laravel: { attempts: 1 } });
  channel.reject(last, false);
  await expect.poll(async () => (await channel.checkQueue('mails.failed')).messageCount).toBe(1);
  expect(await runWarren(cluster, 'messages', 'redrive', 'mails.failed')).toMatchObject({ code: 0 });
  const again = await take('mails');
  expect(again.properties.headers).not.toHaveProperty('x-death');
  channel.ack(again);
});

it('Spring: a job is returned with `multiple`, after its reason', async () => {
  await channel.assertQueue('orders.failed');
  const deadLetters = { deadLetterExchange: '', deadLetterRoutingKey: 'orders.failed' };
  const retries = { 'x-delayed-retry-min': 10, 'x-delivery-limit': 2 };
  await channel.assertQueue('orders', { ...deadLetters, arguments: retries });
  channel.sendToQueue('orders', Buffer.from('17'));
  const listener = await client.createChannel();
  await listener.prefetch(1);
  await listener.consume('orders', message => {
    listener.publish('', `amq.reason.${message!.fields.deliveryTag}`, Buffer.from('the card has expired'));
    listener.nack(message!, true, true);
  });
  expect((await take('orders.failed')).properties.headers).toMatchObject({
    'x-failure-reason': 'the card has expired',
  });
});
