import type { LogIndex, NodeId, Term } from '../lib/ids.ts';

/** `empty` is the first entry of a new leader (Raft 5.4.2, 8). */
export const EntryKind = { empty: 0, command: 1, configuration: 2 } as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

export interface EntryId {
  readonly term: Term;
  readonly index: LogIndex;
}

/** The payload is opaque to Raft, except for `configuration`, where it is an encoded `Membership`. */
export interface Entry extends EntryId {
  readonly kind: EntryKind;
  readonly payload: Uint8Array;
}

/** The state that must survive a restart (Raft 5.1, figure 2). The commit index only shortens recovery. */
export interface HardState {
  readonly term: Term;
  /** Undefined if this replica has not voted in this term. */
  readonly vote: NodeId | undefined;
  readonly commit: LogIndex;
}

/**
 * The members of a group (Raft 6, joint consensus). `outgoing` has the old voters while two majorities are needed, and is empty otherwise.
 * Learners receive the log and do not count in majorities. All lists ascend without repeats.
 */
export interface Membership {
  readonly voters: readonly NodeId[];
  readonly outgoing: readonly NodeId[];
  readonly learners: readonly NodeId[];
}

interface Envelope {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The sender's term, except in pre-votes, where it is the term of the campaign that would follow. */
  readonly term: Term;
}

export interface VoteRequest extends Envelope {
  readonly type: 'vote-request' | 'pre-vote-request';
  readonly last: EntryId;
  /** Set in a leadership transfer, or if the leader's process is known to be gone: followers answer despite recent contact (thesis 4.2.3). */
  readonly force: boolean;
}

export interface VoteResponse extends Envelope {
  readonly type: 'vote-response' | 'pre-vote-response';
  readonly granted: boolean;
}

/** `entries` follow `previous`. An empty list is a probe, or tells a new commit index. */
export interface AppendRequest extends Envelope {
  readonly type: 'append-request';
  readonly previous: EntryId;
  readonly entries: readonly Entry[];
  readonly commit: LogIndex;
}

/** Accepted: all entries up to `match` are durable at the sender. */
export interface AppendResponse extends Envelope {
  readonly type: 'append-response';
  readonly accepted: boolean;
  /** Accepted: the last index up to which the log equals the leader's. Rejected: the `previous.index` that did not match. */
  readonly match: LogIndex;
  /** Rejected: the sender's last entry at or below the conflict, where the leader tries next (Raft 5.3, last paragraph). */
  readonly hint: EntryId;
}

/** Says that the leader lives, and how far to commit. The transport combines the heartbeats of all groups (R8). */
export interface Heartbeat extends Envelope {
  readonly type: 'heartbeat';
  readonly commit: LogIndex;
  /** The latest round of reads that this heartbeat confirms; 0 if there is none. */
  readonly readRound: number;
}

export interface HeartbeatResponse extends Envelope {
  readonly type: 'heartbeat-response';
  readonly readRound: number;
  /** The peer's last index, by which the leader notices lost appends. */
  readonly lastIndex: LogIndex;
}

/** Offers a snapshot, because the leader's log no longer has the peer's next entries (R17). */
export interface SnapshotOffer extends Envelope {
  readonly type: 'snapshot-offer';
  readonly snapshot: SnapshotMeta;
}

/** Ends the transfer of a snapshot. The drivers transfer its chunks without the core. */
export interface SnapshotResponse extends Envelope {
  readonly type: 'snapshot-response';
  readonly installed: boolean;
  /** The peer's last index afterwards. */
  readonly match: LogIndex;
}

/** Asks the receiver to campaign at once (thesis 3.10). */
export interface TimeoutNow extends Envelope {
  readonly type: 'timeout-now';
}

export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | AppendRequest
  | AppendResponse
  | Heartbeat
  | HeartbeatResponse
  | SnapshotOffer
  | SnapshotResponse
  | TimeoutNow;

/** Identifies a snapshot by its last entry, and has the membership at that entry. */
export interface SnapshotMeta {
  readonly last: EntryId;
  readonly membership: Membership;
  /** The terms of the entries up to `last` (`term-history.ts`). Absent below version 72. */
  readonly history?: readonly { readonly term: Term; readonly first: LogIndex; readonly last: LogIndex }[];
}
