import { expect, it } from 'vitest';
import { StoredIdentity } from '../../../src/broker/access/stored-users.ts';
import type { Publish } from '../../../src/broker/port/broker.ts';
import { DEFAULT_VHOST as vhost } from '../../../src/broker/port/names.ts';
import { derivedUuid } from '../../../src/lib/digest.ts';
import type { FieldValue } from '../../../src/message/field-table.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { endOfTask } from './task-controllers.ts';
import { Scene } from './watched-scene.ts';

/** An operator takes a job out of its queue, and it arrives again. */

async function jobQueues() {
  const scene = await Scene.begin();
  const { client, shell } = scene;
  const { messages, redrives } = scene.watched.management;
  const access = scene.watched.management.accessOf(new StoredIdentity('guest', client.gateway.access), vhost);
  for (const name of ['jobs', 'parked']) {
    await scene.queue(name, {
      'x-track': text('1D'),
      'x-message-deduplication': { type: 'boolean', value: true },
      'x-cache-ttl': int(86_400_000),
    });
  }
  return {
    waiting: () => client.count('jobs'),
    async publish(
      messageId: string,
      fields: Record<string, FieldValue>,
      more: Partial<Publish> = {},
      queue = 'jobs',
    ): Promise<void> {
      const headers = table(fields);
      const properties = encodeProperties({ messageId, headers });
      await shell.world.until('it may publish', () => client.connection.mayPublish);
      client.publish(queue, messageId, '', { headers: () => headers, properties, ...more });
      await shell.world.run(1_000);
    },
    cancel: (id: string) => scene.done(messages.cancel(access, { vhost, queue: 'jobs', id })),
    async move(queue: string, to: string): Promise<void> {
      const task = await scene.done(redrives.move({ vhost, user: 'guest', rate: undefined, queue, to }));
      await shell.world.until('the task ends', () => endOfTask(shell, task) !== undefined);
    },
  };
}

const step = (submission: number) => ({ task: text('pay'), id: text('pay'), warren_submission: int(submission) });

it('keeps a step cancelled that the step before publishes again, and runs that of a new submission', async () => {
  const jobs = await jobQueues();
  await jobs.publish('pay', step(1));
  await jobs.cancel('pay');
  await jobs.publish('pay', step(1));
  expect(await jobs.waiting()).toBe(0);
  await jobs.publish('pay', step(2));
  expect(await jobs.waiting()).toBe(1);
});

it('runs a step whose id was cancelled before it arrived', async () => {
  const jobs = await jobQueues();
  await jobs.cancel('pay');
  await jobs.publish('pay', step(1));
  expect(await jobs.waiting()).toBe(1);
});

it.each([false, true])('moves a keepLast job back (replaced in the other queue: %s)', async isReplaced => {
  const last = (data: string) => ({ isKeyed: true, keepsLast: true, ownId: derivedUuid(data) });
  const jobs = await jobQueues();
  await jobs.publish('page', {}, last('old'));
  await jobs.move('jobs', 'parked');
  if (isReplaced) await jobs.publish('page', {}, last('new'), 'parked');
  expect(await jobs.waiting()).toBe(0);
  await jobs.move('parked', 'jobs');
  expect(await jobs.waiting()).toBe(1);
});
