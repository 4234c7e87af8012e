import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import {
  connect,
  type Job,
  type LazyJobsOptions,
  lazyJobs,
  type Warren,
  type Worker,
} from '../../src/client/client.ts';
import { startBroker, type TestBroker } from '../../src/client/testing.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { delay } from '../harness/waiting.ts';

/** `warren-client` in web applications, in tests, and in handlers that were written in haste. */
let broker: TestBroker;
let warren: Warren;
let notices: string[];
const onError = ({ message }: Error): void => void notices.push(message);

beforeAll(async () => {
  broker = await startBroker();
});
beforeEach(async () => {
  notices = [];
  warren = await connect(broker.grpcAddress, { onError });
});
afterEach(async () => {
  vi.useRealTimers();
  await warren.close();
});
afterAll(() => broker?.stop());

const told = (text: string) => expect.poll(() => notices).toContainEqual(expect.stringContaining(text));

describe('a job without an id', () => {
  type Charge = (key: string) => string;
  const handlers: Readonly<Record<string, (job: Job, charge: Charge) => unknown>> = {
    'in a step': (job, charge) => job.step('charge', () => charge(`${job.id}/charge`)),
    'before a step': ({ id, step }, charge) => step('charge', () => charge(`${id}/charge`)),
  };
  const firstEnd = async (handle: (job: Job) => unknown) => {
    const jobs = await warren.jobs(`no-id-${crypto.randomUUID()}`);
    await jobs.queue.publish({ order: 17 });
    return new Promise(onEnd => jobs.work((_, job) => handle(job), { onEnd }));
  };

  it.each(Object.keys(handlers))('fails if its id is read %s, and shares no idempotency key', async place => {
    const charge = vi.fn<Charge>();
    const error = { message: expect.stringContaining('this job has no id') };
    expect(await firstEnd(job => handlers[place]!(job, charge))).toMatchObject({ outcome: 'failed', error });
    expect(charge).not.toHaveBeenCalled();
  });

  it('runs steps that need no id, and can be logged', async () => {
    const handle = async (job: Job) => {
      await job.step('log', () => JSON.stringify(job).length);
      expect(job.id).toBeUndefined();
    };
    expect(await firstEnd(handle)).toMatchObject({ outcome: 'done' });
  });
});

describe('a call that fails', () => {
  it('is reported if nothing waits for it, and only then', async () => {
    const [queue, exchange] = [warren.existingQueue('missing'), warren.existingExchange('missing')];
    const jobs = await warren.jobs('unawaited');
    await jobs.queue.delete();
    const calls = [
      () => jobs.retry({ state: 'delayed' }),
      () => jobs.pause(),
      () => jobs.resume(),
      () => jobs.schedule('', { every: '1h' }, 1),
      () => jobs.unschedule(''),
      () => lazyJobs(undefined, 'lazy', { connection: { onError } }).schedule('hourly', { every: '1h' }, 1),
      () => queue.publish('a'),
      () => queue.publishAll(['a']),
      () => exchange.publish('key', 'a'),
      () => queue.cancel(''),
      () => jobs.publish(1, { id: '' }),
    ];
    for (const call of calls) await expect(call()).rejects.toHaveProperty('code');
    for (const call of calls) void call();
    await expect.poll(() => notices.length).toBe(calls.length);
    expect(notices).toEqual(calls.map(() => expect.stringContaining('was not awaited, and has failed: ')));
  });

  it('is reported before stop resolves, because the program may exit then', async () => {
    void warren.existingQueue('missing').publish('a');
    await warren.stop();
    expect(notices).toEqual(["publish was not awaited, and has failed: there is no queue 'missing'"]);
  });

  it('does not end a worker whose handler has not awaited its progress or its step', async () => {
    const jobs = await warren.jobs('hasty');
    const attempts: Job[] = [];
    jobs.work((_, job) => {
      attempts.push(job);
      void job.saveProgress(0, { percent: Number.NaN });
      void job.step('mail', () => Promise.reject(new Error('no server')));
    });
    for (const id of ['first', 'second']) {
      await (await jobs.publish(1, { id })).result();
      await told(`job '${id}': step was not awaited, and has failed: no server`);
    }
    await told('saveProgress was not awaited, and has failed: percent must be');
    void attempts[0]!.saveProgress(1);
    await told('saveProgress was not awaited, and has failed: the progress is not saved');
    await expect(attempts[0]!.saveProgress(1)).rejects.toMatchObject({ code: 'REJECTED' });
  });
});

it('begins each job in the context of the call to work', async () => {
  const context = new AsyncLocalStorage<string>();
  const jobs = await warren.jobs<string>('contexts');
  const handler = (customer: string): string | undefined => {
    const inherited = context.getStore();
    context.enterWith(customer);
    return inherited;
  };
  context.run('worker', () => jobs.work(handler, { onEnd: () => context.enterWith('end') }));
  for (const customer of ['acme', 'bolt', 'cogs']) expect(await (await jobs.publish(customer)).result()).toBe('worker');
});

it('runs jobs while timers are fake', async () => {
  const jobs = await warren.jobs<number>('faked');
  jobs.work(n => 2 * n);
  vi.useFakeTimers();
  expect(await (await jobs.publish(21)).result()).toBe(42);
});

describe('a handler that stops its worker', () => {
  const OWN_STOP = 'was called from the handler';

  type Stop = (own: Warren, worker: Worker) => Promise<unknown>;

  /** Runs one job in a client of its own, whose handler does this. */
  async function stopping(name: string, stop: Stop): Promise<void> {
    const own = await connect(broker.grpcAddress, { onError });
    const worker: Worker = (await own.jobs(name)).work(() => delay(1).then(() => stop(own, worker)));
    await worker.ended;
    await own.close();
  }

  it.each<[string, Stop]>([
    ['awaits the stop of its client', own => own.stop({ timeoutMs: 20 })],
    ['awaits the stop of its worker', (_, worker) => worker.stop({ timeoutMs: 0 })],
  ])('has its job requeued three times, and then failed, if it %s', async (name, stop) => {
    const job = await (await warren.jobs(name, { attempts: 1 })).publish(1);
    for (let runs = 1; runs <= 3; runs++) {
      notices = [];
      await stopping(name, stop);
      await told(OWN_STOP);
      await expect.poll(() => job.status()).toMatchObject({ state: 'waiting', attempts: 0 });
    }
    await stopping(name, stop);
    await expect(job.result()).rejects.toThrow(OWN_STOP);
    expect(await job.status()).toMatchObject({ state: 'failed', attempts: 1 });
  });

  it.each([
    // The broker takes the early end of a consumer for a crash.
    { requeues: 0, closes: 2 },
    { requeues: 3, closes: 1 },
  ])('has its job failed after $requeues requeues if it closes the client', async ({ requeues, closes }) => {
    const name = `closed-${requeues}`;
    const job = await (await warren.jobs(name, { attempts: 1 })).publish(1);
    for (let i = 0; i < requeues; i++) await stopping(name, own => own.stop({ timeoutMs: 0 }));
    notices = [];
    for (let i = 0; i < closes; i++) await stopping(name, own => own.close());
    await expect.poll(() => job.status()).toMatchObject({ state: 'failed' });
    await told(OWN_STOP);
  });

  it('is told that a stop without a deadline waits for it', async () => {
    const jobs = await warren.jobs('waiting');
    const worker: Worker = jobs.work(() => worker.stop());
    await jobs.publish(1);
    await expect.poll(() => notices, { timeout: 10_000 }).toContainEqual(expect.stringContaining(OWN_STOP));
  });

  it('ends its job, and no other, if it does not await the stop', async () => {
    const jobs = await warren.jobs('single');
    const [first, second] = [await jobs.publish(1), await jobs.publish(2)];
    const events: string[] = [];
    const worker: Worker = jobs.work(async () => {
      void worker.stop({ timeoutMs: 10_000 }).then(() => events.push('stopped'));
      events.push(await delay(50, 'returned'));
    });
    await expect.poll(() => events).toEqual(['returned', 'stopped']);
    expect([await first.status(), await second.status()]).toMatchObject([
      { state: 'done' },
      { state: 'waiting', attempts: 0 },
    ]);
    expect(notices).toEqual([]);
  });

  it('costs the jobs of other handlers no attempt', async () => {
    const jobs = await warren.jobs<boolean>('several', { attempts: 1 });
    const [other, own] = [await jobs.publish(false), await jobs.publish(true)];
    for (let runs = 1; runs <= 4; runs++) {
      const handler = (stops: boolean, { signal }: Job) =>
        stops ? worker.stop({ timeoutMs: 50 }) : once(signal, 'abort');
      const worker: Worker = jobs.work(handler, { concurrency: 2 });
      await worker.ended;
    }
    await expect(own.result()).rejects.toThrow(OWN_STOP);
    await expect.poll(() => other.status()).toMatchObject({ state: 'waiting', attempts: 0 });
  });
});

describe('lazyJobs', () => {
  /** A job queue behind a proxy that lets nothing through yet. */
  async function inOutage(name: string, options: LazyJobsOptions = {}) {
    const proxy = await startCutProxy(Number(broker.grpcAddress.split(':')[1]));
    proxy.setOpen(false);
    const jobs = lazyJobs(proxy.address, name, { ...options, connection: { onError, ...options.connection } });
    onTestFinished(() => jobs.stop().then(proxy.close));
    return { proxy, jobs };
  }

  it('connects at its first call, whichever that is, and declares its queue before', async () => {
    const { proxy, jobs } = await inOutage('first');
    proxy.setOpen(true);
    jobs.job('unused');
    await delay(100);
    expect(proxy.accepted()).toBe(0);
    expect(await jobs.counts()).toMatchObject({ waiting: 0, failed: 0 });
  });

  it('fails each call at its deadline in an outage, before and after its first connection', async () => {
    const { proxy, jobs } = await inOutage('outages', { connection: { timeoutMs: 300 } });
    for (const waiting of [1, 2]) {
      for (const call of [jobs.publish(1), jobs.counts(), jobs.job('a').status()].map(one => one.catch(error => error)))
        expect(await call).toMatchObject({ code: 'UNAVAILABLE' });
      await expect(jobs.publish(1, { signal: AbortSignal.timeout(1) })).rejects.toMatchObject({ code: 'ABORTED' });
      proxy.setOpen(true);
      await vi.waitFor(() => jobs.publish(1, { id: `job-${waiting}` }), { timeout: 20_000 });
      expect(await (await warren.jobs('outages')).counts()).toMatchObject({ waiting });
      notices = [];
      proxy.setOpen(false);
      await told(proxy.address);
    }
  });

  it('sends the jobs that have waited in their order, with their data and groups of then', async () => {
    const { proxy, jobs } = await inOutage('ordered', { groupHeader: 'customer' });
    const seen: unknown[] = [];
    jobs.work((data, { headers }) => void seen.push([data, headers.customer]));
    const data = { n: 0 };
    for (; data.n < 3; data.n++) void jobs.publish(data, { group: 'acme' });
    await told(proxy.address);
    proxy.setOpen(true);
    await expect.poll(() => seen, { timeout: 20_000 }).toEqual([0, 1, 2].map(n => [{ n }, 'acme']));
  });

  it('tries again after a refused declaration, and after the deletion of its queue', async () => {
    const other = await warren.queue('refused', { type: 'stream' });
    const jobs = lazyJobs(broker.grpcAddress, 'refused');
    onTestFinished(() => jobs[Symbol.asyncDispose]());
    await expect(jobs.publish(1)).rejects.toThrow(/stream/);
    for (let round = 0; round < 2; round++) {
      await other.delete();
      await jobs.publish(1);
      expect(await jobs.counts()).toMatchObject({ waiting: 1 });
    }
  });

  it('refuses a missing address or a bad option at each call, and not before', async () => {
    for (const jobs of [lazyJobs(undefined, 'mails'), lazyJobs(broker.grpcAddress, 'mails', { attempts: Number.NaN })])
      for (const call of [() => jobs.publish(1), () => jobs.counts(), () => jobs.work(() => {}).ended])
        await expect(call()).rejects.toMatchObject({ code: 'INVALID' });
  });

  it('stops after a publish that is its first call', async () => {
    const jobs = lazyJobs(broker.grpcAddress, 'stopped');
    void jobs.publish(1);
    await jobs.stop();
    expect(await (await warren.jobs('stopped')).counts()).toMatchObject({ waiting: 1 });
    await expect(jobs.publish(1)).rejects.toMatchObject({ code: 'CLOSED' });
  });
});
