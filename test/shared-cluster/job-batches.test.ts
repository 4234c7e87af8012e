import { afterAll, beforeAll, it } from 'vitest';
import {
  connect,
  type Job,
  type Jobs,
  PermanentError,
  type Warren,
  type WarrenError,
} from '../../src/client/client.ts';
import { recordIdOf } from '../../src/message/batch.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

let cluster: RunningCluster;
let warren: Warren;
let http: HttpTestClient;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError() {} });
  http = new HttpTestClient(cluster.ports[1]!.management);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const dataOf = (jobs: Jobs, filter: Parameters<Jobs['list']>[0]) => Array.fromAsync(jobs.list(filter), job => job.data);
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

/** A queue in which booking 11 is on hold, and 12 waits behind it. */
async function bookings(name: string) {
  const jobs = await warren.jobs(name, { groupHeader: 'customer', onFailure: 'hold', attempts: 2, retryAfterMs: 1 });
  const world = { isBroken: true, booked: [] as unknown[] };
  jobs.work(booking =>
    booking === 11 && world.isBroken ? Promise.reject(new Error('no rate')) : world.booked.push(booking),
  );
  const [, failing, last] = await Promise.all([10, 11, 12].map(n => jobs.publish(n, { group: 'acme', key: `k${n}` })));
  await failing!.result().catch(() => {});
  world.isBroken = false;
  return { jobs, booked: world.booked, failing: failing!, last: last! };
}

it.concurrent('shows a job on hold as failed, and retries it at its place', async ({ expect }) => {
  const { jobs, booked, failing, last } = await bookings('held');
  expect(await failing.status()).toMatchObject({ state: 'failed', attempts: 2, reason: 'no rate' });
  expect(await jobs.counts()).toMatchObject({ waiting: 1, delayed: 0, failed: 1 });
  const listed = [{ data: 11, state: 'failed', attempts: 2, reason: 'no rate' }];
  expect(await Array.fromAsync(jobs.list({ state: 'failed' }))).toMatchObject(listed);
  expect(await Array.fromAsync(jobs.list({ id: 'k11' }))).toMatchObject(listed);
  expect(await dataOf(jobs, { state: 'delayed' })).toEqual([]);
  expect((await jobs.publish(11, { group: 'acme', key: 'k11' })).isDuplicate).toBe(true);
  expect((await http.ask('GET', '/api/warren/queues/%2F/held/failures')).json).toMatchObject({
    groups: [{ failure: 'no rate', messages: 1, retried: false }],
  });
  await expect
    .poll(async () => (await http.ask('GET', '/api/warren/work-queues/%2F/held')).json)
    .toMatchObject({ failed: 1, on_hold: 1, retrying: 0, scheduled: 0 });
  await expect
    .poll(async () => (await http.ask('GET', '/api/warren/attention')).text)
    .toContain('in queue held, 1 group waits behind a failed job');

  expect([await jobs.retry({ state: 'delayed' }), await jobs.purge({ state: 'delayed' })]).toEqual([0, 0]);
  expect(await jobs.retry({ state: 'failed' })).toBe(1);
  await last.result();
  expect(booked).toEqual([10, 11, 12]);
});

it.concurrent('sends no edited copy of a job on hold or of a part, which would run too late', async ({ expect }) => {
  const { jobs, booked, last } = await bookings('edited');
  const [parents, parts] = [await warren.jobs('edited-parents'), await warren.jobs('edited-parts', { batches: true })];
  parents.work((_, job) => job.batch(parts, [1], { name: 'sum' }));
  await parents.publish(0);
  await expect.poll(() => parts.counts()).toMatchObject({ waiting: 2 });
  for (const [queue, reason] of Object.entries({ edited: 'is on hold', 'edited-parts': 'belongs to a batch' })) {
    const messages = `/api/warren/queues/%2F/${queue}/messages`;
    const [first] = (await http.get<{ messages: { position: string }[] }>(messages)).messages;
    const path = `${messages}/${first!.position}/resend`;
    const { status, text } = await http.ask('POST', path, { ...(await http.get<object>(path)), remove: true });
    expect([status, text]).toEqual([400, expect.stringContaining(reason)]);
  }
  await jobs.retry({ state: 'failed' });
  await last.result();
  expect(booked).toEqual([10, 11, 12]);
});

const bulk = (path: string, body: object) => http.ask('POST', `/api/${path}`, body);

it.concurrent.for<[string, (held: Awaited<ReturnType<typeof bookings>>) => Promise<unknown>, number[]]>([
  ['redrive', () => bulk('queues/%2F/redrive/redrive', { failure: 'no rate' }), [10, 11, 12]],
  ['cancel', ({ failing }) => failing.cancel(), [10, 12]],
  ['purge', ({ jobs }) => jobs.purge({ state: 'failed' }), [10, 12]],
  ['delete', () => bulk('warren/queues/%2F/delete/delete-messages', { job_state: 'failed' }), [10, 12]],
])('lets the group go on after a %s', async ([name, act, expected], { expect }) => {
  const held = await bookings(name);
  await act(held);
  await held.last.result();
  expect(held.booked).toEqual(expected);
});

/** The parts double their numbers, except those in `broken`. */
async function report(name: string, items: (job: Job) => Iterable<number>, settings = {}) {
  const parents = await warren.jobs(name, { retryAfterMs: 1, ...settings });
  const parts = await warren.jobs(`${name}-parts`, { batches: true });
  const [runs, finals, broken] = [[] as unknown[], [] as unknown[], new Set<unknown>()];
  parents.work((_, job) => job.batch(parts, items(job), { name: 'send', data: 'may' }));
  const handle = async (data: unknown, job: Job): Promise<unknown> => {
    if (job.name === 'send')
      return finals.push([data, await Array.fromAsync(job.partResults()).catch(({ code }) => code)]);
    if (broken.has(data)) throw new PermanentError('no rate');
    runs.push(data);
    return Number(data) * 2;
  };
  return { parents, parts, runs, finals, broken, work: () => parts.work(handle, { concurrency: 50 }) };
}

it.concurrent('runs the final job when a failed part has succeeded, and no other part again', async ({ expect }) => {
  const { parents, parts, runs, finals, broken, work } = await report('nightly', () => range(5));
  // A declaration that omits the option must not release the final job.
  await warren.jobs('nightly-parts', { attempts: 3 });
  broken.add(3);
  work();
  const parent = await parents.publish({});
  await parent.result();
  await expect.poll(() => parent.batch()).toEqual({ done: 4, failed: 1, total: 5 });
  expect((await http.ask('GET', `/api/warren/job-queues/%2F/nightly/batches/${parent.id}`)).json).toMatchObject({
    batch: {
      queue: 'nightly-parts',
      failed_parts: [{ id: expect.stringMatching(/\/3$/), attempts: 1, reason: 'no rate' }],
    },
  });
  expect(finals).toEqual([]);
  broken.clear();
  await parts.retry({ state: 'failed' });
  await expect.poll(() => finals).toEqual([['may', [0, 2, 4, 6, 8]]]);
  expect([runs.toSorted(), await parent.batch()]).toEqual([range(5), { done: 5, failed: 0, total: 5 }]);
});

it.concurrent('continues the batch of a parent that has failed', async ({ expect }) => {
  const { parents, runs, finals, work } = await report('long', function* ({ attempt }) {
    for (const item of range(1_200)) {
      if (item === 1_100 && attempt === 1) throw new Error('the database is down');
      yield item;
    }
  });
  work();
  await parents.publish({});
  await expect.poll(() => finals).toEqual([['may', range(1_200).map(item => item * 2)]]);
  expect(runs).toHaveLength(1_200);
});

it.concurrent('runs the final job of an empty batch, and gives it an error for a cancelled part', async ({
  expect,
}) => {
  const sizes = [0, 2];
  const { parents, parts, finals, work } = await report('gaps', () => range(sizes.shift()!));
  for (let i = 0; i < 2; i++) await (await parents.publish({})).result();
  const [, part] = await Array.fromAsync(parts.list());
  await parts.job(part!.id!).cancel();
  work();
  await expect
    .poll(() => finals)
    .toEqual([
      ['may', []],
      ['may', 'NO_RESULT'],
    ]);
});

it.concurrent.for([
  ['known', {}, 'done'],
  ['forgotten', { track: '1s' }, 'unknown'],
] as const)('cancels the batch of a parent that is %s', async ([name, settings, state], { expect }) => {
  const { parents, parts } = await report(name, () => range(30), settings);
  const parent = await parents.publish({});
  await expect.poll(() => parts.counts()).toMatchObject({ waiting: 31 });
  await expect.poll(() => parent.status()).toMatchObject({ state });
  expect(await parent.batch()).toEqual({ done: 0, failed: 0, total: 30 });
  await parent.cancel();
  expect(await parts.counts()).toMatchObject({ waiting: 0, failed: 0 });
});

it.concurrent('finds the batch of a parent that has run again after its record was gone', async ({ expect }) => {
  const parents = await warren.jobs('late', { retryAfterMs: 1 });
  const parts = await warren.jobs('late-parts', { batches: true });
  parents.work(async (_, job) => {
    await job.batch(parts, range(3), { name: 'send' });
    if (job.attempt > 1) return;
    await http.ask('DELETE', `/api/warren/results/%2F/late/${encodeURIComponent(recordIdOf(job.id!, 'whole'))}`);
    throw new Error('the mail server is down');
  });
  const parent = await parents.publish({});
  await parent.result();
  expect([await parent.batch(), await parts.counts()]).toMatchObject([{ total: 3 }, { waiting: 4 }]);
});

it.concurrent('leaves nothing of a batch whose parent is cancelled while it publishes', async ({ expect }) => {
  const [parents, parts] = [await warren.jobs('stopped'), await warren.jobs('stopped-parts', { batches: true })];
  async function* items(id: string) {
    yield* range(1_000);
    await parents.job(id).cancel();
    yield 1_000;
  }
  parents.work((_, job) => job.batch(parts, items(job.id!), { name: 'send' }));
  await expect((await parents.publish({})).result()).rejects.toThrow('is cancelled');
  expect(await parts.counts()).toMatchObject({ waiting: 0 });
});

it.concurrent.for([
  ['failed', { attempts: 1 }],
  ['delayed', { retryAfterMs: 3_600_000 }],
] as const)(
  'cancels the parts of a parent that is %s in the middle of its batch',
  async ([state, settings], { expect }) => {
    function* items() {
      yield* range(1_000);
      throw new Error('the database is down');
    }
    const { parents, parts } = await report(`half-${state}`, items, settings);
    const parent = await parents.publish({});
    await expect.poll(() => parent.status()).toMatchObject({ state });
    expect([await parts.counts(), await parent.batch()]).toMatchObject([{ waiting: 1_000 }, undefined]);
    await parent.cancel();
    expect(await parts.counts()).toMatchObject({ waiting: 0 });
  },
);

it.concurrent('yields the results of many parts in order, and throws at one that is gone', async ({ expect }) => {
  const [parents, parts] = [
    await warren.jobs('paged'),
    await warren.jobs<number | null>('paged-parts', { batches: true }),
  ];
  // The large results do not fit into one answer.
  const resultOf = (part: number) => (part === 7 ? undefined : part < 100 ? `${part}`.padEnd(60_000) : part);
  const read = async (job: Job): Promise<unknown[]> => {
    const results: unknown[] = [];
    try {
      for await (const result of job.partResults()) results.push(result);
    } catch (error) {
      results.push((error as WarrenError).code);
    }
    return results;
  };
  const final = Promise.withResolvers<unknown[][]>();
  parents.work((_, job) => job.batch(parts, range(1_100), { name: 'send' }));
  parts.work(
    async (part, job) => {
      if (part !== null) return resultOf(part);
      const whole = await read(job);
      await http.ask('DELETE', `/api/warren/results/%2F/paged-parts/${job.id}%2F1050`);
      return final.resolve([whole, await read(job)]);
    },
    { concurrency: 50 },
  );
  await parents.publish({});
  const [whole, cut] = await final.promise;
  expect(whole).toEqual(range(1_100).map(resultOf));
  expect(cut!.slice(1_049, 1_052)).toEqual([1_049, 'NO_RESULT']);
});

it.concurrent('yields the results of parts whose states are forgotten, also of one without a result', async ({
  expect,
}) => {
  const parents = await warren.jobs('weekend');
  const parts = await warren.jobs('weekend-parts', { batches: true, track: '1s' });
  const [monday, final] = [Promise.withResolvers<void>(), Promise.withResolvers<unknown>()];
  const ids: string[] = [];
  parents.work((_, job) => job.batch(parts, range(3), { name: 'send' }));
  parts.work(async (part, job) => {
    if (job.name === 'send') return final.resolve(Array.fromAsync(job.partResults()));
    if (part === 2) await monday.promise;
    ids.push(job.id!);
    return part === 1 ? undefined : part;
  });
  await parents.publish({});
  await expect.poll(() => ids).toHaveLength(2);
  await expect.poll(() => parts.job(ids[1]!).status()).toMatchObject({ state: 'unknown' });
  monday.resolve();
  expect(await final.promise).toEqual([0, undefined, 2]);
});

it.concurrent('publishes no part if the final job does not match the schema', async ({ expect }) => {
  const validate = (value: unknown) => (typeof value === 'number' ? { value } : { issues: [{ message: 'no number' }] });
  const parents = await warren.jobs('typed', { attempts: 1 });
  const parts = await warren.jobs('typed-parts', { batches: true, schema: { '~standard': { validate } } });
  parents.work((_, job) => job.batch(parts, [1, 2], { name: 'send' }));
  await expect((await parents.publish({})).result()).rejects.toThrow('the final job does not match the schema');
  expect(await parts.counts()).toMatchObject({ waiting: 0 });
});

it.concurrent.for([
  ['x-parts', 2, 'several partitions'],
  ['x-message-ttl', 1_000, 'would remove parts'],
  ['x-overflow', 'drop-head', 'would remove parts'],
] as const)('takes no batches in a queue with the argument %s', async ([name, value, text], { expect }) => {
  const table = { 'x-group-header': 'x-warren-batch', 'x-max-length': 9, [name]: value };
  await http.ask('PUT', `/api/warren/job-queues/%2F/unfit-${name}`, { arguments: table });
  await expect(warren.jobs(`unfit-${name}`, { batches: true })).rejects.toThrow(text);
});

it.concurrent('refuses a batch in a part, but not in a final job', async ({ expect }) => {
  const [parents, parts] = [await warren.jobs('nested'), await warren.jobs('nested-parts', { batches: true })];
  const last = Promise.withResolvers<unknown>();
  parents.work((_, job) => job.batch(parts, [1], { name: 'next' }));
  parts.work((_, job) => (job.name === 'last' ? last.resolve(job.name) : job.batch(parts, [], { name: 'last' })));
  await parents.publish({});
  const failed = () => Array.fromAsync(parts.list({ state: 'failed' }));
  await expect
    .poll(failed)
    .toMatchObject([{ attempts: 1, reason: expect.stringContaining('a part cannot have a batch') }]);
  await parts.purge({ state: 'failed' });
  expect(await last.promise).toBe('last');
});

it.concurrent('sends the final job from a client that has not published before', async ({ expect }) => {
  await using fresh = await connect(`127.0.0.1:${cluster.ports[1]!.grpc}`);
  const [parents, parts] = [await fresh.jobs('fresh'), await fresh.jobs('fresh-parts', { batches: true })];
  parents.work((_, job) => job.batch(parts, [], { name: 'send' }));
  const parent = await (await warren.jobs('fresh')).publish({});
  await parent.result();
  expect([await parent.status(), await parts.counts()]).toMatchObject([{ attempts: 1 }, { waiting: 1 }]);
});

it.concurrent('says what a queue lacks for batches', async ({ expect }) => {
  const plain = await warren.jobs('plain', { attempts: 1 });
  plain.work((_, job) => job.batch(plain, [1], { name: 'send' }));
  const job = await plain.publish({});
  await expect(job.result()).rejects.toThrow("queue 'plain' takes no batches: create it with the option batches: true");
  expect(await job.batch()).toBeUndefined();
  await expect(warren.jobs('plain', { batches: true })).rejects.toThrow('was created without batches: true');
  await expect(warren.jobs('ungrouped', { onFailure: 'hold' })).rejects.toThrow('groupHeader');
});
