/** Maps jobs to HTTP for `warren work`: a job to request headers, and the request's outcome to an acknowledgement, retry or rejection. */
import { CONTENT_TYPE_BYTES_MAX } from '../../broker/operators/message-status.ts';
import { type Message, withoutResult } from '../../client/consuming/message.ts';
import type { Settled } from '../../client/consuming/settlements.ts';
import { ownAttempts, ownDelayMs } from '../../client/jobs/retry-rules.ts';
import { newMessage } from '../../grpc-wire/message-wire.ts';
import { oversizeText } from '../../message/dropped-result.ts';
import { PROBE_MARK } from '../../message/note-headers.ts';
import { shortened } from '../../message/text.ts';
import { callId } from '../../service-definitions/shovel/webhook-signature.ts';
import { ID_HEADER, inHeader, messageHeaders } from '../../services/webhooks/call-headers.ts';
import { retryDelayMs } from '../../services/webhooks/delays.ts';
import type { HandlerAnswer } from './handler-call.ts';
import type { QueueTerms } from './queue-terms.ts';

export const idOf = (job: Message): string | undefined => job.messageId || job.correlationId || undefined;

/**
 * Returns the headers of the HTTP request for a job. The message's custom headers are not forwarded, so that a publisher cannot forge
 * headers such as `Authorization` or `X-Forwarded-For`.
 */
export function headersOf(job: Message): Record<string, string> {
  const headers = messageHeaders(job, job.body.length);
  const id = idOf(job);
  if (id !== undefined) headers[ID_HEADER] = callId(id);
  if (job.type) headers['webhook-name'] = inHeader(job.type);
  headers['webhook-attempt'] = `${job.failures + 1}`;
  return headers;
}

/** Returns the acknowledgement of a job, with the body of the handler's response as the job's result. */
export function acknowledgementWith({ body, headers, mayLackEnd }: HandlerAnswer): Settled {
  if (body.bytes === 0) return { how: 'ack', pauseMs: 0, reason: '' };
  if (body.bytes > body.start.length)
    return withoutResult(`it ${oversizeText(body.bytes, { bytesMax: body.start.length })}`);
  if (mayLackEnd) return withoutResult('it has no Content-Length, and the handler has reset the connection');
  const result = newMessage('', '', body.start);
  const type = headers['content-type'];
  // The content type is truncated, because a node refuses a result whose content type exceeds `CONTENT_TYPE_BYTES_MAX`.
  if (type !== undefined) result.contentType = shortened(type, CONTENT_TYPE_BYTES_MAX);
  return { how: 'ack', pauseMs: 0, reason: '', result };
}

/** A failed attempt at a job. With `retry`, the job may run again; with `reject`, the failure is permanent. */
export interface Failure {
  readonly how: 'retry' | 'reject';
  readonly reason: string;
}

const NO_EXCHANGE = 'which has no dead-letter exchange';
const UNKNOWN_EXCHANGE = "which may have no dead-letter exchange (the user needs the tag 'management' to know)";

/**
 * Decides whether a job is retried or rejected after a failed attempt, and with what delay. The job's own retry options apply, as in
 * `Jobs.work`, and default delays apply if the queue has none. If the queue has no dead-letter exchange, a job that would be rejected is
 * requeued instead, because the queue would delete the job.
 */
export function settlementAfter(job: Message, { how, reason }: Failure, terms: QueueTerms): Settled {
  const { headers, failures } = job;
  const own = ownAttempts(headers);
  // A probe (a test delivery while the queue's circuit breaker is half-open) is never the last attempt, because its failure is not counted.
  const isLast = failures + 1 >= Math.min(own, terms.attempts) && headers[PROBE_MARK] !== true;
  if (terms.hasDeadLetterExchange !== true && (how === 'reject' || isLast)) {
    const why = terms.hasDeadLetterExchange === false ? NO_EXCHANGE : UNKNOWN_EXCHANGE;
    const pauseMs = retryDelayMs(Number.POSITIVE_INFINITY, Math.random());
    return { how: 'release', pauseMs, reason: `${reason}; it stays in its queue, ${why}` };
  }
  // Reject only for a permanent failure, or at the job's own lower limit of attempts. At the queue's limit, send a normal retry: the queue
  // then dead-letters the job itself, and its circuit breaker counts the failure.
  if (how === 'reject' || (isLast && own < terms.attempts)) return { how: 'reject', pauseMs: 0, reason };
  const usualMs = terms.hasRetryDelay ? 0 : retryDelayMs(failures, Math.random());
  return { how, pauseMs: ownDelayMs(headers, failures + 1, terms.retries) || usualMs, reason };
}
