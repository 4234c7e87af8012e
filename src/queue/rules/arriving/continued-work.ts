import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isJobQueue } from './job-ids.ts';

/** Whether a worker publishes the arriving message as a retry or a next step. A refusal would fail a job that was accepted. */
export function continuesWork(state: ShardState, queue: QueueState): boolean {
  const { origin, stage, isMoved } = state.arriving;
  return Boolean(origin.isStep || stage?.retry) && !origin.isShovelled && !isMoved && isJobQueue(state, queue);
}
