import { assert, asserted } from '../lib/assert.ts';
import type { LogIndex } from '../lib/ids.ts';
import { reached } from '../lib/reached.ts';
import type { SnapshotMeta } from './messages.ts';

const RESEND_TIMEOUT_MAX = 32;
/** With each heartbeat response that shows no standstill, the timeout falls by this much. */
const RESEND_TIMEOUT_DECAY = 1 / 64;

/** The unanswered appends to a peer, oldest first, bounded by their number and bytes of payload. */
export class Inflight {
  readonly #countMax: number;
  readonly #bytesMax: number;
  /** Two rings: the last index and the bytes of payload of each append. */
  readonly #last: LogIndex[];
  readonly #bytes: number[];
  #start = 0;
  #count = 0;
  #bytesTotal = 0;

  constructor(countMax: number, bytesMax: number) {
    assert(countMax > 0 && bytesMax > 0, 'an in-flight window holds at least one append');
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
    this.#last = new Array<LogIndex>(countMax).fill(0);
    this.#bytes = new Array<number>(countMax).fill(0);
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytesTotal;
  }

  /** The last append may exceed the limit of bytes, so that a larger entry can be sent. */
  get full(): boolean {
    return this.#count === this.#countMax || this.#bytesTotal >= this.#bytesMax;
  }

  add(last: LogIndex, bytes: number): void {
    assert(!this.full, 'append sent beyond the in-flight window');
    const at = (this.#start + this.#count) % this.#countMax;
    this.#last[at] = last;
    this.#bytes[at] = bytes;
    this.#count += 1;
    this.#bytesTotal += bytes;
  }

  /** Removes the appends that end at or below `index`. */
  freeTo(index: LogIndex): void {
    while (this.#count > 0 && this.#last[this.#start]! <= index) {
      this.#bytesTotal -= this.#bytes[this.#start]!;
      this.#start = (this.#start + 1) % this.#countMax;
      this.#count -= 1;
    }
  }

  clear(): void {
    this.#start = 0;
    this.#count = 0;
    this.#bytesTotal = 0;
  }
}

/**
 * `probe`: the matching index is unknown, and one append is sent at a time. `replicate`: appends are sent without waiting for answers.
 * `snapshot`: no appends are sent until the transfer ends.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/** A leader's knowledge of one peer; lives as long as the leadership. */
export class Progress {
  /** The highest index up to which the peer's durable log equals the leader's. Never falls. */
  match: LogIndex = 0;
  /** The first index of the next append. */
  next: LogIndex;
  readonly inflight: Inflight;
  /** Whether the peer was heard since the last quorum check. */
  #heardSinceCheck = false;
  /** Whether the peer was heard in this or the previous interval between quorum checks. Other peers get no snapshot and no entries from disk. */
  recentlyActive = false;
  /** Probe: an append is unanswered. */
  probing = false;
  /** Replicate: an empty append is due, because an answer was lost. */
  repeatAnswer = false;
  /** The first index of the entries that the driver is reading from the journal. */
  fetching: LogIndex | undefined;
  /** The driver was asked for a snapshot for this peer. */
  snapshotWanted = false;
  /** Snapshot: the one that is being transferred. */
  snapshot: SnapshotMeta | undefined;
  /** Snapshot: the offer must be sent, for the first time or again. */
  offerDue = false;
  /** The latest round of reads that the peer has confirmed. */
  readRound = 0;
  /** `Leadership.appendedBytes` when the peer was last sent the end of the log. */
  bytesOffered = 0;
  /** The highest commit index that the peer was told. */
  commitSent: LogIndex = 0;

  #state: ProgressState = 'probe';
  /** `match` and the peer's last index at the previous heartbeat response, to notice a standstill. */
  #matchSeen: LogIndex = -1;
  #lastSeen: LogIndex = -1;
  /** The number of heartbeat responses without progress since the last one with it, or since something was sent again. */
  #standstill = 0;
  /**
   * The standstill after which unanswered appends count as lost. It doubles each time, because appends can be in flight for longer than the
   * time between two heartbeats, and then each repetition makes a slow line slower.
   */
  #resendTimeout = 1;

  constructor(next: LogIndex, inflightEntriesMax: number, inflightBytesMax: number) {
    this.next = next;
    this.inflight = new Inflight(inflightEntriesMax, inflightBytesMax);
  }

  get state(): ProgressState {
    return this.#state;
  }

  /** Called for each message of the peer. */
  heard(): void {
    this.#heardSinceCheck = true;
    this.recentlyActive = true;
  }

  /** Whether the peer was heard since the previous call; for CheckQuorum. */
  takeHeard(): boolean {
    const heard = this.#heardSinceCheck;
    this.recentlyActive = heard;
    this.#heardSinceCheck = false;
    return heard;
  }

  becomeProbe(next: LogIndex = this.match + 1): void {
    assert(next > this.match, () => `probe from ${next}, though ${this.match} is known to match`);
    this.#reset('probe');
    this.next = next;
  }

  /**
   * Begins to probe on a new link, after unanswered appends were lost. A probe keeps its index: a leader that never heard the peer knows no match, and
   * a compacted log has no entry 0 to ask with.
   */
  probeAgain(): void {
    this.#resendTimeout = 1;
    this.becomeProbe(this.#state === 'probe' ? this.next : this.match + 1);
  }

  becomeSnapshot(snapshot: SnapshotMeta): void {
    this.#reset('snapshot');
    this.snapshot = snapshot;
    this.offerDue = true;
  }

  /** The snapshot of a peer in the state `snapshot`. */
  get offered(): SnapshotMeta {
    return asserted(this.snapshot, 'a peer in the state `snapshot` has been offered one');
  }

  /** Called when the peer has accepted entries or a snapshot up to `match`. */
  accepted(match: LogIndex): void {
    if (match > this.match) this.match = match;
    this.inflight.freeTo(match);
    if (this.#state === 'probe' || (this.#state === 'snapshot' && match >= this.offered.last.index)) {
      this.#reset('replicate');
      this.next = this.match + 1;
    }
    if (this.next <= this.match) this.next = this.match + 1;
  }

  /**
   * Called when the append after `rejected` did not match; `next` is the next index to try. It may be a higher one, because a damaged
   * peer stores entries without acknowledging them (R16). If it is the same one, the next heartbeat response repeats the probe.
   */
  rejected(rejected: LogIndex, next: LogIndex): void {
    const late = this.#state === 'probe' ? rejected !== this.next - 1 : rejected < this.match;
    if (late || this.#state === 'snapshot' || (this.#state === 'probe' && next === this.next)) {
      reached('raft.rejection-ignored');
      return;
    }
    this.becomeProbe(Math.max(next, this.match + 1));
  }

  /** Called for each append: `count` entries with `bytes` bytes of payload. */
  sent(count: number, bytes: number): void {
    assert(this.#state !== 'snapshot', 'appended to a peer that waits for a snapshot');
    if (this.#state === 'probe') {
      this.probing = true;
      return;
    }
    if (count === 0) return;
    this.next += count;
    this.inflight.add(this.next - 1, bytes);
  }

  /**
   * Called when the peer has answered a heartbeat with its last index. If `match` and this index are the same as at earlier answers, a
   * message was lost, and is sent again. One answer is not enough, because heartbeats can overtake appends and writes take time.
   */
  heartbeatAnswered(peerLast: LogIndex): void {
    const stalled = this.match === this.#matchSeen && peerLast === this.#lastSeen;
    const hasAll = this.#state === 'replicate' && this.match === this.next - 1;
    // An idle peer does not stand still, and the next append gets its full time.
    this.#matchSeen = hasAll ? -1 : this.match;
    this.#lastSeen = peerLast;
    this.#standstill = stalled ? this.#standstill + 1 : 0;
    if (!stalled) this.#resendTimeout = Math.max(1, this.#resendTimeout - RESEND_TIMEOUT_DECAY);
    if (!stalled || (this.#state !== 'snapshot' && this.#standstill < this.#resendTimeout)) return;
    this.#standstill = 0;
    if (this.#state === 'snapshot') {
      reached('raft.snapshot-offer-lost');
      this.offerDue = true;
    } else if (this.#state === 'probe') {
      reached('raft.probe-repeated');
      this.probing = false;
      this.snapshotWanted = false;
    } else if (peerLast < this.next - 1) {
      reached('raft.append-lost');
      this.#resendTimeout = Math.min(RESEND_TIMEOUT_MAX, 2 * this.#resendTimeout);
      this.becomeProbe(Math.max(peerLast, this.match) + 1);
    } else {
      reached('raft.answer-lost');
      this.repeatAnswer = true;
    }
  }

  #reset(state: ProgressState): void {
    this.#state = state;
    this.inflight.clear();
    this.probing = false;
    this.repeatAnswer = false;
    this.fetching = undefined;
    this.snapshotWanted = false;
    this.snapshot = undefined;
    this.offerDue = false;
    this.#matchSeen = -1;
    this.#lastSeen = -1;
  }
}
