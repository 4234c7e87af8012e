import type { LogIndex, NodeId, Term } from '../lib/ids.ts';
import type { Entry, EntryId, HardState, Membership, RaftMessage, SnapshotMeta } from './messages.ts';

/**
 * The work for the driver, returned by `takeReady()`. The driver's contract:
 *
 * 1. Send `messages` at once, in order. They promise nothing about this replica's disk.
 * 2. Give `write` to the journal. Several writes may be unfinished, but those of a group complete in order. When one is durable, call
 *    `writeCompleted(write.number)`, then send `write.afterSync` (R6, etcd's MsgStorageAppend).
 * 3. Apply entries up to `commit` in order, and call `appliedTo(index)`. A leader may apply an entry before its own disk has it, because a
 *    majority of other replicas is enough for a commit.
 * 4. Serve `fetches` from the journal and answer each with `entriesFetched`.
 */
export interface Ready {
  readonly messages: readonly RaftMessage[];
  readonly write: Write | undefined;
  readonly commit: LogIndex;
  readonly role: SoftState;
  /** Confirmed reads: the machine may answer each when it has applied `index`. */
  readonly reads: readonly ReadState[];
  readonly fetches: readonly Fetch[];
  /** Peers that need a snapshot at or above this replica's first index. Answered with `snapshotStarted`. */
  readonly snapshotsWanted: readonly NodeId[];
  /** The snapshot that the leader has offered: the driver fetches it, and calls `snapshotInstalled` or `snapshotFailed`. */
  readonly install: SnapshotInstall | undefined;
  /** Payloads that are durable and applied, and that the log no longer uses: their memory can be reused. */
  readonly evicted: readonly Uint8Array[];
}

/** The part of a ready that must be durable. One sync can serve writes of many groups (R7). */
export interface Write {
  /** 1, 2, 3 ... since the replica's start. */
  readonly number: number;
  readonly hardState: HardState | undefined;
  /** The first entry replaces the journal's entries from its index on. */
  readonly entries: readonly Entry[];
  /**
   * Messages that promise that data is on this disk: votes, append responses, and requests of a candidate, which has voted for itself.
   * Sent when the write is durable. A write without entries and hard state waits for the earlier ones.
   */
  readonly afterSync: readonly RaftMessage[];
}

export interface SoftState {
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader';
  readonly term: Term;
  readonly leader: NodeId | undefined;
}

export interface ReadState {
  readonly context: number;
  readonly index: LogIndex;
}

/** The entries from `from` to `to`, at least one, at most `bytesMax` bytes, which a slow peer needs and only the journal has. */
export interface Fetch {
  readonly peer: NodeId;
  readonly from: LogIndex;
  readonly to: LogIndex;
  readonly bytesMax: number;
}

export interface SnapshotInstall {
  readonly from: NodeId;
  readonly snapshot: SnapshotMeta;
}

/** The state from the journal and the checkpoint with which a replica starts. */
export interface RecoveredState {
  readonly hardState: HardState;
  /** The last entry before the log, covered by a checkpoint; `{term: 0, index: 0}` for a new replica. */
  readonly base: EntryId;
  /** The membership at `base`; `configurations` has the later ones. */
  readonly membership: Membership;
  /** The ids of all entries after `base`, as runs of equal term. */
  readonly log: readonly TermRun[];
  /** Configuration entries after `base`, ascending. */
  readonly configurations: readonly { readonly index: LogIndex; readonly membership: Membership }[];
  readonly applied: LogIndex;
  /**
   * Acknowledged entries were lost (R16). The replica does not vote, campaign, acknowledge or serve until it has all entries up to the
   * commit index of a leader that was elected without it.
   */
  readonly damaged: boolean;
}

/** The entries from `first` to `last` have this term. */
export interface TermRun {
  readonly term: Term;
  readonly first: LogIndex;
  readonly last: LogIndex;
}

/** A proposal with an id is later applied at that id, or replaced by another entry. */
export type ProposeResult =
  { readonly proposed: true; readonly id: EntryId } | { readonly proposed: false; readonly leader: NodeId | undefined };
