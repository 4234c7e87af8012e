import { jobIdOf } from './job-id.ts';

/**
 * A key keeps a second job out of a queue while the first one is in it. It names no job: a publisher sends the key as the message id, and
 * its node gives the job an id of its own (`broker/session/publishing/own-ids.ts`). Before version 78, the key stayed the message id.
 */

/** The header with a job's key. */
export const KEY_HEADER = 'x-warren-key';

/** The header that repeats the id of a job with a key. Where the key is the message id, it has a random value instead. */
export const RUN_HEADER = 'x-warren-run';

/** The header with the name of the schedule in each of its messages. */
export const SCHEDULE_HEADER = 'x-schedule';

/** The header by which job queues recognise duplicates, unless they name another. */
export const ID_HEADER = 'x-deduplication-header';

/**
 * The header with the time of the publish, in ms since 1970. Jobs with `keepLast` have it, and the messages of queues that keep the last
 * one with each id. So an older message that returns never replaces a newer one.
 */
export const PUBLISH_TIME = 'x-publish-time';

/**
 * The key of the job with this message id. `header` returns the value of a header. A handler may pass its headers on to a new job, so the
 * key counts only if one of them repeats the id.
 */
export function keyOf(messageId: string | undefined, header: (name: string) => unknown): string | undefined {
  if (!messageId) return undefined;
  const [key, run] = [header(KEY_HEADER), header(RUN_HEADER)];
  if (typeof key === 'string') return run === jobIdOf(messageId) || key === messageId ? key : undefined;
  // Before version 78, the runs of a schedule with an id had no header for their key.
  const isFixedRun = run !== undefined && run !== messageId && header(ID_HEADER) === messageId;
  return isFixedRun && header(SCHEDULE_HEADER) !== undefined ? messageId : undefined;
}

const REPLACED_BY = 'replaced by job ';

/** The reason in the state of a job that was replaced by a newer one with its key. */
export const replacedBy = (jobId: string): string => REPLACED_BY + jobId;

/** The id of the newer job in such a reason. */
export const successorIn = (reason: string | undefined): string | undefined =>
  reason?.startsWith(REPLACED_BY) ? reason.slice(REPLACED_BY.length) : undefined;

/** The id of the record of a job with `keepLast`. Its reason is the job's publish time, and its own time is the job's first arrival. */
export const publishTimeIdOf = (jobId: string): string => `x-warren-published:${jobId}`;

/** The last job that a queue has had with a key. */
export interface LastJob {
  readonly id: string;
  readonly isInQueue: boolean;
  /** Undefined: the job has no `keepLast`, or the queue has forgotten its record. It then counts as newer. */
  readonly times: { readonly publishedMs: number; readonly arrivedMs: number } | undefined;
}

/** A job with `keepLast` that an operator brings to a queue. */
export interface ReturningJob {
  readonly id: string;
  readonly publishedMs: number;
  /** Shard time of its first arrival in this queue. 0: the queue remembers only its end. Infinity: the queue does not know it. */
  readonly arrivedMs: number;
}

/**
 * Whether the job must stay out, because it is there already, or its data would overwrite newer data. A job that has arrived later is newer,
 * whatever the clocks of the publishers' nodes say.
 */
export const isSuperseded = (job: ReturningJob, { id, isInQueue, times }: LastJob): boolean =>
  id === job.id
    ? isInQueue
    : times === undefined || times.arrivedMs > job.arrivedMs || times.publishedMs > job.publishedMs;
