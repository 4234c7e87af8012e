import type { DeadLetterSource } from '../../broker/operators/waiting-dead-letter.ts';

/** A message of a backup, or a piece of a large one. */
export interface StoredPiece {
  /** A message block as in `message/message-block.ts`, or a part of one. */
  readonly block: Uint8Array;
  readonly continues: boolean;
  readonly expiresAtMs: number | undefined;
  /** The end of its delay. */
  readonly notBeforeMs?: number | undefined;
  /** Whether the message needs the release in its header. Undefined: it has no such header, or the backup is of an earlier release. */
  readonly needsRelease?: boolean | undefined;
  /** When the message arrived in its stream. Undefined in other queues, and in backups of releases before 1.0.0. */
  readonly arrivedAtMs?: number | undefined;
  /** The place of the message in its queue. */
  readonly position?: number | undefined;
  /** Whether the message left its queue before all of it was read. */
  readonly gone: boolean;
  /** Only in the first and the last piece of a stream, which are gone. */
  readonly streamOffsets?: Uint8Array | undefined;
}

export const GONE: StoredPiece = { block: new Uint8Array(0), continues: false, expiresAtMs: undefined, gone: true };

/** The place of messages in a backup. */
export interface BackupLocation {
  readonly vhost: string;
  readonly queue: string;
  /** Set instead of a queue for delayed messages of an exchange. */
  readonly exchange: string | undefined;
  /** Set instead of a queue for dead letters that are being sent. */
  readonly deadLetters?: DeadLetterSource | undefined;
}

/** Settings of a queue that operators have made by command. They do not follow from its arguments and policies. */
export interface SetByOperator {
  readonly paused: boolean;
  /** The maximum number of messages delivered per second. */
  readonly rate?: number | undefined;
  readonly parts?: number | undefined;
  /** The releases of workers that get no messages. */
  readonly stoppedReleases: readonly string[];
}

/** The numbers of a queue that show such settings. */
export interface OperatorCounts {
  readonly pausedSinceMs?: number | undefined;
  readonly rateLimit?: number | undefined;
}

/** The maximum size of a message or a result that a restore assembles. Clients cannot publish larger ones. */
export const STORED_BYTES_MAX = 512 * 1024 * 1024;

/** Attempts to reach a leader. They last long enough for an election. */
export const TRIES_MAX = 100;

export interface Stored {
  readonly stored: number;
  readonly refused: number;
  /** Only in the restore of a single queue: an earlier one has stored them. */
  readonly skipped?: number;
  /** Only in the restore of a single queue: their jobs must not run again. */
  readonly leftOut?: number;
}
