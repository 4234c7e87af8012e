import { ByteWriter } from '../../lib/bytes.ts';
import type { GroupId, NodeId } from '../../lib/ids.ts';
import type { Pulse } from '../../lib/pulse.ts';
import { epochOf } from '../../raft/epochs.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import { encodeRaftMessage, laneOf } from '../../replication/transport/raft-wire.ts';
import type { Lane, PeerLink } from '../../replication/transport/transport.ts';
import { RemoteShardLeader } from '../shard/remote-shard.ts';
import { DeliveryAssembler } from '../shard/shard-frames.ts';
import type { ShardLeaderPort, ShardLink } from '../shard/shard-link.ts';
import { RoundTrips } from './round-trips.ts';

/** No timestamp is sent behind more bytes than this, because it would measure the load. */
const TIMESTAMP_BEHIND_BYTES_MAX = 16 * 1024;

interface Peer {
  readonly link: PeerLink;
  readonly connectedMs: number;
  readonly roundTrips: RoundTrips | undefined;
  /** The leaders on that node, by group and term: clients must attach to each new one. */
  readonly leaders: Map<string, RemoteShardLeader>;
  /** Each is freed with its receiver, because a link can outlast the receiver's incarnation. */
  readonly assemblers: WeakMap<ShardLink, DeliveryAssembler>;
}

/** The nodes that this one is linked to. */
export class Peers {
  readonly #queuedBytesMax: number;
  readonly #isStandby: boolean;
  readonly #clock: Pick<Pulse, 'monotonicMs' | 'isIdle'>;
  readonly #byNode = new Map<NodeId, Peer>();
  readonly #writer = new ByteWriter(512);

  constructor(
    options: { readonly queuedBytesMax: number; readonly isStandby?: boolean },
    clock: Pick<Pulse, 'monotonicMs' | 'isIdle'>,
  ) {
    this.#isStandby = options.isStandby === true;
    this.#clock = clock;
    this.#queuedBytesMax = options.queuedBytesMax;
  }

  connected(node: NodeId, link: PeerLink): void {
    const { isStandby } = link.peer;
    const roundTrips = !isStandby && !this.#isStandby ? new RoundTrips() : undefined;
    const connectedMs = this.#clock.monotonicMs();
    this.#byNode.set(node, { link, connectedMs, roundTrips, leaders: new Map(), assemblers: new WeakMap() });
  }

  /** Returns false if the node has another link already. */
  disconnected(node: NodeId, link: PeerLink): boolean {
    if (this.#byNode.get(node)?.link !== link) return false;
    this.#byNode.delete(node);
    return true;
  }

  link(node: NodeId): PeerLink | undefined {
    return this.#byNode.get(node)?.link;
  }

  /** The linked nodes without standbys. */
  *nodes(): IterableIterator<NodeId> {
    for (const node of this.#byNode.keys()) if (!this.isStandby(node)) yield node;
  }

  *standbys(): IterableIterator<NodeId> {
    for (const node of this.#byNode.keys()) if (this.isStandby(node)) yield node;
  }

  isStandby(node: NodeId): boolean {
    return this.#byNode.get(node)?.link.peer.isStandby === true;
  }

  connectedSinceMs(node: NodeId): number | undefined {
    return this.#byNode.get(node)?.connectedMs;
  }

  send(
    node: NodeId,
    lane: 'control' | 'clients' | 'log',
    kind: FrameKind,
    group: number,
    payload: Uint8Array,
    more?: readonly Uint8Array[],
  ): boolean {
    const link = this.link(node);
    if (link === undefined) return false;
    link.send(lane, kind, group, payload, more);
    return true;
  }

  /** Messages to a node without a link are dropped, because Raft repeats them. */
  sendRaft(message: RaftMessage, group: GroupId): void {
    const link = this.link(message.to);
    if (link === undefined) return;
    this.#writer.reset();
    const payloads = encodeRaftMessage(this.#writer, message);
    const lane = laneOf(message);
    link.send(lane, FrameKind.raft, group, this.#writer.view(), payloads);
    // An idle node saves this work; its gossip has timestamps, too.
    if (!this.#clock.isIdle) this.timestamp(message.to, lane);
  }

  /** Returns the round trips on the present link; undefined without a link, and for a standby. */
  roundTrips(node: NodeId): RoundTrips | undefined {
    return this.#byNode.get(node)?.roundTrips;
  }

  /** Adds a timestamp to the message that the lane sends in this turn, if one is due. */
  timestamp(node: NodeId, lane: Lane): void {
    const peer = this.#byNode.get(node);
    if (peer?.roundTrips === undefined || peer.link.queuedBytes(lane) > TIMESTAMP_BEHIND_BYTES_MAX) return;
    const frame = peer.roundTrips.frame(this.#clock.monotonicMs());
    if (frame !== undefined) peer.link.send(lane, FrameKind.timestamp, 0, frame);
  }

  /** Returns the leader of a group in a term on another node; undefined without a link. The object stays the same for the same link. */
  shardLeader(node: NodeId, group: GroupId, term: number): RemoteShardLeader | undefined {
    const peer = this.#byNode.get(node);
    if (peer === undefined || !peer.link.isOpen) return undefined;
    const key = `${group}/${term}`;
    let leader = peer.leaders.get(key);
    if (leader === undefined) {
      for (const old of peer.leaders.keys()) if (old.startsWith(`${group}/`)) peer.leaders.delete(old);
      leader = new RemoteShardLeader(peer.link, group, this.#queuedBytesMax, epochOf(term));
      peer.leaders.set(key, leader);
    }
    return leader;
  }

  /** Whether `leader` is the group's leader on that node, over its present link. */
  isLeader(node: NodeId, group: GroupId, leader: ShardLeaderPort | undefined): boolean {
    const peer = this.#byNode.get(node);
    if (peer === undefined || leader === undefined) return false;
    for (const [key, known] of peer.leaders) if (known === leader) return key.startsWith(`${group}/`);
    return false;
  }

  /** Returns the decoder for the deliveries from a node to `receiver`. */
  assembler(node: NodeId, receiver: ShardLink): DeliveryAssembler | undefined {
    const assemblers = this.#byNode.get(node)?.assemblers;
    if (assemblers === undefined) return undefined;
    let known = assemblers.get(receiver);
    if (known === undefined) {
      known = new DeliveryAssembler(receiver);
      assemblers.set(receiver, known);
    }
    return known;
  }
}
