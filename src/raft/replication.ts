import { assert, asserted } from '../lib/assert.ts';
import type { NodeId } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import type { Core } from './core.ts';
import type { Entry } from './messages.ts';
import type { Progress } from './progress.ts';
import { ENTRY_HEAD_BYTES } from './raft-log.ts';

/**
 * The leader sends each peer the entries that it lacks. `Progress` has a state for each peer:
 *
 * - `probe`: the end of the common log is unknown. One append is in flight at a time, until one is accepted.
 * - `replicate`: appends follow each other without waiting for answers, up to a bound.
 * - `snapshot`: the log no longer has the entries that the peer needs, so the peer gets a snapshot.
 *
 * All peers get a new entry at once, so a commit waits only for the fastest majority of the disks (R42).
 *
 * Shards save work with `commitsRide` (R6): followers learn of a commit with the next entry or heartbeat. In a busy
 * shard of three replicas, only the follower that is further ahead gets an entry at once. The other one is spare: it gets
 * the entry with the next tick (50 ms), when 64 KiB have been collected, or when the commit has taken 4 ms. At 500 to
 * 2,000 messages per second, that saves a sixth of the CPU time.
 *
 * The rule for a commit is the same in both modes: a majority has the entry on disk.
 */

/** The maximum size of the new entries that a spare peer waits for, in bytes of payload. */
const SPARE_BYTES_MAX = 64 * 1024;

export const isBusy = ({ leadership, options }: Core): boolean =>
  leadership !== undefined && leadership.entriesInTick >= (options.busyEntries ?? Number.POSITIVE_INFINITY);

/** Sends new entries to all peers that can take them. Called once for each ready, so that they fit into few appends. */
export function replicate(core: Core, commitsRide = core.options.commitsRide === true): void {
  const leadership = core.leading;
  for (const [peer, progress] of leadership.peers) {
    if (commitsRide && isBusy(core) && isSparePeer(core, peer, progress)) continue;
    replicateTo(core, peer, progress, commitsRide);
    if (progress.next > core.log.last) progress.bytesOffered = leadership.appendedBytes;
  }
  leadership.sparesDue = false;
}

/**
 * Whether the peer is spare: the leader and the peers ahead of it are a majority, so no commit waits for it. It gets new entries at the next
 * tick, when they reach `SPARE_BYTES_MAX`, or when the others are late.
 */
function isSparePeer(core: Core, peer: NodeId, progress: Progress): boolean {
  const leadership = core.leading;
  if (leadership.sparesDue || progress.state !== 'replicate' || progress.repeatAnswer) return false;
  if (leadership.appendedBytes - progress.bytesOffered >= SPARE_BYTES_MAX) return false;
  const { voters, outgoing } = core.memberships.current;
  if (leadership.transfer !== undefined || outgoing.length > 0 || !voters.includes(core.id)) return false;
  const others = voters.filter(voter => voter !== core.id && voter !== peer && isAhead(core, voter, peer));
  return (1 + others.length) * 2 > voters.length;
}

/** Among equal peers the next id after the leader's is ahead, so that leaders on different nodes wait for different peers. */
function isAhead(core: Core, one: NodeId, other: NodeId): boolean {
  const { peers } = core.leading;
  const { match, recentlyActive, state } = asserted(peers.get(one), 'each other voter is a peer');
  const otherMatch = asserted(peers.get(other), 'only a peer can be spare').match;
  if (!recentlyActive || state !== 'replicate') return false;
  if (match !== otherMatch) return match > otherMatch;
  return one > core.id === other > core.id ? one < other : one > core.id;
}

function replicateTo(core: Core, peer: NodeId, progress: Progress, commitsRide: boolean): void {
  const { log } = core;
  if (progress.state === 'snapshot') {
    if (progress.offerDue) offerSnapshot(core, peer, progress);
  } else if (log.termAt(progress.next - 1) === undefined) {
    wantSnapshot(core, peer, progress);
  } else if (progress.state === 'probe') {
    if (!progress.probing && progress.fetching === undefined) sendNext(core, peer, progress);
  } else {
    while (progress.next <= log.last && !progress.inflight.full && progress.fetching === undefined) {
      if (!sendNext(core, peer, progress)) return;
    }
    const idle = progress.next > log.last && progress.inflight.count === 0;
    const hasNews = !commitsRide && idle && progress.commitSent < log.commit;
    if (progress.repeatAnswer || hasNews) sendAppend(core, peer, progress, []);
  }
}

/** Returns false if the driver must fetch entries first. */
function sendNext(core: Core, peer: NodeId, progress: Progress): boolean {
  const { log, options } = core;
  const entries = log.entries(progress.next, log.last, options.appendBytesMax);
  if (entries === undefined && progress.recentlyActive) {
    reached('raft.entries-fetched');
    progress.fetching = progress.next;
    const to = Math.min(log.cachedFirst - 1, log.last);
    core.fetches.push({ peer, from: progress.next, to, bytesMax: options.appendBytesMax });
    return false;
  }
  // A silent peer gets one empty append instead of entries from the disk.
  if (entries === undefined) progress.becomeProbe(progress.next);
  sendAppend(core, peer, progress, entries ?? []);
  return entries !== undefined;
}

/** Asks the driver for a snapshot, because the log no longer has the entries. A silent peer gets none, because it would occupy disk space. */
function wantSnapshot(core: Core, peer: NodeId, progress: Progress): void {
  if (progress.state !== 'probe') progress.becomeProbe();
  if (progress.snapshotWanted || !progress.recentlyActive) return;
  reached('raft.snapshot-wanted');
  progress.snapshotWanted = true;
  core.snapshotsWanted.push(peer);
}

function sendAppend(core: Core, peer: NodeId, progress: Progress, entries: readonly Entry[]): void {
  const index = progress.next - 1;
  const term = core.log.termAt(index);
  assert(term !== undefined, () => `append behind ${index}, which is not in the log`);
  let bytes = 0;
  for (const entry of entries) bytes += entry.payload.length;
  progress.sent(entries.length, bytes);
  progress.repeatAnswer = false;
  progress.commitSent = core.log.commit;
  core.send({
    type: 'append-request',
    from: core.id,
    to: peer,
    term: core.term,
    previous: { index, term },
    entries,
    commit: core.log.commit,
  });
}

/** Sends entries that the driver has fetched. Late answers, and entries that the log has replaced, are ignored. */
export function sendFetched(core: Core, peer: NodeId, entries: readonly Entry[]): void {
  const progress = core.leadership?.peers.get(peer);
  if (progress === undefined || progress.fetching === undefined) return;
  const first = entries[0];
  if (first === undefined) {
    reached('raft.fetch-failed');
    progress.becomeProbe();
    progress.probing = true;
    return;
  }
  if (first.index !== progress.fetching) return;
  progress.fetching = undefined;
  const { log } = core;
  if (first.index !== progress.next || log.termAt(first.index - 1) === undefined) {
    reached('raft.fetch-overtaken');
    return;
  }
  if (!entries.every((entry, at) => entry.index === first.index + at && log.holds(entry))) return;
  sendAppend(core, peer, progress, entriesThatFit(entries, core.options.appendBytesMax));
}

/** The first entries that fit into one append, at least one. The driver may have read more than it was asked for. */
function entriesThatFit(entries: readonly Entry[], bytesMax: number): readonly Entry[] {
  let bytes = 0;
  for (let count = 0; count < entries.length; count++) {
    bytes += entries[count]!.payload.length + ENTRY_HEAD_BYTES;
    if (count > 0 && bytes > bytesMax) return entries.slice(0, count);
  }
  return entries;
}

function offerSnapshot(core: Core, peer: NodeId, progress: Progress): void {
  progress.offerDue = false;
  core.send({ type: 'snapshot-offer', from: core.id, to: peer, term: core.term, snapshot: progress.offered });
}

/** Heartbeats name no commit index above the peer's `match`, so they may overtake appends (Raft 5.2). */
export function sendHeartbeats(core: Core): void {
  const leadership = core.leading;
  leadership.heartbeatDue = false;
  leadership.heartbeatElapsed = 0;
  for (const [peer, progress] of leadership.peers) {
    core.send({
      type: 'heartbeat',
      from: core.id,
      to: peer,
      term: core.term,
      commit: Math.min(progress.match, core.log.commit),
      readRound: leadership.readRound,
    });
  }
}
