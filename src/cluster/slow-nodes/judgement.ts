import type { SlowCause, SlowNode, Slowness } from '../../broker/operators/slow-node.ts';
import type { NodeId } from '../../lib/ids.ts';

/**
 * An example: three nodes sync in 2 ms, and then the disk of A begins to take 100 ms.
 *
 * - After 3 s, A has three late seconds among its last ten, and reports 100 ms. That is more than 40 ms, and more than four
 *   times the 2 ms of the slowest other node. So A is the suspect: it calls itself slow, and transfers its leaderships.
 * - The disk recovers after 60 s. At 68 s, only two late seconds are left, and A is on probation. It leads again at 88 s.
 *   After a relapse within an hour, its probation takes 40 s.
 * - If the disk of B takes 50 ms meanwhile, no node is the suspect, because leaders would gain too little from a move.
 *
 * A slow follower delays no commit, but a slow leader delays all clients of its shard. So a slow node leads nothing (R42).
 * This file decides which node that is. It is pure: `slow-watch.ts` measures, exchanges the reports, and finds the slow
 * disks that an operator must know of, which needs no comparison.
 *
 * All nodes have the same reports, and find the same suspect in them. Each node then decides only about itself:
 *
 * - Well: it may lead.
 * - Slow: it is the suspect, and no other node has given up its leaders.
 * - On probation: it is no longer the suspect, and still leads nothing. Each relapse doubles this time.
 *
 * This must hold:
 *
 * - At most one node is slow or on probation, because the other nodes must lead.
 * - A node is compared with the slowest other one, so none is slow if all are busy or far apart.
 * - Leaders do not circle fast, and no probation hides a sick node for long: a new suspect ends a probation, but only 20 s
 *   after the leaders last moved. Time that a node spends working is no lateness.
 */

/** A node is judged by its third worst of the last ten seconds, so one or two hiccups mean nothing. */
export const SECONDS_KEPT = 10;
const SECONDS_FORGIVEN = 2;
/** A slow node is later than all others by this factor, and by enough for clients to notice. */
const TIMES_LATER = 4;
const LATE_MS_MIN = 40;
/** A slow node stays so down to this factor, because its leaders have made the other nodes busier. */
const TIMES_LATER_STILL = 2;
/** Up to this time, the shortest round trip to a node is its distance, and no lateness. */
const DISTANCE_MS_MAX = 100;
/** A message can wait for this number of turns of a busy event loop. */
const BUSY_TURNS = 2;
const PROBATION_MS_FIRST = 20_000;
const PROBATION_MS_MAX = 20 * 60_000;
/** After this time, relapses are forgotten. */
const MEMORY_MS = 60 * 60_000;

/** The measurements of one node, each as `lastingMs` of its seconds. */
export interface Report {
  readonly syncMs: number;
  /** The lateness of its syncs in its worst second. */
  readonly worstSyncMs: number;
  /** The lateness of its timers. */
  readonly stallMs: number;
  /** The most CPU time that it has used between two ticks: see `workWhileStalledMs`. */
  readonly workMs: number;
  readonly roundTrips: ReadonlyMap<NodeId, { readonly lateMs: number; readonly shortestMs: number }>;
  /** Set while the node is slow or on probation. */
  readonly verdict: SlowCause | undefined;
}

export type Reports = ReadonlyMap<NodeId, Report>;

export const lastingMs = (secondsMs: readonly number[]): number =>
  secondsMs.toSorted((a, b) => b - a)[SECONDS_FORGIVEN] ?? 0;

/** The lateness of a node's syncs; 0 if they take long because its whole process stands still. */
export const diskLateMs = ({ syncMs, stallMs }: Report): number => (syncMs > 2 * stallMs ? syncMs : 0);

/** Returns the median work of the three seconds with the latest timers. The work of other seconds explains no lateness. */
export function workWhileStalledMs(seconds: readonly Pick<Report, 'stallMs' | 'workMs'>[]): number {
  const worst = seconds.toSorted((a, b) => b.stallMs - a.stallMs).slice(0, SECONDS_FORGIVEN + 1);
  return worst.sort((a, b) => a.workMs - b.workMs)[worst.length >> 1]?.workMs ?? 0;
}

/** Returns the node that is far later than all others. Two nodes cannot tell which of them is late. */
export function suspectIn(reports: Reports): (Slowness & { readonly node: NodeId }) | undefined {
  if (reports.size < 3 || ![...reports.values()].some(hasLateness)) return undefined;
  const suspects = [...reports].flatMap(([node, own]) => {
    const others = [...reports.values()].filter(report => report !== own);
    const times = own.verdict === undefined ? TIMES_LATER : TIMES_LATER_STILL;
    return [lateResponses(node, own, reports), lateSyncs(own, others)].flatMap(found =>
      found !== undefined && found.lateMs > Math.max(LATE_MS_MIN, times * found.othersMs) ? { node, ...found } : [],
    );
  });
  // Commits need not wait for the leader's disk, so late answers are worse.
  return suspects.find(({ cause }) => cause !== 'disk') ?? suspects[0];
}

const hasLateness = ({ syncMs, roundTrips }: Report): boolean =>
  syncMs > LATE_MS_MIN || [...roundTrips.values()].some(({ lateMs }) => lateMs > LATE_MS_MIN);

/** Whether the timers of the first node are late, and far later than those of the second. */
export const stallsMore = (one: Report, other: Report): boolean =>
  one.stallMs > Math.max(LATE_MS_MIN / 2, 2 * other.stallMs);

function lateResponses(node: NodeId, own: Report, reports: Reports): Slowness | undefined {
  const peers = [...reports].filter(([peer]) => peer !== node);
  const others = peers.map(([, report]) => report);
  const seenMs = peers.map(([peer, { roundTrips }]) => {
    const { lateMs = 0, shortestMs = 0 } = roundTrips.get(node) ?? {};
    // A node returns its most delayed timestamp. If it often stalls, only its own round trips may show how near it is.
    return lateMs - Math.min(shortestMs, own.roundTrips.get(peer)?.shortestMs ?? shortestMs, DISTANCE_MS_MAX);
  });
  const isStalled = others.every(other => stallsMore(own, other));
  // A node that sends only heartbeats or gossip can keep step with regular pauses, as those of a CPU quota, and always meet a running process.
  // So one other node is enough to keep a verdict, or to confirm the node's own timers. Otherwise, a majority of them must agree.
  const needsMajority = own.verdict === undefined && !isStalled;
  const lateMs = seenMs.sort((a, b) => a - b).at(needsMajority ? (seenMs.length - 1) >> 1 : -1)!;
  // Nodes that stand still together, as on one machine, see late answers only from the node that has run meanwhile.
  let othersMs = Math.min(...others.map(({ stallMs }) => stallMs));
  for (const { roundTrips } of others)
    for (const [peer, trip] of roundTrips) if (peer !== node) othersMs = Math.max(othersMs, trip.lateMs);
  if (lateMs <= othersMs + BUSY_TURNS * own.workMs) return undefined;
  return { cause: isStalled ? 'cpu' : 'network', lateMs, othersMs };
}

function lateSyncs(own: Report, others: readonly Report[]): Slowness {
  // Shared storage stalls all nodes at once. Their seconds begin at different times, so one of them counts a third late second first.
  const sharedMs = own.verdict === undefined ? Math.min(...others.map(({ worstSyncMs }) => worstSyncMs)) : 0;
  const othersMs = Math.max(sharedMs, ...others.map(({ syncMs }) => syncMs));
  return { cause: 'disk', lateMs: diskLateMs(own), othersMs };
}

/** The judgement of one node about itself. */
export class Judgement {
  readonly #self: NodeId;
  #verdict: SlowNode | undefined;
  #probationMs = PROBATION_MS_FIRST;
  /** The time at which this node last gave up its leaders. */
  #slowFromMs = Number.NEGATIVE_INFINITY;
  /** The last time at which this node was slow. */
  #slowUntilMs = Number.NEGATIVE_INFINITY;

  constructor(self: NodeId) {
    this.#self = self;
  }

  /** Takes the present reports, including this node's. Returns undefined if this node may lead. */
  judge(nowMs: number, reports: Reports): SlowNode | undefined {
    this.#verdict = this.#next(nowMs, reports, this.#verdict);
    return this.#verdict;
  }

  #next(nowMs: number, reports: Reports, was: SlowNode | undefined): SlowNode | undefined {
    const self = this.#self;
    // Two nodes can have decided at the same time, or on both sides of a network partition.
    for (const [node, { verdict }] of reports)
      if (node !== self && verdict !== undefined && (was === undefined || node < self)) return undefined;
    const suspect = suspectIn(reports);
    if (suspect?.node === self) return this.#suspected(nowMs, suspect);
    const returnsAtMs =
      suspect === undefined ? this.#slowUntilMs + this.#probationMs : this.#slowFromMs + PROBATION_MS_FIRST;
    const returnsInMs = returnsAtMs - nowMs;
    return was !== undefined && returnsInMs > 0 ? { ...was, returnsInMs } : undefined;
  }

  #suspected(nowMs: number, { cause, lateMs, othersMs }: Slowness): SlowNode {
    if (this.#verdict === undefined) {
      const isRelapse = nowMs - this.#slowUntilMs < MEMORY_MS;
      this.#probationMs = isRelapse ? Math.min(2 * this.#probationMs, PROBATION_MS_MAX) : PROBATION_MS_FIRST;
      this.#slowFromMs = nowMs;
    }
    this.#slowUntilMs = nowMs;
    return { cause, lateMs, othersMs, returnsInMs: undefined };
  }
}
