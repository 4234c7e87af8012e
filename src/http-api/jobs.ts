export type Payload = { readonly payload: string; readonly payload_encoding: 'string' | 'base64' };

/** The progress that a worker has last saved: `progress_percent` from 0 to 100, and `progress_at` in milliseconds since 1970. */
export type Progress = { readonly progress_percent?: number; readonly progress_at?: number };

export type JobResult = Payload & {
  readonly content_type?: string;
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
    /** Why the broker has removed a job that is `failed` or `dropped`, such as `rejected` or `delivery_limit`. */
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

export type JobStates = {
  /** The state of the job in each queue that knows its id. Empty if no queue does. */
  readonly states: readonly JobState[];
  /** The time back to which the queues remember ended jobs, in milliseconds since 1970. Absent if no queue has `x-track`. */
  readonly tracked_since?: number;
  /** The queues that could not be asked because they have no leader. They may know the job, too. */
  readonly silent_queues?: readonly string[];
  /** The number of the job's messages that a cancellation has deleted from dead-letter queues. Absent if there were none. */
  readonly deleted_dead_letters?: number;
  /** True if a cancellation with `revoke` has skipped queues with `x-track`, because the user may not read them. */
  readonly partial?: boolean;
};

type Results = {
  readonly results: readonly (Payload & {
    readonly id: string;
    readonly version: number;
    readonly content_type?: string;
  })[];
  /** The number of requested ids, from the first, that this response covers. Request the remaining ones again. */
  readonly read: number;
};

export type ManyResults = Results & {
  /** The time for which the queue keeps a result, in milliseconds. */
  readonly kept_ms?: number;
};

export type ResultWithStates = Results & Partial<JobStates>;

export type WorkflowStep = Partial<Job> & {
  readonly id: string;
  readonly queue: string;
  readonly name?: string;
  readonly arguments?: string;
  readonly parent?: string;
  readonly depth: number;
  /** The command that sends this job back from its dead-letter queue. Present only if the job is dead-lettered. */
  readonly redrive?: string;
};

export type WorkflowSteps = {
  readonly workflow?: string;
  readonly jobs: readonly WorkflowStep[];
  /** False if jobs of the workflow may be missing from the list. */
  readonly complete: boolean;
  /** Explanations for people of why jobs or states may be missing. */
  readonly gaps: readonly string[];
};
