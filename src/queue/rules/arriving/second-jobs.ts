import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { idOf, isKeyed, isKnown } from './deduplication.ts';
import { earlierJob, isJobQueue, isShovelledAway } from './job-ids.ts';

/** A second job has the id of an earlier one, but is no duplicate (`job-ids.ts`). `warren status` reports it, because work may run twice. */

const REPORTED_MS = 86_400_000;

/** Notes the arriving message, which the queue stores next, if its job may run twice without an operator's order. */
export function noteSecondJob(state: ShardState, queue: QueueState): void {
  if (state.arriving.ids === undefined || !isJobQueue(state, queue) || !isSecondJob(state, queue)) return;
  state.tracker.touch(queue);
  state.totalsOf(queue).secondJobMs = Math.floor(state.timeMs);
}

function isSecondJob(state: ShardState, queue: QueueState): boolean {
  const { origin, stage, again, isMoved } = state.arriving;
  if (again !== undefined || stage !== undefined || origin.sharesId || isKeyed(state, queue)) return false;
  const job = earlierJob(state, queue);
  if (job?.state === 'waiting' || job?.state === 'delayed' || job?.state === 'on_hold') return true;
  if (origin.isDeadLetter || origin.isStep || origin.mayBeRetry || job?.isCancelled) return false;
  const isBrought = isMoved || origin.isShovelled === true;
  if (isShovelledAway(state, queue, job)) return !isBrought;
  // A worker publishes a retry before it acknowledges the attempt.
  if (job?.state === 'running') return isBrought || origin.isFixedRun === true;
  if (origin.isFixedRun) return false;
  if (job === undefined) return isKnown(state, queue);
  const isDone = job.state === 'done' || job.state === 'delivered';
  return isDone && (idOf(state, queue.config.deduplication!) === undefined || isKnown(state, queue));
}

export interface SecondJobs {
  readonly vhost: string;
  readonly queue: string;
}

/** The queues that have stored such a job within the last day. */
export function* secondJobs({ queues, timeMs }: ShardState): Generator<SecondJobs> {
  for (const { config, totals } of queues.values()) {
    if (totals?.secondJobMs && totals.secondJobMs + REPORTED_MS > timeMs)
      yield { vhost: config.vhost, queue: config.name };
  }
}
