import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect, type Job, type Warren } from '../../src/client/client.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let warren: Warren;

beforeAll(async () => {
  cluster = await RunningCluster.start(1);
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const runSchedule = async (queue: string): Promise<unknown> => {
  const http = new HttpTestClient(cluster.ports[0]!.management);
  return JSON.parse((await http.ask('POST', `/api/schedules/vhost/%2F/${queue}%2Fa/run`, {})).text);
};

interface Run {
  readonly job: Job;
  readonly signal: AbortSignal;
  resolve(result: string): void;
  reject(reason: string): void;
}

/** The job `a` runs under a lease, in a worker with a second slot. */
async function leased(queue: string, named: { id: string } | { key: string } = { id: 'a' }) {
  const proxy = await startCutProxy(cluster.ports[0]!.grpc);
  const own = await connect(proxy.address, { onError() {} });
  onTestFinished(() => own.close().then(proxy.close));
  const jobs = await warren.jobs(queue, { attempts: 1 });
  const runs: Run[] = [];
  const work = (_: unknown, job: Job) =>
    new Promise((resolve, reject) => runs.push({ job, signal: job.signal, resolve, reject }));
  (await own.jobs(queue)).work(work, { concurrency: 2 });
  const handle = await jobs.publish(1, named);
  const first = await eventually('the first run', () => runs[0]);
  proxy.cut();
  await first.job.saveProgress(1);
  return { jobs, handle, runs, first };
}

it('keeps the id of a job under a lease', async () => {
  const { jobs, handle, first } = await leased('kept-id');
  expect(await jobs.publish(2, { id: 'a' })).toMatchObject({ isDuplicate: true });
  first.resolve('first');
  expect(await handle.result()).toBe('first');
});

it('keeps the key of a job under a lease, for publishers and schedules', async () => {
  const { jobs, handle, first } = await leased('kept', { key: 'a' });
  expect(await jobs.publish(2, { key: 'a' })).toMatchObject({ id: handle.id, isDuplicate: true });
  await jobs.schedule('a', { every: '1h', id: 'a' }, 3);
  expect(await runSchedule('kept')).toMatchObject({ skipped: true });
  first.resolve('first');
  expect(await handle.result()).toBe('first');
});

it.each(['resolve', 'reject'] as const)('keeps a cancelled job under a lease apart from the next (%s)', async end => {
  const { jobs, handle, runs, first } = await leased(end);
  await handle.cancel();
  await jobs.publish(2, { id: 'a' });
  const second = await eventually('the second run', () => runs[1]);
  expect(await eventually('the abort', () => first.signal.reason)).toMatchObject({ code: 'CANCELLED' });
  first[end]('first');
  const http = new HttpTestClient(cluster.ports[0]!.management);
  await expect.poll(() => http.get(`/api/warren/queues/%2F/${end}/leases`)).toEqual([]);
  expect(await handle.status()).toMatchObject({ state: 'running', isCancelled: false, progress: undefined });
  second.resolve('second');
  expect([await handle.result(), second.signal.aborted, runs.length]).toEqual(['second', false, 2]);
  expect(await http.get(`/api/warren/queues/%2F/${end}.failed/messages`)).toMatchObject({ messages: [] });
});

it('gives each run of a schedule with an id its own step keys, which its attempts share', async () => {
  const jobs = await warren.jobs('billing', { retryAfterMs: 1 });
  await jobs.schedule('a', { every: '1h', id: 'a' }, 1);
  const consumer = jobs.queue.consume();
  const keys: string[] = [];
  for (let run = 0; run < 2; run++) {
    await runSchedule('billing');
    for (const end of ['retry', 'ack'] as const) {
      const message = (await consumer.next()).value!;
      keys.push(message.stepKey('charge'));
      message[end]();
    }
    await jobs.job('a').result();
  }
  expect(keys.map(key => keys.indexOf(key))).toEqual([0, 0, 2, 2]);
});
