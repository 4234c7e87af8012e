import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Body, connect, type Warren } from '../../src/client/client.ts';
import { GrpcTestClient } from '../harness/clients/grpc-client.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { ODD_VALUES } from '../harness/orders/odd-values.mjs';

const QUICK = { attempts: 3, retryAfterMs: 1 };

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

it('tells deleted, dropped and empty results apart, also after a restore', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'warren-dropped-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const command = (word: string) => runHere([word, join(directory, 'backup'), '--address', address()]);
  const jobs = await warren.jobs<keyof typeof ODD_VALUES>('few', { trackMax: 1 });
  const worker = jobs.work(kind => ODD_VALUES[kind]());
  const ids = ['5 kB', 'small', 'cyclic', 'nothing'] as const;
  for (const id of ids) await (await jobs.publish(id, { id })).result().catch(() => {});
  await worker.stop();
  await warren.jobs('few', { trackMax: 100 });
  const endOf = async (id: string) => [
    await jobs
      .job(id)
      .result()
      .catch(({ code }) => code),
    (await jobs.job(id).status()).reason,
  ];
  const ends = [
    ['NO_RESULT', 'the result was deleted'],
    [{ id: 'ch_1' }, undefined],
    ['NO_RESULT', expect.stringMatching(/^the result is dropped: it /)],
    [undefined, undefined],
  ];
  await expect.poll(() => Promise.all(ids.map(endOf))).toEqual(ends);
  expect(await command('backup')).toMatchObject({ code: 0 });
  for (const name of ['few', 'few.failed']) await warren.existingQueue(name).delete();
  expect(await command('restore')).toMatchObject({ code: 0 });
  expect(await Promise.all(ids.map(endOf))).toEqual(ends);
});

it.concurrent.for(['5 kB', 'cyclic', 'Response'] as const)(
  'runs a step once whose result is %s',
  async (kind, { expect }) => {
    const jobs = await warren.jobs(`step ${kind}`, QUICK);
    const seen: unknown[] = [];
    jobs.work(async (_, { step }) => {
      const result = await step(kind, ODD_VALUES[kind]);
      seen.push(Object.keys(result as object));
      throw new Error('down');
    });
    const job = await jobs.publish(1);
    await expect(job.result()).rejects.toThrow(`step '${kind}' has succeeded in an earlier attempt`);
    expect([seen, (await job.status()).attempts]).toEqual([[Object.keys(ODD_VALUES[kind]() as object)], 2]);
    expect(notices.join()).toContain(`the result of step '${kind}' is dropped`);
  },
);

it.concurrent('ends a job that never reads the dropped result of a step', async ({ expect }) => {
  const jobs = await warren.jobs('unread', QUICK);
  let charges = 0;
  jobs.work(async (_, { step, attempt }) => {
    await step('charge', () => ++charges && ODD_VALUES.cyclic());
    if (attempt === 1) throw new Error('down');
    return charges;
  });
  expect(await (await jobs.publish(1)).result()).toBe(1);
});

it.concurrent.for(['cyclic', 'Response'] as const)(
  'goes on without a progress and a result that are %s',
  async (kind, { expect }) => {
    const queue = await warren.queue(kind, { track: '1h' });
    await queue.publish(1, { messageId: '1' });
    const message = (await queue.consume().next()).value!;
    await message.saveProgress('earlier');
    await message.saveProgress(ODD_VALUES[kind](), { percent: 50 });
    expect((await queue.status('1')).progress).toMatchObject({ value: 'earlier', percent: 50 });
    expect(message.ack({ result: ODD_VALUES[kind]() as Body })).toBe(true);
    const error = await queue.result('1').catch(thrown => thrown);
    const { state, attempts, reason } = await queue.status('1');
    expect([state, attempts, reason]).toEqual(['done', 1, expect.stringMatching(/^the result is dropped: it /)]);
    expect(error).toMatchObject({
      code: 'NO_RESULT',
      message: `message '1' of queue '${kind}' is done, but ${reason}`,
    });
    expect(notices).toContain(`ack: ${reason}`);
  },
);

it('drops oversized progress of AMQP or plain gRPC, and ends their jobs', async () => {
  const jobs = await warren.jobs('raw', QUICK);
  const handles = [await jobs.publish(1), await jobs.publish(2)];
  const body = Buffer.alloc(65_537);
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  const message = (await channel.get('raw')) || expect.unreachable();
  channel.sendToQueue(`amq.progress.${message.fields.deliveryTag}`, body.subarray(0, 4_097));
  await expect(channel.waitForConfirms()).rejects.toThrow('nacked');
  channel.sendToQueue(`amq.result.${message.fields.deliveryTag}`, body);
  await channel.waitForConfirms();
  channel.ack(message);
  const client = new GrpcTestClient(cluster.ports[0]!.grpc);
  const stream = client.consume();
  onTestFinished(() => {
    stream.call.cancel();
    client.close();
  });
  stream.send({ request: { case: 'open', value: { queue: 'raw', window: 1 } } });
  await stream.until(() => stream.responses.length >= 2);
  stream.send({ request: { case: 'progress', value: { number: 1n, progress: 'x'.repeat(4_097) } } });
  stream.send({ request: { case: 'settle', value: { first: 1n, last: 1n, result: { body } } } });
  for (const handle of handles) await expect.poll(() => handle.status()).toMatchObject({ state: 'done', attempts: 1 });
});

it('names the limit when progress is refused, to the client or in the log', async () => {
  const limit = 'at most 250000 in a shard';
  const channel = await (await cluster.connect('guest')).createConfirmChannel();
  // A stream refuses progress as a full shard does.
  await channel.assertQueue('refusing', { arguments: { 'x-queue-type': 'stream' } });
  channel.sendToQueue('refusing', Buffer.from('a'));
  await channel.prefetch(1);
  await new Promise(resolve => channel.consume('refusing', resolve, { arguments: { 'x-stream-offset': 'first' } }));
  channel.sendToQueue('amq.progress.1', Buffer.from('1'));
  await expect(channel.waitForConfirms()).rejects.toThrow('nacked');
  expect(cluster.warnings).toContainEqual(expect.stringContaining(limit));

  const jobs = await warren.jobs('ended');
  await jobs.publish(1);
  for await (const message of jobs.queue.consume()) {
    message.ack();
    await jobs.job(message.messageId!).result();
    await expect(message.saveProgress(1)).rejects.toThrow(limit);
    break;
  }
});
