import { create, toBinary } from '@bufbuild/protobuf';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import {
  ReadDeadLettersRequestSchema,
  ReadMessagesRequestSchema,
  StoreMessagesRequestSchema,
} from '../../gen/warren/v1/admin_pb.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { printable } from '../../lib/printable.ts';
import { WrongInput } from '../../node/config/text-input.ts';
import { readStoppedCluster, type StoppedCluster } from '../../node/store/stopped-cluster.ts';
import { readDeadLetters, readMessages } from '../../protocols/grpc/admin/backup-calls.ts';
import { writeBackup } from '../lib/backup-file.ts';
import type { MessageLocation } from '../lib/backup-passes.ts';
import { checkReplaceable, printSaved, type Source, saveAll } from '../lib/backup-records.ts';
import { complain, EXIT_OK, EXIT_PARTLY } from '../lib/command.ts';
import { withProgress } from '../lib/progress-line.ts';

/** The number of entries of the definitions in one record. */
const ENTRIES_TOGETHER = 100;

/** Writes a backup from the data directory of a stopped standby or node. */
export async function backUpDirectory(path: string, from: Parameters<typeof readStoppedCluster>[0]): Promise<number> {
  const { atMs, messages, gaps } = await withProgress(show =>
    writeBackup(path, async add => {
      show('reading the data directory');
      const done = await readStoppedCluster(from, async cluster => {
        await checkReplaceable(path, cluster.clusterId);
        const messages = await saveAll(sourceOf(cluster), add, show);
        return { atMs: cluster.atMs, messages, gaps: [...gapsIn(cluster)] };
      });
      if (!done.ok) throw new WrongInput(done.error);
      for (const { location, ...gap } of done.value.gaps)
        await add(
          'messages',
          toBinary(StoreMessagesRequestSchema, create(StoreMessagesRequestSchema, { ...location, gap })),
        );
      return done.value;
    }),
  );
  printSaved(path, messages, [
    atMs === undefined
      ? 'Each queue is as this node last stored it.'
      : `All queues are as they were at ${new Date(atMs).toISOString()}.`,
    ...gaps.filter(({ isVolatile }) => isVolatile).map(({ text }) => `The ${text}.`),
  ]);
  const losses = gaps.filter(({ isVolatile }) => !isVolatile);
  for (const { text } of losses) complain(text);
  return losses.length === 0 ? EXIT_OK : EXIT_PARTLY;
}

const nameOf = ({ vhost, name }: QueueRecord): string => printable(`queue '${name}' in vhost '${vhost}'`);

const queuesOf = ({ topology }: StoppedCluster): readonly QueueRecord[] =>
  topology.queues().filter(({ exclusiveOwner }) => exclusiveOwner === undefined);

const delayingExchangesOf = ({ topology }: StoppedCluster): MessageLocation[] =>
  topology
    .exchanges()
    .filter(({ vhost, name }) => topology.exchange(vhost, name)?.delays === true)
    .map(({ vhost, name }) => ({ vhost, exchange: name }));

const sourceOf = (cluster: StoppedCluster): Source => ({
  origin: {
    clusterId: cluster.clusterId,
    isOfDirectory: true,
    ...(cluster.atMs !== undefined && { stateAtMs: BigInt(Math.floor(cluster.atMs)) }),
  },
  locations: async () => [
    ...delayingExchangesOf(cluster),
    ...queuesOf(cluster).map(({ vhost, name }) => ({ vhost, queue: name })),
  ],
  *definitions() {
    const entries = [...cluster.definitions()];
    for (let at = 0; at < entries.length; at += ENTRIES_TOGETHER)
      yield { json: utf8Encode(entries.slice(at, at + ENTRIES_TOGETHER).join('')) };
  },
  read: request => readMessages(cluster, create(ReadMessagesRequestSchema, request)),
  deadLetters: request => readDeadLetters(cluster, create(ReadDeadLettersRequestSchema, request)),
});

interface Gap {
  /** Undefined: it may concern any queue. */
  readonly location?: MessageLocation;
  readonly text: string;
  readonly isVolatile?: true;
}

/** Everything that the backup lacks, or may lack. */
function* gapsIn(cluster: StoppedCluster): Generator<Gap> {
  const { absentShards, doubtfulLogs, lostEntries, lostBodies, wasCatchingUp } = cluster.damage;
  for (const queue of queuesOf(cluster)) {
    const [share, location] = [cluster.shareOf(queue), { vhost: queue.vhost, queue: queue.name }];
    if (share === 'none') yield { location, text: `the directory does not have the messages of ${nameOf(queue)}` };
    if (share === 'some') yield { location, text: `the directory has only some partitions of ${nameOf(queue)}` };
    if (share === 'volatile')
      yield { location, text: `${nameOf(queue)} is not durable: its messages were only in memory`, isVolatile: true };
  }
  for (const location of absentShards > 0 ? delayingExchangesOf(cluster) : []) {
    const text = `the directory may lack delayed messages of exchange '${location.exchange}' in vhost '${location.vhost}'`;
    yield { location, text: printable(text) };
  }
  if (wasCatchingUp)
    yield { text: 'the standby was catching up: its queues are from different times, and may be incomplete' };
  if (doubtfulLogs > 0)
    yield {
      text: `${doubtfulLogs} logs may lack their last entries: they are damaged, or the directory is an older copy`,
    };
  if (lostEntries + lostBodies > 0)
    yield {
      text: `${lostBodies} messages cannot be read, and ${lostEntries} log entries, each with messages or acknowledgements of one moment`,
    };
}
