import type { BrokerConnection, BrokerSession } from '../../broker/port/broker.ts';
import { ReusedPublish } from '../../broker/port/reused-publish.ts';
import type { HashedProperty } from '../../broker/port/routable.ts';
import { type Result, succeeded } from '../../lib/result.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { type BasicProperties, encodeProperties } from '../../message/properties.ts';
import { type Destination, parseDestination } from './destinations.ts';
import { fromBrokerError } from './errors.ts';
import { type Frame, type Headers, isStompError, type StompError, stompError } from './frame.ts';
import { toProperties } from './message-mapping.ts';
import { queueOfHeaders } from './queue-headers.ts';

/** RabbitMQ's limit, from Erlang's timers. */
const EXPIRATION_MAX_MS = 315_360_000_000;
/** The number of destinations whose queues are known to exist. Above it they are forgotten, and each is checked again. */
const KNOWN_MAX = 1_000;

export interface PublisherDependencies {
  readonly connection: BrokerConnection;
  readonly session: BrokerSession;
  /** The queue for a `/temp-queue/` of this connection. */
  readonly replyQueue: (name: string) => Promise<Result<string, StompError>>;
  readonly receipt: (id: string) => void;
}

class StompPublish extends ReusedPublish {
  basic: BasicProperties = {};
  readonly headers = (): FieldTable | undefined => this.basic.headers;
  readonly property = (name: HashedProperty): string | undefined => {
    if (name === 'correlation_id') return this.basic.correlationId;
    return name === 'message_id' ? this.basic.messageId : this.basic.timestamp?.toString();
  };
}

/** Handles SEND: declares the named queue, and sends a receipt when the message is stored. */
export class Publisher {
  readonly #deps: PublisherDependencies;
  readonly #publish = new StompPublish();
  readonly #known = new Set<string>();
  /** Receipts for unconfirmed messages, by their number. */
  readonly #receipts = new Map<number, string>();
  #lastSequence = 0;
  #destination = '';
  #parsed: Destination | StompError | undefined;

  constructor(deps: PublisherDependencies) {
    this.#deps = deps;
  }

  /**
   * Returns a promise if it has to wait. The frame's body must stay valid until the promise resolves. `isWatched`: the broker reports a refusal
   * even if the client wants no receipt.
   */
  send(frame: Frame, isWatched = false): StompError | undefined | Promise<StompError | undefined> {
    const { headers } = frame;
    const text = headers.get('destination');
    if (text === undefined) return stompError('Missing destination', "SEND must include a 'destination' header");
    if (headers.has('message-id')) return stompError('Invalid header', "'message-id' is not allowed on 'SEND'.");
    const destination = this.#parse(text);
    if (isStompError(destination)) return destination;
    const replyTo = headers.get('reply-to');
    const needsQueue = destination.kind === 'queue' && !this.#known.has(destination.name);
    const needsReplies = replyTo?.startsWith('/temp-queue/') === true;
    if (needsQueue || needsReplies)
      return this.#prepare(frame, destination, needsReplies ? replyTo : undefined, isWatched);
    return this.#send(destination, frame, replyTo, isWatched);
  }

  /** The receipt that the client wants for the publish with this number. */
  receiptOf(sequence: number): string | undefined {
    return this.#receipts.get(sequence);
  }

  confirmed(first: number, last: number): void {
    for (let sequence = first; sequence <= last; sequence++) {
      const receipt = this.#receipts.get(sequence);
      this.#receipts.delete(sequence);
      if (receipt !== undefined) this.#deps.receipt(receipt);
    }
  }

  #parse(text: string): Destination | StompError {
    if (text === this.#destination && this.#parsed !== undefined) return this.#parsed;
    const parsed = parseDestination(text);
    const isWrong = !isStompError(parsed) && parsed.kind === 'temp-queue';
    this.#destination = text;
    this.#parsed = isWrong
      ? stompError('Invalid destination', `'${text}' is not a valid destination for 'SEND'`)
      : parsed;
    return this.#parsed;
  }

  async #prepare(
    frame: Frame,
    destination: Destination,
    tempQueue: string | undefined,
    isWatched: boolean,
  ): Promise<StompError | undefined> {
    const { headers } = frame;
    if (destination.kind === 'queue') {
      const error = await this.#declare(destination, headers);
      if (error !== undefined) return error;
    }
    const replyTo =
      tempQueue === undefined ? succeeded(headers.get('reply-to')) : await this.#deps.replyQueue(tempQueue);
    if (!replyTo.ok) return replyTo.error;
    return this.#send(destination, frame, replyTo.value, isWatched);
  }

  async #declare(destination: Destination, headers: Headers): Promise<StompError | undefined> {
    const settings = queueOfHeaders('SEND', destination, headers);
    if (!settings.ok) return settings.error;
    const { name } = destination;
    const declared = await this.#deps.session.declareQueue({ name, passive: false, ...settings.value });
    if (!declared.ok) return fromBrokerError(declared.error);
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.add(name);
    return undefined;
  }

  #send(
    destination: Destination,
    { headers, body }: Frame,
    replyTo: string | undefined,
    isWatched: boolean,
  ): StompError | undefined {
    const properties = toProperties(headers);
    if (isStompError(properties)) return properties;
    if (replyTo !== undefined) properties.replyTo = replyTo;
    const wrong = this.#check(properties);
    if (wrong !== undefined) return wrong;
    const publish = this.#publish;
    const isExchange = 'key' in destination;
    publish.exchange = isExchange ? destination.name : '';
    publish.routingKey = isExchange ? destination.key : destination.name;
    publish.basic = properties;
    publish.properties = encodeProperties(properties);
    publish.body[0] = body;
    publish.bodyBytes = body.length;
    publish.expirationMs = properties.expiration === undefined ? undefined : Number(properties.expiration);
    const receipt = headers.get('receipt');
    publish.sequence = receipt === undefined && !isWatched ? 0 : ++this.#lastSequence;
    if (receipt !== undefined) this.#receipts.set(publish.sequence, receipt);
    const result = this.#deps.session.publish(publish);
    publish.body.length = 0;
    if (result === 'unroutable') {
      // The queue was deleted; the next message declares it again.
      this.#known.delete(destination.name);
      if (receipt !== undefined) this.confirmed(publish.sequence, publish.sequence);
    }
    return result === 'routed' || result === 'unroutable' ? undefined : fromBrokerError(result);
  }

  #check({ expiration, userId }: BasicProperties): StompError | undefined {
    const { user, mayImpersonate } = this.#deps.connection;
    if (userId !== undefined && userId !== user && !mayImpersonate) {
      return stompError('precondition_failed', `user-id is '${userId}', but the user is '${user}'`);
    }
    if (expiration === undefined || (/^\d+$/.test(expiration) && Number(expiration) <= EXPIRATION_MAX_MS)) {
      return undefined;
    }
    return stompError('precondition_failed', `expiration '${expiration}' is not a number of milliseconds`);
  }
}
