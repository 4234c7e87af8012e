import { assert } from '../../../lib/assert.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import {
  ALIKE_BYTES_MAX,
  type FailedAttempt,
  normalizeReason,
  withoutNumbers,
} from '../../../message/failure-reason.ts';
import { shortened } from '../../../message/text.ts';
import { Settlement } from '../../commands/commands.ts';
import { ATTEMPTS_MAX } from '../../commands/limits.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import { QueueFailures } from '../../state/queue-failures.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

const SECOND_MS = 1_000;
/** The reason of an attempt at a message that was lost with its consumer. */
const LOST = 'consumer disconnected';

/** An attempt that has ended, with the shard time of its end, to the second. */
export interface PastAttempt extends FailedAttempt {
  readonly timeMs: number;
}

/** The attempt that ends with this settlement, if it is known. */
export const attemptOf = (
  { version }: ShardState,
  { worker, tag }: QueueConsumer,
  how: Settlement,
  reported: FailedAttempt | undefined,
): FailedAttempt | undefined =>
  how === Settlement.lost && version >= VERSIONS.failureReasons
    ? { worker: version >= VERSIONS.runtimes ? worker || tag : '', reason: LOST }
    : reported;

/** Records a failed attempt at a message that stays in its queue. */
export function storeFailure(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  { worker, reason }: FailedAttempt,
): void {
  reached('shard.failure-noted');
  if (queue.failures === undefined) {
    queue.failures = new QueueFailures(queue.id);
    state.tracker.touch(queue.failures);
  }
  state.tracker.touch(chunk);
  const columns = chunk.storage!.failureColumns();
  releaseTexts(queue.failures, chunk, i);
  const numbers = queue.failures.take(state.tracker, sharedReason(state, queue.failures, reason), worker);
  columns.set(i, Math.max(1, Math.floor(state.timeMs / SECOND_MS)), numbers.reason, numbers.worker);
  state.hash.mix(numbers.reason ^ numbers.worker);
}

/** A reason keeps its numbers if it is short and the queue has few reasons. The remaining capacity is left for reasons without numbers. */
function sharedReason({ version }: ShardState, { reasons }: QueueFailures, reason: string): string {
  if (
    version >= VERSIONS.v2_0_0 &&
    shortened(reason, ALIKE_BYTES_MAX) === reason &&
    reasons.hasSpareCapacityFor(reason)
  )
    return reason;
  return version >= VERSIONS.v71 ? normalizeReason(reason) : withoutNumbers(reason);
}

/** Undefined: no failed attempt is known. */
function lastFailure(queue: QueueState, { storage }: ReferenceChunk, i: number): PastAttempt | undefined {
  const columns = storage!.failures;
  if (columns === undefined || columns.seconds[i] === 0) return undefined;
  const { reasons, workers } = queue.failures!;
  return {
    timeMs: columns.seconds[i]! * SECOND_MS,
    reason: reasons.textOf(columns.reasons[i]!),
    worker: workers.textOf(columns.workers[i]!),
  };
}

/** Like `lastFailure`. A queue has capacity for few texts, so the others, and the numbers that a reason has lost, come from the failed attempts of a tracked job. */
export function lastAttempt(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
): PastAttempt | undefined {
  const last = lastFailure(queue, chunk, i);
  if (last === undefined || state.version < VERSIONS.v74) return last;
  const lacksNumbers = state.version >= VERSIONS.v2_0_0 && last.reason.includes('#');
  if (!queue.failures!.isFull && !lacksNumbers) return last;
  const id = chunk.storage!.idOf(i, 'tracked');
  const found = id && queue.tracking?.attempts?.find(id, last.timeMs, { ms: SECOND_MS, idsMax: ATTEMPTS_MAX });
  const { worker = '', reason = '' } = found?.page.endAt(found.slot) ?? {};
  // The record can have only the beginning of the reason.
  const isOwn = lacksNumbers && reason !== '' && last.reason.startsWith(normalizeReason(reason));
  return { timeMs: last.timeMs, worker: last.worker || worker, reason: isOwn ? reason : last.reason || reason };
}

/** The last attempt at a dead letter. If it has no reason, that of an earlier attempt is used. */
export function failureOfDeadLetter(
  state: ShardState,
  queue: QueueState,
  chunk: ReferenceChunk,
  i: number,
  attempt: FailedAttempt | undefined,
): FailedAttempt | undefined {
  const earlier = lastAttempt(state, queue, chunk, i);
  if (attempt === undefined) return earlier && { worker: earlier.worker, reason: earlier.reason };
  return attempt.reason === '' && earlier !== undefined ? { worker: attempt.worker, reason: earlier.reason } : attempt;
}

/** Called when a message leaves its queue. */
export function forgetFailure(state: ShardState, chunk: ReferenceChunk, i: number): void {
  const failures = state.queues.get(chunk.queue)?.failures;
  if (failures === undefined) return;
  releaseTexts(failures, chunk, i);
  chunk.storage!.failures!.set(i, 0, 0, 0);
}

function releaseTexts({ reasons, workers }: QueueFailures, { storage }: ReferenceChunk, i: number): void {
  const columns = storage!.failures!;
  reasons.release(columns.reasons[i]!);
  workers.release(columns.workers[i]!);
}

/** Counts the messages of each text, after all messages were restored. */
export function restoreFailures(state: ShardState, pages: readonly QueueFailures[]): void {
  for (const failures of pages) {
    const queue = state.queues.get(failures.queue);
    assert(queue !== undefined, () => `failures of unknown queue ${failures.queue}`);
    queue.failures = failures;
    state.tracker.restored(failures);
    eachFailure(queue, (reason, worker) => {
      failures.reasons.use(reason);
      failures.workers.use(worker);
    });
  }
}

/** Visits the text numbers of each message. */
export function eachFailure({ messages }: QueueState, visit: (reason: number, worker: number) => void): void {
  for (const { storage, slots } of messages.chunks?.values() ?? []) {
    if (storage?.failures === undefined) continue;
    const { reasons, workers } = storage.failures;
    for (let i = 0; i < slots; i++) {
      if (storage.states[i] !== ReferenceState.gone) visit(reasons[i]!, workers[i]!);
    }
  }
}
