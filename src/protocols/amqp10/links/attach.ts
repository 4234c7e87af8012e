import { isStream } from '../../../broker/arguments/queue-type.ts';
import { STREAM_OFFSET } from '../../../broker/arguments/stream-offset.ts';
import type { ConsumerHandle } from '../../../broker/port/broker.ts';
import { isReplyQueue } from '../../../broker/session/declaring/session-requests.ts';
import { type Failure, failed, type Result, succeeded } from '../../../lib/result.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../../../message/field-table.ts';
import { SHORTSTR_BYTES_MAX } from '../../../message/primitives.ts';
import { shortened } from '../../../message/text.ts';
import { type Fault, fault } from '../codec/errors.ts';
import type { Attach } from '../codec/performatives.ts';
import { composite, type Entry, map, NULL, string, textOf, type Value, valueAt } from '../codec/value.ts';
import type { ManagementContext } from '../management/resources.ts';
import { toField } from '../messages/field-values.ts';
import { PublishedMessage } from '../messages/published-message.ts';
import { type Address, aim, parseAddress } from './addresses.ts';
import { fromBrokerError } from './broker-faults.ts';
import { IncomingLink } from './incoming-link.ts';
import type { Link, LinkHost } from './link.ts';
import { MANAGEMENT, ManagementRequests, ManagementResponses } from './management-links.ts';
import { OUTCOMES, RELEASED } from './outcomes.ts';
import { OutgoingLink } from './outgoing-link.ts';
import type { OutgoingTransfers } from './outgoing-transfers.ts';
import type { PublishOutcomes } from './publish-outcomes.ts';
import { Publisher } from './publisher.ts';
import { readFilters } from './source-filters.ts';
import type { UnsettledDeliveries } from './unsettled-deliveries.ts';

/** Value of `snd-settle-mode`: the sender sends only settled deliveries. */
const SETTLED = 1;
/** Value of `rcv-settle-mode`: the receiver settles after the sender. */
const SECOND = 1;

/** The session that gets a link. */
export interface AttachingSession extends LinkHost {
  readonly transfers: OutgoingTransfers;
  readonly outcomes: PublishOutcomes;
  readonly unsettled: UnsettledDeliveries;
  readonly managementContext: () => ManagementContext | undefined;
  /** Milliseconds since 1970. */
  readonly nowMs: () => number;
  /** Returns the link with this name on which the client receives responses to its requests. */
  responsesOn(name: string): ManagementResponses | undefined;
}

export interface AttachedLink {
  readonly link: Link;
  /** The link, if the client consumes on it. */
  readonly outgoing?: OutgoingLink;
  /** Whether the client publishes on this link, so that its messages wait while the broker accepts none. */
  readonly isPublisher?: true;
  /** A queue that was declared for the link, and is deleted with it. */
  readonly dynamicQueue: string | undefined;
}

interface Attached extends AttachedLink {
  /** The ends of the link in the answer. */
  readonly source: Value;
  readonly target: Value;
  readonly properties?: Value;
  /** Called after the answer. */
  readonly open?: () => void;
}

/** Attaches the link that a client requests, or returns why not. */
export async function attachLink(
  attach: Attach,
  consumer: ConsumerHandle,
  session: AttachingSession,
): Promise<Result<Attached, Fault>> {
  const source = new Terminus(attach.source, 'source');
  const target = new Terminus(attach.target, 'target');
  if (target.isCoordinator) return failed(fault('amqp:not-implemented', 'transactions are not supported'));
  if (attach.isResuming) return failed(fault('amqp:not-implemented', 'links cannot be resumed'));
  if (attach.receiverSettles === SECOND && attach.senderSettles !== SETTLED)
    return failed(fault('amqp:not-implemented', "the rcv-settle-mode 'second' is not supported"));
  if (source.isTemporaryTopic || target.isTemporaryTopic)
    return failed(fault('amqp:not-implemented', 'temporary topics are not supported: publish to an exchange'));
  const ends = { source, target };
  if ((attach.isReceiver ? source : target).address === MANAGEMENT)
    return succeeded(attachManagement(attach, ends, session));
  return attach.isReceiver ? attachConsumer(attach, consumer, ends, session) : attachPublisher(attach, ends, session);
}

/** One link of the pair for management. */
function attachManagement(
  { name, handle, isReceiver, initialDeliveryCount, properties }: Attach,
  { source, target }: Ends,
  session: AttachingSession,
): Attached {
  const { transfers, outcomes, managementContext: context } = session;
  const ends = {
    source: source.withAddress(source.address),
    target: target.withAddress(target.address),
    // Both ends of a pair of links have the property `paired` ("AMQP Request-Response Messaging with Link Pairing").
    properties: map(properties),
  };
  if (isReceiver) {
    const link = new ManagementResponses(name, handle, session, transfers);
    return { ...ends, link, dynamicQueue: undefined };
  }
  const requests = new ManagementRequests(handle, {
    host: session,
    outcomes,
    context,
    responses: () => session.responsesOn(name),
  });
  const link = new IncomingLink(handle, initialDeliveryCount, session, requests);
  return { ...ends, link, open: () => link.open(), dynamicQueue: undefined };
}

interface Ends {
  readonly source: Terminus;
  readonly target: Terminus;
}

async function attachPublisher(
  { handle, initialDeliveryCount: deliveryCount }: Attach,
  { source, target }: Ends,
  session: AttachingSession,
): Promise<Result<Attached, Fault>> {
  const address = target.address === undefined ? undefined : parseAddress(target.address);
  if (address !== undefined && 'condition' in address && !target.isDynamic) return failed(address);
  const made = target.isDynamic ? await makeQueue(session) : succeeded(undefined);
  if (!made.ok) return made;
  const dynamicQueue = made.value;
  const place: Address | undefined =
    dynamicQueue !== undefined ? { kind: 'queue', name: dynamicQueue } : (address as Address | undefined);
  const refusal = place && ((await declareMissing(place, target, session)) ?? checkTarget(place, session));
  if (refusal !== undefined) return refused(refusal, dynamicQueue, session);
  const publisher = new Publisher(handle, place, session, session.outcomes);
  const link = new IncomingLink(handle, deliveryCount, session, publisher);
  return succeeded({
    link,
    source: source.withAddress(source.address),
    target: target.withAddress(dynamicQueue === undefined ? target.address : addressOf(dynamicQueue)),
    isPublisher: true,
    open: () => link.open(),
    dynamicQueue,
  });
}

/** Returns an error if the client cannot publish to this address. */
function checkTarget(place: Address, { broker, managementContext }: AttachingSession): Fault | undefined {
  const message = new PublishedMessage();
  aim(message, place);
  const error = broker.checkPublish(message);
  // The permission for a topic depends on the subject of each message.
  const isEarly = error?.code === 'access-refused' && place.kind === 'exchange' && place.key === undefined;
  if (error !== undefined && !isEarly) return fromBrokerError(error);
  const context = managementContext();
  if (place.kind !== 'queue' || isReplyQueue(place.name) || context === undefined) return undefined;
  const { management, vhost } = context;
  const { name } = place;
  return management.topology.queue(vhost, name) ? undefined : fromBrokerError({ code: 'no-queue', vhost, name });
}

async function attachConsumer(
  attach: Attach,
  consumer: ConsumerHandle,
  { source, target }: Ends,
  session: AttachingSession,
): Promise<Result<Attached, Fault>> {
  const { handle, name, senderSettles, messageBytesMax } = attach;
  const parsed = source.isDynamic ? succeeded(undefined) : sourceOf(source.address);
  if (!parsed.ok) return parsed;
  const place = parsed.value;
  const named = place?.kind === 'queue' ? place.name : undefined;
  const isReader = named !== undefined && isStreamNamed(named, session);
  const filters = readFilters(source.filters, isReader, session.nowMs);
  if (!filters.ok) return filters;
  if (source.isBrowsing && !isReader) return failed(fault('amqp:not-implemented', 'only streams can be browsed'));
  const found = named === undefined ? await makeQueue(session) : succeeded(named);
  if (!found.ok) return found;
  const queue = found.value;
  const dynamicQueue = named === undefined ? queue : undefined;
  const refusal =
    place?.kind === 'exchange'
      ? await bind(queue, place, session)
      : place && (await declareMissing(place, source, session));
  if (refusal !== undefined) return refused(refusal, dynamicQueue, session);
  const { filter, offset, effective } = filters.value;
  const isSettled = senderSettles === SETTLED;
  const options = { handle, consumer, queue, isSettled, messageBytesMax, filter };
  const link = new OutgoingLink(options, session, session.transfers, session.unsettled);
  const consumed = await session.broker.consume({
    queue,
    consumer,
    tag: shortened(name, SHORTSTR_BYTES_MAX),
    autoAck: isSettled,
    exclusive: false,
    arguments: argumentsOf(attach, offset),
    window: 0,
    isCredited: true,
  });
  if (!consumed.ok) return refused(fromBrokerError(consumed.error), dynamicQueue, session);
  return succeeded({
    link,
    outgoing: link,
    source: source.asSource(source.isDynamic ? addressOf(queue) : source.address!, effective),
    target: target.withAddress(target.address),
    dynamicQueue,
  });
}

function sourceOf(address: string | undefined): Result<Address, Fault> {
  if (address === undefined) return failed(fault('amqp:invalid-field', 'the source has no address'));
  const parsed = parseAddress(address);
  if ('condition' in parsed) return failed(parsed);
  if (parsed.kind === 'queue' || parsed.isBound) return succeeded(parsed);
  return failed(
    fault('amqp:invalid-field', `'${address}' is an exchange: bind a queue to it, and consume from the queue`),
  );
}

async function bind(
  queue: string,
  { name: exchange, key = '' }: Extract<Address, { kind: 'exchange' }>,
  { broker }: AttachingSession,
): Promise<Fault | undefined> {
  const bound = await broker.bindQueue({ queue, exchange, routingKey: key, arguments: EMPTY_TABLE });
  return bound.ok ? undefined : fromBrokerError(bound.error);
}

/** Declares the queue of an older address. As in RabbitMQ, an existing queue may have any properties. */
async function declareMissing(
  place: Address,
  { isDurable }: Terminus,
  session: AttachingSession,
): Promise<Fault | undefined> {
  const { name } = place;
  const context = session.managementContext();
  const exists = isReplyQueue(name) || context?.management.topology.queue(context.vhost, name) !== undefined;
  if (place.kind !== 'queue' || !place.isDeclared || exists) return undefined;
  const flags = { passive: false, durable: isDurable, exclusive: false, autoDelete: false, arguments: EMPTY_TABLE };
  const declared = await session.broker.declareQueue({ name, ...flags });
  return declared.ok || declared.error.code === 'inequivalent' ? undefined : fromBrokerError(declared.error);
}

function isStreamNamed(name: string, { managementContext }: AttachingSession): boolean {
  const context = managementContext();
  const queue = context?.management.topology.queue(context.vhost, name);
  return queue !== undefined && isStream(queue.arguments);
}

/** Link properties in which RabbitMQ's clients set the options of a consumer. */
const OPTIONS = [
  ['rabbitmq:priority', 'x-priority'],
  ['rabbitmq:consumer-timeout', 'x-consumer-timeout'],
] as const;

function argumentsOf({ properties }: Attach, offset: FieldValue | undefined): FieldTable {
  const consumerArguments = new Map<string, FieldValue>();
  for (const [property, argument] of OPTIONS) {
    const value = valueAt(properties, property);
    const field = value && toField(value);
    if (field !== undefined) consumerArguments.set(argument, field);
  }
  if (offset !== undefined) consumerArguments.set(STREAM_OFFSET, offset);
  return consumerArguments;
}

/** Clients compare the address of an answer with their own text, so only dynamic addresses are formatted here. */
const addressOf = (dynamicQueue: string): string => `/queues/${encodeURIComponent(dynamicQueue)}`;

async function refused(
  refusal: Fault,
  dynamicQueue: string | undefined,
  { broker }: AttachingSession,
): Promise<Failure<Fault>> {
  if (dynamicQueue !== undefined) await broker.deleteQueue({ name: dynamicQueue, ifUnused: false, ifEmpty: false });
  return failed(refusal);
}

/** Declares a queue for this connection only. */
async function makeQueue({ broker }: AttachingSession): Promise<Result<string, Fault>> {
  const flags = { passive: false, durable: false, exclusive: true, autoDelete: false, arguments: EMPTY_TABLE };
  const declared = await broker.declareQueue({ name: '', ...flags });
  return declared.ok ? succeeded(declared.value.name) : failed(fromBrokerError(declared.error));
}

const Code = { source: 0x28, target: 0x29, coordinator: 0x30 } as const;
const NAMES: Readonly<Record<string, number>> = {
  'amqp:source:list': Code.source,
  'amqp:target:list': Code.target,
  'amqp:coordinator:list': Code.coordinator,
};
/** Fields of a source; a target has the first five, too. */
const Field = {
  address: 0,
  durable: 1,
  dynamic: 4,
  distributionMode: 6,
  filter: 7,
  defaultOutcome: 8,
  outcomes: 9,
  capabilities: 10,
} as const;
const TARGET_CAPABILITIES = 6;

/** The source or target that a client names for a link. */
class Terminus {
  readonly #code: number;
  readonly #fields: readonly Value[];

  constructor(value: Value | undefined, kind: 'source' | 'target') {
    const isList = value?.type === 'described' && value.value.type === 'list';
    this.#fields = isList && value.value.type === 'list' ? value.value.value : [];
    const descriptor = isList ? value.descriptor : undefined;
    this.#code =
      descriptor?.type === 'ulong' ? Number(descriptor.value) : (NAMES[textOf(descriptor) ?? ''] ?? Code[kind]);
  }

  get isCoordinator(): boolean {
    return this.#code === Code.coordinator;
  }

  get address(): string | undefined {
    return textOf(this.#fields[Field.address]);
  }

  get isDurable(): boolean {
    const durable = this.#fields[Field.durable];
    return durable?.type === 'uint' && durable.value > 0;
  }

  get isDynamic(): boolean {
    const dynamic = this.#fields[Field.dynamic];
    return dynamic?.type === 'boolean' && dynamic.value;
  }

  /** In JMS, every receiver of the address gets every message. */
  get isTemporaryTopic(): boolean {
    const capabilities = this.#fields[this.#code === Code.source ? Field.capabilities : TARGET_CAPABILITIES];
    const names = capabilities?.type === 'array' ? capabilities.value : [capabilities];
    return names.some(name => textOf(name) === 'temporary-topic');
  }

  /** Whether the client wants to read messages without removing them from the queue. */
  get isBrowsing(): boolean {
    return textOf(this.#fields[Field.distributionMode]) === 'copy';
  }

  get filters(): readonly Entry[] {
    const filter = this.#fields[Field.filter];
    return filter?.type === 'map' ? filter.value : [];
  }

  /** Returns the terminus with another address. */
  withAddress(address: string | undefined): Value {
    return this.#with({ [Field.address]: address === undefined ? NULL : string(address) });
  }

  /** Returns the consumer's source for the answer, with only the filters that have an effect. */
  asSource(address: string, filters: readonly Entry[]): Value {
    return this.#with({
      [Field.address]: string(address),
      [Field.filter]: filters.length === 0 ? NULL : { type: 'map', value: filters },
      [Field.defaultOutcome]: RELEASED,
      [Field.outcomes]: OUTCOMES,
    });
  }

  #with(changes: Readonly<Record<number, Value>>): Value {
    const places = Math.max(this.#fields.length, ...Object.keys(changes).map(place => Number(place) + 1));
    return composite(
      this.#code,
      Array.from({ length: places }, (_, place) => changes[place] ?? this.#fields[place] ?? NULL),
    );
  }
}
