import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ConfirmChannel, connect as connectAmqp } from 'amqplib';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { startBroker, type TestBroker } from '../../src/client/testing.ts';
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
