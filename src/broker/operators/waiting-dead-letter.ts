import type { QueueId } from '../../lib/ids.ts';
import type { DeathReason } from '../../message/death-headers.ts';
import type { FailedAttempt } from '../../message/failure-reason.ts';
import type { QueueConfig } from '../../queue/commands/queue-config.ts';

/** The position of a dead letter among those of its shard. */
export interface DeadLetterPosition {
  /** The queue that has dead-lettered the message. It may be deleted. */
  readonly queue: QueueId;
  readonly number: number;
}

/** A dead letter that waits for its target. */
export interface WaitingDeadLetterRow extends DeadLetterPosition {
  readonly source: Pick<QueueConfig, 'vhost' | 'name' | 'deadLetter' | 'delays'>;
  readonly reason: DeathReason;
  /** The time at which it was dead-lettered. */
  readonly timeMs: number;
  /** The last failed attempt. Missing if there is none. */
  readonly failure?: FailedAttempt | undefined;
  /** The bytes of the whole message block. */
  readonly length: number;
  /** The requested part of the message block: see `message/message-block.ts`. */
  readonly block: Uint8Array;
}

export interface WaitingDeadLetterPage {
  readonly rows: readonly WaitingDeadLetterRow[];
  /** Undefined on the last page. */
  readonly next: DeadLetterPosition | undefined;
}

export interface DeadLetterPageRequest {
  readonly from: DeadLetterPosition;
  readonly countMax: number;
  /** The bytes to leave out at the beginning of each message block. The part before the body is always included. */
  readonly skip: number;
}

/** The origin of dead letters in a backup. */
export interface DeadLetterSource {
  /** The queue that has dead-lettered the messages. It may be deleted. */
  readonly queue: string;
  /** The dead-letter exchange. */
  readonly exchange: string;
  readonly atMostOnce: boolean;
}
