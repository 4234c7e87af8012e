import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ChannelModel, ConfirmChannel, Options } from 'amqplib';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { allCommands } from '../../src/cli/command-table.ts';
import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import { methodsOf } from '../../src/protocols/http/requests/endpoint.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import {
  HARMLESS_COMMANDS,
  HARMLESS_ROUTES,
  NAMING_COMMANDS,
  NAMING_ROUTES,
} from '../harness/clients/taking-requests.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** Each test has a virtual host of its own. Its queue `q` gets three messages before the dry run, and two after it. */

const PROGRAM = join(import.meta.dirname, '../../bin/warren.js');
const directory = mkdtempSync(join(tmpdir(), 'warren-dry-runs-'));

let cluster: RunningCluster;
let http: HttpTestClient;
let connection: ChannelModel;
let channel: ConfirmChannel;
let [vhost, tests, published] = ['', 0, 0];

interface Json {
  readonly shown: string;
  readonly messages: number;
  readonly [field: string]: unknown;
}

function ask(route: string, body?: object, query = '', names: Record<string, string> = {}) {
  const [method, pattern] = route.split(' ') as ['GET', string];
  const all: Record<string, string> = { vhost, queue: 'q', name: 'p', exchange: 'later', ...names };
  return http.ask(method, `/api/${pattern.replace(/:(\w+)/g, (_, name) => all[name]!)}${query}`, body);
}

async function must(...request: Parameters<typeof ask>): Promise<Json> {
  const { status, json, text } = await ask(...request);
  expect(status, `${request[0]}: ${text}`).toBeLessThan(300);
  return json as Json;
}

const warren = (...words: readonly string[]) => runWarren(cluster, ...words);

async function publish(count: number, exchange = '', options: Options.Publish = {}): Promise<void> {
  for (let i = 0; i < count; i++)
    channel.publish(exchange, 'q', Buffer.from(`${published}`), { messageId: `m${published++}`, ...options });
  await channel.waitForConfirms();
}

async function take(count: number, how: 'ack' | 'fail' | 'retry'): Promise<void> {
  for (let i = 0; i < count; i++) {
    const message = await eventually('a message', () => channel.get('q'));
    if (how === 'ack') channel.ack(message);
    else channel.reject(message, how === 'retry');
  }
  await channel.checkQueue('q');
}

const lengthOf = async (queue = 'q'): Promise<number> =>
  (await must('POST warren/delete-queues/:vhost/dry-run', { queues: [queue] })).messages;

const jobQueue = (settings: object = {}) => must('PUT warren/job-queues/:vhost/:queue', { settings });

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management!);
});

beforeEach(async () => {
  [vhost, published] = [`dry-${++tests}`, 0];
  await must('PUT vhosts/:vhost', {});
  connection = (await cluster.connect('guest', { vhost })).on('error', () => {});
  channel = await connection.createConfirmChannel();
  for (const queue of ['q', 'target']) await channel.assertQueue(queue);
});

afterEach(() => connection.close().catch(() => {}));

afterAll(async () => {
  await cluster.stop();
  rmSync(directory, { recursive: true });
});

/** Messages that a request could take. */
interface Stock {
  readonly prepare?: () => Promise<unknown>;
  readonly add: (count: number) => Promise<unknown>;
  /** The number of messages that no request has taken. */
  readonly left: () => Promise<number>;
}

const WAITING: Stock = { add: publish, left: () => lengthOf() };
const JOBS: Stock = { ...WAITING, prepare: jobQueue };
const FAILED: Stock = {
  prepare: jobQueue,
  add: async count => {
    await publish(count);
    await take(count, 'fail');
    await expect.poll(() => lengthOf('q.failed')).toBe(published);
  },
  left: () => lengthOf('q.failed'),
};
const RETRYING: Stock = {
  prepare: () => jobQueue({ 'delayed-retry-min': 3_600_000, 'delayed-retry-max': 3_600_000 }),
  add: count => publish(count).then(() => take(count, 'retry')),
  left: async () => published - (await channel.checkQueue('q')).messageCount,
};
const DONE: Stock = {
  prepare: () =>
    jobQueue().then(() =>
      must('PUT policies/:vhost/past', { pattern: '^q$', definition: { 'history-max-age': '1D' } }),
    ),
  add: count => publish(count).then(() => take(count, 'ack')),
  left: async () => published - (await lengthOf()),
};
const DELAYED: Stock = {
  prepare: () => channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'fanout' } }),
  add: count => publish(count, 'later', { headers: { 'x-delay': 3_600_000 } }),
  left: async () => (await must('GET warren/exchanges/:vhost/:exchange/removal')).messages,
};
/** Dead letters of deleted queues, which have no target. */
const LEFT: Stock = {
  add: async count => {
    await channel.deleteQueue('q');
    await channel.assertQueue('q', { deadLetterExchange: 'missing' });
    await publish(count);
    await take(count, 'fail');
    await channel.deleteQueue('q');
    await expect.poll(LEFT.left).toBe(published);
  },
  left: async () => (await must('GET warren/dead-letters/:vhost')).messages,
};
const SHOVELLED: Stock = {
  prepare: async () => {
    const uri = `amqp:///${vhost}`;
    const value = { 'src-uri': uri, 'src-exchange': 'amq.fanout', 'dest-uri': uri, 'dest-queue': 'target' };
    await must('PUT parameters/shovel/:vhost/:name', { value });
    const own = await eventually('the queue of the shovel', async () => {
      const [binding] = await http.get<{ destination: string }[]>(`/api/exchanges/${vhost}/amq.fanout/bindings/source`);
      return binding?.destination ?? false;
    });
    const consumers = async (): Promise<number> => (await channel.checkQueue(own)).consumerCount;
    await expect.poll(consumers).toBe(1);
    await must('PUT shovels/vhost/:vhost/:name/pause');
    await expect.poll(consumers).toBe(0);
  },
  add: count => publish(count, 'amq.fanout'),
  left: async () => (await must('GET warren/vhosts/:vhost/removal')).messages,
};

const DROP = { 'max-length': 0, overflow: 'drop-head' };
const LIMIT = { pattern: '^q$', definition: DROP };
const ROOMY = { pattern: '^q$', definition: { 'max-length': 100 }, priority: 1 };

/** The policy `p` hides one that deletes all messages. */
const hidden = (kind: string): Stock => ({
  ...WAITING,
  prepare: async () => {
    await must(`PUT ${kind}/:vhost/:name`, ROOMY);
    await must(`PUT ${kind}/:vhost/hidden`, LIMIT);
  },
});

interface Row {
  readonly route: string;
  readonly dryRun: string;
  readonly stock: Stock;
  /** The body of the request, and of the dry run unless that has one of its own. */
  readonly body?: () => object;
  readonly dryBody?: () => object;
  readonly names?: Record<string, string>;
  readonly dryNames?: Record<string, string>;
  readonly isInBody?: true;
  readonly query?: string;
  /** Whether the request leaves the later messages. Otherwise it is refused. */
  readonly takesPart?: true;
}

const bulk = (route: string, operation: string, stock: Stock, body: object, queue = 'q'): Row => ({
  route,
  dryRun: 'POST warren/queues/:vhost/:queue/dry-run',
  stock,
  body: () => body,
  dryBody: () => ({ ...body, operation }),
  names: { queue },
  isInBody: true,
  takesPart: true,
});

const queues = () => ({ queues: ['q'] });
const definitions = () => ({ policies: [{ vhost, name: 'p', ...LIMIT }] });
const change = (value?: object) => () => ({
  changes: [{ vhost, component: 'operator_policy', name: 'p', value: value && JSON.stringify(value) }],
});
const [PURGE, DELETE] = ['purge', 'delete'].map(verb => `POST warren/${verb}-queues/:vhost/dry-run`) as [
  string,
  string,
];
const [WARNINGS, CHANGES] = ['POST warren/policy-warnings', 'POST warren/cli/changes'];
const OF_OPERATORS = { component: 'operator_policy' };
const OF_SHOVEL = 'GET warren/shovels/:vhost/:name/removal';

/** Settings delete states and ids, but no messages, so they have a test of their own, as has `warren queues declare`. */
const SETTINGS = ['PUT warren/job-queues/:vhost/:queue', 'POST warren/job-queues/:vhost/:queue/dry-run'] as const;

const ROWS: readonly Row[] = [
  { route: 'DELETE queues/:vhost/:queue/contents', dryRun: PURGE, dryBody: queues, stock: WAITING, takesPart: true },
  {
    route: 'POST warren/purge-queues/:vhost',
    dryRun: PURGE,
    body: queues,
    stock: WAITING,
    isInBody: true,
    takesPart: true,
  },
  { route: 'DELETE queues/:vhost/:queue', dryRun: DELETE, dryBody: queues, stock: WAITING },
  { route: 'POST warren/delete-queues/:vhost', dryRun: DELETE, body: queues, stock: WAITING, isInBody: true },
  { route: 'DELETE vhosts/:vhost', dryRun: 'GET warren/vhosts/:vhost/removal', stock: WAITING },
  { route: 'DELETE vhosts/:vhost', dryRun: 'GET warren/vhosts/:vhost/removal', stock: DELAYED },
  {
    route: 'DELETE exchanges/:vhost/:exchange',
    dryRun: 'GET warren/exchanges/:vhost/:exchange/removal',
    stock: DELAYED,
  },
  {
    route: 'DELETE warren/delays/:vhost/:exchange',
    dryRun: 'GET warren/exchanges/:vhost/:exchange/removal',
    query: '&all=true',
    stock: DELAYED,
  },
  { route: 'DELETE vhosts/:vhost', dryRun: 'GET warren/vhosts/:vhost/removal', stock: LEFT },
  {
    route: 'DELETE warren/dead-letters/:vhost',
    dryRun: 'GET warren/dead-letters/:vhost',
    body: () => ({}),
    query: '&all=true',
    stock: LEFT,
  },
  { route: 'DELETE shovels/vhost/:vhost/:name', dryRun: OF_SHOVEL, stock: SHOVELLED },
  {
    route: 'DELETE parameters/:component/:vhost/:name',
    dryRun: OF_SHOVEL,
    names: { component: 'shovel' },
    stock: SHOVELLED,
  },
  bulk('POST warren/queues/:vhost/:queue/delete-messages', 'delete', WAITING, { key: '#' }),
  bulk('POST warren/queues/:vhost/:queue/move', 'move', WAITING, { to: 'target' }),
  bulk('POST queues/:vhost/:queue/redrive', 'redrive', FAILED, {}, 'q.failed'),
  bulk('POST warren/queues/:vhost/:queue/retry', 'retry', RETRYING, {}),
  {
    ...bulk('POST warren/job-queues/:vhost/:queue/retry', 'redrive', FAILED, {}),
    body: () => ({ state: 'failed', request_id: vhost }),
    dryNames: { queue: 'q.failed' },
  },
  {
    ...bulk('POST warren/job-queues/:vhost/:queue/purge', 'delete', JOBS, { job_state: 'waiting' }),
    body: () => ({ state: 'waiting', request_id: vhost }),
  },
  {
    ...bulk('POST warren/queues/:vhost/:queue/replay', 'replay', DONE, {}),
    dryRun: 'POST warren/queues/:vhost/:queue/replay',
    dryBody: () => ({ dry_run: true }),
  },
  ...['policies', 'operator-policies', 'warren/additive-policies'].flatMap((kind): Row[] => {
    const own = `warren/${kind.replace('warren/', '')}/:vhost/:name`;
    return [
      { route: `PUT ${kind}/:vhost/:name`, dryRun: `POST ${own}/preview`, body: () => LIMIT, stock: WAITING },
      { route: `DELETE ${kind}/:vhost/:name`, dryRun: `GET ${own}/removal`, stock: hidden(kind) },
    ];
  }),
  {
    route: 'PUT parameters/:component/:vhost/:name',
    dryRun: WARNINGS,
    names: OF_OPERATORS,
    body: () => ({ value: LIMIT }),
    dryBody: change(LIMIT),
    stock: WAITING,
  },
  {
    route: 'DELETE parameters/:component/:vhost/:name',
    dryRun: WARNINGS,
    names: OF_OPERATORS,
    dryBody: change(),
    stock: hidden('operator-policies'),
  },
  {
    route: CHANGES,
    dryRun: WARNINGS,
    body: () => ({ kind: 'policy', vhost, ...OF_OPERATORS, name: 'p', value: LIMIT }),
    dryBody: change(LIMIT),
    stock: WAITING,
    isInBody: true,
  },
  {
    route: CHANGES,
    dryRun: WARNINGS,
    body: () => ({ kind: 'parameter', ...change(LIMIT)().changes[0] }),
    dryBody: change(LIMIT),
    stock: WAITING,
    isInBody: true,
  },
  {
    route: CHANGES,
    dryRun: 'GET warren/vhosts/:vhost/removal',
    body: () => ({ kind: 'delete-vhost', vhost }),
    stock: WAITING,
    isInBody: true,
  },
  {
    route: CHANGES,
    dryRun: OF_SHOVEL,
    body: () => ({ kind: 'shovel', vhost, name: 'p', change: 'delete' }),
    stock: SHOVELLED,
    isInBody: true,
  },
  { route: 'POST definitions', dryRun: 'POST warren/definitions/dry-run', body: definitions, stock: WAITING },
  { route: 'POST all-configuration', dryRun: 'POST warren/definitions/dry-run', body: definitions, stock: WAITING },
  {
    route: 'POST definitions/:vhost',
    dryRun: 'POST warren/definitions/:vhost/dry-run',
    body: definitions,
    stock: WAITING,
  },
];

describe('routes', () => {
  it('that can remove a message or run it again have a dry run, and all others are listed as harmless', () => {
    const all = Object.entries(ENDPOINTS).flatMap(([path, one]) =>
      methodsOf(one).map(method => `${method} ${path.slice(1)}`),
    );
    const withDryRuns = [
      ...ROWS.flatMap(({ route, dryRun }) => [route, dryRun]),
      ...Object.entries(NAMING_ROUTES).flat(),
    ];
    const listed = new Set([...withDryRuns, ...SETTINGS, ...HARMLESS_ROUTES]);
    expect(all.filter(route => !route.startsWith('GET ') && !listed.has(route))).toEqual([]);
    expect([...listed].filter(route => !all.includes(route))).toEqual([]);
  });

  it.each(ROWS.map(row => [row.route, row] as const))('%s takes no more than its dry run has shown', async (_, row) => {
    const {
      route,
      dryRun,
      stock,
      body,
      dryBody = body,
      names,
      dryNames = names,
      isInBody,
      query = '',
      takesPart,
    } = row;
    const look = () => must(dryRun, dryRun.startsWith('GET') ? undefined : dryBody!(), '', dryNames);
    /** Resolves with the error, or the remarks of the bulk operation. */
    const act = async ({ shown }: Json): Promise<unknown> => {
      const answer = await (isInBody
        ? ask(route, { ...body!(), shown }, '', names)
        : ask(route, body?.(), `?shown=${shown}${query}`, names));
      const { id, error } = (answer.json ?? {}) as { id?: string; error?: string };
      if (id === undefined) return error && `${answer.status} ${error}`;
      const task = await eventually('the end of the task', async () => {
        const found = await must(`GET warren/jobs/${id}`);
        return found.ended_at !== undefined && found;
      });
      return (task.remarks as string[])[0];
    };
    await stock.prepare?.();
    await stock.add(3);
    const looked = await look();
    expect([looked.messages, await stock.left()]).toEqual([3, 3]);
    await stock.add(2);
    const refusal = await act(looked);
    if (takesPart) {
      expect(refusal).toBeUndefined();
      return expect.poll(stock.left).toBe(2);
    }
    expect([refusal, await stock.left()]).toEqual([
      expect.stringMatching(/^409 more_than_shown$|nothing was changed$/),
      5,
    ]);
    const again = await look();
    expect([again.messages, await act(again)]).toEqual([5, undefined]);
  });

  it('a policy is refused if it would delete other data than it has shown', async () => {
    const preview = () => must('POST warren/policies/:vhost/:name/preview', ROOMY);
    const { shown, deletes_data: deletesData } = await preview();
    await must('PUT policies/:vhost/history', { pattern: '^q$', definition: { 'history-max-age': '1D' } });
    expect([deletesData, (await ask('PUT policies/:vhost/:name', ROOMY, `?shown=${shown}`)).status]).toEqual([
      false,
      409,
    ]);
    await must('PUT policies/:vhost/:name', ROOMY, `?shown=${(await preview()).shown}`);
  });

  it('a declaration is refused if its settings would delete more than was shown', async () => {
    const [route, dryRun] = SETTINGS;
    const body = { settings: { track: '2D' } };
    await jobQueue();
    const { shown } = await must(dryRun, body);
    await jobQueue({ track: '7D' });
    expect((await ask(route, body, `?shown=${shown}`)).status).toBe(409);
    await must(route, body, `?shown=${(await must(dryRun, body)).shown}`);
  });

  it('an import shows what the settings of a job queue delete', async () => {
    await DONE.prepare!();
    const document = { queues: [{ name: 'q', durable: true, preset: 'jobs', settings: { track: '1h' } }] };
    expect(await must('POST warren/definitions/:vhost/dry-run', document)).toMatchObject({
      deletes_data: true,
      warnings: [expect.stringContaining("the job states of queue 'q' are deleted beyond their new limit")],
    });
  });

  it.each(['a job queue', 'another queue'])('a purge with shown frees the ids of its messages in %s', async kind => {
    if (kind === 'a job queue') await jobQueue();
    else
      await must('PUT policies/:vhost/:name', {
        pattern: '^q$',
        definition: { 'message-deduplication': true, 'cache-ttl': 3_600_000 },
      });
    const order = () => publish(1, '', { headers: { 'x-deduplication-header': 'order' } });
    await order();
    await order();
    const { messages, shown } = await must(PURGE, queues());
    await must('DELETE queues/:vhost/:queue/contents', undefined, `?shown=${shown}`);
    await order();
    expect([messages, await lengthOf()]).toEqual([1, 1]);
  });

  it('if-empty counts the running jobs of a job queue', async () => {
    await jobQueue();
    await publish(1);
    await channel.get('q');
    expect([(await ask('DELETE queues/:vhost/:queue', undefined, '?if-empty=true')).status, await lengthOf()]).toEqual([
      400, 1,
    ]);
  });
});

const FILE = join(directory, 'definitions.json');
const BACKUP = join(directory, 'backup');
const json = JSON.stringify;

/** Each row has the command, its arguments, the messages that it would take, and whether that is a side effect. */
const COMMANDS: readonly (readonly [string, readonly string[], Stock, 'side effect'?])[] = [
  ['queues purge', ['q'], WAITING],
  ['queues delete', ['q'], WAITING],
  ['exchanges delete', ['later'], DELAYED],
  ['delays cancel', ['later', '--all'], DELAYED],
  ['dead-letters drop', ['--all'], LEFT],
  ['vhosts delete', [], WAITING],
  ['messages delete', ['q', '--key', '#'], WAITING],
  ['messages move', ['q', 'target'], WAITING],
  ['messages redrive', ['q.failed'], FAILED],
  ['messages retry', ['q'], RETRYING],
  ['messages replay', ['q'], DONE],
  [
    'restore',
    [BACKUP, '--queue', 'q', '--all-states'],
    { ...JOBS, add: count => publish(count).then(() => warren('backup', BACKUP)) },
  ],
  ['shovels delete', ['p'], SHOVELLED, 'side effect'],
  ['parameters clear', ['shovel', 'p'], SHOVELLED, 'side effect'],
  ['policies set', ['p', '^q$', json(DROP)], WAITING, 'side effect'],
  ['policies clear', ['p'], hidden('policies'), 'side effect'],
  ['operator-policies set', ['p', '^q$', json(DROP)], WAITING, 'side effect'],
  ['operator-policies clear', ['p'], hidden('operator-policies'), 'side effect'],
  ['parameters set', ['operator_policy', 'p', json(LIMIT)], WAITING, 'side effect'],
  ['definitions import', [FILE], WAITING, 'side effect'],
];

function wordsOf(name: string): string[] {
  const [, given] = COMMANDS.find(([one]) => one === name)!;
  writeFileSync(FILE, json(definitions()));
  return [...name.split(' '), ...given, ...(name === 'vhosts delete' ? [vhost] : ['--vhost', vhost])];
}

/** Runs a command in a terminal, and agrees when `meanwhile` has run. */
async function agreeLate(words: readonly string[], meanwhile: () => Promise<unknown>): Promise<string> {
  const line = [process.execPath, PROGRAM, ...words, '--address', `127.0.0.1:${cluster.ports[0]!.grpc}`];
  const child = spawn('script', ['-qec', line.map(word => `'${word}'`).join(' '), '/dev/null']);
  const closed = once(child, 'close');
  let text = '';
  child.stdout.on('data', data => (text += data));
  await expect.poll(() => text).toMatch(/\[y\/N]|Enter starts now/);
  await meanwhile();
  child.stdin.write('y\n');
  await closed;
  return text;
}

describe('commands', () => {
  it('that can remove a message or run it again have a dry run, and all others are listed as harmless', async () => {
    const all = (await allCommands()).map(({ name }) => name);
    const listed = new Set([
      ...COMMANDS.map(([name]) => name),
      'queues declare',
      ...Object.entries(NAMING_COMMANDS).flat(),
      ...HARMLESS_COMMANDS,
    ]);
    expect(all.filter(name => !name.endsWith(' list') && !listed.has(name))).toEqual([]);
    expect([...listed].filter(name => !all.includes(name))).toEqual([]);
  });

  it.for(COMMANDS)('warren %s takes no more than it has shown', async ([name, , stock, isSideEffect]) => {
    await stock.prepare?.();
    await stock.add(3);
    const words = wordsOf(name);
    const dry = await warren(...words, '--dry-run');
    expect([dry.code, dry.out + dry.error, await stock.left()]).toEqual([0, expect.stringContaining('3 messages'), 3]);
    // These show nothing before they act.
    if (['queues purge', 'delays cancel', 'dead-letters drop', 'restore'].includes(name)) return;
    if (isSideEffect) {
      const { code, error } = await warren(...words);
      expect([code, error, await stock.left()]).toEqual([1, expect.stringContaining('add --yes'), 3]);
    }
    const text = await agreeLate(words, () => stock.add(2));
    if (name.startsWith('messages')) return expect.poll(stock.left).toBe(2);
    expect([text, await stock.left()]).toEqual([expect.stringContaining('nothing was changed'), 5]);
    expect((await warren(...words, ...(isSideEffect ? ['--yes'] : []))).code).toBe(0);
  });

  it('warren queues declare needs --yes for settings that delete job states', async () => {
    await jobQueue();
    const declare = (...more: string[]) =>
      warren('queues', 'declare', 'q', '--vhost', vhost, '--preset', 'jobs', '--settings', '{"track":"1h"}', ...more);
    expect(await declare('--dry-run')).toMatchObject({ code: 0, error: expect.stringContaining('are deleted') });
    expect([(await declare()).code, (await declare('--yes')).out]).toEqual([1, expect.stringContaining('track')]);
  });

  it('warren queues delete --if-empty counts the unacknowledged messages of any queue', async () => {
    await publish(1);
    await channel.get('q');
    expect((await warren(...wordsOf('queues delete'), '--if-empty')).error).toContain('is not empty');
  });

  /** Jobs m0 to m4: done, failed, running, cancelled, waiting. */
  async function endSome(): Promise<void> {
    await take(1, 'ack');
    await take(1, 'fail');
    await channel.get('q');
    await must('DELETE warren/messages/:vhost/m3', undefined, '?queue=q');
  }

  it('a replay skips jobs that wait, run or were cancelled, unless a flag includes them', async () => {
    await DONE.prepare!();
    await publish(5);
    await endSome();
    const replay = (...more: string[]) => warren(...wordsOf('messages replay'), '--to', 'target', ...more);
    expect(await replay()).toMatchObject({
      code: 0,
      out: 'replayed 2 messages\n',
      error: expect.stringContaining('3 stay'),
    });
    expect((await replay('--state', 'waiting')).out).toBe('replayed 1 message\n');
    expect((await replay('--all-states')).out).toBe('replayed 5 messages\n');
  });

  it('a replay or a restore into a queue without x-track that still has messages needs the flag', async () => {
    await must('PUT policies/:vhost/past', { pattern: '^q$', definition: { 'history-max-age': '1D' } });
    await publish(2);
    await warren('backup', BACKUP);
    await take(1, 'ack');
    const refused = { code: 1, error: expect.stringContaining("queue 'q' still has 1 message, which may run twice") };
    expect(await warren(...wordsOf('messages replay'))).toMatchObject(refused);
    expect(await warren('restore', BACKUP, '--queue', 'q', '--vhost', vhost)).toMatchObject(refused);
    expect((await warren(...wordsOf('messages replay'), '--all-states')).out).toBe('replayed 2 messages\n');
  });

  it('a replay skips a job that has ended since its dry run', async () => {
    await DONE.prepare!();
    await publish(2);
    await take(1, 'ack');
    await publish(1);
    await take(1, 'ack');
    const text = await agreeLate(wordsOf('messages replay'), () => take(1, 'ack'));
    expect(text).toContain('replayed 2 messages');
  });

  it('a restore stores only the lost jobs, unless a flag includes the others', async () => {
    await jobQueue();
    await publish(6);
    await warren('backup', BACKUP);
    await endSome();
    await must('POST warren/queues/:vhost/:queue/delete-messages', { text: '5' });
    await expect.poll(() => lengthOf()).toBe(2);
    const restore = async (...more: string[]) =>
      (await warren('restore', BACKUP, '--queue', 'q', '--vhost', vhost, ...more)).out;
    expect(await restore('--dry-run')).toMatch(/^1 message .* would be restored.*\n5 messages left out/);
    expect([await restore(), await lengthOf()]).toEqual([
      expect.stringMatching(/^1 message .*\n5 messages left out/),
      3,
    ]);
    expect(await restore('--all-states')).toMatch(/^5 messages .*\n1 message skipped/);
  });
});
