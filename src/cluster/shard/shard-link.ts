import type { HomeDelivery } from '../../broker/gateway/gateway.ts';
import { type ConsumerId, consumerId, type Incarnation, type NodeId } from '../../lib/ids.ts';
import { type BatchRefusal, NO_OFFSET, type SequencedOutcome } from '../../queue/commands/effects.ts';

/** The first request of a node to the leader of a shard, for each new leader and each new stream (R25). */
export interface AttachRequest {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  /** The number of this attach. The answer repeats it, so that an answer to an earlier attach is recognised. */
  readonly attach: number;
  /** The leader repeats outcomes above this sequence number. */
  readonly answeredThrough: number;
  /** All consumers of the node in this shard, with the last delivery number that arrived. The shard drops all others. */
  readonly consumers: readonly { readonly consumer: ConsumerId; readonly last: number }[];
}

/** The position of a stream's reader, and its limits, which are cumulative as in `Credit` (R39). */
export interface FetchRequest {
  readonly consumer: ConsumerId;
  /** The offset of the next message. */
  readonly offset: number;
  /** The last delivery that has arrived or was withdrawn, and the size of all messages that the reader has got. */
  readonly last: number;
  readonly bytes: number;
  readonly deliverThrough: number;
  readonly bytesThrough: number;
  /** Above 0, the leader repeats this number in `fetched`. */
  readonly question: number;
}

/** Requests of a node to a shard's leader, on this node or another one. */
export interface ShardLeaderPort {
  /** Rises with each recovery of the shard. */
  readonly epoch: number;
  attach(request: AttachRequest, client: ShardLink): void;
  /** Returns false if the batch cannot be taken now. The leader may keep the bytes, so the sender must not change them. */
  batch(from: NodeId, bytes: Uint8Array): boolean;
  /** Returns false if the fetches cannot be taken now. */
  fetch(from: NodeId, requests: readonly FetchRequest[]): boolean;
}

/** One object for all deliveries of a sender, which sets its fields for each. */
export class ShardDelivery implements HomeDelivery {
  consumer = consumerId(1);
  number = 0;
  deliveryCount = 0;
  offset = NO_OFFSET;
  arrivedMs?: number | undefined = undefined;
  /** Only fetched deliveries have it. */
  streamEnd?: number | undefined = undefined;
  /** Whether numbers may be missing before this one because they were withdrawn; true only in the answer to an attach. */
  mayLeap = false;
  content: Uint8Array = new Uint8Array(0);
  more: readonly Uint8Array[] = [];
}

/** Messages of a shard's leader to one attached node, in log order. */
export interface ShardLink {
  /** While this is true, deliveries should wait with the leader. */
  readonly isCongested: boolean;
  /**
   * While this is true, fetches should wait. They stop earlier than deliveries, so that readers leave room for jobs and answers.
   * A link within a node is never busy.
   */
  readonly isBusy?: boolean;
  /**
   * The first call for an attach; all calls until `detached` belong to it. The stream continues after `lastSequence`; the shard does not
   * have the `unknown` consumers.
   */
  attached(incarnation: Incarnation, attach: number, lastSequence: number, unknown: readonly ConsumerId[]): void;
  answered(throughSequence: number, outcomes: readonly SequencedOutcome[]): void;
  /** The delivery is valid during the call only. */
  deliver(delivery: Readonly<ShardDelivery>): void;
  /** The leader has sent all messages that it has for the fetch with this question. */
  fetched(consumer: ConsumerId, question: number): void;
  consumerCancelled(consumer: ConsumerId): void;
  refused(refusal: BatchRefusal): void;
  /** The last call for this attach. Collected deliveries that were not sent must be dropped. */
  detached(): void;
}
