import type { Digest } from '../../lib/digest.ts';
import type { LogIndex, QueueId, Term } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { EarlierRecords, FailedAttemptView, MessageStatus } from '../../queue/commands/message-status.ts';
import type { KnownIdPage } from '../../queue/state/id-window.ts';
import type { StreamOffsets } from '../../queue/views/browse.ts';
import type { QueueExplanation } from '../../queue/views/explain.ts';
import type { JobHolders } from '../../queue/views/job-holders.ts';
import type { PartStates, PartsRequest } from '../../queue/views/part-states.ts';
import type { NodeStart, QueueHome } from '../records/topology-records.ts';
import type { FailurePage } from './failure-groups.ts';
import type { LeaseRow } from './lease-row.ts';
import type { LeftDeadLetterPage } from './left-dead-letters.ts';
import type { LongMessageGroups } from './long-message-groups.ts';
import type {
  ChangesRequest,
  JobStatePage,
  JobStatesRequest,
  MessageChanges,
  MessageResult,
  ResultPage,
  ResultRest,
} from './message-status.ts';
import type { LastPublish, QueueSummary } from './queue-summary.ts';
import type { FoundPage, PageRequest, QueuedPage, QueuePosition, SearchRequest } from './queued-message.ts';
import type { StreamPage, StreamPageRequest } from './stream-search.ts';
import type { DeadLetterPageRequest, WaitingDeadLetterPage } from './waiting-dead-letter.ts';

/**
 * The parts of messages that a response shows. The audit trail records responses that show bodies, and a stack trace counts as one. The rest
 * of a large body follows a response that is recorded already.
 */
type Shown<Response> = Response extends { readonly rows: readonly { readonly block: Uint8Array }[] }
  ? 'properties' | 'bodies' | 'rest'
  : 'nothing' | 'properties';

interface Query<Request, Response> {
  readonly shows: (request: Request) => Shown<Response>;
  /** See `NodeCalls.handle`. */
  readonly since: number;
  /** Only for the type checker. */
  readonly response?: Response;
}

const query = <Request, Response>(
  shows: Shown<Response> | ((request: Request) => Shown<Response>),
  since = 0,
): Query<Request, Response> => ({
  since,
  shows: typeof shows === 'function' ? shows : () => shows,
});

const bodiesOrProperties = ({ bytesMax }: { readonly bytesMax: number }) => (bytesMax > 0 ? 'bodies' : 'properties');

/**
 * All queries that only the leader of a queue can serve, or the node that has the queue in its memory. `leaderResponses` handles them.
 * Nodes of other releases know the queries by these names.
 */
export const LEADER_QUERIES = {
  /** Messages of a queue or stream in order. */
  messages: query<PageRequest, QueuedPage>(request =>
    request.skip > 0 ? 'rest' : request.withStackTraces ? 'bodies' : bodiesOrProperties(request),
  ),
  /** The matches among the next thousands of messages. */
  'found-messages': query<SearchRequest, FoundPage>(bodiesOrProperties),
  /** Groups one page of a few thousand messages by their failure reason. With `areRetrying`, only delayed messages are read. */
  'failure-groups': query<{ readonly from: QueuePosition | undefined; readonly areRetrying?: boolean }, FailurePage>(
    'properties',
  ),
  /** The groups with the most messages. `found` is undefined while they are being counted. */
  'long-groups': query<{ readonly count: number }, { readonly found: LongMessageGroups | undefined }>('properties'),
  /** The ids that a queue uses for deduplication, from a position on. */
  'known-ids': query<{ readonly from: number }, KnownIdPage>('nothing'),
  /** The ends, the failed attempts or the results that a queue with `x-track` has, from a place on. */
  'job-states': query<JobStatesRequest, JobStatePage>('nothing'),
  /** Searches these queues for a job. */
  'job-holders': query<{ readonly queues: readonly QueueId[]; readonly id: Digest }, JobHolders>('nothing'),
  /** The states of the next parts of a batch. */
  'part-states': query<PartsRequest, PartStates>('nothing'),
  /** The result of a message, by its offset among the results of its queue. */
  'message-result': query<{ readonly offset: number }, { readonly found: MessageResult | undefined }>('nothing'),
  /** The beginning of the rest of a large result, in base64. Undefined: the result is gone. */
  'result-piece': query<ResultRest, { readonly found: string | undefined }>('nothing'),
  /** The results of these ids, whether or not the queue knows messages with them. */
  results: query<{ readonly ids: readonly Digest[] }, ResultPage>('nothing'),
  /**
   * Asks for the progress that a worker has saved for the message at a position. `found` is the progress text. `saved` has the percentage
   * and the time.
   */
  'message-progress': query<
    { readonly position: number },
    { readonly found: string | undefined; readonly saved?: MessageStatus['progress'] }
  >('nothing'),
  /** The failed attempts at a job by its id, and the offset of its last message in the history. */
  'failed-attempts': query<
    { readonly id: Digest },
    {
      readonly found: readonly FailedAttemptView[];
      readonly earlier?: EarlierRecords;
      readonly offset?: number | undefined;
    }
  >('nothing'),
  /** Messages whose state has changed. The answer comes after the first change, or after `waitMs`. */
  'changed-messages': query<ChangesRequest, MessageChanges>('nothing'),
  /** With `after`, there is no answer until the queue has all messages back that this start of a node had. */
  'queue-mark': query<{ readonly after?: NodeStart | undefined; readonly countsDone?: boolean }, QueueSummary>(
    'nothing',
  ),
  /**
   * The last message of a publisher, which is the first half of its id. With `after`, there is no answer until no more messages can arrive
   * from this start of a node.
   */
  'last-publish': query<
    { readonly publisher: number; readonly after?: NodeStart | undefined },
    { readonly last: LastPublish | undefined }
  >('nothing'),
  /** The latest terms in the log of a shard, each with its last committed entry. */
  'log-terms': query<object, readonly { readonly term: Term; readonly last: LogIndex }[]>('nothing', VERSIONS.v2_0_0),
  /** The offsets that readers have stored in a stream. */
  'stored-offsets': query<object, { readonly offsets: readonly (readonly [string, number])[] }>('nothing'),
  /**
   * The first and the last offset of a stream, and the first one at each of these times of day. `isRange`: they are the start and the end of a
   * range, which must miss no message.
   */
  'stream-places': query<{ readonly timesMs: readonly number[]; readonly isRange?: boolean }, StreamOffsets>('nothing'),
  /** The matches among the next thousands of messages in a stream. */
  'stream-page': query<StreamPageRequest, StreamPage>(bodiesOrProperties),
  /**
   * Why the messages of a queue wait, and why its consumers get none. `failures`: the most failures of a message that is not delayed.
   * `succeededMs`: see `RecentAttempts`.
   */
  explanation: query<object, QueueExplanation & { readonly failures: number; readonly succeededMs: number }>('nothing'),
  /** The leases of workers, or the one with this id. */
  leases: query<{ readonly id: number | undefined }, readonly LeaseRow[]>('properties'),
  /** Only their ids, for which no message is read. */
  'lease-ids': query<object, readonly number[]>('nothing'),
  /** Dead letters that are not sent yet. */
  letters: query<DeadLetterPageRequest, WaitingDeadLetterPage>(({ skip }) => (skip > 0 ? 'rest' : 'bodies')),
  /** Dead letters of deleted queues that cannot be sent. */
  'left-letters': query<{ readonly from: QueueId }, LeftDeadLetterPage>('nothing'),
  /** Begins to drop the dead letters of these queues. Repeat it until `left-letters` does not return them. */
  'drop-left-letters': query<{ readonly queues: readonly QueueId[] }, true>('nothing'),
};

type Queries = typeof LEADER_QUERIES;
export type LeaderQuery = keyof Queries;
export type RequestOf<Name extends LeaderQuery> = Parameters<Queries[Name]['shows']>[0];
export type ResponseOf<Name extends LeaderQuery> = NonNullable<Queries[Name]['response']>;

/** A queue, or all queues of a shard or in the memory of a node. */
export interface Asked {
  readonly home: QueueHome;
  readonly id?: QueueId;
  readonly vhost?: string;
  readonly name?: string;
  /** Whether only messages in this home are meant: the queue has moved, and left them there (R33). */
  readonly isPart?: boolean;
}

/** Returns undefined if no leader answers. */
export type AskLeader = <Name extends LeaderQuery>(
  name: Name,
  of: Asked,
  request: RequestOf<Name>,
) => Promise<ResponseOf<Name> | undefined>;
