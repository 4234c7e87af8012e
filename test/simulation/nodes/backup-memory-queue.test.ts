import { expect, it } from 'vitest';
import { StoredMessages } from '../../../src/admin/messages/stored-messages.ts';
import { DEFAULT_VHOST } from '../../../src/broker/port/names.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { ShellCluster } from './shell-cluster.ts';
import { askAt } from './task-controllers.ts';

it('a queue in the memory of a node that is killed during a backup counts as deleted', async () => {
  const cluster = await ShellCluster.formed();
  const [client, worker] = [await cluster.client('node-0'), await cluster.client('node-1')];
  const declared = await worker.declare('pidbox', { durable: false, arguments: table({ 'x-track': text('1h') }) });
  expect(declared.ok).toBe(true);
  await cluster.world.run(1_000);
  const questions = { ask: askAt(cluster, 'node-0'), homes: () => [], shards: () => [] };
  const { clock } = cluster.node('node-0');
  const stored = new StoredMessages({ questions: questions as never, gateway: client.gateway, clock });
  const place = { vhost: DEFAULT_VHOST, queue: 'pidbox', exchange: undefined };

  cluster.kill('node-1', 'process');
  const pages = [stored.read(place).next(), stored.readIds(place).next(), stored.readJobStates().next()];

  const deleted = { value: { ok: false, error: { code: 'no-queue' } } };
  expect(await client.answer('the pages', Promise.all(pages))).toMatchObject([deleted, deleted, { done: true }]);
});
