import { expect, it } from 'vitest';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { DEFERRED_TIME } from '../../../src/message/delivery-time.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { int, table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

it('after a restore, a deferred message lets its group go on, and one that waits for a retry holds it up', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  const { clock } = cluster.node('node-0');
  const settings = table({
    'x-queue-type': text('quorum'),
    'x-group-header': text('of'),
    'x-message-ttl': int(6_000),
    'x-delayed-retry-type': text('all'),
    'x-delayed-retry-min': int(3_000),
  });
  for (const queue of ['jobs', 'restored']) await client.declare(queue, { arguments: settings });
  const publish = async (body: string, group: string, dueMs = 0): Promise<void> => {
    const headers = table({ of: text(group), [DEFERRED_TIME]: text(`${dueMs}`) });
    client.publish('jobs', body, '', { properties: encodeProperties({ headers }), headers: () => headers });
    await cluster.world.until('it is stored', () => client.unanswered === 0);
  };
  await publish('retry', 'one');
  await client.consume('jobs', 1, { window: 1 });
  await cluster.world.until('a consumer has it', () => client.received.length === 1);
  client.settle(client.received[0]!, 'return');
  await client.answer('it is cancelled', client.session.cancel(1));
  await publish('after the retry', 'one');
  // The TTL of the queue is over before this time.
  const dueMs = Math.ceil(clock.wallMs()) + 8_000;
  await publish('reminder', 'two', dueMs);
  await publish('payment', 'two');

  const stored = new StoredMessages({
    queries: { ask: askAt(cluster, 'node-0') } as never,
    gateway: client.gateway,
    clock,
  });
  const placeOf = (queue: string) => ({ vhost: DEFAULT_VHOST, queue, exchange: undefined });
  const { value: page } = await client.answer('a page', stored.read(placeOf('jobs')).next());
  await client.answer('it is restored', stored.storer().store(placeOf('restored'), page.value));

  const worker = await cluster.client('node-1');
  worker.onDelivery = received => worker.settle(received);
  await worker.consume('restored', 1);
  await cluster.world.until('all have come', () => worker.received.length === 4, 10_000);
  expect(worker.bodies).toEqual(['payment', 'retry', 'after the retry', 'reminder']);
  expect(clock.wallMs()).toBeGreaterThanOrEqual(dueMs);
});
