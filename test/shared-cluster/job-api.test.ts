import { once } from 'node:events';
import { afterAll, beforeAll, describe, it } from 'vitest';
import {
  connect,
  type Job,
  type Jobs,
  type ListedJob,
  PermanentError,
  RetryError,
  type Schema,
  type Warren,
} from '../../src/client/client.ts';
import { STATE_FILTERS } from '../../src/http-api/job-states.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let warren: Warren;
let http: HttpTestClient;
const notices: string[] = [];
const QUICK = { attempts: 3, retryAfterMs: 1 };
const HOUR_MS = 3_600_000;

const open = (options = {}): Promise<Warren> =>
  connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError: ({ message }) => notices.push(message), ...options });

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await open();
  http = new HttpTestClient(cluster.ports[1]!.management);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const noticesOf = (queue: string): string[] => notices.filter(text => text.includes(`'${queue}'`));
const policy = (queue: string, definition: object) =>
  http.ask('PUT', `/api/policies/%2F/${queue}`, { pattern: `^${queue}$`, priority: 1, definition });
const fail = (): never => {
  throw new Error('down');
};
const NUMBERS: Schema<number> = {
  '~standard': { validate: value => (typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] }) },
};

const listed = <Data>(
  jobs: Pick<Jobs<unknown, unknown, unknown, Data>, 'list'>,
  filter?: Parameters<Jobs['list']>[0],
): Promise<ListedJob<Data>[]> => Array.fromAsync(jobs.list(filter));

/** Dead-letters all jobs that wait. */
async function failAll(jobs: Jobs): Promise<void> {
  const { waiting, failed } = await jobs.counts();
  const worker = jobs.work(() => Promise.reject(new PermanentError('gone')), { concurrency: 50 });
  while ((await jobs.counts()).failed < waiting + failed);
  await worker.stop();
}

describe.concurrent('a key', () => {
  it.for(['x-deduplication-header', 'message-id'])(
    'is free again after its job, with ids in %s',
    async (header, { expect }) => {
      const jobs = await warren.jobs(`keys-${header}`, { deduplicationHeader: header, cacheSize: 2 });
      await jobs.publish('first', { id: 'kept' });
      const runs: unknown[] = [];
      const during: boolean[] = [];
      for (let i = 0; i < 4; i++) {
        const job = await jobs.publish(i, { key: `page-${i % 3}` });
        const twin = await jobs.publish('twin', { key: `page-${i % 3}` });
        expect([job.isDuplicate, twin.isDuplicate, twin.id]).toEqual([false, true, job.id]);
        const worker = jobs.work(async (data, { id, key }) => {
          if (key !== undefined) during.push((await jobs.publish('twin', { key })).isDuplicate);
          runs.push(id);
          return data;
        });
        expect(await job.result()).toBe(i);
        await worker.stop();
      }
      expect([during, new Set(runs).size]).toEqual([[true, true, true, true], 5]);
      expect((await jobs.publish('second', { id: 'kept' })).isDuplicate).toBe(true);
      expect(noticesOf(jobs.queue.name)).toEqual([]);
    },
  );

  it('stands for its last job, while each handle keeps its own', async ({ expect }) => {
    const jobs = await warren.jobs('named-keys');
    const handles = [await jobs.publish('with an id', { id: 'k' })];
    for (const data of ['first', 'second']) {
      handles.push(await jobs.publish(data, { key: 'k' }));
      await failAll(jobs);
    }
    expect(new Set(handles.map(({ id }) => id)).size).toBe(3);
    expect(await listed(jobs, { id: 'k' })).toMatchObject([{ id: handles[2]!.id, key: 'k', data: 'second' }]);
    expect(await jobs.retry({ state: 'failed', id: 'k' })).toBe(1);
    const worker = jobs.work(data => data);
    expect([await jobs.job('k').result(), await handles[2]!.result()]).toEqual(['second', 'second']);
    await worker.stop();
    const states = await Promise.all(handles.map(handle => handle.status()));
    expect(states.map(({ state }) => state)).toEqual(['failed', 'failed', 'done']);
    await handles[0]!.cancel();
    expect(await listed(jobs, { state: 'failed' })).toMatchObject([{ data: 'first' }]);
  });

  it('holds while its job is delayed, across groups, and until a cancellation or a purge', async ({ expect }) => {
    const jobs = await warren.jobs('held-keys', { groupHeader: 'customer' });
    const isDropped = async (group: string) =>
      (await jobs.publish(1, { key: 'k', group, delayMs: HOUR_MS })).isDuplicate;
    expect([await isDropped('a'), await isDropped('b')]).toEqual([false, true]);
    await jobs.job('k').cancel();
    expect(await isDropped('a')).toBe(false);
    await jobs.queue.purge();
    expect(await isDropped('a')).toBe(false);
    await expect(jobs.publish(1, { key: 'k', id: 'k' })).rejects.toMatchObject({ code: 'INVALID' });
  });

  it('keeps a dead letter from coming back beside its twin', async ({ expect }) => {
    const jobs = await warren.jobs('redriven-keys');
    for (const run of [1, 2]) {
      await jobs.publish(run, { key: 'k' });
      await failAll(jobs);
    }
    expect([await jobs.retry({ state: 'failed' }), await jobs.retry({ state: 'failed' })]).toEqual([1, 0]);
    expect((await jobs.publish(3, { key: 'k' })).isDuplicate).toBe(true);
    await jobs.job('k').cancel();
    expect(await listed(jobs)).toMatchObject([{ data: 2, state: 'failed' }]);
  });

  it.for(['never', 2])('loses no job to a shovel that ends after %s', async (end, { expect, onTestFinished }) => {
    const declare = (name: string) => warren.jobs(`${name}-${end}`, { deduplicationHeader: 'message-id' });
    const [from, to] = [await declare('shovelled'), await declare('shovelled-to')];
    const path = `/api/parameters/shovel/%2F/keys-${end}`;
    const ends = { 'src-uri': 'amqp://', 'src-queue': from.queue.name, 'dest-uri': 'amqp://' };
    await http.ask('PUT', path, { value: { ...ends, 'dest-queue': to.queue.name, 'src-delete-after': end } });
    onTestFinished(async () => void (await http.ask('DELETE', path)));
    for (const run of [1, 2]) {
      const job = await from.publish(run, { key: 'k' });
      await expect.poll(() => job.status()).toMatchObject({ state: 'moved' });
    }
    expect(await listed(to)).toMatchObject([{ data: 1 }, { data: 2 }]);
    expect((await to.publish(3, { key: 'k' })).isDuplicate).toBe(true);
  });

  it('does not pass to another job with its headers', async ({ expect }) => {
    const jobs = await warren.jobs('copied-keys', { deduplicationHeader: 'message-id' });
    await jobs.publish(1, { key: 'k' });
    const messages = jobs.queue.consume();
    const { headers } = (await messages.next()).value!;
    for (const data of [2, 3]) await jobs.queue.publish(data, { messageId: 'next', headers });
    expect(await listed(jobs)).toMatchObject([{ data: 1 }, { data: 2 }]);
    await messages.close();
  });
});

it.concurrent('each filter accepts each name of a state', async ({ expect }) => {
  await policy('filtered', { 'history-max-age': '1D' });
  const jobs = await warren.jobs('filtered', { retryAfterMs: HOUR_MS });
  for (const id of ['done', 'failed', 'retrying']) await jobs.publish(id, { id });
  const worker = jobs.work(id =>
    id === 'failed' ? Promise.reject(new PermanentError('gone')) : id === 'done' || fail(),
  );
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, running: 0, delayed: 1, failed: 1 });
  await worker.stop();
  await jobs.publish('scheduled', { id: 'scheduled', delayMs: HOUR_MS });
  await jobs.publish('waiting', { id: 'waiting' });
  await (await jobs.publish('cancelled', { id: 'cancelled' })).cancel();

  const delayed = ['retrying', 'scheduled'];
  const queued: Record<string, string[]> = { delayed, resting: delayed, ready: ['waiting'] };
  for (const id of ['waiting', ...delayed]) queued[id] = [id];
  const found = async (route: string, filter: object) => {
    const { json } = await http.ask('POST', `/api/warren/queues/%2F/filtered/${route}`, filter);
    return (json as { messages: { payload: string }[] }).messages.map(({ payload }) => JSON.parse(payload));
  };
  for (const state of STATE_FILTERS) {
    const inQueue = queued[state] ?? [];
    const all = ['done', 'failed', 'cancelled'].includes(state) ? [state] : inQueue;
    const ids = (await listed(jobs, { state })).map(({ id }) => id);
    expect([ids, await found('history', { states: [state] })], state).toEqual([all, all]);
    expect([await found('find', { job_state: state }), await found('find', { state })], state).toEqual([
      inQueue,
      inQueue,
    ]);
  }
  expect(await listed(jobs, { state: 'cancelled' })).toMatchObject([{ state: 'cancelled' }]);
  expect(await jobs.retry({ state: 'retrying' })).toBe(1);
  await http.ask('POST', '/api/warren/queues/%2F/filtered/delete-messages', { job_state: 'delayed' });
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 2, delayed: 0 });
});

describe.concurrent('a job', () => {
  it('has its name and time, takes undefined and a past time, and is shown as JSON', async ({ expect }) => {
    const jobs = await warren.jobs('named', QUICK);
    const beganMs = Math.floor(Date.now() / 1_000) * 1_000;
    const handle = await jobs.publish(undefined, {
      id: 'a',
      name: 'pdf',
      delayMs: -5,
      attempts: 2,
      headers: { n: 2n ** 62n },
    });
    const found = await http.ask('POST', '/api/warren/queues/%2F/named/find', { name: 'pdf' });
    expect(found.json).toMatchObject({ messages: [{ job_name: 'pdf' }] });
    jobs.work((data, job) => [data === undefined, job.publishedAt!.getTime() >= beganMs, job]);
    const shown = { id: 'a', name: 'pdf', attempt: 1, maxAttempts: 2, headers: { n: `${2n ** 62n}` } };
    expect(await handle.result()).toEqual([true, true, { ...shown, publishedAt: expect.any(String) }]);
    expect(JSON.stringify(handle)).toBe('{"id":"a","isDuplicate":false}');
  });

  it('has the name of its schedule', async ({ expect }) => {
    const jobs = await warren.jobs('named-runs');
    await jobs.schedule('often', { every: '1s', name: 'sweep' }, undefined);
    const [data, job] = await new Promise<[unknown, Job]>(resolve => jobs.work((...given) => resolve(given)));
    await jobs.unschedule('often');
    expect([data, job.name, job.publishedAt]).toEqual([undefined, 'sweep', expect.any(Date)]);
  });

  it.for([
    [1, 1],
    [2, 2],
    [3, 3],
  ] as const)('that asks for %i attempts of 3 gets %i', async ([attempts, allowed], { expect }) => {
    const jobs = await warren.jobs(`attempts-${attempts}`, QUICK);
    const ends: unknown[] = [];
    jobs.work(fail, { onEnd: ({ outcome, job }) => void ends.push([outcome, job.maxAttempts]) });
    const job = await jobs.publish(1, { attempts });
    await expect.poll(() => job.status()).toMatchObject({ state: 'failed', attempts: allowed, reason: 'down' });
    expect(ends).toEqual([...Array(allowed - 1).fill(['retried', allowed]), ['failed', allowed]]);
    expect(noticesOf(jobs.queue.name)).toEqual([]);
  });

  it('with one attempt fails when a plain consumer returns it', async ({ expect }) => {
    const jobs = await warren.jobs('crashed', QUICK);
    const job = await jobs.publish(1, { attempts: 1 });
    const messages = jobs.queue.consume();
    (await messages.next()).value!.retry();
    await messages.stop();
    await expect.poll(() => job.status()).toMatchObject({ state: 'failed', attempts: 1 });
  });

  it('learns a limit that changes while its worker runs', async ({ expect }) => {
    const jobs = await warren.jobs('changed-limit', QUICK);
    jobs.work((_, { maxAttempts }) => maxAttempts);
    expect(await (await jobs.publish(1)).result()).toBe(3);
    await warren.jobs('changed-limit', { attempts: 5 });
    expect(await (await jobs.publish(1)).result()).toBe(5);
  });

  it('waits for its own delays, which retry ends', async ({ expect }) => {
    const jobs = await warren.jobs('own-delays', { attempts: 9, retryAfterMs: 1, retryJitter: 0 });
    jobs.work(fail);
    await jobs.publish('later', { delayMs: HOUR_MS });
    const job = await jobs.publish(1, { retryAfterMs: 600_000, retryMultiplier: 3 });
    for (const [attempts, minutes] of [10, 30, 60].entries()) {
      await expect.poll(() => job.status()).toMatchObject({ state: 'delayed', attempts: attempts + 1 });
      expect(Math.round(((await job.status()).time!.getTime() - Date.now()) / 60_000)).toBe(minutes);
      expect(await jobs.retry({ state: 'delayed', id: 'other' })).toBe(0);
      expect(await jobs.retry({ state: 'delayed' })).toBe(1);
    }
  });

  it('with one attempt is not repeated as the probe of an open circuit', async ({ expect }) => {
    const jobs = await warren.jobs('probed', { attempts: 9, retryAfterMs: HOUR_MS, circuitBreaker: 2 });
    const ends: string[] = [];
    jobs.work(fail, { onEnd: ({ outcome, data }) => void ends.push(`${data} ${outcome}`) });
    for (const data of ['a', 'b']) await jobs.publish(data);
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 2 });
    await jobs.publish('probe', { attempts: 1 });
    await expect.poll(() => ends).toContain('probe failed');
    await expect.poll(() => jobs.counts()).toMatchObject({ delayed: 2, failed: 1 });
  });

  it('is no probe because it has the headers of one', async ({ expect }) => {
    const jobs = await warren.jobs('after-probe', QUICK);
    const ends: string[] = [];
    jobs.work(fail, { onEnd: ({ outcome }) => void ends.push(outcome) });
    await jobs.publish(1, { attempts: 1, headers: { 'x-probe': true } });
    await expect.poll(() => jobs.counts()).toMatchObject({ failed: 1 });
    expect(ends).toEqual(['failed']);
  });

  it("keeps an application's own header with the name of that mark", async ({ expect }) => {
    const jobs = await warren.jobs('own-probe', QUICK);
    const ends: unknown[] = [];
    jobs.work(fail, { onEnd: ({ outcome, job }) => void ends.push([outcome, job.headers['x-probe']]) });
    await jobs.publish(1, { attempts: 1, headers: { 'x-probe': 'health' } });
    await expect.poll(() => jobs.counts()).toMatchObject({ failed: 1 });
    expect(ends).toEqual([['failed', 'health']]);
  });

  it('can be limited to one in ten minutes', async ({ expect }) => {
    const jobs = await warren.jobs('slow', { rateLimit: 1 / 600 });
    jobs.work(() => {});
    await (await jobs.publish(1)).result();
    await jobs.publish(2);
    const row = () => http.get<{ rate_limit?: number }>('/api/queues/%2F/slow');
    await expect.poll(async () => 1 / (await row()).rate_limit!).toBeCloseTo(600);
    expect(await jobs.counts()).toMatchObject({ waiting: 1, running: 0 });
  });
});

describe.concurrent('a worker', () => {
  it('tells onEnd of each attempt, and survives its errors', async ({ expect }) => {
    const jobs = await warren.jobs('ends', { ...QUICK, schema: NUMBERS });
    const errors = [new RetryError({ counts: false, afterMs: 1 }), new Error('down')];
    const ends: unknown[] = [];
    const thrown = [...errors];
    const worker = jobs.work(() => (thrown.length > 0 ? Promise.reject(thrown.shift()) : 7), {
      onEnd: async ({ outcome, data, error, tookMs }) => {
        ends.push([outcome, data, error, tookMs >= 0]);
        fail();
      },
    });
    expect(await (await jobs.publish(1)).result()).toBe(7);
    await jobs.queue.publish('{');
    await expect.poll(() => ends.length).toBe(4);
    await worker.stop();
    expect(ends).toEqual([
      ['requeued', 1, errors[0], true],
      ['retried', 1, errors[1], true],
      ['done', 1, undefined, true],
      ['failed', undefined, expect.any(PermanentError), true],
    ]);
    expect(noticesOf('ends')).toEqual(Array(4).fill(expect.stringContaining('onEnd has failed: down')));
  });

  it('tells onEnd of a job that it has given back', async ({ expect }) => {
    const jobs = await warren.jobs('given-back');
    const job = await jobs.publish(1);
    const ends: string[] = [];
    let begun = false;
    const aborted = (_: unknown, { signal }: Job) => {
      begun = true;
      return once(signal, 'abort');
    };
    const worker = jobs.work(aborted, { onEnd: ({ outcome }) => void ends.push(outcome) });
    await expect.poll(() => begun).toBe(true);
    await worker.stop({ timeoutMs: 0 });
    await expect.poll(async () => [ends, (await job.status()).state]).toEqual([['requeued'], 'waiting']);
  });

  it('of failed jobs gets each, and keeps those whose handler throws', async ({ expect }) => {
    await policy('letters.failed', { 'delivery-limit': 0 });
    const jobs = await warren.jobs('letters', { schema: NUMBERS, attempts: 1 });
    jobs.work(fail);
    await jobs.publish(1, { name: 'pdf' });
    await jobs.publish(2);
    for (const body of ['{', '"text"']) await jobs.queue.publish(body);
    const seen: unknown[] = [];
    jobs.workFailed((data, { name, reason }) => {
      seen.push([data, name, reason]);
      if (data === 2) throw new PermanentError('no database');
    });
    await expect
      .poll(() => seen)
      .toEqual([
        [1, 'pdf', 'down'],
        [2, undefined, 'down'],
        [undefined, undefined, expect.stringContaining('not valid JSON')],
        [undefined, undefined, 'data: no number'],
      ]);
    await expect.poll(() => listed(jobs)).toMatchObject([{ data: 2, state: 'failed' }]);
    expect([await jobs.failed.count(), noticesOf('letters.failed')]).toEqual([
      { messages: 0, consumers: 1 },
      [expect.stringContaining('no database')],
    ]);
  });
});

describe.concurrent('a job queue', () => {
  it('counts and lists its jobs in each state', async ({ expect }) => {
    const jobs = await warren.jobs('listed', { ...QUICK, groupHeader: 'customer' });
    await expect(listed(jobs, { state: 'done' })).rejects.toThrow('has no history');
    await policy('listed', { 'history-max-age': '1h' });
    await expect.poll(() => listed(jobs, { state: 'done' })).toEqual([]);
    jobs.work((_, { id }) => (id === 'failed' ? fail() : id === 'done' || new Promise(() => {})));
    await (await jobs.publish('done', { id: 'done', name: 'pdf' })).result();
    await jobs.publish('failed', { id: 'failed', attempts: 2 });
    await expect.poll(() => jobs.counts()).toMatchObject({ failed: 1 });
    for (const id of ['running', 'waiting']) await jobs.publish(id, { id, group: 'a' });
    await jobs.publish('delayed', { id: 'delayed', delayMs: HOUR_MS });
    await expect
      .poll(() => jobs.counts())
      .toEqual({ waiting: 1, delayed: 1, running: 1, failed: 1, done: 1, isPaused: false });
    const all = await listed(jobs);
    const states = Object.entries({ running: 1, waiting: 0, delayed: 0, failed: 2, done: 1 });
    expect(all).toMatchObject(states.map(([state, attempts]) => ({ id: state, data: state, state, attempts })));
    expect(all.slice(-2)).toMatchObject([{ reason: 'down' }, { name: 'pdf', publishedAt: expect.any(Date) }]);
    for (const job of all) {
      expect(await listed(jobs, { state: job.state })).toEqual([job]);
      expect(await listed(jobs, { id: job.id! })).toEqual([job]);
    }
  });

  it.for([
    ['private', 'private'],
    ['public', 'public.failed'],
  ] as const)(
    '%s does not list the exclusive queue %s',
    async ([listedQueue, exclusive], { expect, onTestFinished }) => {
      const owner = await cluster.connect('guest', { node: 1 });
      onTestFinished(() => owner.close());
      await (await owner.createChannel()).assertQueue(exclusive, { exclusive: true });
      if (listedQueue !== exclusive) await warren.queue(listedQueue);
      await expect
        .poll(() => http.ask('POST', `/api/warren/job-queues/%2F/${listedQueue}/list`, {}))
        .toMatchObject({ status: 400, json: { reason: expect.stringContaining(`'${exclusive}' is temporary`) } });
    },
  );

  it('lists many pages, and data up to 512 KiB', async ({ expect }) => {
    const jobs = await warren.jobs<string>('pages');
    const MAX = 512 * 1024 - 2;
    const lengths = [...Array.from({ length: 250 }, (_, i) => i), MAX, MAX, MAX, MAX + 1, 20_000];
    await Promise.all(lengths.map(length => jobs.publish('x'.repeat(length))));
    const expected = lengths.map(length => (length > MAX ? undefined : length));
    expect((await listed(jobs)).map(({ data }) => data?.length)).toEqual(expected);
  });

  it('retries failed jobs by id or all, without the cancelled ones', async ({ expect }) => {
    const jobs = await warren.jobs('retried');
    for (const id of 'abcde') await jobs.publish(id, { key: id });
    await failAll(jobs);
    await jobs.job('e').cancel();
    const other = await warren.jobs('retried');
    const some = [jobs.retry({ state: 'failed', id: 'a' }), jobs.retry({ state: 'failed', id: 'b' })];
    expect(await Promise.all(some)).toEqual([1, 1]);
    await expect(jobs.retry({ state: 'failed', id: undefined as never })).rejects.toMatchObject({ code: 'INVALID' });
    expect(await other.retry({ state: 'failed' })).toBe(2);
    expect(await jobs.counts()).toMatchObject({ waiting: 4, failed: 0 });
  });

  it('answers a repeated request to retry with its first selection', async ({ expect }) => {
    const jobs = await warren.jobs('repeated');
    await jobs.publish(1);
    const path = '/api/warren/job-queues/%2F/repeated/retry';
    for (const port of cluster.ports) {
      await failAll(jobs);
      const ask = () => new HttpTestClient(port.management).ask('POST', path, { state: 'failed', request_id: 'one' });
      await expect.poll(async () => (await ask()).json).toEqual({ retried: 1 });
    }
    expect(await jobs.counts()).toMatchObject({ waiting: 0, failed: 1 });
  });

  it('is paused and resumed by a user without a tag, within its permissions', async ({ expect, onTestFinished }) => {
    const jobs = await warren.jobs('paused');
    await http.ask('PUT', '/api/users/shop', { password: 'secret', tags: '' });
    const permit = (configure: string, read: string) =>
      http.ask('PUT', '/api/permissions/%2F/shop', { configure, read, write: '.*' });
    await permit('', '');
    const shop = await open({ user: 'shop', password: 'secret' });
    onTestFinished(() => shop.close());
    const own = await shop.jobs('paused');
    for (const call of [() => own.pause(), () => listed(own), () => own.retry({ state: 'failed' })])
      await expect(call()).rejects.toMatchObject({ code: 'ACCESS_REFUSED' });
    await permit('^paused$', '^paused');
    await expect.poll(() => own.pause()).toBeUndefined();
    jobs.work(() => 'done');
    const job = await jobs.publish(1);
    expect([await own.counts(), await own.retry({ state: 'failed' })]).toMatchObject([
      { waiting: 1, isPaused: true },
      0,
    ]);
    await own.resume();
    expect(await job.result()).toBe('done');
  });
});
