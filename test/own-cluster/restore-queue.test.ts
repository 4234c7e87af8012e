import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fromBinary } from '@bufbuild/protobuf';
import { type ChannelModel, type ConfirmChannel, connect, type Options } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { withBackup } from '../../src/cli/lib/backup-file.ts';
import { type StoreMessagesRequest, StoreMessagesRequestSchema } from '../../src/gen/warren/v1/admin_pb.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { PROGRAM, ServerCluster } from '../harness/nodes/warren-cluster.ts';

const NODE = 'warren-0';
const ONCE = { 'x-message-deduplication': true, 'x-deduplication-header': 'message-id', 'x-cache-ttl': 3_600_000 };

let directory: string;
let file: string;
let cluster: ServerCluster;
let client: ChannelModel;
let channel: ConfirmChannel;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'warren-restore-'));
  file = join(directory, 'backup');
  cluster = await ServerCluster.start({ nodes: 1 });
  client = await connect(cluster.url(NODE));
  channel = await client.createConfirmChannel();
});

afterAll(async () => {
  await client.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

const address = () => ['--address', `127.0.0.1:${cluster.node(NODE).grpc}`];
const warren = (...words: readonly string[]) => runHere([...words, ...address()]);
const api = <Answer>(method: 'GET' | 'PUT' | 'DELETE', path: string, body?: object) =>
  cluster.ask(admin => admin.api(method, path, body)) as Promise<Answer>;
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => String(i));

async function fill(queue: string, count: number, given: object = {}, options: Options.Publish = {}): Promise<void> {
  await channel.assertQueue(queue, { arguments: given });
  for (const body of numbers(count)) channel.sendToQueue(queue, Buffer.from(body), { messageId: body, ...options });
  await channel.waitForConfirms();
}

async function take(queue: string): Promise<string[]> {
  const bodies: string[] = [];
  for (let got = await channel.get(queue, { noAck: true }); got; got = await channel.get(queue, { noAck: true }))
    bodies.push(String(got.content));
  return bodies;
}

async function records() {
  return withBackup(file, async backup => {
    const all: StoreMessagesRequest[] = [];
    for await (const { kind, bytes } of backup.records())
      if (kind === 'messages') all.push(fromBinary(StoreMessagesRequestSchema, bytes));
    return all;
  });
}

it('stores the messages of one queue although it knows their ids, once unless asked again', async () => {
  await fill('other', 1);
  await fill('payments', 3, ONCE);
  await warren('backup', file);
  await take('payments');
  await channel.deleteQueue('other');
  const restore = (...more: string[]) => warren('restore', file, '--queue', 'payments', ...more);

  expect(await restore()).toMatchObject({ code: 0, out: expect.stringMatching(/^3 messages of/) });
  expect(await take('payments')).toEqual(numbers(3));
  expect(await api('GET', 'queues?columns=name')).toEqual([{ name: 'payments' }]);
  expect(await restore()).toMatchObject({ code: 0, out: expect.stringMatching(/^0 messages.*\n3 messages skipped/) });
  expect(await take('payments')).toEqual([]);
  for (const _ of [1, 2]) {
    await restore('--again');
    await restore();
    expect(await take('payments')).toEqual(numbers(3));
  }

  expect(await restore('--to', 'other')).toMatchObject({ code: 1, error: expect.stringContaining('declare it first') });
  expect((await restore('--vhost', 'shop')).error).toContain("it has one in '/'");
});

it.each([
  ['one partition', {}],
  ['partitions', { 'x-parts': 2 }],
])('counts what a full queue with %s refuses, and a repetition stores only these', async (name, parts) => {
  await fill('many', 450);
  await warren('backup', file);
  await channel.deleteQueue('many');
  await fill(name, 0, { 'x-max-length': 300, ...parts });
  const found: string[] = [];
  const codes: number[] = [];
  while (codes.at(-1) !== 0 && codes.length < 4) {
    const { code, error } = await warren('restore', file, '--queue', 'many', '--to', name);
    found.push(...(await take(name)));
    if (code !== 0) expect(error).toContain(`has refused ${450 - found.length} messages`);
    codes.push(code);
  }
  expect([codes[0], codes.at(-1)]).toEqual([2, 0]);
  expect(found.toSorted((a, b) => Number(a) - Number(b))).toEqual(numbers(450));
});

it('lets no message overtake a refused one of its group', async () => {
  const bodies = ['a1', 'a2'.padEnd(99), 'b1', 'a3'];
  await fill('accounts', 0);
  for (const body of bodies) channel.sendToQueue('accounts', Buffer.from(body), { headers: { account: body[0] } });
  await channel.waitForConfirms();
  await warren('backup', file);
  await fill('ordered', 0, { 'x-group-header': 'account', 'x-max-length-bytes': 100 });
  for (const expected of [['a1', 'b1'], [bodies[1]], ['a3']]) {
    await warren('restore', file, '--queue', 'accounts', '--to', 'ordered');
    expect(await take('ordered')).toEqual(expected);
  }
});

it('recognises a repetition although the ids spread the messages over partitions', async () => {
  await fill('spread', 6_000);
  await warren('backup', file);
  await channel.deleteQueue('spread');
  await fill('spread', 0, { ...ONCE, 'x-parts': 2 });
  for (const says of [/^6000 messages of/, /^0 messages.*\n6000 messages skipped/]) {
    const ended = await warren('restore', file, '--queue', 'spread');
    expect(ended).toEqual({ code: 0, out: expect.stringMatching(says), error: '' });
  }
  expect(await channel.deleteQueue('spread')).toEqual({ messageCount: 6_000 });
});

it('names the repetition that stores the messages if a full queue has refused all of --again', async () => {
  await fill('tight', 2, { 'x-max-length': 2 });
  await warren('backup', file);
  await take('tight');
  const restore = (...more: string[]) => warren('restore', file, '--queue', 'tight', ...more);
  await restore();
  expect(await restore('--again')).toMatchObject({
    code: 2,
    error: expect.stringContaining('repetition with --again'),
  });
  await take('tight');
  await restore('--again');
  expect(await take('tight')).toEqual(numbers(2));
});

it('keeps delays, and starts the time to live again', async () => {
  await fill('later', 1, {}, { headers: { 'x-opt-delivery-time': Date.now() + 3_600_000 } });
  await fill('later', 1, {}, { expiration: 3_600_000 });
  await warren('backup', file);
  const messagesOfBackup = async () => (await records()).flatMap(one => (one.queue === 'later' ? one.messages : []));
  const [delayed, expiring] = await messagesOfBackup();
  await channel.deleteQueue('later');
  await fill('later', 0);
  await warren('restore', file, '--queue', 'later');
  await warren('backup', file);
  const restored = await messagesOfBackup();
  expect(Math.abs(Number(restored[0]!.notBeforeMs! - delayed!.notBeforeMs!))).toBeLessThan(1_000);
  expect(restored[1]!.expiresAtMs).toBeGreaterThan(expiring!.expiresAtMs!);
});

it('saves the ids of all queues before any message', async () => {
  for (const queue of ['first', 'second']) await fill(queue, 1, ONCE);
  await warren('backup', file);
  const all = await records();
  const lastIds = all.findLastIndex(({ knownIds }) => knownIds.length > 0);
  expect(all[lastIds]!.queue).toBe('second');
  expect(all.findIndex(({ messages }) => messages.length > 0)).toBeGreaterThan(lastIds);
});

it('saves a queue before the one that gets its dead letters', async () => {
  await fill('parked', 1, {});
  await fill('parking', 1, { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'parked' });
  await warren('backup', file);
  const saved = (await records()).filter(({ queue, messages }) => queue.startsWith('park') && messages.length > 0);
  expect(saved.map(({ queue }) => queue)).toEqual(['parking', 'parked']);
});

it('restores a piped backup, refuses a cut one, and fails if its pipe is closed', async () => {
  await fill('piped', 2);
  const run = (words: string[], input?: Buffer) =>
    spawnSync(process.execPath, [PROGRAM, ...words, ...address()], { ...(input && { input }) });
  const { stdout, stderr } = run(['backup', '/dev/stdout']);
  expect(String(stderr)).toContain('and the definitions are in');
  await take('piped');
  const cut = run(['restore', '-', '--queue', 'piped'], stdout.subarray(0, -1));
  expect([cut.status, String(cut.stderr), await take('piped')]).toEqual([1, expect.stringContaining('is cut off'), []]);
  expect(run(['restore', '-', '--queue', 'piped'], stdout).status).toBe(0);
  expect(await take('piped')).toEqual(numbers(2));

  const status = join(directory, 'status');
  spawnSync('sh', [
    '-c',
    `{ "$@"; echo $? >${status}; } | true`,
    '-',
    process.execPath,
    PROGRAM,
    'backup',
    '-',
    ...address(),
  ]);
  expect(readFileSync(status, 'utf8')).toBe('1\n');
});

it('restores a cancelled running job as cancelled, and says that schedules are paused', async () => {
  await fill('tracked', 1, { 'x-track': '1h' });
  await channel.get('tracked');
  await api('DELETE', 'warren/messages/%2F/0');
  await api('PUT', 'parameters/schedule/%2F/nightly', { value: { cron: '0 3 * * *', key: 'tracked' } });
  await warren('backup', file);
  for (const { name } of await api<{ name: string }[]>('GET', 'queues')) await channel.deleteQueue(name);

  expect(await warren('restore', file)).toMatchObject({
    code: 0,
    out: expect.stringContaining('Schedules are paused'),
  });
  await fill('tracked', 1, { 'x-track': '1h' }, { messageId: '0#retry-1' });
  expect(await take('tracked')).toEqual([]);
  expect(await api('GET', 'warren/messages/%2F/0')).toMatchObject({ states: [{ state: 'cancelled' }] });
});
