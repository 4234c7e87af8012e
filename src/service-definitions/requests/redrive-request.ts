import type { WritableJobQueues } from '../../broker/access/job-queue-routes.ts';
import type { MessageSearch } from '../../broker/operators/message-search.ts';
import type { MessagePosition } from '../../broker/operators/partition-positions.ts';

/** `move` keeps messages unchanged; `redrive` restores them as published. */
export type RedriveKind = 'redrive' | 'move' | 'delete' | 'retry';
/** The kinds of bulk operation that take messages out of their queue. */
export const REDRIVE_KINDS: readonly string[] = ['redrive', 'move', 'delete'] satisfies RedriveKind[];

/** The maximum number of message positions that a redrive, move or deletion fetches from the shard's leader in one request. */
export const WANTED_MAX = 200;

/** The messages that leave a queue, and their targets. Stored as JSON. */
export interface RedriveRequest extends MessageSearch {
  /** Id of the queue. A new queue with the same name has another id, and is left alone. */
  readonly from: number;
  /** Undefined if each message returns to the queue where it was first dead-lettered. */
  readonly to?: string | undefined;
  /** The job queues to which messages may return. Undefined: all. */
  readonly writable?: WritableJobQueues | undefined;
  /** Whether messages stay unchanged. Otherwise they are restored as published. */
  readonly asTheyAre: boolean;
  /** Whether expired messages return without their `expiration`, because they would soon expire again in a queue without consumers. */
  readonly withoutExpiration?: boolean | undefined;
  /** Only the messages at these positions. */
  readonly positions?: readonly number[] | undefined;
  /** The log entry of the message at each of the positions; 0: any message that is there. */
  readonly entries?: readonly number[] | undefined;
  readonly count?: number | undefined;
  /** The maximum number of messages per second. */
  readonly rate?: number | undefined;
  /** The index of the queue's log at the start. Later messages stay. */
  readonly through: number;
  /** For a queue with `x-parts`: the last log entry of each partition whose messages are meant. */
  readonly throughParts?: readonly number[] | undefined;
  /** The number of messages that operators had moved or purged before the start. */
  readonly leftBefore: number;
}

/** The request with selected messages by their places. */
export interface PlacedRequest extends Omit<RedriveRequest, 'positions' | 'entries'> {
  /** Undefined: all messages that match. */
  readonly places?: readonly MessagePosition[] | undefined;
}

export const placed = ({ positions, entries, ...request }: RedriveRequest): PlacedRequest => ({
  ...request,
  places: positions?.map((position, i) => ({ position, entry: entries?.[i] || undefined })),
});
