/**
 * The write permission for `amq.default` covers every queue of a virtual host, but a message in a job queue makes its workers run code. So
 * to reach a job queue through the default exchange, a user also needs the write permission for the queue's name. It is checked when the user:
 *
 * - names the job queue in a routing key or a reply address;
 * - sets a dead-letter target that leads to the job queue;
 * - adds a binding, an alternate exchange, a queue or an exchange that leads to such a target, also through a policy, because the user's
 *   earlier messages could take the new route when they expire;
 * - publishes to a queue whose dead letters reach the job queue, directly or through other exchanges. The publisher is no longer known when
 *   a message expires, so the check is made at the publish. This also covers targets that were set before the queue became a job queue.
 *
 * Before the cluster has version 78, nothing is refused, and the user is noted for `warren status` instead.
 */
import { attempt } from '../../lib/attempt.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { textsOf } from '../../message/field-table.ts';
import type { BrokerError } from '../port/broker-error.ts';
import type { Identity, Operation } from '../port/identity.ts';
import { DEFAULT_EXCHANGE } from '../port/names.ts';
import type { Routable } from '../port/routable.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { Route, Router } from '../routing/router.ts';
import { isDelayQueue } from '../topology/delay-queues.ts';
import {
  allJobQueues,
  type DeadLetterRoute,
  jobQueueOf,
  jobQueuesAt,
  jobQueuesBehind,
  type RoutesGateway,
  type Sender,
  type WritableJobQueues,
} from './job-queue-routes.ts';
import type { UnpermittedPublishers } from './unpermitted-publishers.ts';

export interface JobAccessGateway extends RoutesGateway {
  readonly router: Router;
  readonly version: number;
  readonly unpermittedPublishers: UnpermittedPublishers;
}

export interface JobAccessUser {
  readonly identity: Identity;
  readonly vhost: string;
  allows(operation: Operation, queue: string): boolean;
  /** Returns the error for a job queue that the user may not write. */
  refusal(jobQueue: string): BrokerError;
}

export type AddressedMessage = Routable & { readonly exchange: string };

/** The maximum number of remembered routing keys. Beyond it, all are forgotten. */
const KEYS_MAX = 1_000;
/** What STOMP, AMQP 1.0 and Spring put before the name of a queue in a reply address. */
const QUEUE_PATH = /^\/(?:(?:amq\/queue|queues?|reply-queue)\/)?/;

/** What is known about the dead letters of queues that the user reaches by one route: by name, or by a binding. */
class KnownQueues {
  readonly isLed: boolean;
  /** Whether the dead letters of a queue reach no forbidden job queue, whatever the message is. */
  readonly open = new WeakMap<QueueRecord, boolean>();
  /** For other queues, the routing keys with which they reach none, each after the id of its queue. */
  readonly openKeys = new Set<string>();
  /** A route that has only open queues. */
  lastRoute: Route | undefined;

  constructor(isLed: boolean) {
    this.isLed = isLed;
  }
}

export class JobQueueAccess {
  readonly #user: JobAccessUser;
  readonly #sender: Sender;
  readonly #gateway: JobAccessGateway;
  /** Routing keys that name no job queue, or one that the user may write. */
  readonly #openKeys = new Set<string>();
  #lastKey: string | undefined;
  #known: Readonly<Record<'named' | 'bound', KnownQueues>> | undefined;
  /** Whether the user may write all job queues, so that no route needs to be followed. */
  #writesAll: boolean | undefined;
  /** The versions of permissions, parameters and topology for which these results hold. The counters are replaced with each declaration. */
  #permissions = -1;
  #parameters = -1;
  #counters: object | undefined;

  constructor(user: JobAccessUser, gateway: JobAccessGateway) {
    this.#user = user;
    this.#sender = { vhost: user.vhost, mayConfigure: queue => user.allows('configure', queue) };
    this.#gateway = gateway;
  }

  /** Whether this is the name of a job queue, or of its `NAME.failed`. */
  has(queue: string): boolean {
    return jobQueueOf(this.#gateway, this.#user.vhost, queue) !== undefined;
  }

  /** Checks a routing key for the default exchange. Called for each message; the same key again costs four comparisons. */
  key(key: string): BrokerError | undefined {
    this.#refresh();
    if (key === this.#lastKey) return undefined;
    if (!this.#openKeys.has(key)) {
      const jobQueue = jobQueueOf(this.#gateway, this.#user.vhost, key);
      if (jobQueue !== undefined && !this.#mayWrite(jobQueue)) return this.#refuse(jobQueue);
      if (this.#openKeys.size >= KEYS_MAX) this.#openKeys.clear();
      this.#openKeys.add(key);
    }
    this.#lastKey = key;
    return undefined;
  }

  /** A consumer sends its reply to this address with its own permissions, so the publisher must have them, too. */
  replyAddress(address: string): BrokerError | undefined {
    if (!address.startsWith('/')) return this.key(address);
    const name = address.replace(QUEUE_PATH, '');
    return this.key(address) ?? this.key(name) ?? this.key(attempt(() => decodeURIComponent(name)) ?? name);
  }

  /** Checks where the queues of a route send their dead letters. Called for each message; the same route again costs six comparisons. */
  route(route: Route, message: AddressedMessage): BrokerError | undefined {
    this.#refresh();
    this.#known ??= { named: new KnownQueues(false), bound: new KnownQueues(true) };
    const known = message.exchange === DEFAULT_EXCHANGE ? this.#known.named : this.#known.bound;
    if (route === known.lastRoute) return undefined;
    const last = route.at(-1);
    const isDelayed = last !== undefined && isDelayQueue(last.id);
    const queues = isDelayed ? this.#gateway.router.routeAtOnce(this.#user.vhost, message.exchange, message) : route;
    let isOpen = !isDelayed;
    for (const queue of queues) {
      if (this.#isOpen(queue, known)) continue;
      isOpen = false;
      const refused = this.#checkDeadLetters(queue, message, known);
      if (refused !== undefined) return refused;
    }
    if (isOpen) known.lastRoute = route;
    return undefined;
  }

  /** Like `route`, for a message that is routed later. */
  laterRoute(message: AddressedMessage): BrokerError | undefined {
    return this.route(this.#gateway.router.routeAtOnce(this.#user.vhost, message.exchange, message), message);
  }

  /** Checks a queue into which the user moves or copies stored messages, whose routing keys can be any. */
  target(queue: string): BrokerError | undefined {
    return this.#check(jobQueuesAt(this.#gateway, this.#sender, { queue }));
  }

  /** Checks a dead-letter target that the user sets. */
  deadLetterRoute(route: DeadLetterRoute | undefined): BrokerError | undefined {
    return this.#check(jobQueuesBehind(this.#gateway, this.#sender, route));
  }

  /** Checks a queue that the user binds. A job queue itself needs its write permission for that anyway. */
  boundQueue(queue: string): BrokerError | undefined {
    return this.has(queue) ? undefined : this.target(queue);
  }

  /** Checks an exchange that the user binds, or makes an alternate. */
  boundExchange(exchange: string | undefined): BrokerError | undefined {
    return exchange === undefined || exchange === DEFAULT_EXCHANGE ? undefined : this.deadLetterRoute({ exchange });
  }

  /** For a redrive, whose messages name their own targets. Undefined while nothing is refused. */
  writable(): WritableJobQueues | undefined {
    if (!this.#isEnforced) return undefined;
    const all = allJobQueues(this.#gateway, this.#user.vhost);
    const only = all.filter(name => this.#mayWrite(name));
    return 2 * only.length < all.length ? { only } : { except: all.filter(name => !this.#mayWrite(name)) };
  }

  #isOpen(queue: QueueRecord, { open, isLed }: KnownQueues): boolean {
    if (this.#gateway.settings.of(queue).deadLetter === undefined) return true;
    this.#writesAll ??= allJobQueues(this.#gateway, queue.vhost).every(name => this.#mayWrite(name));
    if (this.#writesAll) return true;
    let isOpen = open.get(queue);
    if (isOpen === undefined) {
      // The job queue itself is checked with the routing key.
      isOpen =
        jobQueueOf(this.#gateway, queue.vhost, queue.name) !== undefined ||
        jobQueuesAt(this.#gateway, this.#sender, { queue: queue.name, isLed }).every(name => this.#mayWrite(name));
      open.set(queue, isOpen);
    }
    return isOpen;
  }

  #checkDeadLetters(queue: QueueRecord, message: AddressedMessage, known: KnownQueues): BrokerError | undefined {
    // A dead letter follows the header CC even if the protocol of its publisher does not.
    const keys = [message.routingKey, ...message.moreRoutingKeys, ...textsOf(message.headers()?.get('CC'))];
    const id = keys.length === 1 ? `${queue.id} ${message.routingKey}` : undefined;
    if (id !== undefined && known.openKeys.has(id)) return undefined;
    const reached = jobQueuesAt(this.#gateway, this.#sender, { queue: queue.name, keys, isLed: known.isLed });
    if (!reached.every(name => this.#mayWrite(name))) return this.#check(reached);
    if (known.openKeys.size >= KEYS_MAX) known.openKeys.clear();
    if (id !== undefined) known.openKeys.add(id);
    return undefined;
  }

  #check(jobQueues: readonly string[]): BrokerError | undefined {
    const forbidden = jobQueues.find(name => !this.#mayWrite(name));
    return forbidden === undefined ? undefined : this.#refuse(forbidden);
  }

  #mayWrite(jobQueue: string): boolean {
    return this.#user.allows('write', jobQueue);
  }

  get #isEnforced(): boolean {
    return this.#gateway.version >= VERSIONS.v2_0_0;
  }

  #refuse(jobQueue: string): BrokerError | undefined {
    if (this.#isEnforced) return this.#user.refusal(jobQueue);
    this.#gateway.unpermittedPublishers.note(this.#user.identity, this.#user.vhost, jobQueue);
    return undefined;
  }

  #refresh(): void {
    const permissions = this.#user.identity.version;
    const parameters = this.#gateway.parameters.version;
    const { counters } = this.#gateway.topology;
    const hasSameRules = permissions === this.#permissions && parameters === this.#parameters;
    if (hasSameRules && counters === this.#counters) return;
    this.#counters = counters;
    this.#known = undefined;
    if (hasSameRules) return;
    this.#permissions = permissions;
    this.#parameters = parameters;
    this.#writesAll = undefined;
    this.#openKeys.clear();
    this.#lastKey = undefined;
  }
}
