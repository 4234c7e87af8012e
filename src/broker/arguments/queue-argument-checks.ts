import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { typeWord } from '../../message/erlang-term.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { quantityOf } from '../../message/field-table.ts';
import { type BrokerError, notBeforeUpgrade } from '../port/broker-error.ts';
import { checkArgument, type Declared } from '../records/argument-equivalence.ts';
import type { QueueArgument } from './argument.ts';
import { checkKind, checkValues, describeObject, invalidArgument, kindOf } from './argument-checks.ts';
import { isName } from './argument-values.ts';
import { acceptedSince, isAcceptedIn, isCheckedAlways, isKnownIn } from './earlier-arguments.ts';
import { splitArguments } from './ignored-arguments.ts';
import { keyWithLaterValue } from './own-queue-arguments.ts';
import { PARTITIONS, whyNoPartitions } from './partition-arguments.ts';
import { QUEUE_ARGUMENTS } from './queue-arguments.ts';
import { QUEUE_TYPE, type QueueType, queueType } from './queue-type.ts';

const DEAD_LETTER_EXCHANGE = 'x-dead-letter-exchange';
const NAMES = [DEAD_LETTER_EXCHANGE, 'x-dead-letter-routing-key'];

/** Checks the arguments of a new queue like RabbitMQ. `version` is the cluster's, because every replica must answer the same. */
export function checkQueueArguments(
  declared: Declared,
  given: FieldTable,
  version = NEWEST_VERSION,
): BrokerError | undefined {
  const received = splitArguments(given, version).arguments;
  const kind = kindOf(received);
  const known = QUEUE_ARGUMENTS.filter(argument => isKnownIn(version, argument));
  const always = known.filter(argument => isCheckedAlways(argument) && argument[kind] !== 'of-others');
  const later = known.filter(argument => !isCheckedAlways(argument) && version >= acceptedSince(argument));
  return (
    checkDeadLetterExchange(declared, received) ??
    checkValues(declared, received, always) ??
    checkKind(declared, received, known, received) ??
    checkValues(declared, received, later) ??
    checkLaterValues(received, version) ??
    (version >= VERSIONS.parts ? checkPartitions(declared, received) : undefined) ??
    (version >= VERSIONS.deadLetters ? checkNames(declared, received) : undefined) ??
    checkOutcomes(declared, received, version)
  );
}

function checkLaterValues(received: FieldTable, version: number): BrokerError | undefined {
  const later = keyWithLaterValue(key => quantityOf(received.get(`x-${key}`)), version);
  return later === undefined ? undefined : notBeforeUpgrade(`this value of 'x-${later}' is`);
}

/** RabbitMQ has a text of its own for the wrong type of this argument. */
function checkDeadLetterExchange(declared: Declared, received: FieldTable): BrokerError | undefined {
  const exchange = received.get(DEAD_LETTER_EXCHANGE);
  if (exchange === undefined || exchange.type === 'string') return undefined;
  const text = `invalid type '${typeWord(exchange)}' for arg '${DEAD_LETTER_EXCHANGE}' in ${describeObject(declared)}`;
  return { code: 'invalid', text };
}

/** Refuses partitions for a queue with an argument that concerns all of its messages together. */
function checkPartitions(declared: Declared, received: FieldTable): BrokerError | undefined {
  const reason = received.has(PARTITIONS) ? whyNoPartitions(received) : undefined;
  return reason === undefined ? undefined : invalidArgument(declared, PARTITIONS, `"${reason}"`);
}

/** Refuses names that are too long for an exchange or a message. RabbitMQ accepts them, and its connections fail on the dead letters. */
function checkNames(declared: Declared, received: FieldTable): BrokerError | undefined {
  const tooLong = NAMES.find(name => {
    const field = received.get(name);
    return field?.type === 'string' && !isName(field.value);
  });
  return tooLong === undefined ? undefined : invalidArgument(declared, tooLong, 'name_too_long');
}

/** Before version 72, a cluster refuses the `x-` arguments that it cannot use. */
function checkOutcomes(declared: Declared, received: FieldTable, version: number): BrokerError | undefined {
  const kind = kindOf(received);
  for (const name of [...received.keys()].filter(one => one.startsWith('x-')).sort()) {
    const argument = QUEUE_ARGUMENTS.find(known => known.name === name);
    const isTaken = argument !== undefined && isAcceptedIn(version, argument, received.get(name)!, kind);
    if (isTaken && argument[kind] !== 'refused') continue;
    const what = `argument '${name}' for ${describeObject(declared)} is`;
    const isLater = argument !== undefined && !isTaken;
    return isLater ? notBeforeUpgrade(what) : { code: 'not-implemented', text: `${what} not supported` };
  }
  return undefined;
}

/** Checks whether a redeclaration has the same arguments as the existing queue. */
export function checkQueueArgumentsEquivalent(
  declared: Declared,
  received: FieldTable,
  current: FieldTable,
  version = NEWEST_VERSION,
): BrokerError | undefined {
  if (!isClassicOrQuorum(received) || !isClassicOrQuorum(current)) {
    const difference = checkArgument(declared, QUEUE_TYPE, received, current);
    if (difference) return difference;
  }
  for (const argument of QUEUE_ARGUMENTS) {
    if (argument.name === QUEUE_TYPE || !isCompared(argument, current, version)) continue;
    const difference = checkArgument(declared, argument.name, received, current);
    if (difference) return difference;
  }
  return undefined;
}

/** Describes the arguments in which an accepted redeclaration differs from its queue. */
export function ignoredDifferences(declared: Declared, received: FieldTable, current: FieldTable): string[] {
  if (received.size + current.size === 0) return [];
  return QUEUE_ARGUMENTS.flatMap(({ name }) => {
    const difference = name === QUEUE_TYPE ? undefined : checkArgument(declared, name, received, current);
    if (difference?.code !== 'inequivalent') return [];
    return `${describeObject(declared)} exists, and keeps ${difference.current} for '${name}' instead of ${difference.received}`;
  });
}

const OF_STREAMS = ['x-max-age', 'x-stream-max-segment-size-bytes'];
const OF_QUORUM_QUEUES = ['x-dead-letter-strategy', 'x-delivery-limit'];
/** RabbitMQ does not have these arguments for the type, so a redeclaration may differ in them. The queue keeps its values. */
const UNCOMPARED: Readonly<Record<QueueType, readonly string[]>> = {
  classic: [...OF_STREAMS, ...OF_QUORUM_QUEUES],
  quorum: [...OF_STREAMS, 'x-max-priority'],
  stream: [
    ...OF_QUORUM_QUEUES,
    DEAD_LETTER_EXCHANGE,
    'x-dead-letter-routing-key',
    'x-expires',
    'x-max-length',
    'x-max-priority',
    'x-message-ttl',
    'x-overflow',
    'x-single-active-consumer',
  ],
};

const isCompared = (argument: QueueArgument, current: FieldTable, version: number): boolean =>
  isKnownIn(version, argument) &&
  (version < VERSIONS.v72 ||
    (argument.unchecked !== 'all' && !UNCOMPARED[queueType(current)].includes(argument.name))) &&
  (isComparedOnAll(version) || argument.comparedOn === undefined || argument.comparedOn.includes(queueType(current)));

/** Whether the queue is not a stream. Classic, quorum and no type count as one type here. */
function isClassicOrQuorum(queueArguments: FieldTable): boolean {
  const type = queueArguments.get(QUEUE_TYPE);
  return type === undefined || (type.type === 'string' && (type.value === 'quorum' || type.value === 'classic'));
}

/** Whether a cluster of this version compares all known arguments, not only those of the queue's type. */
const isComparedOnAll = (version: number): boolean => version < VERSIONS.argumentsWithoutEffect;
