import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { afterAll, beforeAll, it, type TestContext } from 'vitest';
import { connect, type Job, type Warren } from '../../src/client/client.ts';
import type { LeaseRow } from '../../src/http-api/queues.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { errorInfoOf, GrpcTestClient, loginMetadata } from '../harness/clients/grpc-client.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let warren: Warren;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

const ask = (method: string, path: string) =>
  fetch(`http://127.0.0.1:${cluster.ports[2]!.management}/api/warren/queues/%2F/${path}`, {
    method,
    headers: { authorization: `Basic ${btoa('guest:guest')}` },
  });
const leasesOf = async (queue: string) => (await (await ask('GET', `${queue}/leases`)).json()) as LeaseRow[];

/** A worker behind a proxy runs the job `one`, until the test ends it. A second worker says whether the first was told in time. */
async function running({ onTestFinished }: TestContext, queue: string, attempts: number) {
  const proxy = await startCutProxy(cluster.ports[1]!.grpc);
  const own = await connect(proxy.address, { name: 'mailer', onError() {} });
  onTestFinished(() => own.close().then(proxy.close));
  const jobs = await warren.jobs(queue, { attempts });
  const handle = await jobs.publish(1, { id: 'one' });
  const ownJobs = await own.jobs(queue);
  const run = await new Promise<{ job: Job; resolve(result: string): void }>(began =>
    ownJobs.work((_, job) => new Promise(resolve => began({ job, resolve }))),
  );
  const { signal } = run.job;
  jobs.work((_, { attempt }) => ({ attempt, wasTold: signal.aborted }));
  return { proxy, handle, ...run };
}

it.concurrent('keeps a job through a cut connection, with its steps and its result', async context => {
  const { proxy, handle, job, resolve } = await running(context, 'kept', 1);
  proxy.cut();
  await Promise.all(Array.from({ length: 40 }, (_, i) => job.saveProgress(`${i}`.padEnd(3_000))));
  resolve(await job.step('send', () => 'sent'));
  context.expect([await handle.result(), job.signal.aborted]).toEqual(['sent', false]);
  context.expect(await leasesOf('kept')).toEqual([]);
});

it.concurrent('aborts the signal of a worker that is cut off before another one gets its job', async context => {
  const { proxy, handle } = await running(context, 'cut-off', 2);
  proxy.setOpen(false);
  context.expect(await handle.result()).toEqual({ attempt: 2, wasTold: true });
});

it.concurrent('renews the lease of a user who is at the limit of connections', async ({ expect, onTestFinished }) => {
  const [user, all] = ['limited', '.*'];
  await cluster.administration().putUser({ user, password: { clear: user }, tags: [] });
  await cluster.administration().setPermissions({ user, vhost: '/', configure: all, write: all, read: all });
  const proxy = await startCutProxy(cluster.ports[1]!.grpc);
  const own = await connect(proxy.address, { user, password: user, onError() {} });
  onTestFinished(() => own.close().then(proxy.close));
  const [jobs, ownJobs] = [await warren.jobs('limited', { attempts: 1 }), await own.jobs('limited')];
  await runWarren(cluster, 'limits', 'set', 'user', user, 'max-connections=1', 'max-channels=1');
  const work = async (data: unknown, job: Job): Promise<unknown> => {
    if (data === 'short') return data;
    proxy.cut();
    await job.saveProgress(1);
    // The new stream has taken the only connection.
    return (await jobs.publish('short')).result();
  };
  ownJobs.work(work, { concurrency: 2 });
  expect(await (await jobs.publish('long')).result()).toBe('short');
});

it.concurrent.for(['the worker is stopped', 'the client is stopped', 'the limit is raised'] as const)(
  'lets a job end if a limit of connections refuses the reconnect of its worker, and %s',
  async (then, { expect, onTestFinished }) => {
    const [user, all] = [then.replaceAll(' ', '-'), '.*'];
    await cluster.administration().putUser({ user, password: { clear: user }, tags: [] });
    await cluster.administration().setPermissions({ user, vhost: '/', configure: all, write: all, read: all });
    const limit = (to: number) => runWarren(cluster, 'limits', 'set', 'user', user, `max-connections=${to}`);
    const proxy = await startCutProxy(cluster.ports[1]!.grpc);
    const refused = Promise.withResolvers<void>();
    const onError = ({ message }: Error) => void (message.includes('connection limit') && refused.resolve());
    const own = await connect(proxy.address, { user, password: user, onError });
    onTestFinished(() => own.close().then(proxy.close));
    const [jobs, ownJobs] = [await warren.jobs(user), await own.jobs(user)];
    const work = async (data: unknown, job: Job): Promise<string> => {
      if (data === 2) return 'next job';
      await limit(0);
      proxy.cut();
      await stopping;
      await job.saveProgress(1);
      return 'first run';
    };
    const worker = ownJobs.work(work, { concurrency: 2 });
    const act = { 'the worker is stopped': () => worker.stop(), 'the client is stopped': () => own.stop() };
    const stopping = refused.promise.then(() => ({ done: then === 'the limit is raised' ? limit(9) : act[then]() }));
    const handle = await jobs.publish(1, { id: 'one' });
    await (await stopping).done;
    expect(await handle.result()).toBe('first run');
    if (then === 'the limit is raised') expect(await (await jobs.publish(2)).result()).toBe('next job');
  },
);

it.concurrent('shows a lease to an operator, who releases it', async context => {
  const { proxy, handle, job } = await running(context, 'released', 1);
  proxy.cut();
  await job.saveProgress(1);
  const leases = await leasesOf('released');
  context
    .expect(leases)
    .toMatchObject([{ worker: 'mailer', messages: 1, job_ids: ['one'], released: false, total: 1 }]);
  context.expect(await handle.status()).toMatchObject({ state: 'running', worker: 'mailer' });
  context.expect((await ask('DELETE', 'released/leases/4294967296')).status).toBe(400);
  context
    .expect(await (await ask('GET', 'released/explanation')).json())
    .toContainEqual(context.expect.objectContaining({ reason: 'leased', client_name: 'mailer' }));
  const { out } = await runWarren(cluster, 'queues', 'leases', 'released', `${leases[0]!.lease}`, '--release');
  context.expect(out).toMatch(/mailer +released +\d +1 +one/);
  context.expect(await handle.result()).toEqual({ attempt: 1, wasTold: true });
});

it.concurrent('counts a lease as a consumer, and measures its time without progress', async context => {
  const proxy = await startCutProxy(cluster.ports[1]!.grpc);
  const own = await connect(proxy.address, { onError() {} });
  context.onTestFinished(() => own.close().then(proxy.close));
  const jobs = await warren.jobs('counted');
  await jobs.publish(1);
  const ownJobs = await own.jobs('counted');
  const job = await new Promise<Job>(began => ownJobs.work((_, one) => new Promise(() => began(one))));
  proxy.cut();
  await job.saveProgress(1);
  context.expect(await jobs.queue.count()).toEqual({ messages: 0, consumers: 1 });
  const path = '/metrics/detailed?family=queue_progress_metrics';
  const texts = cluster.ports.map(async ({ metrics }) => (await fetch(`http://127.0.0.1:${metrics}${path}`)).text());
  context.expect((await Promise.all(texts)).join()).toContain('without_progress_seconds{vhost="/",queue="counted"}');
});

it.concurrent('counts a lease in a queue that has got partitions since', async ({ expect, onTestFinished }) => {
  const client = new GrpcTestClient(cluster.ports[1]!.grpc);
  onTestFinished(() => client.close());
  const queue = await warren.queue('divided');
  await queue.publish('job');
  const [stream, lease] = [client.consume(), randomBytes(16)];
  stream.send({ request: { case: 'open', value: { queue: 'divided', lease, window: 1 } } });
  await stream.until(() => stream.responses.length >= 2);
  const renew = () => client.call('renewLease', { queue: 'divided', lease, begunThrough: 1n });
  await renew();
  expect(await runWarren(cluster, 'queues', 'parts', 'divided', '2')).toMatchObject({ code: 0 });
  await renew();
  expect(await queue.count()).toMatchObject({ consumers: 1 });
  await expect(queue.delete({ ifUnused: true })).rejects.toMatchObject({ code: 'IN_USE' });
});

it.concurrent('gives back the job of a handler that has seen an abort, and accepts one that has not', async context => {
  const port = await CuttablePort.open();
  const errors: string[] = [];
  const own = await connect(port.leadTo(cluster.ports[1]!.grpc), { onError: ({ message }) => errors.push(message) });
  context.onTestFinished(() => own.close().then(() => port.close()));
  const jobs = await warren.jobs('doubted', { attempts: 1 });
  const KINDS = ['returns', 'throws', 'steps', 'deaf', 'deaf with steps', 'reads late', 'swallowed'];
  const runs: string[] = [];
  const doubt = new EventEmitter().setMaxListeners(0);
  let isHealed = false;
  const work = async (how: unknown, job: Job): Promise<unknown> => {
    if (runs.push(how as string) > KINDS.length) return 'again';
    if (how === 'swallowed') {
      port.cut();
      return 'first';
    }
    if (how === 'returns') job.signal.addEventListener('abort', () => doubt.emit('begun'));
    await (how === 'throws' || how === 'steps' ? once(job.signal, 'abort') : once(doubt, 'begun'));
    if (how === 'throws') throw job.signal.reason;
    if (how === 'steps') return job.step('late', () => runs.push('late step'));
    if (how === 'deaf with steps') return job.step('sure', () => ({ isHealed }));
    if (how !== 'reads late') return 'first';
    await job.saveProgress(1);
    return { aborted: job.signal.aborted };
  };
  (await own.jobs('doubted')).work(work, { concurrency: KINDS.length, isPermanent: () => true });
  const handles = await Promise.all(KINDS.map(how => jobs.publish(how, { id: how })));
  await eventually('all jobs to run', () => runs.length === KINDS.length);
  port.refuseCallers();
  await once(doubt, 'begun');
  await new Promise(setImmediate);
  isHealed = true;
  port.heal();
  const results = await Promise.all(handles.map(one => one.result()));
  context.expect(results).toEqual(['again', 'again', 'again', 'first', { isHealed }, { aborted: false }, 'first']);
  context.expect(runs).not.toContain('late step');
  context.expect(errors.join()).not.toContain('has failed');
  const lines = errors.map(text => /^job '(.+?)'.* is aborted, because no node has renewed the lease/.exec(text)?.[1]);
  context.expect(lines.filter(Boolean)).toEqual(['returns', 'throws', 'steps']);
});

it.concurrent('gives back a leased job whose handler returns at the deadline of stop', async context => {
  const proxy = await startCutProxy(cluster.ports[1]!.grpc);
  const errors: string[] = [];
  const own = await connect(proxy.address, { onError: ({ message }) => errors.push(message) });
  context.onTestFinished(proxy.close);
  const jobs = await warren.jobs('stopped', { attempts: 1 });
  const handle = await jobs.publish(1, { id: 'one' });
  (await own.jobs('stopped')).work(async (_, { signal, saveProgress }) => {
    proxy.cut();
    await saveProgress(1);
    void own.stop({ timeoutMs: 1 });
    await once(signal, 'abort');
    jobs.work(() => 'whole');
    return 'half';
  });
  context.expect(await handle.result()).toBe('whole');
  context.expect(errors.join()).toContain("job 'one' of queue 'stopped' is aborted, because the deadline of stop");
});

it.concurrent('does not count the wait for the broker as the time of a handler', async context => {
  const port = await CuttablePort.open();
  const own = await connect(port.leadTo(cluster.ports[1]!.grpc), { onError() {} });
  context.onTestFinished(() => own.close().then(() => port.close()));
  const jobs = await own.jobs('waiting', { attempts: 1 });
  const handle = await (await warren.jobs('waiting')).publish(1);
  const work = async (_: unknown, job: Job): Promise<boolean> => {
    await job.step('first', () => {
      port.cut();
      port.refuseCallers();
      void delay(2_500).then(() => port.heal());
    });
    return job.signal.aborted;
  };
  jobs.work(work, { timeoutMs: 2_000 });
  context.expect(await handle.result()).toBe(false);
});

it.concurrent('refuses a wrong or foreign renewal, and drops oversized values', async ({ expect, onTestFinished }) => {
  await cluster.administration().putUser({ user: 'other', password: { clear: 'other' }, tags: [] });
  await cluster.administration().setPermissions({ user: 'other', vhost: '/', configure: '', write: '', read: '.*' });
  const client = new GrpcTestClient(cluster.ports[1]!.grpc);
  const other = new GrpcTestClient(cluster.ports[2]!.grpc, loginMetadata('other', 'other'));
  const handle = await (await warren.jobs('guarded')).publish(1);
  const lease = randomBytes(16);
  const [stream, twin] = [client.consume(), client.consume()];
  onTestFinished(() => {
    twin.call.cancel();
    for (const one of [client, other]) one.close();
  });
  for (const one of [stream, twin]) {
    one.send({ request: { case: 'open', value: { queue: 'guarded', lease, window: 1 } } });
    await one.until(() => one.responses.length >= (one === stream ? 2 : 1));
  }
  expect(twin.responses[0]!.response.value).not.toHaveProperty('leaseTimeoutMs');

  const ack = { first: 1n, last: 1n };
  const good = { queue: 'guarded', lease, begunThrough: 1n, settles: [ack] };
  const reasonOf = (change: object, by = client) =>
    by.call('renewLease', { ...good, ...change }).then(
      () => 'accepted',
      error => errorInfoOf(error)?.reason,
    );
  const wrong = {
    NO_LEASE: [{ lease: randomBytes(16) }, { queue: 'guarded.failed' }],
    NO_QUEUE: [{ queue: 'missing' }],
    INVALID: [
      { lease: lease.subarray(1) },
      ...[0n, 2n, 2n ** 48n - 2n, 2n ** 63n].map(begunThrough => ({ begunThrough })),
      ...[{ first: 0n }, { last: 2n }, { action: 9 }, { pauseMs: 2n ** 60n }].map(one => ({
        settles: [ack, { ...ack, ...one }],
      })),
      { settles: Array(1_001).fill(ack) },
      { progresses: [{ number: 1n, percent: 101 }] },
    ],
  };
  for (const [reason, changes] of Object.entries(wrong))
    expect(await Promise.all(changes.map(change => reasonOf(change)))).toEqual(changes.map(() => reason));
  expect(await reasonOf({}, other)).toBe('NO_LEASE');
  expect([(await handle.status()).state, await leasesOf('guarded'), stream.error]).toEqual(['running', [], undefined]);

  const large = {
    progresses: [4_097, 4_096].map(length => ({ number: 1n, progress: 'x'.repeat(length) })),
    settles: [{ ...ack, result: { body: new Uint8Array(65_537) } }],
  };
  expect(await client.call('renewLease', { ...good, ...large })).toMatchObject({ stored: [false, true] });
  expect(await reasonOf({})).toBe('NO_LEASE');
  expect(await handle.status()).toMatchObject({ state: 'done', reason: undefined });
  expect((await stream.failure()).details).toContain('the lease was renewed');
});

it.concurrent('stops soon after the deadline although the node does not answer', async ({ expect }) => {
  const port = await CuttablePort.open();
  const own = await connect(port.leadTo(cluster.ports[1]!.grpc), { onError() {} });
  const jobs = await own.jobs('silent');
  const worker = jobs.work(() => 'done');
  await (await jobs.publish(1)).result();
  port.cut();
  await worker.stop({ timeoutMs: 1 });
  // The client notices the silence only after ten seconds.
  expect(own.state).toBe('connected');
  await port.close();
  await own.close();
});

it.concurrent('warns of renewals with an outdated password, and goes on when it is valid again', async ({
  expect,
  onTestFinished,
}) => {
  const [user, all] = ['rotated', '.*'];
  const setPassword = (clear: string) => cluster.administration().putUser({ user, password: { clear }, tags: [] });
  await setPassword('first');
  await cluster.administration().setPermissions({ user, vhost: '/', configure: all, write: all, read: all });
  const proxy = await startCutProxy(cluster.ports[0]!.grpc);
  const notices: string[] = [];
  const own = await connect(proxy.address, {
    user,
    password: 'first',
    onError: ({ message }) => notices.push(message),
  });
  onTestFinished(() => own.close().then(proxy.close));
  const jobs = await warren.jobs('rotated', { attempts: 1 });
  const work = async (data: unknown, job: Job): Promise<unknown> => {
    if (data === 'short') return data;
    proxy.cut();
    await job.saveProgress(1);
    await (await jobs.publish('short')).result();
    await setPassword('second');
    await expect.poll(() => notices.join()).toContain('lease is not renewed: wrong user or password');
    await setPassword('first');
    return job.attempt;
  };
  (await own.jobs('rotated')).work(work, { concurrency: 2 });
  expect(await (await jobs.publish('long')).result()).toBe(1);
});
