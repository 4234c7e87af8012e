import { boundedTime, isInSeconds } from '../../../message/delivery-time.ts';
import { type FieldValue, quantityOf } from '../../../message/field-table.ts';
import type { MessageFields } from '../../../message/message-block.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import type { Routable } from '../../port/routable.ts';
import type { Target } from './targets.ts';

/** A date, its time and its zone in the format of ISO 8601, as Python's `isoformat` writes them. */
const ISO = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:\d\d)?)?$/;

function timeInText(text: string): number {
  const [, date, time = '00:00', zone = 'Z'] = ISO.exec(text) ?? [];
  if (date !== undefined) return Date.parse(`${date}T${time}${zone}`);
  return /^\d+(\.\d+)?$/.test(text) ? Number(text) : Number.NaN;
}

/**
 * Reads the earliest delivery time, in ms since 1970, from the header that the queue names. The header may also be in seconds, or in ISO
 * 8601; a text without a zone is in UTC. 0: there is no time. Undefined: it is invalid, or more than a year from now.
 */
export function namedTimeIn(
  field: FieldValue | undefined,
  nowMs = (): number => Number.POSITIVE_INFINITY,
): number | undefined {
  const number = field?.type === 'timestamp' ? Number(field.value) : (quantityOf(field) ?? 0);
  const time = field?.type === 'string' ? timeInText(field.value) : number;
  return boundedTime(Math.ceil(isInSeconds(time) ? time * 1_000 : time), nowMs);
}

type Timed = Pick<Target, 'timeHeaders'>;

/** Reports a header in which a queue finds no valid delivery time (`x-delivery-time-header`). */
export function faultyTime(
  targets: readonly Timed[],
  message: Pick<Routable, 'headers'>,
  nowMs: () => number,
): BrokerError | undefined {
  for (const { timeHeaders = [] } of targets) {
    const faulty = timeHeaders.find(
      name => name !== undefined && namedTimeIn(message.headers()?.get(name), nowMs) === undefined,
    );
    if (faulty === undefined) continue;
    const text = `the header ${faulty} must be a time in milliseconds or seconds since 1970, or in the format of ISO 8601, at most a year from now`;
    return { code: 'invalid', text };
  }
  return undefined;
}

/** The message with its delivery time in each queue of the target. Invalid times have no effect. */
export function withTimes(
  message: MessageFields,
  { timeHeaders }: Timed,
  { headers }: Pick<Routable, 'headers'>,
): MessageFields {
  if (timeHeaders === undefined || message.isDeferred) return message;
  const { notBeforeMs = 0 } = message;
  const ownMs = (name: string | undefined): number =>
    name === undefined ? 0 : (namedTimeIn(headers()?.get(name)) ?? 0);
  return { ...message, notBeforeEachMs: timeHeaders.map(name => Math.max(notBeforeMs, ownMs(name))) };
}
