import { assert, asserted } from '../lib/assert.ts';
import type { LogIndex, NodeId, Term } from '../lib/ids.ts';
import type { Random } from '../lib/random.ts';
import { reached } from '../lib/reached.ts';
import { epochOf, firstTermOf } from './epochs.ts';
import { decodeMembership, MembershipHistory } from './membership.ts';
import { type Entry, EntryKind, type RaftMessage, type SnapshotMeta } from './messages.ts';
import type { Progress } from './progress.ts';
import { type LogOptions, RaftLog } from './raft-log.ts';
import type { Fetch, ReadState, RecoveredState, SnapshotInstall, SoftState } from './ready.ts';

export type Role = SoftState['role'];

/** Times are in ticks of the driver, sizes in bytes of payload unless a field says otherwise. */
export interface RaftOptions extends LogOptions {
  readonly id: NodeId;
  /** A follower campaigns when its leader is silent for a random time between this and twice this. */
  readonly electionTimeoutTicks: number;
  readonly heartbeatTicks: number;
  /** The maximum number of unanswered appends to one peer. */
  readonly inflightEntriesMax: number;
  readonly inflightBytesMax: number;
  /** The maximum size of an append, including the heads of its entries. A larger entry is sent alone. */
  readonly appendBytesMax: number;
  /**
   * Saves messages: new commit indexes, and a busy group's entries for spare peers, are sent with the next append, heartbeat or
   * tick. Absent: they are sent at once.
   */
  readonly commitsRide?: boolean;
  /** A group is busy after a tick with this number of entries. Absent: never. */
  readonly busyEntries?: number;
  /** Selects the follower that campaigns first when the leader is gone, so that one node does not take over all groups. */
  readonly turn?: number;
  /** Whether this replica campaigns soon after its start, instead of after an election timeout. */
  readonly electsSoon?: boolean;
  /** The replica that should lead, and campaigns first. Absent: `turn` selects one. */
  readonly preferredLeader?: NodeId | undefined;
}

/** A round of heartbeats that confirms the leadership for the reads that wait for it (Raft 8, thesis 6.4). */
export interface PendingRead {
  readonly context: number;
  readonly round: number;
  /** The commit index when the read arrived; undefined while no entry of this term is committed. */
  readonly index: LogIndex | undefined;
}

/** The state that exists only while this replica leads. */
export interface Leadership {
  /** All other members, ascending by id. */
  peers: Map<NodeId, Progress>;
  /** The entry that was appended after the election, the first of this term. */
  readonly firstIndex: LogIndex;
  heartbeatElapsed: number;
  heartbeatDue: boolean;
  readRound: number;
  reads: PendingRead[];
  transfer: { readonly to: NodeId; elapsed: number; asked: boolean } | undefined;
  /** Payload bytes appended in this leadership. */
  appendedBytes: number;
  /** Spare peers get new entries, too: see `replication.ts`. */
  sparesDue: boolean;
  /** The last index at the latest tick, and the number of entries since the tick before. */
  lastAtTick: LogIndex;
  entriesInTick: number;
}

/** A write that the driver has taken and not yet reported as completed. */
interface PendingWrite {
  readonly number: number;
  /** When the write completes, the journal equals the log up to this index; truncation lowers it. */
  last: LogIndex;
  readonly term: Term;
  readonly vote: NodeId | undefined;
  /** `Core.ticks` when the driver took the write. */
  readonly takenAt: number;
  /** On a leader: the ticks that the other voters have needed to commit its entries. */
  commitTicks: number | undefined;
}

/** The state of one replica, and the rules of every role. `Raft` is its interface; the files of the roles change it. */
export class Core {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly random: Random;
  readonly log: RaftLog;
  readonly memberships: MembershipHistory;

  #term: Term;
  #vote: NodeId | undefined;
  #role: Role = 'follower';
  leader: NodeId | undefined;
  leadership: Leadership | undefined;

  /** Ticks since the start. */
  ticks = 0;
  electionElapsed = 0;
  electionTimeout: number;
  /** Ticks until the campaign that follows a hint that the leader is gone; undefined without such a hint. */
  campaignIn: number | undefined;
  /** Answers to a candidate's requests for votes in its term. */
  readonly votes = new Map<NodeId, boolean>();
  /** Answers to the requests for pre-votes for the next term; undefined if there are no such requests. */
  preVotes: Map<NodeId, boolean> | undefined;
  /** The latest election that this replica knows of, and the tick at which it learned of it; undefined when it hears a leader. */
  election: { readonly term: Term; readonly knownAt: number } | undefined;
  /**
   * A candidate with a shorter log has asked for this replica's vote, and no leader was heard since. This replica may be a learner only
   * in its own log, while the candidate's has the change that makes it a voter. Then the candidate may need this vote, and the group
   * this log.
   */
  isLogNeeded = false;
  /** The number of quick campaigns that are left, because the leader's process is known to be gone. */
  hintedAttempts = 0;

  /** The term at recovery of a replica that lost acknowledged entries; undefined once it is whole (R16). */
  damagedTerm: Term | undefined;
  /** True until a damaged replica hears its first leader; see `mayCountLost` in `follower.ts`. */
  mustRaiseTerm: boolean;
  /** A damaged replica is whole when its journal has all entries up to this index. */
  healedAt: LogIndex | undefined;
  installing: SnapshotInstall | undefined;
  /** The index of a committed entry for which a leader has another one; see `follower.ts`. */
  contradictedAt: LogIndex | undefined;
  /** The number of terms that the next election skips; see `silenceEnded` in `candidate.ts`. */
  skippedTerms = 0;

  /** The first term of the latest epoch that this replica knows of (`epochs.ts`). With a lower term, it is fenced. */
  firstTerm: Term;
  /** Whether a leader of a later epoch has asked for this replica, whose data belongs to an earlier one. */
  isSuperseded = false;

  hardStateChanged = false;
  commitWritten: LogIndex;
  pendingWrites: PendingWrite[] = [];
  /** The latest write that has completed, and the ticks that it took. */
  lastWrite: Pick<PendingWrite, 'term' | 'vote'> & { readonly ticks: number };
  messages: RaftMessage[] = [];
  afterSync: RaftMessage[] = [];
  reads: ReadState[] = [];
  fetches: Fetch[] = [];
  snapshotsWanted: NodeId[] = [];
  installDue = false;

  constructor(options: RaftOptions, recovered: RecoveredState, random: Random) {
    assert(options.electionTimeoutTicks > options.heartbeatTicks, 'a heartbeat fits into the election timeout');
    const { hardState, base } = recovered;
    this.id = options.id;
    this.options = options;
    this.random = random;
    this.log = new RaftLog(base, recovered.log, hardState.commit, recovered.applied, options);
    this.memberships = new MembershipHistory(base.index, recovered.membership, recovered.configurations);
    this.#term = hardState.term;
    this.#vote = hardState.vote;
    assert(this.#term >= this.log.lastTerm, () => `term ${this.#term} below the log's term ${this.log.lastTerm}`);
    this.firstTerm = firstTermOf(epochOf(hardState.term));
    this.commitWritten = hardState.commit;
    this.lastWrite = { term: hardState.term, vote: hardState.vote, ticks: 0 };
    this.damagedTerm = recovered.damaged ? hardState.term : undefined;
    this.mustRaiseTerm = recovered.damaged;
    this.electionTimeout = this.#drawElectionTimeout();
  }

  get term(): Term {
    return this.#term;
  }

  get vote(): NodeId | undefined {
    return this.#vote;
  }

  get role(): Role {
    return this.#role;
  }

  get damaged(): boolean {
    return this.damagedTerm !== undefined;
  }

  /**
   * Whether this replica may become leader: it has all that it acknowledged, and it is a voter or others need its log. A voter that is
   * being removed campaigns until its removal is committed, because it may be the only one that has the entry (thesis 4.2.2).
   */
  get promotable(): boolean {
    if (this.contradictedAt !== undefined) return false;
    if (this.damaged || this.#term < this.firstTerm) return false;
    const mayHelp = this.isLogNeeded && this.options.isStandby !== true;
    return this.hasVote || (mayHelp && this.memberships.current.learners.includes(this.id));
  }

  /** Whether this replica is a voter at the last known commit index, or in a later change. */
  get hasVote(): boolean {
    return this.memberships.isVoterFrom(this.log.commit, this.id);
  }

  /** Whether this replica leads, or heard from its leader within the shortest election timeout (thesis 4.2.3). */
  get leaderIsAlive(): boolean {
    if (this.#role === 'leader') return true;
    return this.leader !== undefined && this.electionElapsed < this.options.electionTimeoutTicks;
  }

  /** The ticks that a write takes at present; 0 if that is at most the time between two heartbeats. */
  get slowWriteTicks(): number {
    const ticks = Math.max(this.lastWrite.ticks, this.ticks - (this.pendingWrites[0]?.takenAt ?? this.ticks));
    return ticks > this.options.heartbeatTicks ? ticks : 0;
  }

  /** Whether this replica's vote in its term waits for a slow disk. */
  get isVoteLate(): boolean {
    const { term, vote } = this.lastWrite;
    return this.#vote !== undefined && (term !== this.#term || vote !== this.#vote) && this.slowWriteTicks > 0;
  }

  /** Notes that some replica campaigns for this term. Each term counts once, so a campaigner that never wins delays no other one for long. */
  noteElection(term: Term): void {
    if (term > (this.election?.term ?? 0)) this.election = { term, knownAt: this.ticks };
  }

  /** Sends a message at once. It must promise nothing about this replica's disk. */
  send(message: RaftMessage): void {
    this.messages.push(message);
  }

  /** Sends a message when the next write and all earlier ones are durable. */
  sendWhenDurable(message: RaftMessage): void {
    this.afterSync.push(message);
  }

  /** Follows after a higher term, a leader of this term, a lost campaign, or the loss of a quorum (Raft 5.1, 5.2). */
  becomeFollower(term: Term, leader: NodeId | undefined): void {
    assert(term >= this.#term, () => `term ${term} after ${this.#term}`);
    if (term > this.#term) {
      this.#term = term;
      this.#vote = undefined;
      this.hardStateChanged = true;
      this.noteElection(term);
    }
    this.#enter('follower', leader);
  }

  /** Asks for votes without a new term (thesis 9.6, PreVote). A candidate stays one, because the votes of slow disks may still come. */
  becomePreCandidate(): void {
    assert(this.#role !== 'leader', 'a leader does not campaign');
    if (this.#role === 'candidate') this.#restartTimers();
    else this.#enter('pre-candidate', undefined);
    this.preVotes = new Map();
  }

  /**
   * Increments the term and votes for itself (Raft 5.2). The vote counts when it is durable. The transfer of a snapshot ends, because a
   * candidate's log must not change after its request for votes.
   */
  becomeCandidate(): void {
    assert(this.#role !== 'leader', 'a leader does not campaign');
    assert(
      this.promotable,
      'a replica campaigns that is damaged, or that has neither a vote nor a log that others need',
    );
    this.abandonInstallation();
    this.#term += 1 + this.skippedTerms;
    this.skippedTerms = 0;
    this.#vote = this.id;
    this.hardStateChanged = true;
    this.noteElection(this.#term);
    this.#enter('candidate', undefined);
  }

  /** Ends the transfer of a snapshot. */
  abandonInstallation(): void {
    this.installing = undefined;
    this.installDue = false;
  }

  /** The state of the leader, for the rules that only a leader runs. */
  get leading(): Leadership {
    return asserted(this.leadership, 'only a leader runs the rules of a leader');
  }

  /** Won the election (Raft 5.2). The caller appends the term's first entry. */
  becomeLeader(leadership: Leadership): void {
    assert(this.#role === 'candidate', () => `a ${this.#role} became leader`);
    assert(this.#vote === this.id, 'a leader voted for itself');
    this.#enter('leader', this.id);
    this.hintedAttempts = 0;
    this.election = undefined;
    this.leadership = leadership;
  }

  /** Ends the damage when the journal has all entries up to `healedAt`; see `accept` in `follower.ts`. */
  maybeHeal(): void {
    if (this.healedAt === undefined || this.healedAt > this.log.durable) return;
    reached('raft.damaged-healed');
    this.damagedTerm = undefined;
    this.healedAt = undefined;
  }

  giveVote(to: NodeId): void {
    assert(this.#vote === undefined || this.#vote === to, () => `second vote in term ${this.#term}`);
    assert(!this.damaged, 'a damaged replica does not vote');
    if (this.#vote !== to) this.hardStateChanged = true;
    this.#vote = to;
    this.electionElapsed = 0;
    this.campaignIn = undefined;
  }

  /** Appends entries. A configuration takes effect when it is appended (Raft 6). */
  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    for (const entry of entries) {
      if (entry.kind !== EntryKind.configuration) continue;
      const membership = decodeMembership(entry.payload);
      assert(membership !== undefined, () => `configuration ${entry.index} is unreadable`);
      this.memberships.append(entry.index, membership);
    }
  }

  /** Only followers do this: a leader never overwrites its own log (Raft figure 3, leader append-only). */
  truncateFrom(index: LogIndex): void {
    assert(this.#role === 'follower', () => `a ${this.#role} truncated its log`);
    reached('raft.conflict-truncated');
    this.log.truncateFrom(index);
    this.memberships.truncateFrom(index);
    this.#limitPendingWrites(index - 1);
  }

  /** Called when the driver has switched to the snapshot's state. */
  restore({ last, membership, history }: SnapshotMeta): void {
    const kept = this.log.restore(last, history);
    if (!kept) {
      reached('raft.log-replaced-by-snapshot');
      this.memberships.truncateFrom(last.index + 1);
      this.#limitPendingWrites(0);
    }
    this.memberships.restore(last.index, membership);
  }

  #limitPendingWrites(last: LogIndex): void {
    for (const write of this.pendingWrites) if (write.last > last) write.last = last;
  }

  #enter(role: Role, leader: NodeId | undefined): void {
    this.#role = role;
    this.leader = leader;
    this.leadership = undefined;
    this.votes.clear();
    this.preVotes = undefined;
    this.#restartTimers();
  }

  #restartTimers(): void {
    this.campaignIn = undefined;
    this.electionElapsed = 0;
    this.electionTimeout = this.#drawElectionTimeout();
  }

  #drawElectionTimeout(): number {
    const ticks = this.options.electionTimeoutTicks;
    return this.random.integer(ticks, 2 * ticks - 1);
  }
}
