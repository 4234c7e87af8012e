import type { LogIndex } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import { campaign } from './candidate.ts';
import type { Core } from './core.ts';
import { decodeMembership } from './membership.ts';
import {
  type AppendRequest,
  type Entry,
  type EntryId,
  EntryKind,
  type Heartbeat,
  type SnapshotMeta,
  type SnapshotOffer,
  type TimeoutNow,
} from './messages.ts';
import { excludes, type TermHistory } from './term-history.ts';

/**
 * A follower copies the leader's log. It accepts entries only after one that both logs share, replaces its own from the
 * first difference on, and acknowledges them when they are on its disk. The leader counts that answer as a promise.
 *
 * Raft assumes that a disk keeps such promises. A replica whose disk has broken one is damaged (R16), and goes through
 * these states:
 *
 * 1. Damaged: recovery has found the loss, or a heartbeat shows that the leader counts on entries that the log lacks.
 *    The replica keeps its term and its vote, but does not vote, campaign or acknowledge.
 * 2. It raises its term when it hears a leader that may count on the lost entries. That leader steps down, and the next
 *    one is elected without this replica.
 * 3. It stores the entries or the snapshot of the new leader, still without acknowledging them.
 * 4. Whole: its journal has a committed entry of that leader's term, and with it everything that was committed before.
 *
 * If a loss was not noticed in time, a leader may lack committed entries. A replica that sees this is **contradicted**:
 * its log may be the only copy of confirmed messages, so it keeps the log, and takes no more part in its group.
 */

type FromLeader = AppendRequest | Heartbeat | SnapshotOffer | TimeoutNow;

/** Takes a message that only the leader of a term sends (Raft 5.1, 5.2). */
export function stepFromLeader(core: Core, message: FromLeader): void {
  if (message.term < core.term) {
    answerStaleLeader(core, message);
    return;
  }
  if (core.contradictedAt !== undefined) return;
  if (message.term > core.term || core.role === 'candidate' || core.role === 'pre-candidate') {
    core.becomeFollower(message.term, message.from);
  }
  if (core.role === 'leader') return;
  core.leader ??= message.from;
  if (core.leader !== message.from) return;
  const named = namedEntry(core, message);
  if (named !== undefined && contradicts(core, named)) markContradicted(core, named.index);
  else if (message.type === 'snapshot-offer') compareWith(core, message.snapshot.history ?? []);
  if (core.contradictedAt !== undefined) return;
  if (expectsLostEntries(core, message)) {
    if (!core.damaged) reached('raft.loss-noticed-late');
    core.damagedTerm = core.term;
  }
  if (mayCountLost(core)) {
    reached('raft.damaged-raises-the-term');
    core.mustRaiseTerm = false;
    core.becomeFollower(core.term + 1, undefined);
    answerStaleLeader(core, message);
    return;
  }
  core.electionElapsed = 0;
  core.campaignIn = undefined;
  core.hintedAttempts = 0;
  core.election = undefined;
  core.isLogNeeded = false;
  stepFollower(core, message);
}

/** Makes a replica damaged whose disk turns out to be an older copy (R38). Its log was right at the time of the copy, and is kept. */
export function markDamaged(core: Core): void {
  core.becomeFollower(core.term, undefined);
  core.damagedTerm = core.term;
  core.mustRaiseTerm = true;
  core.healedAt = undefined;
  // These votes and acknowledgements would leave after the mark is durable.
  core.afterSync = [];
}

/** Compares the last committed entry with the history of a leader whose log no longer has that index. */
export function compareWith(core: Core, history: TermHistory): void {
  const { log } = core;
  if (excludes(history, log.idAt(log.commit))) markContradicted(core, log.commit);
}

function markContradicted(core: Core, index: LogIndex): void {
  core.contradictedAt = index;
  core.abandonInstallation();
  core.becomeFollower(core.term, undefined);
  // The commit index is stored, so that the replica sees the same after a restart.
  core.hardStateChanged = true;
}

/** The last entry of the leader's log that the message names, among those that are committed here. Equal entries have equal logs before them. */
function namedEntry({ log }: Core, message: FromLeader): EntryId | undefined {
  if (message.type === 'snapshot-offer') return message.snapshot.last;
  if (message.type !== 'append-request') return undefined;
  const known = Math.min(log.commit - message.previous.index, message.entries.length);
  return known > 0 ? message.entries[known - 1] : message.previous;
}

/** Whether another entry is committed at this index. Below the base, only a term above that of the base shows it. */
function contradicts({ log }: Core, { index, term }: EntryId): boolean {
  if (index > log.commit) return false;
  return index < log.base.index ? term > log.base.term : term !== log.termAt(index);
}

/**
 * Whether the leader counts on entries that this replica lacks. A heartbeat's commit index is never above what its receiver has
 * acknowledged, so a shorter log has lost entries. Recovery may have taken the damaged end of the journal for an incomplete write (R11).
 */
const expectsLostEntries = (core: Core, message: FromLeader): boolean =>
  message.type === 'heartbeat' && message.commit > core.log.last;

/**
 * Whether the leader that a damaged replica hears may count on the lost entries (R16). The leader of the term of the loss may. So may the
 * first leader that is heard, because the replica may have lost a later term, too. If this leader is stale, `expectsLostEntries` notices a later
 * one that counts on lost entries.
 */
const mayCountLost = (core: Core): boolean => core.damagedTerm === core.term || core.mustRaiseTerm;

/**
 * Tells a leader of an older term the newer one, so that it steps down (Raft 5.1). A damaged replica raises its term to make a leader
 * step down that may count on lost entries (R16).
 */
function answerStaleLeader(core: Core, message: FromLeader): void {
  const answer = { from: core.id, to: message.from, term: core.term };
  switch (message.type) {
    case 'append-request':
      reject(core, message, core.log.lastId);
      return;
    case 'heartbeat':
      core.send({ ...answer, type: 'heartbeat-response', readRound: 0, lastIndex: core.log.last });
      return;
    case 'snapshot-offer':
      core.send({ ...answer, type: 'snapshot-response', installed: false, match: core.log.last });
      return;
    case 'timeout-now':
  }
}

/** Takes a message of the current term from its leader. */
function stepFollower(core: Core, message: FromLeader): void {
  switch (message.type) {
    case 'append-request':
      stepAppend(core, message);
      return;
    case 'heartbeat':
      stepHeartbeat(core, message);
      return;
    case 'snapshot-offer':
      stepSnapshotOffer(core, message);
      return;
    case 'timeout-now':
      campaign(core, 'transfer');
      return;
  }
}

/** AppendEntries, receiver (Raft figure 2). Accepted entries are acknowledged when they are durable. */
function stepAppend(core: Core, request: AppendRequest): void {
  if (!isWellFormed(request)) return;
  const { log } = core;
  let { previous, entries } = request;
  if (previous.index < log.commit) {
    const known = log.commit - previous.index;
    if (known > entries.length) {
      reached('raft.append-below-commit');
      accept(core, request, log.commit);
      return;
    }
    previous = log.idAt(log.commit);
    reached('raft.append-across-commit');
    entries = entries.slice(known);
  }
  if (!log.holds(previous)) {
    reached('raft.append-does-not-fit');
    reject(core, request, conflictHint(core, request.previous));
    return;
  }
  appendNew(core, entries);
  const last = previous.index + entries.length;
  commitTo(core, Math.min(request.commit, last));
  accept(core, request, last);
}

/**
 * Appends the entries that the log lacks. From the first difference on, the leader's entries replace the log (Raft 5.3, figure 7). Without
 * a difference nothing is removed, because the request may be an old one.
 */
function appendNew(core: Core, entries: readonly Entry[]): void {
  const { log } = core;
  let held = 0;
  while (held < entries.length && log.holds(entries[held]!)) held += 1;
  if (held === entries.length) return;
  const first = entries[held]!.index;
  if (first <= log.last) core.truncateFrom(first);
  core.append(held === 0 ? entries : entries.slice(held));
}

/**
 * Acknowledges an append. A damaged replica stores entries without acknowledging them (R16). It is whole when it has a committed entry of a
 * later term: the leader of that term was elected without this replica, so the leader's log has everything committed before (Raft 5.4.2).
 */
function accept(core: Core, request: AppendRequest, match: LogIndex): void {
  const { log } = core;
  if (core.damaged) {
    reached('raft.damaged-does-not-acknowledge');
    if (log.commit >= request.commit && log.termAt(request.commit) === core.term) core.healedAt ??= request.commit;
    core.maybeHeal();
    reject(core, request, log.idAt(match));
    return;
  }
  core.sendWhenDurable({
    type: 'append-response',
    from: core.id,
    to: request.from,
    term: core.term,
    accepted: true,
    match,
    hint: { index: 0, term: 0 },
  });
}

/** Refuses an append. The answer also tells a leader of an older term the newer one. */
function reject(core: Core, request: AppendRequest, hint: EntryId): void {
  core.send({
    type: 'append-response',
    from: core.id,
    to: request.from,
    term: core.term,
    accepted: false,
    match: request.previous.index,
    hint,
  });
}

/** The last entry that may match the leader's log: terms never fall along a log, so higher terms are skipped (Raft 5.3, last paragraph). */
function conflictHint(core: Core, previous: EntryId): EntryId {
  return core.log.idAt(core.log.lastAtOrBelow(previous.index, previous.term));
}

/** Whether the entries form a log. Other requests are dropped, because a message may be damaged or forged. */
function isWellFormed({ previous, entries, term }: AppendRequest): boolean {
  let last: EntryId = previous;
  for (const entry of entries) {
    if (entry.index !== last.index + 1 || entry.term < last.term) return false;
    if (entry.kind === EntryKind.configuration && decodeMembership(entry.payload) === undefined) return false;
    last = entry;
  }
  return last.term <= term;
}

function commitTo(core: Core, index: LogIndex): void {
  core.log.commitTo(index);
  if (core.installing !== undefined && core.installing.snapshot.last.index <= core.log.commit) {
    reached('raft.snapshot-overtaken');
    core.abandonInstallation();
  }
}

/** Commits without comparing the logs: this replica has acknowledged all entries up to the heartbeat's commit index. */
function stepHeartbeat(core: Core, heartbeat: Heartbeat): void {
  commitTo(core, Math.min(heartbeat.commit, core.log.last));
  core.send({
    type: 'heartbeat-response',
    from: core.id,
    to: heartbeat.from,
    term: core.term,
    readRound: core.damaged ? 0 : heartbeat.readRound,
    lastIndex: core.log.last,
  });
}

/**
 * InstallSnapshot, receiver (Raft 7, figure 13). No transfer is needed if the log has the snapshot's last entry. An offer with an entry of
 * a later term than its leader's is malformed, and dropped.
 */
function stepSnapshotOffer(core: Core, offer: SnapshotOffer): void {
  const { snapshot } = offer;
  if (snapshot.last.term > offer.term) return;
  if (snapshot.last.index <= core.log.commit || core.log.holds(snapshot.last)) {
    reached('raft.snapshot-not-needed');
    commitTo(core, snapshot.last.index);
    answerOffer(core, true);
    return;
  }
  const current = core.installing;
  if (current?.from === offer.from && isSameSnapshot(current.snapshot, snapshot)) {
    reached('raft.snapshot-offer-repeated');
    return;
  }
  reached('raft.snapshot-begun');
  core.installing = { from: offer.from, snapshot };
  core.installDue = true;
}

const isSameSnapshot = (a: SnapshotMeta, b: SnapshotMeta): boolean =>
  a.last.index === b.last.index && a.last.term === b.last.term;

/** Tells the leader where to continue. This is no acknowledgement, so a damaged replica may send it. */
export function answerOffer(core: Core, installed: boolean): void {
  if (core.leader === undefined || core.leader === core.id) return;
  core.sendWhenDurable({
    type: 'snapshot-response',
    from: core.id,
    to: core.leader,
    term: core.term,
    installed,
    match: installed ? core.log.commit : core.log.last,
  });
}
