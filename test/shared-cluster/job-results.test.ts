import { once } from 'node:events';
import { create } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect, type Jobs, type Warren } from '../../src/client/client.ts';
import { linkOptions } from '../../src/client/link/connect-options.ts';
import { Link } from '../../src/client/link/link.ts';
import { JobAction, type JobAnswer, JobsRequestSchema } from '../../src/gen/warren/v1/broker_pb.ts';
import { SystemClock } from '../../src/lib/clock.ts';
import { startCutProxy } from '../harness/clients/cut-proxy.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const SHARE = 6_000;

let cluster: RunningCluster;
let proxy: Awaited<ReturnType<typeof startCutProxy>>;
let warren: Warren;
let jobs: Jobs;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  proxy = await startCutProxy(cluster.ports[0]!.grpc);
  warren = await connect(proxy.address, { onError() {} });
  jobs = await warren.jobs('asked');
});

afterAll(async () => {
  await warren?.close();
  proxy?.close();
  await cluster?.stop();
});

async function openStream(user = 'guest') {
  const link = new Link(linkOptions(proxy.address, { user, password: user }), new SystemClock());
  const { stream } = await link.open('jobs');
  const answers: JobAnswer[] = [];
  stream.on('data', response => answers.push(...response.answers)).on('error', () => {});
  onTestFinished(() => {
    link.close();
    stream.cancel();
  });
  let last = 0;
  const ask = (action: JobAction, id: string, count = 1, forget: number[] = []): void => {
    const questions = Array.from({ length: count }, () => ({ number: ++last, action, queue: 'asked', id }));
    stream.write(create(JobsRequestSchema, { questions, forget }));
  };
  return { stream, answers, ask };
}

it('tells a client above its share to ask again, and frees a forgotten place at once', async () => {
  await jobs.publish(1, { id: 'long', delayMs: 3_600_000 });
  const { answers, ask } = await openStream();
  for (let i = 0; i < SHARE; i += 1_000) ask(JobAction.WAIT, 'long', 1_000);
  ask(JobAction.WAIT, 'long');
  await expect.poll(() => answers).toMatchObject([{ number: SHARE + 1, askAgain: true, state: { state: 'delayed' } }]);
  ask(JobAction.WATCH, 'long', 1, [1]);
  await expect.poll(() => answers[1]).toMatchObject({ number: SHARE + 2, more: true, askAgain: false });
});

it('gives each wait its result, above the share and through a broken connection', async () => {
  const job = await jobs.publish('result');
  const results = Array.from({ length: SHARE + 100 }, () => job.result());
  await job.status();
  proxy.cut();
  await job.status();
  const worker = jobs.work(data => data);
  expect(new Set(await Promise.all(results))).toEqual(new Set(['result']));
  await worker.stop();
});

it('answers each question once if requests have more than can begin at a time', async () => {
  const { stream, answers, ask } = await openStream();
  for (const count of [1_000, 333]) ask(JobAction.STATE, 'missing', count);
  await once(stream.end(), 'end');
  expect([answers.length, new Set(answers.map(({ number }) => number)).size]).toEqual([1_333, 1_333]);
});

it('answers bad questions one by one, and ends after the last answer', async () => {
  const { stream, answers, ask } = await openStream();
  ask(9 as JobAction, 'a');
  ask(JobAction.WAIT, 'x'.repeat(300));
  ask(JobAction.WAIT, 'missing');
  await once(stream.end(), 'end');
  expect(answers.map(({ state, errorReason }) => state?.state ?? errorReason)).toEqual([
    'INVALID',
    'INVALID',
    'unknown',
  ]);
});

it.each(['permission', 'account', 'password'])('gives no further state to a user who has lost the %s', async user => {
  const access = cluster.administration();
  const permit = (read: string) => access.setPermissions({ user, vhost: '/', configure: '', write: '', read });
  await access.putUser({ user, password: { clear: user }, tags: [] });
  await permit('.*');
  const job = await jobs.publish(1);
  const { stream, answers, ask } = await openStream(user);
  const ended = new Promise(resolve => stream.on('status', resolve));
  ask(JobAction.WAIT, job.id);
  ask(JobAction.WATCH, job.id);
  stream.end();
  await expect.poll(() => answers.length).toBe(1);
  if (user === 'password') await access.putUser({ user, password: { clear: 'new' }, tags: [] });
  else await (user === 'account' ? access.deleteUser(user) : permit('other'));
  await job.cancel();
  await ended;
  const refusals = user !== 'permission' ? [] : ['ACCESS_REFUSED', 'ACCESS_REFUSED'];
  expect(answers.map(({ state, errorReason }) => state?.state ?? errorReason)).toEqual(['waiting', ...refusals]);
});

it('ends a wait when no node is available for the timeout', async () => {
  const own = await startCutProxy(cluster.ports[0]!.grpc);
  const client = await eventually('a connection', () =>
    connect(own.address, { timeoutMs: 500, onError() {} }).catch(() => undefined),
  );
  onTestFinished(() => client.close());
  const waited = client.existingQueue('asked').result((await jobs.publish(1)).id);
  own.close();
  await expect(waited).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

it('tells a deleted result from a handler that has returned nothing', async () => {
  const few = await warren.jobs<number, number | undefined>('few', { trackMax: 2 });
  few.work(number => number || undefined);
  for (const number of [1, 2, 3, 4, 5, 0]) await (await few.publish(number, { id: `${number}` })).result();
  await warren.jobs('few', { trackMax: 100 });
  await expect.poll(() => few.job('1').result().catch(String)).toContain('its result is no longer known');
  expect([await few.job('5').result(), await few.job('0').result()]).toEqual([5, undefined]);
});
