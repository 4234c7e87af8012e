import { useEffect, useState } from 'preact/hooks';
import { isUnfinished } from '../../../../src/http-api/job-states.ts';
import type { JobState } from '../../../../src/http-api/jobs.ts';
import type { FoundMessage, Message } from '../../../../src/http-api/messages.ts';
import { ApiError, api, at } from '../../lib/api.ts';
import type { WorkQueue } from '../../lib/counts.ts';
import { NO_ID } from './address.ts';

/** The maximum number of requests when one queue or history is searched for a job. Each request scans a few thousand messages. */
const PAGES_MAX = 40;

type Stage = 'queue' | 'failed' | 'past';

export interface SoughtJob {
  readonly work: WorkQueue;
  readonly id: string;
  /** The job's state as the broker tracks it. Undefined if the queue does not track the job. */
  readonly status: JobState | undefined;
  /** Where the job's message was last seen, if known: in the queue, dead-letter queue or history, and at which position. Tried first. */
  readonly seen: { readonly in: Stage; readonly position: string } | undefined;
}

export interface JobMessage {
  readonly message?: FoundMessage | undefined;
  readonly isLooking: boolean;
  readonly error?: ApiError;
}

/** Returns where to search for a job's message, in order: `failed` is the dead-letter queue, and `past` is the queue's history. */
function stagesOf({ work, status }: SoughtJob): readonly Stage[] {
  if (status !== undefined && (isUnfinished(status.state) || status.cause === 'on_hold')) return ['queue'];
  const mayBeDead = work.dead_letter_queue !== undefined && (status === undefined || status.sent_to !== undefined);
  const stages = [mayBeDead && 'failed', !work.tracked && 'queue', work.has_history && 'past'] as const;
  return stages.filter(stage => stage !== false);
}

/** Searches the queue, dead-letter queue or history (`stage`) for a job's message. If `position` is given, checks only that position. */
async function findIn(
  { work, id }: SoughtJob,
  stage: Stage,
  position: string | undefined,
  signal: AbortSignal,
): Promise<FoundMessage | undefined> {
  const { vhost, name, dead_letter_queue: letters = name } = work;
  const queue = stage === 'failed' ? letters : name;
  const where = id === NO_ID || position !== undefined ? {} : { '@id': id };
  let after: string | number | undefined;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const order = { where, count: 1, after };
    const page: { readonly messages: readonly Message[]; readonly next?: string | number } =
      stage === 'past'
        ? await api(
            'POST',
            at('warren/queues/:vhost/:queue/history', vhost, queue),
            { ...order, ...(position === undefined ? { newest_first: true } : { offsets: [Number(position)] }) },
            signal,
          )
        : await api(
            'POST',
            at('warren/queues/:vhost/:queue/find', vhost, queue),
            {
              ...order,
              after: position ?? after,
              from_id: id,
              ...(stage === 'failed' && work.shares_dead_letter_queue && { failed_in: name }),
            },
            signal,
          );
    const [first] = page.messages;
    const isMeant =
      first !== undefined && (first.job_id ?? NO_ID) === id && (position ?? first.position) === first.position;
    if (isMeant) return { ...first, in: stage, vhost, queue };
    after = page.next;
    if (after === undefined || position !== undefined) break;
  }
  return undefined;
}

async function messageOf(job: SoughtJob, signal: AbortSignal): Promise<FoundMessage | undefined> {
  const { id, seen } = job;
  const stages = stagesOf(job);
  // Whether to try the position where the job was last seen before searching. A position in the history is tried only if the job cannot be
  // in a queue any more, because the history also has copies of jobs that are still queued. A dead letter is tried whatever the state is,
  // which may be that of a later job with the same id.
  const mayBeIn = (stage: Stage): boolean =>
    stage === 'past'
      ? stages[0] === 'past'
      : stage === 'failed'
        ? job.work.dead_letter_queue !== undefined
        : stages.includes(stage);
  const isThere = seen !== undefined && (id === NO_ID || mayBeIn(seen.in));
  let found = isThere ? await findIn(job, seen.in, seen.position, signal) : undefined;
  if (id === NO_ID) return found;
  for (const stage of stages) found ??= await findIn(job, stage, undefined, signal);
  return found;
}

/** The headers of a dead letter have its time in whole seconds. */
const SAME_DEATH_MS = 2_000;

/** A queue records one state for each id. Returns whether that is the state of a later job than this message, which is a dead letter. */
export function isOfLaterJob(
  { queue, at: endedAt, sent_to: target }: JobState,
  message: FoundMessage | undefined,
): boolean {
  if (message?.in !== 'failed') return false;
  const { died } = message;
  return target === undefined || (died?.queue === queue && died.at !== undefined && endedAt! - died.at > SAME_DEATH_MS);
}

/**
 * Finds the message of a job in its queue, dead-letter queue or history. Searches again when the job may have moved, and when the caller
 * changes `turn`.
 */
export function useJobMessage(job: SoughtJob | undefined, turn: number): JobMessage {
  const [known, setKnown] = useState<JobMessage>({ isLooking: true });
  const { message: last } = known;
  const { state, attempts, at: endedAt } = job?.status ?? {};
  const { waiting, running, retrying, scheduled, failed } = job?.work ?? {};
  // A change of `counts` triggers a new search. For a job without a tracked state, `counts` has all job counts of the queue. For
  // other jobs it is the count of failed jobs, because the message reaches the dead-letter queue after the state has changed.
  const counts = state === undefined ? [waiting, running, retrying, scheduled, failed].join() : failed;
  const isGone = state === undefined && !known.isLooking && known.error === undefined && last === undefined;
  useEffect(() => {
    if (job === undefined || isGone) return;
    const abort = new AbortController();
    const seen = last === undefined ? job.seen : { in: last.in as Stage, position: last.position };
    messageOf({ ...job, seen }, abort.signal).then(
      message => setKnown({ message, isLooking: false }),
      thrown => {
        const error = thrown instanceof ApiError ? thrown : new ApiError(0, String(thrown));
        if (!abort.signal.aborted) setKnown(before => ({ ...before, isLooking: false, error }));
      },
    );
    return () => abort.abort();
  }, [job === undefined, state, attempts, endedAt, counts, turn]);
  return known;
}
