import { isKindOfDelayed, jobStateNamed, type QueuedJobState, type StateFilter } from '../../http-api/job-states.ts';
import { ownTimeIn, QUEUE_DELAYS, validTime } from '../../message/delivery-time.ts';
import { lastDeathOf, lastDeathReason } from '../../message/first-life.ts';
import { isCeleryTask } from '../../message/job-name.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { isPublishedRetry } from '../../message/published-retry.ts';
import type { MessageState, MessageStatus } from '../../queue/commands/message-status.ts';
import { ON_HOLD_MS } from '../../queue/commands/shard-time.ts';
import { namedTimeIn } from '../session/publishing/delivery-times.ts';

/** The delivery state of a message in its queue. `QueuedMessageRow` describes the fields. */
export interface Standing {
  readonly isReady: boolean;
  readonly restsUntilMs?: number | undefined;
  readonly returns: number;
  readonly failure?: { readonly reason: string } | undefined;
}

/** Whether the job has failed for good, and keeps its position in its queue (`x-on-failure: hold`). */
export const isOnHold = ({ restsUntilMs }: Pick<Standing, 'restsUntilMs'>): boolean => restsUntilMs === ON_HOLD_MS;

/** Returns the state of the job in a message. `queueName` is the name of the queue that has the message. */
export function queuedJobState(
  { isReady, restsUntilMs, returns }: Standing,
  properties: BasicProperties,
  queueName: string,
): QueuedJobState {
  if (isReady) return lastDeathOf(properties.headers, undefined, queueName) === undefined ? 'waiting' : 'failed';
  if (restsUntilMs === undefined) return 'running';
  if (isOnHold({ restsUntilMs })) return 'failed';
  return returns > 0 || isPublishedRetry(properties) ? 'retrying' : 'scheduled';
}

/** Whether the job in a message of the queue `queueName` is in this state. A job that has ended can be there only as a dead letter, or on hold. */
export function isInState(
  name: StateFilter,
  standing: Standing,
  properties: BasicProperties,
  queueName: string,
): boolean {
  if (name === 'ready') return standing.isReady;
  if (name === 'resting') return standing.restsUntilMs !== undefined;
  const [wanted, state] = [jobStateNamed(name), queuedJobState(standing, properties, queueName)];
  if (wanted === 'delayed') return isKindOfDelayed(state);
  if (wanted !== 'expired' && wanted !== 'dropped') return state === wanted;
  return state === 'failed' && lastDeathReason(properties.headers) === (wanted === 'dropped' ? 'maxlen' : wanted);
}

/** The state of a tracked job as its shard records it, or a kind of `delayed`. */
export type TrackedState = MessageState | 'retrying' | 'scheduled';

/** Whether a tracked job is in one of these states. */
export const isAmongStates = (
  states: readonly TrackedState[],
  { state, attempts }: Pick<MessageStatus, 'state' | 'attempts'>,
): boolean =>
  states.includes(state) || (state === 'delayed' && states.includes(attempts > 0 ? 'retrying' : 'scheduled'));

/**
 * Whether a delayed job waits for a time that its message sets, such as Celery's `eta`, and not for its queue's retry delay.
 *
 * `returns > 0` does not prove a retry delay, because the loss of a node during a move also raises `returns`. `timeHeader` is the queue's
 * `x-delivery-time-header`. A published retry with the header `QUEUE_DELAYS` always waits for the queue's delay.
 */
export function hasOwnTime(
  { returns, restsUntilMs }: Standing,
  properties: BasicProperties,
  timeHeader: string | undefined,
  nowMs: number,
): boolean {
  if (isOnHold({ restsUntilMs })) return false;
  const { headers } = properties;
  if (headers?.has(QUEUE_DELAYS) && isPublishedRetry(properties)) return false;
  const isLater = (name: string | undefined): boolean =>
    name !== undefined && (namedTimeIn(headers?.get(name)) ?? 0) > nowMs;
  if (returns === 0 || isLater(timeHeader) || (isCeleryTask(headers) && isLater('eta'))) return true;
  return (validTime(ownTimeIn(headers)).notBeforeMs ?? 0) > nowMs;
}
