import { Key } from '../../../src/protocols/stream/spec.ts';
import { RetryingWorker } from '../clients/retrying-worker.ts';
import { data, entry, StreamClient } from '../clients/stream-client.ts';
import { eventually } from '../waiting.ts';
import { open, WITHOUT_ADDITIONS } from './stored-data.ts';
import { streamPortOf, withStreamPort } from './stream-ports.ts';
import type { ServerCluster } from './warren-cluster.ts';

/** Releases whose directories have nothing of `storeReaders`. */
export const WITHOUT_READERS: readonly string[] = [
  ...WITHOUT_ADDITIONS,
  '160a5841',
  '0d7a8f7f',
  'cd36649d',
  '50b938d4',
];

/** Earlier releases refuse the setting of the port for streams. */
export const readersPortOf = (release: string) =>
  WITHOUT_READERS.includes(release) ? {} : { configuration: withStreamPort };

/** Stores the offset of a reader, the last id of a named publisher, and a job whose worker has published two retries. */
export async function storeReaders(cluster: ServerCluster): Promise<void> {
  const client = await StreamClient.open(streamPortOf(cluster.nodes[0]!));
  await client.create('ledger');
  await client.declare(0, 'ledger', 'till');
  client.publish(0, [entry(7, data('a')), entry(8, data('b'))]);
  await eventually('two confirms', () => client.confirmed.length === 2);
  client.store('ledger', 'auditor', 1);
  await client.query(Key.queryOffset, 'ledger', 'auditor');
  client.socket.destroy();

  const worker = new RetryingWorker((await open(cluster, 0)).channel);
  await worker.channel.assertQueue('tasks', { arguments: { 'x-track': '365D' } });
  await worker.publish('tasks', 'charge');
  for (let i = 0; i < 2; i++) await worker.retry(await worker.take('tasks'));
}
