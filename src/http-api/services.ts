import type { NameInVhost } from './common.ts';

/** The conditions for the messages of a bulk operation. */
export type TaskSearch = {
  /** Headers with their values. An empty name means any header, an empty value any value. */
  readonly where?: Readonly<Record<string, string>>;
  readonly key?: string;
  readonly text?: string;
  readonly reason?: string;
  /** Ignores case, and matches parts of values and texts. */
  readonly match?: 'part';
  /** A reason from consumers, and the queue in which messages failed. */
  readonly failure?: string;
  readonly failed_in?: string;
  /** In `failure`, only `#` stands for other numbers. */
  readonly exact?: boolean;
  readonly before?: number;
  readonly after?: number;
  readonly notDone?: boolean;
  readonly withoutPolls?: boolean;
  readonly doneBy?: string;
  readonly states?: readonly string[];
  readonly withoutStates?: readonly string[];
  readonly inProperties?: readonly string[];
  /** The number of messages that were selected one by one. */
  readonly chosen?: number;
};

/** A bulk operation. */
export type Task = {
  readonly id: string;
  readonly kind: string;
  readonly vhost: string;
  readonly queue: string;
  readonly to?: string;
  readonly search: TaskSearch;
  readonly user: string;
  readonly state: string;
  readonly reason?: string;
  readonly node?: string;
  readonly done?: number;
  readonly total: number;
  readonly remarks: readonly string[];
  /** Sentences about messages that the filter names only perhaps. Unlike `remarks`, they are no sign of a failure. */
  readonly notes?: readonly string[];
  readonly started_at: number;
  readonly ended_at?: number;
};

/** `missing` has the names of queues that do not exist. */
export type StartedTask = Task & { readonly missing?: readonly string[] };

/** The answer to a move with `wait`. */
export type Moved = {
  readonly moved: number;
  readonly left: number;
  readonly problem?: string;
  readonly notes?: readonly string[];
};

/** The answer to a replay with `dry_run`. */
export type ReplayCount = {
  readonly messages: number;
  /** The messages by the present state of their jobs, if the queue has `x-track`. */
  readonly states?: Readonly<Record<string, number>>;
  /** The number of messages that are left out, because the queue does not know their state. */
  readonly undecided?: number;
  /** At most this number of messages arrived within the margin of `since` or `until`. Only in the first answer. */
  readonly inexact?: number;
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
  /** In `src_table`. */
  readonly rows_waiting?: number;
  readonly rows_set_aside?: number;
  /** If `dest_protocol` is `http`. */
  readonly calls_per_second?: number;
  readonly failed_calls?: number;
  /** The number of endpoints whose circuit is open. `resting` has only some of them. */
  readonly endpoints_resting?: number;
  readonly resting?: readonly { readonly endpoint: string; readonly since: number; readonly reason: string }[];
  /** Missing for users who may not read the queue. */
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
