import type { QueueHome } from '../broker/records/topology-records.ts';
import { Arena } from '../lib/arena.ts';
import { TruncatedError } from '../lib/bytes.ts';
import { type GroupId, groupId, incarnation, type NodeId } from '../lib/ids.ts';
import { decoded } from '../lib/layout.ts';
import type { Logger } from '../lib/logger.ts';
import { checkBatch, PAYLOAD_HEADER_BYTES_MAX } from '../queue/commands/entry-codec.ts';
import type { EntryExchange } from '../replication/replica/entry-exchange.ts';
import type { GroupHost } from '../replication/replica/group-host.ts';
import type { ReplicaOptions } from '../replication/replica/replica.ts';
import { decodeChunk, decodeRequest } from '../replication/replica/snapshot-codec.ts';
import { FrameKind } from '../replication/transport/frames.ts';
import { decodeRaftMessage } from '../replication/transport/raft-wire.ts';
import type { PeerLink } from '../replication/transport/transport.ts';
import { decodeGrant, decodeRenewal, decodeTopologyApplied } from './metadata/lease-frames.ts';
import type { MetadataGroup } from './metadata/metadata-group.ts';
import { replyFrame } from './metadata/metadata-replies.ts';
import type { NodeSession } from './node-session/node-session.ts';
import type { Replicas } from './node-session/replicas.ts';
import type { NodeCalls } from './peers/node-calls.ts';
import type { Peers } from './peers/peers.ts';
import { homeOfGroup } from './shard/home-group.ts';
import { RemoteShardLink } from './shard/remote-shard.ts';
import {
  decodeAnswers,
  decodeAttach,
  decodeAttached,
  decodeConsumerCancelled,
  decodeFetch,
  decodeFetched,
  decodeRefused,
} from './shard/shard-frames.ts';
import type { ShardLeaderRole } from './shard/shard-leader-role.ts';
import type { SlowWatch } from './slow-nodes/slow-watch.ts';

export interface ClusterDispatchOptions {
  readonly self: NodeId;
  readonly replica: Pick<ReplicaOptions, 'entryBytesMax'>;
  readonly deliveryFrameBytesMax: number;
  /** Deliveries wait with the leader while more bytes than this are queued for a peer. */
  readonly queuedBytesMax: number;
}

export interface ClusterDispatchDependencies {
  readonly host: GroupHost;
  readonly peers: Peers;
  readonly metadata: () => MetadataGroup;
  readonly nodeSession: () => NodeSession | undefined;
  /** Returns this node's leader role for the home, whether or not it leads. */
  readonly leaderOf: (home: QueueHome) => ShardLeaderRole | undefined;
  readonly gossip: (node: NodeId, payload: Uint8Array) => void;
  readonly slow: Pick<SlowWatch, 'received'>;
  readonly monotonicMs: () => number;
  readonly stamps: (node: NodeId, link: PeerLink, payload: Uint8Array) => void;
  readonly load: (node: NodeId, payload: Uint8Array) => void;
  readonly leads: (node: NodeId, group: GroupId, payload: Uint8Array) => void;
  readonly replicas: Pick<Replicas, 'snapshotRequested' | 'snapshotReceived' | 'stateHashReceived' | 'roomWanted'>;
  readonly entries: EntryExchange;
  readonly calls: NodeCalls;
  readonly logger: Logger;
  /** Called when clients are active, so this node is not idle. */
  readonly hurry: () => void;
}

/** The frames that a node accepts from a standby. None of them changes data: they ask for the log, answer, or tell the time (R35). */
const FROM_STANDBYS: ReadonlySet<number> = new Set([
  FrameKind.raft,
  FrameKind.snapshotRequest,
  FrameKind.entryWanted,
  FrameKind.stateHash,
  FrameKind.gossip,
  FrameKind.call,
  FrameKind.callAnswer,
]);

/** Decodes the frames of other nodes and passes them on. Invalid frames are dropped and logged. */
export class ClusterDispatch {
  readonly #options: ClusterDispatchOptions;
  readonly #deps: ClusterDispatchDependencies;
  readonly #memory = new Arena();

  constructor(options: ClusterDispatchOptions, deps: ClusterDispatchDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  received(from: NodeId, link: PeerLink, kind: number, group: number, payload: Uint8Array): void {
    if (link.peer.isStandby && !FROM_STANDBYS.has(kind)) return;
    try {
      this.#dispatch(from, link, kind, group, payload);
    } catch (error) {
      if (!(error instanceof TruncatedError)) throw error;
      this.#deps.logger.warn(
        { peer: link.peer.nodeName, kind, err: error },
        'dropped an incomplete frame from another node',
      );
    }
  }

  #dispatch(from: NodeId, link: PeerLink, kind: number, group: number, payload: Uint8Array): void {
    const { host, peers, metadata, nodeSession, gossip, calls } = this.#deps;
    switch (kind) {
      case FrameKind.raft: {
        const message = decodeRaftMessage(payload);
        if (message?.from === from && message.to === this.#options.self) host.step(groupId(group), message);
        return;
      }
      case FrameKind.timestamp:
        peers.roundTrips(from)?.received(payload, this.#deps.monotonicMs());
        return;
      case FrameKind.lateness:
        this.#deps.slow.received(from, payload);
        return;
      case FrameKind.leaseRenewal:
        metadata().leaderRole.renew(decodeRenewal(from, payload));
        return;
      case FrameKind.leaseGrant: {
        const { incarnation: started, sentMs, grant } = decodeGrant(payload);
        if (nodeSession()?.self.incarnation === started) nodeSession()?.lease.granted(sentMs, grant);
        return;
      }
      case FrameKind.topologyApplied: {
        const applied = decodeTopologyApplied(payload);
        metadata().leaderRole.topologyApplied(from, incarnation(applied.incarnation), applied.index);
        return;
      }
      case FrameKind.gossip:
        gossip(from, payload);
        return;
      case FrameKind.stamps:
        this.#deps.stamps(from, link, payload);
        return;
      case FrameKind.leads:
        this.#deps.leads(from, groupId(group), payload);
        return;
      case FrameKind.load:
        this.#deps.load(from, payload);
        return;
      case FrameKind.metadataRequest:
        if (!metadata().leaderRole.request(payload.slice()))
          peers.send(from, 'clients', FrameKind.metadataNotLeader, 0, EMPTY);
        return;
      case FrameKind.metadataNotLeader:
        nodeSession()?.metadata.turnedAway();
        return;
      case FrameKind.metadataReply: {
        const { incarnation: started, number, reply } = decoded(replyFrame, payload);
        if (nodeSession()?.self.incarnation === started) nodeSession()?.metadata.replied(number, reply);
        return;
      }
      case FrameKind.attach:
      case FrameKind.batch:
      case FrameKind.fetch:
        this.#toLeader(from, link, kind, group, payload);
        return;
      case FrameKind.snapshotRequest:
        this.#deps.replicas.snapshotRequested(from, groupId(group), decodeRequest(payload));
        return;
      case FrameKind.snapshotChunk:
        this.#deps.replicas.snapshotReceived(from, groupId(group), decodeChunk(payload));
        return;
      case FrameKind.stateHash:
        this.#deps.replicas.stateHashReceived(from, groupId(group), payload);
        return;
      case FrameKind.cutHistories:
        this.#deps.replicas.roomWanted(groupId(group), payload);
        return;
      case FrameKind.entryWanted:
      case FrameKind.entryAnswer:
        this.#deps.entries.received(from, kind, groupId(group), payload);
        return;
      case FrameKind.call:
      case FrameKind.callAnswer:
        calls.received(from, kind, payload);
        return;
      default:
        this.#toClient(from, kind, group, payload);
    }
  }

  #toLeader(from: NodeId, link: PeerLink, kind: number, group: number, payload: Uint8Array): void {
    this.#deps.hurry();
    const leader = this.#deps.leaderOf(homeOfGroup(groupId(group), this.#options.self));
    if (leader !== undefined && kind === FrameKind.attach) {
      const { host } = this.#deps;
      const shardLink: RemoteShardLink = new RemoteShardLink(
        {
          group: groupId(group),
          frameBytesMax: this.#options.deliveryFrameBytesMax,
          queuedBytesMax: this.#options.queuedBytesMax,
        },
        { link, wantsFlush: wanting => host.wakeLink(wanting) },
      );
      leader.attach(decodeAttach(from, payload), shardLink);
      return;
    }
    if (kind === FrameKind.fetch) {
      if (leader?.fetch(from, decodeFetch(payload))) return;
    } else if (leader !== undefined) {
      const check = checkBatch(payload, this.#options.replica.entryBytesMax - PAYLOAD_HEADER_BYTES_MAX);
      if (check.ok && check.value.node === from && this.#propose(leader, from, payload)) return;
      if (!check.ok) {
        this.#deps.logger.error(
          { peer: link.peer.nodeName, problem: check.error },
          'received a malformed batch from another node',
        );
        leader.expel(from);
        return;
      }
      // The node's next batches would leave a gap, so none is taken until it has attached again.
      leader.detach(from);
    }
    this.#deps.peers.send(from, 'clients', FrameKind.notLeader, group, EMPTY);
  }

  #propose(leader: ShardLeaderRole, from: NodeId, payload: Uint8Array): boolean {
    const batch = this.#memory.copy(payload);
    const isTaken = leader.batch(from, batch);
    Arena.release(batch);
    return isTaken;
  }

  #toClient(from: NodeId, kind: number, group: number, payload: Uint8Array): void {
    this.#deps.hurry();
    const { nodeSession, peers } = this.#deps;
    const client = nodeSession()?.client(homeOfGroup(groupId(group), from));
    // Frames of a node that this one does not follow are dropped: after an attach, the leader repeats their content.
    if (client === undefined || !peers.isLeader(from, groupId(group), client.leader)) return;
    switch (kind) {
      case FrameKind.attached:
        decodeAttached(payload, client);
        return;
      case FrameKind.answers:
        decodeAnswers(payload, client);
        return;
      case FrameKind.deliveries:
        peers.assembler(from, client)?.deliveries(payload);
        return;
      case FrameKind.deliveryPiece:
        peers.assembler(from, client)?.piece(payload);
        return;
      case FrameKind.fetched:
        decodeFetched(payload, client);
        return;
      case FrameKind.consumerCancelled:
        decodeConsumerCancelled(payload, client);
        return;
      case FrameKind.refused:
        decodeRefused(this.#options.self, payload, client);
        return;
      case FrameKind.notLeader:
        client.turnedAway();
    }
  }
}

const EMPTY = new Uint8Array(0);
