/** Maps jobs to HTTP for `warren work`: a job to request headers, and the request's outcome to an acknowledgement, retry or rejection. */

import { CONTENT_TYPE_BYTES_MAX } from '../../broker/operators/message-status.ts';
import { defaultDelayMs, KEPT_DELAY_MS } from '../../broker/session/consuming/safe-defaults.ts';
import { Message, withoutResult } from '../../client/consuming/message.ts';
import type { Settled } from '../../client/consuming/settlements.ts';
import type { FailureRules } from '../../gen/warren/v1/broker_pb.ts';
import { newMessage } from '../../grpc-wire/message-wire.ts';
import { oversizeText } from '../../message/dropped-result.ts';
import { keyOf } from '../../message/job-key.ts';
import { PROBE_HEADER } from '../../message/note-headers.ts';
import { hasUsedOwnAttempts, readOwnRetries } from '../../message/own-retries.ts';
import { shortened } from '../../message/text.ts';
import { callId } from '../../service-definitions/shovel/webhook-signature.ts';
import { ID_HEADER, inHeader, JOB_KEY_HEADER, messageHeaders } from '../../services/webhooks/call-headers.ts';
import type { HandlerResponse } from './handler-call.ts';

export const idOf = (job: Message): string | undefined => job.messageId || job.correlationId || undefined;

/**
 * Returns the headers of the HTTP request for a job. The message's custom headers are not forwarded, so that a publisher cannot forge
 * headers such as `Authorization` or `X-Forwarded-For`.
 */
export function headersOf(job: Message): Record<string, string> {
  const headers = messageHeaders(job, job.body.length);
  const id = idOf(job);
  if (id !== undefined) headers[ID_HEADER] = callId(id);
  const key = keyOf(job.messageId, name => job.headers[name]);
  if (key !== undefined) headers[JOB_KEY_HEADER] = inHeader(key);
  if (job.type) headers['webhook-name'] = inHeader(job.type);
  headers['webhook-attempt'] = `${job.failures + 1}`;
  return headers;
}

/** Returns the acknowledgement of a job, with the body of the handler's response as the job's result. */
export function acknowledgementWith({ body, headers, mayLackEnd }: HandlerResponse): Settled {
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

/** A failed attempt at a job. With `retry`, the queue decides whether and when it runs again; with `reject`, the failure is permanent. */
export const failureOf = (how: 'retry' | 'reject', reason: string): Settled => ({
  how,
  pauseMs: 0,
  reason,
  safeDefaults: true,
});

/** The queue's rules for failed jobs, which the node sends to a consumer that has a lease. */
export interface KnownRules {
  readonly rules: FailureRules | undefined;
  readonly maxAttempts: number | undefined;
}

/**
 * Returns a settlement that is safe without `safeDefaults`: it neither deletes the job nor repeats it at once. A node of 1.1.0 needs that,
 * and so does the renewal of a lease, which can reach any node, and one that does not know the job.
 */
export function withOwnDefaults(job: Message, settled: Settled, { rules, maxAttempts = 1 }: KnownRules): Settled {
  if (!settled.safeDefaults) return settled;
  const { headers, failures } = job;
  const own = readOwnRetries(name => headers[name]);
  const isFinal = settled.how === 'reject' || (hasUsedOwnAttempts(own, failures + 1) && headers[PROBE_HEADER] !== true);
  const isAtLimit = failures + 1 >= maxAttempts;
  if (!rules?.hasDeadLetterExchange && (isFinal || isAtLimit)) {
    // The attempts of a job with its own limit are counted, so that it does not run more often.
    const how = own.attempts === undefined || isAtLimit ? 'release' : 'retry';
    return { ...settled, how, pauseMs: KEPT_DELAY_MS };
  }
  if (isFinal) return { ...settled, how: 'reject' };
  return rules?.hasRetryDelay
    ? settled
    : { ...settled, pauseMs: defaultDelayMs({ failures, own }, Message.hold(job).receipt) };
}
