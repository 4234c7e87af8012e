import type { Digest } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { trackedDigestIn } from '../../../message/message-block.ts';
import { ATTEMPTS_MAX, RETRIES_COUNTED_MAX } from '../../commands/limits.ts';
import type { FailedAttemptView, MessageEnd } from '../../commands/message-status.ts';
import { knowsRetries } from '../../commands/queue-config.ts';
import { IS_DELAYED_RETRY } from '../../pages/chunk-storage.ts';
import type { EndPage } from '../../pages/end-page.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { lastCancellation } from './cancellations.ts';

/**
 * A job whose worker publishes its retries (`message/job-id.ts`) has several messages with one tracked id. If the retry is in the queue
 * when the worker acknowledges the failed message, that message leaves a failed attempt. Otherwise it leaves an end. Both count as attempts
 * of the job, back to the last other end of the id, such as the dead letter before a redrive.
 */

/** Marks the failed attempt with which a message has given way to its retry. The record has all attempts at that message. */
export const REPLACED_BY_RETRY: MessageEnd = 'replaced';

export interface PublishedRetries {
  /** The number of attempts at earlier messages of the job. */
  readonly attempts: number;
  /** The failed attempts at all messages of the job, the oldest first. */
  readonly failed: readonly FailedAttemptView[];
  /** The number of those that are stored as ends. */
  readonly ends: number;
}

export function attemptAt({ page, slot }: { readonly page: EndPage; readonly slot: number }): FailedAttemptView {
  const { tookMs, worker, reason } = page.endAt(slot);
  return { atMs: page.timeAt(slot), tookMs, worker, reason };
}

/** `hasEnded`: the last end of the id is the state of the job. Undefined: the job has had only one message. */
export function publishedRetries(
  { version, timeMs }: ShardState,
  { config: { track }, tracking }: QueueState,
  id: Digest,
  hasEnded: boolean,
): PublishedRetries | undefined {
  if (version < VERSIONS.v73 || track === undefined || tracking === undefined) return undefined;
  const failed: FailedAttemptView[] = [];
  let [attempts, sinceMs] = [0, Number.NEGATIVE_INFINITY];
  const earlierEnds = tracking.ends.entriesOf(id, timeMs, track);
  if (hasEnded) earlierEnds.next();
  for (const entry of earlierEnds) {
    if (isFinal(entry) || failed.length === RETRIES_COUNTED_MAX) {
      sinceMs = entry.page.timeAt(entry.slot);
      break;
    }
    attempts += entry.page.endAt(entry.slot).attempts;
    failed.push(attemptAt(entry));
  }
  const ends = failed.length;
  for (const entry of tracking.attempts?.entriesOf(id, timeMs, { ...track, idsMax: ATTEMPTS_MAX }) ?? []) {
    if (entry.page.timeAt(entry.slot) <= sinceMs || failed.length === RETRIES_COUNTED_MAX) break;
    const attempt = entry.page.endAt(entry.slot);
    if (attempt.how === REPLACED_BY_RETRY) attempts += attempt.attempts;
    failed.push(attemptAt(entry));
  }
  return attempts === 0 ? undefined : { attempts, failed: failed.reverse().sort((a, b) => a.atMs - b.atMs), ends };
}

/** Records the number of the arriving message among the retries of its job. The queue has stored it at `position`. */
export function countRetry({ version, arriving }: ShardState, queue: QueueState, position: number): void {
  const retry = version >= VERSIONS.v74 && knowsRetries(queue.config) ? (arriving.stage?.retry ?? 0) : 0;
  const isDelayed = version >= VERSIONS.v1_1_0 && !queue.isStream && arriving.isDelayedRetry;
  if (retry === 0 && !isDelayed) return;
  const chunk = queue.messages.chunkOfHeld(position);
  chunk.storage!.retryColumn()[chunk.slotOf(position)] = retry | (isDelayed ? IS_DELAYED_RETRY : 0);
}

/**
 * Whether the arriving message is a retry of a job that has ended since `sinceMs`, and has begun again. Some workers then use the ids of
 * its earlier retries once more. If the queue has forgotten ends of that time, it keeps the retry rather than lose the job.
 */
export function isRetryOfNewLife(state: ShardState, queue: QueueState, sinceMs: number): boolean {
  const { ids, stage } = state.arriving;
  const { config, tracking } = queue;
  const id = stage?.retry ? trackedDigestIn(ids) : undefined;
  if (state.version < VERSIONS.v74 || id === undefined || config.track === undefined) return false;
  // The acknowledgement of the attempt can come before its retry.
  if (!tracking!.living.knows(id) && !awaitsRetry(state, queue, id)) return false;
  // An attempt that is cancelled and submitted again leaves no end.
  const cancellation = lastCancellation(state, queue, id);
  if (cancellation?.how === 'lifted' && cancellation.atMs > sinceMs) return true;
  let seen = 0;
  for (const end of tracking!.ends.entriesOf(id, state.timeMs, config.track)) {
    if (end.page.timeAt(end.slot) < sinceMs) return false;
    if (isFinal(end) || ++seen === RETRIES_COUNTED_MAX) return true;
  }
  return tracking!.knownSinceMs(state.timeMs, config.track) > sinceMs;
}

/** Whether the last message with this id has ended with a published retry, which has not arrived. */
export function awaitsRetry({ timeMs }: ShardState, { config, tracking }: QueueState, id: Digest): boolean {
  if (config.track === undefined || tracking === undefined || tracking.living.knows(id)) return false;
  const last = tracking.ends.find(id, timeMs, config.track);
  return last !== undefined && !isFinal(last);
}

const isFinal = ({ page, slot }: { readonly page: EndPage; readonly slot: number }): boolean => !page.isRetriedAt(slot);
