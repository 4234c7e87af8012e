import { afterAll, beforeAll, it } from 'vitest';
import { connect, RetryError, type Warren } from '../../src/client/client.ts';
import { STAYS } from '../../src/http-api/dry-runs.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const HOUR_MS = 3_600_000;
const LAST = { key: 'page', keepLast: true };

let cluster: RunningCluster;
let warren: Warren;
let http: HttpTestClient;
const notices: string[] = [];

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, {
    onError: ({ code, message }) => notices.push(`${code} ${message}`),
  });
  http = new HttpTestClient(cluster.ports[1]!.management);
});

afterAll(async () => {
  await warren?.close();
  await cluster?.stop();
});

it.concurrent('keepLast runs the newest data once more, and a replaced job has its result', async ({ expect }) => {
  const jobs = await warren.jobs<string, string>('keep-last');
  const release = Promise.withResolvers<void>();
  const seen: string[] = [];
  await using _ = jobs.work(
    async text => {
      seen.push(text);
      await release.promise;
      return text;
    },
    { concurrency: 3 },
  );
  const first = await jobs.publish('a', LAST);
  await expect.poll(() => seen).toEqual(['a']);
  const second = await jobs.publish('b', LAST);
  const awaited = second.result();
  const third = await jobs.publish('c', LAST);
  expect([third.isDuplicate, (await second.status()).state]).toEqual([false, 'replaced']);
  release.resolve();
  expect(await Promise.all([first.result(), awaited, second.result(), third.result()])).toEqual(['a', 'c', 'c', 'c']);
  expect(seen).toEqual(['a', 'c']);
});

it.concurrent('a cancellation by the key takes the running job and its follower', async ({ expect }) => {
  const jobs = await warren.jobs('cancel-last');
  await using _ = jobs.work(
    (_data, { signal }) => new Promise((_resolve, reject) => signal.addEventListener('abort', reject)),
  );
  const running = await jobs.publish(1, LAST);
  await expect.poll(() => running.status()).toMatchObject({ state: 'running' });
  const follower = await jobs.publish(2, LAST);
  await jobs.job(LAST.key).cancel();
  await expect
    .poll(async () => [(await running.status()).state, (await follower.status()).state])
    .toEqual(['cancelled', 'cancelled']);
});

it.concurrent('a redrive of failed keepLast jobs runs no stale data, as its dry run says', async ({ expect }) => {
  const jobs = await warren.jobs('redriven-last', { attempts: 1 });
  const seen: unknown[] = [];
  await using _ = jobs.work(data => (seen.push(data) <= 2 ? Promise.reject(new Error('the index is down')) : data));
  for (const data of ['old', 'new']) await expect((await jobs.publish(data, LAST)).result()).rejects.toThrow('is down');
  await expect.poll(() => jobs.counts()).toMatchObject({ failed: 2 });
  const dryRun = async () =>
    (await http.ask('POST', '/api/warren/queues/%2F/redriven-last.failed/dry-run', { operation: 'redrive' })).json;
  for (const messages of [1, 0]) {
    expect(await dryRun()).toMatchObject({ messages, stays: { [STAYS.superseded]: 1 } });
    expect([await jobs.retry({ state: 'failed' }), await jobs.job(LAST.key).result()]).toEqual([messages, 'new']);
  }
  expect(seen).toEqual(['old', 'new', 'new']);
});

it.concurrent('keepLast needs a key, and keeps the order of a group', async ({ expect }) => {
  const jobs = await warren.jobs('grouped-last', { groupHeader: 'customer' });
  await expect(jobs.publish(1, { keepLast: true })).rejects.toThrow("needs a 'key'");
  const first = await jobs.publish('old', { ...LAST, group: 'a' });
  await jobs.publish('other', { group: 'a' });
  await jobs.publish('new', { ...LAST, group: 'a' });
  const seen: unknown[] = [];
  await using _ = jobs.work(data => seen.push(data));
  expect([await first.result(), seen]).toEqual([2, ['other', 'new']]);
});

it.concurrent.for([true, false])(
  'pausesQueue holds back all jobs until an operator resumes (counts: %s)',
  async (counts, { expect }) => {
    const name = `backoff-${counts}`;
    const jobs = await warren.jobs<number>(name);
    const [limited, other] = [await jobs.publish(1), await jobs.publish(2)];
    await using _ = jobs.work(number => {
      if (number === 1) throw new RetryError({ afterMs: HOUR_MS, pausesQueue: true, counts });
    });
    await expect.poll(() => limited.status()).toMatchObject({ state: 'delayed' });
    expect((await http.ask('GET', `/api/warren/queues/%2F/${name}/explanation`)).text).toMatch(
      /asked the whole queue to wait[^"]*, until /,
    );
    expect(await jobs.counts()).toMatchObject({ waiting: 1, delayed: 1, running: 0, isPaused: false });
    const problems = async () => (await http.ask('GET', '/api/warren/attention')).text;
    await expect.poll(problems).toContain(`queue ${name} starts no job until `);
    await jobs.resume();
    await other.result();
    await expect.poll(problems).not.toContain(`queue ${name} starts no job`);
  },
);

it.concurrent('pausesQueue needs afterMs, and is reported where it has no effect', async ({ expect }) => {
  expect(() => new RetryError({ pausesQueue: true })).toThrow("needs 'afterMs'");
  const jobs = await warren.jobs('unpausable', { attempts: 1 });
  await using _worker = jobs.work(() => Promise.reject(new Error('no')));
  await using _failed = jobs.workFailed(() => Promise.reject(new RetryError({ afterMs: HOUR_MS, pausesQueue: true })));
  await jobs.publish(1);
  await expect.poll(() => notices.join('\n')).toMatch(/NOT_IMPLEMENTED .*unpausable\.failed.* other jobs go on/);
});
