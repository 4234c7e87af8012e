import type { Job, Warren } from '../../src/client/client.ts';
import { assert } from '../../src/lib/assert.ts';
import { eventually } from '../../test/harness/waiting.ts';

export interface Call {
  /** Runs before each call, and is not timed. */
  before?(): Promise<unknown>;
  run(): Promise<unknown>;
  /** Runs after the last call. */
  after?(): unknown;
}

interface SizedCall {
  readonly name: string;
  readonly sizes: readonly [small: number, large: number];
  open(warren: Warren, queue: string, size: number): Promise<Call>;
}

const DATA = { order: 4711, text: 'x'.repeat(200) };
const FINAL = 'final';
const PAGE_JOBS = 100;
const BUSY_WORKER = { concurrency: 100 };
const SLOW_SET_UP = { timeoutMs: 120_000 };

function* copies(count: number) {
  for (let i = 0; i < count; i++) yield DATA;
}

const expectCount = (found: number, wanted: number): void =>
  assert(found === wanted, () => `${found} instead of ${wanted}`);

/** Returns a function that runs a batch of this size, and resolves when its final job has begun. That job lasts until `ended` resolves. */
async function batches(warren: Warren, queue: string, size: number, ended?: Promise<void>) {
  const [parents, parts] = [await warren.jobs(`${queue}-parents`), await warren.jobs(queue, { batches: true })];
  let final = Promise.withResolvers<Job>();
  parents.work((_, job) => job.batch(parts, copies(size), { name: FINAL }));
  parts.work((_, job) => {
    if (job.name !== FINAL) return DATA.order;
    final.resolve(job);
    return ended;
  }, BUSY_WORKER);
  return async () => {
    final = Promise.withResolvers();
    return { parent: await parents.publish(null), final: await final.promise };
  };
}

async function endedBatch(warren: Warren, queue: string, size: number) {
  const { promise, resolve: after } = Promise.withResolvers<void>();
  return { ...(await (await batches(warren, queue, size, promise))()), after };
}

export const CALLS: readonly SizedCall[] = [
  {
    name: '`publishAll` of N jobs',
    sizes: [10, 10_000],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue);
      return { run: () => jobs.publishAll(copies(size)), after: () => jobs.queue.delete() };
    },
  },
  {
    name: '`batch` of N parts, until the final job begins',
    sizes: [10, 10_000],
    open: async (...call) => ({ run: await batches(...call) }),
  },
  {
    name: '`partResults` of N parts',
    sizes: [10, 10_000],
    async open(warren, queue, size) {
      const { final, after } = await endedBatch(warren, queue, size);
      return { run: async () => expectCount((await Array.fromAsync(final.partResults())).length, size), after };
    },
  },
  {
    name: 'the progress of a batch of N parts',
    sizes: [10, 10_000],
    async open(warren, queue, size) {
      const { parent, after } = await endedBatch(warren, queue, size);
      return { run: async () => expectCount((await parent.batch())!.done, size), after };
    },
  },
  {
    name: '`keepLast` among N waiting keys',
    sizes: [10, 50_000],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue);
      await jobs.publishAll(copies(size), (_, i) => ({ key: `${i}`, keepLast: true }));
      let next = size / 2;
      return {
        run: () => jobs.publish(DATA, { key: `${next++ % size}`, keepLast: true }),
        after: () => jobs.queue.delete(),
      };
    },
  },
  {
    name: `\`list\` of ${PAGE_JOBS} jobs behind a cursor, in the middle of N`,
    sizes: [200, 50_000],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue);
      await jobs.publishAll(copies(size));
      let after: string | undefined;
      for await (const { cursor } of jobs.list({ limit: size / 2 })) after = cursor;
      return {
        run: async () => expectCount((await Array.fromAsync(jobs.list({ after, limit: PAGE_JOBS }))).length, PAGE_JOBS),
        after: () => jobs.queue.delete(),
      };
    },
  },
  {
    name: '`purge` of N waiting jobs',
    sizes: [10, 50_000],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue);
      return {
        before: () => jobs.publishAll(copies(size)),
        run: async () => expectCount(await jobs.purge({ state: 'waiting' }), size),
      };
    },
  },
  {
    name: '`schedules` with N schedules',
    sizes: [1, 500],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue);
      const names = Array.from({ length: size }, (_, i) => `${i}`);
      for (const name of names) await jobs.schedule(name, { cron: '0 3 1 1 *' }, DATA);
      return {
        run: async () => expectCount((await jobs.schedules()).length, size),
        after: () => Array.fromAsync(names, name => jobs.unschedule(name)),
      };
    },
  },
  {
    name: '`retry` of one among N jobs on hold',
    sizes: [10, 10_000],
    async open(warren, queue, size) {
      const jobs = await warren.jobs(queue, { groupHeader: 'group', onFailure: 'hold', attempts: 1 });
      await jobs.publishAll(copies(size), (_, i) => ({ id: `${i}`, group: `${i}` }));
      jobs.work(() => Promise.reject(new Error('it fails')), { ...BUSY_WORKER, onEnd: () => {} });
      return {
        before: () => eventually('all jobs to fail', async () => (await jobs.counts()).failed === size, SLOW_SET_UP),
        run: async () => expectCount(await jobs.retry({ state: 'failed', id: `${size / 2}` }), 1),
      };
    },
  },
  {
    name: '`publish`, and a `result` of N KiB',
    sizes: [1, 4_096],
    async open(warren, queue, size) {
      const jobs = await warren.jobs<unknown, string>(queue);
      const result = 'x'.repeat(size * 1_024);
      jobs.work(() => result);
      return { run: async () => expectCount((await (await jobs.publish(DATA)).result()).length, result.length) };
    },
  },
];
