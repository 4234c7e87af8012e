import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { keyHolder, lastJobWithKey } from '../remembering/job-keys.ts';
import { lastStatus } from '../remembering/tracking.ts';
import { isKeyed } from './deduplication.ts';

/** A job with a key is a duplicate exactly while another job holds that key. Its publisher then gets the id of that job. */

/** A backup is restored whole (`isAboveLimit`), and an edited copy may replace its original. */
export function isKeyTaken(state: ShardState, queue: QueueState): boolean {
  const { again } = state.arriving;
  return !again?.isAboveLimit && again?.replaces?.queue !== queue.id && keyHolder(state, queue) !== undefined;
}

/** The first of these queues in which the arriving message has a key, if its publisher wants to know its job. */
function namingQueue(state: ShardState, queues: readonly QueueState[]): QueueState | undefined {
  const { origin, key } = state.arriving;
  const isNamed = origin.isUnique && (key !== undefined || state.version >= VERSIONS.v2_0_0);
  return isNamed ? queues.find(queue => isKeyed(state, queue)) : undefined;
}

/** The outcome for a message that is a duplicate in all of these queues. Undefined: not because of a key. */
export function keyTakenOutcome(state: ShardState, queues: readonly QueueState[]): Outcome | undefined {
  const queue = namingQueue(state, queues);
  const jobId = queue && keyHolder(state, queue);
  return jobId === undefined ? undefined : { kind: 'other-job', jobId, isDuplicate: true };
}

/**
 * The outcome for a publish that is sent again, and that these queues have stored. If the upgrade was finished between the two copies, only
 * one of them has an id of its own, and the publisher must get that of the first.
 */
export function repeatedKeyOutcome(state: ShardState, queues: readonly QueueState[]): Outcome | undefined {
  const queue = namingQueue(state, queues);
  const { ids, key } = state.arriving;
  const id = queue && trackedDigestIn(ids);
  if (queue === undefined || id === undefined) return undefined;
  const isUnknown = (digest: typeof id): boolean => lastStatus(state, queue.id, digest, false)!.state === 'unknown';
  const jobId =
    key === undefined ? lastJobWithKey(state, queue, id) : isUnknown(id) && !isUnknown(key.digest) ? '' : undefined;
  return jobId === undefined ? undefined : { kind: 'other-job', jobId, isDuplicate: false };
}
