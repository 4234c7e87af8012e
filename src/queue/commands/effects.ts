import type { ConsumerId, Incarnation, LogIndex, NodeId, QueueId } from '../../lib/ids.ts';
import type { DeathReason } from '../../message/death-headers.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { DeadLetterEnd } from './commands.ts';
import type { Outcome } from './outcomes.ts';
import type { QueueConfig } from './queue-config.ts';

/**
 * The location of a message block. Without `pieces`, the block is at `entry` and `position`. With `pieces`, it is their
 * concatenation, and `entry` and `position` are those of the first piece.
 */
export interface BodyReference extends BodyPiece {
  readonly pieces: readonly BodyPiece[] | undefined;
}

export interface StreamMessage extends BodyReference {
  readonly offset: number;
  /** Shard time. */
  readonly arrivedMs: number;
}

/** The consumer of a delivery. Each consumer has one such object, so the machine's addresses can be compared by identity. */
export interface ConsumerAddress {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly consumer: ConsumerId;
  readonly queue: QueueId;
}

/** The offset of a message that is not in a stream. */
export const NO_OFFSET = -1;

/** Deliveries as columns, in the order in which they were decided. The numbers of one consumer ascend without gaps. */
export class DeliveryList {
  readonly consumers: ConsumerAddress[] = [];
  readonly numbers: number[] = [];
  readonly entries: LogIndex[] = [];
  readonly positions: number[] = [];
  /** The length of the message block; for a large message, of all pieces together. */
  readonly lengths: number[] = [];
  /** See `countOf`; before version `countedReleases`, the number of failures or `NEVER_FAILED`. Above 0, the message carries `redelivered`. */
  readonly deliveryCounts: number[] = [];
  /** The pieces of large messages, by index in the columns. */
  readonly large = new Map<number, readonly BodyPiece[]>();
  /** The stream offsets of messages from streams, by index in the columns. */
  readonly offsets: number[] = [];
  /** The shard times at which messages arrived in their streams, by index in the columns. Empty before version 73. */
  readonly arrivals: number[] = [];

  get length(): number {
    return this.numbers.length;
  }

  add(address: ConsumerAddress, number: number, body: BodyReference, deliveryCount: number): void {
    if (body.pieces) this.large.set(this.numbers.length, body.pieces);
    this.addPlain(address, number, body.entry, body.position, body.length, deliveryCount);
  }

  addPlain(
    address: ConsumerAddress,
    number: number,
    entry: LogIndex,
    position: number,
    length: number,
    deliveryCount: number,
  ): void {
    this.consumers.push(address);
    this.numbers.push(number);
    this.entries.push(entry);
    this.positions.push(position);
    this.lengths.push(length);
    this.deliveryCounts.push(deliveryCount);
  }

  /** The message's offset in its stream; `NO_OFFSET` in other queues. */
  offsetAt(i: number): number {
    return this.offsets.length === 0 ? NO_OFFSET : (this.offsets[i] ?? NO_OFFSET);
  }

  bodyAt(i: number): BodyReference {
    return {
      entry: this.entries[i]!,
      position: this.positions[i]!,
      length: this.lengths[i]!,
      pieces: this.large.get(i),
    };
  }
}

/**
 * Changes of live bytes per entry, as columns; consecutive changes of one entry are summed. A message that entered n queues counts an n-th
 * part of its bytes, rounded up, for each reference. Over a message's life, the released bytes equal the added ones.
 */
export class BodyAccount {
  readonly entries: LogIndex[] = [];
  readonly bytes: number[] = [];

  add(entry: LogIndex, bytes: number): void {
    const last = this.entries.length - 1;
    if (last >= 0 && this.entries[last] === entry) {
      this.bytes[last]! += bytes;
      return;
    }
    this.entries.push(entry);
    this.bytes.push(bytes);
  }
}

export interface SequencedOutcome {
  readonly sequence: number;
  readonly outcome: Outcome;
}

/**
 * All commands of this client session up to `throughSequence` are decided. A sequence of the batch that is not listed has its default outcome:
 * accepted (enqueue), done (all others).
 */
export interface SessionAnswer {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  readonly throughSequence: number;
  /** Outcomes of the answered batch, ascending by sequence. */
  readonly outcomes: readonly SequencedOutcome[];
}

/** Why no command of a batch was executed. */
export type BatchRefusal =
  | {
      readonly reason: 'gap';
      readonly node: NodeId;
      readonly incarnation: Incarnation;
      /** The next sequence that the shard accepts. The client session repeats its commands from there. */
      readonly expectedSequence: number;
    }
  | { readonly reason: 'fenced'; readonly node: NodeId; readonly incarnation: Incarnation };

export interface NamedQueue {
  readonly id: QueueId;
  readonly vhost: string;
  readonly name: string;
}

/** Consecutive messages that a queue has given up for the same reason. */
export interface GivenUp {
  readonly id: QueueId;
  readonly config: QueueConfig;
  readonly reason: DeathReason;
  /** Whether the messages are dead letters now. Otherwise, they are lost. */
  readonly isKept: boolean;
  count: number;
}

/** Dead letters of a queue that have ended in the same way. */
export interface DeadLettersEnded {
  readonly id: QueueId;
  readonly config: QueueConfig;
  readonly how: DeadLetterEnd;
  readonly count: number;
}

/** A delivery from a queue with a rate. */
export interface PacedDelivery {
  readonly queue: QueueId;
  /** 0: the message has no group. */
  readonly group: number;
}

/**
 * Why a queue stays in its shard. `publishes`: publishes of a node may be on their way. `history`: it has a history, is a stream, or
 * remembers how its messages ended. `auto-delete`: its last consumer may be cancelled during the move. `marks`: its state exceeds
 * `MOVED_STATE_BYTES_MAX`. The queue could leave its messages behind, but: `taken`: a client holds single ones; `ids`: their ids count for new
 * messages; `ttl`: new ones might expire before consumers come; `rate`: an operator has set its rate.
 */
export type DepartureRefusal =
  | 'messages'
  | 'letters'
  | 'publishes'
  | 'history'
  | 'auto-delete'
  | 'marks'
  | 'gone'
  | 'taken'
  | 'ids'
  | 'ttl'
  | 'rate'
  | 'delayed'
  | 'deferred'
  | 'parts';

/** This replica's running hash differs from the leader's. The replica must stop and be restored (R22). */
export interface Divergence {
  readonly index: LogIndex;
  readonly leaderHash: number;
  readonly ownHash: number;
}

/**
 * The effects of one `apply`, which are the same on every replica. Every replica carries out `bodiesAdded`, `bodiesReleased` and
 * `divergence`, and only the leader carries out the others. Effects that must not be lost with a leader can be derived from the state
 * again.
 */
export class ShardEffects {
  readonly deliveries = new DeliveryList();
  readonly paced: PacedDelivery[] = [];
  readonly answers: SessionAnswer[] = [];
  readonly refusals: BatchRefusal[] = [];
  /** Consumers that lost their queue. Their nodes tell the clients (`basic.cancel`) and close the consumers. */
  readonly consumersCancelled: ConsumerAddress[] = [];
  /** Queues that were created here. Their settings may be older than those of group 0. */
  readonly queuesCreated: QueueId[] = [];
  /** Queues that were deleted here. Group 0 must remove their names (R3). */
  readonly queuesDeleted: NamedQueue[] = [];
  /** Queues whose dead letters have changed, without consecutive duplicates. */
  readonly deadLetters: QueueId[] = [];
  /** Queues that use or want more or less of their shared limits, without consecutive duplicates. */
  readonly limited: QueueId[] = [];
  /** Streams whose readers may have something to fetch, or have ended, each with the messages that it has dropped on their arrival. */
  streams: Map<QueueId, StreamMessage[]> | undefined = undefined;
  /** For each command about bundles, the size of its bundle; 0 if it has none. */
  bundling: number[] | undefined = undefined;
  /** Whether another node gives the permits for shared limits from now on. */
  hasNewLimiter = false;
  /** The results of `depart`. `obstacle`: why the queue is still here. */
  readonly departures: { readonly queue: QueueId; readonly obstacle: DepartureRefusal | undefined }[] = [];
  readonly givenUp: GivenUp[] = [];
  readonly deadLettersEnded: DeadLettersEnded[] = [];
  readonly bodiesAdded = new BodyAccount();
  readonly bodiesReleased = new BodyAccount();
  divergence: Divergence | undefined = undefined;
  /** Work is left over, for which the leader proposes `continue`. */
  continuationWanted = false;

  addDeadLetters(queue: QueueId): void {
    if (this.deadLetters.at(-1) !== queue) this.deadLetters.push(queue);
  }

  /** Returns the list of the stream's dropped messages. */
  addStream(stream: QueueId): StreamMessage[] {
    this.streams ??= new Map();
    return this.streams.getOrInsertComputed(stream, () => []);
  }

  addBundling(bytes: number): void {
    this.bundling ??= [];
    this.bundling.push(bytes);
  }

  addLimited(queue: QueueId): void {
    if (this.limited.at(-1) !== queue) this.limited.push(queue);
  }

  addGivenUp({ id, config }: Pick<GivenUp, 'id' | 'config'>, reason: DeathReason, isKept: boolean): void {
    const last = this.givenUp.at(-1);
    if (last?.id === id && last.reason === reason && last.isKept === isKept) last.count++;
    else this.givenUp.push({ id, config, reason, isKept, count: 1 });
  }
}
