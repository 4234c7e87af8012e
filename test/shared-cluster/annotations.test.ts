import { type ChannelModel, connect } from 'amqplib';
import rhea from 'rhea';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Received, RheaClient, type RheaReceiver } from '../harness/clients/rhea-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const { types } = rhea;

/** The annotations that consumers of AMQP 1.0 give to the messages that they return or discard. */
let cluster: RunningCluster;
let client: RheaClient;
let older: ChannelModel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  client = await RheaClient.connect(cluster.ports[0]!.amqp);
  older = await connect(`amqp://guest:guest@127.0.0.1:${cluster.ports[1]!.amqp}`);
  const channel = await older.createChannel();
  await channel.assertQueue('dead');
  await channel.assertQueue('noted', { deadLetterExchange: '', deadLetterRoutingKey: 'dead' });
  await channel.close();
});

afterAll(async () => {
  await client.close();
  await older.close();
  await cluster.stop();
});

const received = async (receiver: RheaReceiver): Promise<[Received['delivery'], Record<string, unknown>]> => {
  const { delivery, message } = await receiver.next();
  return [delivery, message.message_annotations as Record<string, unknown>];
};

async function publish(annotations?: object): Promise<void> {
  const sender = await client.sender('/queues/noted');
  await sender.send({ body: 'job', ...(annotations && { message_annotations: annotations }) });
}

it('reach the next consumer together with earlier ones, and the dead letter', async () => {
  await publish({ 'x-opt-origin': 'shop', 'x-opt-step': types.wrap_ubyte(1) });
  const receiver = await client.receiver('/queues/noted');
  const [first, published] = await received(receiver);
  const requeue = (annotations: object) => ({ delivery_failed: false, message_annotations: annotations }) as object;
  const own = { 'x-exchange': 'forged', 'x-opt-delivery-time': types.wrap_timestamp(0), other: 'without x-' };
  first.modified(requeue({ 'x-opt-step': 2, 'x-opt-cause': 'out of paper', ...own }));
  const [second, after] = await received(receiver);
  expect(after).toEqual({ ...published, 'x-opt-step': 2, 'x-opt-cause': 'out of paper' });
  const printers = types.wrap_array(['p1', 'p2'], 0xa1, undefined);
  second.modified(requeue({ 'x-opt-cause': 'out of ink', 'x-opt-printers': printers }));
  const [third, merged] = await received(receiver);
  expect(merged).toEqual({ ...after, 'x-opt-cause': 'out of ink', 'x-opt-printers': ['p1', 'p2'] });
  const discard = { delivery_failed: true, undeliverable_here: true, message_annotations: { 'x-opt-last': true } };
  third.modified(discard as object);
  const deadLetters = await client.receiver('/queues/dead');
  const [deadLetter, kept] = await received(deadLetters);
  const expected = { 'x-opt-origin': 'shop', 'x-opt-step': 2, 'x-opt-cause': 'out of ink', 'x-opt-last': true };
  expect(kept).toMatchObject({ ...expected, 'x-opt-printers': ['p1', 'p2'], 'x-first-death-queue': 'noted' });
  deadLetter.accept();
  await deadLetters.close();
  await receiver.close();
});

it('route the dead letter', async () => {
  const channel = await older.createChannel();
  await channel.assertExchange('fruits', 'headers');
  await channel.assertQueue('fruit', { deadLetterExchange: 'fruits' });
  await channel.assertQueue('bananas');
  await channel.bindQueue('bananas', 'fruits', '', { 'x-match': 'any-with-x', 'x-fruit': 'banana' });
  await channel.close();
  const sender = await client.sender('/queues/fruit');
  await sender.send({ body: 'yellow' });
  const receiver = await client.receiver('/queues/fruit');
  const annotations = { 'x-fruit': 'banana' };
  const [fruit] = await received(receiver);
  fruit.modified({ undeliverable_here: true, message_annotations: annotations } as object);
  const bananas = await client.receiver('/queues/bananas');
  const [banana, kept] = await received(bananas);
  expect(kept).toMatchObject(annotations);
  banana.accept();
  await bananas.close();
  await receiver.close();
});

it('are headers for clients of other protocols', async () => {
  await publish();
  const receiver = await client.receiver('/queues/noted');
  const [first] = await received(receiver);
  first.modified({ delivery_failed: true, message_annotations: { 'x-opt-cause': 'no stock' } } as object);
  const [second] = await received(receiver);
  second.release();
  await receiver.close();
  const channel = await older.createChannel();
  const message = await eventually('the job', async () => (await channel.get('noted')) || undefined);
  expect(message.properties.headers).toMatchObject({ 'x-opt-cause': 'no stock' });
  channel.ack(message);
  await channel.close();
});

it('end the link if they are too large, and the message returns without them', async () => {
  await publish();
  const receiver = await client.receiver('/queues/noted');
  const [first] = await received(receiver);
  const ended = new Promise(resolve => receiver.link.once('receiver_error', resolve));
  first.modified({ message_annotations: { 'x-opt-cause': 'x'.repeat(5_000) } } as object);
  await ended;
  expect(receiver.link.error).toMatchObject({
    condition: 'amqp:resource-limit-exceeded',
    description: expect.stringMatching(/^the annotations and the progress of a message have 50\d\d bytes together/),
  });
  const next = await client.receiver('/queues/noted');
  const [second, annotations] = await received(next);
  expect(annotations).not.toHaveProperty('x-opt-cause');
  second.accept();
  await next.close();
});
