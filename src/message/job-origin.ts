/** Where a message comes from, as far as that decides whether it is a second job with its id. Shards read no headers, so the node finds it. */
export interface JobOrigin {
  /** The publisher wants to know whether the message was a duplicate. */
  readonly isUnique?: boolean;
  /** A schedule publishes the message, and wants to know that, too. */
  readonly isScheduled?: boolean;
  /** The schedule gives all of its runs the same message id, and the node has not made that their key. */
  readonly isFixedRun?: boolean;
  /** The message is a dead letter of the queue in which it arrives. */
  readonly isDeadLetter?: boolean;
  /** A shovel or a bridge brings the message from another queue. */
  readonly isShovelled?: boolean;
  /** A running job publishes the message. */
  readonly isStep?: boolean;
  /** The message may be a retry under the id of its job. */
  readonly mayBeRetry?: boolean;
  /** The job is from before version 78, and its id is a key or the id of a schedule. The state of that id may belong to another job. */
  readonly sharesId?: boolean;
}

/** The origin of a usual publish. */
export const PUBLISHED: JobOrigin = {};
export const SHOVELLED_JOB: JobOrigin = { isShovelled: true };
