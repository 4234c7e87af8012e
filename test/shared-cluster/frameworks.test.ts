import type { ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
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
