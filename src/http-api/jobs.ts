export type Payload = { readonly payload: string; readonly payload_encoding: 'string' | 'base64' };

/** The last saved progress: the part of the job that is done, if known, and the time. */
export type Progress = { readonly progress_percent?: number; readonly progress_at?: number };

export type JobResult = Payload & {
  readonly content_type?: string;
  /** The value or the exception of a Celery task. */
  readonly summary?: string;
};

export type Attempt = {
  /** Set if the job has gone on in another queue. */
  readonly queue?: string;
  /** The time of its end. */
  readonly at: number;
  readonly took_ms?: number;
  readonly worker?: string;
  readonly reason?: string;
};

/** The present state of a message, or how it has ended. */
export type JobStatus = Partial<Attempt> &
  Progress & {
    readonly state: string;
    /** Why a message has failed or was dropped. */
    readonly cause?: string;
    readonly since?: number;
    readonly until?: number;
    readonly attempts: number;
    readonly sent_to?: { readonly exchange: string; readonly routing_key?: string };
    readonly cancelled?: boolean;
    readonly dead_letter?: boolean;
    readonly progress?: string;
    readonly result?: JobResult;
  };

export type Job = JobStatus & {
  readonly failed_attempts?: readonly Attempt[];
  readonly earlier_attempts?: readonly Attempt[];
  /** How earlier messages with the same id have ended. */
  readonly earlier_ends?: readonly JobStatus[];
};

export type JobState = Job & { readonly queue: string };

export type JobStates = {
  readonly states: readonly JobState[];
  /** Missing if no queue tracks its messages. */
  readonly tracked_since?: number;
  /** Queues without a leader, which may know the id, too. */
  readonly silent_queues?: readonly string[];
  /** Set if a cancellation has deleted dead letters of the job. */
  readonly deleted_dead_letters?: number;
  /** Set if a revocation has left out queues with `x-track` that the user may not read. */
  readonly partial?: boolean;
};

type Results = {
  readonly results: readonly (Payload & {
    readonly id: string;
    readonly version: number;
    readonly content_type?: string;
  })[];
  /** The number of ids that were read. */
  readonly read: number;
};

export type ManyResults = Results & {
  /** The time for which the queue keeps a result. */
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
  /** The command that sends the step back if it has failed. */
  readonly redrive?: string;
};

export type WorkflowSteps = {
  readonly workflow?: string;
  readonly jobs: readonly WorkflowStep[];
  readonly complete: boolean;
  readonly gaps: readonly string[];
};
