import { connect, PermanentError } from '../../../src/client/client.ts';
import { eventually } from '../waiting.ts';
import { open } from './stored-data.ts';
import { WITHOUT_READERS } from './stored-readers.ts';
import type { ServerCluster } from './warren-cluster.ts';

/** Releases whose directories have neither a job queue nor bundles. */
export const WITHOUT_JOB_QUEUES: readonly string[] = [...WITHOUT_READERS, '91e651fe', '2de87e2a'];

/** Releases whose directories have no job with a lease. */
export const WITHOUT_LEASES: readonly string[] = [...WITHOUT_JOB_QUEUES, '77a40392', '24e46e94'];

/** The recorded build bundles a stream or history with this many messages. */
export const BUNDLED = Array.from({ length: 1_500 }, (_, i) => `event ${i}`);

/** Stores a job queue with a job that is done, one that has failed, one that is cancelled, and one that waits. */
export async function storeJobQueue(cluster: ServerCluster): Promise<void> {
  const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { onError() {} });
  const jobs = await client.jobs<string, number>('receipts', { attempts: 3 });
  const worker = jobs.work(data => (data === 'done' ? 42 : Promise.reject(new PermanentError('no address'))));
  for (const id of ['failed', 'done']) await jobs.publish(id, { id });
  await jobs.job('done').result();
  await eventually('the dead letter', async () => (await client.existingQueue('receipts.failed').count()).messages > 0);
  await worker.stop({ timeoutMs: 10_000 });
  for (const id of ['cancelled', 'waiting']) await jobs.publish(id, { id });
  await jobs.job('cancelled').cancel();
  await client.close();
}

/** Stores a job whose result was dropped, and one that is running after its first step. Returns a function that stops their worker. */
export async function storeRunningJob(cluster: ServerCluster): Promise<() => Promise<unknown>> {
  const client = await connect(`127.0.0.1:${cluster.nodes[0]!.grpc}`, { onError() {} });
  const jobs = await client.jobs<string, unknown>('debits', { attempts: 1 });
  let isRunning = false;
  jobs.work(async (data, { step }) => {
    if (data === 'large') return new Map([['JSON', 'cannot hold this']]);
    await step('debit', () => 'by the first worker');
    isRunning = true;
    return new Promise(() => {});
  });
  for (const id of ['large', 'running']) await jobs.publish(id, { id });
  await eventually('the step', () => isRunning);
  return () => client.stop({ timeoutMs: 0 });
}

/** Stores a stream and a history. `test/unit/storage/stored-pages.test.ts` checks that both have got bundles. */
export async function storeBundles(cluster: ServerCluster): Promise<void> {
  const { channel } = await open(cluster, 0);
  await channel.assertQueue('bundled-stream', { arguments: { 'x-queue-type': 'stream' } });
  await channel.assertQueue('bundled-history', { arguments: { 'x-history-max-age': '365D' } });
  for (const queue of ['bundled-stream', 'bundled-history'])
    for (const body of BUNDLED) channel.sendToQueue(queue, Buffer.from(body));
  await channel.waitForConfirms();
  await channel.purgeQueue('bundled-history');
}
