import { asserted } from '../lib/assert.ts';
import type { LogIndex, NodeId } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import type { Core, Leadership } from './core.ts';
import { changeTowards, encodeMembership, isJoint, isVoter, leaveJoint, membersOf } from './membership.ts';
import {
  type AppendResponse,
  type EntryId,
  EntryKind,
  type HeartbeatResponse,
  type Membership,
  type SnapshotResponse,
} from './messages.ts';
import { Progress } from './progress.ts';
import { committedIndex, voteResult } from './quorum.ts';
import type { ProposeResult } from './ready.ts';
import { replicate, sendHeartbeats } from './replication.ts';

/**
 * The leader decides when an entry is committed, and so when a publisher may get its confirm.
 *
 * 1. `propose` appends the entry. The leader sends it to followers while its own disk is still writing it.
 * 2. A follower answers when its disk has the entry. `Progress.match` is the last index that it has acknowledged.
 * 3. `maybeCommit` takes the highest index that a majority of the voters has on disk. The leader counts like any other
 *    voter: with its durable index, not with its last one.
 *
 * This must hold:
 *
 * - Only an entry of the leader's own term is committed by counting. An older entry on a majority may still be replaced
 *   (Raft figure 8). A new leader therefore appends an empty entry, whose commit includes all earlier ones.
 * - A leader never overwrites its own log.
 * - A leader that hears no majority steps down, so that clients turn to another one. A leader whose disk hangs transfers
 *   its leadership, and steps down if that fails. A slow disk is no reason to leave if the others are no faster.
 * - A read without an entry is answered only when a majority has confirmed the leadership after the read arrived.
 */

const NOTHING = new Uint8Array(0);
/** A write hangs if it takes this many times as long as its commit. Equal disks differ by two, because a write may wait for the one before. */
const HANG_FACTOR = 4;
/** After 30 seconds, a write hangs whatever the others do. They may be unable to commit only because one of them needs entries from this disk. */
const HANG_TICKS_MAX = 600;

/** Leads after an election. The first entry of the term is empty; its commit also commits the entries of earlier terms (Raft 5.4.2, 8). */
export function becomeLeader(core: Core): void {
  const leadership: Leadership = {
    peers: new Map(),
    firstIndex: core.log.last + 1,
    heartbeatElapsed: 0,
    heartbeatDue: true,
    readRound: 0,
    reads: [],
    transfer: undefined,
    appendedBytes: 0,
    sparesDue: true,
    lastAtTick: core.log.last,
    entriesInTick: 0,
  };
  core.becomeLeader(leadership);
  followMembership(core, { countAsHeard: false });
  appendOwn(core, EntryKind.empty, NOTHING);
}

/** Takes an answer of the current term. Answers of replicas that are not members are ignored. */
export function stepLeader(core: Core, message: AppendResponse | HeartbeatResponse | SnapshotResponse): void {
  const progress = core.leading.peers.get(message.from);
  if (progress === undefined) {
    reached('raft.answer-of-a-stranger');
    return;
  }
  progress.heard();
  switch (message.type) {
    case 'append-response':
      stepAppendResponse(core, progress, message);
      return;
    case 'heartbeat-response':
      progress.heartbeatAnswered(message.lastIndex);
      progress.readRound = Math.max(progress.readRound, Math.min(message.readRound, core.leading.readRound));
      return;
    case 'snapshot-response':
      stepSnapshotResponse(core, progress, message);
      return;
  }
}

function stepAppendResponse(core: Core, progress: Progress, response: AppendResponse): void {
  if (!response.accepted) {
    progress.rejected(response.match, nextAfterConflict(core, response.hint));
    return;
  }
  if (response.match > core.log.last) return;
  progress.accepted(response.match);
  maybeCommit(core);
}

/**
 * The index at which the next append tries to match: after the peer's hint, or after the last entry of this log whose term is not above
 * the hint's (Raft 5.3). An index at or below the base means that the peer needs a snapshot.
 */
function nextAfterConflict(core: Core, hint: EntryId): LogIndex {
  const { log } = core;
  if (hint.index < log.base.index) {
    reached('raft.conflict-below-base');
    return hint.index + 1;
  }
  const common = log.lastAtOrBelow(hint.index, hint.term);
  return log.idAt(common).term > hint.term ? common : common + 1;
}

/** Continues after the entry that the peer names. Only answers to appends are acknowledgements. */
function stepSnapshotResponse(core: Core, progress: Progress, response: SnapshotResponse): void {
  if (progress.state !== 'snapshot') return;
  progress.becomeProbe(Math.max(progress.match, Math.min(response.match, core.log.last)) + 1);
  if (!response.installed) {
    reached('raft.snapshot-refused');
    progress.probing = true;
  }
}

/**
 * Commits the entries that a majority has on disk, if the last of them is of this term; earlier terms are committed with it (Raft 5.3,
 * 5.4.2, figure 8). This replica counts with its own disk.
 */
export function maybeCommit(core: Core): void {
  const { log, leading } = core;
  const agreed = committedIndex(core.memberships.current, voter => {
    return voter === core.id ? log.durable : (leading.peers.get(voter)?.match ?? 0);
  });
  if (agreed <= log.commit) return;
  if (log.termAt(agreed) !== core.term) {
    reached('raft.old-term-not-counted');
    return;
  }
  log.commitTo(agreed);
  if (core.memberships.currentIndex <= agreed) membershipCommitted(core);
}

/** Appends the second half of a joint change after the first one. A leader that is no longer a voter steps down (Raft 6). */
function membershipCommitted(core: Core): void {
  const { current } = core.memberships;
  if (isJoint(current)) {
    reached('raft.joint-membership-left');
    appendMembership(core, leaveJoint(current));
  } else if (!isVoter(current, core.id)) handOver(core, current);
}

/** Steps down after this leader was removed. The voter with the longest log campaigns at once, without waiting for a timeout. */
function handOver(core: Core, membership: Membership): void {
  reached('raft.leader-removed');
  replicate(core, false);
  const { peers } = core.leading;
  let successor: NodeId | undefined;
  let longest = -1;
  for (const voter of membership.voters) {
    const match = peers.get(voter)?.match ?? 0;
    if (match > longest) [successor, longest] = [voter, match];
  }
  if (successor !== undefined) core.send({ type: 'timeout-now', from: core.id, to: successor, term: core.term });
  core.becomeFollower(core.term, undefined);
}

export function propose(core: Core, payload: Uint8Array): ProposeResult {
  const { leadership } = core;
  if (leadership === undefined || leadership.transfer !== undefined) return { proposed: false, leader: core.leader };
  return { proposed: true, id: appendOwn(core, EntryKind.command, payload) };
}

/** Allows one change at a time, and none before an entry of this term is committed (thesis 4.1; the correction of 2015). */
export function proposeMembership(core: Core, target: Membership): ProposeResult {
  const { leadership, log, memberships } = core;
  const refused: ProposeResult = { proposed: false, leader: core.leader };
  if (leadership === undefined || leadership.transfer !== undefined) return refused;
  if (log.commit < leadership.firstIndex || memberships.currentIndex > log.commit) return refused;
  const next = changeTowards(memberships.current, target);
  return next === undefined ? refused : { proposed: true, id: appendMembership(core, next) };
}

function appendMembership(core: Core, membership: Membership): EntryId {
  const id = appendOwn(core, EntryKind.configuration, encodeMembership(membership));
  followMembership(core, { countAsHeard: true });
  return id;
}

function appendOwn(core: Core, kind: EntryKind, payload: Uint8Array): EntryId {
  const entry = { kind, payload, term: core.term, index: core.log.last + 1 };
  core.append([entry]);
  core.leading.appendedBytes += payload.length;
  return { term: entry.term, index: entry.index };
}

/**
 * Updates the peers to the current membership. New peers start as probes. Those added by a running leader count as heard from until the
 * next quorum check, because adding them could end the leadership otherwise.
 */
function followMembership(core: Core, added: { readonly countAsHeard: boolean }): void {
  const { options, leading, log } = core;
  const peers = new Map<NodeId, Progress>();
  for (const member of membersOf(core.memberships.current)) {
    if (member === core.id) continue;
    let progress = leading.peers.get(member);
    if (progress === undefined) {
      progress = new Progress(log.last + 1, options.inflightEntriesMax, options.inflightBytesMax);
      if (added.countAsHeard) progress.heard();
    }
    peers.set(member, progress);
  }
  leading.peers = peers;
  const to = leading.transfer?.to;
  if (to !== undefined && !peers.has(to)) leading.transfer = undefined;
}

export function tickLeader(core: Core): void {
  const leadership = core.leading;
  core.electionElapsed += 1;
  leadership.heartbeatElapsed += 1;
  leadership.sparesDue = true;
  leadership.entriesInTick = core.log.last - leadership.lastAtTick;
  leadership.lastAtTick = core.log.last;
  for (const write of core.pendingWrites)
    if (write.last <= core.log.commit) write.commitTicks ??= core.ticks - write.takenAt;
  const wasTransferring = leadership.transfer !== undefined;
  if (leadership.transfer !== undefined) {
    leadership.transfer.elapsed += 1;
    if (leadership.transfer.elapsed >= core.options.electionTimeoutTicks) {
      reached('raft.transfer-given-up');
      leadership.transfer = undefined;
    }
  }
  if (core.electionElapsed >= core.options.electionTimeoutTicks) {
    core.electionElapsed = 0;
    if (!mayStayLeader(core, leadership, wasTransferring)) {
      core.becomeFollower(core.term, undefined);
      return;
    }
  }
  if (leadership.heartbeatElapsed >= core.options.heartbeatTicks) leadership.heartbeatDue = true;
}

/** CheckQuorum (thesis 6.2). A leader steps down if it hears no majority, or if its disk hangs and no voter takes over (R10). */
function mayStayLeader(core: Core, leadership: Leadership, wasTransferring: boolean): boolean {
  const heard = new Map<NodeId, boolean>([[core.id, true]]);
  for (const [peer, progress] of leadership.peers) heard.set(peer, progress.takeHeard());
  const membership = core.memberships.current;
  if (voteResult(membership, heard) !== 'won') {
    reached('raft.leader-without-quorum');
    return false;
  }
  if (!diskHangs(core)) return true;
  // A transfer that begins here lasts until the next check.
  if (wasTransferring) return false;
  const longestFirst = [...leadership.peers].sort(([, a], [, b]) => b.match - a.match);
  return longestFirst.some(([peer]) => transferLeadership(core, peer));
}

/** Whether a write has waited for an election timeout, and far longer than the other voters have needed to commit it without this disk. */
function diskHangs({ id, memberships, pendingWrites: [oldest], ticks, options }: Core): boolean {
  if (oldest === undefined) return false;
  const { takenAt, commitTicks = HANG_TICKS_MAX } = oldest;
  const allowedTicks = Math.max(options.electionTimeoutTicks, Math.min(HANG_FACTOR * commitTicks, HANG_TICKS_MAX));
  if (ticks - takenAt <= allowedTicks) return false;
  return membersOf({ ...memberships.current, learners: [] }).some(voter => voter !== id);
}

/** Begins a leadership transfer (thesis 3.10). Proposals are refused until the target has all entries and campaigns. */
export function transferLeadership(core: Core, to: NodeId): boolean {
  const { leadership } = core;
  const progress = leadership?.peers.get(to);
  if (leadership === undefined || progress === undefined || !progress.recentlyActive) return false;
  if (!core.memberships.current.voters.includes(to)) return false;
  if (leadership.transfer !== undefined) return leadership.transfer.to === to;
  leadership.transfer = { to, elapsed: 0, asked: false };
  return true;
}

/** Registers a read. The next ready begins its round of heartbeats (Raft 8, thesis 6.4). */
export function readIndex(core: Core, context: number): boolean {
  const { leadership, log } = core;
  if (leadership === undefined) return false;
  const index = log.commit >= leadership.firstIndex ? log.commit : undefined;
  leadership.reads.push({ context, round: leadership.readRound + 1, index });
  return true;
}

/** Sends appends and heartbeats, ends a transfer, and answers confirmed reads; called once for each ready. */
export function flushLeader(core: Core): void {
  const leadership = core.leading;
  replicate(core);
  const lastRead = leadership.reads.at(-1);
  if (lastRead !== undefined && lastRead.round > leadership.readRound) {
    leadership.readRound = lastRead.round;
    leadership.heartbeatDue = true;
  }
  if (leadership.heartbeatDue) sendHeartbeats(core);
  finishTransfer(core, leadership);
  confirmReads(core, leadership);
}

function finishTransfer(core: Core, leadership: Leadership): void {
  const { transfer } = leadership;
  if (transfer === undefined || transfer.asked) return;
  if (asserted(leadership.peers.get(transfer.to), 'a transfer ends when its target is removed').match < core.log.last)
    return;
  reached('raft.transfer-asked');
  transfer.asked = true;
  core.send({ type: 'timeout-now', from: core.id, to: transfer.to, term: core.term });
}

/** A read is safe when a majority has answered this leader after the read arrived, and an entry of this term is committed. */
function confirmReads(core: Core, leadership: Leadership): void {
  const { reads } = leadership;
  if (reads.length === 0 || core.log.commit < leadership.firstIndex) return;
  const confirmed = committedIndex(core.memberships.current, voter => {
    return voter === core.id ? leadership.readRound : (leadership.peers.get(voter)?.readRound ?? 0);
  });
  let count = 0;
  for (const read of reads) {
    if (read.round > confirmed) break;
    core.reads.push({ context: read.context, index: read.index ?? core.log.commit });
    count += 1;
  }
  if (count > 0) leadership.reads = reads.slice(count);
}
