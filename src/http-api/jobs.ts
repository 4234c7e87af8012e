export type Payload = { readonly payload: string; readonly payload_encoding: 'string' | 'base64' };

/** The progress that a worker has last saved: `progress_percent` from 0 to 100, and `progress_at` in milliseconds since 1970. */
export type Progress = { readonly progress_percent?: number; readonly progress_at?: number };

/** The result that a worker has stored for a job, in `payload`. */
export type JobResult = Payload & {
  /** The MIME type of the result. Absent if the worker gave none. */
  readonly content_type?: string;
  /** True if `payload` is only the beginning of the result, as in lists. */
  readonly truncated?: boolean;
  /** For a Celery task, its return value or its exception as a short text. */
  readonly summary?: string;
};

/** One attempt at a job. */
export type Attempt = {
  /** The queue in which the attempt was made. Present only if the job was retried in another queue. */
  readonly queue?: string;
  /** When the attempt ended, in milliseconds since 1970. */
  readonly at: number;
  /** The time in milliseconds from the delivery to the end of the attempt. */
  readonly took_ms?: number;
  /** The name of the client that made the attempt. */
  readonly worker?: string;
  /** The reason that the worker gave for the failure, if any. */
  readonly reason?: string;
};

/** The current state of a job, or how it has ended. */
export type JobStatus = Partial<Attempt> &
  Progress & {
    /** The name of the state: `waiting`, `delayed` or `running`, or how the job has ended, such as `done` or `failed`. */
    readonly state: string;
    /** Why the broker has removed a job that is `failed` or `dropped`, such as `rejected` or `delivery_limit`. `on_hold`: the failed job is still in its queue. */
    readonly cause?: string;
    /** When a running job was delivered, in milliseconds since 1970. */
    readonly since?: number;
    /** When a delayed job is due, in milliseconds since 1970. */
    readonly until?: number;
    /** The number of attempts at the job, including a running one. */
    readonly attempts: number;
    /** The dead-letter exchange that the job was sent to, if any. */
    readonly sent_to?: { readonly exchange: string; readonly routing_key?: string };
    /** True if the job was cancelled while a worker was running it. */
    readonly cancelled?: boolean;
    /** True if this is the state of the job's copy in a dead-letter queue. */
    readonly dead_letter?: boolean;
    /** The checkpoint that a worker has last saved, if any. */
    readonly progress?: string;
    /** The result that the worker has stored for the job, if any. */
    readonly result?: JobResult;
  };

export type Job = JobStatus & {
  /** The failed attempts at the job. Present only with `?attempts=true`. */
  readonly failed_attempts?: readonly Attempt[];
  /** The attempts at earlier jobs with the same id. */
  readonly earlier_attempts?: readonly Attempt[];
  /** How earlier jobs with the same id have ended. */
  readonly earlier_ends?: readonly JobStatus[];
};

export type JobState = Job & { readonly queue: string };

/** The states of one job id in the queues that record job states (`x-track`). */
export type JobStates = {
  /** The state of the job in each queue that knows its id. Empty if no queue does. */
  readonly states: readonly JobState[];
  /**
   * The start of the period, up to now, for which the queues remember ended jobs, in milliseconds since 1970. Absent if no queue has
   * `x-track`.
   */
  readonly tracked_since?: number;
  /** The queues that could not be asked because they have no leader. They may know the job, too. */
  readonly silent_queues?: readonly string[];
  /** The number of the job's messages that a cancellation has deleted from dead-letter queues. Absent if there were none. */
  readonly deleted_dead_letters?: number;
  /** True if a cancellation with `revoke` has skipped queues with `x-track`, because the user may not read them. */
  readonly partial?: boolean;
};

export type Results = {
  /** The results that the queue has for the requested ids. Ids without a result are left out. */
  readonly results: readonly (Payload & {
    /** The id under which the result is stored. */
    readonly id: string;
    /** A number that changes when the result is replaced. Send it as `?version` with `?wait` to wait for the next change. */
    readonly version: number;
    /** The MIME type of the result. Absent if none was given. */
    readonly content_type?: string;
  })[];
  /** The number of requested ids, from the first, that this response covers. Request the remaining ones again. */
  readonly read: number;
};

export type ManyResults = Results & {
  /** The time for which the queue keeps a result, in milliseconds. */
  readonly kept_ms?: number;
  /** The size of the largest result that a `PUT` stores at present. Absent from nodes before 2.0.0, which store 64 KiB. */
  readonly bytes_max?: number;
  /** The size of the largest result that the node stores over any protocol. Absent from nodes before 2.0.0. */
  readonly node_bytes_max?: number;
};

export type ResultWithStates = Results & Partial<JobStates>;

/** One job of a workflow, with its state if its queue still knows it. */
export type WorkflowStep = Partial<Job> & {
  /** The id of the job. */
  readonly id: string;
  /** The name of the queue in which the job waits or has run. */
  readonly queue: string;
  /** The name of the job, such as the name of a Celery task. Absent if it is unknown. */
  readonly name?: string;
  /** The arguments of a Celery task, as a text. Absent for other jobs. */
  readonly arguments?: string;
  /** The id of the job that has published this one. Absent if there is none, or if it is unknown. */
  readonly parent?: string;
  /** The number of jobs above this one in the workflow's tree. It is 0 for a job without a parent. */
  readonly depth: number;
  /** The command that runs this job again. Present only if the job is dead-lettered or on hold. */
  readonly redrive?: string;
};

/** A workflow: jobs that belong together because they have the same root id (in Celery) or correlation id. */
export type WorkflowSteps = {
  /** The id that the jobs of the workflow share. Absent if no message was found that names a workflow. */
  readonly workflow?: string;
  /** The jobs of the workflow that were found. `parent` and `depth` arrange them as a tree. */
  readonly jobs: readonly WorkflowStep[];
  /** False if jobs of the workflow may be missing from the list. */
  readonly complete: boolean;
  /** Explanations for people of why jobs or states may be missing. */
  readonly gaps: readonly string[];
};
