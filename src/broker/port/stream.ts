/** The part of the port for RabbitMQ's stream protocol. */

import type { QueueId } from '../../lib/ids.ts';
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
  /** How far the times of arrival are behind the time of day, usually by a tenth of a second (R28). */
  behindMs(): number;
  /** The offsets of the stream, and the numbers that it has for the reader and the publisher with this name. */
  state(name: string): Promise<Result<StreamState>>;
  /** The error is `invalid` for a name that is too long, or one too many. */
  storeOffset(name: string, offset: number): Promise<Result<void>>;
}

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
  /** The number of messages so far, and the offset of the last one. */
  readonly consumed: number;
  readonly offset: number;
}

/** The publishers and subscriptions of a connection, for operators. */
export interface StreamClients {
  readonly publishers: readonly StreamPublisherRow[];
  readonly consumers: readonly StreamConsumerRow[];
}
