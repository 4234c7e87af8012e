import { at } from '../../../src/http-api/paths.ts';
import { open, warren } from './stored-data.ts';
import { WITHOUT_LEASES } from './stored-job-queues.ts';
import type { ServerCluster } from './warren-cluster.ts';

/** Releases whose directories have neither a restored stream nor a revocation that keeps dead letters. */
export const WITHOUT_RESTORES: readonly string[] = [...WITHOUT_LEASES, '28557f02', '3b74e6e0'];

const STREAM = { arguments: { 'x-queue-type': 'stream', 'x-max-age': '365D' } };
export const RESTORED = 'an entry of the backup';

/** Stores a stream that `backup` then has, and restores it into another stream. */
export async function storeRestoredStream(cluster: ServerCluster, backup: string): Promise<void> {
  const { channel } = await open(cluster, 0);
  for (const name of ['backed-up-stream', 'restored-stream']) await channel.assertQueue(name, STREAM);
  channel.sendToQueue('backed-up-stream', Buffer.from(RESTORED));
  await channel.waitForConfirms();
  await warren(cluster, 'backup', backup);
  await warren(cluster, 'restore', backup, '--queue', 'backed-up-stream', '--to', 'restored-stream');
}

/** Stores a running job that is revoked as Celery does it with another result backend. */
export async function storeRevokedJob(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await channel.assertQueue('revoked-tasks', { arguments: { 'x-track': '365D' } });
  channel.sendToQueue('revoked-tasks', Buffer.from('x'), { messageId: 'revoked' });
  await channel.waitForConfirms();
  await channel.get('revoked-tasks');
  const path =
    `${at('warren/messages/:vhost/:id', '/', 'revoked')}?queue=revoked-tasks&revoke=true&keep_dead_letters=true` as const;
  await cluster.ask(client => client.api('DELETE', path));
}
