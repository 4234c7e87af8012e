import { CHORD_POLL, type JobName, type WorkflowPlace } from '../../message/job-name.ts';
import type { QueueStatus } from './message-states.ts';

/** A message of a job in a history. */
export interface JobMessage extends WorkflowPlace {
  readonly id: string;
  readonly queue: string;
  readonly cameMs: number;
  readonly named: JobName | undefined;
  readonly isDeadLetter: boolean;
}

/** The records about one job of a workflow. At least one of its lists has an entry. */
export interface Job {
  readonly id: string;
  /** One for each queue. */
  readonly messages: JobMessage[];
  /** The message that was published last. An operator may have edited its arguments. */
  latest?: JobMessage;
  states: readonly QueueStatus[];
}

/** A job in one queue. */
export interface Step {
  readonly id: string;
  readonly queue: string;
  /** The step that has published this one, and the number of steps above it. */
  readonly parent: string | undefined;
  readonly depth: number;
  readonly named: JobName | undefined;
  /** Undefined: the queue does not track its jobs, or has forgotten this one. */
  readonly status: QueueStatus | undefined;
}

/** The queues in which a job ran or waits. Those that only received its dead letter are left out. */
function placesOf({ messages, states }: Job): Pick<Step, 'queue' | 'status'>[] {
  const published = messages.filter(({ isDeadLetter }) => !isDeadLetter).map(({ queue }) => queue);
  const wasDeadLettered = states.some(({ exchange }) => exchange !== undefined);
  const isWork = ({ queue, state, exchange, attempts }: QueueStatus): boolean =>
    published.includes(queue) || exchange !== undefined || attempts > 0 || (!wasDeadLettered && state !== 'moved');
  // Some applications delay a job by letting it expire into its queue.
  const hasRun = states.some(({ attempts }) => attempts > 0);
  const isDelay = ({ state, exchange, attempts }: QueueStatus): boolean =>
    hasRun && state === 'expired' && exchange !== undefined && attempts === 0;
  const known = states
    .filter(status => isWork(status) && !isDelay(status))
    // A Celery task is in one queue at a time, so its other states are past.
    .slice(0, messages[0]?.named?.id === undefined ? undefined : 1)
    .map(status => ({ queue: status.queue, status }));
  const tracking = states.flatMap(status => [status, ...(status.retried ?? [])]).map(({ queue }) => queue);
  const others = published.filter(queue => !tracking.includes(queue)).map(queue => ({ queue, status: undefined }));
  const all = [...known, ...others];
  return all.length > 0 ? all : [{ queue: (states[0] ?? messages[0]!).queue, status: states[0] }];
}

const beginningOf = ({ messages, states }: Job): number =>
  messages.length > 0 ? Math.min(...messages.map(({ cameMs }) => cameMs)) : states[0]!.atMs;

/** The poll of a chord tells nothing once it has started the body. */
const isFinishedPoll = ({ messages, states }: Job): boolean =>
  messages[0]?.named?.name === CHORD_POLL && states.every(({ state }) => state === 'done');

/** Orders the jobs as a tree: each follows the job that has published it. */
export function stepsOf(jobs: readonly Job[]): Step[] {
  const children = new Map<string | undefined, Job[]>();
  const ids = new Set(jobs.map(({ id }) => id));
  const inOrder = jobs.toSorted((a, b) => beginningOf(a) - beginningOf(b));
  for (const job of inOrder) {
    const { parent = '' } = job.messages[0] ?? {};
    children.getOrInsertComputed(ids.has(parent) ? parent : undefined, () => []).push(job);
  }
  const shownBelow = (id: string | undefined): Job[] =>
    (children.get(id) ?? [])
      .filter(job => ids.delete(job.id))
      .flatMap(job => (isFinishedPoll(job) ? shownBelow(job.id) : job))
      .sort((a, b) => beginningOf(a) - beginningOf(b));
  const stepsFrom = (job: Job, parent: string | undefined, depth: number): Step[] => [
    ...placesOf(job).map(place => ({
      id: job.id,
      parent,
      depth,
      named: (job.latest ?? job.messages[0])?.named,
      ...place,
    })),
    ...shownBelow(job.id).flatMap(child => stepsFrom(child, job.id, depth + 1)),
  ];
  const steps = shownBelow(undefined).flatMap(job => stepsFrom(job, undefined, 0));
  // Publishers can name any parent, so jobs can form a cycle.
  for (const job of inOrder) if (ids.delete(job.id)) steps.push(...stepsFrom(job, undefined, 0));
  return steps;
}
