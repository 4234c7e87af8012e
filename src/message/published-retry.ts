import { FAILURE_REASON, FAILURE_WORKER } from './death-headers.ts';
import { numberIn } from './delay-header.ts';
import type { FailedAttempt } from './failure-reason.ts';
import { type FieldTable, textOf } from './field-table.ts';
import { lastDeathOf } from './first-life.ts';
import { encodedName, mayHaveHeader } from './header-scan.ts';
import { retryNumberOf } from './job-id.ts';
import { isCeleryTask } from './job-name.ts';
import { type BasicProperties, decodeProperties, messageIdOf } from './properties.ts';

const RETRIES = 'retries';
const ENCODED_RETRIES = encodedName(RETRIES);
const ENCODED_REASON = encodedName(FAILURE_REASON);

/** Whether these are the headers of a retry of a Celery task. */
export function isCeleryRetry(headers: FieldTable | undefined): boolean {
  const retries = isCeleryTask(headers) ? headers!.get(RETRIES) : undefined;
  return retries !== undefined && numberIn(retries) > 0;
}

/** Whether a worker has published the message as the next attempt at a job. */
export const isPublishedRetry = ({ messageId = '', headers }: BasicProperties): boolean =>
  retryNumberOf(messageId) !== undefined || isCeleryRetry(headers);

/** Like `isPublishedRetry`, for encoded properties. It decodes them only if a quick check of the bytes cannot decide. */
export const isEncodedRetry = (properties: Uint8Array): boolean =>
  retryNumberOf(messageIdOf(properties) ?? '') !== undefined ||
  (mayHaveHeader(properties, ENCODED_RETRIES) && isPublishedRetry(decodeProperties(properties) ?? {}));

/**
 * Returns the failure that a worker has described in the headers of a retry that it has published. Returns undefined for any other message,
 * including a dead letter, which has the same headers.
 */
export function failureBeforeRetry(encoded: Uint8Array): FailedAttempt | undefined {
  const properties = mayHaveHeader(encoded, ENCODED_REASON) ? decodeProperties(encoded) : undefined;
  const { headers } = properties ?? {};
  if (properties === undefined || !isPublishedRetry(properties) || lastDeathOf(headers, undefined)) return undefined;
  const reason = textOf(headers?.get(FAILURE_REASON));
  return reason === undefined ? undefined : { reason, worker: textOf(headers?.get(FAILURE_WORKER)) ?? '' };
}
