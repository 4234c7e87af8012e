import type { GroupId, NodeId } from '../../lib/ids.ts';
import { handOver, handOverToFast } from '../membership/handover.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { Peers } from '../peers/peers.ts';

/** The maximum lag of the preferred leader, in entries, at the transfer of the leadership. */
const LAG_ENTRIES_MAX = 64;
/** A node without an incarnation for this time cannot reach a majority of group 0. */
const OUTSIDE_MS = 2_000;
/** A node without an incarnation repeats its transfers at this interval, because a voter with one may have been away. */
const ROUND_MS = 30_000;
/** A slow node repeats the transfer of a group after this time. One that fails holds up the group's clients. */
const AGAIN_MS = 5_000;

export interface LeaderBalanceDependencies {
  readonly replicas: Replicas;
  readonly peers: Pick<Peers, 'connectedSinceMs'>;
  readonly hasIncarnation: () => boolean;
  /** Whether a node is leaving; then it gets no leaderships. */
  readonly isLeaving: (node: NodeId) => boolean;
  /** Whether a node is slow; then it gets no leaderships either. */
  readonly isSlow: (node: NodeId) => boolean;
  /** Whether this node is far slower than all others, or on probation. */
  readonly mustNotLead: () => boolean;
}

/**
 * Transfers leaderships back to the nodes that the shard map prefers, so that leaders stay spread after restarts (R5). A node without an
 * incarnation serves no clients, and transfers all its leaderships. So does a slow node (R42).
 */
export class LeaderBalance {
  readonly #options: { readonly self: NodeId; readonly afterMs: number };
  readonly #deps: LeaderBalanceDependencies;
  #lastMs = 0;
  #roundSinceMs: number | undefined;
  /** The transfers of each group in this round: one for each other voter, because those may have no incarnation either. */
  readonly #handedOver = new Map<GroupId, number>();
  /** The latest transfer of each group while this node is slow. */
  readonly #shed = new Map<GroupId, { readonly atMs: number; readonly turn: number }>();

  constructor(options: { readonly self: NodeId; readonly afterMs: number }, deps: LeaderBalanceDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Transfers one shard at a time. The preferred node must have been linked for a while, and be up to date. */
  tick(nowMs: number): void {
    const { self, afterMs } = this.#options;
    const { replicas, peers, hasIncarnation, isLeaving, isSlow, mustNotLead } = this.#deps;
    if (mustNotLead()) this.#shedAll(nowMs);
    if (nowMs - this.#lastMs < afterMs / 10) return;
    this.#lastMs = nowMs;
    if (!hasIncarnation()) {
      if (this.#roundSinceMs === undefined || nowMs - this.#roundSinceMs >= ROUND_MS) {
        this.#roundSinceMs = nowMs;
        this.#handedOver.clear();
      }
      if (nowMs - this.#roundSinceMs >= OUTSIDE_MS) this.#handOver();
      return;
    }
    this.#roundSinceMs = undefined;
    const { members, shards } = replicas.metadata.machine;
    for (const { group, driver } of replicas.shards()) {
      const preferred = shards.get(group)?.preferredLeader;
      if (preferred === undefined || preferred === self || !driver.isServing || isLeaving(preferred)) continue;
      if (isSlow(preferred) || members.currentIncarnation(preferred) === undefined) continue;
      const sinceMs = peers.connectedSinceMs(preferred);
      if (sinceMs === undefined || nowMs - sinceMs < afterMs) continue;
      const peer = driver.raft.status().peers.find(status => status.peer === preferred);
      // A node whose disk hangs answers heartbeats, but has acknowledged no entry of this leader.
      if (peer === undefined || peer.match === 0 || driver.raft.lastId.index - peer.match > LAG_ENTRIES_MAX) continue;
      if (driver.raft.transferLeadership(preferred)) return;
    }
  }

  #shedAll(nowMs: number): void {
    const { replicas, isLeaving, isSlow } = this.#deps;
    const { members, shards } = replicas.metadata.machine;
    for (const { driver } of [replicas.metadata, ...replicas.shards()]) {
      const { atMs = Number.NEGATIVE_INFINITY, turn = 0 } = this.#shed.get(driver.group) ?? {};
      if (driver.raft.role !== 'leader' || nowMs - atMs < AGAIN_MS) continue;
      const staying = shards.get(driver.group)?.replicas;
      const mayLead = (node: NodeId): boolean =>
        !isLeaving(node) &&
        !isSlow(node) &&
        members.currentIncarnation(node) !== undefined &&
        staying?.includes(node) !== false;
      if (handOver(driver, mayLead, turn)) this.#shed.set(driver.group, { atMs: nowMs, turn: turn + 1 });
    }
  }

  #handOver(): void {
    for (const { group, driver } of this.#deps.replicas.shards()) {
      const turn = this.#handedOver.get(group) ?? 0;
      if (!driver.isServing || !driver.raft.acceptsProposals || turn >= driver.raft.membership.voters.length - 1)
        continue;
      if (handOverToFast(driver, node => !this.#deps.isLeaving(node), this.#deps.isSlow, turn))
        this.#handedOver.set(group, turn + 1);
    }
  }
}
