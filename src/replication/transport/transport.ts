import type { Incarnation, NodeId } from '../../lib/ids.ts';
import type { Result } from '../../lib/result.ts';
import { FRAME_OVERHEAD_BYTES_MAX } from './envelope-codec.ts';

/**
 * The port between the cluster layer and the network. Two nodes are connected by a link of three lanes. Each lane keeps its order,
 * and a slow or full lane never delays another one (R8).
 *
 * - `control`: heartbeats, votes, append responses, leases.
 * - `log`: append requests, followed by snapshot chunks.
 * - `clients`: forwarded commands, answers, deliveries; limited by a node's send buffer for a shard, and by the credit of consumers.
 *
 * Nothing is repeated: the last frames on a link that breaks may be lost. A new link starts empty.
 */
export interface Transport {
  /** Takes calls from other nodes. */
  start(): Promise<StartResult>;
  /** Keeps a link to the peer open from now on. A known name gets the new address. */
  addPeer(peer: PeerAddress): void;
  /** Closes the link, if there is one, and stops connecting. */
  removePeer(nodeName: string): void;
  /** The open link to a node. */
  link(nodeName: string): PeerLink | undefined;
  /** Closes all links and accepts no more calls. No callback follows. */
  close(): Promise<void>;
}

export interface PeerAddress {
  readonly nodeName: string;
  /** `host:port`; the host is a name or an address (IPv6 in brackets). */
  readonly address: string;
  /** Whether the address is from this node's configuration. It then wins over the one that the peer names, which may be of another network. */
  readonly isConfigured?: boolean;
}

/** `takenAt`: addresses at which another process uses the port. */
export type StartResult = Result<
  { readonly port: number; readonly takenAt: readonly string[] },
  { readonly code: 'port-in-use' | 'cannot-listen'; readonly text: string }
>;

export type Lane = 'control' | 'log' | 'clients';
export const LANES: readonly Lane[] = ['control', 'log', 'clients'];

/** The maximum size of a gRPC message between nodes (R8). */
export const MESSAGE_BYTES_MAX = 256 * 1024;
/** The maximum payload of one frame; a larger one is an error of the sender. */
export const FRAME_PAYLOAD_BYTES_MAX = MESSAGE_BYTES_MAX - FRAME_OVERHEAD_BYTES_MAX;

/** One link, from its opening to its end. After a break, a new object represents the next one. */
export interface PeerLink {
  /** The identity that the other node sent when the link was opened. */
  readonly peer: NodeIdentity;
  /** The third node that forwards all frames, if the two nodes cannot reach each other. */
  readonly over?: string;
  readonly isOpen: boolean;
  /**
   * Queues one frame. Its payload is `payload` followed by `more`, together at most `FRAME_PAYLOAD_BYTES_MAX` bytes, which are copied
   * before the call returns. All frames of one turn of the event loop are sent together, in order for each lane. On a closed link the frame
   * is dropped. @param kind 0 to 255, the type of the payload, which the cluster layer defines.
   */
  send(lane: Lane, kind: number, group: number, payload: Uint8Array, more?: readonly Uint8Array[]): void;
  /** The bytes queued on a lane that the operating system has not accepted yet. */
  queuedBytes(lane: Lane): number;
  /** Closes this link; a new one follows as soon as possible. */
  end(reason: string): void;
}

/** The information that a node sends about itself when a link is opened. */
export interface NodeIdentity {
  readonly nodeName: string;
  /** A random id, created at the first start: distinguishes two data directories of one node name (R9). */
  readonly directoryId: string;
  readonly clusterName: string;
  /** Undefined until the cluster is formed, or this node has joined it. */
  readonly clusterId: string | undefined;
  readonly nodeId: NodeId | undefined;
  readonly incarnation: Incarnation | undefined;
  /** Whether the data directory was never used (R9). */
  readonly isDirectoryEmpty: boolean;
  /** The address at which other nodes reach this one, `host:port`. */
  readonly address: string;
  /** The newest version of the machines' behaviour that its build supports (R22). */
  readonly newestVersion: number;
  /** The time of day of the other node; 0 if its release does not send it. */
  readonly wallMs: number;
  /** Whether the node only follows the cluster, or wants to join it in this way. */
  readonly isStandby?: boolean;
  /** Further data of the cluster layer for the decision, for example the known members. At most 64 KiB. */
  readonly clusterState: Uint8Array;
}

export const CLUSTER_STATE_BYTES_MAX = 64 * 1024;

/**
 * `reason` is one sentence for the operators of both nodes. `isFinal`: the other node must never use its data directory again. `isTheirs`:
 * the other node belongs to another cluster, and must decide what follows from that.
 */
export type LinkDecision =
  | { readonly accept: true; readonly isTheirs?: boolean }
  | { readonly accept: false; readonly reason: string; readonly isFinal?: boolean };

/** The cluster layer's side of the port. Callbacks come from the event loop; only `removePeer` calls `disconnected` directly. */
export interface TransportListener {
  /** Returns the present identity of this node; called for every handshake. */
  identity(): NodeIdentity;
  /** Decides on a peer that has proved the shared secret, and whose version, cluster and name are compatible. Both sides decide. */
  decide(peer: NodeIdentity): LinkDecision;
  /** Called when a handshake failed for a permanent reason: once for each peer and reason, until there is a link. */
  refused(peer: string, reason: string): void;
  /**
   * Called for every attempt in which a peer refused this node. Unknown callers cannot cause it. `isFinal`: this node must never use its
   * data directory again.
   */
  turnedAway(peer: string, reason: string, isFinal?: boolean): void;
  /** Called when a peer could not be reached at any of its addresses for some seconds: once, until there was a link. */
  unreached(peer: string, reason: string): void;
  connected(link: PeerLink): void;
  disconnected(link: PeerLink, reason: string): void;
  /**
   * Called when nothing listens at the address of a peer whose link broke, because its process has ended (R10). A hint, at most once after
   * each `disconnected`, usually within milliseconds.
   */
  processGone(nodeName: string): void;
  /** Called for each frame. `payload` is valid during the call only, so it must be copied if it is kept (R20). */
  received(link: PeerLink, lane: Lane, kind: number, group: number, payload: Uint8Array): void;
  /** Called after all frames of one message of `bytes` bytes, so that they can be processed together. */
  receivedAll(link: PeerLink, lane: Lane, bytes: number): void;
}
