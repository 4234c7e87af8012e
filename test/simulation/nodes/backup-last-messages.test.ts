import { expect, it } from 'vitest';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { encodeProperties } from '../../../src/message/properties.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import { askAt, bodiesIn } from './task-controllers.ts';

it.each(['before the backup', 'while the backup reads less urgent messages'])(
  'a backup restores the last change, which is more urgent than the one that a consumer has, and came %s',
  async when => {
    const cluster = await ShellCluster.formed();
    const client = await cluster.client('node-0');
    const settings = table({
      'x-queue-type': text('quorum'),
      'x-message-deduplication': { type: 'boolean', value: true },
      'x-deduplication-keep': text('last'),
    });
    for (const queue of ['changes', 'restored']) await client.declare(queue, { arguments: settings });
    const change = async (body: string, priority: number, customer = 'one'): Promise<void> => {
      const headers = table({ 'x-deduplication-header': text(customer) });
      const properties = encodeProperties({ headers, priority });
      client.publish('changes', body, '', { properties, headers: () => headers });
      await cluster.world.until('it is stored', () => client.unanswered === 0);
    };
    await change('first', 4);
    await client.consume('changes', 1, { window: 1 });
    await cluster.world.until('a consumer has it', () => client.received.length === 1);
    const isEarly = when === 'before the backup';
    // A page has at most 200 messages, so the second one begins below the priority of the last change.
    const others = isEarly ? [] : Array.from({ length: 200 }, (_, i) => `other ${i}`);
    if (isEarly) await change('last', 9);
    for (const other of others) await change(other, 5, other);
    const { clock } = cluster.node('node-0');
    const queries = { ask: askAt(cluster, 'node-0'), homes: () => [], shards: () => [] };
    const stored = new StoredMessages({ queries: queries as never, gateway: client.gateway, clock });
    const storer = stored.storer();
    const placeOf = (queue: string) => ({ vhost: DEFAULT_VHOST, queue, exchange: undefined });
    const pages = stored.read(placeOf('changes'));
    for (;;) {
      const page = await client.answer('a page', pages.next());
      if (page.done) break;
      const pieces = page.value.ok ? page.value.value : expect.fail(page.value.error.code);
      await client.answer('it is restored', storer.store(placeOf('restored'), pieces));
      if (!isEarly && pieces.length === 200) await change('last', 9);
    }
    expect(await bodiesIn(cluster, 'restored')).toEqual(['last', ...others]);
  },
);
