import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const LARGE = Buffer.alloc(1_200_000, 'large ');

let directory: string;
let file: string;
let first: RunningCluster;
let second: RunningCluster;
let third: RunningCluster;
let fourth: RunningCluster;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-backup-'));
  file = join(directory, 'backup');
  const start = (count: number) => RunningCluster.start(count);
  [first, second, third, fourth] = await Promise.all([start(2), start(1), start(1), start(1)]);
});

afterAll(async () => {
  await Promise.all([first, second, third, fourth].map(cluster => cluster?.stop()));
  rmSync(directory, { recursive: true, force: true });
});

const seenAs = async (cluster: RunningCluster, queue: string, who: readonly string[]) => {
  const { out } = await runWarren(cluster, 'messages', 'peek', queue, '--count', '1000', '--json', ...who);
  const rows = JSON.parse(out) as Record<string, unknown>[];
  return rows.map(({ routingKey, headers, bytes, body }) => ({ routingKey, headers, bytes, body }));
};

it('brings all that a cluster has into an empty one', async () => {
  const client = await first.connect('guest');
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('jobs', { maxPriority: 3 });
  await channel.assertQueue('log', { arguments: { 'x-queue-type': 'stream' } });
  await channel.assertQueue('waiting', { deadLetterExchange: '', deadLetterRoutingKey: 'late' });
  await channel.assertQueue('late');
  await channel.bindQueue('jobs', 'amq.topic', 'job.#');
  for (let i = 0; i < 300; i++) {
    channel.publish('amq.topic', `job.${i}`, Buffer.from(String(i)), { priority: i % 3, headers: { i } });
    channel.sendToQueue('log', Buffer.from(`line ${i}`));
  }
  channel.publish('amq.topic', 'job.large', LARGE);
  await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } });
  await channel.bindQueue('late', 'later', '');
  for (const [body, delay] of Object.entries({ held: 5_000, 'held long': 3_600_000 })) {
    channel.publish('later', '', Buffer.from(body), { headers: { 'x-delay': delay } });
  }
  const once = { 'x-message-deduplication': true, 'x-deduplication-header': 'message-id', 'x-cache-ttl': 3_600_000 };
  await channel.assertQueue('payments', { arguments: once });
  for (const messageId of ['done', 'open']) channel.sendToQueue('payments', Buffer.from(messageId), { messageId });
  await channel.waitForConfirms();
  await channel.get('payments', { noAck: true });
  channel.sendToQueue('waiting', Buffer.from('soon'), { expiration: 5_000 });
  channel.sendToQueue('waiting', Buffer.from('not yet'), { expiration: 3_600_000 });
  await channel.waitForConfirms();
  await channel.consume('jobs', () => {}, { noAck: false });
  expect(await runWarren(first, 'schedules', 'set', 'nightly', '0 3 * * *', '--key', 'late')).toMatchObject({
    code: 0,
  });
  await first.administration().putUser({ user: 'guest', password: { clear: 'changed' } });

  const asChanged = ['--user', 'guest:changed'];
  const saved = await runWarren(first, 'backup', file, ...asChanged);
  expect(saved).toMatchObject({ code: 0 });
  expect(saved.out).toMatch(/^\d{3} messages and the definitions are in /);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const kept = [await seenAs(first, 'jobs', asChanged), await seenAs(first, 'log', asChanged)];

  expect(await runWarren(second, 'restore', file)).toMatchObject({ code: 0, error: '' });
  expect([await seenAs(second, 'jobs', asChanged), await seenAs(second, 'log', asChanged)]).toEqual(kept);
  expect(kept[0]).toHaveLength(301);
  // A copy of a cluster does not run the jobs of the original.
  const statesOf = async (cluster: RunningCluster) =>
    JSON.parse((await runWarren(cluster, 'schedules', 'list', '--json', ...asChanged)).out);
  expect(await statesOf(first)).toMatchObject([{ name: 'nightly', state: 'active' }]);
  expect(await statesOf(second)).toMatchObject([{ name: 'nightly', state: 'paused' }]);
  // Their time goes on from when they were saved. On a slow machine it was over before, and they are there already.
  const late = async () => new Set((await seenAs(second, 'late', asChanged)).map(({ body }) => body));
  await expect.poll(late).toEqual(new Set(['held', 'soon']));
  const held = await runWarren(second, 'delays', 'list', 'later', '--json', ...asChanged);
  expect(JSON.parse(held.out)).toHaveLength(1);
  expect(await seenAs(second, 'waiting', asChanged)).toMatchObject([{ body: 'not yet' }]);

  // Both were published before, though one is gone.
  const publisher = await (await second.connect('guest', { password: 'changed' })).createConfirmChannel();
  for (const messageId of ['done', 'open', 'new']) publisher.sendToQueue('payments', Buffer.from(''), { messageId });
  await publisher.waitForConfirms();
  expect(await publisher.checkQueue('payments')).toMatchObject({ messageCount: 2 });

  const again = await runWarren(second, 'restore', file, ...asChanged);
  expect(again).toMatchObject({
    code: 1,
    error: expect.stringMatching(/into an empty cluster, and this one has queue/),
  });
});

/** Data of former MQTT clients is in queues and streams, too. */
it('brings lasting sessions and retained messages, and queues in the memory of a node', async () => {
  const subscribe = { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'news/#', qos: 1 }] };
  const lasting = { clientId: 'lasting', clean: false };
  const client = await RawMqttClient.enter(third.ports[0]!.mqtt, lasting);
  client.send(subscribe);
  await client.next('suback');
  client.finish();
  await client.closed();
  const publisher = await RawMqttClient.enter(third.ports[0]!.mqtt, { clientId: 'publisher' });
  const news = { cmd: 'publish', topic: 'news/today', payload: 'read me', qos: 1, retain: true, messageId: 2 };
  publisher.send(news);
  await publisher.next('puback');
  const channel = await (await third.connect('guest')).createConfirmChannel();
  const { queue } = await channel.assertQueue('', { durable: false });
  channel.sendToQueue(queue, Buffer.from('in memory'));
  await channel.waitForConfirms();

  const saved = join(directory, 'mqtt');
  expect(await runWarren(third, 'backup', saved)).toMatchObject({ code: 0, error: '' });
  expect(await runWarren(fourth, 'restore', saved)).toMatchObject({ code: 0, error: '' });

  const port = fourth.ports[0]!.mqtt;
  const back = await RawMqttClient.enter(port, lasting);
  expect(String((await back.next('publish')).payload)).toBe('read me');
  const newcomer = await RawMqttClient.enter(port, { clientId: 'newcomer' });
  newcomer.send(subscribe);
  expect(await newcomer.next('publish')).toMatchObject({ topic: 'news/today', retain: true });
  const restored = await (await fourth.connect('guest')).createChannel();
  expect(await restored.get(queue)).toMatchObject({ content: Buffer.from('in memory') });
});

it('keeps what operators have decided about releases', async () => {
  const [from, to] = await Promise.all([RunningCluster.start(1), RunningCluster.start(1)]);
  onTestFinished(async () => void (await Promise.all([from.stop(), to.stop()])));
  const channel = await (await from.connect('guest')).createConfirmChannel();
  await channel.assertQueue('jobs', { arguments: { 'x-release-start': 5 } });
  for (const release of ['1.44', '1.45'])
    channel.sendToQueue('jobs', Buffer.from(`for ${release}`), { headers: { 'x-needs-release': release } });
  await channel.waitForConfirms();
  const saved = join(directory, 'releases');
  for (const words of [
    ['queues', 'releases', 'jobs', '1.43', '--none'],
    ['queues', 'releases', 'jobs', '1.44', '--forget'],
    ['backup', saved],
  ])
    expect(await runWarren(from, ...words)).toMatchObject({ code: 0 });
  expect(await runWarren(to, 'restore', saved)).toMatchObject({ code: 0, error: '' });

  const next = async (release: string) => {
    const worker = await (await to.connect('guest', { name: `shop@${release}` })).createChannel();
    const job = await worker.get('jobs');
    return job && `${job.content}`;
  };
  expect(await next('1.43')).toBe(false);
  expect(await next('1.42')).toBe('for 1.44');
  expect(await next('1.42')).toBe(false);
  expect(await next('1.45')).toBe('for 1.45');
});

it('repeats a restore that broke off only when it is told to, and then completely', async () => {
  const asChanged = ['--user', 'guest:changed'];
  const note = { file: 'x.backup', beganAt: '2026-01-01T00:00:00Z', isFinished: false };
  const set = await fetch(`http://127.0.0.1:${second.ports[0]!.management}/api/global-parameters/warren-restore`, {
    method: 'PUT',
    headers: { authorization: `Basic ${btoa('guest:changed')}`, 'content-type': 'application/json' },
    body: JSON.stringify({ value: note }),
  });
  expect(set.ok).toBe(true);
  expect((await runWarren(second, 'status', ...asChanged)).out).toContain('the restore of x.backup has not finished');
  expect(await runWarren(second, 'restore', file, ...asChanged)).toMatchObject({
    code: 1,
    error: expect.stringMatching(/the restore of x.backup .* has not finished.*--again/),
  });
  const before = await seenAs(second, 'jobs', asChanged);
  const loss = /are deleted first, with up to [1-9]\d* messages/;
  expect(await runWarren(second, 'restore', file, '--again', '--dry-run', ...asChanged)).toMatchObject({
    code: 0,
    out: expect.stringMatching(/^[1-9]\d* messages and the definitions of .* would be restored/),
    error: expect.stringMatching(loss),
  });
  expect(await runWarren(second, 'restore', file, '--again', ...asChanged)).toMatchObject({
    code: 1,
    error: expect.stringContaining('nothing was changed; to delete this data, add --yes'),
  });
  expect(await seenAs(second, 'jobs', asChanged)).toEqual(before);
  expect(await runWarren(second, 'restore', file, '--again', '--yes', ...asChanged)).toMatchObject({ code: 0 });
  expect(await seenAs(second, 'jobs', asChanged)).toEqual(before);
  expect((await runWarren(second, 'status', ...asChanged)).out).not.toContain('has not finished');
});

it('refuses a file that is cut off or damaged, and changes nothing', async () => {
  const whole = readFileSync(file);
  const damaged = Buffer.from(whole);
  damaged[whole.length - 5_000]! ^= 1;
  for (const [bytes, problem] of [
    [whole.subarray(0, whole.length - 1), /is cut off at byte \d+/],
    [whole.subarray(0, 40_000), /is cut off at byte 40000/],
    [damaged, /is damaged after byte \d+/],
    [Buffer.from('something else'), /is not a backup/],
  ] as const) {
    writeFileSync(join(directory, 'other'), bytes);
    const refused = await runWarren(second, 'restore', join(directory, 'other'));
    expect(refused).toMatchObject({ code: 1, error: expect.stringMatching(problem) });
  }
});
