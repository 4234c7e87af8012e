import { assert } from '../../lib/assert.ts';
import type { QueueId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import { NEWEST_VERSION } from '../../lib/versions.ts';
import { isKnownExchange } from '../exchange-types/exchange-type.ts';
import { isClaim } from '../internal/claim-names.ts';
import type { Result } from '../port/broker.ts';
import { checkNameLength, checkNotReserved, DEFAULT_EXCHANGE, withoutLineBreaks } from '../port/names.ts';
import type {
  BindingRecord,
  ConnectionOwner,
  ExchangeRecord,
  NodeStart,
  QueueRecord,
  TopologyCounters,
} from '../records/topology-records.ts';
import { DEFAULT_EXCHANGE_REFUSAL, findBindingEnds, findExchange } from './binding-ends.ts';
import {
  type BindRequest,
  checkAccess,
  checkExchangeEquivalent,
  checkQueueEquivalent,
  type ExchangeDeclaration,
  type QueueDeclaration,
} from './declarations.ts';
import type { Exchange } from './exchange.ts';
import type { ExchangeDirectory } from './exchange-directory.ts';
import type { QueueDirectory } from './queue-directory.ts';
import type { TopologyBindings } from './topology-bindings.ts';

interface TopologyState {
  readonly exchanges: ExchangeDirectory;
  readonly queues: QueueDirectory;
  readonly bindings: TopologyBindings;
  counters: TopologyCounters;
}

/** Answers questions about virtual hosts, exchanges, queues and bindings, and checks declarations. Changes nothing: see `Topology`. */
export class TopologyView {
  protected readonly state: TopologyState;

  constructor(state: TopologyState) {
    this.state = state;
  }

  get counters(): TopologyCounters {
    return this.state.counters;
  }

  /** In ascending order of names. */
  vhosts(): string[] {
    return [...this.state.exchanges.vhosts()].sort();
  }

  hasVhost(vhost: string): boolean {
    return this.state.exchanges.hasVhost(vhost);
  }

  exchange(vhost: string, name: string): Exchange | undefined {
    return this.state.exchanges.named(vhost, name);
  }

  exchangeById(id: number): ExchangeRecord | undefined {
    return this.state.exchanges.get(id)?.record;
  }

  /** The exchange with the id from an existing binding. */
  linkedExchange(id: number): Exchange {
    const exchange = this.state.exchanges.get(id);
    assert(exchange !== undefined, () => `no exchange ${id}`);
    return exchange;
  }

  /** The exchanges of one virtual host, or of all, in the order of their declaration. */
  exchanges(vhost?: string): ExchangeRecord[] {
    const { exchanges } = this.state;
    return Array.from(vhost === undefined ? exchanges.list() : exchanges.inVhost(vhost), ({ record }) => record);
  }

  queue(vhost: string, name: string): QueueRecord | undefined {
    return this.state.queues.named(vhost, name)?.record;
  }

  /** The record of a queue, or of a partition of a queue with `x-parts`. */
  queueById(id: QueueId): QueueRecord | undefined {
    return this.state.queues.record(id);
  }

  /** The latest record of the queue, which may have moved to another shard. */
  current(queue: QueueRecord): QueueRecord {
    return this.queueById(queue.id) ?? queue;
  }

  /** The route to this queue alone. It is the same array as long as the record is. */
  routeTo(id: QueueId): readonly QueueRecord[] {
    return this.state.queues.get(id)!.route;
  }

  /** Whether the queue with this id was deleted. A queue that this node does not know yet was not. */
  isRemoved(id: QueueId): boolean {
    return id < this.state.counters.nextQueue && this.state.queues.record(id) === undefined;
  }

  /** The route of the default exchange for a routing key. It is the same array as long as the record of the queue is. */
  defaultRoute(vhost: string, routingKey: string): readonly QueueRecord[] | undefined {
    return this.state.queues.named(vhost, routingKey)?.route;
  }

  queueCountIn(vhost: string): number {
    return this.state.queues.countIn(vhost);
  }

  /** The number of queues that do not count against `max-queues`. */
  exemptQueueCountIn(vhost: string): number {
    return this.state.queues.exemptIn(vhost);
  }

  /** The number of queues in lists, which lack the claims of nodes. */
  shownQueueCount(vhost?: string): number {
    const vhosts = vhost === undefined ? [...this.state.exchanges.vhosts()] : [vhost];
    return vhosts.reduce((sum, one) => sum + this.state.queues.shownIn(one), 0);
  }

  shownQueues(vhost?: string): QueueRecord[] {
    return this.queues(vhost).filter(record => !isClaim(record));
  }

  /** The queues of one virtual host, or of all, in the order of their declaration. */
  queues(vhost?: string): QueueRecord[] {
    return this.state.queues.list(vhost);
  }

  /** All queues in the order of their declaration. The topology may change between two steps, so a caller may take many turns. */
  eachQueue(): Iterable<QueueRecord> {
    return this.state.queues.each();
  }

  queuesNamed(vhost: string, prefix: string): string[] {
    return this.state.queues.withPrefix(vhost, prefix);
  }

  /** Queues whose number of partitions is changing (R34). */
  changingQueues(): QueueRecord[] {
    return Array.from(this.state.queues.changing, id => this.queueById(id)!);
  }

  /** Exclusive and non-durable queues on one start of a node, of one connection or of all (R4). */
  queuesOf(start: Omit<ConnectionOwner, 'connection'>, connection?: number): QueueRecord[] {
    return this.state.queues.hostedBy(start, connection);
  }

  /** Node starts with exclusive or non-durable queues. */
  queueHosts(): NodeStart[] {
    return this.state.queues.hosts();
  }

  bindingById(id: number): BindingRecord | undefined {
    return this.state.bindings.get(id);
  }

  /** The bindings of a queue, without those of the default exchange, which follow from the queues. */
  bindingsOfQueue(id: QueueId): BindingRecord[] {
    return [...(this.state.queues.get(id)?.bindings ?? [])];
  }

  /** Whether exactly this binding exists. */
  isBound({ vhost, source, destination, routingKey, arguments: table }: Omit<BindRequest, 'owner'>): boolean {
    const ends = findBindingEnds(this.state.exchanges, this.state.queues, { vhost, source, destination });
    return ends.ok && ends.value.source.binding(ends.value.destination, routingKey, table) !== undefined;
  }

  /** The bindings from this exchange to others and to queues. */
  bindingsOfExchange(vhost: string, name: string): BindingRecord[] {
    return [...(this.exchange(vhost, name)?.bindings() ?? [])];
  }

  /** Performs a passive declaration. */
  checkExchange(vhost: string, name: string): Result<ExchangeRecord> {
    const exchangeName = withoutLineBreaks(name);
    if (exchangeName === DEFAULT_EXCHANGE) return failed(DEFAULT_EXCHANGE_REFUSAL);
    const found = findExchange(this.state.exchanges, vhost, exchangeName);
    return found.ok ? { ok: true, value: found.value.record } : found;
  }

  /** Performs a passive declaration. Clients' requests for a queue begin with the same check. */
  checkQueue(vhost: string, name: string, owner: ConnectionOwner): Result<QueueRecord> {
    const queueName = withoutLineBreaks(name);
    if (!this.state.exchanges.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
    const queue = this.queue(vhost, queueName);
    if (queue === undefined) return failed({ code: 'no-queue', vhost, name: queueName });
    const locked = checkAccess(queue, owner);
    return locked ? failed(locked) : { ok: true, value: queue };
  }

  /** The existing exchange if it matches the declaration, an error if the declaration is refused, and `undefined` for a new exchange. */
  declaredExchange(request: ExchangeDeclaration, version = NEWEST_VERSION): Result<ExchangeRecord> | undefined {
    const { vhost } = request;
    const name = withoutLineBreaks(request.name);
    if (!isKnownExchange(request.type, request.arguments, version)) {
      return failed({ code: 'unknown-exchange-type', type: request.type });
    }
    if (name === DEFAULT_EXCHANGE) return failed(DEFAULT_EXCHANGE_REFUSAL);
    if (!this.state.exchanges.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
    const existing = this.exchange(vhost, name)?.record;
    if (existing === undefined) return undefined;
    const difference = checkExchangeEquivalent({ kind: 'exchange', vhost, name }, request, existing);
    return difference ? failed(difference) : { ok: true, value: existing };
  }

  /** The existing queue if it matches the declaration, an error if it differs, and `undefined` for a new queue. */
  declaredQueue(request: QueueDeclaration, version = NEWEST_VERSION): Result<QueueRecord> | undefined {
    const { vhost } = request;
    const name = withoutLineBreaks(request.name);
    if (!this.state.exchanges.hasVhost(vhost)) return failed({ code: 'no-vhost', vhost });
    const reserved = request.serverNamed ? undefined : checkNotReserved('queue', name);
    if (reserved) return failed(reserved);
    const existing = this.queue(vhost, name);
    if (existing === undefined) return undefined;
    const difference = checkQueueEquivalent({ kind: 'queue', vhost, name }, request, existing, version);
    return difference ? failed(difference) : { ok: true, value: existing };
  }

  /** The existing binding, an error for an invalid request, and `undefined` for a new binding. */
  declaredBinding(request: BindRequest): Result<BindingRecord> | undefined {
    const found = findBindingEnds(this.state.exchanges, this.state.queues, request);
    if (!found.ok) return found;
    const { source, destination, queue } = found.value;
    const { routingKey } = request;
    const error =
      source.type.checkBinding(routingKey, request.arguments) ??
      (queue && checkAccess(queue, request.owner)) ??
      checkNameLength('routing key', routingKey);
    if (error) return failed(error);
    const existing = source.binding(destination, routingKey, request.arguments);
    return existing && { ok: true, value: existing };
  }
}
