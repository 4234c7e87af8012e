import { connect, PermanentError } from '../../../src/client/client.ts';
import { eventually } from '../waiting.ts';
import { open } from './stored-data.ts';
import { WITHOUT_JOB_TOOLS } from './stored-job-tools.ts';
import type { ServerCluster } from './warren-cluster.ts';

/** Releases whose directories have nothing of this file. */
export const WITHOUT_BATCHES: readonly string[] = [...WITHOUT_JOB_TOOLS, '8865f1ee', '8fb7baea'];

/** A result above 64 KiB is stored in pieces. */
export const LARGE_RESULT = 'a line of the page\n'.repeat(5_000);

/** Stores a batch whose final job waits: one part has a large result, one is on hold, and one has a small result. */
export async function storeBatch(cluster: ServerCluster): Promise<void> {
  const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { onError() {} });
  const reports = await client.jobs<string[], void>('reports');
  const pages = await client.jobs<string, string>('pages', { batches: true });
  reports.work((parts, job) => job.batch(pages, parts, { name: 'send', data: 'to the auditor' }));
  pages.work(part => {
    if (part === 'held') throw new PermanentError('no exchange rate');
    return part === 'large' ? LARGE_RESULT : part;
  });
  const report = await reports.publish(['large', 'held', 'small'], { id: 'report' });
  await report.result();
  await eventually('the end of the parts', async () => {
    const progress = await report.batch();
    return progress?.done === 2 && progress.failed === 1;
  });
  await client.stop({ timeoutMs: 10_000 });
}

/** Stores a job that has replaced another one with its key. */
export async function storeLastJob(cluster: ServerCluster): Promise<void> {
  const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`);
  const jobs = await client.jobs<string, string>('index');
  for (const data of ['older', 'newer']) await jobs.publish(data, { key: 'page', keepLast: true });
  await client.close();
}

/** Stores a message that has reached its delivery limit in a queue without a dead-letter exchange. */
export async function storeKeptMessage(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await channel.assertQueue('at-limit', { arguments: { 'x-delivery-limit': 0 } });
  channel.sendToQueue('at-limit', Buffer.from('kept'));
  await channel.waitForConfirms();
  channel.reject(await eventually('the message', () => channel.get('at-limit')));
  await channel.checkQueue('at-limit');
}
