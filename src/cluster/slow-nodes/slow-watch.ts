import { SLOW_CAUSES, type SlowCause, type SlowNode } from '../../broker/operators/slow-node.ts';
import type { NodeId } from '../../lib/ids.ts';
import { decoded, encoded, type Layout, map, number, oneOf, record } from '../../lib/layout.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Pulse } from '../../lib/pulse.ts';
import { Waits } from '../../lib/waits.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import type { Peers } from '../peers/peers.ts';
import {
  diskLateMs,
  Judgement,
  lastingMs,
  type Report,
  SECONDS_KEPT,
  stallsMore,
  workWhileStalledMs,
} from './judgement.ts';

/** A little less than a second, because the gossip that ends one comes every 500 ms or so. */
const SECOND_MS = 800;
/** A disk whose syncs often take longer is slow, whatever the others do. The alert `WarrenDiskSlow` has the same limit. */
const SLOW_SYNC_MS = 200;
/** The delays after a tick at which a stalling node is probed, in turn. */
const PROBE_DELAYS_MS = [0, 19, 38, 7, 26, 45, 14, 33];

const ms = number('f64');
const reportFrame: Layout<Report> = record({
  syncMs: ms,
  worstSyncMs: ms,
  stallMs: ms,
  workMs: ms,
  roundTrips: map('u16', number<NodeId>('u48'), record({ lateMs: ms, shortestMs: ms })),
  verdict: oneOf([undefined, ...SLOW_CAUSES]),
});

type Measurements = Omit<Report, 'verdict'>;
type Second = Omit<Measurements, 'worstSyncMs'>;

export interface SlowWatchDependencies {
  readonly self: NodeId;
  readonly peers: Peers;
  /** Whether shards have several replicas. If not, no other node can lead them, and an idle disk is no measure for a busy one. */
  readonly isReplicated: boolean;
  readonly store: Pick<NodeStore, 'syncs' | 'unfinishedWork'>;
  readonly clock: Pick<Pulse, 'monotonicMs' | 'lateMs' | 'hurry' | 'after'>;
  /** Returns the CPU time of the process since its start. */
  readonly cpuMs: () => number;
  readonly logger: Logger;
}

/** Measures this node and its peers for `judgement.ts`, and exchanges the reports (R42). */
export class SlowWatch {
  readonly #deps: SlowWatchDependencies;
  readonly #judgement: Judgement;
  /** The last reports of this node and of the linked ones. */
  readonly #reports = new Map<NodeId, Report>();
  readonly #seconds: Second[] = [];
  readonly #stalls = new Waits();
  #secondMs = Number.NEGATIVE_INFINITY;
  #cpuMs = 0;
  #workMs = 0;
  #ticks = 0;
  /** The journal's unfinished work at the last tick, and the time at which a tick saw it first. */
  #writing: number | undefined;
  #writingSinceMs = 0;
  #own: SlowNode | undefined;

  constructor(deps: SlowWatchDependencies) {
    this.#deps = deps;
    this.#judgement = new Judgement(deps.self);
  }

  /** Undefined if this node may lead. */
  get own(): SlowNode | undefined {
    return this.#own;
  }

  /**
   * Whether this node must transfer its leaderships. A slow disk waits while another one may be turning slow, too: the election would then
   * take several slow syncs, and no successor would do better.
   */
  get mustNotLead(): boolean {
    if (this.#own?.cause !== 'disk') return this.#own !== undefined;
    return [...this.#reports].every(([node, report]) => node === this.#deps.self || report.worstSyncMs <= SLOW_SYNC_MS);
  }

  /** Returns the time of the node's late syncs, if its disk is slow by its own numbers. */
  slowSyncMsOf(node: NodeId): number | undefined {
    const report = this.#reports.get(node);
    return report !== undefined && diskLateMs(report) > SLOW_SYNC_MS ? report.syncMs : undefined;
  }

  /** Returns why the node should get no leaderships; undefined if it is well, or is not linked. */
  causeOf(node: NodeId): SlowCause | undefined {
    return this.#reports.get(node)?.verdict ?? (this.slowSyncMsOf(node) === undefined ? undefined : 'disk');
  }

  get isAnySlow(): boolean {
    for (const { verdict } of this.#reports.values()) if (verdict !== undefined) return true;
    return false;
  }

  tick(): void {
    const { clock, store } = this.#deps;
    this.#stalls.add(clock.lateMs);
    const cpuMs = this.#deps.cpuMs();
    this.#workMs = Math.max(this.#workMs, cpuMs - this.#cpuMs);
    this.#cpuMs = cpuMs;
    // The timers of an idle node are too rare to tell a stalled process from a slow network.
    if (this.#own !== undefined) clock.hurry();
    this.#probeStalling();
    if (store.unfinishedWork === this.#writing) return;
    this.#writing = store.unfinishedWork;
    this.#writingSinceMs = clock.monotonicMs();
  }

  /**
   * Under light traffic, most messages to a leader are replies to its own, and so arrive while it runs. Regular ones can keep step with its pauses,
   * too. So a node that reports late timers gets timestamps at uneven times, as clients send their requests.
   */
  #probeStalling(): void {
    const { self, clock, peers } = this.#deps;
    const own = this.#reports.get(self);
    const delayMs = PROBE_DELAYS_MS[this.#ticks++ % PROBE_DELAYS_MS.length]!;
    for (const [node, report] of this.#reports)
      if (own !== undefined && stallsMore(report, own)) clock.after(delayMs, () => peers.timestamp(node, 'control'));
  }

  /** Called with the regular gossip, on whose messages the report rides. */
  tell(): void {
    const { self, clock, peers, isReplicated } = this.#deps;
    const nowMs = clock.monotonicMs();
    const nodes = [...peers.nodes()];
    for (const node of nodes) peers.timestamp(node, 'control');
    if (nowMs - this.#secondMs < SECOND_MS) return;
    this.#secondMs = nowMs;
    const measured = this.#endSecond(nowMs, nodes);
    this.#reports.set(self, { ...measured, verdict: this.#own?.cause });
    const verdict = isReplicated ? this.#judgement.judge(nowMs, this.#reports) : undefined;
    // A standby measures no round trips, so it decides nothing.
    this.#decided(nodes.every(node => peers.roundTrips(node) !== undefined) ? verdict : undefined);
    const report = { ...measured, verdict: this.#own?.cause };
    this.#reports.set(self, report);
    const frame = encoded(reportFrame, report);
    for (const node of report.roundTrips.keys()) peers.send(node, 'control', FrameKind.lateness, 0, frame);
  }

  received(from: NodeId, payload: Uint8Array): void {
    this.#reports.set(from, decoded(reportFrame, payload));
  }

  disconnected(node: NodeId): void {
    this.#reports.delete(node);
  }

  /** Returns the measurements of the last seconds. */
  #endSecond(nowMs: number, nodes: readonly NodeId[]): Measurements {
    const { peers, store } = this.#deps;
    const seconds = this.#seconds;
    if (this.#writing !== undefined) store.syncs.addUnfinished(nowMs - this.#writingSinceMs);
    const latest = new Map<NodeId, { lateMs: number; shortestMs: number }>();
    for (const node of nodes) {
      const trips = peers.roundTrips(node);
      if (trips !== undefined) latest.set(node, { lateMs: trips.takeLateMs(), shortestMs: trips.takeShortestMs() });
    }
    const syncMs = store.syncs.takeLateMs();
    seconds.push({ syncMs, stallMs: this.#stalls.takeLateMs(), workMs: this.#workMs, roundTrips: latest });
    this.#workMs = 0;
    if (seconds.length > SECONDS_KEPT) seconds.shift();
    const roundTrips: typeof latest = new Map();
    for (const node of latest.keys()) {
      const trips = seconds.flatMap(second => second.roundTrips.get(node) ?? []);
      const shortestMs = lastingMs(trips.map(trip => trip.shortestMs));
      roundTrips.set(node, { lateMs: lastingMs(trips.map(trip => trip.lateMs)), shortestMs });
    }
    const lasting = (what: 'syncMs' | 'stallMs'): number => lastingMs(seconds.map(second => second[what]));
    return {
      syncMs: lasting('syncMs'),
      worstSyncMs: Math.max(...seconds.map(second => second.syncMs)),
      stallMs: lasting('stallMs'),
      workMs: workWhileStalledMs(seconds),
      roundTrips,
    };
  }

  #decided(verdict: SlowNode | undefined): void {
    const { logger } = this.#deps;
    if (verdict !== undefined && this.#own === undefined) {
      const { cause, lateMs, othersMs } = verdict;
      const facts = { slow: cause, lateMs: Math.round(lateMs), othersMs: Math.round(othersMs) };
      logger.warn(facts, 'this node is far slower than the others, and transfers its leaderships');
    } else if (verdict === undefined && this.#own !== undefined) logger.info({}, 'this node may lead again');
    this.#own = verdict;
  }
}
