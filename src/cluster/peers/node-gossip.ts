import type { Clock } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import {
  decodeGossip,
  encodeGossip,
  type Gossip,
  type ReportedTime,
  type Shortages,
} from '../metadata/lease-frames.ts';
import { STALE_MS } from '../shard/shard-time.ts';
import { PeerClock } from './peer-clock.ts';
import type { Peers } from './peers.ts';

export interface NodeGossipDependencies {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly peers: Peers;
  readonly own: () => Shortages;
  /** The latest time in the logs of this node's replicated shards. */
  readonly lastEntryMs: () => number;
  readonly times: { own(): readonly ReportedTime[]; told(leader: NodeId, time: ReportedTime): void };
}

const NO_NEWS: Omit<Gossip, 'wallMs'> = { disk: false, memory: false, isLeaving: false, times: [] };

/** State that the nodes send each other with each renewal of their leases, and at once when it changes. */
export class NodeGossip {
  readonly #deps: NodeGossipDependencies;
  readonly #others = new Map<NodeId, Gossip & { readonly clock: PeerClock }>();
  /** The shortages that were sent last. A change is sent at once: under full load, the next regular message may come too late. */
  #lastReported: Shortages = { disk: false, memory: false };
  #isLeaving = false;
  /** Cached, because it is read with every publish. */
  #isAnyShortOfMemory = false;

  constructor(deps: NodeGossipDependencies) {
    this.#deps = deps;
  }

  received(from: NodeId, payload: Uint8Array): void {
    const told = decodeGossip(payload);
    // Only the clock of a standby is of interest: its full disk must not stop publishers (R35).
    const gossip = this.#deps.peers.isStandby(from) ? { ...NO_NEWS, wallMs: told.wallMs } : told;
    const clock = this.#others.get(from)?.clock ?? new PeerClock();
    clock.told(told.wallMs, this.#deps.clock.wallMs(), this.#deps.clock.monotonicMs());
    this.#others.set(from, { ...gossip, clock });
    for (const time of gossip.times) this.#deps.times.told(from, time);
    this.#reconcile();
  }

  tell(): void {
    const { clock, peers, own, times } = this.#deps;
    this.#lastReported = own();
    const gossip = encodeGossip({
      ...this.#lastReported,
      isLeaving: this.#isLeaving,
      wallMs: clock.wallMs(),
      times: times.own(),
    });
    for (const node of peers.nodes()) peers.send(node, 'control', FrameKind.gossip, 0, gossip);
  }

  /** Called when this node is about to stop. */
  leave(): void {
    this.#isLeaving = true;
    this.tell();
  }

  /** Whether the node, which may be this one, has announced over its present link that it is leaving. */
  isLeaving(node: NodeId): boolean {
    if (node === this.#deps.self) return this.#isLeaving;
    return this.#others.get(node)?.isLeaving === true && this.#deps.peers.link(node) !== undefined;
  }

  get isAnyShortOfMemory(): boolean {
    return this.#isAnyShortOfMemory;
  }

  tick(): void {
    this.#reconcile();
    const { disk, memory } = this.#deps.own();
    const told = this.#lastReported;
    if (disk !== told.disk || memory !== told.memory) this.tell();
  }

  /** Returns this node and the nodes linked to it, if they are short of the resource. */
  nodesShortOf(what: keyof Shortages): NodeId[] {
    const { self, peers, own } = this.#deps;
    const others = [...this.#others].filter(([node, gossip]) => gossip[what] && peers.link(node) !== undefined);
    return [...(own()[what] ? [self] : []), ...others.map(([node]) => node)];
  }

  #reconcile(): void {
    this.#isAnyShortOfMemory = this.nodesShortOf('memory').length > 0;
  }

  /**
   * Returns the current wall clock times of these nodes, as far as they are known, the earliest first (R28). After an outage, a bare
   * majority may run, and its earliest clock would decide. So if that one alone is before the log's last entry, it counts as the next one.
   */
  wallClocksMs(nodes: readonly NodeId[]): number[] {
    const { self, clock } = this.#deps;
    const nowMs = clock.monotonicMs();
    const clocks: number[] = [];
    for (const node of nodes) {
      const gossip = this.#others.get(node);
      if (node === self) clocks.push(clock.wallMs());
      else if (gossip !== undefined) clocks.push(nowMs + gossip.clock.offsetMs);
    }
    const [first = 0, second = first] = clocks.sort((a, b) => a - b);
    if (second - first > STALE_MS) {
      const leastMs = this.#deps.lastEntryMs() - STALE_MS;
      if (first < leastMs && second >= leastMs) clocks[0] = second;
    }
    return clocks;
  }
}
