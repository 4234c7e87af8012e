import type { ConfirmChannel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect, type Message, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let channel: ConfirmChannel;

const connected = (): Promise<Warren> => connect(cluster.ports.map(({ grpc }) => `127.0.0.1:${grpc}`));
const nextOf = async (warren: Warren): Promise<Message> =>
  (await warren.existingQueue('long').consume({ prefetch: 1 }).next()).value!;
const taken = (): Promise<GetMessage> => eventually('a message', async () => (await channel.get('long')) || undefined);

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertQueue('failed');
  const deadLetter = { deadLetterExchange: '', deadLetterRoutingKey: 'failed' };
  await channel.assertQueue('long', { ...deadLetter, arguments: { 'x-track': '1D' } });
});

afterAll(() => cluster.stop());

it('continues where the last worker has saved its progress', async () => {
  const [PARTS, SAVED_EVERY, LOST_AT] = [10_000, 500, 8_100];
  const sent = new Array<number>(PARTS).fill(0);
  const work = async (message: Message, until: number): Promise<void> => {
    const { done = 0 } = (message.progress ?? {}) as { readonly done?: number };
    for (let part = done; part < until; part++) {
      sent[part]!++;
      const percent = (100 * (part + 1)) / PARTS;
      if ((part + 1) % SAVED_EVERY === 0) await message.saveProgress({ done: part + 1 }, { percent });
    }
  };
  channel.sendToQueue('long', Buffer.from('mails'), { messageId: 'mails' });
  await channel.waitForConfirms();
  const first = await connected();
  await work(await nextOf(first), LOST_AT);
  await first.close();
  const second = await connected();
  const message = await nextOf(second);
  const saved = { value: { done: 8_000 }, percent: 80, time: expect.any(Date) };
  expect((await second.existingQueue('long').status('mails')).progress).toEqual(saved);
  expect(message.progress).toEqual({ done: 8_000 });
  await eventually('the time without progress', async () => {
    const monitors = cluster.ports.map(({ metrics }) => new HttpTestClient(metrics!, ''));
    const path = '/metrics/detailed?family=queue_progress_metrics';
    const texts = await Promise.all(monitors.map(async monitor => (await monitor.ask('GET', path)).text));
    return texts.join('').includes('queue_longest_without_progress_seconds{vhost="/",queue="long"} ');
  });
  await work(message, PARTS);
  message.ack();
  await second.close();
  expect(sent.filter(times => times === 0)).toEqual([]);
  expect(sent.reduce((sum, times) => sum + times, 0)).toBe(PARTS + LOST_AT - 8_000);
});

it('runs a step that has ended once, whatever happens to the job', async () => {
  channel.sendToQueue('long', Buffer.from('order'), { messageId: 'order' });
  await channel.waitForConfirms();
  const ran: string[] = [];
  const run = (step: string) => () => {
    ran.push(step);
    return `${step} done`;
  };
  const warren = await connected();
  const messages = warren.existingQueue('long').consume({ prefetch: 1 });
  const first = (await messages.next()).value!;
  expect(await first.step('charge', run('charge'))).toBe('charge done');
  await expect(first.step('pack', () => Promise.reject(new Error('no box')))).rejects.toThrow('no box');
  first.retry();
  const second = (await messages.next()).value!;
  expect(await second.step('charge', run('charge'))).toBe('charge done');
  expect(await second.step('pack', run('pack'))).toBe('pack done');
  expect(second.stepKey('pack')).toBe('order/pack');
  second.ack();
  expect(ran).toEqual(['charge', 'pack']);
  await warren.close();
});

it('gives the progress to clients of every protocol in a header', async () => {
  channel.sendToQueue('long', Buffer.from('report'), { messageId: 'report', headers: { month: 3 } });
  await channel.waitForConfirms();
  const first = await taken();
  expect(first.properties.headers).toEqual({ month: 3 });
  channel.publish('', `amq.progress.${first.fields.deliveryTag}`, Buffer.from('{"page":3}'));
  channel.publish('', `amq.progress.${first.fields.deliveryTag}`, Buffer.from('{"page":4}'));
  await channel.waitForConfirms();
  channel.nack(first);
  const second = await taken();
  expect(second.properties.headers).toMatchObject({ month: 3, 'x-progress': '{"page":4}' });
  expect(second.content.toString()).toBe('report');
  channel.ack(second);
  channel.sendToQueue('long', Buffer.from('report'), { messageId: 'report' });
  const again = await taken();
  channel.nack(again);
  const last = await taken();
  expect(last.properties.headers?.['x-progress']).toBeUndefined();
  channel.ack(last);
});

it('shows operators how far a job has come, and since when', async () => {
  // Without x-track: operators find the message in its queue.
  await channel.assertQueue('plain');
  channel.sendToQueue('plain', Buffer.from('video'));
  const message = await eventually('the job', async () => (await channel.get('plain')) || undefined);
  channel.publish('', `amq.progress.${message.fields.deliveryTag}`, Buffer.from('a'), { headers: { percent: 40 } });
  await channel.waitForConfirms();
  const node = new HttpTestClient(cluster.ports[0]!.management!);
  expect(await node.get('/api/warren/queues/%2F/plain/messages')).toMatchObject({
    messages: [{ state: 'unacked', progress_percent: 40, progress_at: expect.any(Number) }],
  });
  channel.ack(message);
});

it('keeps the progress of a job that has failed for good until it is sent back', async () => {
  channel.sendToQueue('long', Buffer.from('backup'), { messageId: 'backup' });
  await channel.waitForConfirms();
  const message = await taken();
  const headers = { percent: 80 };
  channel.publish('', `amq.progress.${message.fields.deliveryTag}`, Buffer.from('part 8'), { headers });
  await channel.waitForConfirms();
  expect((await runWarren(cluster, 'messages', 'status', 'backup')).out).toMatch(/running .* 80 .*part 8/);
  channel.reject(message, false);
  await eventually('the dead letter', async () => (await channel.checkQueue('failed')).messageCount === 1);
  const deadLetter = (await channel.get('failed')) as GetMessage;
  expect(deadLetter.properties.headers).toMatchObject({ 'x-progress': 'part 8', 'x-first-death-queue': 'long' });
  channel.nack(deadLetter);
  expect((await runWarren(cluster, 'messages', 'redrive', 'failed')).error).toBe('');
  const again = await taken();
  expect(again.properties.headers?.['x-progress']).toBe('part 8');
  channel.ack(again);
});
