import { create } from '@bufbuild/protobuf';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { ReadDeadLettersRequestSchema, ReadMessagesRequestSchema } from '../../gen/warren/v1/admin_pb.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { readStoppedCluster, type StoppedCluster } from '../../node/store/stopped-cluster.ts';
import { readDeadLetters, readMessages } from '../../protocols/grpc/released/backup-calls.ts';
import { writeBackup } from '../lib/backup-file.ts';
import { type Place, printSaved, type Source, saveAll } from '../lib/backup-records.ts';
import { complain, EXIT_OK, EXIT_PARTLY } from '../lib/command.ts';
import { withProgress } from '../lib/progress-line.ts';
import { printable } from '../lib/table.ts';

/** The number of entries of the definitions in one record. */
const ENTRIES_TOGETHER = 100;

/** Writes a backup from the data directory of a stopped standby or node. */
export async function backUpDirectory(path: string, from: Parameters<typeof readStoppedCluster>[0]): Promise<number> {
  const { cluster, messages } = await withProgress(show =>
    writeBackup(path, async add => {
      show('reading the data directory');
      const done = await readStoppedCluster(from, async cluster => ({
        cluster,
        messages: await saveAll(sourceOf(cluster), add, show),
      }));
      if (!done.ok) throw new WrongInput(done.error);
      return done.value;
    }),
  );
  const { atMs } = cluster;
  printSaved(path, messages, [
    atMs === undefined
      ? 'Each queue is as this node last stored it.'
      : `All queues are as they were at ${new Date(atMs).toISOString()}.`,
    ...queuesOf(cluster)
      .filter(queue => cluster.shareOf(queue) === 'volatile')
      .map(queue => `The ${nameOf(queue)} is not durable: its messages were only in memory.`),
  ]);
  const gaps = gapsIn(cluster);
  for (const gap of gaps) complain(gap);
  return gaps.length === 0 ? EXIT_OK : EXIT_PARTLY;
}

const nameOf = ({ vhost, name }: QueueRecord): string => printable(`queue '${name}' in vhost '${vhost}'`);

const queuesOf = ({ topology }: StoppedCluster): readonly QueueRecord[] =>
  topology.queues().filter(({ exclusiveOwner }) => exclusiveOwner === undefined);

const delayingExchangesOf = ({ topology }: StoppedCluster): Place[] =>
  topology
    .exchanges()
    .filter(({ vhost, name }) => topology.exchange(vhost, name)?.delays === true)
    .map(({ vhost, name }) => ({ vhost, exchange: name }));

const sourceOf = (cluster: StoppedCluster): Source => ({
  places: async () => [
    ...delayingExchangesOf(cluster),
    ...queuesOf(cluster).map(({ vhost, name }) => ({ vhost, queue: name })),
  ],
  *definitions() {
    const entries = [...cluster.definitions()];
    for (let at = 0; at < entries.length; at += ENTRIES_TOGETHER)
      yield { json: utf8Encode(entries.slice(at, at + ENTRIES_TOGETHER).join('')) };
  },
  read: request => readMessages(cluster, create(ReadMessagesRequestSchema, request)),
  deadLettersAndJobStates: () =>
    readDeadLetters(cluster, create(ReadDeadLettersRequestSchema, { withJobStates: true })),
});

/** Returns a sentence for everything durable that the backup lacks, or may lack. */
function gapsIn(cluster: StoppedCluster): string[] {
  const { absentShards, doubtfulLogs, lostEntries, lostBodies, wasCatchingUp } = cluster.damage;
  const gaps = queuesOf(cluster).flatMap(queue => {
    const share = cluster.shareOf(queue);
    if (share === 'none') return `the directory does not have the messages of ${nameOf(queue)}`;
    return share === 'some' ? `the directory has only some partitions of ${nameOf(queue)}` : [];
  });
  for (const { vhost, exchange } of absentShards > 0 ? delayingExchangesOf(cluster) : [])
    gaps.push(printable(`the directory may lack delayed messages of exchange '${exchange}' in vhost '${vhost}'`));
  if (wasCatchingUp)
    gaps.push('the standby was catching up: its queues are from different times, and may be incomplete');
  if (doubtfulLogs > 0)
    gaps.push(`${doubtfulLogs} logs may lack their last entries: they are damaged, or the directory is an older copy`);
  if (lostEntries + lostBodies > 0)
    gaps.push(
      `${lostBodies} messages cannot be read, and ${lostEntries} log entries, each with messages or acknowledgements of one moment`,
    );
  return gaps;
}
