import { expect, it } from 'vitest';
import { text } from '../../harness/broker/metadata.ts';
import { MINUTE_MS, Scene } from './watched-scene.ts';

it('the metric of the oldest job ignores delays, failed jobs, streams, and queues whose jobs all run', async () => {
  const scene = await Scene.begin({ nodes: 1 });
  const { client, shell, watched } = scene;
  const minutesAfter = async (minutes: number): Promise<number> => {
    await shell.world.run(minutes * MINUTE_MS);
    const age = watched.management.workQueues.oldestJobAgeMs(watched.management.lists.ledWaitingQueues());
    return Math.round((await client.answer('the age', age)) / MINUTE_MS);
  };
  await scene.queue('jobs', { 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text('jobs.failed') });
  await scene.queue('jobs.failed');
  await scene.queue('events', { 'x-queue-type': text('stream') });
  await shell.world.until('it may publish', () => client.connection.mayPublish);
  for (const queue of ['jobs.failed', 'events']) await scene.publish(queue, 1);
  const dueMs = BigInt(Math.round(client.node.clock.wallMs()) + 2 * MINUTE_MS);
  await scene.publish('jobs', 1, { 'x-opt-delivery-time': { type: 'int64', value: dueMs } });
  expect([await minutesAfter(1), await minutesAfter(2)]).toEqual([0, 1]);
  await client.get('jobs');
  expect(await minutesAfter(0)).toBe(0);
});
