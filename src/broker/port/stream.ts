/** The part of the port for RabbitMQ's stream protocol. */

import type { QueueId } from '../../lib/ids.ts';
import type { FieldTable } from '../../message/field-table.ts';
import type { Outcome } from '../../queue/commands/outcomes.ts';
import type { Result } from './broker.ts';

export { STREAM_NAME_LENGTH_MAX } from '../../queue/commands/limits.ts';
export type { StreamOffset } from '../../queue/commands/stream-offset.ts';

/** The name of the protocol in lists and metrics. */
export const STREAM_PROTOCOL = 'stream';

export type StreamState = Omit<Extract<Outcome, { readonly kind: 'stream-state' }>, 'kind'>;

/** One stream. A later one with the same name is another. Requests take effect in the order of the calls, and after earlier publishes. */
export interface OpenStream {
  readonly id: QueueId;
  readonly name: string;
  /** False when this node knows that the stream was deleted. */
  readonly exists: boolean;
  /** The number of nodes that store the stream. */
  replicaCount(): number;
  /** The offsets of the stream, and the numbers that it has for the reader and the publisher with this name. */
  state(name: string): Promise<Result<StreamState>>;
  /** Clients get no answer. Operators are told of a name that is too long, or one too many. */
  storeOffset(name: string, offset: number): Promise<void>;
}

/** Where a reader is in its stream. The broker updates `next` and `end` before each delivery, and `end` also every few seconds. */
export interface ReaderProgress {
  /** The name that operators see. */
  readonly name: string;
  /** The offset of the next delivery. */
  next: number;
  /** The offset after the newest message, as far as this node knows. */
  end: number;
  /** The first offset that the protocol has got, and keeps until the client has credit. */
  unsent: number | undefined;
}

export const newProgress = (name: string): ReaderProgress => ({ name, next: 0, end: 0, unsent: undefined });

/** The number of messages from the first one that the client has not been sent. */
export const lagOf = ({ next, end, unsent }: ReaderProgress): number => Math.max(0, end - (unsent ?? next));

/** An exchange as a super stream, as this node knows it now. */
export interface SuperStream {
  readonly arguments: FieldTable;
  /** The names of the bound streams, in the order of the partitions. */
  partitions(): readonly string[];
  /** The streams that would get a message with this routing key. */
  route(routingKey: string): readonly string[];
}

/** The argument of a binding with the position of its stream in a super stream. */
export const PARTITION_ORDER = 'x-stream-partition-order';

export interface StreamPublisherRow {
  readonly id: number;
  readonly stream: string;
  /** Empty for a publisher without deduplication. */
  readonly name: string;
  /** The numbers of entries. A sub-entry batch is one. */
  readonly published: number;
  readonly confirmed: number;
  readonly errored: number;
}

export interface StreamConsumerRow {
  readonly id: number;
  readonly stream: string;
  readonly properties: Readonly<Record<string, string>>;
  /** False while another member of its group reads. */
  readonly isActive: boolean;
  readonly credits: number;
  /** The number of messages that the client was sent, and the offset of the last one; before that, the offset at which it begins. */
  readonly consumed: number;
  readonly offset: number;
  /** See `lagOf`. */
  readonly lag: number;
}

/** The publishers and subscriptions of a connection, for operators. */
export interface StreamClients {
  readonly publishers: readonly StreamPublisherRow[];
  readonly consumers: readonly StreamConsumerRow[];
}
