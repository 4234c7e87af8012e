import type { Doubts } from '../../http-api/doubts.ts';
import type { QueuedState } from '../../http-api/job-states.ts';
import type { MessageState, MessageStatus, SavedProgress } from '../../queue/commands/message-status.ts';
import type { PastAttempt } from '../../queue/rules/failing/failures.ts';
import type { QueuePosition } from '../../queue/views/browse.ts';
import type { Doubt, MessageSearch, TimeSpan } from './message-search.ts';
import type { MessageResult } from './message-status.ts';
import type { MessagePosition } from './partition-positions.ts';

export type { QueuePosition, SavedProgress };

/** A message of a queue for operators. Reading it changes nothing. */
export interface QueuedMessageRow extends QueuePosition {
  /** False if a consumer holds the message, or if it waits for a delay. */
  readonly isReady: boolean;
  /** The end of the delay before the next delivery. */
  readonly restsUntilMs?: number | undefined;
  /** The entry of the queue's log with which the message arrived, if a newer one can take its position, or notes were requested. */
  readonly entry?: number | undefined;
  /** The place of the body in that entry, if notes were requested. */
  readonly positionInEntry?: number | undefined;
  /** The number of times that the message returned to the queue. */
  readonly returns: number;
  /** The last failed attempt, if it is known. */
  readonly failure?: PastAttempt | undefined;
  /** The last progress that a consumer has saved. */
  readonly progress?: SavedProgress | undefined;
  /** For a past message of a queue with `x-track`: its present state, or how it ended. */
  readonly status?: MessageStatus | undefined;
  readonly result?: MessageResult | undefined;
  /** The blocks of its notes (`NoteBlocks`) in base64, if they were requested. */
  readonly notes?: { readonly progress?: string; readonly annotations?: string } | undefined;
  /** The stack trace of `failure`, if it was requested. */
  readonly stackTrace?: string | undefined;
  /** Whether only workers with a certain release get the message, if notes were requested. */
  readonly needsRelease?: boolean | undefined;
  /** The time at which the message expires in this queue. */
  readonly expiresMs?: number | undefined;
  /** The arrival: exact in streams, otherwise it can be too early by a tenth of the age. */
  readonly cameMs?: number | undefined;
  /** The times between which the message has certainly arrived in a queue, if a search has times. */
  readonly arrival?: TimeSpan | undefined;
  /** Set if the search names the message only perhaps. */
  readonly doubt?: Doubt | undefined;
  /** The bytes of the whole message block. */
  readonly length: number;
  /** The requested part of the message block: see `message/message-block.ts`. */
  readonly block: Uint8Array;
}

export const queuedStateOf = ({ isReady, restsUntilMs }: QueuedMessageRow): QueuedState =>
  isReady ? 'ready' : restsUntilMs === undefined ? 'unacked' : 'resting';

/** A log entry for each priority of each partition of a queue. The leaders choose the keys. */
export type LastEntries = Readonly<Record<string, number>>;

export interface QueuedPage {
  readonly rows: readonly QueuedMessageRow[];
  /** For a pass of a backup: the newest entries of this page's messages. */
  readonly lastEntries?: LastEntries | undefined;
  /** For a pass of a backup: the log of the page, its last applied entry, and whether a message could then replace another one. */
  readonly readAt?: { readonly log: string; readonly entry: number; readonly reusesPositions: boolean } | undefined;
  /** Undefined on the last page. */
  readonly next: QueuePosition | undefined;
}

/** The matching messages since `from`. */
export interface FoundPage extends QueuedPage {
  /** The number of matching messages that no consumer holds. */
  readonly free: number;
  /** The number of matching messages that consumers hold. */
  readonly held: number;
  /** The number of messages that were read. */
  readonly looked: number;
  /** The number of messages that are left out because their queue does not know whether they were done. */
  readonly undecided?: number | undefined;
  /** The number of messages that were skipped as repeated attempts of a job, because the search has `onceIn`. */
  readonly attempts?: number | undefined;
  /**
   * The numbers of messages whose match is uncertain, without those that a consumer holds. These messages count as matches unless the
   * search has `isCertain`.
   */
  readonly doubts?: Doubts;
  /** The number of matching messages in each job state, if the request has `isByState`. */
  readonly states?: StateCounts | undefined;
  /** The shard time of `states`. */
  readonly statesAtMs?: number | undefined;
}

export type StateCounts = { [State in MessageState]?: number };

export interface PageRequest {
  /** Undefined: from the head of the queue. */
  readonly from: QueuePosition | undefined;
  readonly countMax: number;
  /** The bytes to leave out at the beginning of each message block. The part before the body is always included. */
  readonly skip: number;
  readonly bytesMax: number;
  /** Whether to include notes. Releases without this feature include none. */
  readonly areNoted?: boolean;
  /** Only messages that have arrived after these entries. Not for streams. */
  readonly afterEntries?: LastEntries | undefined;
  /** Only messages that have arrived in this span, and so can have replaced others. The keys of `after` are the logs of `readAt`. */
  readonly replacements?: { readonly after: LastEntries; readonly through: LastEntries } | undefined;
  /** Whether the stack traces of the failures are read, too. */
  readonly withStackTraces?: boolean;
}

export interface SearchRequest extends Omit<PageRequest, 'skip' | 'countMax'> {
  /** 0: the messages are only counted. */
  readonly countMax: number;
  readonly search: MessageSearch;
  /** The last log entry whose messages are included. */
  readonly through?: number | undefined;
  /** Only messages that have returned to the queue. Releases without this feature include all. */
  readonly areReturned?: boolean | undefined;
  /** Only barriers. */
  readonly areBarriers?: boolean | undefined;
  /** Only the messages at these positions. */
  readonly places?: readonly MessagePosition[] | undefined;
  /** Only messages in this state. */
  readonly state?: QueuedState | undefined;
  /** Whether the matches in a history are counted by the state of their jobs. */
  readonly isByState?: boolean | undefined;
  /** The position in a stream at which the search ends. */
  readonly end?: number;
  /** A search for one job ends after `lookedMax` messages. Leaders of release 1.1.0 use their index of jobs only with this field. */
  readonly job?: { readonly id: string; readonly lookedMax: number };
  /** The search begins at the message that the queue tracks under this id, if it has one. */
  readonly fromId?: string | undefined;
}
