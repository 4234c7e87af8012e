import type { QueueStatus } from '../../../admin/messages/message-states.ts';
import type { ReadResult } from '../../../admin/messages/result-pieces.ts';
import { STATE_NAMES } from '../../../admin/messages/state-names.ts';
import type { FailedAttemptView } from '../../../broker/operators/message-status.ts';
import { LISTED_RESULT_BYTES } from '../../../message/dropped-result.ts';
import { celeryResultOf } from '../../../message/job-name.ts';
import { payloadJson, progressJson } from './message-row.ts';

const timeJson = (state: QueueStatus['state'], ms: number) =>
  state === 'running' ? { since: ms } : state === 'delayed' ? { until: ms } : { at: ms };

/** A longer summary of a result is cut. */
const SUMMARY_LENGTH_MAX = 1_024;

const attemptJson = ({ queue, atMs, tookMs, worker, reason }: FailedAttemptView) => ({
  queue,
  at: Math.round(atMs),
  took_ms: tookMs,
  worker,
  reason,
});

function resultJson({ contentType, body, isCut = false }: ReadResult, truncate: number) {
  const isTruncated = isCut || body.length > truncate;
  const summary = celeryResultOf(
    body.toString('utf8', 0, LISTED_RESULT_BYTES),
    isCut || body.length > LISTED_RESULT_BYTES,
  );
  return {
    content_type: contentType,
    ...payloadJson(body.subarray(0, truncate), isTruncated),
    truncated: isTruncated || undefined,
    summary: summary?.slice(0, Math.min(truncate, SUMMARY_LENGTH_MAX)),
  };
}

/** `queue` may be missing if the answer names it elsewhere. */
type Status = Pick<QueueStatus, 'state' | 'atMs' | 'attempts'> & Partial<QueueStatus>;

function statusJson(status: Status, truncate: number) {
  const { queue, state, atMs, attempts, worker, reason, exchange, routingKey, isCancelled, result } = status;
  const { tookMs, progress, progressText } = status;
  return {
    queue,
    state: STATE_NAMES[state] ?? state,
    ...(atMs > 0 && timeJson(state, Math.round(atMs))),
    took_ms: tookMs,
    attempts,
    worker,
    reason,
    ...(state in STATE_NAMES && { cause: state }),
    ...(exchange !== undefined && { sent_to: { exchange, routing_key: routingKey } }),
    ...(isCancelled && { cancelled: true }),
    ...(status.isDeadLetter && { dead_letter: true }),
    ...(result && { result: resultJson(result, truncate) }),
    progress: progressText,
    ...(progress && progressJson(progress)),
  };
}

/** `truncate`: the maximum number of bytes of the result. */
export const stateJson = (status: Status, truncate = Number.POSITIVE_INFINITY) => ({
  ...statusJson(status, truncate),
  failed_attempts: status.failedAttempts?.map(attemptJson),
  earlier_attempts: status.earlier?.attempts.map(attemptJson),
  earlier_ends: status.earlier?.ends.map(end => statusJson(end, truncate)),
});
