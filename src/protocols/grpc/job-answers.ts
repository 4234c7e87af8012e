import type { MessageStates } from '../../admin/messages/message-states.ts';
import { STATE_NAMES } from '../../admin/messages/state-names.ts';
import type { Result } from '../../broker/port/broker.ts';
import type { JobAnswer, JobState } from '../../gen/warren/v1/broker_pb.ts';
import { fromBrokerError } from './status.ts';

const whole = (ms: number): bigint => BigInt(Math.max(0, Math.round(ms)));

function stateOf({ found: [found], knownSinceMs, deletedDeadLetters }: MessageStates): JobState {
  const { state = 'unknown', attempts = 0, isCancelled = false, cancelledDeliveries = [] } = found ?? {};
  const job: JobState = {
    $typeName: 'warren.v1.JobState',
    state: STATE_NAMES[state] ?? state,
    attempts,
    cancelled: isCancelled,
    cancelledDeliveries: [...cancelledDeliveries],
  };
  if (deletedDeadLetters) job.deletedDeadLetters = deletedDeadLetters;
  if (knownSinceMs !== undefined) job.trackedSinceMs = whole(knownSinceMs);
  if (found === undefined) return job;
  job.trackedSinceMs = whole(found.knownSinceMs);
  const { atMs, tookMs, worker, reason, progress, progressText, result } = found;
  if (atMs > 0) job.timeMs = whole(atMs);
  if (tookMs !== undefined) job.tookMs = whole(tookMs);
  if (worker !== undefined) job.worker = worker;
  if (reason !== undefined) job.reason = reason;
  if (progress !== undefined) {
    job.progress = { $typeName: 'warren.v1.JobProgress', timeMs: whole(progress.timeMs) };
    if (progressText !== undefined) job.progress.text = progressText;
    if (progress.percent !== undefined) job.progress.percent = Math.round(progress.percent);
  }
  if (result !== undefined)
    job.result = {
      $typeName: 'warren.v1.JobResult',
      body: result.body,
      contentType: result.contentType ?? '',
    };
  return job;
}

/** Returns the last answer to a question. */
export function jobAnswer(number: number, states: Result<MessageStates>): JobAnswer {
  const { reason = '', text = '' } = states.ok ? {} : fromBrokerError(states.error);
  const answer: JobAnswer = {
    $typeName: 'warren.v1.JobAnswer',
    number,
    more: false,
    askAgain: false,
    errorReason: reason,
    errorText: text,
  };
  if (states.ok) answer.state = stateOf(states.value);
  return answer;
}
