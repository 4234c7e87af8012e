import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, expectTypeOf, it } from 'vitest';
import { connect, type Job, lazyJobs, RetryError, type Schema, type Warren } from '../../src/client/client.ts';
import { type Drawn, LOST, nestedValue } from '../harness/clients/nested-values.ts';
import { CALLS, connectOptions, FIELDS_OF_OPTIONS } from '../harness/clients/sloppy-calls.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { FIRST_SEED, runs } from '../harness/runs.ts';

let cluster: RunningCluster;
let warren: Warren;
const notices: string[] = [];
const address = (): string => `127.0.0.1:${cluster.ports[0]!.grpc}`;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(address(), { onError: ({ message }) => notices.push(message) });
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

/** Returns `LOST` after an error with this code or name. */
const orLost = (read: () => unknown, kind: string): Promise<unknown> =>
  Promise.try(read).catch(error => ((error.code ?? error.name) === kind ? LOST : Promise.reject(error)));

it(`each value arrives as it was given, as its type says, or not at all (SEED=${FIRST_SEED})`, async () => {
  const values = await fc.sample<Drawn>(nestedValue, {
    seed: FIRST_SEED,
    numRuns: runs(1_000),
    plugins: [fc.unbiased()],
  });
  const options = { concurrency: 50 };
  const [data, others] = [await warren.jobs('data'), await warren.jobs<number>('others', { retryAfterMs: 1 })];

  const published = await Promise.all(
    values.map(({ given }, i) => orLost(() => data.publish(given, { id: `${i}` }), 'INVALID')),
  );
  const listed = new Map((await Array.fromAsync(data.list())).map(job => [job.id, job.data]));
  const handled = new Map<string | undefined, unknown>();
  data.work((value, { id }) => void handled.set(id, value), options);

  const seen = values.map(() => ({ steps: [] as unknown[], progress: [] as unknown[] }));
  others.work(async (i, job) => {
    const { given } = values[i]!;
    const step = await job.step('load', () => given);
    // This attempt has a result that is dropped for later ones.
    seen[i]!.steps.push(
      job.attempt === 1 && step === given && values[i]!.asSaved === LOST
        ? LOST
        : await orLost(() => [Object.keys(Object(step)), step][1], 'PermanentError'),
    );
    if (job.attempt === 1) await job.saveProgress('earlier').then(() => job.saveProgress(given));
    seen[i]!.progress.push(job.progress, (await others.job(job.id!).status()).progress?.value);
    if (job.attempt === 1) throw new Error('down');
    return given;
  }, options);

  const check = async ({ asJson, asSaved }: Drawn, i: number): Promise<void> => {
    const result = await orLost(async () => (await others.publish(i)).result(), 'NO_RESULT');
    if (published[i] !== LOST) await data.job(`${i}`).result();
    const sent = published[i] === LOST ? [LOST, LOST] : [handled.get(`${i}`), listed.get(`${i}`)];
    assert.deepEqual(
      { sent, result, ...seen[i] },
      {
        sent: [asJson, asJson],
        result: asJson,
        steps: [asSaved, asSaved],
        progress: Array(4).fill(asSaved === LOST ? 'earlier' : asSaved),
      },
    );
  };
  await Promise.all(values.map(check));
  const kinds = values.map(({ asJson, asSaved }) => [asJson, asSaved].filter(one => one === LOST).length);
  expect(new Set(kinds)).toEqual(new Set([0, 1, 2]));
});

/** Mistakes in a name that leave its meaning clear. */
const misspelling = (name: string): fc.Arbitrary<string> =>
  fc
    .nat(name.length - 2)
    .chain(at =>
      fc.constantFrom(
        name.toUpperCase(),
        name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`),
        name.slice(0, at) + name[at] + name.slice(at),
        name.slice(0, at) + name[at + 1] + name[at] + name.slice(at + 2),
        name.replace(/Ms$/, ''),
      ),
    )
    .filter(wrong => wrong !== name);

it(`each call refuses a misspelt option, and names the right one (SEED=${FIRST_SEED})`, async () => {
  const queue = await warren.queue('misspelt', { track: '1h' });
  const jobs = await warren.jobs('misspelt-jobs');
  await queue.publish(1);
  const consumer = queue.consume();
  const targets = {
    warren,
    queue,
    jobs,
    exchange: warren.existingExchange('amq.direct'),
    consumer,
    message: (await consumer.next()).value!,
    job: jobs.job('a'),
    worker: jobs.work(() => {}),
  };
  const namesIn = (options: fc.Arbitrary<unknown>): string[] => Object.keys(FIELDS_OF_OPTIONS.get(options) ?? {});
  const calls: [name: string, options: string[], call: (options: object) => unknown][] = [
    ['connect', namesIn(connectOptions), options => connect(address(), options)],
    ['tls', ['ca', 'cert', 'key', 'serverName'], tls => connect(address(), { tls })],
    ['lazyJobs', ['attempts', 'connection'], options => lazyJobs(address(), 'lazy', options).counts()],
    ['connect', namesIn(connectOptions), connection => lazyJobs(address(), 'lazy', { connection }).counts()],
    ['RetryError', ['afterMs', 'counts', 'reason'], options => new RetryError(options)],
  ];
  for (const [target, methods] of Object.entries(CALLS))
    for (const [name, parameters] of Object.entries<fc.Arbitrary<unknown>[]>(methods)) {
      const at = parameters.findIndex(parameter => FIELDS_OF_OPTIONS.has(parameter));
      if (at < 0) continue;
      const other = name.startsWith('work') ? () => {} : 'direct';
      const object = targets[target as keyof typeof CALLS];
      const call = (options: object) =>
        Reflect.apply(
          Reflect.get(object, name),
          object,
          parameters.map((_, i) => (i === at ? options : other)),
        );
      calls.push([name, namesIn(parameters[at]!), call]);
    }

  for (const [name, options, call] of calls) {
    const mistake = fc.constantFrom(...options).chain(right => fc.tuple(fc.constant(right), misspelling(right)));
    const property = fc.property(mistake, fc.constantFrom(1, null, undefined), async ([right, wrong], value) => {
      const message = `${name} has no option '${wrong}'; did you mean '${right}'?`;
      const outcome = Promise.try(call, { [wrong]: value }).then(result => Object(result).next?.());
      // An error would repeat the work that these calls end.
      if (options.includes('result') || (name !== 'RetryError' && options.includes('reason'))) {
        await outcome;
        expect(notices).toContain(message);
      } else await expect(outcome).rejects.toMatchObject({ code: 'INVALID', message });
    });
    await fc.assert(property, { seed: FIRST_SEED, numRuns: runs(200) });
  }
  expect(calls.length).toBeGreaterThan(30);
});

it('refuses options for a call that has none, and a limit without a value', async () => {
  const jobs = await warren.jobs('narrow');
  const job = await jobs.publish(1);
  const only = { id: 'other' };
  const calls: [object, string, ...unknown[]][] = [
    [jobs.queue, 'purge', only],
    [jobs.queue, 'purge', undefined],
    [jobs.queue, 'delete', { ifEmpty: null }],
    [jobs.queue, 'countUnfinished', { report: undefined }],
    [jobs, 'retry', { state: 'failed', jobId: undefined }],
    [jobs, 'retry', { state: 'failed', id: null }],
    [jobs, 'pause', only],
    [jobs, 'counts', only],
    [jobs, 'schedule', 'hourly', { every: '1h' }, 1, { group: 'acme' }],
    [jobs, 'unschedule', 'hourly', only],
    [job, 'cancel', only],
    [warren, 'existingQueue', 'narrow', { durable: true }],
    [warren, 'close', { timeoutMs: 1 }],
  ];
  for (const [object, name, ...args] of calls)
    await expect(
      Promise.try(() => Reflect.apply(Reflect.get(object, name), object, args)),
      name,
    ).rejects.toMatchObject({ code: 'INVALID' });
  expect(await jobs.counts()).toMatchObject({ waiting: 1, isPaused: false });
});

it('refuses each option that cannot take effect', async () => {
  const jobs = await warren.jobs('plain', { attempts: 2 });
  const refusals: Record<string, () => Promise<unknown>> = {
    'without groupHeader': () => jobs.publish(1, { group: 'acme' }),
    'without maxPriority': () => jobs.publish(1, { priority: 1 }),
    'allows only 2': () => jobs.publish(1, { attempts: 3 }),
    'may have lost digits': () => jobs.publish(1, { id: (2 ** 60) as never }),
    "the header 'account' is 1152921504606847000": () => jobs.queue.countUnfinished({ account: (2 ** 60) as never }),
    'id must be a string, not a Date': () => jobs.publish(1, { id: new Date(1) as never }),
    'key must be a string, not an Array': () => jobs.publish(1, { key: ['acme', { order: 1 }] as never }),
    'zone has no effect': () => jobs.schedule('hourly', { every: '1h', zone: 'Europe/Berlin' }, 1),
    "'at[0].due' in the data is an invalid date": () =>
      jobs.schedule('hourly', { every: '1h' }, { at: [{ due: new Date(Number.NaN) }] }),
    'groupConcurrency has no effect': () => warren.jobs('ungrouped', { groupConcurrency: 2 }),
    'without deadLetterExchange': () => warren.queue('unrouted', { deadLetterRoutingKey: 'failed' }),
    'no effect with token': () => connect(address(), { user: 'shop', token: () => 'a' }),
    'no effect without user': () => connect(address(), { password: 'a', tls: { cert: 'a', key: 'a' } }),
    "did you mean 'tls'": () => connect(address(), { ssl: true } as never),
    "did you mean 'user'": () => connect(address(), { username: 'shop' } as never),
    'its options are id, key': () => jobs.publish(1, { removeOnComplete: true } as never),
  };
  for (const [text, call] of Object.entries(refusals))
    await expect(call()).rejects.toMatchObject({ code: 'INVALID', message: expect.stringContaining(text) });
  expect(await jobs.counts()).toMatchObject({ waiting: 0 });
  // The refused call has created no queue that its correction would differ from.
  await warren.jobs('ungrouped', { groupConcurrency: 2, groupHeader: 'account' });
  await warren.jobs('ungrouped', { groupConcurrency: 3 });
});

it('learns that another program has raised the attempts of a queue, and keeps the order of its jobs', async () => {
  const jobs = await warren.jobs('raised', { attempts: 2 });
  await warren.jobs('raised', { attempts: 5 });
  await Promise.all([jobs.publish(1, { attempts: 5 }), jobs.publish(2)]);
  expect((await Array.fromAsync(jobs.list())).map(({ data }) => data)).toEqual([1, 2]);
});

it('does not create a deleted queue without its options when a job asks for more attempts', async () => {
  await using jobs = lazyJobs(address(), 'deleted', { attempts: 2, groupHeader: 'account' });
  await jobs.publish(1);
  await jobs.queue.delete();
  await expect(jobs.publish(2, { attempts: 3 })).rejects.toThrow('allows only 2');
  await jobs.publish(3, { group: 'acme' });
  const declared = await warren.jobs('deleted', { groupHeader: 'account' });
  expect(await declared.counts()).toMatchObject({ waiting: 1 });
});

it('has the types in which values arrive', async () => {
  interface Order {
    id: bigint;
    due: Date;
    items: { at?: Date; note: unknown }[];
  }
  type Arrived = { id: bigint; due: string; items: { at?: string; note: unknown }[] };
  const jobs = await warren.jobs<Order, Order>('types');
  expectTypeOf(jobs.publish).parameter(0).toEqualTypeOf<Order>();
  expectTypeOf(jobs.work).parameter(0).parameter(0).toEqualTypeOf<Arrived>();
  expectTypeOf(jobs.job('a').result).returns.resolves.toEqualTypeOf<Arrived>();
  const load = (job: Job) => job.step('load', () => ({ due: new Date(), link: new URL('https://example.com') }));
  expectTypeOf(load).returns.resolves.toEqualTypeOf<{ due: Date; link: string }>();

  const schema: Schema<string, Date> = { '~standard': { validate: text => ({ value: new Date(String(text)) }) } };
  const dated = await warren.jobs('dated', { schema });
  dated.work(date => date.getTime());
  expect(await (await dated.publish('1970-01-01T00:00:01Z')).result()).toBe(1_000);
});

it('gives a handler all digits of a publisher in another language, and gives that one plain JSON', async () => {
  const jobs = await warren.jobs('foreign');
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  await jobs.publish({ long: 2n ** 62n, short: 17n });
  const { content } = (await channel.get('foreign', { noAck: true })) || expect.unreachable();
  expect(String(content).replace(/\s/g, '')).toBe('{"long":4611686018427387904,"short":17}');
  channel.sendToQueue('foreign', Buffer.from('{"account": 4611686018427388000, "cents": 17}'), { messageId: 'a' });
  await channel.waitForConfirms();
  jobs.work(data => data);
  expect(await jobs.job('a').result()).toEqual({ account: 4611686018427388000n, cents: 17 });
});

it('rejects a result that has the type of JSON, but is none', async () => {
  const jobs = await warren.jobs('unparsed');
  const job = await jobs.publish(1);
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  const message = (await channel.get('unparsed')) || expect.unreachable();
  channel.sendToQueue(`amq.result.${message.fields.deliveryTag}`, Buffer.from('{'), {
    contentType: 'application/json; charset=utf-8',
  });
  channel.ack(message);
  await expect(job.result()).rejects.toThrow(SyntaxError);
});
