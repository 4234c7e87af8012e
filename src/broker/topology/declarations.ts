import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { typeWord } from '../../message/erlang-term.ts';
import { EMPTY_TABLE, type FieldTable, textOf } from '../../message/field-table.ts';
import { checkQueueArguments, checkQueueArgumentsEquivalent } from '../arguments/queue-argument-checks.ts';
import type { ExchangeType } from '../exchange-types/exchange-type.ts';
import type { ExchangeDeclareRequest, QueueDeclareRequest } from '../port/broker.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { checkNameLength, described, LOG_EXCHANGE } from '../port/names.ts';
import { checkArgument, checkProperty, type Declared } from '../records/argument-equivalence.ts';
import type { ConnectionOwner, ExchangeRecord, QueueRecord } from '../records/topology-records.ts';
import { checkHistory } from './history-queues.ts';
import { checkPartitions } from './queue-partitions.ts';
import { checkStreamProperties, type QueueProperties } from './stream-requests.ts';

export interface ExchangeDeclaration extends Omit<ExchangeDeclareRequest, 'passive'> {
  readonly vhost: string;
}

export const logExchangeOf = (vhost: string) =>
  ({
    vhost,
    name: LOG_EXCHANGE,
    type: 'topic',
    durable: true,
    autoDelete: false,
    internal: true,
    arguments: EMPTY_TABLE,
  }) satisfies ExchangeDeclaration;

export interface QueueDeclaration extends Omit<QueueDeclareRequest, 'passive'> {
  readonly vhost: string;
  /** Whether the broker has generated the name, which may then begin with `amq.`. */
  readonly serverNamed: boolean;
  /** Whether a new quorum queue gets no priorities, because it had none in the cluster that it comes from. */
  readonly isUnprioritized?: boolean | undefined;
  /** Whether the default type of the vhost does not apply, because the queue was classic in the cluster that it comes from. */
  readonly isClassic?: boolean | undefined;
  readonly owner: ConnectionOwner;
}

/** The destination of a binding by name. */
export interface NamedDestination {
  readonly kind: 'exchange' | 'queue';
  readonly name: string;
}

export interface BindRequest {
  readonly vhost: string;
  /** The exchange from which the binding routes messages. */
  readonly source: string;
  readonly destination: NamedDestination;
  readonly routingKey: string;
  readonly arguments: FieldTable;
  readonly owner: ConnectionOwner;
}

const ALTERNATE_EXCHANGE = 'alternate-exchange';

const OF_QUEUES = 'queues recognise duplicates, exchanges do not';
/** Arguments of LavinMQ's exchanges, and how to get the same effect here. */
const ELSEWHERE: readonly (readonly [name: string, instead: string])[] = [
  ['x-message-deduplication', OF_QUEUES],
  ['x-deduplication-header', OF_QUEUES],
  ['x-cache-ttl', OF_QUEUES],
  ['x-cache-size', OF_QUEUES],
  ['x-delayed-exchange', "the type 'x-delayed-message' has delays"],
];

/** An exclusive queue serves only the connection that declared it. */
export function checkAccess(queue: QueueRecord, owner: ConnectionOwner): BrokerError | undefined {
  if (queue.exclusiveOwner === undefined || isSameOwner(queue.exclusiveOwner, owner)) return undefined;
  return { code: 'locked', vhost: queue.vhost, name: queue.name };
}

/** Refuses a redeclaration as exclusive of a queue that is not exclusive (RabbitMQ's strict check). */
function checkExclusiveDeclare(
  queue: QueueRecord,
  exclusive: boolean,
  owner: ConnectionOwner,
): BrokerError | undefined {
  if (exclusive === (queue.exclusiveOwner !== undefined)) return checkAccess(queue, owner);
  return { code: 'locked', vhost: queue.vhost, name: queue.name };
}

const isSameOwner = (a: ConnectionOwner, b: ConnectionOwner): boolean =>
  a.connection === b.connection && a.incarnation === b.incarnation && a.node === b.node;

/** Compares a redeclaration with the existing exchange. Of the arguments, only `alternate-exchange` counts. */
export function checkExchangeEquivalent(
  declared: Declared,
  request: ExchangeDeclaration,
  current: ExchangeRecord,
): BrokerError | undefined {
  return (
    checkProperty(declared, 'type', request.type, current.type) ??
    checkProperty(declared, 'durable', request.durable, current.durable) ??
    checkProperty(declared, 'auto_delete', request.autoDelete, current.autoDelete) ??
    checkProperty(declared, 'internal', request.internal, current.internal) ??
    checkArgument(declared, ALTERNATE_EXCHANGE, request.arguments, current.arguments)
  );
}

/** `version` is the version of the cluster (R22). */
export function checkNewExchange(
  declared: Declared,
  type: Pick<ExchangeType, 'checkExchange'>,
  exchangeArguments: FieldTable,
  version = NEWEST_VERSION,
): BrokerError | undefined {
  return (
    checkNameLength('exchange name', declared.name) ??
    checkAlternateExchange(declared, exchangeArguments) ??
    type.checkExchange(exchangeArguments) ??
    (version >= VERSIONS.deduplication ? checkOffered(declared, exchangeArguments) : undefined)
  );
}

/** RabbitMQ stores and ignores unknown arguments of exchanges. These are refused, because clients of LavinMQ rely on their effect. */
function checkOffered(declared: Declared, exchangeArguments: FieldTable): BrokerError | undefined {
  const [found] = offeredElsewhere(exchangeArguments);
  if (found === undefined) return undefined;
  const what = `argument '${found.name}' for ${described('exchange', declared.vhost, declared.name)}`;
  return { code: 'not-implemented', text: `${what} is not supported: ${found.instead}` };
}

/** Arguments that new exchanges cannot have, with their replacements. Exchanges of old clusters can have them, without an effect. */
export const offeredElsewhere = (
  exchangeArguments: FieldTable,
): readonly { readonly name: string; readonly instead: string }[] =>
  ELSEWHERE.flatMap(([name, instead]) => {
    const field = exchangeArguments.get(name);
    return field === undefined || (field.type === 'boolean' && !field.value) ? [] : [{ name, instead }];
  });

function checkAlternateExchange(declared: Declared, exchangeArguments: FieldTable): BrokerError | undefined {
  const alternate = exchangeArguments.get(ALTERNATE_EXCHANGE);
  if (alternate === undefined || alternate.type === 'string') return undefined;
  const what = described('exchange', declared.vhost, declared.name);
  return { code: 'invalid', text: `invalid type '${typeWord(alternate)}' for arg '${ALTERNATE_EXCHANGE}' in ${what}` };
}

export function checkNewQueue(
  declared: Declared,
  request: QueueProperties,
  version = NEWEST_VERSION,
): BrokerError | undefined {
  return (
    checkNameLength('queue name', declared.name) ??
    checkQueueArguments(declared, request.arguments, version) ??
    checkStreamProperties(declared, request) ??
    checkHistory(declared, request) ??
    checkPartitions(declared, request)
  );
}

/** Compares a redeclaration with the existing queue. */
export function checkQueueEquivalent(
  declared: Declared,
  request: QueueDeclaration,
  current: QueueRecord,
  version = NEWEST_VERSION,
): BrokerError | undefined {
  const compared = new Map([...request.arguments].filter(([name]) => !current.ignoredArguments?.has(name)));
  return (
    checkExclusiveDeclare(current, request.exclusive, request.owner) ??
    checkProperty(declared, 'durable', isDurable(request), current.durable) ??
    checkProperty(declared, 'auto_delete', request.autoDelete, current.autoDelete) ??
    checkQueueArgumentsEquivalent(declared, compared, current.arguments, version)
  );
}

/** An exclusive queue ends with its connection, so RabbitMQ treats it as not durable. */
export const isDurable = (request: QueueDeclaration): boolean => request.durable && !request.exclusive;

/** The alternate in the arguments of the exchange. */
export const alternateExchange = (record: ExchangeRecord): string | undefined =>
  textOf(record.arguments.get(ALTERNATE_EXCHANGE));
