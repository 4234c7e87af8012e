import { textOf } from '../../message/field-table.ts';
import { replyToOf } from '../../message/properties.ts';
import { exchangeType } from '../exchange-types/exchange-type.ts';
import { isClaimName } from '../internal/claim-names.ts';
import type {
  BindingRequest,
  ExchangeBindingRequest,
  ExchangeDeclareRequest,
  Publish,
  QueueDeclareRequest,
} from '../port/broker.ts';
import type { BrokerError } from '../port/broker-error.ts';
import type { Identity, Operation, Permission } from '../port/identity.ts';
import {
  DEFAULT_EXCHANGE,
  DEFAULT_EXCHANGE_ALIAS,
  described,
  RESERVED_PREFIX,
  withoutLineBreaks,
} from '../port/names.ts';
import { queueNameOfHistory } from '../topology/history-queues.ts';
import type { BindRequest, TopologyView } from '../topology/topology.ts';
import { type JobAccessGateway, JobQueueAccess } from './job-queue-access.ts';

/** Represents all names that the broker will generate. */
const GENERATED_SAMPLE = 'amq.gen-AAAAAAAAAAAAAAAAAAAAAA';
const ALTERNATE_EXCHANGE = 'alternate-exchange';
const DEAD_LETTER_EXCHANGE = 'x-dead-letter-exchange';
const DEAD_LETTER_KEY = 'x-dead-letter-routing-key';
/** The maximum number of cached decisions for each permission of a connection. Beyond it, the cache is emptied. */
const REMEMBERED_MAX = 1_000;

export interface SessionScope {
  readonly identity: Identity;
  readonly vhost: string;
  /** Only for protocols with client ids. */
  readonly clientId?: string | undefined;
}

/** A permission with a cache of its decisions. */
class CachedDecisions {
  readonly #permission: Permission;
  readonly #decisions: Readonly<Record<Operation, Map<string, boolean>>> = {
    configure: new Map(),
    write: new Map(),
    read: new Map(),
  };

  constructor(permission: Permission) {
    this.#permission = permission;
  }

  allows(operation: Operation, name: string): boolean {
    const decisions = this.#decisions[operation];
    let isAllowed = decisions.get(name);
    if (isAllowed === undefined) {
      if (decisions.size >= REMEMBERED_MAX) decisions.clear();
      isAllowed = this.#permission.allows(operation, name);
      decisions.set(name, isAllowed);
    }
    return isAllowed;
  }
}

/**
 * The permissions of a connection's user, which are checked before each operation. Decisions are cached until permissions change. Requests
 * that RabbitMQ refuses before it checks permissions pass here, and the topology refuses them.
 */
export class SessionAccess {
  readonly jobQueues: JobQueueAccess;
  readonly #scope: SessionScope;
  readonly #identity: Identity;
  readonly #topology: TopologyView;
  readonly #settings: JobAccessGateway['settings'];
  readonly #refused: (reason: string) => void;
  #version = -1;
  #permission: Permission | undefined;
  #decisions: CachedDecisions | undefined;
  /** Topic permissions by exchange; `undefined` for an exchange without one. */
  readonly #topics = new Map<string, CachedDecisions | undefined>();
  /** The exchange of the last publish, if its permission does not depend on the routing key. */
  #lastExchange: string | undefined;
  /** The value of `nextExchange` at that time. A later exchange of the same name may be a topic exchange. */
  #declared = 0;

  /** `refused` is called with the reason of each refusal. */
  constructor(scope: SessionScope, gateway: JobAccessGateway, refused: (reason: string) => void = () => {}) {
    this.#refused = refused;
    this.#scope = scope;
    this.#identity = scope.identity;
    this.#topology = gateway.topology;
    this.#settings = gateway.settings;
    const { identity, vhost } = scope;
    const allows = (operation: Operation, name: string): boolean => this.#allows(operation, name);
    const refusal = (name: string): BrokerError =>
      this.#refusal(described('queue', vhost, name), ': a job queue needs the write permission for its name');
    this.jobQueues = new JobQueueAccess({ identity, vhost, allows, refusal }, gateway);
  }

  /** Checks all that a message names: its exchange, its keys and its reply address. Called for each message. */
  message(
    message: Pick<Publish, 'exchange' | 'routingKey' | 'moreRoutingKeys' | 'isToStream' | 'properties'>,
  ): BrokerError | undefined {
    const { exchange, routingKey, moreRoutingKeys, isToStream, properties } = message;
    const refused = isToStream ? this.queue('write', routingKey) : this.publish(exchange, routingKey, moreRoutingKeys);
    const replyTo = replyToOf(properties);
    return refused ?? (replyTo === undefined ? undefined : this.jobQueues.replyAddress(replyTo));
  }

  publish(exchange: string, routingKey: string, moreRoutingKeys?: readonly string[]): BrokerError | undefined {
    let refused = this.#publishTo(exchange, routingKey, moreRoutingKeys);
    if (exchange !== DEFAULT_EXCHANGE) return refused;
    refused ??= this.jobQueues.key(routingKey);
    if (moreRoutingKeys !== undefined) for (const key of moreRoutingKeys) refused ??= this.jobQueues.key(key);
    return refused;
  }

  /** Checks the target of a move, a redrive or a replay. */
  store(queue: string): BrokerError | undefined {
    return this.exchange('write', DEFAULT_EXCHANGE) ?? this.jobQueues.target(queue);
  }

  /** Checks a publish, with only three comparisons while a session publishes to one exchange. */
  #publishTo(exchange: string, routingKey: string, moreRoutingKeys?: readonly string[]): BrokerError | undefined {
    const { nextExchange } = this.#topology.counters;
    const isSame = exchange === this.#lastExchange && nextExchange === this.#declared;
    if (isSame && this.#version === this.#identity.version) return undefined;
    this.#lastExchange = undefined;
    const refused = this.exchange('write', exchange);
    if (refused !== undefined) return refused;
    const topic = this.#topic(exchange);
    if (topic !== undefined && this.#isTopic(exchange)) {
      let refusal = this.#checkTopic(topic, 'write', exchange, routingKey);
      for (const key of moreRoutingKeys ?? []) refusal ??= this.#checkTopic(topic, 'write', exchange, key);
      return refusal;
    }
    this.#lastExchange = exchange;
    this.#declared = nextExchange;
    return undefined;
  }

  declareExchange(request: ExchangeDeclareRequest): BrokerError | undefined {
    const name = withoutLineBreaks(request.name);
    if (request.passive || name === DEFAULT_EXCHANGE || exchangeType(request.type) === undefined) return undefined;
    const refused = this.exchange('configure', name);
    if (refused !== undefined || this.#topology.exchange(this.#scope.vhost, name) !== undefined) return refused;
    const alternate = textOf(request.arguments.get(ALTERNATE_EXCHANGE));
    if (alternate !== undefined)
      return (
        this.exchange('read', name) ?? this.exchange('write', alternate) ?? this.jobQueues.boundExchange(alternate)
      );
    return this.jobQueues.boundExchange(this.#settings.policies.alternateExchange({ vhost: this.#scope.vhost, name }));
  }

  deleteExchange(exchange: string): BrokerError | undefined {
    const name = withoutLineBreaks(exchange);
    if (name === DEFAULT_EXCHANGE || name.startsWith(RESERVED_PREFIX)) return undefined;
    return this.exchange('configure', name);
  }

  declareQueue(request: QueueDeclareRequest): BrokerError | undefined {
    if (request.passive) return undefined;
    const name = request.name === '' ? GENERATED_SAMPLE : withoutLineBreaks(request.name);
    if (request.name !== '' && name.startsWith(RESERVED_PREFIX)) return undefined;
    if (request.exclusive && isClaimName(name)) return this.#refusal(described('queue', this.#scope.vhost, name));
    const refused = this.queue('configure', name);
    if (refused !== undefined || this.#topology.queue(this.#scope.vhost, name) !== undefined) return refused;
    const named = textOf(request.arguments.get(DEAD_LETTER_EXCHANGE));
    if (named !== undefined) {
      const forbidden = this.queue('read', name) ?? this.exchange('write', named);
      if (forbidden !== undefined) return forbidden;
    } else if (request.name === '' || this.jobQueues.has(name)) {
      // No message can wait for a generated name, and one for a job queue was checked with its routing key.
      return undefined;
    }
    // A policy may set the exchange or the routing key.
    const effective = this.#settings.policies.argumentsOf({ ...request, vhost: this.#scope.vhost, name });
    const deadLetter = textOf(effective.get(DEAD_LETTER_EXCHANGE));
    if (deadLetter === undefined) return undefined;
    // Without a key, the messages that wait for this queue already have its name as their key.
    const routingKey = textOf(effective.get(DEAD_LETTER_KEY)) ?? (deadLetter === DEFAULT_EXCHANGE ? undefined : name);
    return this.jobQueues.deadLetterRoute({ exchange: deadLetter, routingKey });
  }

  /** Deleting needs configure; consuming, getting and purging need read. The history of a queue has the permissions of the queue. */
  queue(operation: Operation, queue: string): BrokerError | undefined {
    const name = withoutLineBreaks(queue);
    return this.#check(operation, 'queue', queueNameOfHistory(name) ?? name);
  }

  exchange(operation: Operation, name: string): BrokerError | undefined {
    return this.#check(operation, 'exchange', name === DEFAULT_EXCHANGE ? DEFAULT_EXCHANGE_ALIAS : name);
  }

  bindQueue(request: BindingRequest): BrokerError | undefined {
    return (
      this.unbindQueue(request) ?? this.#newBinding(request.exchange, { kind: 'queue', name: request.queue }, request)
    );
  }

  unbindQueue({ queue, exchange, routingKey }: BindingRequest): BrokerError | undefined {
    return this.queue('write', queue) ?? this.bindingSource(exchange, routingKey);
  }

  bindExchange(request: ExchangeBindingRequest): BrokerError | undefined {
    return (
      this.unbindExchange(request) ??
      this.#newBinding(request.source, { kind: 'exchange', name: request.destination }, request)
    );
  }

  unbindExchange({ destination, source, routingKey }: ExchangeBindingRequest): BrokerError | undefined {
    const name = withoutLineBreaks(destination);
    const refused = this.exchange('write', name);
    if (refused !== undefined || name === DEFAULT_EXCHANGE) return refused;
    return this.bindingSource(source, routingKey);
  }

  bindingSource(exchange: string, routingKey: string): BrokerError | undefined {
    const name = withoutLineBreaks(exchange);
    if (name === DEFAULT_EXCHANGE) return undefined;
    const refused = this.exchange('read', name);
    if (refused !== undefined) return refused;
    const topic = this.#topic(name);
    if (topic === undefined || !this.#isTopic(name)) return undefined;
    return this.#checkTopic(topic, 'read', name, routingKey);
  }

  #newBinding(
    source: string,
    destination: BindRequest['destination'],
    by: Pick<BindRequest, 'routingKey' | 'arguments'>,
  ): BrokerError | undefined {
    const name = withoutLineBreaks(destination.name);
    if (this.#topology.isBound({ ...by, vhost: this.#scope.vhost, source, destination })) return undefined;
    return destination.kind === 'queue' ? this.jobQueues.boundQueue(name) : this.jobQueues.boundExchange(name);
  }

  #isTopic(exchange: string): boolean {
    return this.#topology.exchange(this.#scope.vhost, exchange)?.record.type === 'topic';
  }

  #check(operation: Operation, kind: 'exchange' | 'queue', name: string): BrokerError | undefined {
    return this.#allows(operation, name) ? undefined : this.#refusal(described(kind, this.#scope.vhost, name));
  }

  #allows(operation: Operation, name: string): boolean {
    this.#refresh();
    return this.#decisions?.allows(operation, name) === true;
  }

  #checkTopic(
    topic: CachedDecisions,
    operation: 'write' | 'read',
    exchange: string,
    routingKey: string,
  ): BrokerError | undefined {
    if (topic.allows(operation, routingKey)) return undefined;
    return this.#refusal(`topic '${routingKey}' in ${described('exchange', this.#scope.vhost, exchange)}`);
  }

  #refusal(what: string, advice = ''): BrokerError {
    const text = `access to ${what} refused for user '${this.#identity.name}'${advice}`;
    this.#refused(text);
    return { code: 'access-refused', text };
  }

  #topic(exchange: string): CachedDecisions | undefined {
    if (this.#topics.has(exchange)) return this.#topics.get(exchange);
    if (this.#topics.size >= REMEMBERED_MAX) this.#topics.clear();
    const { vhost, clientId } = this.#scope;
    const permission = this.#identity.topicPermission({ vhost, exchange, clientId });
    const topic = permission && new CachedDecisions(permission);
    this.#topics.set(exchange, topic);
    return topic;
  }

  #refresh(): void {
    const { version } = this.#identity;
    if (this.#version === version) return;
    this.#version = version;
    this.#lastExchange = undefined;
    this.#topics.clear();
    const permission = this.#identity.permission(this.#scope.vhost);
    if (permission === this.#permission) return;
    this.#permission = permission;
    this.#decisions = permission && new CachedDecisions(permission);
  }
}
