import type { Channel } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const LIMIT = 100;

let there: RunningCluster;
let here: RunningCluster;

beforeAll(async () => {
  there = await RunningCluster.start(1);
  here = await RunningCluster.start(1);
});

afterAll(() => Promise.all([there.stop(), here.stop()]));

async function migrate(...words: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
  const { code, out, error } = await runWarren(here, 'migrate', ...words);
  return { code, text: out + error };
}

async function publish(channel: Channel, from: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) channel.sendToQueue('short', Buffer.from(`${from} ${i}`));
  await (channel as unknown as { waitForConfirms(): Promise<void> }).waitForConfirms();
}

it('a queue with a length limit loses nothing when what waits on both sides comes together', async () => {
  const { amqp, management } = there.ports[0]!;
  const other = [`amqp://guest:guest@127.0.0.1:${amqp}`, '--management', `http://127.0.0.1:${management}`];
  const client = await there.connect('guest');
  const old = await client.createConfirmChannel();
  await old.assertQueue('short', { arguments: { 'x-max-length': LIMIT } });
  await publish(old, 'old', 80);
  await client.close();

  expect((await migrate('plan', '--from', ...other)).text).toMatch(/the limit of 100 messages counts on each side/);
  expect((await migrate('begin', '--from', ...other)).code).toBe(0);
  const young = await (await here.connect('guest')).createConfirmChannel();
  await publish(young, 'new', 80);

  const refused = await migrate('finish');
  expect(refused).toEqual({
    code: 1,
    text: expect.stringMatching(
      /'short' in vhost '\/' \(80 and 80 messages, of 100 messages\); start consumers or raise/,
    ),
  });
  expect((await young.checkQueue('short')).messageCount).toBe(80);

  // A slow consumer: the queue is full all the time while the others come.
  const got = new Set<string>();
  await young.prefetch(1);
  await young.consume('short', message => {
    got.add(String(message!.content));
    setImmediate(() => young.ack(message!));
  });
  await eventually('room for the rest', () => got.size >= 60);
  expect(await migrate('finish')).toEqual({ code: 0, text: expect.stringMatching(/^moved 1 queue, now empty in/m) });
  await eventually('all messages', () => got.size === 160);
});
