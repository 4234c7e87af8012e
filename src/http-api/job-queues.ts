import type { JobStateName } from './job-states.ts';
import type { Payload } from './jobs.ts';

/** The state of a job in a list. */
export type ListedState = Exclude<JobStateName, 'retrying' | 'scheduled'>;

/** The numbers of jobs in a job queue. */
export type JobCounts = {
  /** The jobs that wait for a worker, or for earlier jobs of their group. */
  readonly waiting: number;
  /** The jobs that were published for later, or that wait for a retry. */
  readonly delayed: number;
  /** The jobs that workers are processing, including jobs that a disconnected worker still holds by its lease. */
  readonly running: number;
  /** The messages in the dead-letter queue, and the jobs on hold. */
  readonly failed: number;
  /** The jobs that were done within the time of the queue's history. Absent without a history. */
  readonly done?: number;
  readonly paused: boolean;
};

/** A job in a list. `payload` has the job's data, and is absent if the data is larger than 512 KiB. */
export type ListedJob = Partial<Payload> & {
  /** The value to send as `after` to continue behind this job. */
  readonly cursor?: string;
  readonly id?: string;
  /** The key that the job was published with, or the id of its schedule. */
  readonly key?: string;
  /** The job's name, which is stored in the message property `type`. */
  readonly name?: string;
  readonly state: ListedState;
  /** The number of attempts, including a running one. */
  readonly attempts: number;
  /** Why the last attempt has failed. */
  readonly reason?: string;
  /** When the job was published (the message property `timestamp`), in milliseconds since 1970. */
  readonly published_at?: number;
};

export type JobPage = {
  /** The jobs on this page. The list can be empty although further pages follow. */
  readonly jobs: readonly ListedJob[];
  /** The value to send as `after` to get the next page. Absent on the last page. */
  readonly next?: string;
};

export type RetriedJobs = {
  /**
   * The number of jobs that were made ready to run again. Absent while the retry is in progress; repeat the request until it is present.
   */
  readonly retried?: number;
};

export type PurgedJobs = {
  /** The number of deleted jobs. Absent while the deletion is in progress; repeat the request until it is present. */
  readonly purged?: number;
};

/** A schedule of a job queue. */
export type JobSchedule = {
  /** The name without that of the queue. */
  readonly name: string;
  readonly cron?: string | undefined;
  readonly every?: string | undefined;
  readonly zone?: string | undefined;
  readonly missed?: 'none' | 'last' | 'all' | undefined;
  /** The key of its jobs. */
  readonly id?: string | undefined;
  /** The name of its jobs. */
  readonly job_name?: string | undefined;
  /** The data of its jobs. */
  readonly body: string;
  readonly paused: boolean;
  /** The time of the next run, in milliseconds since 1970. Absent if there is none, or the schedule is paused. */
  readonly next_at?: number | undefined;
};

/** How far a batch has come: the parts that a job has published, and their final job. */
export type JobBatch = {
  /** The queue of the parts and of the final job. */
  readonly queue: string;
  /** The id of the final job. A part has this id, a slash, and its index from 0. */
  readonly id: string;
  /** The parts that have succeeded, and those that ended so long ago that the queue has forgotten how. */
  readonly done: number;
  /** The parts that have failed with no attempt left. */
  readonly failed: number;
  /** The number of all parts. */
  readonly total: number;
  /** The first 100 failed parts, each with its id, its number of attempts, and the reason of its last failure. */
  readonly failed_parts: readonly { readonly id: string; readonly attempts: number; readonly reason?: string }[];
};

export type FoundBatch = {
  /** The batch of the job. Absent if the job has not published all parts of one, or if the batch has ended and is forgotten. */
  readonly batch?: JobBatch;
};
