import { digestOf } from '../../../lib/digest.ts';
import { isUuid } from '../../../lib/uuid.ts';
import { DEATHS } from '../../../message/death-headers.ts';
import { type FieldTable, textOf } from '../../../message/field-table.ts';
import { deathQueuesIn } from '../../../message/first-life.ts';
import { encodedName, hasHeaders, mayHaveHeader } from '../../../message/header-scan.ts';
import { jobIdOf, retryNumberOf } from '../../../message/job-id.ts';
import { KEY_HEADER, RUN_HEADER } from '../../../message/job-key.ts';
import { isCeleryTask } from '../../../message/job-name.ts';
import { type JobOrigin, PUBLISHED } from '../../../message/job-origin.ts';
import { CONTINUED, type JobStage } from '../../../message/job-stage.ts';
import {
  type JobAlias,
  type JobFields,
  type MessageFields,
  type PublishId,
  STEP_ID,
  TRACKED_ID,
  trackedDigestIn,
} from '../../../message/message-block.ts';
import { keyIn } from '../../../message/own-id.ts';
import { messageIdOf } from '../../../message/properties.ts';
import { isEncodedRetry } from '../../../message/published-retry.ts';
import { BRIDGE_EXCHANGE } from '../../../message/shovel-tags.ts';
import type { Publish } from '../../port/broker.ts';
import { MESSAGE_ID, publishIdsOf } from './publish-ids.ts';
import type { RoutePlan } from './targets.ts';

/** Finds the `JobFields` of a message. The usual job has only ids, and its headers are not decoded for the other fields. */

interface Arriving
  extends Pick<Publish, 'exchange' | 'properties' | 'headers' | 'origin' | 'isKeyed' | 'isIdGenerated'> {
  /** Whether queues keep keys apart from ids, as they do since version 78. */
  readonly hasOwnIds: boolean;
}

const NONE: JobFields = {};
const ENCODED_DEATHS = encodedName(DEATHS);
/** The header in which `warren_celery` numbers the submission of a workflow, for its steps. */
const SUBMISSION = 'warren_submission';
const ENCODED_SUBMISSION = encodedName(SUBMISSION);
const ENCODED_KEY = encodedName(KEY_HEADER);
/** The header with the type of a string. A task that no other task has published has it without a value. */
const ENCODED_PARENT = [...encodedName('parent_id'), 'S'.charCodeAt(0)];
/** Frameworks count their retries in headers such as `retries`, `x-retry-count` and `MT-Redelivery-Count`. */
const RETRY_HEADER = /retr[yi]|attempt|redeliver/i;

/** The stage of a retry that a worker has published. Undefined: the message is none. */
export function retryStageOf(properties: Uint8Array): JobStage | undefined {
  const retry = retryNumberOf(messageIdOf(properties) ?? '');
  return retry === undefined ? undefined : { ...CONTINUED, retry };
}

/** The ids of a message and its stage. Without `given`, the message id shows whether it is a retry. */
function idsAndStage(message: Omit<Arriving, 'exchange'>, plan: RoutePlan, given: JobStage | undefined): JobFields {
  const stage = plan.knowsRetries ? (given ?? retryStageOf(message.properties)) : undefined;
  const headers = message.isIdGenerated ? plan.idHeaders.filter(header => header !== MESSAGE_ID) : plan.idHeaders;
  const retryId = stage && retryStageOf(message.properties) && messageIdOf(message.properties);
  const ids = publishIdsOf(message, message.properties, headers, retryId) ?? (stage && []);
  return ids === undefined ? NONE : { ids, stage };
}

/** The fields of a message that is published or dead-lettered. `isOfWorker`: its session also consumes. */
export function jobFieldsOf(message: Arriving, plan: RoutePlan, given?: JobStage, isOfWorker = false): JobFields {
  const { ids, stage } = idsAndStage(message, plan, given);
  if (ids === undefined) return NONE;
  const { origin = PUBLISHED, isKeyed } = message;
  const { isUnique = false, isScheduled = false } = origin;
  const key = ownKeyOf(message);
  const withStep = stage === undefined ? withStepId(ids, message) : ids;
  if (!plan.hasJobIds) return { ids: withStep, stage, origin: { isUnique, isScheduled }, key, isKeyed };
  const isOnlyTracked = stage === undefined && ids.length === 1 && ids[0]!.header === TRACKED_ID;
  let found = origin;
  if (message.exchange.startsWith(BRIDGE_EXCHANGE)) found = { ...found, isShovelled: true };
  if (isOnlyTracked && isOfWorker) found = { ...found, mayBeRetry: true };
  if (hasHeaders(message.properties)) found = withOriginInHeaders(found, message, plan, isOnlyTracked);
  return { ids: withStep, stage, origin: found, key, isKeyed };
}

/** Adds `STEP_ID` to the ids of a step that a worker publishes. */
function withStepId(
  ids: readonly PublishId[],
  { properties, headers, origin, hasOwnIds }: Arriving,
): readonly PublishId[] {
  if (!hasOwnIds || origin?.isShovelled || !mayHaveHeader(properties, ENCODED_SUBMISSION)) return ids;
  const [id, submission] = [trackedDigestIn(ids), headers()?.get(SUBMISSION)];
  if (id === undefined || submission === undefined || !('value' in submission) || headers()!.has(DEATHS)) return ids;
  return [...ids, { header: STEP_ID, digest: digestOf(`step ${id.join()} ${submission.value}`) }];
}

/** The fields of a message that was in a queue before. `checksKey`: the queue leaves the message out if its key is taken. */
export function movedJobFieldsOf(
  message: Omit<Arriving, 'exchange'>,
  plan: RoutePlan,
  stage: JobStage | undefined,
  checksKey: boolean,
): JobFields {
  const fields = idsAndStage(message, plan, stage);
  if (fields.ids === undefined) return fields;
  const key = ownKeyOf(message);
  const isShared = isKeyTheId(message);
  if (checksKey) return { ...fields, key, isKeyed: key !== undefined || isShared };
  return {
    ...fields,
    key,
    origin: { sharesId: isShared, isShovelled: message.hasOwnIds && message.origin?.isShovelled === true },
  };
}

/** The key of a job that has got its own id earlier. */
function ownKeyOf({ properties, headers, hasOwnIds }: Omit<Arriving, 'exchange'>): JobAlias | undefined {
  if (!hasOwnIds || !mayHaveHeader(properties, ENCODED_KEY)) return undefined;
  const messageId = messageIdOf(properties) ?? '';
  const [key, jobId] = [keyIn(messageId, headers()), jobIdOf(messageId)];
  return key !== undefined && key !== messageId && isUuid(jobId) ? { digest: digestOf(key), jobId } : undefined;
}

/** Whether the job is from before version 78, and has a key. */
function isKeyTheId({ properties, headers }: Omit<Arriving, 'exchange'>): boolean {
  const key = mayHaveHeader(properties, ENCODED_KEY) && textOf(headers()?.get(KEY_HEADER));
  return Boolean(key) && key === messageIdOf(properties);
}

/** `isOnlyTracked`: the message has no deduplication id, so the search for one has decoded its headers. */
function withOriginInHeaders(known: JobOrigin, message: Arriving, plan: RoutePlan, isOnlyTracked: boolean): JobOrigin {
  const { properties, headers } = message;
  let origin = known;
  if (isOnlyTracked && countsRetries(headers())) origin = { ...origin, mayBeRetry: true };
  if (mayHaveHeader(properties, ENCODED_DEATHS)) {
    const queues = deathQueuesIn(headers());
    const id = jobIdOf(messageIdOf(properties) ?? '');
    const [run = id, key = id] = [RUN_HEADER, KEY_HEADER].map(name => textOf(headers()?.get(name)));
    // With another key, the message is a new job that has inherited these headers.
    const sharesId = run !== id && key === id;
    if (plan.route.some(({ name }) => queues.includes(name))) origin = { ...origin, isDeadLetter: true, sharesId };
  }
  // A shovel or a script brings such a job. The window would drop it, because earlier jobs have had the same id.
  if (isKeyTheId(message)) origin = { ...origin, sharesId: true };
  const mayBeStep = (plan.mayBeFull || isOnlyTracked) && mayHaveHeader(properties, ENCODED_PARENT);
  return mayBeStep && isCeleryTask(headers()) ? { ...origin, isStep: true } : origin;
}

function countsRetries(headers: FieldTable | undefined): boolean {
  for (const [name, field] of headers ?? []) {
    if ('value' in field && RETRY_HEADER.test(name) && Number(field.value) !== 0) return true;
  }
  return false;
}

/** Sets `isDelayedRetry` if a worker has published the message as a retry with a delay. */
export function withDelayedRetry(message: MessageFields): MessageFields {
  if (!message.notBeforeMs && !message.notBeforeEachMs?.some(Boolean)) return message;
  return isEncodedRetry(message.properties) ? { ...message, isDelayedRetry: true } : message;
}
