import type { NameInVhost } from './common.ts';
import type { AttemptCounts } from './queues.ts';

/** The numbers of jobs by state. They are absent while the queue has no leader. */
export type WorkCounts = {
  /** The jobs that wait for a worker, or for earlier jobs of their group. */
  readonly waiting?: number;
  /** The jobs that workers are processing, including jobs that a disconnected worker still holds by its lease. */
  readonly running?: number;
  /** The jobs that wait for the delay before a retry. */
  readonly retrying?: number;
  /** The jobs that were published for later. */
  readonly scheduled?: number;
  /**
   * The jobs that were dead-lettered from this queue, or are on hold in it. If several queues share the dead-letter queue, the count can be stale or estimated,
   * and is absent while it is not known.
   */
  readonly failed?: number;
  /** The part of `failed` that is still in the queue (`x-on-failure: hold`). Absent if there is none. */
  readonly on_hold?: number;
};

/** The summary of a queue of jobs, including the failed jobs in its dead-letter queue. */
export type WorkQueue = NameInVhost &
  WorkCounts & {
    /** `running`, `paused`, or `down` while the queue has no leader. */
    readonly state: string;
    /** The number of the queue's consumers. */
    readonly workers?: number;
    /** When the oldest waiting or running job became due, in milliseconds since 1970, accurate to a few percent of its age. */
    readonly waiting_since?: number;
    /**
     * A sort key that puts the queues that need attention first: 0 if jobs have failed or wait for a retry, or the queue is down; 1 if a
     * job has waited or run for more than a minute; otherwise 2.
     */
    readonly rank: number;
    /** The name of the queue in which the failed jobs are kept. Absent if there is none. */
    readonly dead_letter_queue?: string;
    /** True if other queues use the same dead-letter queue. */
    readonly shares_dead_letter_queue?: boolean;
    /** Whether the queue records the states of its jobs (`x-track`). */
    readonly tracked: boolean;
    /** Whether the queue keeps a history: copies of its past messages. */
    readonly has_history: boolean;
    /** The numbers of successful and failed attempts at jobs in the last day. Absent if there was no attempt. */
    readonly attempts?: AttemptCounts;
  };

export type WorkQueueDetails = WorkQueue & {
  /** Whether `GET warren/work-queues` lists this queue. It omits streams, dead-letter queues, and queues that belong to one client. */
  readonly listed: boolean;
  /** For a dead-letter queue, the names of some of the queues whose failed jobs it keeps. */
  readonly dead_letters_of?: readonly string[];
};
