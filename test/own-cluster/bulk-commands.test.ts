import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { ConfirmChannel, GetMessage, Options } from 'amqplib';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { runHere, runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const PROGRAM = join(import.meta.dirname, '../../bin/warren.js');
const DAY_MS = 86_400_000;

let cluster: RunningCluster;
let channel: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.start(1);
  channel = await (await cluster.connect('guest')).createConfirmChannel();
});

afterAll(() => cluster.stop());

beforeEach(async () => {
  for (const queue of ['jobs', 'aside']) {
    await channel.deleteQueue(queue);
    await channel.assertQueue(queue, { arguments: { 'x-delayed-retry-min': DAY_MS } });
  }
});

const messages = (...words: readonly string[]) => runWarren(cluster, 'messages', ...words);
const ready = async (queue = 'jobs'): Promise<number> => (await channel.checkQueue(queue)).messageCount;

async function send(bodies: readonly string[], options: Options.Publish = {}): Promise<void> {
  for (const body of bodies) channel.sendToQueue('jobs', Buffer.from(body), { messageId: body, ...options });
  await channel.waitForConfirms();
}

const later = (headers: object = {}): Options.Publish => ({
  timestamp: 1_000,
  headers: { 'x-opt-deferred-time': String(Date.now() + DAY_MS), ...headers },
});

it('retries the jobs that have failed, and leaves those for later and the retries of plain Celery', async () => {
  await send(['a', 'b'], { type: 'pay' });
  await send(['c'], { type: 'mail' });
  for (let i = 0; i < 3; i++) channel.reject((await channel.get('jobs')) as GetMessage);
  await send(['rent'], later());
  await send(['task#retry-1'], later({ task: 'charge', id: 'task', retries: 1 }));
  expect(await messages('retry', 'jobs', '--name', 'pay', '--dry-run')).toEqual({
    code: 0,
    out: 'would retry 2 messages\n',
    error: "filter: the job's name is 'pay'; the state is retrying\nby state: 2 retrying\n",
  });
  expect(await messages('retry', 'jobs', '--name', 'pay')).toEqual({ code: 0, out: 'retried 2 messages\n', error: '' });
  expect(await messages('retry', 'jobs')).toEqual({
    code: 2,
    out: 'retried 1 message\n',
    error: expect.stringMatching(/^warren: 1 stays: .* Celery/),
  });
  expect(await ready()).toBe(3);
});

it('deletes delayed jobs by time only if their state is named, and shows the time with its zone', async () => {
  await send(['stale'], { timestamp: 1_000 });
  await send(['rent'], later());
  const { out, error } = await messages('delete', 'jobs', '--older-than', '1h', '--dry-run', '--json');
  expect(JSON.parse(out)).toEqual({ messages: 1, states: { waiting: 1 } });
  expect(error).toMatch(/^filter: before \d{4}-\d\d-\d\d \d\d:\d\d:\d\d [+-]\d\d:\d\d\n/);
  expect(await messages('delete', 'jobs', '--older-than', '1h')).toEqual({
    code: 0,
    out: 'deleted 1 message\n',
    error: expect.stringContaining('add --state delayed'),
  });
  expect((await messages('delete', 'jobs', '--older-than', '1h', '--state', 'scheduled')).out).toBe(
    'deleted 1 message\n',
  );
});

it.each([
  ['--where', '@id='],
  ['--key', ''],
])('deletes nothing for the empty text in %j %j', async (...filter) => {
  channel.sendToQueue('jobs', Buffer.from('a'));
  await channel.waitForConfirms();
  const error = expect.stringContaining('empty text');
  expect(await messages('delete', 'jobs', ...filter)).toEqual({ code: 0, out: 'deleted 0 messages\n', error });
});

it('warns of a time in the future, also without waiting', async () => {
  expect((await messages('delete', 'jobs', '--until', '2999-01-01', '--no-wait')).error).toContain('in the future');
});

it('refuses an empty text, which every message contains', async () => {
  for (const words of [
    ['delete', 'jobs', '--text', 'a'],
    ['move', 'jobs', 'aside'],
  ])
    expect(await messages(...words, '--text', '')).toMatchObject({
      code: 1,
      error: expect.stringContaining("'text' is empty"),
    });
});

it('drops no repeated option silently, and deletes only what all values name', async () => {
  await send(['red', 'green', 'red green', 'blue']);
  expect(await messages('delete', 'jobs', '--text', 'red', '--text', 'green')).toEqual({
    code: 0,
    out: 'deleted 1 message\n',
    error: '',
  });
  const both = ['--where', '@id=red', '--where', '@id=blue'];
  expect(await messages('delete', 'jobs', ...both)).toMatchObject({
    out: 'deleted 0 messages\n',
    error: expect.stringContaining('all of them'),
  });
  expect((await messages('delete', 'jobs', '--state', 'scheduled', '--state', 'waiting')).error).toMatch(
    /^warren: --state has several values/,
  );
  expect((await messages('move', 'jobs', 'aside', ...both)).out).toBe('moved 2 messages\n');
  expect(await messages('move', 'jobs', 'aside', '--text', 'x', '--text', 'y')).toMatchObject({
    code: 1,
    error: 'warren: warren messages move: --text is given more than once; it takes one value\n',
  });
  expect(await messages('publish', 'jobs', 'x', '--header', 'a=1', '--header', 'a=2')).toMatchObject({
    code: 1,
    error: 'warren: --header a is given more than once; it takes one value\n',
  });
  expect((await runHere(['rabbitmqctl', '-p', 'a', '-p', 'b', 'help'])).error).toBe(
    'warren: -p is given more than once; only its last value applies\n',
  );
});

it('sets jobs of a paused queue aside, and delivers none', async () => {
  await runWarren(cluster, 'queues', 'pause', 'jobs');
  await send(['bad', 'good']);
  expect(await messages('move', 'jobs', 'aside', '--text', 'bad')).toEqual({
    code: 0,
    out: 'moved 1 message\n',
    error: '',
  });
  expect([await channel.get('jobs'), await ready(), await ready('aside')]).toEqual([false, 1, 1]);
});

/** Deletes all jobs in a terminal, and types `keys` when the countdown begins. */
async function deletedInTerminal(keys: string, ...options: readonly string[]): Promise<string> {
  const words = [
    'messages',
    'delete',
    'jobs',
    '--key',
    '#',
    ...options,
    '--address',
    `127.0.0.1:${cluster.ports[0]!.grpc}`,
  ];
  const child = spawn('script', [
    '-qec',
    [process.execPath, PROGRAM, ...words].map(word => `'${word}'`).join(' '),
    '/dev/null',
  ]);
  let text = '';
  child.stdout.on('data', data => {
    if (!text.includes('cancels') && `${text}${data}`.includes('cancels')) child.stdin.write(keys);
    text += data;
  });
  await once(child, 'close');
  return text;
}

it('counts down in a terminal, which Ctrl-C cancels, and Enter or --yes skips', async () => {
  await send(['a', 'b']);
  expect(await deletedInTerminal('\x03')).toMatch(/by state: 2 waiting.*will delete 2 jobs in 10 s/s);
  expect(await ready()).toBe(2);
  expect(await deletedInTerminal('\n')).not.toContain(' in 1 s');
  await send(['a', 'b']);
  expect(await deletedInTerminal('', '--yes')).toBe('deleted 2 messages\r\n');
}, 60_000);

it('starts in a terminal without an answer', async () => {
  await send(['a', 'b']);
  expect(await deletedInTerminal('')).toMatch(/ in 1 s.*deleted 2 messages/s);
}, 60_000);

it('takes an age in a terminal that reaches back before 1970', async () => {
  await send(['a']);
  expect(await deletedInTerminal('', '--newer-than', '36500d')).toBe('deleted 1 message\r\n');
}, 60_000);
