import type {
  Broker,
  BrokerConnection,
  BrokerSession,
  ConnectionListener,
  ConnectRequest,
  HoldReason,
  Publish,
  PublishResult,
  Result,
  SessionListener,
} from '../../../src/broker/port/broker.ts';
import type { BrokerError } from '../../../src/broker/port/broker-error.ts';
import { type GivenCredentials, type Identity, NO_IDENTITY } from '../../../src/broker/port/identity.ts';
import type { MemoryQueue } from './memory-queue.ts';
import { bad, good, MemorySession, noExchange, VHOST } from './memory-session.ts';

const AHEAD_MESSAGES_MAX = 2000;

interface MemoryExchange {
  readonly type: string;
  readonly bindings: { readonly queue: string; readonly routingKey: string }[];
}

/**
 * The broker's port in one process and in memory, for tests of protocol adapters: default, direct and fanout exchanges,
 * queues in arrays. Control operations answer in order when `answer` lets them (at once, unless `delayAnswers`).
 */
export class MemoryBroker implements Broker {
  readonly serverInfo = {
    clusterName: 'test',
    uniqueName: 'test',
    clusterId: undefined,
    nodeName: 'test-0',
    version: '0.1.0',
  };
  /** The only user. */
  guest: Identity = { ...NO_IDENTITY, name: 'guest' };
  readonly queues = new Map<string, MemoryQueue>();
  readonly exchanges = new Map<string, MemoryExchange>([
    ['amq.direct', { type: 'direct', bindings: [] }],
    ['amq.fanout', { type: 'fanout', bindings: [] }],
  ]);
  readonly connections = new Set<MemoryConnection>();
  /**
   * Names of queues from which nothing is returned or discarded, and whose deliveries have offsets; otherwise they are
   * as others.
   */
  readonly streams = new Set<string>();
  /** Calls that tests look at: settlements as `settle 1 1-3`. */
  readonly calls: string[] = [];
  /** What `publish` answers instead of routing, when set. */
  publishAnswer: PublishResult | undefined;
  /** The outcome of results and progress. */
  noteEnd: 'taken' | 'refused' = 'taken';
  /** The reason why queues cannot be read, if set. */
  refusal: BrokerError | undefined;
  /** Sees every message. */
  published: (publish: Publish) => void = () => {};
  held: HoldReason | undefined;
  #delayed: (() => void)[] | undefined;
  #generated = 0;

  async authenticate(credentials: GivenCredentials): Promise<Result<Identity>> {
    if (!credentials.ok) return bad({ code: 'login-refused', text: credentials.error });
    const { user, proof } = credentials.value;
    if (user === 'guest' && proof === 'guest') return good(this.guest);
    return bad({ code: 'login-refused', text: `user '${user}' refused` });
  }

  connect(request: ConnectRequest, listener: ConnectionListener): Promise<Result<BrokerConnection>> {
    if (request.vhost === 'forbidden') {
      const text = `access to vhost 'forbidden' refused for user '${request.identity.name}'`;
      return this.answer<Result<BrokerConnection>>(() => bad({ code: 'access-refused', text }));
    }
    return this.answer<Result<BrokerConnection>>(() => {
      if (request.vhost !== VHOST) return bad({ code: 'no-vhost', vhost: request.vhost });
      const connection = new MemoryConnection(this, listener);
      this.connections.add(connection);
      return good(connection);
    });
  }

  /** Control operations wait until `releaseAnswers`. */
  delayAnswers(): void {
    this.#delayed ??= [];
  }

  releaseAnswers(): void {
    const delayed = this.#delayed ?? [];
    this.#delayed = undefined;
    for (const run of delayed) run();
  }

  hold(reason: HoldReason): void {
    this.held = reason;
    for (const connection of this.connections) connection.listener.held(reason);
  }

  resume(): void {
    this.held = undefined;
    for (const connection of this.connections) connection.listener.resumed();
  }

  answer<Value>(run: () => Value): Promise<Value> {
    return new Promise(resolve => {
      const act = (): void => resolve(run());
      if (this.#delayed === undefined) act();
      else this.#delayed.push(act);
    });
  }

  generateQueueName(): string {
    return `amq.gen-${String(++this.#generated).padStart(22, '0')}`;
  }

  route(exchange: string, routingKey: string): MemoryQueue[] | BrokerError {
    if (exchange === '') {
      const queue = this.queues.get(routingKey);
      return queue === undefined ? [] : [queue];
    }
    const found = this.exchanges.get(exchange);
    if (found === undefined) return noExchange(exchange);
    const names = found.bindings.filter(binding => found.type === 'fanout' || binding.routingKey === routingKey);
    return [...new Set(names.map(({ queue }) => queue))].flatMap(name => this.queues.get(name) ?? []);
  }

  deleteQueue(name: string): number {
    const queue = this.queues.get(name)!;
    this.queues.delete(name);
    for (const exchange of this.exchanges.values()) {
      for (let i = exchange.bindings.length - 1; i >= 0; i--) {
        if (exchange.bindings[i]!.queue === name) exchange.bindings.splice(i, 1);
      }
    }
    for (const consumer of queue.consumers) consumer.session.consumerGone(consumer);
    return queue.ready.length;
  }

  checkout(): void {
    for (const queue of this.queues.values()) queue.checkout();
  }
}

export class MemoryConnection implements BrokerConnection {
  readonly memory: MemoryBroker;
  readonly listener: ConnectionListener;
  readonly sessions = new Set<MemorySession>();
  readonly user = 'guest';
  readonly mayImpersonate = false;
  deliveredCount = 0;
  #flushedCount = 0;

  constructor(broker: MemoryBroker, listener: ConnectionListener) {
    this.memory = broker;
    this.listener = listener;
  }

  get hold(): HoldReason | undefined {
    return this.memory.held;
  }
  get mayPublish(): boolean {
    return this.memory.held === undefined;
  }

  get mayFinish(): boolean {
    return this.memory.held?.kind !== 'no-routing-lease';
  }
  get isConsuming(): boolean {
    return this.deliveredCount > 0;
  }

  get isAheadOfSocket(): boolean {
    return this.deliveredCount - this.#flushedCount >= AHEAD_MESSAGES_MAX;
  }

  mayOpenSession(): undefined {}
  recheckRights(): undefined {}
  mayReadFrom(): boolean {
    return true;
  }

  openSession(listener: SessionListener): BrokerSession {
    const session = new MemorySession(this, listener);
    this.sessions.add(session);
    return session;
  }

  deliveredMark(): number {
    return this.deliveredCount;
  }

  flushed(mark: number): void {
    this.#flushedCount = mark;
    this.memory.checkout();
  }

  close(): Promise<void> {
    return this.memory.answer(() => {
      if (!this.memory.connections.delete(this)) return;
      for (const session of this.sessions) session.closeNow();
      for (const [name, queue] of this.memory.queues) if (queue.owner === this) this.memory.deleteQueue(name);
    });
  }
}
