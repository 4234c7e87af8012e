import { describe, expect, it } from 'vitest';
import type { Failure, SettleHow } from '../../src/broker/port/broker.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { int, table, text } from '../harness/broker/metadata.ts';
import { begin, Client, clock, countOf, gateway } from '../harness/broker/session-client.ts';

/** Workers end in the same way in a deploy and when a handler has failed. The queue has a delivery limit of 4. */

async function publisherOf(...bodies: string[]): Promise<Client> {
  begin();
  const publisher = await Client.connect();
  await publisher.declare('q', { arguments: table({ 'x-delivery-limit': int(4) }) });
  for (const body of bodies) publisher.publish('q', body);
  return publisher;
}

async function start(prefetch: number): Promise<Client> {
  const worker = await Client.connect();
  await worker.consume('q', 1, { window: prefetch });
  return worker;
}

async function pass(ms: number, workers: readonly Client[]): Promise<void> {
  for (const worker of workers) await worker.flush();
  for (const one of [clock, gateway.clock]) one.advance(ms);
  await gateway.settle();
}

const stop = (worker: Client) => gateway.answer(worker.connection.close('orderly'));

describe('a job that its workers only keep', () => {
  it.each([
    { workers: 1, apartMs: 0, isRolling: false, everyMs: 4_000, deploys: 25 },
    { workers: 1, apartMs: 0, isRolling: false, everyMs: 121_000, deploys: 50 },
    { workers: 6, apartMs: 200, isRolling: false, everyMs: 600_000, deploys: 30 },
    { workers: 6, apartMs: 2_000, isRolling: true, everyMs: 600_000, deploys: 30 },
    { workers: 6, apartMs: 20_000, isRolling: true, everyMs: 600_000, deploys: 30 },
  ])('is neither failed nor isolated by deploys: %j', async ({ workers, apartMs, isRolling, everyMs, deploys }) => {
    const random = new SeededRandom(1);
    await publisherOf(...'abcdefghijkl');
    const running: Client[] = [];
    for (let deploy = 0; deploy <= deploys; deploy++) {
      for (let old = running.length; old > 0; old--) {
        if (isRolling) running.push(await start(100));
        await stop(running.splice(random.integer(0, old - 1), 1)[0]!);
        await pass(apartMs, running);
      }
      while (running.length < workers) running.push(await start(100));
      await pass(everyMs, running);
    }
    const held = running.flatMap(({ taken }) => taken);
    expect(held.map(({ deliveryCount }) => deliveryCount)).toEqual(new Array(12).fill(0));
  });
});

describe('a job whose handler fails, and closes its connection cleanly,', () => {
  it.each([
    { failsAfter: 1, prefetch: 0, workers: 1, ends: 8 },
    { failsAfter: 30, prefetch: 1, workers: 1, ends: 37 },
    { failsAfter: 5, prefetch: 0, workers: 1, ends: 37 },
    { failsAfter: 30, prefetch: 10, workers: 1, ends: 37 },
    { failsAfter: 1, prefetch: 0, workers: 8, ends: 50 },
    { failsAfter: 10, prefetch: 0, workers: 4, ends: 50 },
    { failsAfter: 30, prefetch: 10, workers: 8, ends: 100 },
  ])('is dead-lettered, and no other job is: %j', async ({ failsAfter, prefetch, workers, ends }) => {
    const random = new SeededRandom(1);
    const publisher = await publisherOf();
    const running: Client[] = [];
    while (running.length < workers) running.push(await start(prefetch));
    await pass(3_600_000, running);
    publisher.publish('q', 'poison');
    let [published, done, ended] = [0, 0, 0];
    const work = async (): Promise<void> => {
      for (let before = -1; before < done;) {
        before = done;
        await pass(0, running);
        for (const { taken, session } of running)
          for (; taken[0]?.body === 'good'; done++) session.settle(1, taken[0].number, taken.shift()!.number, 'settle');
      }
    };
    for (await work(); ended <= ends; ended++) {
      const at = running.findIndex(({ taken }) => taken.length > 0);
      if (at < 0) break;
      for (let count = random.integer(0, workers); count > 0; count--, published++) publisher.publish('q', 'good');
      await work();
      await pass(failsAfter * 1_000, running);
      await stop(running[at]!);
      running[at] = await start(prefetch);
      await work();
    }
    expect(ended).toBeLessThanOrEqual(ends);
    expect([done, await countOf('q')]).toEqual([published, `0/${workers}`]);
  });
});

describe('with one attempt for each job,', () => {
  const JOBS = Array.from({ length: 80 }, (_, i) => `${i}`);
  const ONCE = { arguments: table({ 'x-delivery-limit': int(0) }) };

  async function fill(queue: string, bodies: readonly string[]): Promise<void> {
    const publisher = await Client.connect();
    await publisher.declare(queue, ONCE);
    for (const body of bodies) publisher.publish(queue, body);
    await publisher.flush();
  }

  const settle = ({ session }: Client, { number }: { number: number }, how: SettleHow, failure?: Failure) =>
    session.settle(1, number, number, how, failure);

  it.each([
    { prefetch: 1, requeues: undefined, livesMs: 300 },
    { prefetch: 10, requeues: undefined, livesMs: 300 },
    { prefetch: 0, requeues: undefined, livesMs: 300 },
    { prefetch: 0, requeues: undefined, livesMs: 10_000 },
    { prefetch: 250, requeues: 'return', livesMs: 300 },
    { prefetch: 250, requeues: 'return', livesMs: 600_000 },
    { prefetch: 10, requeues: 'fail', livesMs: 10_000 },
  ] as const)('workers that run one job and end run all jobs: %j', async ({ prefetch, requeues, livesMs }) => {
    begin();
    await fill('q', JOBS);
    const ran: string[] = [];
    for (const _ of JOBS) {
      const worker = await start(prefetch);
      await pass(livesMs, [worker]);
      if (requeues) await gateway.answer(worker.session.cancel(1));
      const [first, ...others] = worker.taken;
      ran.push(first!.body);
      settle(worker, first!, 'settle');
      if (requeues) for (const other of others) settle(worker, other, requeues);
      await pass(0, [worker]);
      await stop(worker);
    }
    expect(ran).toEqual(JOBS);
  });

  it.each([
    { workers: 2, prefetch: 0, requeues: false, exclusive: false },
    { workers: 3, prefetch: 250, requeues: true, exclusive: false },
    { workers: 5, prefetch: 40, requeues: false, exclusive: false },
    { workers: 1, prefetch: 0, requeues: false, exclusive: true },
  ])('so do several at once, and exclusive ones: %j', async ({ workers, prefetch, requeues, exclusive }) => {
    begin();
    const random = new SeededRandom(1);
    const jobs = Array.from({ length: 200 }, (_, i) => `${i}`);
    await fill('q', jobs);
    const running: Client[] = [];
    const ran: string[] = [];
    for (const _ of jobs) {
      while (running.length < workers) {
        running.push(await Client.connect());
        await running.at(-1)!.consume('q', 1, { window: prefetch, exclusive });
      }
      // A consumer gets only a few jobs ahead of its socket.
      for (let i = 0; i < 5; i++) await pass(20, running);
      const busy = running.filter(({ taken }) => taken.length > 0);
      if (busy.length === 0) break;
      const worker = running.splice(running.indexOf(busy[random.integer(0, busy.length - 1)]!), 1)[0]!;
      if (requeues) await gateway.answer(worker.session.cancel(1));
      const [first, ...others] = worker.taken;
      if (requeues) for (const other of others) settle(worker, other, 'return');
      ran.push(first!.body);
      settle(worker, first!, 'settle');
      await pass(0, [worker]);
      await stop(worker);
    }
    expect(jobs.filter(job => !ran.includes(job))).toEqual([]);
  });

  it.each([
    { jobsBefore: 1, ends: 1_001 },
    { jobsBefore: 2, ends: 31 },
  ])('a job that ends each worker after other jobs is given up: %j', async ({ jobsBefore, ends }) => {
    begin();
    const publisher = await Client.connect();
    await publisher.declare('q', ONCE);
    publisher.publish('q', 'poison');
    let holder = await start(0);
    let ended = 0;
    // The job passes to a new worker that is already busy.
    for (; ended <= ends; ended++) {
      await pass(100, [holder]);
      if (!holder.taken.some(({ body }) => body === 'poison')) break;
      const next = await Client.connect();
      await next.consume('q', 1, { priority: ended + 1 });
      for (let i = 0; i < jobsBefore; i++) publisher.publish('q', 'good');
      await pass(0, [publisher, next]);
      for (const good of next.taken) settle(next, good, 'settle');
      await stop(holder);
      holder = next;
    }
    expect([ended, await countOf('q')]).toEqual([ends, '0/1']);
  });

  it('a nack that the queue does not count stays free after a cancellation', async () => {
    begin();
    const worker = await Client.connect();
    const retries = table({ 'x-delayed-retry-type': text('disabled') });
    await worker.declare('q', { arguments: new Map([...ONCE.arguments, ...retries]) });
    worker.publish('q', 'later');
    for (let run = 0; run < 5; run++) {
      await worker.consume('q', 1);
      await pass(0, [worker]);
      await gateway.answer(worker.session.cancel(1));
      worker.session.settle(1, 1, 1, 'return');
      await pass(0, [worker]);
      expect(await countOf('q')).toBe('1/0');
    }
  });

  it('a worker that requeues the other jobs before it runs its first one makes no suspects', async () => {
    begin();
    await fill('q', JOBS.slice(0, 10));
    const worker = await start(10);
    await pass(0, [worker]);
    await gateway.answer(worker.session.cancel(1));
    worker.session.settle(1, 2, 10, 'return');
    const next = await start(10);
    await pass(0, [worker, next]);
    expect(next.taken).toHaveLength(9);
  });

  it('a worker that runs one job and ends spares the jobs of its other queue, and those that it has got', async () => {
    begin();
    for (const queue of ['q', 'other', 'got']) await fill(queue, JOBS.slice(0, 10));
    for (let i = 0; i < 5; i++) {
      const worker = await start(10);
      await worker.consume('other', 2);
      await pass(300, [worker]);
      settle(worker, worker.taken[0]!, 'settle');
      const get = () => gateway.answer(worker.session.get({ queue: 'got', autoAck: false, consumer: 3 }));
      await get();
      worker.session.settle(3, 1, 1, 'settle');
      for (let got = 0; got < 2; got++) await get();
      await stop(worker);
    }
    expect([await countOf('q'), await countOf('other'), await countOf('got')]).toEqual(['5/0', '10/0', '5/0']);
  });

  it.each([
    { failsAfterMs: 100, failure: undefined, runs: 2 },
    { failsAfterMs: 600_000, failure: undefined, runs: 32 },
    { failsAfterMs: 600_000, failure: { reason: 'declined' }, runs: 1 },
    { failsAfterMs: 600_000, failure: { pauseMs: 0, reason: '' }, runs: 32 },
  ])('a job that fails after its consumer was cancelled is given up: %j', async ({ failsAfterMs, failure, runs }) => {
    begin();
    await fill('q', ['bad']);
    const worker = await Client.connect();
    for (let run = 0; run < runs; run++) {
      await worker.consume('q', 1);
      await pass(0, [worker]);
      await gateway.answer(worker.session.cancel(1));
      await pass(failsAfterMs, [worker]);
      settle(worker, worker.taken[run]!, 'return', failure);
      await pass(0, [worker]);
    }
    expect(await countOf('q')).toBe('0/0');
  });

  it('a job that ends each worker after it has finished later ones is given up at once', async () => {
    begin();
    await fill('q', ['poison', ...JOBS]);
    const workers: Client[] = [];
    for (let i = 0; i < 3; i++) {
      const worker = await start(2);
      await pass(100, [worker]);
      const good = worker.taken.find(({ body }) => body !== 'poison');
      if (good) settle(worker, good, 'settle');
      await stop(worker);
      workers.push(worker);
    }
    expect(workers.map(({ taken }) => taken[0]!.body)).toEqual(['poison', 'poison', '1']);
  });
});
