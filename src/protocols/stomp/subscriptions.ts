import { createHash, randomBytes } from 'node:crypto';
import type { BrokerSession, ConsumerHandle, Delivery, Failure, SettleHow } from '../../broker/port/broker.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { DELAY_MAX_MS } from '../../message/delay-header.ts';
import { failureReason } from '../../message/failure-reason.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue } from '../../message/field-table.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';
import { decodeText } from '../../message/text.ts';
import { Settlements } from '../socket/settlements.ts';
import { type Destination, formatDestination, parseDestination } from './destinations.ts';
import { fromBrokerError } from './errors.ts';
import { type Frame, type Headers, isStompError, type StompError, stompError } from './frame.ts';
import type { FrameWriter } from './frame-writer.ts';
import { fromProperties, isTrue } from './message-mapping.ts';
import { numberField, queueOfHeaders } from './queue-headers.ts';

const ACK_MODES = ['auto', 'client', 'client-individual'] as const;
type AckMode = (typeof ACK_MODES)[number];
const TEMP_QUEUE = '/temp-queue/';

/** The header of a NACK with the delay of its messages in milliseconds. */
const RETRY_AFTER = 'retry-after';
/** The header of a NACK that says whether its messages have failed. Default: they have. */
const COUNTS = 'counts';
/** The header of a NACK with the reason why its messages have failed. */
const REASON = 'reason';

interface Subscription {
  /** Undefined: the client has sent none, and the destination identifies the subscription. */
  readonly id: string | undefined;
  /** RabbitMQ's name of the subscription, which is also the consumer tag. */
  readonly tag: string;
  readonly consumer: ConsumerHandle;
  readonly ackMode: AckMode;
  readonly queue: string;
  readonly isTopic: boolean;
  /** The unsettled deliveries, ascending. */
  readonly unsettled: Set<number>;
  isOver: boolean;
  /** The requested receipt, until it is sent. */
  receipt: string | undefined;
}

export interface SubscriptionsDependencies {
  readonly session: BrokerSession;
  readonly writer: FrameWriter;
  /** The id of this connection, which makes the ids of its messages unique. */
  readonly sessionId: string;
  readonly subscriptionsMax: number;
  readonly isNackRequeued: boolean;
  readonly receipt: (id: string) => void;
}

/** Handles SUBSCRIBE and UNSUBSCRIBE, MESSAGE, ACK and NACK. */
export class Subscriptions {
  readonly #deps: SubscriptionsDependencies;
  readonly #settlements: Settlements;
  readonly #byKey = new Map<string, Subscription>();
  /** Subscriptions by consumer. A subscription that has ended stays until its messages are settled. */
  readonly #byConsumer = new Map<ConsumerHandle, Subscription>();
  #lastConsumer = 0;

  constructor(deps: SubscriptionsDependencies) {
    this.#deps = deps;
    this.#settlements = new Settlements(deps.session);
  }

  async subscribe({ headers }: Frame): Promise<StompError | undefined> {
    const text = headers.get('destination');
    if (text === undefined) return stompError('Missing destination', "SUBSCRIBE must include a 'destination' header");
    const destination = parseDestination(text);
    if (isStompError(destination)) return destination;
    const id = headers.get('id');
    const wrong = this.#check(destination, text, id, headers);
    if (wrong !== undefined) return wrong;
    const queue = await this.#queueOf(destination, id, headers);
    if (!queue.ok) return queue.error;
    const ackMode = (headers.get('ack') ?? 'auto') as AckMode;
    const { prefetch, consumerArguments } = consumerOfHeaders(headers);
    const isTopic = destination.kind === 'topic';
    const receipt = headers.get('receipt');
    return this.#consume(id ?? text, id, {
      queue: queue.value.name,
      ackMode,
      isTopic,
      receipt,
      prefetch,
      consumerArguments,
    });
  }

  async unsubscribe({ headers }: Frame): Promise<StompError | undefined> {
    const id = headers.get('id');
    const key = id ?? headers.get('destination');
    if (key === undefined) {
      return stompError('Missing destination or id', "UNSUBSCRIBE must include a 'destination' or 'id' header");
    }
    const subscription = this.#byKey.get(key);
    if (subscription === undefined) {
      return stompError('No subscription found', `UNSUBSCRIBE must refer to an existing subscription, not '${key}'`);
    }
    const { consumer, queue, isTopic } = subscription;
    await this.#deps.session.cancel(consumer);
    this.#end(key, subscription);
    if (!isTopic || !isTrue(headers.get('durable') ?? headers.get('persistent'))) return undefined;
    const deleted = await this.#deps.session.deleteQueue({ name: queue, ifUnused: false, ifEmpty: false });
    return deleted.ok ? undefined : fromBrokerError(deleted.error);
  }

  /** The connection's own queue for replies to this destination. The client is subscribed to it. */
  async replyQueue(tempQueue: string): Promise<Result<string, StompError>> {
    const known = this.#byKey.get(tempQueue);
    if (known !== undefined) return succeeded(known.queue);
    const flags = { passive: false, durable: false, exclusive: true, autoDelete: true, arguments: EMPTY_TABLE };
    const declared = await this.#deps.session.declareQueue({ name: '', ...flags });
    if (!declared.ok) return failed(fromBrokerError(declared.error));
    const queue = declared.value.name;
    const plain = { ackMode: 'auto', isTopic: false, receipt: undefined, prefetch: 0 } as const;
    const request = { queue, ...plain, consumerArguments: EMPTY_TABLE };
    const refusal = await this.#consume(tempQueue, tempQueue, request);
    return refusal === undefined ? succeeded(queue) : failed(refusal);
  }

  deliver(delivery: Delivery): void {
    const subscription = this.#byConsumer.get(delivery.consumer);
    if (subscription === undefined) return;
    this.#confirm(subscription);
    const { id, tag, consumer, ackMode, unsettled } = subscription;
    const { exchange, routingKey, properties, body } = decodeMessageBlock(delivery.content);
    const { sessionId, writer } = this.#deps;
    const messageId = `${tag}@@${sessionId}@@${consumer}.${delivery.number}`;
    const target = formatDestination(textOf(exchange), textOf(routingKey));
    const headers: [string, string][] = id === undefined ? [] : [['subscription', id]];
    headers.push(['destination', target], ['message-id', messageId], ['redelivered', String(delivery.redelivered)]);
    if (ackMode !== 'auto') {
      unsettled.add(delivery.number);
      if (writer.version === '1.2') headers.push(['ack', messageId]);
    }
    writer.frame('MESSAGE', [...headers, ...fromProperties(properties, delivery)], [body, ...delivery.more]);
  }

  /** Handles ACK and NACK. */
  settle({ command, headers }: Frame): StompError | undefined {
    const name = this.#deps.writer.version === '1.2' ? 'id' : 'message-id';
    const messageId = headers.get(name);
    if (messageId === undefined) return stompError('Missing header', `${command} must include the '${name}' header`);
    const [, sessionId, consumer, number] = /@@([^@]*)@@(\d+)\.(\d+)$/.exec(messageId) ?? [];
    if (sessionId !== this.#deps.sessionId) {
      return stompError('Invalid header', `${command} must include a valid '${name}' header`);
    }
    const subscription = this.#byConsumer.get(Number(consumer));
    if (subscription?.unsettled.has(Number(number)) !== true) {
      return stompError('Message not found', `'${messageId}' was settled already, or never delivered`);
    }
    const requeue = headers.get('requeue');
    const retryAfter = headers.get(RETRY_AFTER);
    const pauseMs = pauseOf(retryAfter);
    if (pauseMs === undefined) {
      return stompError('Invalid header', `'${RETRY_AFTER}' must be a number of milliseconds, at most ${DELAY_MAX_MS}`);
    }
    const isFailure = isTrue(headers.get(COUNTS) ?? 'true');
    const back = !isFailure ? 'release' : retryAfter === undefined ? 'return' : 'fail';
    // A stream keeps its messages with any outcome.
    const isSettled = command === 'ACK' || this.#deps.session.checkReturn(subscription.consumer, command) !== undefined;
    const isRequeued = requeue === undefined ? this.#deps.isNackRequeued || retryAfter !== undefined : isTrue(requeue);
    const how = isSettled ? 'settle' : isRequeued ? back : 'discard';
    const failure = how === 'settle' ? undefined : { pauseMs, reason: failureReason(headers.get(REASON) ?? '') };
    this.#settle(subscription, Number(number), how, failure);
    return undefined;
  }

  /** Sends the broker the collected settlements. */
  flush(): void {
    this.#settlements.flush();
  }

  /** Called when the broker has cancelled the consumer. */
  cancelled(consumer: ConsumerHandle): string {
    this.#settlements.forget(consumer);
    const subscription = this.#byConsumer.get(consumer);
    this.#byConsumer.delete(consumer);
    for (const [key, one] of this.#byKey) if (one === subscription) this.#byKey.delete(key);
    return subscription?.queue ?? '';
  }

  #settle(subscription: Subscription, last: number, how: SettleHow, failure: Failure | undefined): void {
    const { consumer, ackMode, unsettled, isOver } = subscription;
    // In the mode `client`, all earlier messages are settled, too.
    for (const number of ackMode === 'client' ? unsettled : [last]) {
      if (number > last) break;
      unsettled.delete(number);
      this.#settlements.add(consumer, number, how, failure);
    }
    if (isOver && unsettled.size === 0) this.#byConsumer.delete(consumer);
  }

  #check({ kind }: Destination, text: string, id: string | undefined, headers: Headers): StompError | undefined {
    if (kind === 'temp-queue') {
      return stompError('Invalid destination', `'${text}' is not a valid destination for 'SUBSCRIBE'`);
    }
    // STOMP 1.1 requires an id, but RabbitMQ does not, and its examples have none.
    const isDurable = isTrue(headers.get('durable')) || isTrue(headers.get('persistent'));
    if (id === undefined && isDurable) {
      return stompError('Missing Header', "Header 'id' is required for durable subscriptions");
    }
    if (id?.startsWith(TEMP_QUEUE)) return stompError('Invalid id', `'id' may not start with ${TEMP_QUEUE}`);
    if (this.#byKey.has(id ?? text)) {
      const detail = `A subscription identified by '${tagOf(id, text)}' already exists.`;
      return { message: 'Duplicated subscription identifier', detail };
    }
    const ackMode = headers.get('ack') ?? 'auto';
    if (!ACK_MODES.includes(ackMode as AckMode)) {
      return stompError('Invalid header', `'ack' is '${ackMode}'; it must be one of ${ACK_MODES.join(', ')}`);
    }
    const { subscriptionsMax } = this.#deps;
    if (this.#byKey.size < subscriptionsMax) return undefined;
    return stompError('Too many subscriptions', `a connection has ${subscriptionsMax} at most`);
  }

  /** The queue of a destination, declared and bound if necessary. */
  async #queueOf(
    destination: Destination,
    id: string | undefined,
    headers: Headers,
  ): Promise<Result<{ readonly name: string }, StompError>> {
    const { kind } = destination;
    if (kind === 'amq-queue' || kind === 'reply-queue') return succeeded({ name: destination.name });
    const settings = queueOfHeaders('SUBSCRIBE', destination, headers);
    if (!settings.ok) return settings;
    const isBound = 'key' in destination;
    const durableName = durableQueueName(isBound ? destination.key : '', id ?? '');
    const generated = settings.value.durable ? durableName : passingQueueName();
    const name = isBound ? (headers.get('x-queue-name') ?? generated) : destination.name;
    const declared = await this.#deps.session.declareQueue({ name, passive: false, ...settings.value });
    if (!declared.ok) return failed(fromBrokerError(declared.error));
    if (!isBound) return succeeded({ name });
    const binding = { queue: name, exchange: destination.name, routingKey: destination.key, arguments: EMPTY_TABLE };
    const bound = await this.#deps.session.bindQueue(binding);
    return bound.ok ? succeeded({ name }) : failed(fromBrokerError(bound.error));
  }

  async #consume(
    key: string,
    id: string | undefined,
    request: Pick<Subscription, 'queue' | 'ackMode' | 'isTopic' | 'receipt'> & {
      readonly prefetch: number;
      readonly consumerArguments: FieldTable;
    },
  ): Promise<StompError | undefined> {
    const { prefetch, consumerArguments, ...rest } = request;
    const { queue, ackMode } = rest;
    const consumer = ++this.#lastConsumer;
    const tag = tagOf(id, key);
    const subscription = { ...rest, id, tag, consumer, unsettled: new Set<number>(), isOver: false };
    // The subscription must be known before the answer, because messages can arrive with it.
    this.#byKey.set(key, subscription);
    this.#byConsumer.set(consumer, subscription);
    const consumed = await this.#deps.session.consume({
      queue,
      consumer,
      tag,
      autoAck: ackMode === 'auto',
      exclusive: false,
      arguments: consumerArguments,
      window: prefetch,
    });
    if (consumed.ok) {
      this.#confirm(subscription);
      return undefined;
    }
    this.#end(key, subscription);
    return fromBrokerError(consumed.error);
  }

  /** Sends the receipt, before the first message if there is one. */
  #confirm(subscription: Subscription): void {
    const { receipt } = subscription;
    subscription.receipt = undefined;
    if (receipt !== undefined) this.#deps.receipt(receipt);
  }

  #end(key: string, subscription: Subscription): void {
    this.#byKey.delete(key);
    subscription.isOver = true;
    if (subscription.unsettled.size === 0) this.#byConsumer.delete(subscription.consumer);
  }
}

const tagOf = (id: string | undefined, destination: string): string =>
  id === undefined ? `Q_${destination}` : `T_${id}`;

const textOf = (bytes: Uint8Array): string => decodeText(bytes, 0, bytes.length);

/** 0: there is no header. Undefined: the delay is invalid. */
function pauseOf(text: string | undefined): number | undefined {
  if (text === undefined) return 0;
  return /^\d+$/.test(text) && Number(text) <= DELAY_MAX_MS ? Number(text) : undefined;
}

/** The consumer's settings in the headers of SUBSCRIBE. */
export function consumerOfHeaders(headers: Headers): {
  readonly prefetch: number;
  readonly consumerArguments: FieldTable;
} {
  const consumerArguments = new Map<string, FieldValue>();
  const priority = headers.get('x-priority')?.trim();
  if (priority !== undefined) consumerArguments.set('x-priority', { type: 'int32', value: Number(priority) | 0 });
  const offset = headers.get('x-stream-offset')?.trim();
  if (offset !== undefined) consumerArguments.set('x-stream-offset', streamOffset(offset));
  const release = headers.get('x-release')?.trim();
  if (release !== undefined) consumerArguments.set('x-release', { type: 'string', value: release });
  const timeout = headers.get('x-consumer-timeout')?.trim();
  if (timeout !== undefined) {
    // The broker refuses a value that is no number, with its reason.
    consumerArguments.set('x-consumer-timeout', numberField(timeout) ?? { type: 'string', value: timeout });
  }
  return { prefetch: Math.min(Number(headers.get('prefetch-count')) || 0, 65_535), consumerArguments };
}

/** Reads `offset=N` or `timestamp=SECONDS`, the same with a colon as in old versions of RabbitMQ, or the values of AMQP clients as text. */
function streamOffset(text: string): FieldValue {
  const [, kind, number] = /^(offset|timestamp)[=:](\d{1,18})$/.exec(text) ?? [];
  if (number === undefined) return { type: 'string', value: text };
  return kind === 'offset' ? { type: 'int64', value: BigInt(number) } : { type: 'timestamp', value: BigInt(number) };
}

const PREFIX = 'stomp-subscription-';
const RANDOM_BYTES = 16;

/**
 * RabbitMQ's name for the queue of a durable subscription, so that queues from its definitions are found: a hash of Erlang's encoding of
 * key and id.
 */
export function durableQueueName(key: string, id: string): string {
  const hash = createHash('md5').update(Uint8Array.of(131, 104, 2));
  for (const text of [key, id]) {
    const bytes = Buffer.from(text);
    hash.update(bytes.length === 0 ? Uint8Array.of(106) : Uint8Array.of(107, bytes.length >> 8, bytes.length));
    hash.update(bytes);
  }
  return `${PREFIX}${hash.digest('base64url')}`;
}

/** A new name for the queue of a subscription that ends with its connection. */
const passingQueueName = (): string => `${PREFIX}${randomBytes(RANDOM_BYTES).toString('base64url')}`;
