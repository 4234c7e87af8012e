import type { GroupId, LogIndex } from '../../lib/ids.ts';
import type { Waits } from '../../lib/waits.ts';
import type { BodyPiece, StragglerRun } from '../../raft/bodies.ts';
import type { Page } from '../../raft/checkpoint.ts';
import type {
  CleaningCandidate,
  EntryName,
  EntryRange,
  MissingEntry,
  RecoveredGroup,
  SpaceWanted,
  SweepWanted,
} from '../../raft/log-store.ts';
import type { Entry, EntryId } from '../../raft/messages.ts';
import type { TermRun } from '../../raft/ready.ts';
import type { GroupJournal } from './group-journal.ts';

/** The last entry of a checkpoint that was read from the disk, or the reason why there is none. */
export type LoadedCheckpoint = EntryId | 'none' | 'damaged';

/** The original place of a moved message in its group's log. */
export interface StragglerId {
  readonly entry: LogIndex;
  readonly position: number;
}

export interface Straggler extends BodyPiece {
  readonly group: GroupId;
  readonly bytes: Uint8Array;
}

/** The functions of the store that keep the journal within its limit (R13). */
export interface CleaningStore {
  /**
   * Reads the payloads of entries, also below the log's base; undefined for those whose segments were cleaned.
   * With `isOptional`, also for unreadable ones, which neither wait for a repair nor stop the node.
   */
  readPayloads(
    group: GroupId,
    indexes: readonly LogIndex[],
    done: (payloads: (Uint8Array | undefined)[]) => void,
    options?: { readonly isOptional: boolean },
  ): void;
  /** The size of the payload in the entry's record; 0 without a record. */
  recordBytes(group: GroupId, index: LogIndex): number;
  /** Resolves when the messages are durable. */
  putStragglers(stragglers: readonly Straggler[]): Promise<void>;
  /** Returns undefined while the journal is well within its limit. */
  spaceWanted(): SpaceWanted | undefined;
  /** Called when all living messages were copied. The segment is removed when a checkpoint covers the end of its other messages. */
  cleaned(candidate: CleaningCandidate): void;
  /** Keeps a segment that cannot be read completely. */
  setAside(segment: number): void;
  /** Reads moved messages; undefined for missing and damaged ones. */
  readStragglers(
    group: GroupId,
    stragglers: readonly StragglerId[],
    options?: { readonly isOptional?: boolean; readonly skipsDamage?: boolean },
  ): Promise<(Uint8Array | undefined)[]>;
  /** Returns groups with many dead stragglers, the one with the most first. */
  sweepsWanted(): readonly SweepWanted[];
  /** Called when a sweep begins: messages that die from now on belong to the next one. Returns the entries to look in, ascending. */
  sweepBegins(wanted: SweepWanted): readonly EntryRange[];
  /** Leaves the entries from this one on to a later sweep. */
  sweepPostponed(group: GroupId, from: LogIndex): void;
  /** Returns stragglers of a group in ascending order, from this one on, at most `countMax`. */
  listStragglers(group: GroupId, from: StragglerId, countMax: number): Promise<readonly StragglerId[]>;
  /** Deletes stragglers, which must be dead in a durable checkpoint. */
  deleteStragglers(group: GroupId, stragglers: readonly StragglerId[]): Promise<void>;
  /** Frees the disk space of the deleted stragglers in a run. */
  compactStragglers(group: GroupId, run: StragglerRun): Promise<void>;
}

/** Segments that a snapshot transfer reads: none of them is removed before `release` (R17). */
export interface SnapshotPin {
  /** The dead bytes in these segments that are kept only for this pin. */
  deadBytes(): number;
  release(): void;
}

export type WrittenState = Pick<RecoveredGroup, 'hardState' | 'base' | 'damaged'>;

/** The functions of the store with which a replica fills another one, or is filled (R16, R17). */
export interface SnapshotStore {
  /** Returns the generation, which counts installed snapshots: pages and bodies of other generations do not belong to the replica. */
  generationOf(group: GroupId): number;
  /** Returns the highest generation that was ever attempted, as far as the journal still contains it. */
  lastGenerationOf(group: GroupId): number;
  /** Returns the group's state as it was last written; undefined if it has none. */
  writtenState(group: GroupId): WrittenState | undefined;
  /** The size of the group's living bodies, in the journal and among the stragglers. */
  liveBytesOf(group: GroupId): number;
  pin(group: GroupId): SnapshotPin;
  /** Whether the entry has a record, in the log or below its base. */
  hasRecord(group: GroupId, index: LogIndex): boolean;
  /** Returns the records at or below `through`. */
  heldRecords(group: GroupId, through: LogIndex): TermRun[];
  /** Reads records; undefined for missing and damaged ones. The caller releases the payloads: see `Arena`. */
  readRecords(group: GroupId, indexes: readonly LogIndex[]): Promise<(Entry | undefined)[]>;
  /**
   * Stores a record apart from those of the log, in ascending order within a generation. It is valid from a base of this generation on, and
   * replaces older records of its index. An empty payload means that only stragglers are left of the entry.
   */
  appendBody(group: GroupId, generation: number, entry: Entry, durable: () => void): void;
  abandonBodies(group: GroupId, generation: number): void;
  /** Resolves when the messages are durable. */
  putStragglers(stragglers: readonly Straggler[]): Promise<void>;
  /** Starts to count living bodies again from 0; `accounted` ends that. */
  resetLive(group: GroupId): void;
  /** Deletes the group's checkpoints of all other generations, or of all if it is undefined. Resolves when that is durable. */
  keepGeneration(group: GroupId, generation: number | undefined): Promise<void>;
  /** Stores whether a group has lost acknowledged data. A group that lost data since the start stays damaged. */
  setDamaged(group: GroupId, damaged: boolean): Promise<void>;
  /** Returns the entry after which the entries up to `last` take about `bytesMax` bytes at most; never below the log's base. */
  floorWithin(group: GroupId, last: LogIndex, bytesMax: number): LogIndex;
}

/** The functions of the store that restore damaged records from other replicas (R16). */
export interface MendingStore {
  /** Returns the entries of which only the names are left here. */
  missingEntries(): readonly MissingEntry[];
  /** Whether the disk fails to read an entry of the group. The replica then acknowledges nothing. */
  hasUnreadable(group: GroupId): boolean;
  /** Finds an entry by its name. `damaged`: only the name is left. */
  findEntry(name: EntryName, done: (found: Entry | 'damaged' | 'missing') => void): void;
  /** Called with an intact copy from another replica. */
  entryOffered(group: GroupId, entry: Entry): void;
}

/** The disk of this node, as the cluster layer uses it. Implemented in `src/storage`. */
export interface NodeStore extends SnapshotStore, CleaningStore, MendingStore {
  /** Reads pieces of payloads without checking them for damage; undefined for pieces whose segments were cleaned. */
  readPieces(group: GroupId, pieces: readonly BodyPiece[], done: (pieces: (Uint8Array | undefined)[]) => void): void;
  /** Whether a record of the group waits for its repair, or was damaged at the start. */
  hasDamagedRecords(group: GroupId): boolean;
  /** A random id, created at the first start (R9). */
  readonly directoryId: string;
  /** The formation that was saved when the cluster was formed; undefined in an empty directory. */
  readonly formation: Uint8Array | undefined;
  saveFormation(bytes: Uint8Array): Promise<void>;

  /** The recovery points to which a standby can return. */
  readonly recoveryPoints: {
    /** Returns all recovery points, ascending by time. */
    load(): Promise<readonly Uint8Array[]>;
    /** Adds recovery points and deletes others, named by their times. Resolves when that is durable. */
    change(
      added: readonly { readonly atMs: number; readonly bytes: Uint8Array }[],
      deleted: readonly number[],
    ): Promise<void>;
    /** Returns what the standby has decided about promotions. */
    loadDecision(): Promise<Uint8Array | 'none' | 'damaged'>;
    /** Resolves when the decision is durable. */
    saveDecision(bytes: Uint8Array): Promise<void>;
    /** Deletes all recovery points and the decision in one step. Resolves when that is durable. */
    clear(): Promise<void>;
  };

  /** The stamps of this node's starts and of other nodes (R38). */
  readonly stamps: {
    /** Returns undefined if there are none, or if they are damaged. */
    load(): Promise<Uint8Array | undefined>;
    save(bytes: Uint8Array, options: { readonly sync: boolean }): Promise<void>;
  };
  readonly termHistories: NodeStore['stamps'];
  /** The numbers of the journal's last batch at the start, and of its last synced one. */
  readonly recoveredBatch: number;
  readonly syncedBatch: number;
  /** The times of the journal's writes with their syncs, and the number of the one that is in progress. */
  readonly syncs: Waits;
  readonly unfinishedWork: number | undefined;

  readonly journal: GroupJournal;
  readonly recovered: ReadonlyMap<GroupId, RecoveredGroup>;
  /** Whether files of the journal were missing at the start. Most of them were not needed any more. */
  readonly lacksSegments: boolean;
  /** Whether a group may have lost all of its records, so that recovery did not find it. */
  readonly mayMissGroups: boolean;
  /** Called when the disk turns out to be an older copy. It is durable with the next write. */
  groupsMayBeMissing(): void;
  /** Called when every such group has a state again: from now on, a group without state is new. */
  noGroupIsMissing(): void;
  /** Writes everything that was appended since the last call, with one write and one sync. */
  flush(): void;

  /**
   * Reads the latest checkpoint, and passes each page to `take` at once, so that the pages are never in memory together. Each such page is
   * intact, and no key occurs twice. Only the result tells whether the pages are a whole checkpoint; if not, they must be discarded.
   */
  loadCheckpoint(group: GroupId, generation: number, take: (page: Page) => void): Promise<LoadedCheckpoint>;
  /** Begins a checkpoint of one cut. Its pages are added in pieces, and are durable together when `finish` resolves. */
  beginCheckpoint(group: GroupId, generation: number, at: EntryId): CheckpointWriter;

  /**
   * Called when data that the replica had acknowledged cannot be read. The store remembers that, and the node stops; after the restart, a
   * leader fills the replica (R16).
   */
  lost(group: GroupId, what: string): void;

  /** Whether the free space is below its limit, or the last write found no space: publishes must wait (R18). */
  readonly isShortOfSpace: boolean;
  /** Whether the free space is close to its limit: unneeded data should be deleted. */
  readonly isSpaceTight: boolean;
  /** Whether messages can be copied into bundles without making the store short of room. */
  readonly hasSpaceForCopies: boolean;
  /** The size of the journal without its live messages. */
  readonly deadBytes: number;
  close(): Promise<void>;
}

export interface CheckpointWriter {
  add(pages: readonly Page[]): Promise<void>;
  finish(): Promise<void>;
}
