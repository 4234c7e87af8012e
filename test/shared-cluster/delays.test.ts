import type { ChannelModel, ConfirmChannel, ConsumeMessage } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

/** Real clients against three nodes: messages that come later. */
let cluster: RunningCluster;
let client: ChannelModel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  client = await cluster.connect('guest');
});

afterAll(() => cluster.stop());

/** `ended` gets the error that closes the channel. */
async function open(ended: (error: { code: number; message: string }) => void = () => {}): Promise<ConfirmChannel> {
  const channel = await client.createConfirmChannel();
  channel.on('error', ended);
  return channel;
}

const nextOf = (channel: ConfirmChannel, queue: string): Promise<ConsumeMessage> =>
  new Promise(resolve => void channel.consume(queue, message => resolve(message!), { noAck: true }));

describe('the header x-opt-deferred-time', () => {
  it('wins over the header that the queue names, and lets the group go on', async () => {
    const channel = await open();
    await channel.assertQueue('deferring', { arguments: { 'x-delivery-time-header': 'eta', 'x-group-header': 'of' } });
    const dueMs = Date.now() + 500;
    const times = { reminder: dueMs + 86_400_000, retry: dueMs, payment: 0 };
    for (const [name, timeMs] of Object.entries(times)) {
      const headers = { of: 'acme', eta: '2999-01-01', 'x-opt-deferred-time': `${timeMs}` };
      channel.sendToQueue('deferring', Buffer.from(name), { headers });
    }
    const bodies: string[] = [];
    await channel.consume('deferring', message => {
      bodies.push(`${message!.content}`);
      channel.ack(message!);
    });
    await expect.poll(() => bodies.toSorted()).toEqual(['payment', 'retry']);
    expect(Date.now()).toBeGreaterThan(dueMs - 10);
  });
});

describe('an exchange of type x-delayed-message', () => {
  it('delivers after the delay, with the delay negated', async () => {
    const channel = await open();
    await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
    await channel.assertQueue('reminders');
    await channel.bindQueue('reminders', 'later', 'remind');
    const startMs = performance.now();
    channel.publish('later', 'remind', Buffer.from('x'), { mandatory: true, headers: { 'x-delay': 500, other: 'a' } });
    const returned = new Promise(resolve => channel.once('return', resolve));
    expect(await Promise.race([returned, channel.waitForConfirms().then(() => 'confirmed')])).toBe('confirmed');
    const { fields, properties } = await nextOf(channel, 'reminders');
    expect(performance.now() - startMs).toBeGreaterThanOrEqual(490);
    expect(fields).toMatchObject({ exchange: 'later', routingKey: 'remind', redelivered: false });
    expect(properties.headers).toEqual({ 'x-delay': -500, other: 'a' });
  });

  it('is refused without a word of how it routes', async () => {
    const channel = await open();
    await expect(channel.assertExchange('refused', 'x-delayed-message')).rejects.toThrow(
      "406 (PRECONDITION-FAILED) with message \"PRECONDITION_FAILED - Invalid argument, 'x-delayed-type' must be an existing",
    );
  });

  it('delivers to others while thousands are due for a queue that is full', async () => {
    const channel = await open();
    await channel.assertExchange('busy', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
    await channel.assertQueue('full', { arguments: { 'x-max-length': 1, 'x-overflow': 'reject-publish' } });
    await channel.assertQueue('free');
    for (const queue of ['full', 'free']) await channel.bindQueue(queue, 'busy', queue);
    for (let i = 0; i < 15_000; i++) channel.publish('busy', 'full', Buffer.from('x'), { headers: { 'x-delay': 100 } });
    await channel.waitForConfirms();
    channel.publish('busy', 'free', Buffer.from('y'), { headers: { 'x-delay': 200 } });
    expect(String((await nextOf(channel, 'free')).content)).toBe('y');
    await channel.deleteExchange('busy');
    await channel.deleteQueue('full');
  });

  it.each([['soon'], [40_000_000_000]])('refuses a delay of %s', async delay => {
    const ended = new Promise<object>(resolve => {
      void open(resolve).then(async channel => {
        await channel.assertExchange('strict', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
        channel.publish('strict', '', Buffer.from('x'), { headers: { 'x-delay': delay } });
      });
    });
    expect(await ended).toMatchObject({ code: 406 });
  });
});

/** The declarations of a Celery 5.5 worker for tasks with a countdown if its queues are quorum queues: a level for each bit. */
async function declareLevels(channel: ConfirmChannel, levels: number): Promise<void> {
  const nameOf = (level: number): string => (level < 0 ? 'celery_delayed_delivery' : `celery_delayed_${level}`);
  await channel.assertExchange(nameOf(-1), 'topic');
  for (let level = 0; level < levels; level++) {
    await channel.assertExchange(nameOf(level), 'topic');
    await channel.assertQueue(nameOf(level), {
      arguments: {
        'x-queue-type': 'quorum',
        'x-dead-letter-strategy': 'at-least-once',
        'x-overflow': 'reject-publish',
        'x-message-ttl': 2 ** level * 1_000,
        'x-dead-letter-exchange': nameOf(level - 1),
      },
    });
    const before = '*.'.repeat(levels - 1 - level);
    await channel.bindQueue(nameOf(level), nameOf(level), `${before}1.#`);
    await channel.bindExchange(nameOf(level - 1), nameOf(level), `${before}0.#`);
  }
}

it("Celery's levels of wait queues deliver a task when its countdown is over", async () => {
  const channel = await open();
  await declareLevels(channel, 28);
  await channel.assertQueue('tasks', { arguments: { 'x-queue-type': 'quorum' } });
  await channel.bindQueue('tasks', 'celery_delayed_delivery', '#.tasks');
  const bits = (3).toString(2).padStart(28, '0').split('').join('.');
  const startMs = performance.now();
  channel.publish('celery_delayed_27', `${bits}.tasks`, Buffer.from('x'));
  await channel.waitForConfirms();
  const { fields } = await nextOf(channel, 'tasks');
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(2_900);
  expect(fields).toMatchObject({ exchange: 'celery_delayed_delivery', routingKey: `${bits}.tasks` });
});
