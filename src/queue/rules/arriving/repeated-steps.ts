import type { Digest } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { STEP_ID, trackedDigestIn } from '../../../message/message-block.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { isInForce, lastCancellation } from '../remembering/cancellations.ts';
import { addRecord, findRecord } from '../remembering/job-keys.ts';

/**
 * A job that runs again publishes the next step of its workflow again. That copy is no new submission, so it must not lift a cancellation
 * of the step. The queue recognises it by a record among the ends, under the id `STEP_ID`.
 */

const stepIdOf = ({ arriving, version }: ShardState, { config }: QueueState): Digest | undefined =>
  config.track === undefined || version < VERSIONS.v2_0_0
    ? undefined
    : arriving.ids?.find(({ header }) => header === STEP_ID)?.digest;

/** Records the arriving message, which the queue has stored, if it is a step. */
export function recordStep(state: ShardState, queue: QueueState): void {
  const step = stepIdOf(state, queue);
  if (step !== undefined) addRecord(state, queue, step, '');
}

/** Whether the arriving message is a copy of a step that was cancelled. */
export function isCancelledStep(state: ShardState, queue: QueueState): boolean {
  const step = stepIdOf(state, queue);
  if (step === undefined || findRecord(state, queue, step) === undefined) return false;
  const id = trackedDigestIn(state.arriving.ids);
  return id !== undefined && isInForce(lastCancellation(state, queue, id));
}
