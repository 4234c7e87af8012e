import type { FieldTable, FieldValue } from './field-table.ts';
import { type JobOrigin, PUBLISHED, SHOVELLED_JOB } from './job-origin.ts';
import type { ProducerSequence } from './message-block.ts';
import { decodeProperties, encodeProperties } from './properties.ts';

/** The capability of a cluster that reads the header. */
export const KNOWS_NUMBERS = 'warren.publish_numbers';

/** The header with the number that another cluster has given to a message, so that no queue stores it twice. It is not stored. */
export const PUBLISH_NUMBER = 'x-warren-publish';

const NUMBER_MAX = 2 ** 48 - 1;

/** A bit of the number that follows the three numbers of the sequence. */
const SHOVELLED = 8;

export function withPublishNumber(
  properties: Uint8Array,
  producerSequence: ProducerSequence,
  origin = PUBLISHED,
): Uint8Array {
  const known = decodeProperties(properties) ?? {};
  const numbers = [
    producerSequence.publisher[0],
    producerSequence.number,
    producerSequence.settledTo,
    origin.isShovelled ? SHOVELLED : 0,
  ];
  const value = numbers.map((number): FieldValue => ({ type: 'int64', value: BigInt(number) }));
  return encodeProperties({ ...known, headers: new Map(known.headers).set(PUBLISH_NUMBER, { type: 'array', value }) });
}

function numbersIn(headers: FieldTable | undefined): number[] {
  const field = headers?.get(PUBLISH_NUMBER);
  return field?.type === 'array' ? field.value.map(item => (item.type === 'int64' ? Number(item.value) : 0)) : [];
}

/** Another cluster can only say that its shovel carries the message. */
export const originIn = (headers: FieldTable | undefined): JobOrigin =>
  (numbersIn(headers)[3] ?? 0) & SHOVELLED ? SHOVELLED_JOB : PUBLISHED;

/** Undefined: the message has no number, or an invalid one. */
export function publishNumberIn(headers: FieldTable | undefined): ProducerSequence | undefined {
  const [publisher = 0, number = 0, settledTo = 0] = numbersIn(headers);
  const isValid = publisher > 0 && settledTo >= 0 && settledTo < number && Math.max(publisher, number) <= NUMBER_MAX;
  // The second half of the id keeps it apart from the publishers of this cluster, which last.
  return isValid ? { publisher: [publisher, 0], number, settledTo, isInOrder: true } : undefined;
}
