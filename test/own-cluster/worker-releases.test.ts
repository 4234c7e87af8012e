import type { ConfirmChannel } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { connect } from '../../src/client/client.ts';
import { runWarren } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

let cluster: RunningCluster;
let publisher: ConfirmChannel;

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  publisher = await (await cluster.connect('guest')).createConfirmChannel();
});

afterAll(() => cluster.stop());

interface Done {
  readonly release: string;
  readonly job: string;
}

/** Starts a worker that notes its jobs. Returns a function that stops it. */
type Start = (queue: string, release: string, done: Done[]) => Promise<() => Promise<void>>;

const byArgument: Start = async (queue, release, done) => {
  const client = await cluster.connect('guest', { node: 1 });
  const channel = await client.createChannel();
  await channel.prefetch(2);
  const note = (content: Buffer): number => done.push({ release, job: `${content}` });
  const take = (message: Parameters<Parameters<typeof channel.consume>[1]>[0]): void => {
    note(message!.content);
    channel.ack(message!);
  };
  await channel.consume(queue, take, { arguments: { 'x-release': release } });
  return () => client.close();
};

const byName: Start = async (queue, release, done) => {
  const client = await cluster.connect('guest', { node: 2, name: `shop@${release}` });
  const channel = await client.createChannel();
  await channel.prefetch(1);
  await channel.consume(queue, message => {
    done.push({ release, job: `${message!.content}` });
    channel.ack(message!);
  });
  return () => client.close();
};

const byClient: Start = async (queue, release, done) => {
  const client = await connect(`127.0.0.1:${cluster.ports[0]!.grpc}`, { release });
  void (async () => {
    for await (const message of client.existingQueue(queue).consume()) {
      done.push({ release, job: message.text() });
      message.ack();
    }
  })();
  return () => client.stop();
};

/** Publishes `count` jobs, every other one for release 1.43. */
async function publish(queue: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const headers = i % 2 === 0 ? { 'x-needs-release': '1.43' } : {};
    publisher.sendToQueue(queue, Buffer.from(i % 2 === 0 ? 'new' : 'old'), { headers });
  }
  await publisher.waitForConfirms();
}

const left = async (queue: string): Promise<number> => (await publisher.checkQueue(queue)).messageCount;
const until = (what: string, isSo: () => Promise<boolean>): Promise<unknown> =>
  eventually(what, async () => (await isSo()) || undefined);

it.each([
  ['the argument of the consumer', byArgument, {}],
  ['the name of the connection', byName, {}],
  ['warren-client', byClient, {}],
  ['warren-client, in a queue with parts', byClient, { 'x-parts': 3 }],
])('no job reaches a worker without its release, during a deploy and a rollback (%s)', async (how, start, args) => {
  const queue = `deploys by ${how}`;
  await publisher.assertQueue(queue, { arguments: args });
  const done: Done[] = [];
  // The publishers are deployed first, and their jobs wait.
  let stop = await start(queue, '1.42', done);
  await publish(queue, 20);
  await until('only jobs for the new release', async () => done.length === 10 && (await left(queue)) === 10);
  const stopNew = await start(queue, '1.43', done);
  await stop();
  await publish(queue, 20);
  await until('an empty queue', async () => done.length === 40);
  // The way back, while publishers still need the new release.
  stop = await start(queue, '1.42', done);
  await stopNew();
  await publish(queue, 20);
  await until('only jobs for the new release again', async () => done.length === 50 && (await left(queue)) === 10);
  expect(done.filter(({ release, job }) => job === 'new' && release !== '1.43')).toEqual([]);
  await stop();
});

it('operators see which release is missing, and can do without it', async () => {
  await publisher.assertQueue('forgotten');
  const done: Done[] = [];
  const stop = await byName('forgotten', '1.42', done);
  await publish('forgotten', 6);
  await until('only jobs for the new release', async () => done.length === 3 && (await left('forgotten')) === 3);
  const { out: status } = await runWarren(cluster, 'status');
  expect(status).toContain('3 messages in queue forgotten need release 1.43 of its workers, and none has it');
  expect(status).toContain('warren queues releases --forget forgotten 1.43');
  const { out: rows } = await runWarren(cluster, 'queues', 'releases', 'forgotten');
  expect(rows.split('\n').map(line => line.trim().split(/\s+/).join(' '))).toEqual([
    'release workers waiting',
    '1.42 1 0',
    '1.43 0 3',
    '',
  ]);
  const { out: taken } = await runWarren(cluster, 'messages', 'peek', 'forgotten');
  expect(taken).toContain('new');
  await runWarren(cluster, 'queues', 'releases', 'forgotten', '1.43', '--forget');
  await until('an empty queue', async () => done.length === 6);
  await stop();
});

it('anybody can read failed jobs, which need their release again when they return to their queue', async () => {
  const back = { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'failing', 'x-message-ttl': 100 };
  await publisher.assertQueue('failed.jobs');
  await publisher.assertQueue('failing', {
    arguments: { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'failed.jobs' },
  });
  await publisher.assertQueue('later', { arguments: back });
  await publish('failing', 1);
  const channel = await (await cluster.connect('guest', { name: 'shop@1.43' })).createChannel();
  await channel.consume('failing', message => channel.nack(message!, false, false));
  await until('a failed job', async () => (await left('failed.jobs')) === 1);
  await channel.close();
  const old = await (await cluster.connect('guest', { name: 'shop@1.42' })).createChannel();
  const failed = await old.get('failed.jobs', { noAck: true });
  if (failed === false) throw new Error('an old worker cannot read the queue with failed jobs');
  publisher.sendToQueue('later', failed.content, { headers: failed.properties.headers });
  await until('the job in its queue', async () => (await left('failing')) === 1);
  expect(await old.get('failing')).toBe(false);
});

it('refuses a release that would be compared wrongly', async () => {
  const channel = await (await cluster.connect('guest')).createChannel();
  const refused = new Promise<Error>(resolve => channel.on('error', resolve));
  channel.sendToQueue('forgotten', Buffer.from('x'), { headers: { 'x-needs-release': 1.1 } });
  expect((await refused).message).toContain('must be a string with a number, such as "1.43"');
});

it('a new release begins with a small share, which operators change, and its jobs can run again', async () => {
  const queue = 'shares';
  await publisher.assertQueue(queue, {
    arguments: { 'x-release-start': 5, 'x-track': '1D', 'x-history-max-age': '1D' },
  });
  const done: Done[] = [];
  const stops = [await byArgument(queue, '1.42', done), await byName(queue, '1.43', done)];
  const send = async (from: number, to: number): Promise<void> => {
    for (let i = from; i < to; i++) publisher.sendToQueue(queue, Buffer.from(`${i}`), { messageId: `${i}` });
    await publisher.waitForConfirms();
    await until('the end of all jobs', async () => done.length === to);
  };
  const ofNew = (): string[] => done.flatMap(({ release, job }) => (release === '1.43' ? job : []));
  await send(0, 100);
  expect(ofNew().length).toBeGreaterThan(0);
  expect(ofNew().length).toBeLessThan(10);
  for (const wrong of [['--none'], ['1.43', '--all', '--none']])
    expect((await runWarren(cluster, 'queues', 'releases', queue, ...wrong)).code).not.toBe(0);
  const { out: rows } = await runWarren(cluster, 'queues', 'releases', queue, '1.43', '--none');
  expect(rows.split('\n').map(line => line.trim().split(/\s+/).join(' '))).toEqual([
    'release workers waiting share done failed',
    `1.43 1 0 0 % ${ofNew().length} 0`,
    '',
  ]);
  const before = ofNew();
  await send(100, 120);
  expect(ofNew()).toEqual(before);
  await Promise.all(stops.map(stop => stop()));
  const { out: counted } = await runWarren(cluster, 'messages', 'replay', queue, '--done-by', '*@1.43', '--dry-run');
  expect(counted).toBe(`would replay ${before.length} message${before.length === 1 ? '' : 's'}\n`);
  expect((await runWarren(cluster, 'messages', 'replay', queue, '--done-by', '*@1.43')).code).toBe(0);
  expect(await left(queue)).toBe(before.length);
});

/** The jobs that a worker of this release gets with `basic.get`, until the queue seems empty. */
async function polled(queue: string, release: string): Promise<string[]> {
  const client = await cluster.connect('guest', { name: `shop@${release}` });
  const channel = await client.createChannel();
  const jobs: string[] = [];
  for (let job = await channel.get(queue); job !== false; job = await channel.get(queue)) {
    jobs.push(`${job.content}`);
    channel.ack(job);
  }
  await channel.close();
  await client.close();
  return jobs;
}

it.each([
  ['an argument', 'consumes'],
  ['an argument', 'polls'],
  ['an operator', 'consumes'],
  ['an operator', 'polls'],
])('a job that waits for a release does not stop a moved queue with a rate from %s (a worker %s)', async (by, how) => {
  const queue = `moved with a rate from ${by}, ${how}`;
  await publisher.assertQueue(queue, { arguments: by === 'an argument' ? { 'x-rate-limit': 1_000 } : {} });
  await publish(queue, 1);
  expect(await runWarren(cluster, 'queues', 'relocate', queue)).toMatchObject({ code: 0 });
  if (by === 'an operator')
    expect(await runWarren(cluster, 'queues', 'rate', queue, '1000')).toMatchObject({ code: 0 });
  await publish(queue, 6);
  const done: Done[] = [];
  const work = async (release: string, count: number): Promise<void> => {
    const stop = how === 'consumes' ? await byName(queue, release, done) : undefined;
    await until(`${count} jobs`, async () => {
      if (stop === undefined) for (const job of await polled(queue, release)) done.push({ release, job });
      return done.length === count;
    });
    await stop?.();
  };
  await work('1.42', 3);
  expect(done.map(({ job }) => job)).toEqual(['old', 'old', 'old']);
  await work('1.43', 7);
});

it('a job keeps its need when an operator moves it', async () => {
  for (const queue of ['misplaced', 'in place']) await publisher.assertQueue(queue);
  await publish('misplaced', 4);
  expect(await runWarren(cluster, 'messages', 'move', 'misplaced', 'in place')).toMatchObject({ code: 0 });
  expect(await polled('in place', '1.42')).toEqual(['old', 'old']);
  expect(await polled('in place', '1.43')).toEqual(['new', 'new']);
});

it('a job keeps its need when it is delayed in a queue with a TTL', async () => {
  await publisher.assertQueue('due');
  await publisher.assertQueue('delay', { messageTtl: 50, deadLetterExchange: '', deadLetterRoutingKey: 'due' });
  await publish('delay', 4);
  await until('the jobs in their queue', async () => (await left('due')) === 4);
  expect(await polled('due', '1.42')).toEqual(['old', 'old']);
  expect(await polled('due', '1.43')).toEqual(['new', 'new']);
});
