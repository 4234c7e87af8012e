import type { QueueId } from '../../lib/ids.ts';

/** The dead letters of one deleted queue that cannot be sent. */
export interface LeftDeadLetterRow {
  readonly queue: QueueId;
  readonly vhost: string;
  readonly name: string;
  readonly exchange: string;
  readonly messages: number;
  /** The time of the oldest one. */
  readonly sinceMs: number;
  /** A text for operators. */
  readonly reason: string;
}

/** In ascending order of queues. */
export interface LeftDeadLetterPage {
  readonly rows: readonly LeftDeadLetterRow[];
  /** Undefined on the last page. */
  readonly next: QueueId | undefined;
}
