import type { ConfirmChannel } from 'amqplib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, type Warren } from '../../src/client/client.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { RetryingWorker } from '../harness/clients/retrying-worker.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { delay, eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let warren: Warren;
let http: HttpTestClient;
let channel: ConfirmChannel;
let worker: RetryingWorker;
/** A client whose channel takes no messages. */
let publisher: RetryingWorker;
const warnings: string[] = [];

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  warren = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { onError: ({ message }) => warnings.push(message) });
  http = new HttpTestClient(cluster.ports[1]!.management);
  const connection = await cluster.connect('guest');
  channel = await connection.createConfirmChannel();
  worker = new RetryingWorker(channel);
  publisher = new RetryingWorker(await connection.createConfirmChannel());
});

afterAll(async () => {
  await warren.close();
  await cluster.stop();
});

const BY_ID = { deduplicationHeader: 'message-id' };
const filled = (queue: string, count: number) =>
  eventually(`${count} in ${queue}`, async () => (await channel.checkQueue(queue)).messageCount === count);

async function said(...words: string[]): Promise<string> {
  const { out, error } = await runWarren(cluster, ...words);
  return out + error;
}

it('tells each publisher of a batch whether its job is a duplicate, also after the window', async () => {
  const jobs = await warren.jobs('batch', { cacheSize: 2 });
  const handles = await Promise.all([...'aabbcad'].map(id => jobs.publish(1, { id })));
  expect(handles.map(({ isDuplicate }) => Number(isDuplicate)).join('')).toBe('0101010');
});

it('remembers no id that the client has generated, even if it deduplicates by message id', async () => {
  const jobs = await warren.jobs('generated', BY_ID);
  const worker = jobs.work(() => 'done');
  const handles = [await jobs.publish(1), await jobs.publish(2, { id: 'given' })];
  await Promise.all(handles.map(handle => handle.result()));
  await worker.stop();
  const again = await Promise.all(handles.map(({ id }) => jobs.publish(3, { id })));
  expect(again.map(({ isDuplicate }) => isDuplicate)).toEqual([false, true]);
});

it('skips the run of a schedule exactly while an earlier one is in the queue', async () => {
  await (await warren.jobs('nightly')).schedule('report', { every: '1h', id: 'report' }, 1);
  const run = async () => (await said('schedules', 'run', 'nightly/report')).split(/\W/)[0];
  expect([await run(), await run()]).toEqual(['confirmed', 'skipped']);
  const running = await worker.take('nightly');
  expect(await run()).toBe('skipped');
  await worker.finish(running);
  expect(await run()).toBe('confirmed');
});

it('gives each copy from the history an id of its own, and shows its state for the original', async () => {
  await channel.assertQueue('replayed', { arguments: { 'x-history-max-age': '1h' } });
  const jobs = await warren.jobs('replayed');
  const original = await jobs.publish(1, { id: 'a' });
  await jobs.queue.purge();
  const ids: unknown[] = [];
  const working = jobs.work((_, { id }) => void ids.push(id));
  await said('messages', 'replay', 'replayed', '--not-done');
  await expect.poll(() => Array.fromAsync(jobs.list({ state: 'done' }))).toHaveLength(1);
  await said('messages', 'replay', 'replayed', '--not-done');
  const path = '/api/warren/queues/%2F/replayed/history/0/resend';
  await http.ask('POST', path, (await http.get(path)) as object);
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, running: 0 });
  await working.stop();
  expect([ids.length, new Set([...ids, 'a']).size, (await original.status()).state]).toEqual([2, 3, 'purged']);
});

it('replays no job whose edited copy waits or is done', async () => {
  await channel.assertQueue('edited', { arguments: { 'x-history-max-age': '1h' } });
  const jobs = await warren.jobs('edited');
  await jobs.publish(1, { id: 'a' });
  await jobs.queue.purge();
  const path = '/api/warren/queues/%2F/edited/history/0/resend';
  await http.ask('POST', path, { ...((await http.get(path)) as object), payload: '2' });
  await said('messages', 'replay', 'edited');
  expect(await jobs.counts()).toMatchObject({ waiting: 1 });
  await worker.finish(await worker.take('edited'));
  await expect.poll(() => jobs.counts()).toMatchObject({ waiting: 0, running: 0 });
  await said('messages', 'replay', 'edited', '--not-done');
  expect(await jobs.counts()).toMatchObject({ waiting: 0 });
});

it.each([undefined, 'message-id', 'order'])('stores the id of a command once, with ids in %s', async header => {
  const jobs = await warren.jobs(`typed-${header}`, header === undefined ? {} : { deduplicationHeader: header });
  for (let i = 0; i < 2; i++) await said('messages', 'publish', jobs.queue.name, '1', '--id', 'a');
  expect([(await jobs.publish(1, { id: 'a' })).isDuplicate, (await jobs.counts()).waiting]).toEqual([true, 1]);
});

it('takes a job back from a remote shovel, even before the acknowledgement of the shovel that took it', async () => {
  const jobs = await warren.jobs('travels', BY_ID);
  await jobs.publish(1, { id: 'a' });
  await new Promise(taken => void channel.consume('travels', taken, { consumerTag: 'warren-shovel' }));
  await channel.cancel('warren-shovel');
  await channel.assertQueue('abroad');
  await publisher.publish('abroad', 'a');
  const uri = `amqp://guest:guest@127.0.0.1:${cluster.ports[2]!.amqp}`;
  const value = { 'src-uri': 'amqp://', 'src-queue': 'abroad', 'dest-uri': uri, 'dest-queue': 'travels' };
  await http.ask('PUT', '/api/parameters/shovel/%2F/back', { value });
  await filled('travels', 1);
  expect(await jobs.job('a').status()).toMatchObject({ state: 'waiting' });
});

it('stores a dead letter that a script sends back, once', async () => {
  await (await warren.jobs('returned', BY_ID)).publish(1, { id: 'a' });
  await worker.giveUp(await worker.take('returned'), 'no paper');
  const { headers } = (await worker.take('returned.failed')).properties;
  const lengths: number[] = [];
  for (const options of [{}, { headers }, { headers }]) {
    await publisher.publish('returned', 'a', options);
    lengths.push((await channel.checkQueue('returned')).messageCount);
  }
  expect(lengths).toEqual([0, 1, 1]);
});

it('stores the dead letter of a scheduled run while the next run waits', async () => {
  await (await warren.jobs('nightly', BY_ID)).schedule('a', { every: '1h', id: 'a' }, 1);
  const run = () => http.ask('POST', '/api/schedules/vhost/%2F/nightly%2Fa/run', {});
  await run();
  await worker.giveUp(await worker.take('nightly'), 'no paper');
  const { headers, messageId } = (await worker.take('nightly.failed')).properties;
  await run();
  await publisher.publish('nightly', messageId, { headers });
  expect(await channel.checkQueue('nightly')).toMatchObject({ messageCount: 2 });
});

it('stores a published retry once, although it has the headers of a job with an id', async () => {
  await (await warren.jobs('inherited')).publish('pay', { id: 'a' });
  const { headers } = (await worker.take('inherited')).properties;
  for (const id of ['a#retry-1', 'a#retry-1', 'a#retry-2', 'a']) await worker.publish('inherited', id, { headers });
  expect(await channel.checkQueue('inherited')).toMatchObject({ messageCount: 2 });
});

it('lets only retries and next steps into a full queue', async () => {
  await warren.jobs('full', { maxMessages: 1, ...BY_ID });
  const task = (id: string, parent: string | null) =>
    publisher.publish('full', id, { headers: { task: 'pay', id, parent_id: parent } });
  await task('a', null);
  await task('a#retry-1', null);
  await task('b', 'a');
  await expect(task('c', null)).rejects.toThrow('nack');
});

it('notes second jobs, but no retries under the same id', async () => {
  const seconds: Record<string, (queue: string) => Promise<void>> = {
    'second-waiting': queue => publisher.publish(queue, 'a'),
    'second-done': queue => publisher.publish(queue, 'a', { headers: { retries: 0 } }),
    'retry-running': queue => publisher.publish(queue, 'a'),
    'retry-of-worker': queue => worker.publish(queue, 'a'),
    'retry-counted': queue => publisher.publish(queue, 'a', { headers: { 'x-retry-count': 1 } }),
    'retry-delayed': async queue => {
      await channel.assertQueue('wait', { messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: queue });
      await publisher.publish('wait', 'a');
      await filled(queue, 1);
    },
  };
  for (const [queue, second] of Object.entries(seconds).reverse()) {
    await warren.jobs(queue);
    await publisher.publish(queue, 'a');
    const first = queue.endsWith('waiting') ? undefined : await worker.take(queue);
    if (first && !queue.endsWith('running')) await worker.finish(first);
    await second(queue);
  }
  const noted = async () => (await said('status')).match(/\S+(?= has stored a message with the id)/g)?.sort();
  await expect.poll(noted).toEqual(['second-done', 'second-waiting']);
});

describe('a warning', () => {
  it('comes for an outbox whose queue ignores its ids', async () => {
    const outbox = (queue: string) => {
      const source = {
        'src-uri': `postgresql://a:b@127.0.0.1:${cluster.ports[0]!.metrics}/shop`,
        'src-table': 'warren_outbox',
      };
      return said(
        'shovels',
        'add',
        'outbox',
        JSON.stringify({ ...source, 'dest-uri': 'amqp://', 'dest-queue': queue }),
      );
    };
    await Promise.all([warren.jobs('ignoring'), warren.jobs('heeding', BY_ID)]);
    expect(await outbox('ignoring')).toContain("message_id is ignored by queue 'ignoring'");
    expect(await outbox('heeding')).not.toContain('message_id');
    await outbox('later');
    await warren.jobs('later');
    expect(warnings).toContainEqual(expect.stringContaining("message_id is ignored by queue 'later'"));
    await said('shovels', 'delete', 'outbox');
  });

  it('comes for the upstream, the policy or the queue that makes a link to a job queue', async () => {
    const value = JSON.stringify({ uri: `amqp://127.0.0.1:${cluster.ports[0]!.amqp}/missing` });
    const upstream = () => said('parameters', 'set', 'federation-upstream', 'berlin', value);
    await warren.jobs('linked-1');
    expect(await upstream()).not.toContain('deduplicate');
    const text = "link to job queue 'linked-1' does not deduplicate";
    expect(await said('policies', 'set', 'linked', '^linked-.$', '{"federation-upstream":"berlin"}')).toContain(text);
    expect(await upstream()).toContain(text);
    await warren.jobs('linked-2');
    expect(warnings).toContainEqual(expect.stringContaining(text.replace('1', '2')));
  });

  it('comes for each change of the deduplication header', async () => {
    const declare = (header?: string) =>
      said(
        'queues',
        'declare',
        'changed',
        '--preset',
        'jobs',
        '--yes',
        '--settings',
        JSON.stringify({ 'deduplication-header': header }),
      );
    for (let i = 0; i < 2; i++) expect(await declare('message-id')).not.toContain('twice');
    expect(await declare('order')).toContain('the same message-id run twice');
    expect(await declare()).not.toContain('twice');
    expect(await declare('x-deduplication-header')).toContain('the same order run twice');
  });
});

describe('a cancel', () => {
  it.each([
    ['waits', [1]],
    ['runs in the same worker', [2]],
    ['runs in another worker', [1, 1]],
  ])('aborts only its own attempt if the id is published at once, and %s', async (name, slots) => {
    const jobs = await warren.jobs<number>(name);
    const signals: AbortSignal[] = [];
    let end = (): void => {};
    const ended = new Promise<void>(resolve => {
      end = resolve;
    });
    for (const concurrency of slots) jobs.work((_, job) => signals.push(job.signal) && ended, { concurrency });
    const job = await jobs.publish(1, { id: 'a' });
    await expect.poll(() => signals.length, { interval: 1 }).toBe(1);
    await job.cancel();
    await jobs.publish(2, { id: 'a' });
    await eventually('the abort', () => signals[0]!.aborted);
    // The second attempt begins its watch after 100 ms.
    await delay(150);
    end();
    await job.result().catch(() => {});
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
  });

  it.each([undefined, 2])(
    'deletes dead letters without a state while their queue changes (priorities: %s)',
    async maxPriority => {
      const [name, failed] = [`forgetful-${maxPriority}`, `forgetful-${maxPriority}.failed`];
      await channel.assertQueue(failed, maxPriority === undefined ? {} : { maxPriority });
      const { queue } = await warren.jobs(name);
      const add = (id: string, priority: number, source = name) =>
        publisher.publish(failed, id, {
          priority,
          headers: { 'x-death': [{ queue: source }], 'x-last-death-queue': source },
        });
      const deleted = (...ids: string[]) =>
        Promise.all(ids.map(async id => (await queue.cancel(id)).deletedDeadLetters ?? 0));
      await Promise.all(Array.from({ length: 450 }, (_, i) => add(`${i}`, 0)));
      expect(await deleted('449', 'new', '0', '200')).toEqual([1, 0, 1, 1]);
      await Promise.all([add('new', 2), add('7#retry-1', 1), add('foreign', 0, 'other')]);
      expect(await deleted('new', '7', '0', 'foreign')).toEqual([1, 2, 0, 0]);
      await channel.purgeQueue(failed);
      await add('last', 0);
      expect(await said('messages', 'cancel', 'last', '--queue', name)).toContain('deleted 1 dead letter of');
    },
  );
});
