import { randomBytes } from 'node:crypto';
import type { BindingRequest, BrokerSession, Result } from '../../../broker/port/broker.ts';
import type { BrokerError } from '../../../broker/port/broker-error.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue, textOf } from '../../../message/field-table.ts';
import { nameFor } from '../messages/long-names.ts';
import type { SubscriptionOptions } from '../packets/packets.ts';
import { toBindingKey, toFilter } from '../packets/topics.ts';
import type { Subscription } from './subscriptions.ts';
import {
  decodeExchanges,
  encodeExchanges,
  NOTHING_UNFINISHED,
  type UnfinishedExchanges,
} from './unfinished-exchanges.ts';

/** The consumer of the session's own queue. */
export const OWN_CONSUMER = 1;
/** An argument of bindings with the options of the subscription, encoded as in SUBSCRIBE. */
const OPTIONS = 'x-mqtt-options';
const SUBSCRIPTION_ID = 'x-mqtt-subscription-id';
/** An argument with the filter, if the binding key does not determine it, because `*` is an ordinary character in MQTT. */
const FILTER = 'x-mqtt-filter';
/**
 * The keys of bindings that match no message. Their arguments store the unfinished exchanges for the next connection, and the identity of
 * the session. So all nodes know them, and they end with the queue.
 */
const UNFINISHED_KEY = '$mqtt.unfinished';
const UNFINISHED = 'x-mqtt-unfinished';
const IDENTITY_KEY = '$mqtt.identity';
const IDENTITY = 'x-mqtt-identity';
const IDENTITY_BYTES = 16;
/** The beginning of the binding keys of shared filters. */
const SHARED = '$share.';
const RETRY_MS = 100;
/** The time in which a connection that waits for a queue gets it. */
const SUCCESSOR_WAIT_MS = 2 * RETRY_MS;

export interface SessionQueueOptions {
  readonly clientId: string;
  /** The exchange whose routing keys are topics. */
  readonly exchange: string;
  readonly inflightMax: number;
  /** The time that the session lives without a connection; 0: the session ends with its connection. */
  readonly expirySeconds: number;
}

/** Sends a request with the rights of the server itself. */
export type AskInternally = <Value>(ask: (session: BrokerSession) => Promise<Result<Value>>) => Promise<Result<Value>>;

export interface SessionQueueDependencies {
  readonly session: BrokerSession;
  readonly askInternally: AskInternally;
  readonly wait: (delayMs: number) => Promise<void>;
  readonly isOver: () => boolean;
}

/** RabbitMQ's names. `qos0` is for sessions that end with their connections and began with QoS 0. */
const queueName = (clientId: string, qos: 0 | 1): string => `mqtt-subscription-${clientId}qos${qos}`;
/** The queue of a session that outlives its connection. */
export const sessionName = (clientId: string): string => queueName(clientId, 1);

/**
 * A client's session as a queue, and its subscriptions as bindings. If the session outlives its connection, both are replicated, and any
 * node can continue it.
 */
export class SessionQueue {
  readonly #options: SessionQueueOptions;
  readonly #deps: SessionQueueDependencies;
  /** The exchanges that an earlier connection has not completed. */
  unfinished = NOTHING_UNFINISHED;
  #name: string | undefined;
  #id: ReturnType<BrokerSession['queueId']>;
  #expirySeconds: number | undefined;
  #identity: string | undefined;
  #isConsumed = false;

  constructor(options: SessionQueueOptions, deps: SessionQueueDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** The name of the queue; undefined before it exists. */
  get name(): string | undefined {
    return this.#name;
  }

  /** The expiry of the queue. Undefined if it ends with its connection. */
  get expirySeconds(): number | undefined {
    return this.#expirySeconds;
  }

  /** Whether this connection has got the queue, so that no earlier one has it any more. */
  get isConsumed(): boolean {
    return this.#isConsumed;
  }

  /** Begins a new session, or finds the subscriptions of an earlier one. Undefined: there was no session. */
  async open(isClean: boolean): Promise<Result<readonly Subscription[] | undefined>> {
    const { session } = this.#deps;
    const name = sessionName(this.#options.clientId);
    // A user who may not read the session neither continues nor deletes it.
    const before = session.bindings(name).ok ? session.queueId(name) : undefined;
    if (isClean && before !== undefined) {
      const deleted = await session.deleteQueue({ name, ifUnused: false, ifEmpty: false });
      if (!deleted.ok) return deleted;
    }
    const { expirySeconds } = this.#options;
    if (expirySeconds > 0 || (before !== undefined && !isClean)) {
      // An existing session whose client wants it to end with this connection is deleted later: see `departures.ts`.
      const error = await this.#declare(name, expirySeconds || 1);
      if (error !== undefined) return { ok: false, error };
    }
    if (isClean || this.#name === undefined) return { ok: true, value: undefined };
    // The bindings are the subscriptions, whatever was there before: a message without its subscription would be dropped.
    const bindings = session.bindings(name);
    // The old queue may have expired, and the declaration has then created another one.
    if (!bindings.ok || (bindings.value.length === 0 && session.queueId(name) !== before))
      return { ok: true, value: undefined };
    this.#identity = identityIn(bindings.value);
    const own = bindings.value.filter(({ exchange }) => exchange === this.#options.exchange);
    const left = await this.#takeUnfinished(own);
    if (!left.ok) return left;
    this.unfinished = left.value;
    return { ok: true, value: own.filter(binding => !isNote(binding)).map(subscriptionOf) };
  }

  /** Removes the data of earlier connections, so that the next connection does not read it again, and returns it. */
  async #takeUnfinished(bindings: readonly BindingRequest[]): Promise<Result<UnfinishedExchanges>> {
    const notes = bindings.filter(({ routingKey }) => routingKey === UNFINISHED_KEY);
    for (const note of notes) {
      const unbound = await this.#change('unbindQueue', note);
      if (!unbound.ok) return unbound;
    }
    // Several notes have no known order, so none is used. Without a note, messages are repeated; an outdated one would drop new ones.
    const bytes = notes.length === 1 ? notes[0]!.arguments.get(UNFINISHED) : undefined;
    return { ok: true, value: bytes?.type === 'bytes' ? decodeExchanges(bytes.value) : NOTHING_UNFINISHED };
  }

  /** The unique name of the session. Undefined if it could not be stored. */
  async identity(): Promise<string | undefined> {
    if (this.#identity === undefined) {
      const identity = randomBytes(IDENTITY_BYTES).toString('base64url');
      const noted = await this.#note(IDENTITY_KEY, IDENTITY, { type: 'string', value: identity });
      if (noted.ok) this.#identity = identity;
    }
    return this.#identity;
  }

  /** Whether unfinished exchanges are stored, as this node knows it now. */
  get hasUnfinished(): boolean {
    const bindings = this.#deps.session.bindings(this.#name!);
    return bindings.ok && bindings.value.some(({ routingKey }) => routingKey === UNFINISHED_KEY);
  }

  /** Stores unfinished exchanges for the next connection. */
  leave(unfinished: UnfinishedExchanges): Promise<Result<void>> {
    return this.#note(UNFINISHED_KEY, UNFINISHED, { type: 'bytes', value: encodeExchanges(unfinished) });
  }

  /** Begins to receive messages when the queue is free. Another node may still hold it for an earlier connection of the client. */
  async consume(): Promise<BrokerError | undefined> {
    const { session, wait, isOver } = this.#deps;
    const { clientId, inflightMax } = this.#options;
    const request = {
      queue: this.#name!,
      consumer: OWN_CONSUMER,
      tag: clientId,
      autoAck: false,
      exclusive: true,
      arguments: EMPTY_TABLE,
      window: inflightMax,
    };
    for (;;) {
      const consumed = await session.consume(request);
      if (isOver()) return undefined;
      this.#isConsumed = consumed.ok;
      if (consumed.ok) return this.#dropLateNotes();
      if (consumed.error.code !== 'exclusive-consumer') return consumed.error;
      await wait(RETRY_MS);
    }
  }

  /**
   * Ends a persistent session. If this node was too slow to answer, the client's next connection has already continued the session. It
   * waits for the queue, or has ended and left a note, or has begun another session under the name. The queue then stays.
   */
  async delete(): Promise<void> {
    const { session, wait } = this.#deps;
    const name = this.#name!;
    // A cancelled consumer would keep its messages, and the next connection would get later ones first.
    await session.close('dismissed');
    await wait(SUCCESSOR_WAIT_MS);
    if (session.queueId(name) !== this.#id || this.hasUnfinished) return;
    await session.deleteQueue({ name, ifUnused: true, ifEmpty: false });
  }

  /** An earlier connection on a slow node may have stored its exchanges after this one began without them. They are outdated now. */
  async #dropLateNotes(): Promise<BrokerError | undefined> {
    const bindings = this.#deps.session.bindings(this.#name!);
    const taken = await this.#takeUnfinished(bindings.ok ? bindings.value : []);
    return taken.ok ? undefined : taken.error;
  }

  /** `replaced` is the same filter with other options. */
  async subscribe(subscription: Subscription, replaced: Subscription | undefined): Promise<BrokerError | undefined> {
    if (this.#name === undefined) {
      const name = queueName(this.#options.clientId, subscription.options.qos === 0 ? 0 : 1);
      const error = (await this.#declare(name, undefined)) ?? (await this.consume());
      if (error !== undefined) return error;
    }
    const bound = await this.#change('bindQueue', this.#binding(subscription));
    if (!bound.ok) return bound.error;
    const isSame =
      replaced === undefined ||
      // The next connection may need the other binding.
      this.#deps.isOver() ||
      this.#expirySeconds === undefined ||
      (replaced.id === subscription.id && optionBits(replaced.options) === optionBits(subscription.options));
    return isSame ? undefined : this.unsubscribe(replaced);
  }

  async unsubscribe(subscription: Subscription): Promise<BrokerError | undefined> {
    const unbound = await this.#change('unbindQueue', this.#binding(subscription));
    return unbound.ok ? undefined : unbound.error;
  }

  async #declare(name: string, expirySeconds: number | undefined): Promise<BrokerError | undefined> {
    const isPersistent = expirySeconds !== undefined;
    const request = {
      name,
      passive: false,
      durable: isPersistent,
      exclusive: !isPersistent,
      autoDelete: false,
      arguments: isPersistent ? expires(expirySeconds) : EMPTY_TABLE,
    };
    for (;;) {
      const declared = await this.#deps.session.declareQueue(request);
      const isOther = !declared.ok && declared.error.code === 'inequivalent';
      if (declared.ok || isOther || this.#deps.isOver()) {
        this.#name = name;
        this.#id = this.#deps.session.queueId(name);
        // An existing session may have another expiry.
        this.#expirySeconds = isOther ? secondsIn(declared.error.current) : expirySeconds;
        return undefined;
      }
      // The queue still belongs to a connection of the client to a node that may have failed.
      if (declared.error.code !== 'locked') return declared.error;
      await this.#deps.wait(RETRY_MS);
    }
  }

  #note(routingKey: string, name: string, value: FieldValue): Promise<Result<void>> {
    const { exchange } = this.#options;
    const binding = { queue: this.#name!, exchange, routingKey, arguments: new Map([[name, value]]) };
    return this.#change('bindQueue', binding);
  }

  async #change(how: 'bindQueue' | 'unbindQueue', binding: BindingRequest): Promise<Result<void>> {
    const { session, askInternally } = this.#deps;
    if (!leadsNowhere(binding)) return session[how](binding);
    // A session that ends with its connection stores nothing.
    if (this.#expirySeconds === undefined) return { ok: true, value: undefined };
    return askInternally(own => own[how](binding));
  }

  #binding({ filter, options, id }: Subscription): BindingRequest {
    const routingKey = bindingKeyOf(filter);
    const table = new Map<string, FieldValue>();
    if (this.#expirySeconds !== undefined) {
      table.set(OPTIONS, { type: 'uint8', value: optionBits(options) });
      if (id > 0) table.set(SUBSCRIPTION_ID, { type: 'uint32', value: id });
      if (toFilter(routingKey) !== filter) table.set(FILTER, { type: 'string', value: filter });
    }
    return { queue: this.#name!, exchange: this.#options.exchange, routingKey, arguments: table };
  }
}

/** The identity of a client's current session, as this node knows it now. */
export function sessionIdentity(session: BrokerSession, clientId: string): string | undefined {
  const found = session.bindings(sessionName(clientId));
  return found.ok ? identityIn(found.value) : undefined;
}

const identityIn = (bindings: readonly BindingRequest[]): string | undefined =>
  textOf(bindings.find(({ routingKey }) => routingKey === IDENTITY_KEY)?.arguments.get(IDENTITY));

const isNote = ({ routingKey }: BindingRequest): boolean =>
  routingKey === UNFINISHED_KEY || routingKey === IDENTITY_KEY;

/**
 * Whether a binding only stores data for the next connection, so that the client's permissions do not matter. A shared filter has a queue
 * of its own.
 */
const leadsNowhere = (binding: BindingRequest): boolean => isNote(binding) || binding.routingKey.startsWith(SHARED);

/** A shared filter with the name of its group may be too long for a key, so the binding also has it as an argument. */
function bindingKeyOf(filter: string): string {
  const key = toBindingKey(filter);
  return key.startsWith(SHARED) ? nameFor(key.slice(SHARED.length), SHARED) : key;
}

/** The expiry of a queue, from the text of the broker's error. */
const secondsIn = (text: string): number => Number(/\d+/.exec(text)?.[0] ?? 0) / 1000;

export const expires = (seconds: number): FieldTable =>
  new Map<string, FieldValue>([['x-expires', { type: 'int64', value: BigInt(seconds) * 1000n }]]);

const optionBits = ({ qos, noLocal, retainAsPublished, retainHandling }: SubscriptionOptions): number =>
  qos | (noLocal ? 4 : 0) | (retainAsPublished ? 8 : 0) | (retainHandling << 4);

/** A binding that another client has made counts as a subscription with QoS 1. */
function subscriptionOf({ routingKey, arguments: table }: BindingRequest): Subscription {
  const bits = table.get(OPTIONS);
  const value = bits?.type === 'uint8' ? bits.value : 1;
  const id = table.get(SUBSCRIPTION_ID);
  const filter = table.get(FILTER);
  return {
    filter: filter?.type === 'string' ? filter.value : toFilter(routingKey),
    options: {
      qos: (value & 3) as 0 | 1 | 2,
      noLocal: (value & 4) !== 0,
      retainAsPublished: (value & 8) !== 0,
      retainHandling: (value >> 4) as 0 | 1 | 2,
    },
    id: id?.type === 'uint32' ? id.value : 0,
  };
}
