import type { NameInVhost } from './common.ts';
import type { Doubts } from './doubts.ts';
import type { QueuedJobState, StateFilter } from './job-states.ts';

/** The filter that selects the messages of a bulk operation. */
export type TaskSearch = {
  /** The headers that a message must have, with their values. An empty name matches any header, and an empty value any value. */
  readonly where?: Readonly<Record<string, string>>;
  /**
   * Like `where`, but with several values for each header. A message must match one of the values; for a deletion, it must match all of
   * them.
   */
  readonly where_any?: Readonly<Record<string, readonly string[]>>;
  /** Additional filters. A message must match all of them, too. */
  readonly also?: readonly Omit<TaskSearch, 'also' | 'chosen'>[];
  /** The name of the job. */
  readonly name?: string;
  readonly job_state?: StateFilter;
  /** A topic pattern that the routing key must match. */
  readonly key?: string;
  /** A string that the body must contain. */
  readonly text?: string;
  /** Why the message was dead-lettered: `rejected`, `expired`, `maxlen` or `delivery_limit`. */
  readonly reason?: string;
  /** With `part`, `where` and `text` ignore case and match substrings. */
  readonly match?: 'part';
  /** The reason that a consumer gave for the message's last failure. */
  readonly failure?: string;
  /** The name of the queue in which the message failed. */
  readonly failed_in?: string;
  /** If true, the numbers and ids in `failure` must match too, except where it has the wildcard `#`. */
  readonly exact?: boolean;
  /** The message was dead-lettered, or else published, before this time, in milliseconds since 1970. */
  readonly before?: number;
  /** The message was dead-lettered, or else published, at or after this time, in milliseconds since 1970. */
  readonly after?: number;
  readonly notDone?: boolean;
  readonly withoutPolls?: boolean;
  readonly doneBy?: string;
  readonly states?: readonly string[];
  readonly withoutStates?: readonly string[];
  readonly inProperties?: readonly string[];
  /** The number of messages that were selected by their positions instead of by a filter. */
  readonly chosen?: number;
};

/** A bulk operation: a redrive, move, deletion or replay that the cluster runs in the background. */
export type Task = {
  /** The id of the operation, by which it can be read or stopped. */
  readonly id: string;
  /** The kind of operation: `redrive`, `move`, `delete`, `retry` or `replay` for messages, and `delete-queues` or `purge-queues` for queues. */
  readonly kind: string;
  /** The virtual host in which the operation works. */
  readonly vhost: string;
  /** The name of the queue that the operation works on. If it works on several queues, this is the first of them. */
  readonly queue: string;
  /** The name of the queue that gets the messages. Absent if the operation has no single target queue. */
  readonly to?: string;
  readonly search: TaskSearch;
  /** The name of the user who started the operation. */
  readonly user: string;
  /** The state: `starting`, `running`, `blocked` or `stopping` while in progress, and then `done`, `stopped` or `failed`. */
  readonly state: string;
  /** Why the operation makes no progress or has failed, as a text for people. Absent if there is no problem. */
  readonly reason?: string;
  /** The name of the node that runs the operation. Absent while no node does. */
  readonly node?: string;
  /** The number of messages, or of queues, that the operation has processed so far. Absent while that is unknown. */
  readonly done?: number;
  /** The maximum number of messages, or of queues, that the operation will process. */
  readonly total: number;
  /** Notes for people, such as about messages that the operation has skipped. */
  readonly remarks: readonly string[];
  /** Notes for people about messages that may or may not have matched the filter. Unlike `remarks`, they indicate no failure. */
  readonly notes?: readonly string[];
  /** When the operation was started, in milliseconds since 1970. */
  readonly started_at: number;
  /** When the operation ended, in milliseconds since 1970. Absent while it is in progress. */
  readonly ended_at?: number;
};

/** A bulk operation that was just started. `missing` lists the requested queues that do not exist. */
export type StartedTask = Task & { readonly missing?: readonly string[] };

/** The result of a move with `wait`. `left` is the number of messages that were not moved within the request's time limit. */
export type Moved = {
  /** The number of messages that this request has moved. */
  readonly moved: number;
  readonly left: number;
  /** The error that has ended the move early, as a text for people. Absent if there was none. */
  readonly problem?: string;
  readonly notes?: readonly string[];
};

export type Shown = {
  /** The value to send as `shown` with the real request, which then takes no more than this dry run has counted. */
  readonly shown: string;
};

/** The dry run of the deletion of a virtual host or an exchange. */
export type ContentsDryRun = Shown & {
  /** The number of messages that would be deleted. */
  readonly messages: number;
};

/** The dry run of a change of policies or settings. */
export type Losses = ContentsDryRun & {
  /** Whether the change deletes messages, or other data such as a history. */
  readonly deletes_data: boolean;
  /** What the change takes away or does not achieve, as texts for people, the worst first. */
  readonly warnings: readonly string[];
};

/** The dry run of a purge or a deletion of queues. */
export type QueuesDryRun = ContentsDryRun & {
  /** The numbers of each queue. `running` counts unacknowledged messages, which a deletion takes and a purge leaves. */
  readonly queues: readonly { readonly name: string; readonly messages: number; readonly running: number }[];
  /** The requested queues that do not exist. */
  readonly missing: readonly string[];
};

/** One page of a dry run, which counts the messages that a bulk operation would affect, without changing anything. */
export type DryRun = {
  /** The number of messages on this page that the operation would affect. Add up all pages to get the total. */
  readonly messages: number;
  /** The filter as the node has parsed it. Relative ages, such as `older_than`, are converted to absolute times. */
  readonly filter?: TaskSearch;
  /** The numbers of affected messages by the current state of their jobs. For a replay, present only if the queue has `x-track`. */
  readonly states?: Readonly<Record<string, number>>;
  /** The numbers of messages that match the filter, but that the operation would skip. Each key is a human-readable reason. */
  readonly stays?: Readonly<Record<string, number>>;
};

/** A job that a bulk operation would affect. */
export type TakenJob = {
  readonly position: string;
  readonly id?: string;
  readonly name?: string;
  readonly state: QueuedJobState;
};

/** The dry run of a deletion, redrive, move or retry. */
export type QueueDryRun = DryRun &
  Shown & {
    /** The first jobs on this page that the operation would affect. The request's field `list` sets their maximum number. */
    readonly jobs?: readonly TakenJob[];
    /** Human-readable warnings that the filter may select other messages than the user intends. */
    readonly warnings?: readonly string[];
    readonly doubts?: Doubts;
    /** The value to send as `after` to count the next page. Absent on the last page. */
    readonly next?: string;
  };

/**
 * One page of the dry run of a replay. Without a filter, the first page counts all messages, and later pages subtract the messages that are
 * repeated attempts at the same job, so `messages` can be negative. `filter`, `stays` and `dead_letters` are present only if the request
 * sets `details`.
 */
export type ReplayCount = DryRun &
  Shown & {
    /** Whether the queue dead-letters failed jobs. If so, a failed job stays in the dead-letter queue even after it is replayed. */
    readonly dead_letters?: boolean;
    /** The moment at which `states` was counted, to be sent as `states_at` in later requests. It is not a time of day. */
    readonly states_at?: number;
    /** The number of messages that are left out, because the queue no longer knows the state of their jobs. */
    readonly undecided?: number;
    /**
     * The maximum number of messages that may lie just outside `since` or `until`, because arrival times are approximate. Present only on
     * the first page.
     */
    readonly inexact?: number;
    /** The value to send as `after` to count the next page. Absent on the last page. */
    readonly next?: number;
  };

export type Schedule = NameInVhost & {
  readonly state: string;
  readonly reason?: string;
  readonly times?: string;
  readonly zone?: string;
  readonly exchange?: string;
  readonly routing_key?: string;
  readonly missed?: string;
  readonly next: readonly string[];
  readonly last?: string;
  readonly node?: string;
};

export type ScheduleDryRun = {
  /** The next five times at which the schedule would be due. */
  readonly next: readonly string[];
  readonly warnings: readonly string[];
};

export type Shovel = NameInVhost & {
  readonly type: string;
  readonly state: string;
  readonly exact_state: string;
  readonly reason?: string;
  readonly node: string;
  readonly timestamp?: string;
  readonly src_protocol?: string;
  readonly src_uri?: string;
  readonly src_table?: string;
  readonly src_queue?: string;
  readonly src_exchange?: string;
  readonly src_exchange_key?: string;
  readonly dest_protocol?: string;
  readonly dest_uri?: string;
  readonly dest_queue?: string;
  readonly dest_exchange?: string;
  readonly dest_exchange_key?: string;
  readonly forwarded?: number;
  readonly dropped?: number;
  readonly pending?: number;
  /** The number of rows in the outbox table `src_table` that are not published yet, counted up to 100,000. */
  readonly rows_waiting?: number;
  /** The number of rows in the outbox table that can never be published. */
  readonly rows_set_aside?: number;
  /** The number of HTTP requests per second. Present only if `dest_protocol` is `http`. */
  readonly calls_per_second?: number;
  /** The number of HTTP requests without a 2xx response since the shovel started on its current node. */
  readonly failed_calls?: number;
  /** The number of HTTP endpoints whose circuit breaker is open. `resting` lists only some of them. */
  readonly endpoints_resting?: number;
  readonly resting?: readonly { readonly endpoint: string; readonly since: number; readonly reason: string }[];
  /** The latest response of each recently called HTTP endpoint. Absent for users who may not read the shovel's queue. */
  readonly last_answers?: readonly LastAnswer[];
};

export type LastAnswer = {
  readonly endpoint: string;
  readonly at: number;
  readonly accepted: boolean;
  readonly answer: string;
};

export type FederationLink = {
  readonly id: string;
  readonly type: 'exchange' | 'queue';
  readonly exchange?: string;
  readonly upstream_exchange?: string;
  readonly queue?: string;
  readonly upstream_queue?: string;
  readonly consumer_tag?: string;
  readonly vhost: string;
  readonly upstream: string;
  readonly status: string;
  readonly error?: string;
  readonly uri?: string;
  readonly node?: string;
  readonly timestamp?: string;
  readonly last_message?: string;
  readonly messages_waiting?: number;
  readonly messages_received?: number;
  readonly messages_pending?: number;
};
