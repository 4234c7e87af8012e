import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Options } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const LARGE = Buffer.alloc(1_200_000, 'large ');

let directory: string;
let first: RunningCluster;
let second: RunningCluster;
let third: RunningCluster;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  const start = (count: number) => RunningCluster.start(count, { audit: { keep: '1D' } });
  [first, second, third] = await Promise.all([start(1), start(2), start(1)]);
});

afterAll(async () => {
  await Promise.all([first, second, third].map(cluster => cluster?.stop()));
  rmSync(directory, { recursive: true, force: true });
});

/** Messages that are in no queue any more: the dead letters of queues that were deleted, too, and of exchanges that delay. */
it('brings back dead letters that wait for an exchange, a binding or room', async () => {
  const client = await first.connect('guest');
  const channel = await client.createConfirmChannel();
  const dying = async (queue: string, exchange: string, more: Options.AssertQueue = {}) => {
    await channel.assertQueue(queue, { deadLetterExchange: exchange, ...more });
    for (const body of ['a', 'b', LARGE]) channel.sendToQueue(queue, Buffer.from(body), { headers: { from: queue } });
    for (let i = 0; i < 3; i++) {
      const message = await eventually('a message', async () => (await channel.get(queue)) || undefined);
      channel.nack(message, false, false);
    }
  };
  await channel.assertExchange('unbound', 'direct');
  await dying('no-exchange', 'missing');
  await dying('no-binding', 'unbound', { deadLetterRoutingKey: 'key' });
  await dying('deleted', 'missing');
  await channel.deleteQueue('deleted');
  await dying('in-memory', 'missing', { durable: false });
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.assertQueue('full', { maxLength: 1, arguments: { 'x-overflow': 'reject-publish' } });
  await channel.bindQueue('full', 'later', '');
  for (const body of ['first', 'second'])
    channel.publish('later', '', Buffer.from(body), { headers: { 'x-delay': 1 } });
  await channel.waitForConfirms();
  await eventually('the first one', async () => (await channel.checkQueue('full')).messageCount === 1);
  const waiting = async (cluster: RunningCluster) => {
    const json = async (...args: string[]) => JSON.parse((await runWarren(cluster, ...args, '--json')).out);
    const { stuckQueues } = (await json('status')) as { stuckQueues: { queue: string; deadLetters: number }[] };
    const left = (await json('dead-letters', 'list')) as { queue: string; messages: number }[];
    return Object.fromEntries([
      ...stuckQueues.map(({ queue, deadLetters }) => [queue, deadLetters]),
      ...left.map(({ queue, messages }) => [queue, messages]),
    ]);
  };
  const stuck = { 'no-exchange': 3, 'no-binding': 3, deleted: 3, 'in-memory': 3, later: 1 };
  await expect.poll(() => waiting(first)).toEqual(stuck);

  const all14 = { code: 0, error: '', out: expect.stringMatching(/^14 messages/) };
  for (const [from, to] of [
    [first, second],
    [second, third],
  ] as const) {
    const deadLetters = join(directory, 'letters');
    rmSync(deadLetters, { force: true });
    expect(await runWarren(from, 'backup', deadLetters)).toMatchObject(all14);
    const refused = { code: 1, error: expect.stringContaining('is a backup of another cluster') };
    expect(await runWarren(to, 'backup', deadLetters)).toMatchObject(refused);
    // A dry run leaves the cluster empty, or the restore would be refused.
    expect(await runWarren(to, 'restore', deadLetters, '--dry-run')).toMatchObject(all14);
    expect(await runWarren(to, 'restore', deadLetters)).toMatchObject(all14);
    await expect.poll(() => waiting(to)).toEqual(stuck);
  }

  // After a restore that broke off, none comes twice.
  const http = new HttpTestClient(third.ports[0]!.management);
  const note = { file: 'letters', beganAt: '2026-01-01T00:00:00Z', isFinished: false };
  expect((await http.ask('PUT', '/api/global-parameters/warren-restore', { value: note })).status).toBeLessThan(300);
  expect(await runWarren(third, 'restore', join(directory, 'letters'), '--again', '--yes')).toMatchObject({
    ...all14,
    error: expect.stringContaining('with up to 14 messages'),
  });
  await expect.poll(() => waiting(third)).toEqual(stuck);

  // The audit trail has each message once, large ones too.
  const noted = async (event: string) => {
    const { out } = await runWarren(second, 'audit', '--event', event, '--json');
    const counts: Record<string, number> = {};
    for (const { object, details } of JSON.parse(out) as { object: string; details: { messages: number } }[]) {
      counts[object] = (counts[object] ?? 0) + details.messages;
    }
    return counts;
  };
  for (const event of ['messages.restored', 'messages.read']) {
    await expect.poll(() => noted(event)).toEqual({ ...stuck, full: 1 });
  }

  const restored = await (await third.connect('guest')).createChannel();
  await restored.assertQueue('found');
  const came = new Map<string, unknown[]>();
  await restored.consume('found', message => {
    const { headers } = message!.properties;
    const [death, ...others] = headers!['x-death']!;
    expect(others).toEqual([]);
    expect(death).toMatchObject({ queue: headers!.from, reason: 'rejected', count: 1, exchange: '' });
    came.set(headers!.from, [...(came.get(headers!.from) ?? []), message!.content.toString()]);
  });
  const all = ['a', 'b', LARGE.toString()];
  // The dead letters go to the present target of the queue with that name.
  await restored.deleteQueue('in-memory');
  await restored.assertQueue('in-memory', { deadLetterExchange: 'unbound', deadLetterRoutingKey: 'key' });
  await restored.bindQueue('found', 'unbound', 'key');
  await expect.poll(() => Object.fromEntries(came)).toEqual({ 'no-binding': all, 'in-memory': all });
  await restored.assertExchange('missing', 'fanout');
  await restored.bindQueue('found', 'missing', '');
  await expect
    .poll(() => Object.fromEntries(came))
    .toEqual({ 'no-exchange': all, 'no-binding': all, deleted: all, 'in-memory': all });
  expect(await restored.get('full', { noAck: true })).toMatchObject({ content: Buffer.from('first') });
  const next = () => restored.get('full', { noAck: true });
  expect(await eventually('the second one', async () => (await next()) || undefined)).toMatchObject({
    content: Buffer.from('second'),
  });
});
