/** The states of a job, as users name them. Each filter by state accepts all of `STATE_FILTERS`. */

/** A job in one of these states has not ended. A `delayed` job waits for a time. */
export const UNFINISHED_STATES = ['waiting', 'delayed', 'running'] as const;
const ENDED_STATES = [
  'done',
  'failed',
  'cancelled',
  'expired',
  'dropped',
  'purged',
  'moved',
  'delivered',
  'replaced',
] as const;
/** The two kinds of `delayed`: the job waits for its retry delay, or it was published for later. */
const DELAYED_STATES = ['retrying', 'scheduled'] as const;

export const JOB_STATES = [...UNFINISHED_STATES, ...DELAYED_STATES, ...ENDED_STATES] as const;
export type JobStateName = (typeof JOB_STATES)[number];

/** The states by which the jobs in a queue and its dead-letter queue are counted. Each such job has exactly one. */
export const QUEUED_JOB_STATES = ['waiting', 'running', ...DELAYED_STATES, 'failed'] as const;
export type QueuedJobState = (typeof QUEUED_JOB_STATES)[number];

/** The states of the jobs that can be deleted by their state. A running job must be cancelled instead. */
export const PURGED_STATES = ['waiting', 'delayed', ...DELAYED_STATES, 'failed'] as const;

/** The states of a message in a queue, as lists of queues and messages show them. */
export const QUEUED_STATES = ['ready', 'unacked', 'resting'] as const;
export type QueuedState = (typeof QUEUED_STATES)[number];
export const JOB_STATE_OF_MESSAGE = { ready: 'waiting', unacked: 'running', resting: 'delayed' } as const;

export const STATE_FILTERS = [...JOB_STATES, ...QUEUED_STATES] as const;
/** A name that a filter by state accepts. */
export type StateFilter = (typeof STATE_FILTERS)[number];

export const isQueuedState = (name: string): name is QueuedState => Object.hasOwn(JOB_STATE_OF_MESSAGE, name);

export const jobStateNamed = (name: StateFilter): JobStateName =>
  isQueuedState(name) ? JOB_STATE_OF_MESSAGE[name] : name;

export const isKindOfDelayed = (state: string): state is (typeof DELAYED_STATES)[number] =>
  DELAYED_STATES.some(delayed => delayed === state);

export const isUnfinished = (state: string): boolean => UNFINISHED_STATES.some(unfinished => unfinished === state);

/** Whether a filter means jobs that wait for a retry, alone or among other delayed jobs. */
export const includesRetrying = (name: StateFilter): boolean => ['retrying', 'delayed'].includes(jobStateNamed(name));
