import { describe, expect, it } from 'vitest';
import type { KeptOrder } from '../../../src/admin/messages/kept-messages.ts';
import { ADMINISTRATOR } from '../../../src/admin/parameters/agreed-work.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { ID_HEADER } from '../../../src/message/job-key.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import type { TaskKey } from '../../../src/service-definitions/task.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** A replay has an id of its own, and still belongs to the job that it repeats. */

async function jobQueue(settings: Record<string, FieldValue> = {}) {
  const scene = await Scene.begin();
  const { client, shell } = scene;
  const { replays, redrives, shovels } = scene.watched.management;
  await scene.queue('failed');
  await scene.queue('jobs', {
    'x-history-max-age': text('7D'),
    'x-track': text('1D'),
    'x-message-deduplication': { type: 'boolean', value: true },
    'x-cache-ttl': int(86_400_000),
    'x-dead-letter-exchange': text(''),
    'x-dead-letter-routing-key': text('failed'),
    ...settings,
  });
  const finish = async (task: TaskKey): Promise<void> => {
    await shell.world.until('the task ends', () => endOfTask(shell, task) !== undefined);
  };
  const order = { vhost, user: 'guest', rate: undefined };
  async function publish(messageId: string, more: Record<string, FieldValue> = {}): Promise<void> {
    const headers = table({ [ID_HEADER]: text(messageId), ...more });
    await shell.world.until('it may publish', () => client.connection.mayPublish);
    client.publish('jobs', messageId, '', {
      headers: () => headers,
      properties: encodeProperties({ messageId, headers }),
    });
    await shell.world.run(1_000);
  }
  return {
    waiting: () => client.count('jobs'),
    wait: (ms: number) => shell.world.run(ms),
    purge: () => scene.done(client.session.purgeQueue('jobs')),
    failed: () => client.count('failed'),
    publish,
    /** As a script sends a dead letter back. */
    async republish(headers: Record<string, FieldValue> = {}): Promise<void> {
      const death: FieldValue = { type: 'table', value: table({ queue: text('jobs'), reason: text('rejected') }) };
      await publish('pay', { ...headers, 'x-death': { type: 'array', value: [death] } });
      await client.get('failed', true);
    },
    async work(how: 'settle' | 'discard', during?: () => Promise<void>): Promise<void> {
      const got = await client.get('jobs');
      if (typeof got === 'string') throw new Error(got);
      await during?.();
      client.settle(got, how);
      await shell.world.run(1_000);
    },
    replay: async (messages: KeptOrder = {}) =>
      finish(await scene.done(replays.start({ ...order, queue: 'jobs', to: undefined, messages }))),
    redrive: async () => finish(await scene.done(redrives.redrive({ ...order, queue: 'failed' }))),
    /** As RabbitMQ's web UI moves messages. */
    async shovel(): Promise<void> {
      const source = { 'src-uri': 'amqp://', 'src-queue': 'failed', 'src-delete-after': 'queue-length' };
      const value = { ...source, 'dest-uri': 'amqp://', 'dest-queue': 'jobs' };
      await scene.done(shovels.set({ vhost, name: 'move' }, value, ADMINISTRATOR));
      await shell.world.run(5_000);
    },
  };
}

const ID_HEADERS = [ID_HEADER, 'message-id'];

it.each(ID_HEADERS)(
  'keeps the id of a job that is done when a purge takes its replay, with ids in %s',
  async header => {
    const jobs = await jobQueue({ 'x-deduplication-header': text(header) });
    await jobs.publish('pay');
    await jobs.work('settle');
    await jobs.replay();
    await jobs.purge();
    await jobs.publish('pay');
    expect(await jobs.waiting()).toBe(0);
  },
);

it.each(ID_HEADERS)('lets the replay of a purged job take its id again, with ids in %s', async header => {
  const jobs = await jobQueue({ 'x-deduplication-header': text(header) });
  await jobs.publish('pay');
  await jobs.purge();
  await jobs.replay();
  await jobs.publish('pay');
  expect(await jobs.waiting()).toBe(1);
});

it('skips a job whose replay has waited for longer than the queue tracks ends', async () => {
  const jobs = await jobQueue({ 'x-track': text('1m') });
  await jobs.publish('pay');
  await jobs.purge();
  await jobs.replay();
  await jobs.wait(70_000);
  await jobs.replay();
  expect(await jobs.waiting()).toBe(1);
});

it.each<KeptOrder>([{}, { states: ['purged'] }])(
  'replays a job once whose first replay has failed and was redriven: %j',
  async messages => {
    const jobs = await jobQueue();
    await jobs.publish('pay');
    await jobs.purge();
    await jobs.replay();
    await jobs.work('discard');
    await jobs.redrive();
    await jobs.purge();
    await jobs.replay(messages);
    expect(await jobs.waiting()).toBe(1);
    await jobs.replay(messages);
    expect(await jobs.waiting()).toBe(1);
  },
);

it('skips the first message of a redriven job while its replay waits', async () => {
  const jobs = await jobQueue();
  await jobs.publish('pay');
  await jobs.work('discard');
  await jobs.redrive();
  await jobs.work('settle');
  const first = { offsets: [{ first: 0, end: 1 }] };
  await jobs.replay(first);
  await jobs.replay(first);
  expect(await jobs.waiting()).toBe(1);
});

const CELERY_TASK = { task: text('pay'), id: text('pay') };
const JOB_KINDS = [
  ['a job', {}],
  ['a Celery task', CELERY_TASK],
] as const;

it.each(JOB_KINDS)('loses no dead letter of %s that a shovel moves during its replay', async (_, headers) => {
  const jobs = await jobQueue();
  await jobs.publish('pay', headers);
  await jobs.work('discard');
  await jobs.replay();
  await jobs.shovel();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([2, 0]);
});

describe.each(['shovel', 'republish'] as const)('%s', sendBack => {
  it.each(JOB_KINDS)('drops the dead letter of %s whose replay is done', async (_, headers) => {
    const jobs = await jobQueue({ 'x-cache-ttl': int(10_000) });
    await jobs.publish('pay', headers);
    await jobs.work('discard');
    await jobs.replay();
    await jobs.work('settle');
    await jobs.wait(20_000);
    await jobs[sendBack](headers);
    expect([await jobs.waiting(), await jobs.failed()]).toEqual([0, 0]);
  });

  it('keeps a dead letter without a deduplication id, which may be another job', async () => {
    const jobs = await jobQueue({ 'x-deduplication-header': text('absent') });
    await jobs.publish('pay');
    await jobs.work('discard');
    await jobs.replay();
    await jobs.work('settle');
    await jobs[sendBack]();
    expect([await jobs.waiting(), await jobs.failed()]).toEqual([1, 0]);
  });
});

it('does not redrive a Celery task whose replay has published a retry before its acknowledgement', async () => {
  const jobs = await jobQueue();
  await jobs.publish('pay', CELERY_TASK);
  await jobs.work('discard');
  await jobs.replay();
  await jobs.work('settle', () => jobs.publish('pay#retry-1', CELERY_TASK));
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([1, 1]);
  await jobs.work('settle');
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([0, 1]);
});

it.each(JOB_KINDS)('replays %s again whose replay is done', async (_, headers) => {
  const jobs = await jobQueue();
  await jobs.publish('pay', headers);
  for (let round = 0; round < 2; round++) {
    await jobs.work('settle');
    await jobs.replay();
    expect(await jobs.waiting()).toBe(1);
  }
});

it('runs a Celery task once although it and its replay have both left a dead letter', async () => {
  const jobs = await jobQueue();
  await jobs.publish('pay', CELERY_TASK);
  await jobs.work('discard');
  await jobs.replay();
  await jobs.work('discard');
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([1, 1]);
  await jobs.work('settle');
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([0, 1]);
});

it.each(JOB_KINDS)('does not redrive %s whose replay waits or is done', async (_, headers) => {
  const jobs = await jobQueue();
  await jobs.publish('pay', headers);
  await jobs.work('discard');
  await jobs.replay();
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([1, 1]);
  await jobs.work('settle');
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([0, 1]);
});

it.each(['failed', 'was purged'])('redrives a job once whose replay %s', async end => {
  const jobs = await jobQueue();
  await jobs.publish('pay');
  await jobs.work('discard');
  await jobs.replay();
  await (end === 'failed' ? jobs.work('discard') : jobs.purge());
  await jobs.redrive();
  expect(await jobs.waiting()).toBe(1);
});

it('redrives a later job with the id of a replayed one', async () => {
  const jobs = await jobQueue({ 'x-cache-ttl': int(1_000) });
  await jobs.publish('pay');
  await jobs.work('settle');
  await jobs.replay();
  await jobs.work('settle');
  await jobs.publish('pay');
  await jobs.work('discard');
  await jobs.redrive();
  expect([await jobs.waiting(), await jobs.failed()]).toEqual([1, 0]);
});
