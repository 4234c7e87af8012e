import { afterAll, beforeAll, it } from 'vitest';
import { connect, type Jobs, PermanentError, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const HOUR_MS = 3_600_000;

let cluster: RunningCluster;
let warren: Warren;
let http: HttpTestClient;
const notices: string[] = [];

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError: ({ message }) => notices.push(message) });
  http = new HttpTestClient(cluster.ports[1]!.management);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const dataOf = (jobs: Jobs, filter: Parameters<Jobs['list']>[0]) => Array.fromAsync(jobs.list(filter), job => job.data);
const warningsOf = (queue: string) => notices.filter(text => text.startsWith(`queue '${queue}'`));

/** Runs these jobs one after the other. Those with negative numbers fail. */
async function run(jobs: Jobs, numbers: readonly number[]): Promise<void> {
  await using _ = jobs.work(number => (Number(number) < 0 ? Promise.reject(new PermanentError('no')) : number));
  for (const number of numbers) await (await jobs.publish(number)).result().catch(() => {});
}

it.concurrent('keepFailedMax keeps the newest failed jobs, without a warning or a problem', async ({ expect }) => {
  const jobs = await warren.jobs('newest', { keepFailedMax: 2 });
  await run(jobs, [-1, -2, -3, -4]);
  await expect.poll(() => dataOf(jobs, { state: 'failed' })).toEqual([-3, -4]);
  expect(warningsOf('newest')).toEqual([]);
  expect((await http.ask('GET', '/api/warren/attention')).text).not.toContain('newest.failed has dropped');

  await warren.jobs('newest', { attempts: 3 });
  await run(jobs, [-5]);
  await expect.poll(() => dataOf(jobs, { state: 'failed' })).toEqual([-3, -4, -5]);
});

it.concurrent('keepFailed deletes the jobs that fail after it was set', async ({ expect }) => {
  const jobs = await warren.jobs('brief');
  await run(jobs, [-1]);
  await expect.poll(() => dataOf(jobs, { state: 'failed' })).toEqual([-1]);
  await warren.jobs('brief', { keepFailed: '1s' });
  await run(jobs, [-2]);
  await expect
    .poll(async () => (await http.ask('GET', '/api/queues/%2F/brief.failed')).json)
    .toMatchObject({ message_stats: { expired: 1 } });
  expect(await dataOf(jobs, { state: 'failed' })).toEqual([-1]);
  await expect(warren.jobs('brief', { keepFailed: '7' })).rejects.toThrow('keepFailed');
});

it.concurrent('keepFailedMax lets no limit of a policy delete failed jobs', async ({ expect }) => {
  await http.ask('PUT', '/api/policies/%2F/capped', { pattern: '^capped\\.failed$', definition: { 'max-length': 1 } });
  const jobs = await warren.jobs('capped', { keepFailedMax: 100 });
  expect(warningsOf('capped')).toEqual([expect.stringContaining("'keep-failed-max' is overridden")]);
  const { json: body } = await http.ask('GET', '/api/warren/queues/%2F/capped.failed/settings');
  expect(JSON.stringify(body)).toContain('reject-publish');
  await run(jobs, [-1]);
  await expect.poll(() => dataOf(jobs, { state: 'failed' })).toEqual([-1]);
});

it.concurrent('keepDone gives counts and lists the done jobs, also after a declaration without it', async ({
  expect,
}) => {
  const jobs = await warren.jobs('past', { keepDone: '7d' });
  await run(jobs, [1, -2, 3]);
  await (await jobs.publish(4, { key: 'cancelled' })).cancel();
  await warren.jobs('past', { attempts: 2 });
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, failed: 1, done: 2 });
  expect(await dataOf(jobs, { state: 'done' })).toEqual([1, 3]);
  const { json: body } = await http.ask('PUT', '/api/warren/job-queues/%2F/past', {});
  expect(body).toMatchObject({ effective_arguments: { 'x-track': '7D', 'x-history-max-age': '7D' } });
  expect(await (await warren.jobs('no-past')).counts()).not.toHaveProperty('done');
});

it.concurrent.for([1, 2, 150])('pages of %i list each job once', async (limit, { expect }) => {
  const jobs = await warren.jobs(`paged-${limit}`, { keepDone: '1D', maxPriority: 2 });
  await run(jobs, [1, -2, 3, -4]);
  await expect.poll(() => jobs.counts()).toMatchObject({ failed: 2 });
  const numbers = Array.from({ length: 2 * limit + 1 }, (_, i) => 10 + i);
  await jobs.publishAll(numbers, (_, index) => ({ priority: index % 3 }));
  const pages = [await Array.fromAsync(jobs.list({ limit }))];
  while (pages.at(-1)!.length === limit)
    pages.push(await Array.fromAsync(jobs.list({ limit, after: pages.at(-1)!.at(-1)!.cursor })));
  const all = await dataOf(jobs, {});
  expect([all.length, pages.flat().map(({ data }) => data)]).toEqual([numbers.length + 4, all]);
});

it.concurrent('purge deletes only the jobs in its state, and returns their number', async ({ expect }) => {
  const jobs = await warren.jobs('purged');
  await run(jobs, [-1, -2, -3]);
  await expect.poll(() => jobs.counts()).toMatchObject({ failed: 3 });
  await jobs.publishAll([1, 2, 3], number => ({ delayMs: number === 3 ? HOUR_MS : 0 }));
  await expect(jobs.purge({} as never)).rejects.toThrow('state must be one of');
  expect(await jobs.purge({ state: 'retrying' })).toBe(0);
  expect(await jobs.purge({ state: 'waiting' })).toBe(2);
  expect(await jobs.counts()).toMatchObject({ waiting: 0, delayed: 1, failed: 3 });
  expect(await Promise.all([jobs.purge({ state: 'failed' }), jobs.purge({ state: 'delayed' })])).toEqual([3, 1]);
  expect(await dataOf(jobs, {})).toEqual([]);
});

it.concurrent('publishAll reads a generator no further than to the first error', async ({ expect }) => {
  const jobs = await warren.jobs('generated');
  let read = 0;
  async function* endless() {
    for (;;) yield read++;
  }
  const optionsOf = (number: unknown) => ({ id: number === 3_000 ? '' : `job-${number}` });
  await expect(jobs.publishAll(endless(), optionsOf)).rejects.toThrow('id must');
  expect(read).toBe(3_001);
  expect((await jobs.counts()).waiting).toBe(read - 1);
  expect(await jobs.publishAll([0, 1, 5_000], optionsOf)).toBe(3);
  expect((await jobs.counts()).waiting).toBe(read);
  const validate = async (value: unknown) => (value === 2 ? { issues: [{ message: 'even' }] } : { value });
  const checked = await warren.jobs('generated-checked', { schema: { '~standard': { validate } } });
  await expect(checked.publishAll([1, 2, 3])).rejects.toThrow('even');
  await expect(
    checked.publishAll([5, 7], number => ({ headers: { bad: number === 5 ? (Symbol() as never) : 0 } })),
  ).rejects.toThrow('bad');
  expect(await dataOf(checked, {})).toEqual([1]);
  await expect(jobs.publishAll('text')).rejects.toThrow('an array, a generator or a stream');
});

it.concurrent('schedules returns what schedule was given, for this queue only', async ({ expect }) => {
  const [jobs, other] = [await warren.jobs('timed'), await warren.jobs('timed/too')];
  const nightly = { cron: '0 3 * * *', zone: 'Europe/Berlin', id: 'night', name: 'report', missed: 'none' } as const;
  await jobs.schedule('nightly', nightly, { day: 1 });
  await jobs.schedule('daily', { every: '1d' }, undefined);
  await other.schedule('other', { every: '1d' }, 1);
  expect(await jobs.schedules()).toEqual([
    { name: 'daily', times: { every: '1d' }, data: undefined, nextAt: expect.any(Date), isPaused: false },
    { name: 'nightly', times: nightly, data: { day: 1 }, nextAt: expect.any(Date), isPaused: false },
  ]);
});

it.concurrent('a worker follows a change of its concurrency', async ({ expect }) => {
  const jobs = await warren.jobs('resized');
  await jobs.publishAll([1, 2, 3, 4, 5, 6]);
  const running: (() => void)[] = [];
  const worker = jobs.work(() => new Promise<void>(end => running.push(end)));
  await expect.poll(() => running.length).toBe(1);
  worker.concurrency = 3;
  await expect.poll(() => running.length).toBe(3);
  worker.concurrency = 1;
  for (const end of running.splice(0, 2)) end();
  await expect.poll(() => jobs.counts()).toMatchObject({ running: 1, waiting: 3 });
  running.shift()!();
  await expect.poll(() => jobs.counts()).toMatchObject({ running: 1, waiting: 2 });
  expect(() => Object.assign(worker, { concurrency: 0 })).toThrow('concurrency must');
  expect(worker.concurrency).toBe(1);
  await worker.stop({ timeoutMs: 0 });
});
