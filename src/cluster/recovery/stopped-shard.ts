import type { LogIndex } from '../../lib/ids.ts';
import { ShardMachine } from '../../queue/shard-machine.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { BodyReader, type BodySources } from '../shard/body-reader.ts';
import { readEntry, replayShard } from './damaged-shard.ts';
import { lastIdOf } from './last-entries.ts';

const CACHE = { cacheBytesMax: 4 * 1024 * 1024 };

/** A shard on the disk of a stopped node, after the last entry of its log. It gets no further entry, so no time passes in it. */
export interface StoppedShard {
  readonly machine: ShardMachine;
  /** Leaves out the bodies that cannot be read. */
  readonly bodies: BodyReader;
  readonly isServing: true;
  /** Entries of the log that cannot be read. */
  readonly lostEntries: number;
  /** The places of the bodies that `bodies` has left out so far, each with its number of messages. */
  readonly lostBodies: ReadonlyMap<string, number>;
}

const NO_BODIES: BodySources = {
  inMemory: () => undefined,
  bytesInJournal: () => 0,
  fromJournal: (entries, done) => done(entries.map(() => undefined)),
  piecesFromJournal: (pieces, done) => done(pieces.map(() => undefined)),
  fromStragglers: async pieces => pieces.map(() => undefined),
  isNeeded: () => false,
  lost: () => {},
};

/** Stands for a home of queues that the disk does not have. */
export const emptyShard = (): StoppedShard => ({
  machine: new ShardMachine(),
  bodies: new BodyReader(CACHE, NO_BODIES),
  isServing: true,
  lostEntries: 0,
  lostBodies: new Map(),
});

/** Undefined: the checkpoint of the shard is lost. */
export async function openStoppedShard(found: RecoveredGroup, store: NodeStore): Promise<StoppedShard | undefined> {
  const replayed = await replayShard(found, store);
  if (replayed === undefined) return undefined;
  const { group } = found;
  const replaced = new Map(replayed.entries.map(({ index, payload }) => [index, payload]));
  const runs = store.heldRecords(group, lastIdOf(found).index);
  // Unlike `readPayloads`, this does not wait for another node to repair a damaged entry.
  const payloadAt = async (index: LogIndex): Promise<Uint8Array | undefined> => {
    const run = runs.find(({ first, last }) => first <= index && index <= last);
    return run && (await readEntry({ group, index, term: run.term }, store))?.payload;
  };
  const lostBodies = new Map<string, number>();
  const bodies = new BodyReader(CACHE, {
    ...NO_BODIES,
    inMemory: entry => replaced.get(entry),
    bytesInJournal: entry => store.recordBytes(group, entry),
    fromJournal: (entries, done) => void Promise.all(entries.map(payloadAt)).then(done),
    fromStragglers: async pieces => {
      const read = await store.readStragglers(group, pieces);
      for (const [i, { entry, position }] of pieces.entries())
        if (read[i] === undefined) lostBodies.set(`${entry}/${position}`, replayed.machine.messagesIn(pieces[i]!));
      return read;
    },
  });
  return { machine: replayed.machine, bodies, isServing: true, lostEntries: replayed.lostEntries, lostBodies };
}
