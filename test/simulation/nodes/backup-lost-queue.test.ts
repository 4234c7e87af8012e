import { expect, it } from 'vitest';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { type ShellClient, ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

function storedAt(cluster: ShellCluster, { gateway }: ShellClient): StoredMessages {
  const queries = { ask: askAt(cluster, 'node-0'), homes: () => [], shards: () => [] };
  const { clock } = cluster.node('node-0');
  return new StoredMessages({ queries: queries as never, gateway, clock });
}

it('a queue in the memory of a node that is killed during a backup counts as deleted', async () => {
  const cluster = await ShellCluster.formed();
  const [client, worker] = [await cluster.client('node-0'), await cluster.client('node-1')];
  const declared = await worker.declare('pidbox', { durable: false, arguments: table({ 'x-track': text('1h') }) });
  expect(declared.ok).toBe(true);
  await cluster.world.run(1_000);
  const stored = storedAt(cluster, client);
  const place = { vhost: DEFAULT_VHOST, queue: 'pidbox', exchange: undefined };

  cluster.kill('node-1', 'process');
  const pages = [stored.read(place).next(), stored.readIds(place).next(), stored.readJobStates().next()];

  const deleted = { value: { ok: false, error: { code: 'no-queue' } } };
  expect(await client.answer('the pages', Promise.all(pages))).toMatchObject([deleted, deleted, { done: true }]);
});

it('a large message ends as gone if its queue stops answering between two of its pieces', async () => {
  const cluster = await ShellCluster.formed();
  const client = await cluster.client('node-0');
  await client.declare('reports');
  client.publish('reports', 'x'.repeat(600 * 1024));
  await cluster.world.until('it is stored', () => client.unanswered === 0);
  const pages = storedAt(cluster, client).read({ vhost: DEFAULT_VHOST, queue: 'reports', exchange: undefined });
  const next = async () => (await cluster.world.answer('the page', pages.next())).value;
  expect(await next()).toMatchObject({ ok: true, value: [{ continues: true }] });

  for (const name of ['node-1', 'node-2']) cluster.kill(name, 'process');
  await cluster.world.run(5_000);

  expect(await next()).toMatchObject({ ok: true, value: [{ continues: false, gone: true }] });
  expect(await next()).toMatchObject({ ok: false });
});
