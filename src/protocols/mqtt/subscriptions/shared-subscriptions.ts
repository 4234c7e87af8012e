import type { BrokerSession, ConsumerHandle, Result } from '../../../broker/port/broker.ts';
import type { BrokerError } from '../../../broker/port/broker-error.ts';
import { failed } from '../../../lib/result.ts';
import { EMPTY_TABLE } from '../../../message/field-table.ts';
import { nameFor } from '../messages/long-names.ts';
import { type SharedFilter, toBindingKey } from '../packets/topics.ts';
import { expires, OWN_CONSUMER } from './session-queue.ts';
import type { Subscription } from './subscriptions.ts';

/** The maximum number of attempts to join a group whose queue is deleted meanwhile, with its last member. */
const TRIES_MAX = 10;

export interface SharedSubscriptionsOptions {
  readonly exchange: string;
  readonly inflightMax: number;
  readonly receiveMax: number;
  /** The time that a new queue of a group lives without members; 0: it ends with the last one. */
  readonly expirySeconds: number;
}

/** Shared subscriptions (4.8.2 of MQTT 5). Each group has a queue, and its members are consumers. */
export class SharedSubscriptions {
  readonly #options: SharedSubscriptionsOptions;
  readonly #session: BrokerSession;
  /** The consumer of each shared subscription, by the whole filter. */
  readonly #consumers = new Map<string, ConsumerHandle>();
  #lastConsumer = OWN_CONSUMER;

  constructor(options: SharedSubscriptionsOptions, session: BrokerSession) {
    this.#options = options;
    this.#session = session;
  }

  /** `begin` gets the consumer's handle before the first message. */
  async join(
    subscription: Subscription,
    { group, filter }: SharedFilter,
    begin: (consumer: ConsumerHandle) => void,
  ): Promise<BrokerError | undefined> {
    await this.leave(subscription.filter);
    const { inflightMax, receiveMax } = this.#options;
    // The client's limit is for all of its queues together [MQTT-3.3.4-9].
    if ((this.#consumers.size + 2) * inflightMax > receiveMax) this.#session.setPrefetch('session', inflightMax);
    const queue = nameFor(`${group}/${filter}`, 'mqtt-shared-');
    const consumer = ++this.#lastConsumer;
    begin(consumer);
    for (let tries = 1; ; tries++) {
      const joined = await this.#join(queue, toBindingKey(filter), consumer);
      if (joined.ok) break;
      if (joined.error.code !== 'no-queue' || tries === TRIES_MAX) return joined.error;
    }
    this.#consumers.set(subscription.filter, consumer);
    return undefined;
  }

  async leave(filter: string): Promise<void> {
    const consumer = this.#consumers.get(filter);
    if (consumer === undefined) return;
    this.#consumers.delete(filter);
    await this.#session.cancel(consumer);
  }

  async #join(queue: string, routingKey: string, consumer: ConsumerHandle): Promise<Result<void>> {
    const { exchange, expirySeconds, inflightMax } = this.#options;
    const declared = await this.#session.declareQueue({
      name: queue,
      passive: false,
      durable: true,
      exclusive: false,
      autoDelete: expirySeconds === 0,
      arguments: expirySeconds === 0 ? EMPTY_TABLE : expires(expirySeconds),
    });
    // The first member has set another expiry.
    if (!declared.ok && declared.error.code !== 'inequivalent') return failed(declared.error);
    const bound = await this.#session.bindQueue({ queue, exchange, routingKey, arguments: EMPTY_TABLE });
    if (!bound.ok) return bound;
    const consumed = await this.#session.consume({
      queue,
      consumer,
      tag: '',
      autoAck: false,
      exclusive: false,
      arguments: EMPTY_TABLE,
      window: inflightMax,
    });
    return consumed.ok ? { ok: true, value: undefined } : consumed;
  }
}
