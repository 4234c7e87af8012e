import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConfirmChannel, connect as connectAmqp } from 'amqplib';
import * as fc from 'fast-check';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { startBroker, type TestBroker } from '../../src/client/testing.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { runs } from '../harness/runs.ts';
import { eventually } from '../harness/waiting.ts';

/** The broker for other people's tests, `warren/testing`. */
const HOUR_MS = 3_600_000;
let broker: TestBroker;
let channel: ConfirmChannel;

beforeAll(async () => {
  broker = await startBroker();
  channel = await (await connectAmqp(broker.amqpUrl)).createConfirmChannel();
});
afterAll(() => broker?.stop());

const ready = async (queue: string): Promise<number> => (await channel.checkQueue(queue)).messageCount;

async function publish(queue: string, headers = {}): Promise<void> {
  channel.sendToQueue(queue, Buffer.from('x'), { headers });
  await channel.waitForConfirms();
}

it('has retries, delivery times and expiry happen that are due', async () => {
  await channel.assertQueue('jobs', { arguments: { 'x-delayed-retry-min': HOUR_MS / 2 } });
  await channel.assertQueue('short', { messageTtl: HOUR_MS / 2 });
  await channel.assertQueue('long', { messageTtl: 2 * HOUR_MS });
  for (const queue of ['jobs', 'short', 'long']) await publish(queue);
  channel.reject(await eventually('the job', async () => (await channel.get('jobs')) || undefined), true);
  await publish('jobs', { 'x-opt-delivery-time': Date.now() + HOUR_MS / 2 });
  await broker.advance('1h');
  expect([await ready('jobs'), await ready('short'), await ready('long')]).toEqual([2, 0, 1]);
  expect(await channel.get('jobs')).toMatchObject({ fields: { redelivered: true } });
});

it('adds up the times by which it is advanced', async () => {
  await channel.assertQueue('later');
  await publish('later', { 'x-opt-delivery-time': Date.now() + 3 * HOUR_MS });
  await broker.advance('1h');
  expect(await ready('later')).toBe(0);
  await broker.advance('61m');
  expect(await ready('later')).toBe(1);
});

it('is empty after a reset, and connections stay', async () => {
  const client = await connect(broker.grpcAddress);
  await client.queue('mails');
  await broker.reset();
  const answer = await fetch(`${broker.httpUrl}/api/queues`, {
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
  });
  expect(await answer.json()).toEqual([]);
  await channel.assertQueue('jobs');
  await (await client.queue('mails')).publish('one');
  await client.close();
});

it('says what is wrong with a time', async () => {
  await expect(broker.advance('soon')).rejects.toThrow('"advance soon" is not known');
});

it('has no schedules after a reset', async () => {
  const http = new HttpTestClient(Number(new URL(broker.httpUrl).port));
  await channel.assertQueue('reports');
  await runHere(['schedules', 'set', 'nightly', '0 2 * * *', '--key', 'reports', '--address', broker.grpcAddress]);
  expect(await http.get('/api/schedules')).toHaveLength(1);
  await broker.reset();
  expect(await http.get('/api/schedules')).toEqual([]);
});

type Method = {
  [Name in keyof TestBroker]: TestBroker[Name] extends (...given: never[]) => unknown ? Name : never;
}[keyof TestBroker];
/** The errors of each method name its argument. */
const REFUSALS: Readonly<Record<Exclude<Method, 'stop'>, RegExp>> = {
  advance: /time/,
  reset: /^$/,
  leaderOf: /queue|vhost|leaderOf/,
  kill: /node/,
  freeze: /node/,
  resume: /node/,
  restart: /node/,
};
const METHODS = Object.keys(REFUSALS) as (keyof typeof REFUSALS)[];
const sloppy = fc.oneof(
  fc.constantFrom<unknown>(
    '1h\nstop',
    '1h\rreset',
    '0.4ms',
    '1.5h',
    '999999999d',
    '-1h',
    'warren-0',
    'jobs',
    '',
    '.',
    '..',
    '%',
    '\ud800',
  ),
  fc.constantFrom<unknown>(
    null,
    undefined,
    Number.NaN,
    -1,
    1e300,
    Symbol(),
    Promise.resolve(),
    () => {},
    'x'.repeat(300),
  ),
  // A small number is a time that must pass in reality.
  fc
    .anything({ withBigInt: true, withDate: true, withMap: true, withNullPrototype: true, maxDepth: 1 })
    .filter(value => !/^\W*[1-5]/.test(fc.stringify(value))),
);

it('fails only the call that has a bad value', async () => {
  const call = fc.tuple(fc.constantFrom(...METHODS), sloppy, fc.oneof(sloppy, fc.record({ vhost: sloppy })));
  const property = fc.property(fc.array(call), async calls => {
    await Promise.all(
      calls.map(([method, first, second]) =>
        broker[method](first as never, second as never).catch(error => expect(error.message).toMatch(REFUSALS[method])),
      ),
    );
    await channel.assertQueue('jobs');
    expect(await broker.leaderOf('jobs', { vhost: null as never })).toBe(broker.nodes[0]);
  });
  await fc.assert(property, { numRuns: runs(100) });
});

it('checks the options of its start, and refuses calls after its stop', async () => {
  for (const nodes of [0, 2, 1.5, Number.NaN, 'three', {}])
    await expect(startBroker({ nodes } as never)).rejects.toThrow('nodes must be 1 or 3');
  await expect(startBroker({ port: 5672 } as never)).rejects.toThrow("startBroker has no option 'port'");
  const other = await startBroker({ nodes: null } as never);
  await other.advance('364000d');
  await expect(other.advance('2000d')).rejects.toThrow('at most 1000 years');
  await Promise.all([other.advance('0.4ms'), other.reset(), other.stop(), other.stop()]);
  for (const method of METHODS)
    await expect(other[method](method === 'advance' ? '1h' : 'warren-0')).rejects.toMatchObject({ code: 'CLOSED' });
});

it('keeps a program running until it has answered and stopped, and leaves nothing behind', () => {
  // Other test files start brokers, too.
  const TMPDIR = mkdtempSync(join(tmpdir(), 'warren-own-'));
  onTestFinished(() => rmSync(TMPDIR, { recursive: true }));
  const program = `import { readdirSync } from 'node:fs';
    import { startBroker } from '${new URL('../../dist/client/testing.js', import.meta.url)}';
    const broker = await startBroker();
    await broker.advance('6s');
    const running = readdirSync(process.env.TMPDIR);
    await broker.stop();
    console.log(JSON.stringify({ running, stopped: readdirSync(process.env.TMPDIR) }));`;
  const options = ['--input-type=module', '--eval', program];
  const output = execFileSync(process.execPath, options, { encoding: 'utf8', env: { ...process.env, TMPDIR } });
  expect(JSON.parse(output)).toEqual({ running: [expect.stringMatching(/^warren-testing-/)], stopped: [] });
});
