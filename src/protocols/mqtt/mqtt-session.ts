import type { InternalClient } from '../../broker/internal/internal-client.ts';
import type { AbsentClient, ConsumerHandle, Result, Successor } from '../../broker/port/broker.ts';
import type { BrokerError } from '../../broker/port/broker-error.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { Deliveries } from './deliveries/deliveries.ts';
import type { InflightMessage } from './deliveries/inflight-messages.ts';
import { Targets } from './deliveries/targets.ts';
import type { MqttLimits } from './limits.ts';
import { fromBrokerError, passesByItself } from './messages/broker-errors.ts';
import type { CopyMemory } from './messages/copy-memory.ts';
import { isSystemTopic, type SystemTopics } from './messages/system-topics.ts';
import type { Disconnect, Subscribe, Unsubscribe, Will } from './packets/packets.ts';
import { MQTT_5, type MqttError, mqttError, RECEIVE_MAX, Reason } from './packets/spec.ts';
import { isTopicFilter, type SharedFilter, sharedFilter, toBindingKey } from './packets/topics.ts';
import { Publisher, type PublisherDependencies } from './publishing/publisher.ts';
import { refusalOf } from './publishing/refused-topics.ts';
import type { SessionTerms } from './session-terms.ts';
import { type AskInternally, SessionQueue } from './subscriptions/session-queue.ts';
import { SharedSubscriptions } from './subscriptions/shared-subscriptions.ts';
import { type Subscription, Subscriptions } from './subscriptions/subscriptions.ts';
import { NOTHING_UNFINISHED } from './subscriptions/unfinished-exchanges.ts';
import type { Departures } from './wills/departures.ts';
import type { ForgetWill, Wills } from './wills/wills.ts';

export interface ClientSessionOptions extends SessionTerms {
  readonly vhost: string;
  readonly clientId: string;
  readonly user: AbsentClient['user'] | undefined;
  readonly will: Will | undefined;
  readonly exchange: string;
  readonly limits: MqttLimits;
}

export interface MqttSessionDependencies extends PublisherDependencies {
  /** Whether the user may read the messages of a binding key at the moment. */
  readonly mayRead: (bindingKey: string) => boolean;
  readonly askInternally: AskInternally;
  /** Opens a session with the rights of the server itself. */
  readonly openInternally: () => Promise<Result<InternalClient>>;
  readonly groupMemory: CopyMemory;
  readonly departures: Departures;
  readonly wills: Wills;
  readonly systemTopics: SystemTopics;
  readonly isOver: () => boolean;
  /** Called when a subscription exceeds a limit, which the code in SUBACK does not name. */
  readonly subscriptionRefused: (why: MqttError) => void;
}

export interface SessionEnd {
  readonly successor: Successor | undefined;
  readonly mayPublish: boolean;
}

/** The maximum time for which the end of a connection waits until messages are stored. Without a majority, none are. */
const SETTLED_WAIT_MS = 5_000;
const WILL_WAIT_MS = 1_000;

/** The state of a client from CONNECT to the end of its connection: subscriptions, deliveries and publishes. */
export class MqttSession {
  readonly publisher: Publisher;
  readonly deliveries: Deliveries;
  readonly #options: ClientSessionOptions;
  readonly #deps: MqttSessionDependencies;
  readonly #queue: SessionQueue;
  readonly #subscriptions = new Subscriptions();
  readonly #targets: Targets;
  readonly #shared: SharedSubscriptions;
  /** The will is published when the connection ends without a normal DISCONNECT. */
  #will: Will | undefined;
  /** Removes the copy of the will that other nodes publish if this node fails. */
  #forgetWill: ForgetWill = () => {};
  #expirySeconds: number;
  /** Whether the client has got its CONNACK. */
  #hasBegun = false;

  constructor(options: ClientSessionOptions, deps: MqttSessionDependencies) {
    this.#options = options;
    this.#deps = deps;
    const refused = options.will && refusalOf(options.will.topic);
    if (refused !== undefined) deps.refused(refused);
    this.#will = refused === undefined ? options.will : undefined;
    this.#expirySeconds = options.expirySeconds;
    const { clientId, exchange, limits } = options;
    this.publisher = new Publisher(
      {
        clientId,
        exchange,
        messageBytesMax: limits.messageBytesMax,
        topicAliasMax: limits.topicAliasMax,
        // Clients of earlier versions do not learn of a limit.
        unreleasedMax: deps.writer.version === MQTT_5 ? limits.unreleasedMax : RECEIVE_MAX,
        withheldMax: limits.withheldMax,
      },
      deps,
    );
    this.#targets = new Targets(exchange, this.#subscriptions);
    this.deliveries = new Deliveries(
      {
        clientId,
        packetBytesMax: options.packetBytesMax,
        topicAliasMax: options.topicAliasMax,
        isPersistent: options.expirySeconds > 0,
      },
      { ...deps, subscriptions: this.#subscriptions, targets: this.#targets },
    );
    this.#queue = new SessionQueue(options, deps);
    this.#shared = new SharedSubscriptions(options, deps.session);
  }

  /** Continues an earlier session, or deletes it. */
  async open(isClean: boolean): Promise<Result<{ readonly isPresent: boolean }, MqttError>> {
    const opened = await this.#queue.open(isClean);
    if (!opened.ok) return failed(fromBrokerError(opened.error));
    for (const subscription of opened.value ?? []) this.#subscriptions.set(subscription);
    this.publisher.isNamed = this.#subscriptions.hasNoLocal;
    this.publisher.resume(this.#queue.unfinished.received);
    // The connection has ended meanwhile, so the client was never accepted.
    if (this.#deps.isOver()) this.#will = undefined;
    return succeeded({ isPresent: opened.value !== undefined });
  }

  async keepWill(): Promise<void> {
    if (this.#will === undefined || !this.publisher.mayLeave(this.#will)) return;
    const keeping = this.#keep(this.#will);
    this.#forgetWill = () => void keeping.then(forget => forget());
    // The login does not wait longer than this, even if publishers are blocked.
    await Promise.race([keeping, this.#deps.wait(WILL_WAIT_MS)]);
  }

  async #keep(will: Will): Promise<ForgetWill> {
    const { clientId, user, willDelaySeconds, expirySeconds } = this.#options;
    const delaySeconds = Math.min(willDelaySeconds, expirySeconds);
    const session = delaySeconds > 0 ? await this.#queue.identity() : undefined;
    return this.#deps.wills.keep({ clientId, user, will, delaySeconds, session });
  }

  /** Begins to deliver messages, after CONNACK. */
  async begin(): Promise<MqttError | undefined> {
    this.#hasBegun = true;
    if (this.#queue.name === undefined) return undefined;
    this.recheckSubscriptions();
    this.#followSystemTopics();
    this.deliveries.resume(this.#queue.unfinished.sent);
    for (const subscription of this.#subscriptions.all()) {
      const shared = sharedFilter(subscription.filter);
      if (typeof shared === 'object') await this.#join(subscription, shared);
    }
    const error = await this.#queue.consume();
    return error && fromBrokerError(error);
  }

  async subscribe({ id, properties, subscriptions }: Subscribe): Promise<MqttError | undefined> {
    const reasons: number[] = [];
    const wanted: { readonly subscription: Subscription; readonly sent: (count: number) => void }[] = [];
    for (const { filter, options } of subscriptions) {
      if (this.#deps.isOver()) return undefined;
      const shared = sharedFilter(filter);
      if (options.noLocal && shared !== 'not-shared') {
        return mqttError(Reason.protocolError, 'a shared subscription with the option No Local');
      }
      const subscription = { filter, options, id: properties.subscriptionIds?.[0] ?? 0 };
      const isNew = this.#subscriptions.get(filter) === undefined;
      const { retainHandling } = options;
      const wantsRetained = shared === 'not-shared' && (retainHandling === 0 || (retainHandling === 1 && isNew));
      const sent = wantsRetained ? this.deliveries.retainedOrder.expect(filter) : undefined;
      const refused = await this.#subscribe(subscription, shared);
      if (refused !== undefined) sent?.(0);
      if (refused !== undefined && passesByItself(refused)) return refused;
      if (refused?.reason === Reason.quotaExceeded) this.#deps.subscriptionRefused(refused);
      reasons.push(refused?.reason ?? options.qos);
      if (refused === undefined && sent !== undefined) wanted.push({ subscription, sent });
    }
    this.#deps.writer.suback(id, reasons);
    for (const { subscription, sent } of wanted) {
      const { filter, options } = subscription;
      if (isSystemTopic(filter)) {
        this.#deps.systemTopics.tellAll(filter, this.deliveries.tell);
        sent(0);
      } else {
        const notFrom = options.noLocal ? this.#options.clientId : undefined;
        void this.#deps.retained.send({ filter, queue: this.#queue.name!, notFrom }).then(sent);
      }
    }
    return undefined;
  }

  async unsubscribe({ id, filters }: Unsubscribe): Promise<MqttError | undefined> {
    const reasons: number[] = [];
    for (const filter of filters) {
      if (this.#deps.isOver()) return undefined;
      const subscription = this.#subscriptions.get(filter);
      if (subscription === undefined) {
        reasons.push(Reason.noSubscriptionExisted);
        continue;
      }
      // Further messages are not sent, even before the other nodes know it.
      this.#subscriptions.delete(filter);
      this.#changed();
      const error = await this.#queue.unsubscribe(subscription);
      if (error === undefined) await this.#shared.leave(filter);
      else {
        this.#subscriptions.set(subscription);
        this.#changed();
      }
      const refused = error && fromBrokerError(error);
      if (refused !== undefined && passesByItself(refused)) return refused;
      reasons.push(refused?.reason ?? Reason.success);
    }
    this.#deps.writer.unsuback(id, reasons);
    return undefined;
  }

  /** Messages of filters that the user may no longer read are not sent, until the permission is back. */
  recheckSubscriptions(): void {
    for (const subscription of this.#subscriptions.all()) this.#recheck(subscription);
    this.#targets.forget();
  }

  #recheck(subscription: Subscription): void {
    const { filter } = subscription;
    const { refused } = this.#subscriptions;
    const shared = sharedFilter(filter);
    const isShared = typeof shared === 'object';
    if (!this.#deps.mayRead(toBindingKey(isShared ? shared.filter : filter))) {
      refused.add(filter);
      if (isShared) void this.#shared.leave(filter);
    } else if (refused.delete(filter) && isShared) void this.#join(subscription, shared);
  }

  /** Resolves when the broker has decided all publishes and settlements so far, or after `SETTLED_WAIT_MS`. */
  async settled(): Promise<void> {
    const decided = Promise.all([this.#deps.session.settled(), this.publisher.allRetained()]);
    await Promise.race([decided, this.#deps.wait(SETTLED_WAIT_MS)]);
  }

  /** Sends the broker the settlements since the previous call. */
  flush(): void {
    this.deliveries.flush();
  }

  /** Takes DISCONNECT. */
  leave({ reason, properties: { sessionExpirySeconds } }: Disconnect): MqttError | undefined {
    if (this.#expirySeconds === 0 && sessionExpirySeconds !== undefined && sessionExpirySeconds > 0) {
      return mqttError(Reason.protocolError, 'DISCONNECT sets an expiry, but CONNECT has set none');
    }
    // With any other reason the will is published [MQTT-3.14.4-3].
    if (reason === Reason.success) this.#will = undefined;
    if (sessionExpirySeconds === undefined) return undefined;
    this.#expirySeconds = Math.min(sessionExpirySeconds, this.#options.limits.sessionExpirySeconds);
    return undefined;
  }

  /**
   * Ends the session of a closed connection. `successor`: the client has another connection. Resolves when the client can find the data
   * that this session leaves.
   */
  async end({ successor, mayPublish }: SessionEnd): Promise<void> {
    this.flush();
    this.publisher.close();
    this.#deps.systemTopics.delete(this.deliveries.tell);
    const { vhost, clientId, user } = this.#options;
    // An attempt to connect that was never answered does not shorten the session.
    const expirySeconds = Math.max(this.#expirySeconds, this.#hasBegun ? 0 : (this.#queue.expirySeconds ?? 0));
    const isBack = successor !== undefined;
    // The delay of a will ends with its session (3.1.3.2.2 of MQTT 5).
    const willDelaySeconds = successor === 'superseded' ? 0 : Math.min(this.#options.willDelaySeconds, expirySeconds);
    let will = isBack && willDelaySeconds > 0 ? undefined : this.#will;
    if (will !== undefined && willDelaySeconds === 0 && mayPublish) {
      this.publisher.publishWill(will);
      will = undefined;
    }
    const { name: queue, expirySeconds: queueExpirySeconds } = this.#queue;
    // A queue with the right expiry ends by itself.
    const mustEnd = queue !== undefined && queueExpirySeconds !== undefined && queueExpirySeconds !== expirySeconds;
    const isKept = mustEnd && !isBack && expirySeconds > 0;
    const session = isKept ? { queue, expirySeconds, queueExpirySeconds } : undefined;
    // The user's permissions may have changed since the login.
    if (will !== undefined && !this.publisher.mayLeave(will)) will = undefined;
    if (will !== undefined || session !== undefined) {
      const forgetWill = this.#forgetWill;
      const client = { vhost, clientId, user, isBack };
      void this.#deps.departures.leave({ ...client, will, willDelaySeconds, forgetWill, session });
    }
    if (will === undefined) this.#forgetWill();
    if (mustEnd && expirySeconds === 0) await this.#queue.delete();
    else if (queueExpirySeconds !== undefined) await this.#leaveUnfinished(successor !== 'superseded');
    this.deliveries.close();
  }

  /** Stores unfinished exchanges for the client's next connection. `isGoingOn`: the client continues its session. */
  async #leaveUnfinished(isGoingOn: boolean): Promise<void> {
    const ofGroups = isGoingOn && this.deliveries.hasOfGroups ? await this.#leaveGroups() : [];
    // The last publishes may still be refused.
    if (this.publisher.hasUnreleased) {
      await this.settled();
    }
    const { received, sent } = this.#hasBegun
      ? { received: this.publisher.unreleased(), sent: this.deliveries.unfinished() }
      : this.#queue.unfinished;
    // A note that a slow node has stored meanwhile is outdated. A second note, even an empty one, keeps the next connection from using it.
    // An empty note also keeps an earlier connection that still has the queue from deleting it.
    const needsNote = this.#hasBegun
      ? this.#queue.hasUnfinished || !this.#queue.isConsumed
      : this.#queue.unfinished !== NOTHING_UNFINISHED;
    if (received.length === 0 && sent.length === 0 && !needsNote) return;
    const left = await this.#queue.leave({ received, sent });
    if (left.ok) this.deliveries.settle(ofGroups);
  }

  async #leaveGroups(): Promise<readonly InflightMessage[]> {
    const opened = await this.#deps.openInternally();
    if (!opened.ok) return [];
    // Messages that are not stored by then return to their group: a repeated message is better than a lost one.
    void this.#deps.wait(SETTLED_WAIT_MS).then(() => opened.value.close());
    const left = await this.deliveries.leaveGroups(this.#queue.name!, message => opened.value.publish(message));
    opened.value.close();
    return left;
  }

  async #subscribe(
    subscription: Subscription,
    shared: SharedFilter | 'not-shared' | undefined,
  ): Promise<MqttError | undefined> {
    const { filter } = subscription;
    if (shared === undefined || !isTopicFilter(filter)) return mqttError(Reason.topicFilterInvalid, 'bad topic filter');
    const replaced = this.#subscriptions.get(filter);
    const { subscriptionsMax } = this.#options.limits;
    if (replaced === undefined && this.#subscriptions.size >= subscriptionsMax) {
      return mqttError(Reason.quotaExceeded, `a session has at most ${subscriptionsMax} subscriptions`);
    }
    // The subscription must be known before the answer, because messages can arrive with it.
    this.#subscriptions.set(subscription);
    this.#changed();
    // The binding of a shared filter has no effect except that the next connection finds it.
    const error =
      (await this.#queue.subscribe(subscription, replaced)) ??
      (shared === 'not-shared' ? undefined : await this.#join(subscription, shared));
    if (error === undefined) return undefined;
    if (replaced === undefined) this.#subscriptions.delete(filter);
    else {
      this.#subscriptions.set(replaced);
      this.#recheck(replaced);
    }
    this.#changed();
    return fromBrokerError(error);
  }

  #join(subscription: Subscription, shared: SharedFilter): Promise<BrokerError | undefined> {
    const begin = (consumer: ConsumerHandle): void => this.#targets.share(consumer, subscription, shared.filter);
    return this.#shared.join(subscription, shared, begin);
  }

  #changed(): void {
    this.#targets.forget();
    this.#followSystemTopics();
    this.publisher.isNamed = this.#subscriptions.hasNoLocal;
  }

  #followSystemTopics(): void {
    const { systemTopics, isOver } = this.#deps;
    const isAsked = !isOver() && this.#subscriptions.hasSystemTopics;
    if (isAsked) systemTopics.add(this.deliveries.tell);
    else systemTopics.delete(this.deliveries.tell);
  }
}
