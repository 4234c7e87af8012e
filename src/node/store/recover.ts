import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { decodeFormation, isCopy } from '../../cluster/metadata/formation.ts';
import { type LastEntry, lastEntries, newestMs } from '../../cluster/recovery/last-entries.ts';
import { becomeSoleVoter, inspectSurvivor, type Survivor } from '../../cluster/recovery/sole-survivor.ts';
import { type Clock, SystemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Failure, failed, type Result, succeeded } from '../../lib/result.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { acceptMended, setAsideOf } from '../../storage/checkpoints/level-directory.ts';
import { isReadOnly } from '../../storage/checkpoints/level-view.ts';
import { DataDirectory, journalOf, levelOf } from '../../storage/files/data-directory.ts';
import { watchChanges } from '../../storage/files/directory-changes.ts';
import { checkReadable } from '../../storage/files/read-bytes.ts';
import { directoryFiles } from '../../storage/journal/disk-journal.ts';
import { parseFileName } from '../../storage/journal/journal-work.ts';
import type { Config } from '../config/config.ts';
import type { RootLogger } from '../log/logging.ts';
import { DiskStore, journalRefusal } from './disk-store.ts';
import { keepNewFilesPrivate } from './private-directory.ts';
import { type DirectoryUser, readStoredFormation } from './stored-formation.ts';
import { UnchangedStore } from './unchanged-store.ts';

/** The result of a recovery from one disk. */
export interface DiskRecovery {
  readonly node: string;
  readonly clusterId: string;
  /** The time of the newest entry in the logs of the shards; 0 if it is unknown. */
  readonly lastWriteMs: number;
  /** The ends of all logs on this disk. Another disk has more of a group if its last entry has a higher term, or the same term and a higher index. */
  readonly lastEntries: readonly LastEntry[];
  /** Nodes that were running when this node last heard of them. They may have stored more. */
  readonly othersRunning: readonly string[];
  /** The other standbys of the cluster. A failover to one of them may lose less. */
  readonly standbys: readonly string[];
  readonly shards: number;
  /** Shards that are marked as damaged, but can be read. Group 0 counts. */
  readonly doubtfulShards: number;
  /** Messages of these shards that cannot be read on this disk. */
  readonly lostMessages: number;
  /** The losses of each queue, in words. */
  readonly losses: readonly string[];
  /** Entries of their logs that cannot be read. Each contains messages or acknowledgements of one moment. */
  readonly lostEntries: number;
  /** Shards without data on this disk. Their queues will be empty. */
  readonly absentShards: number;
  readonly emptyQueues: readonly string[];
  /** Shards that are damaged on this disk, and stay damaged. */
  readonly damagedShards: number;
}

/** Work on the disk of a node that does not run. Returns a sentence if it is impossible. */
type DiskWork<Report> = (store: NodeStore, clock: Clock) => Promise<Result<Report, string>>;

export interface DiskMode {
  /** Whether the work may change the disk. */
  readonly isForReal: boolean;
  /** Whether the former cluster continues without this directory. */
  readonly asCopy?: boolean;
  /** See `openLevel`. */
  readonly mendsTables?: boolean;
}

type DiskConfig = DirectoryUser & Partial<Pick<Config, 'diskFreeBytesMin'>>;

/**
 * Opens the data directory for the work, and closes it. The lock of a running node is not visible through a read-only mount. So there, a result
 * or an error counts only if no file has changed meanwhile.
 */
export async function workOnDisk<Report extends object>(
  config: DiskConfig,
  mode: DiskMode,
  logger: Logger,
  work: DiskWork<Report>,
): Promise<Result<Report, string>> {
  const { dataDir } = config;
  const level = levelOf(dataDir);
  if (existsSync(setAsideOf(level)))
    logger.error(
      {},
      `${setAsideOf(level)} is not read, and may have data that is missing here: see "A damaged key-value store" in docs/operate/recovery.md`,
    );
  const hasChanged = watchChanges(isReadOnly(level) ? [journalOf(dataDir), level] : []);
  const done = openAndWork(config, mode, logger, work);
  await Promise.allSettled([done]);
  return hasChanged()
    ? failed(`the data directory ${dataDir} is in use: it has changed while it was read; stop the node first`)
    : done;
}

async function openAndWork<Report extends object>(
  config: DiskConfig,
  { isForReal, asCopy = false, mendsTables = false }: DiskMode,
  logger: Logger,
  work: DiskWork<Report>,
): Promise<Result<Report, string>> {
  const stored = readStoredFormation(config, { asCopy });
  if (!stored.ok) return stored;
  const refused = (why: string) => failed(`the data directory ${config.dataDir} ${why}`);
  if (stored.value.formation === undefined) return refused('belongs to no cluster');
  const clock = new SystemClock();
  let failure: Failure<string> | undefined;
  let diskFailed!: (reason: string) => void;
  // After a failure of the disk, the store answers nothing more.
  const hasFailed = new Promise<Failure<string>>(resolve => {
    diskFailed = error => {
      failure ??= { ok: false, error };
      resolve(failure);
    };
  });
  const deps = { clock, logger, failed: diskFailed };
  if (isForReal) keepNewFilesPrivate();
  const opening = isForReal
    ? DiskStore.open(
        {
          directory: config.dataDir,
          id: stored.value.directoryId,
          freeBytesMin: config.diskFreeBytesMin ?? 0,
          isOffline: true,
          mendsTables,
        },
        deps,
      )
    : UnchangedStore.open({ path: config.dataDir, id: stored.value.directoryId, mendsTables }, deps);
  const opened = await Promise.race([opening, hasFailed]);
  if (!opened.ok) return opened;
  const store = opened.value;
  const result = await Promise.race([work(store, clock), hasFailed]).finally(() => store.close());
  if (failure !== undefined) return failure;
  const isDone = isForReal && asCopy && result.ok;
  // A copy has no links, so it cannot meet the cluster that has superseded it.
  if (isDone && isCopy(decodeFormation(store.formation!))) DataDirectory.at(config.dataDir).reinstate();
  return result.ok ? result : refused(`cannot be used: ${result.error}`);
}

/**
 * Restores the cluster from this node's disk alone, or only returns what would be lost, without a change to the disk. The node must not be
 * running.
 */
export async function recoverCluster(
  config: Config,
  mode: DiskMode,
  logger: RootLogger,
): Promise<Result<DiskRecovery, string>> {
  const done = await workOnDisk(config, { ...mode, mendsTables: true }, logger, async (store, clock) => {
    const survivor = await inspectSurvivor(store, store.recovered, { checksAll: true });
    if (!survivor.ok) return failed(`${survivor.error}; use the data directory of another node`);
    const ends = await lastEntries(store);
    if (mode.isForReal) {
      await becomeSoleVoter(newCluster(ends, clock), survivor.value, store, mode);
      acceptMended(levelOf(config.dataDir));
    }
    return succeeded({ node: config.nodeName, ...described(survivor.value, ends) });
  });
  if (!done.ok) return done;
  return (mode.isForReal ? undefined : unreadableSegment(config.dataDir)) ?? done;
}

/** A recovery reads few of the messages. An operator must know that the disk cannot read the others before choosing it. */
function unreadableSegment(path: string): Failure<string> | undefined {
  try {
    const journal = journalOf(path);
    for (const { name } of directoryFiles(journal).list()) {
      if (parseFileName(name)?.isSpare === false) checkReadable(join(journal, name));
    }
    return undefined;
  } catch (error) {
    return journalRefusal(path, error as Error);
  }
}

export const newClusterId = (): string => randomBytes(8).toString('hex');

/** Returns the id of the cluster that continues, and the time of the recovery. */
const newCluster = (ends: readonly LastEntry[], clock: Pick<Clock, 'wallMs'>) => ({
  clusterId: newClusterId(),
  atMs: clock.wallMs(),
  newestMs: newestMs(ends),
});

function described(
  { self, formation, metadata, doubtful, rests, absent, damaged }: Survivor,
  ends: readonly LastEntry[],
): Omit<DiskRecovery, 'node'> {
  const emptyQueues = metadata.topology
    .queues()
    .filter(({ home }) => home.kind === 'shard' && absent.includes(home.group))
    .map(({ vhost, name }) => `${name} in ${vhost}`);
  const losses = [...rests.values()].flatMap(rest => rest.losses);
  const { members, shards } = metadata;
  const isRunning = ({ id }: { readonly id: typeof self }) =>
    id !== self && members.currentIncarnation(id) !== undefined;
  return {
    clusterId: formation.clusterId,
    lastWriteMs: newestMs(ends),
    lastEntries: ends.filter(({ group }) => !absent.includes(group)),
    othersRunning: members
      .list()
      .filter(isRunning)
      .map(({ name }) => name),
    standbys: members.standbys().flatMap(id => (id === self ? [] : members.get(id)!.name)),
    shards: shards.count,
    doubtfulShards: doubtful.length,
    lostMessages: losses.reduce((sum, { count }) => sum + count, 0),
    losses: losses.map(({ queue, kind, count }) => {
      const record = metadata.topology.queueById(queue);
      return `${count} ${kind} of ${record === undefined ? 'an internal or deleted queue' : `${record.name} in ${record.vhost}`}`;
    }),
    lostEntries: [...rests.values()].reduce((sum, rest) => sum + rest.lostEntries, 0),
    absentShards: absent.length,
    damagedShards: damaged.length,
    emptyQueues,
  };
}
