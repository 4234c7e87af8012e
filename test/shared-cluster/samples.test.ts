import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { mock } from 'node:test';
import { Client as StompClient, type StompConfig } from '@stomp/stompjs';
import {
  type ChannelModel,
  type ConfirmChannel,
  type ConsumeMessage,
  connect as connectAmqp,
  type Options,
} from 'amqplib';
import rhea, { type Connection, type ConnectionOptions } from 'rhea';
import { transformWithOxc } from 'vite';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { WebSocket } from 'ws';
import { parse as parseYaml } from 'yaml';
import { connect, type JobHandle, lazyJobs, type Message, RetryError, type Warren } from '../../src/client/client.ts';
import { startBroker } from '../../src/client/testing.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { atHome, runSample, samplesIn, warrenCommandsIn } from '../harness/documents/samples.ts';
import { runHere, runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

/** The samples of the documents, taken from their pages. Those in Python and Go run in `npm run long -- clients`. */
let cluster: RunningCluster;
let connection: ChannelModel;
let channel: ConfirmChannel;
/** The client of one sample, which does not close it. */
let warren: Warren;

const root = process.cwd();
const folder = mkdtempSync(join(tmpdir(), 'warren-samples-'));

beforeAll(async () => {
  symlinkSync(join(root, 'examples'), join(folder, 'examples'));
  process.chdir(folder);
  cluster = await RunningCluster.shared();
  connection = await cluster.connect('guest');
  await run('users', 'add', 'shop', 'secret', '--preset', 'all');
});

beforeEach(async () => {
  channel = await connection.createConfirmChannel();
  warren = await connectQuietly(`127.0.0.1:${cluster.ports[0]!.grpc}`);
});

afterEach(async () => {
  await warren.close();
  const queues = await new HttpTestClient(cluster.ports[0]!.management).get<{ name: string }[]>('/api/queues/%2F');
  await channel.close();
  const cleaner = await connection.createChannel();
  for (const { name } of queues) await cleaner.deleteQueue(name);
  await cleaner.close();
});

afterAll(async () => {
  process.chdir(root);
  rmSync(folder, { recursive: true });
  await cluster?.stop();
});

const OUTBOX = 'examples/outbox/worker.mjs';

/** The statements of the sample for outboxes, without a database. */
class SmallShop {
  readonly #finished = new Set<string>();
  paid = 0;
  commits = 0;

  async query(text: string, [value = ''] = [] as readonly string[]): Promise<{ readonly rowCount: number }> {
    if (text === 'COMMIT') this.commits++;
    if (text.startsWith('UPDATE orders')) this.paid++;
    if (!text.startsWith('INSERT INTO finished_jobs') || this.#finished.has(value)) return { rowCount: 0 };
    this.#finished.add(value);
    return { rowCount: 1 };
  }
}

/** An error that no sample names. */
class Unforeseen extends Error {}
const fail = () => Promise.reject(new Unforeseen());

async function run(...words: readonly string[]): Promise<string> {
  const { code, out, error } = await runWarren(cluster, ...words);
  expect({ code, error }).toEqual({ code: 0, error: '' });
  return out;
}

async function send(queue: string, ...bodies: readonly string[]): Promise<void> {
  for (const body of bodies) channel.sendToQueue(queue, Buffer.from(body));
  await channel.waitForConfirms();
}

const hold = (counts: Readonly<Record<string, number>>) =>
  eventually(`queues with ${JSON.stringify(counts)} messages`, async () => {
    for (const [queue, count] of Object.entries(counts)) {
      if ((await channel.checkQueue(queue)).messageCount !== count) return false;
    }
    return true;
  });

const PASSWORD = { env: { PASSWORD: 'secret' } };

/** Restarts the worker of a sample while there are jobs. Each job begins once, and one that counted as failed would be lost. */
async function restart(
  code: string,
  given: Readonly<Record<string, unknown>>,
  queue = 'jobs',
  options: Options.AssertQueue = {},
) {
  await channel.assertQueue(queue, options);
  await run('policies', 'set', 'once', `^${queue}$`, '{"delivery-limit":0}');
  const bodies = Array.from({ length: 100 }, (_, i) => `${i}`);
  await send(queue, ...bodies);
  const began: string[] = [];
  const work = async (body: unknown) => {
    const text = body instanceof Uint8Array ? Buffer.from(body).toString() : String(body);
    // Each start of a sample publishes another job.
    if (bodies.includes(text)) began.push(text);
    await channel.checkQueue(queue);
  };
  while (began.length < bodies.length) {
    const count = Math.min(began.length + 10, bodies.length);
    const stops: (() => Promise<void>)[] = [];
    const process = { ...PASSWORD, once: (_signal: string, stop: () => Promise<void>) => stops.push(stop) };
    const running = runSample(code, { ...given, process, work });
    await eventually(`${count} jobs`, () => began.length >= count);
    await stops[0]!();
    await running;
  }
  expect(await runWarren(cluster, 'policies', 'clear', 'once', '--yes')).toMatchObject({ code: 0 });
  expect(began.sort()).toEqual(bodies.sort());
}

const withoutTypes = async (code: string): Promise<string> => (await transformWithOxc(code, 'sample.ts')).code;
/** The failed attempts of samples are expected. */
const connectQuietly = (address: string) => connect(address, { onError: () => {} });

const SERVICE = 'docs/use/from-bullmq-and-celery.md, A service';
interface Service {
  order(id: string, report: object): Promise<JobHandle>;
  stop(): Promise<void>;
}

async function startService(address: string, render: (report: { customer: string }) => unknown): Promise<Service> {
  const code = (await withoutTypes(samples.get(SERVICE)!)).replace('export ', 'exports.start = ');
  const exports: { start?: typeof startService } = {};
  await runSample(code, { connect: connectQuietly, exports });
  return exports.start!(address, render);
}

const PROGRAMS: Readonly<Record<string, (code: string) => Promise<void>>> = {
  'README.md, Warren': async code => {
    expect(atHome(readFileSync(join(root, 'examples/jobs.ts'), 'utf8'), cluster.ports[0]!)).toContain(code);
    const log = vi.fn();
    await runSample(await withoutTypes(code), { connect: connectQuietly, console: { log } });
    expect(log.mock.calls).toEqual([[/console\.log.* \/\/ (.*)/.exec(code)![1]]]);
    await hold({ mails: 0, 'mails.failed': 0 });
  },
  'docs/reference/amqp-1.0.md, AMQP 1.0': async code => {
    await channel.assertQueue('greetings');
    const read: unknown[] = [];
    let client: Connection | undefined;
    const connect = (options: ConnectionOptions) => {
      client = rhea.connect({ ...options, port: cluster.ports[0]!.amqp, reconnect: false });
      return client;
    };
    await runSample(code, { rhea: { connect }, console: { log: (body: unknown) => read.push(body) } });
    await eventually('the greeting', () => read.length === 1);
    expect(read).toEqual(['hello']);
    await hold({ greetings: 0 });
    client!.close();
  },
  'docs/reference/client.md, Node.js client': async code => {
    const around = {
      process: { ...PASSWORD, once: () => {} },
      connect: async (...given: Parameters<typeof connect>) => {
        await warren.close();
        warren = await connect(...given);
        return warren;
      },
    };
    const seen: unknown[] = [];
    const running = runSample(code, { ...around, work: async (job: unknown) => seen.push(job) === 1 && fail() });
    await eventually('the job that fails', () => seen.length === 1);
    const orders = await warren.existingQueue('orders');
    await orders.publishAll(['no JSON', { order: 18 }]);
    await eventually('the job behind it', () => seen.length === 2);
    await hold({ orders: 0, 'orders.failed': 2 });
    await warren.close();
    await running;
    await channel.deleteQueue('orders');
    await restart(code, { connect }, 'orders', { deadLetterExchange: '', deadLetterRoutingKey: 'orders.failed' });
  },
  'docs/reference/client.md, Web applications': async code => {
    const env = { WARREN_NODES: `127.0.0.1:${cluster.ports[0]!.grpc}` };
    const rest = 'check(await (await POST(request)).json()); await mails.stop();';
    const [request, check] = [Response.json({ to: 'ada' }), vi.fn()];
    await runSample(code.replace('export ', '') + rest, { lazyJobs, process: { env }, globalThis: {}, request, check });
    expect(await warren.existingQueue('mails').status(check.mock.lastCall![0].id)).toMatchObject({ state: 'waiting' });
  },
  'docs/reference/client.md, Connection': async code => {
    const [log, ready] = [vi.fn(), vi.fn()];
    const rest = 'ready(isReady()); await warren.close(); ready(isReady());';
    await runSample(code + rest, { connect, console: { log }, ready });
    expect(ready.mock.calls).toEqual([[true], [false]]);
    await expect.poll(() => log.mock.lastCall?.[0]).toBe('closed');
  },
  'docs/reference/client.md, Consume': async code => {
    const orders = await warren.queue('orders');
    await orders.publishAll(Array.from({ length: 30 }, (_, i) => i));
    await expect(runSample(code, { orders, handle: fail })).rejects.toThrow(Unforeseen);
    await hold({ orders: 30 });
    let done = 0;
    const handle = async (message: Message) => {
      message.ack();
      done++;
    };
    const running = runSample(code, { orders, handle });
    await eventually('all orders', () => done === 30);
    await warren.close();
    await running;
    await hold({ orders: 0 });
  },
  'docs/reference/client.md, Declare': async code => {
    await runSample(code, { warren });
    await hold({ mails: 1 });
  },
  'docs/reference/job-queues.md, Keep the last job': async code => {
    const index = await warren.jobs('index');
    for (const text of ['old', 'new']) await runSample(code, { index, page: { id: 'home', text } });
    expect(await Array.fromAsync(index.list(), ({ data }) => data)).toEqual([{ id: 'home', text: 'new' }]);
  },
  'docs/reference/job-queues.md, Pause the queue for a provider': async code => {
    const mails = await warren.jobs('mails');
    await mails.publishAll([1, 2]);
    const response = new Response(null, { status: 429, headers: { 'retry-after': '3600' } });
    mails.work(() => runSample(code, { response, RetryError }));
    await expect.poll(() => run('queues', 'explain', 'mails')).toContain('pausesQueue');
    expect(await mails.counts()).toMatchObject({ waiting: 1, delayed: 1, running: 0 });
  },
  'docs/use/connect.md, Serverless functions': async code => {
    const env = { ...PASSWORD.env, WARREN_NODES: `127.0.0.1:${cluster.ports[0]!.grpc}` };
    const rest = 'for (const id of [17, 17, 18]) await handler({ id }); await mails.stop();';
    await runSample(code.replace('export ', '') + rest, { lazyJobs, process: { env } });
    await hold({ mails: 2 });
  },
  'docs/use/connect.md, Serverless functions 2': async code => {
    await run('users', 'add', 'function', 'secret', '--preset', 'publish', '--tags', 'management');
    const atNode = code
      .replace('10.0.0.1:15672', `127.0.0.1:${cluster.ports[0]!.management}`)
      .replace('shop:', 'function:');
    const publish = () => runSample(atNode, { password: 'secret', id: 'receipt-17', order: { id: 17 } });
    await expect(publish()).rejects.toThrow('may not be stored');
    const mails = await warren.jobs('mails');
    await publish();
    await publish();
    await hold({ mails: 1 });
    mails.work(order => order);
    expect(await mails.job('receipt-17').result()).toEqual({ id: 17 });
  },
  'docs/use/test-broker.md, A handler without a broker': async code => {
    const test = vi.fn((_name: string, body: (context: object) => Promise<void>) => body({ mock }));
    await runSample(code, { assert, test });
    await test.mock.results[0]!.value;
  },
  'docs/use/delays.md, Delayed exchanges': async code => {
    await channel.assertQueue('reminders');
    await runSample(code, { channel });
    await channel.waitForConfirms();
    expect(JSON.parse(await run('delays', 'list', 'delayed-reminders', '--json'))).toMatchObject([
      { routingKey: 'remind' },
    ]);
    await hold({ reminders: 0 });
  },
  'docs/use/deploying-workers.md, One job for each process': async code => {
    const own = await connectQuietly(`127.0.0.1:${cluster.ports[0]!.grpc}`);
    const reports = await warren.jobs('reports');
    const jobs = [await reports.publish(1), await reports.publish(2)];
    await runSample(code, { warren: own, render: () => {}, console: { log: () => {} } });
    await eventually('the end of the worker', () => own.state === 'closed');
    const states = await Promise.all(jobs.map(job => job.status()));
    expect(states).toMatchObject([{ state: 'done' }, { state: 'waiting', attempts: 0 }]);
  },
  'docs/use/deploying-workers.md, Jobs that need the new release': async code => {
    await channel.assertQueue('jobs');
    await runSample(code, { channel, body: Buffer.from('new') });
    const taken: string[] = [];
    for (const release of ['1.42', '1.43']) {
      const options = { noAck: true, arguments: { 'x-release': release } };
      await channel.consume('jobs', () => taken.push(release), options);
    }
    await eventually('the job', () => taken.length === 1);
    expect(taken).toEqual(['1.43']);
  },
  'docs/use/history.md, Read it with a consumer': async code => {
    await channel.assertQueue('orders', { arguments: { 'x-history-max-age': '7D' } });
    await send('orders', 'one', 'two');
    const read: string[] = [];
    await runSample(code, { channel, take: (message: ConsumeMessage) => read.push(message.content.toString()) });
    await eventually('both orders', () => read.length === 2);
    expect(read).toEqual(['one', 'two']);
  },
  'docs/use/long-jobs.md, Node.js': async code => {
    const mails = await warren.jobs('mails', { retryAfterMs: 1 });
    await mails.publish({ receivers: Array.from({ length: 250 }, (_, i) => i) }, { id: 'news' });
    const sent: number[] = [];
    const send = async (receiver: number): Promise<void> => {
      if (sent.push(receiver) === 230) throw new Unforeseen();
    };
    await runSample(code, { warren, send });
    await mails.job('news').result();
    expect(sent.length).toBe(280);
    expect(sent.slice(230, 232)).toEqual([200, 201]);
  },
  'docs/use/long-jobs.md, Steps': async code => {
    const orders = await warren.jobs('orders');
    await orders.publish({ order: 17 }, { id: 'order-17' });
    const keys: string[] = [];
    const charge = async (_: unknown, { idempotencyKey }: { idempotencyKey: string }) => keys.push(idempotencyKey);
    await runSample(code, { orders, charge, sendReceipt: async () => {} });
    await orders.job('order-17').result();
    expect(keys).toEqual(['order-17/charge']);
  },
  'docs/use/job-state.md, Job state': async code => {
    await runSample(code, { warren, order: { order: 17 } });
    expect(await run('messages', 'status', '4711')).toMatch(/^jobs +waiting /m);
  },
  'docs/use/job-state.md, Job results': async code => {
    const jobs = await warren.jobs('jobs');
    const job = await jobs.publish({ month: 3 });
    await runSample(code, { jobs, makeReport: async () => ({ total: 17 }) });
    expect(await job.result()).toEqual({ total: 17 });
  },
  [SERVICE]: async () => {
    const broker = await startBroker();
    const seen: string[] = [];
    const service = await startService(broker.grpcAddress, ({ customer }) => {
      seen.push(customer);
      return customer === 'broken' ? fail() : customer;
    });
    onTestFinished(() => service.stop().then(broker.stop));
    for (const customer of ['first', 'duplicate'])
      expect(await (await service.order('4711', { customer })).result()).toBe('first');
    const job = await service.order('4712', { customer: 'broken' });
    for await (const { state } of job.watch()) if (state === 'delayed') await broker.advance('10m');
    await expect(job.result()).rejects.toMatchObject({ code: 'NO_RESULT' });
    expect(seen.filter(customer => customer !== 'all')).toEqual(['first', ...Array(5).fill('broken')]);
    await broker.advance('25h');
    await eventually('the nightly report', () => seen.includes('all'));
  },
  'docs/use/workflows.md, Batches': async code => {
    const send = vi.fn();
    await runSample(code, { warren, send, render: (part: number) => `page ${part}` });
    await (await warren.jobs('reports')).publish({ parts: [1, 2], to: 'ann' });
    await eventually('the final job', () => send.mock.calls.length > 0);
    expect(send.mock.calls).toEqual([[['page 1', 'page 2'], 'ann']]);
  },
  'docs/use/from-bullmq-and-celery.md, Its test': async code => {
    const it = vi.fn((_name: string, _options: object, body: () => Promise<void>) => body());
    await runSample(code, { it, expect, onTestFinished, startBroker, start: startService });
    await it.mock.results[0]!.value;
  },
  'docs/use/deduplication.md, Keep only the last change': async code => {
    for (let times = 0; times < 2; times++) await runSample(code, { channel, body: Buffer.from('500') });
    await channel.waitForConfirms();
    await hold({ index: 1 });
  },
  'docs/use/deduplication.md, Debounce': async code => {
    const last = { 'x-message-deduplication': true, 'x-deduplication-keep': 'last' };
    await runSample(code, { channel, body: Buffer.from('500'), last });
    await channel.waitForConfirms();
    expect(await channel.get('previews')).toBe(false);
  },
  'docs/use/retries.md, Retries': async code => {
    await runSample(code, { warren, charge: () => Promise.reject(new Unforeseen('no card')) });
    const job = await (await warren.jobs('jobs')).publish({ order: 17 });
    await eventually('the delay', async () => (await job.status()).state === 'delayed');
    expect((await job.status()).reason).toContain('no card');
  },
  'docs/use/groups.md, One job per customer at a time': async code => {
    const ended: number[] = [];
    const book = async ({ amount }: { amount: number }): Promise<void> => {
      if (amount === 500) await eventually('the other customer', () => ended.includes(20));
      ended.push(amount);
    };
    await runSample(code, { warren, book });
    await eventually('all bookings', () => ended.length === 3);
    expect(ended).toEqual([20, 500, 70]);
  },
  'docs/use/groups.md, Round robin between groups': async code => {
    await runSample(code, { warren });
    expect(await run('queues', 'settings', 'exports')).toMatch(/^x-group-turns +"fair"/m);
  },
  'docs/use/groups.md, Fan-out and fan-in': async code => {
    await warren.jobs('reports', { groupHeader: 'report', groupConcurrency: 100 });
    const written: string[] = [];
    const sent: (readonly [string, number])[] = [];
    const write = async (_: string, part: string) => void written.push(part);
    await runSample(code, { channel, write, send: async (report: string) => sent.push([report, written.length]) });
    await eventually('the report', () => sent.length > 0);
    expect(new Set(written).size).toBe(500);
    expect(sent).toEqual([['december', 500]]);
    await hold({ reports: 0 });
  },
  'docs/use/deduplication.md, Chains': async code => {
    await warren.jobs('orders', { deduplicationHeader: 'message-id' });
    const done: string[] = [];
    // The worker of the first job publishes the next one, and is lost before it acknowledges.
    const work = async (order: string, step: string) => {
      done.push(`${order}/${step}`);
      if (step !== 'charge' || done.length > 1) return;
      const once = { type: 'pack', messageId: `${order}/pack` };
      channel.sendToQueue('orders', Buffer.from(order), once);
      await channel.waitForConfirms();
    };
    await runSample(code, { channel, work });
    await eventually('the last step', () => done.length >= 3);
    await hold({ orders: 0 });
    expect(done).toEqual(['order-17/charge', 'order-17/pack', 'order-17/ship']);
  },
  'docs/use/queues.md, Partitions': async code => {
    await runSample(code, { channel });
    await send('events', 'one', 'two', 'three');
    await hold({ events: 3 });
    expect(JSON.parse(await run('queues', 'parts', 'events', '--json')).length).toBeGreaterThan(1);
  },
  'docs/use/delays.md, Delivery time': async code => {
    await channel.assertQueue('reminders');
    await runSample(code, { channel });
    await channel.waitForConfirms();
    expect(await channel.get('reminders')).toBe(false);
  },
  'docs/use/test-broker.md, Vitest': async code => {
    const hooks: (() => unknown)[] = [];
    const ends: (() => unknown)[] = [];
    const add = (hook: () => unknown) => hooks.push(hook);
    const startShop = async (url: string) => {
      const client = await connectAmqp(url);
      const queue = await client.createChannel();
      await queue.assertQueue('payments', { arguments: { 'x-delayed-retry-min': 1_800_000 } });
      const paid: number[] = [];
      return {
        stop: () => client.close(),
        failToPay: async (payment: number) => {
          queue.sendToQueue('payments', Buffer.from(String(payment)));
          queue.reject(await eventually('it', async () => (await queue.get('payments')) || undefined), true);
          await queue.consume('payments', message => message && paid.push(Number(message.content)));
        },
        paid: () => eventually('the payment', () => (paid.length > 0 ? paid : undefined)),
      };
    };
    const afterAll = (hook: () => unknown) => ends.push(hook);
    const it = (_name: string, body: () => unknown) => hooks.push(body);
    await runSample(code, {
      startBroker,
      startShop,
      beforeAll: add,
      beforeEach: add,
      afterEach: afterAll,
      afterAll,
      it,
      expect,
    });
    for (const hook of hooks) await hook();
    for (const end of ends) await end();
    expect([hooks.length, ends.length]).toEqual([3, 2]);
  },
  [OUTBOX]: async code => {
    await channel.assertQueue('payments');
    const database = new SmallShop();
    const pg = {
      Client: class {
        connect = async () => {};
        query = (text: string, values: string[]) => database.query(text, values);
      },
    };
    const connections: ChannelModel[] = [];
    const connect = async (url: string) => {
      connections.push(await connectAmqp(url));
      return connections[0];
    };
    await runSample(code, { connect, pg });
    for (const messageId of ['a', 'b', 'a']) {
      channel.sendToQueue('payments', Buffer.from('{"order":17}'), { messageId });
    }
    await channel.waitForConfirms();
    await eventually('three transactions', () => database.commits === 3);
    await connections[0]!.close();
    expect(database.paid).toBe(2);
    await hold({ payments: 0 });
  },
  'docs/reference/stomp.md, STOMP': async code => {
    Object.assign(globalThis, { WebSocket });
    const said: string[] = [];
    const clients: StompClient[] = [];
    class Client extends StompClient {
      constructor(config: StompConfig) {
        super({ ...config, debug: text => said.push(text) });
        clients.push(this);
      }
    }
    await runSample(code, { Client });
    const hasSaid = (frame: string) => said.some(text => text.startsWith(frame));
    await eventually('the message', () => hasSaid('>>> ACK') && hasSaid('<<< RECEIPT'));
    await clients[0]!.deactivate();
    await hold({ greetings: 0 });
  },
};

/** Programs of `npm run long -- clients` run those of docs/use/frameworks; `stream-protocol.test.ts` and `test-a-failover.test.ts` run theirs. */
const RUN_ELSEWHERE = /^docs\/(use\/frameworks\/|use\/streams\.md, The stream protocol$|operate\/test-a-failover)/;
const samples = new Map([...samplesIn('js', 'ts')].filter(([place]) => !RUN_ELSEWHERE.test(place)));
samples.set(OUTBOX, readFileSync(join(root, OUTBOX), 'utf8'));

it('each sample in JavaScript has a program around it', () => {
  expect([...samples.keys()].sort()).toEqual(Object.keys(PROGRAMS).sort());
});

it.each([...samples])('%s', async (place, code) => {
  await PROGRAMS[place]!(atHome(code, cluster.ports[0]!));
});

async function type(place: string): Promise<void> {
  for (const words of warrenCommandsIn(samplesIn('sh').get(place)!)) await run(...words);
}

/** Fails a job without its delays until it is a dead letter. Returns the number of attempts. */
async function attemptsIn(name: string): Promise<number> {
  const queue = await warren.existingQueue(name);
  await queue.publish('pay');
  const messages = queue.consume();
  const parked = hold({ [`${name}.failed`]: 1 }).finally(() => messages.stop());
  let attempts = 0;
  for await (const message of messages) if (message.retry({ afterMs: 1 })) attempts++;
  await parked;
  return attempts;
}

it('the queue of connect.md keeps a job after ten attempts, stores an id once, and keeps the order of a customer', async () => {
  await type('docs/use/connect.md, The queue');
  expect(await attemptsIn('jobs')).toBe(10);
  const jobs = await warren.existingQueue('jobs');
  for (const id of ['a1', 'a1', 'a2', 'b1']) await jobs.publish(id, { messageId: id, headers: { customer: id[0]! } });
  const seen: ConsumeMessage[] = [];
  const bodies = () => seen.map(({ content }) => String(content));
  await channel.consume('jobs', message => seen.push(message!));
  await expect.poll(bodies).toEqual(['a1', 'b1']);
  channel.ack(seen[0]!);
  await expect.poll(bodies).toEqual(['a1', 'b1', 'a2']);
});

it('the command of retries.md converts a queue, which then keeps a job after five attempts', async () => {
  await channel.assertQueue('jobs');
  await type('docs/use/retries.md, Retries 2');
  expect(await attemptsIn('jobs')).toBe(5);
});

it('the queue of kubernetes.md keeps a job that always fails', async () => {
  const { queues } = parseYaml(samplesIn('yaml').get('docs/operate/kubernetes.md, Definitions in Git')!).definitions;
  await new HttpTestClient(cluster.ports[0]!.management).ask('POST', '/api/definitions', { queues });
  expect(await attemptsIn('shop.jobs')).toBe(21);
});

/** These commands need another cluster or broker, a stopped node, a pipe, a shell variable, ids or times of messages. Other tests run them. */
const ELSEWHERE =
  /^(server|perf|drill|work |users add shop|backup (-|\S+ --from-directory) |restore|migrate|shovels (add|secret)|cluster (remove|recover|failover|switchover|take-over)|(status|queues list) --address|delays cancel delayed-reminders \d|permissions set jobs)/;

it('the commands of the documents', async () => {
  const input = vi.spyOn(process, 'stdin', 'get');
  onTestFinished(() => input.mockRestore());
  input.mockImplementation(() => Readable.from([Buffer.from('secret\n')]) as never);
  const blocks = new Map(samplesIn('sh'));
  // The other commands need a queue `jobs` with other arguments.
  blocks.delete('docs/use/connect.md, The queue');
  await run('users', 'add', 'device', '--no-password');
  await run('users', 'add', 'alice', '--no-password');
  await channel.assertExchange('shop.events', 'topic');
  await channel.assertExchange('delayed-reminders', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } });
  for (const queue of ['orders', 'jobs'])
    await channel.assertQueue(queue, { arguments: { 'x-history-max-age': '7D', 'x-track': '7D' } });
  for (const queue of ['events', 'orders.again', 'orders.failed', 'invoices', 'jobs.mail', 'jobs.failed', 'reports'])
    await channel.assertQueue(queue);
  await channel.assertQueue('exports', { arguments: { 'x-group-header': 'customer' } });
  await warren.jobs('bookings', { groupHeader: 'customer', onFailure: 'hold' });
  await run('definitions', 'export', 'definitions.json');
  const commands = [...blocks.values()].flatMap(warrenCommandsIn);
  const told: string[] = [];
  for (const words of commands) {
    if (ELSEWHERE.test(words.join(' '))) continue;
    // Some commands of the README ask the second node of `warren dev`.
    const there = words.indexOf('127.0.0.1:7673');
    const second = `127.0.0.1:${cluster.ports[1]!.grpc}`;
    const { code, error } = await (there < 0 ? runWarren(cluster, ...words) : runHere(words.with(there, second)));
    if (code !== 0) told.push(`warren ${words.join(' ')}: ${error}`);
  }
  expect(commands.length).toBeGreaterThan(20);
  expect(told).toEqual([]);
});
