import { isSystemTopic } from '../messages/system-topics.ts';
import type { SubscriptionOptions } from '../packets/packets.ts';
import type { QoS } from '../packets/spec.ts';
import { hasWildcard, matches } from '../packets/topics.ts';

export interface Subscription {
  readonly filter: string;
  readonly options: SubscriptionOptions;
  /** The subscription identifier of MQTT 5, which is sent with each message; 0 if there is none. */
  readonly id: number;
}

/** The result of all subscriptions that match one topic. */
export interface Match {
  /** The highest QoS of the subscriptions [MQTT-3.3.5-1]. */
  readonly qos: QoS;
  readonly retainAsPublished: boolean;
  /** The identifiers of all subscriptions that have one [MQTT-3.3.4-3]. */
  readonly ids: readonly number[];
}

/** The subscriptions of one session, with each topic filter once [MQTT-3.8.4-3]. */
export class Subscriptions {
  /** Filters without wildcards, found by the topic itself. */
  readonly #plain = new Map<string, Subscription>();
  readonly #patterns = new Map<string, Subscription>();
  /** The numbers of subscriptions with No Local, and to topics of the broker itself. */
  #noLocal = 0;
  #ofSystem = 0;
  /** Filters that the user may not read at the moment. They match nothing. */
  readonly refused = new Set<string>();

  get size(): number {
    return this.#plain.size + this.#patterns.size;
  }

  all(): readonly Subscription[] {
    return [...this.#plain.values(), ...this.#patterns.values()];
  }

  /** Whether some subscriptions exclude the client's own messages. */
  get hasNoLocal(): boolean {
    return this.#noLocal > 0;
  }

  get hasSystemTopics(): boolean {
    return this.#ofSystem > 0;
  }

  get(filter: string): Subscription | undefined {
    return this.#of(filter).get(filter);
  }

  set(subscription: Subscription): void {
    this.#count(this.get(subscription.filter), -1);
    this.#count(subscription, 1);
    this.#of(subscription.filter).set(subscription.filter, subscription);
    this.refused.delete(subscription.filter);
  }

  delete(filter: string): void {
    this.#count(this.get(filter), -1);
    this.#of(filter).delete(filter);
  }

  /** `isOwn`: the client itself has published the message. Undefined: no subscription matches. */
  match(topic: string, isOwn: boolean): Match | undefined {
    const found: Subscription[] = [];
    const plain = this.#plain.get(topic);
    if (plain !== undefined && !this.refused.has(topic)) found.push(plain);
    for (const subscription of this.#patterns.values()) {
      const { filter } = subscription;
      if (matches(filter, topic) && !this.refused.has(filter)) found.push(subscription);
    }
    return matchOf(isOwn ? found.filter(({ options }) => !options.noLocal) : found);
  }

  #count(subscription: Subscription | undefined, change: 1 | -1): void {
    if (subscription === undefined) return;
    if (subscription.options.noLocal) this.#noLocal += change;
    if (isSystemTopic(subscription.filter)) this.#ofSystem += change;
  }

  #of(filter: string): Map<string, Subscription> {
    return hasWildcard(filter) ? this.#patterns : this.#plain;
  }
}

export function matchOf(found: readonly Subscription[]): Match | undefined {
  if (found.length === 0) return undefined;
  return {
    qos: Math.max(...found.map(({ options }) => options.qos)) as QoS,
    retainAsPublished: found.some(({ options }) => options.retainAsPublished),
    ids: found.flatMap(({ id }) => (id === 0 ? [] : [id])),
  };
}
