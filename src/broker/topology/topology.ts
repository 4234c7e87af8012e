import { assert } from '../../lib/assert.ts';
import { type GroupId, type QueueId, queueId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { EMPTY_TABLE } from '../../message/field-table.ts';
import { splitArguments } from '../arguments/ignored-arguments.ts';
import { hasQuorumPriorities } from '../arguments/quorum-priorities.ts';
import { exchangeType } from '../exchange-types/exchange-type.ts';
import type { Result } from '../port/broker.ts';
import {
  checkNameLength,
  checkNotReserved,
  DEFAULT_EXCHANGE,
  described,
  EVENT_EXCHANGE,
  LOG_EXCHANGE,
  RESERVED_PREFIX,
  TRACE_EXCHANGE,
  withoutLineBreaks,
} from '../port/names.ts';
import type { Declared } from '../records/argument-equivalence.ts';
import {
  type ExchangeRecord,
  type PartitionEnded,
  type PartitionStep,
  type QueueHome,
  type QueueMoved,
  type QueueRecord,
  type StoredTopology,
  type TopologyObserver,
  withSiblings,
} from '../records/topology-records.ts';
import { Alternates, type ExchangePolicies } from './alternates.ts';
import { DEFAULT_EXCHANGE_REFUSAL, findBindingEnds } from './binding-ends.ts';
import {
  type BindRequest,
  checkAccess,
  checkNewExchange,
  checkNewQueue,
  type ExchangeDeclaration,
  isDurable,
  logExchangeOf,
  type QueueDeclaration,
} from './declarations.ts';
import { Exchange } from './exchange.ts';
import { ExchangeDirectory } from './exchange-directory.ts';
import { afterPartitionStep, movedQueue, withoutPartition } from './queue-changes.ts';
import { QueueDirectory } from './queue-directory.ts';
import { furtherShards } from './queue-partitions.ts';
import { TopologyBindings } from './topology-bindings.ts';
import { TopologyView } from './topology-view.ts';

export type { BindRequest, ExchangeDeclaration, QueueDeclaration } from './declarations.ts';
export type { TopologyView } from './topology-view.ts';

/** The exchanges that every virtual host has from the start. They cannot be deleted. */
const PREDECLARED: readonly (readonly [name: string, type: string])[] = [
  [DEFAULT_EXCHANGE, 'direct'],
  ['amq.direct', 'direct'],
  ['amq.fanout', 'fanout'],
  ['amq.headers', 'headers'],
  ['amq.match', 'headers'],
  ['amq.topic', 'topic'],
  [TRACE_EXCHANGE, 'topic'],
];

const DONE: Result<void> = { ok: true, value: undefined };

/**
 * Virtual hosts, exchanges, queues and bindings, as group 0 stores them (R3). Requests return the first error that RabbitMQ would report.
 * Changes happen only in the order of the log.
 */
export class Topology extends TopologyView {
  readonly #observer: TopologyObserver;
  readonly #alternates: Alternates;

  constructor(observer: TopologyObserver, policies: ExchangePolicies) {
    const alternates = new Alternates(policies);
    const exchanges = new ExchangeDirectory(alternates);
    const queues = new QueueDirectory();
    const bindings = new TopologyBindings(exchanges, queues, observer);
    super({ exchanges, queues, bindings, counters: { nextQueue: queueId(1), nextExchange: 1, nextBinding: 1 } });
    this.#observer = observer;
    this.#alternates = alternates;
  }

  /** Creates a virtual host with its predeclared exchanges. Nothing happens if it exists. */
  declareVhost(vhost: string): Result<void> {
    const error = checkNameLength('vhost name', vhost);
    if (error) return failed(error);
    if (this.state.exchanges.hasVhost(vhost)) return DONE;
    this.#observer.beforeChange({ kind: 'vhost-declared', vhost });
    this.state.exchanges.addVhost(vhost);
    for (const [name, type] of PREDECLARED) {
      const internal = name === TRACE_EXCHANGE;
      const flags = { durable: true, autoDelete: false, internal, arguments: EMPTY_TABLE };
      this.#createExchange({ vhost, name, type, ...flags });
    }
    return DONE;
  }

  /** Removes at most `exchangesMax` exchanges, and the virtual host when none is left. Returns whether it was removed. It has no queues. */
  removeVhost(vhost: string, exchangesMax: number): boolean {
    assert(this.state.queues.countIn(vhost) === 0, () => `vhost ${vhost} still has queues`);
    const exchanges = [...this.state.exchanges.inVhost(vhost)];
    this.state.bindings.removeExchanges(exchanges.slice(0, exchangesMax));
    if (exchanges.length > exchangesMax) return false;
    this.#observer.beforeChange({ kind: 'vhost-removed', vhost });
    this.state.exchanges.removeVhost(vhost);
    return true;
  }

  /** `version` is the version of the cluster (R22). */
  declareExchange(request: ExchangeDeclaration, version = NEWEST_VERSION): Result<ExchangeRecord> {
    this.#provideLogExchange(request.vhost, request.name, version);
    const existing = this.declaredExchange(request, version);
    if (existing !== undefined) return existing;
    const { vhost } = request;
    const name = withoutLineBreaks(request.name);
    const declared: Declared = { kind: 'exchange', vhost, name };
    const type = exchangeType(request.type)!;
    // Nodes declare the exchange for events. Sessions refuse that of a client.
    const reserved =
      name === EVENT_EXCHANGE && version >= VERSIONS.v73 ? undefined : checkNotReserved('exchange', name);
    const error = reserved ?? checkNewExchange(declared, type, request.arguments, version);
    if (error) return failed(error);
    const { durable, autoDelete, internal } = request;
    const flags = { durable, autoDelete, internal, arguments: request.arguments };
    return { ok: true, value: this.#createExchange({ vhost, name, type: type.name, ...flags }) };
  }

  /** Deleting a missing exchange succeeds. */
  deleteExchange(request: { readonly vhost: string; readonly name: string; readonly ifUnused: boolean }): Result<void> {
    const { vhost } = request;
    const name = withoutLineBreaks(request.name);
    if (name === DEFAULT_EXCHANGE) return failed(DEFAULT_EXCHANGE_REFUSAL);
    if (name.startsWith(RESERVED_PREFIX)) {
      const text = `deletion of system ${described('exchange', vhost, name)} not allowed`;
      return failed({ code: 'access-refused', text });
    }
    const exchange = this.exchange(vhost, name);
    if (exchange === undefined) return DONE;
    if (request.ifUnused && exchange.bindingCount > 0) return failed({ code: 'in-use', kind: 'exchange', vhost, name });
    this.state.bindings.removeExchanges([exchange]);
    return DONE;
  }

  /**
   * `chooseHome` is called only for new replicated queues. Exclusive and non-durable queues are on the node of the client (R4). `version`
   * is the version of the cluster (R22). `shards` can have the further partitions of a queue with `x-parts` (R34).
   */
  declareQueue(
    request: QueueDeclaration,
    chooseHome: () => Result<QueueHome>,
    version = NEWEST_VERSION,
    shards: readonly GroupId[] = [],
  ): Result<{ readonly queue: QueueRecord; readonly created: boolean }> {
    const existing = this.declaredQueue(request, version);
    if (existing !== undefined)
      return existing.ok ? { ok: true, value: { queue: existing.value, created: false } } : existing;
    const { vhost, owner, exclusive, autoDelete } = request;
    const name = withoutLineBreaks(request.name);
    const split = splitArguments(request.arguments, version);
    const error = checkNewQueue({ kind: 'queue', vhost, name }, { ...request, ...split }, version);
    if (error) return failed(error);
    const { node, incarnation } = owner;
    const durable = isDurable(request);
    const home: Result<QueueHome> = durable
      ? chooseHome()
      : { ok: true, value: { kind: 'volatile', node, incarnation } };
    if (!home.ok) return home;
    const isExempt = version >= VERSIONS.v71 && request.isUnprioritized === true;
    const hasPriorities = version >= VERSIONS.quorumPriorities && hasQuorumPriorities(request.arguments) && !isExempt;
    const first: QueueRecord = {
      id: this.state.counters.nextQueue,
      vhost,
      name,
      durable,
      autoDelete,
      exclusiveOwner: exclusive ? owner : undefined,
      ...split,
      home: home.value,
      ...(hasPriorities && { hasPriorities }),
    };
    const places = furtherShards(first, shards, version).map((group, i) => ({ id: queueId(first.id + 1 + i), group }));
    const queue = places.length === 0 ? first : withSiblings(first, places);
    this.#observer.beforeChange({ kind: 'queue-declared', queue });
    this.state.counters = { ...this.state.counters, nextQueue: queueId(queue.id + 1 + (queue.siblings?.length ?? 0)) };
    this.state.queues.add(queue);
    return { ok: true, value: { queue, created: true } };
  }

  /** Called when the shard or the node of the queue has deleted it (R3). Does nothing if there is no such queue. */
  removeQueue(id: QueueId): void {
    const entry = this.state.queues.get(this.queueById(id)?.partOf ?? id);
    if (entry === undefined) return;
    this.state.bindings.remove([...entry.bindings]);
    this.#observer.beforeChange({ kind: 'queue-removed', queue: entry.record });
    this.state.queues.remove(entry.record.id);
  }

  moveQueue(moved: QueueMoved): void {
    this.#replaceQueue(movedQueue(this.queueById(moved.queue), moved));
  }

  /** Called when the shard that the queue has left has no message of it any more (R33). */
  endPartition(ended: PartitionEnded): void {
    this.#replaceQueue(withoutPartition(this.queueById(ended.queue), ended));
  }

  /** Takes a step of a change of partitions (R34): see `afterPartitionStep`. */
  changePartitions(step: PartitionStep, version = NEWEST_VERSION, entry?: number): Result<void> {
    const stepped = afterPartitionStep(this.queueById(step.queue), step, this.state.counters.nextQueue, version, entry);
    if (!stepped.ok || stepped.value === undefined) return stepped.ok ? DONE : stepped;
    const { now, nextQueue } = stepped.value;
    this.#replaceQueue(now);
    this.state.counters = { ...this.state.counters, nextQueue };
    return DONE;
  }

  #replaceQueue(now: QueueRecord | undefined): void {
    if (now === undefined) return;
    const { bindings, record: queue } = this.state.queues.get(now.id)!;
    this.#observer.beforeChange({ kind: 'queue-changed', queue, now });
    for (const { source } of bindings) this.state.exchanges.forgetRoutes(this.state.exchanges.get(source)!);
    this.state.queues.replace(now);
  }

  /** Nothing happens if a binding with the same key and arguments exists. */
  bind(request: BindRequest, version = NEWEST_VERSION): Result<void> {
    this.#provideLogExchange(request.vhost, request.source, version);
    const existing = this.declaredBinding(request);
    if (existing !== undefined) return existing.ok ? DONE : existing;
    const found = findBindingEnds(this.state.exchanges, this.state.queues, request);
    assert(found.ok, 'a binding without ends');
    const { source, destination } = found.value;
    const { routingKey } = request;
    const id = this.state.counters.nextBinding;
    const binding = { id, source: source.record.id, destination, routingKey, arguments: request.arguments };
    this.#observer.beforeChange({ kind: 'bound', binding });
    this.state.counters = { ...this.state.counters, nextBinding: id + 1 };
    this.state.bindings.add(binding);
    return DONE;
  }

  /** Succeeds if the binding, queue or exchange does not exist, as in RabbitMQ since 3.2. */
  unbind(request: BindRequest): Result<void> {
    const found = findBindingEnds(this.state.exchanges, this.state.queues, request);
    if (!found.ok) return found.error.code === 'no-queue' || found.error.code === 'no-exchange' ? DONE : found;
    const { source, destination, queue } = found.value;
    const binding = source.binding(destination, request.routingKey, request.arguments);
    if (binding === undefined) return DONE;
    const locked = queue && checkAccess(queue, request.owner);
    if (locked) return failed(locked);
    this.state.bindings.remove([binding]);
    return DONE;
  }

  /** Called when policies for exchanges of this virtual host may have changed. */
  policiesChanged(vhost: string): void {
    this.state.exchanges.policiesChanged(vhost);
  }

  // ---- Restoring from a checkpoint or snapshot ----

  /** Removes the whole state before another one is restored. */
  clear(): void {
    this.state.exchanges.clear();
    this.state.bindings.clear();
    this.state.queues.clear();
  }

  restore(state: StoredTopology): void {
    assert(this.vhosts().length === 0, 'a topology is restored only into an empty one');
    this.state.counters = state.counters;
    for (const vhost of state.vhosts) this.state.exchanges.addVhost(vhost);
    for (const record of state.exchanges) this.state.exchanges.add(new Exchange(record, this.#alternates));
    for (const record of state.queues) this.state.queues.add(record);
    for (const binding of state.bindings) this.state.bindings.add(binding);
  }

  // ---- Inside ----

  #provideLogExchange(vhost: string, name: string, version: number): void {
    if (name !== LOG_EXCHANGE || version < VERSIONS.v72) return;
    if (this.hasVhost(vhost) && this.exchange(vhost, name) === undefined) this.#createExchange(logExchangeOf(vhost));
  }

  #createExchange(properties: Omit<ExchangeRecord, 'id'>): ExchangeRecord {
    const record: ExchangeRecord = { id: this.state.counters.nextExchange, ...properties };
    this.#observer.beforeChange({ kind: 'exchange-declared', exchange: record });
    this.state.counters = { ...this.state.counters, nextExchange: record.id + 1 };
    this.state.exchanges.add(new Exchange(record, this.#alternates));
    return record;
  }
}
