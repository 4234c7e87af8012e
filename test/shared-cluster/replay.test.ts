import type { ConfirmChannel, GetMessage } from 'amqplib';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import type { TaskRow } from '../harness/load/redriven-jobs.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

const STREAM = { arguments: { 'x-queue-type': 'stream' } };
/** A range of times becomes wider by less than this when a busy shard's time lags (`DayTimes`). */
const DOUBT_MS = 100;

interface Found {
  readonly messages: readonly { readonly payload: string; readonly position: string; readonly stored_at: number }[];
  readonly looked: number;
  readonly next?: number;
}

let cluster: RunningCluster;
let nodes: HttpTestClient[];
let channel: ConfirmChannel;
/** Between the first half of the messages and the second. */
let middleMs = 0;

const path = (what: string, queue = 'orders'): string => `/api/warren/queues/%2F/${queue}/${what}`;

async function findAll(body: object, node = 0, queue = 'orders'): Promise<string[]> {
  const found: string[] = [];
  let after: number | undefined;
  do {
    const { status, json, text } = await nodes[node]!.ask('POST', path('history', queue), { ...body, after });
    expect([status, text]).toEqual([200, text]);
    const answer = json as Found;
    found.push(...answer.messages.map(({ payload }) => payload));
    after = answer.next;
  } while (after !== undefined);
  return found;
}

async function begin(body: object, queue = 'orders'): Promise<TaskRow> {
  const { status, json, text } = await nodes[0]!.ask('POST', path('replay', queue), body);
  expect([status, text]).toEqual([201, text]);
  return json as TaskRow;
}

const taskOf = (id: string): Promise<TaskRow> => nodes[1]!.get<TaskRow>(`/api/warren/jobs/${id}`);

const ended = (id: string): Promise<TaskRow> =>
  eventually(`the end of task ${id}`, async () => {
    const task = await taskOf(id);
    return task.ended_at !== undefined && task;
  });

const replay = async (body: object, queue?: string): Promise<TaskRow> => ended((await begin(body, queue)).id);

async function all(queue: string): Promise<GetMessage[]> {
  const messages: GetMessage[] = [];
  for (
    let got = await channel.get(queue, { noAck: true });
    got !== false;
    got = await channel.get(queue, { noAck: true })
  )
    messages.push(got);
  return messages;
}

const textsOf = (messages: readonly GetMessage[]): string[] => messages.map(({ content }) => content.toString());

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  nodes = cluster.ports.map(({ management }) => new HttpTestClient(management!));
  channel = await (await cluster.connect('guest')).createConfirmChannel();
  await channel.assertExchange('shop', 'topic');
  await channel.assertQueue('orders', STREAM);
  await channel.bindQueue('orders', 'shop', '#');
  for (let n = 0; n < 10; n++) {
    if (n === 5) await delay(2 * DOUBT_MS);
    const key = n % 2 === 0 ? 'order.created' : 'order.paid';
    channel.publish('shop', key, Buffer.from(`order ${n}`), { headers: { customer: n % 3 }, messageId: `id ${n}` });
    await channel.waitForConfirms();
  }
  const { json } = await nodes[0]!.ask('POST', path('history'), { offsets: [5] });
  middleMs = (json as Found).messages[0]!.stored_at - DOUBT_MS;
});

afterAll(() => cluster.stop());

beforeEach(async () => {
  await channel.deleteQueue('again');
  await channel.assertQueue('again');
});

describe('looking at what came', () => {
  it.each([0, 1])('begins at a time, and ends at another, asked at node %i', async node => {
    const orders = Array.from({ length: 10 }, (_, n) => `order ${n}`);
    expect(await findAll({}, node)).toEqual(orders);
    expect(await findAll({ since: middleMs }, node)).toEqual(orders.slice(5));
    expect(await findAll({ until: new Date(middleMs).toISOString(), count: 2 }, node)).toEqual(orders.slice(0, 5));
    expect(await findAll({ since: middleMs + 3_600_000 }, node)).toEqual([]);
  });

  it('finds offsets, headers, keys and texts, and those alone that match in all', async () => {
    expect(await findAll({ offsets: [7, '1-2', '2-3', '9-'] })).toEqual([1, 2, 3, 7, 9].map(n => `order ${n}`));
    expect(await findAll({ where: { customer: 1 } })).toEqual(['order 1', 'order 4', 'order 7']);
    expect(await findAll({ key: '*.paid', where: { customer: 1 } })).toEqual(['order 1', 'order 7']);
    expect(await findAll({ key: 'order.#', text: '8', offsets: ['5-'] })).toEqual(['order 8']);
    expect(await findAll({ key: 'order' })).toEqual([]);
  });

  it('tells how many came when', async () => {
    const [since, last] = [middleMs - 600_000, middleMs + 600_000];
    const { parts, until } = await nodes[1]!.get<{ parts: { at: number; count: number }[]; until: number }>(
      path(`history?since=${since}&until=${last}&parts=2`),
    );
    expect([parts, until]).toEqual([
      [
        { at: since, count: 5 },
        { at: middleMs, count: 5 },
      ],
      last,
    ]);
    const whole = await nodes[0]!.get<{ parts: { count: number }[] }>(path('history'));
    expect([whole.parts.length, whole.parts.reduce((sum, { count }) => sum + count, 0)]).toEqual([60, 10]);
  });

  it('has the whole body of each', async () => {
    const { status, text } = await nodes[1]!.ask('GET', path('history/7/body'));
    expect([status, text]).toEqual([200, 'order 7']);
    expect((await nodes[1]!.ask('GET', path('history/70/body'))).status).toBe(404);
  });

  it('says what is wrong with what is looked for', async () => {
    const wrong = [{ since: '2026-12-01 08:00' }, { offsets: ['x'] }, { key: 'a'.repeat(256) }];
    const answers = await Promise.all(wrong.map(body => nodes[0]!.ask('POST', path('history'), body)));
    expect(answers.map(({ status, json }) => [status, (json as { reason: string }).reason])).toEqual([
      [400, "since must be a time with its zone, such as '2026-12-01T08:00:00Z', or milliseconds since 1970"],
      [400, "offsets must be a list of offsets: 17, '17-20' or '17-'"],
      [400, 'key has more than 255 characters'],
    ]);
    const { status, json } = await nodes[0]!.ask('POST', path('history', 'again'), {});
    expect([status, (json as { reason: string }).reason]).toEqual([400, expect.stringMatching(/has no history/)]);
  });
});

describe('a replay', () => {
  it('brings copies into a queue, in their order, and says where they come from', async () => {
    const task = await replay({ to: 'again', since: middleMs });
    expect(task).toMatchObject({
      kind: 'replay',
      user: 'guest',
      to: 'again',
      state: 'done',
      done: 5,
      total: 5,
      remarks: [],
    });
    const messages = await all('again');
    expect(textsOf(messages)).toEqual([5, 6, 7, 8, 9].map(n => `order ${n}`));
    const [{ fields, properties }] = messages as [GetMessage];
    expect(fields).toMatchObject({ exchange: 'shop', routingKey: 'order.paid', redelivered: false });
    const { customer, 'x-replayed-from': from } = properties.headers!;
    expect([properties.messageId, customer, from]).toEqual([
      'id 5',
      2,
      { id: 'id 5', queue: 'orders', offset: 5, time: { '!': 'timestamp', value: expect.any(Number) } },
    ]);
    expect(await findAll({})).toHaveLength(10);
  });

  it('takes those that are chosen, and a dry run counts them', async () => {
    const chosen = { key: 'order.paid', where: { customer: 1 } };
    const { json } = await nodes[1]!.ask('POST', path('replay'), { ...chosen, dry_run: true });
    expect(json).toEqual({ messages: 2, shown: expect.any(String) });
    expect(await replay({ to: 'again', ...chosen })).toMatchObject({ done: 2, total: 10 });
    expect(textsOf(await all('again'))).toEqual(['order 1', 'order 7']);
    const none = { to: 'again', since: middleMs + 3_600_000 };
    expect(await replay(none)).toMatchObject({ state: 'done', done: 0, total: 0, remarks: [] });
  });

  it('keeps to a rate, can be stopped, and says how far it came', async () => {
    const { id } = await begin({ to: 'again', rate: 1 });
    await eventually('one to come', async () => ((await taskOf(id)).done ?? 0) > 0);
    expect((await nodes[1]!.ask('DELETE', `/api/warren/jobs/${id}`)).status).toBe(204);
    const { state, done, remarks } = await ended(id);
    const came = textsOf(await all('again'));
    expect([state, done, remarks]).toEqual(['stopped', came.length, [`the replay ended at offset ${came.length - 1}`]]);
    expect(came.length).toBeLessThan(10);
  });

  it('waits while the queue has no room, and keeps the order', async () => {
    await channel.deleteQueue('again');
    await channel.assertQueue('again', { maxLength: 4, arguments: { 'x-overflow': 'reject-publish' } });
    const { id } = await begin({ to: 'again' });
    await eventually('the queue to be full', async () => (await taskOf(id)).state === 'blocked');
    expect(await taskOf(id)).toMatchObject({ done: 4, reason: expect.stringMatching(/has no room/) });
    const came: string[] = [];
    await eventually('all to come', async () => {
      came.push(...textsOf(await all('again')));
      return came.length >= 10;
    });
    expect(came).toEqual(Array.from({ length: 10 }, (_, n) => `order ${n}`));
    expect(await ended(id)).toMatchObject({ state: 'done', done: 10, remarks: [] });
  });

  it('carries large messages whole', async () => {
    await channel.deleteQueue('files');
    await channel.assertQueue('files', STREAM);
    const bodies = [3_000_000, 10, 700_000].map((bytes, n) => Buffer.alloc(bytes, `file ${n}`));
    for (const body of bodies) channel.sendToQueue('files', body);
    await channel.waitForConfirms();
    const { json } = await nodes[0]!.ask('POST', path('replay', 'files'), { to: 'again' });
    expect(await ended((json as TaskRow).id)).toMatchObject({ state: 'done', done: 3 });
    const came = await all('again');
    expect(came.map(({ content }, n) => content.equals(bodies[n]!))).toEqual([true, true, true]);
  });

  it('says how many were dropped before it was their turn', async () => {
    await channel.assertQueue('short', {
      arguments: { 'x-queue-type': 'stream', 'x-max-length-bytes': 5_000_000 },
    });
    const count = 40;
    for (let n = 0; n < count; n++) channel.sendToQueue('short', Buffer.alloc(120_000, `${n} `));
    await channel.waitForConfirms();
    const { id } = await begin({ to: 'again', rate: 2 }, 'short');
    await eventually('the first one', async () => ((await taskOf(id)).done ?? 0) > 0);
    channel.sendToQueue('short', Buffer.alloc(4_900_000));
    await channel.waitForConfirms();
    const { state, done, total, remarks } = await ended(id);
    const came = (await all('again')).map(({ content }) => Number.parseInt(content.toString('latin1', 0, 3), 10));
    expect([state, total, done]).toEqual(['done', count, came.length]);
    expect(came).toEqual(came.map((_, n) => n));
    expect(remarks).toEqual([`${count - came.length} were deleted before the replay reached them`]);
  });

  it('says why it cannot begin', async () => {
    const wrong = [{}, { to: 'nowhere' }, { to: 'again', rate: 0 }];
    const answers = await Promise.all(wrong.map(body => nodes[0]!.ask('POST', path('replay'), body)));
    expect(answers.map(({ status, json }) => [status, (json as { reason: string }).reason])).toEqual([
      [400, "'orders' is a stream, whose messages can be read again at any time: choose another queue"],
      [404, expect.any(String)],
      [400, 'rate must be a whole number from 1 to 1000000'],
    ]);
  });
});

describe('a queue with a history', () => {
  const jobs = ['one', 'two', 'three'];
  const came = (): Promise<string[]> => findAll({}, 0, 'jobs');

  beforeAll(async () => {
    await channel.assertQueue('jobs', {
      arguments: { 'x-history-max-age': '7D', 'x-message-deduplication': true, 'x-cache-ttl': 3_600_000 },
    });
    for (const job of jobs) {
      channel.sendToQueue('jobs', Buffer.from(job), { headers: { 'x-deduplication-header': job } });
    }
    await channel.waitForConfirms();
    expect(textsOf(await all('jobs'))).toEqual(jobs);
  });

  it('shows what is gone, and brings it back, which is no news for the history', async () => {
    expect(await came()).toEqual(jobs);
    expect((await nodes[0]!.ask('GET', path('history/1/body', 'jobs'))).text).toBe('two');
    expect(await replay({}, 'jobs')).toMatchObject({ queue: 'jobs', to: 'jobs', state: 'done', done: 3 });
    const again = await all('jobs');
    expect(textsOf(again)).toEqual(jobs);
    expect(again.map(({ properties }) => properties.headers!['x-replayed-from'].offset)).toEqual([0, 1, 2]);
    expect(await came()).toEqual(jobs);
  });

  it('has in its history what comes out of that of another one', async () => {
    await channel.assertQueue('others', { arguments: { 'x-history-max-age': '7D' } });
    expect(await replay({ to: 'others', offsets: ['1-'] }, 'jobs')).toMatchObject({ state: 'done', done: 2 });
    expect(await findAll({}, 1, 'others')).toEqual(['two', 'three']);
  });
});

it('has commands, which take the times of this machine', async () => {
  const since = new Date(middleMs - new Date(middleMs).getTimezoneOffset() * 60_000).toISOString().slice(0, -1);
  const chosen = ['--where', 'customer=1', '--key', 'order.*'];
  const { code, out } = await runWarren(
    cluster,
    'messages',
    'history',
    'orders',
    '--since',
    since,
    ...chosen,
    '--json',
  );
  expect([code, JSON.parse(out)]).toMatchObject([
    0,
    [
      {
        offset: 7,
        routingKey: 'order.paid',
        exchange: 'shop',
        body: 'order 7',
        time: expect.stringMatching(/^\d{4}-.*Z$/),
      },
    ],
  ]);
  const dry = await runWarren(cluster, 'messages', 'replay', 'orders', '--from', '1h', ...chosen, '--dry-run');
  expect(dry.out).toBe('would replay 3 messages\n');
  const into = ['--to', 'again', '--rate', '500'];
  const done = await runWarren(cluster, 'messages', 'replay', 'orders', '--from', since, '--offset', '8-', ...into);
  expect(done).toMatchObject({ code: 0, out: 'replayed 2 messages\n' });
  const wrong = await runWarren(cluster, 'messages', 'history', 'orders', '--since', 'yesterday');
  expect([wrong.code, wrong.error]).toEqual([1, expect.stringMatching(/'yesterday'; it must be a time such as/)]);
});
