import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { keyHolder, lastJobWithKey } from '../remembering/job-keys.ts';
import { lastStatus } from '../remembering/tracking.ts';
import { isKeyed, isKnown } from './deduplication.ts';

/** What a publisher learns about a message that no queue has stored, because it is a duplicate or a repeated publish. */

/** The first of these queues in which the arriving message has a key, if its publisher wants to know its job. */
function namingQueue(state: ShardState, queues: readonly QueueState[]): QueueState | undefined {
  const { origin, key } = state.arriving;
  const isNamed = origin.isUnique && (key !== undefined || state.version >= VERSIONS.v2_0_0);
  return isNamed ? queues.find(queue => isKeyed(state, queue)) : undefined;
}

/** The outcome for a message that is a duplicate in all of these queues. Undefined: its publisher only gets a confirm. */
export function duplicateOutcome(state: ShardState, queues: readonly QueueState[]): Outcome | undefined {
  const { isUnique, isScheduled } = state.arriving.origin;
  if (state.version < VERSIONS.v75 || !(isUnique || isScheduled)) return undefined;
  const keyed = namingQueue(state, queues);
  const jobId = keyed && keyHolder(state, keyed);
  if (jobId !== undefined) return { kind: 'other-job', jobId, isDuplicate: true };
  const isInTime = state.version >= VERSIONS.v2_0_0 || queues.some(one => isKnown(state, one) || isKeyed(state, one));
  return { kind: 'duplicate', isLate: !isInTime };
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
