import type { QueueId } from '../../../lib/ids.ts';
import { failed } from '../../../lib/result.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { invalidArgument } from '../../arguments/argument-checks.ts';
import { laterArgumentIn } from '../../arguments/own-queue-arguments.ts';
import { PARTITIONS, whyOnePartition } from '../../arguments/partition-arguments.ts';
import { ignoredDifferences } from '../../arguments/queue-argument-checks.ts';
import type { Actor } from '../../audit/audit-trail.ts';
import { auditBindings, auditChanges, isTemporary, queueEntry } from '../../audit/change-notes.ts';
import { type DeclaredQueue, declareQueue } from '../../gateway/declare-queue.ts';
import type { ClusterGateway, Decision } from '../../gateway/gateway.ts';
import type {
  BindingRequest,
  BrokerSession,
  ExchangeBindingRequest,
  ExchangeDeclareRequest,
  PurgeBound,
  QueueDeclared,
  QueueDeclareRequest,
  QueueOrder,
  Result,
} from '../../port/broker.ts';
import type { BrokerError } from '../../port/broker-error.ts';
import { moreThanShown, notBeforeUpgrade } from '../../port/broker-error.ts';
import { checkNotReserved, EVENT_EXCHANGE, LOG_EXCHANGE, withoutLineBreaks } from '../../port/names.ts';
import type { OpenStream, SuperStream } from '../../port/stream.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import { type BindRequest, logExchangeOf } from '../../topology/declarations.ts';
import { checkNoHistory } from '../../topology/history-queues.ts';
import { checkOnePartition } from '../../topology/queue-partitions.ts';
import { checkNotStream, checkServerNamed } from '../../topology/stream-requests.ts';
import type { ParkedDeliveries } from '../credit/read-ahead.ts';
import type { Churn } from '../listing/churn.ts';
import type { SessionEvents } from '../listing/session-events.ts';
import type { StreamWatch } from '../listing/stream-watch.ts';
import { openStream } from './open-stream.ts';
import { carryOut } from './queue-orders.ts';
import { SessionQueues } from './session-queues.ts';
import { checkReplyQueue, exchangeBinding, isReplyQueue, queueBinding, type SessionScope } from './session-requests.ts';
import { findSuperStream } from './super-stream.ts';

const DONE = { ok: true, value: undefined } as const;

/** Results of commands without an effect although the queue exists. */
const NOT_DECIDED: ReadonlySet<Decision['kind']> = new Set(['abandoned', 'stale-topology', 'moving']);

export interface SessionTopologyOptions extends SessionScope {
  readonly node: { readonly parked: ParkedDeliveries; readonly streams: StreamWatch };
  /** The actor for the audit trail. Undefined if changes are not recorded. */
  readonly by?: Actor | undefined;
}

export interface SessionTopologyDependencies {
  readonly gateway: ClusterGateway;
  readonly churn: Churn;
  readonly events?: SessionEvents | undefined;
  /** Generates a queue name from 16 random bytes. */
  readonly generateQueueName: () => string;
  /** Called when the connection may have declared exclusive queues, which end with it. */
  readonly exclusiveDeclared: () => void;
}

const NODE_IS_SILENT: BrokerError = {
  code: 'unavailable',
  text: 'a node did not answer whether it holds messages of the queue for its clients',
};

/** The partitions whose messages can be parked on nodes. */
const partitionsReadAhead = ({ id, home, siblings = [] }: QueueRecord): QueueId[] =>
  home.kind === 'shard' ? [id, ...siblings.map(partition => partition.id)] : [];

/** The part of a session that declares, binds, empties and deletes. */
export class SessionTopology {
  readonly #options: SessionTopologyOptions;
  readonly #deps: SessionTopologyDependencies;
  protected readonly queues: SessionQueues;
  /** Pending declarations. The connection must not end before it is known which exclusive queues it has. */
  protected readonly declaring = new Set<Promise<unknown>>();

  constructor(options: SessionTopologyOptions, deps: SessionTopologyDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.queues = new SessionQueues(options, deps.gateway);
  }

  async declareExchange(request: ExchangeDeclareRequest): Promise<Result<void>> {
    const { vhost, by } = this.#options;
    const found = this.#deps.gateway.topology.checkExchange(vhost, request.name);
    if (!request.passive) {
      if (!found.ok && withoutLineBreaks(request.name) === EVENT_EXCHANGE)
        return failed(checkNotReserved('exchange', EVENT_EXCHANGE)!);
      if (!found.ok) this.#deps.events?.requested('exchange.created', request.name);
      return this.#deps.gateway.declareExchange({ ...request, vhost }, auditChanges(by));
    }
    if (found.ok) return DONE;
    const isLog = request.name === LOG_EXCHANGE;
    return isLog ? this.#deps.gateway.declareExchange(logExchangeOf(vhost), auditChanges(by)) : found;
  }

  deleteExchange(request: { readonly name: string; readonly ifUnused: boolean }): Promise<Result<void>> {
    const { vhost, by } = this.#options;
    this.#deps.events?.requested('exchange.deleted', request.name);
    return this.#deps.gateway.deleteExchange({ ...request, vhost }, auditChanges(by));
  }

  async declareQueue(request: QueueDeclareRequest): Promise<Result<QueueDeclared>> {
    const { topology } = this.#deps.gateway;
    if (isReplyQueue(request.name)) return checkReplyQueue(topology, this.#options.vhost, request.name);
    if (request.passive) {
      const found = this.queues.find(request.name);
      return found.ok ? this.queues.count(found.value) : found;
    }
    const serverNamed = request.name === '';
    const nameless = serverNamed ? checkServerNamed(request.arguments) : undefined;
    if (nameless) return failed(nameless);
    const name = serverNamed ? this.#deps.generateQueueName() : request.name;
    const { vhost } = this.#options;
    // The node refuses this, not the machine, whose logs have such declarations. A queue that exists can be declared again.
    const undivided = whyOnePartition(request.arguments);
    if (undivided !== undefined && topology.queue(vhost, name) === undefined)
      return failed(invalidArgument({ kind: 'queue', vhost, name }, PARTITIONS, `"${undivided}"`));
    // The machine would ignore an argument that its version does not know.
    const later = laterArgumentIn(request.arguments, this.#deps.gateway.version);
    if (later !== undefined && topology.queue(vhost, name) === undefined)
      return failed(notBeforeUpgrade(`argument '${later}' is`));
    const declared = await this.declare({ ...request, name }, serverNamed);
    if (!declared.ok) return declared;
    const { queue, created } = declared.value;
    // The home of a queue that can expire must know it, because the time without use begins now.
    if (created && !this.#deps.gateway.settings.endsUnused(queue))
      return { ok: true, value: { name: queue.name, messageCount: 0, consumerCount: 0 } };
    const counted = await this.queues.count(queue);
    if (counted.ok && !created) {
      const warnings = ignoredDifferences(
        { kind: 'queue', vhost: queue.vhost, name },
        request.arguments,
        queue.arguments,
      );
      if (warnings.length > 0) return { ok: true, value: { ...counted.value, warnings } };
    }
    if (counted.ok || counted.error.code !== 'no-queue') return counted;
    // The home has deleted the queue, which is about to leave the topology. The declaration creates a new one.
    const removed = await this.#deps.gateway.removeQueue(queue.id);
    return removed.ok ? this.declareQueue(request) : removed;
  }

  protected async declare(request: QueueDeclareRequest, serverNamed: boolean): Promise<Result<DeclaredQueue>> {
    if (request.exclusive) this.#deps.exclusiveDeclared();
    const { vhost, owner, by } = this.#options;
    this.#deps.events?.requested('queue.created', request.name);
    const declaring = declareQueue(this.#deps.gateway, { ...request, serverNamed, vhost, owner }, auditChanges(by));
    this.declaring.add(declaring);
    const declared = await declaring;
    this.declaring.delete(declaring);
    if (declared.ok) this.#deps.churn.queuesDeclared++;
    if (declared.ok && declared.value.created) this.#deps.churn.queuesCreated++;
    return declared;
  }

  async deleteQueue(request: Parameters<BrokerSession['deleteQueue']>[0]): Promise<Result<{ messageCount: number }>> {
    const found = this.queues.find(request.name);
    // Deleting a missing queue succeeds, as in RabbitMQ.
    if (!found.ok) return found.error.code === 'no-queue' ? { ok: true, value: { messageCount: 0 } } : found;
    const queue = found.value;
    const refusal =
      checkNoHistory(queue.vhost, queue.name) ?? (request.ifEmpty && checkOnePartition(queue, 'if-empty'));
    if (refusal) return failed(refusal);
    if (request.ifEmpty && !(await this.#readyAgain(queue))) return failed(NODE_IS_SILENT);
    // The queue may have got partitions meanwhile, and only the first one would be checked.
    const divided = request.ifEmpty && checkOnePartition(this.queues.current(queue), 'if-empty');
    if (divided) return failed(divided);
    this.#deps.events?.requested('queue.deleted', queue.name);
    const { version, parameters } = this.#deps.gateway;
    const { ifUnused, ifEmpty } = request;
    // As in RabbitMQ, `if-empty` ignores unacknowledged messages. In a job queue they are running jobs, and count.
    const wanted = ifEmpty && parameters.jobSettings(queue) !== undefined ? 0 : request.messagesMax;
    const messagesMax = version >= VERSIONS.v2_0_0 ? wanted : undefined;
    const outcome = await this.queues.delete(queue, { ifUnused, ifEmpty, messagesMax });
    const { vhost, name } = queue;
    if (outcome?.kind === 'in-use') return failed({ code: 'in-use', kind: 'queue', vhost, name });
    if (outcome?.kind === 'not-empty')
      return failed(
        ifEmpty ? { code: 'not-empty', vhost, name } : moreThanShown(`queue '${name}' has got more messages`),
      );
    if (outcome !== undefined && NOT_DECIDED.has(outcome.kind)) return this.queues.gone(queue, outcome);
    const messageCount = outcome?.kind === 'deleted' ? outcome.messages : 0;
    if (outcome?.kind === 'deleted' && !isTemporary(queue)) {
      this.#options.by?.did({ ...queueEntry('queue.deleted', queue), messages: messageCount });
    }
    const removed = await this.#deps.gateway.removeQueue(queue.id);
    if (!removed.ok) return removed;
    this.#deps.churn.queuesDeleted++;
    return { ok: true, value: { messageCount } };
  }

  async purgeQueue(name: string, bound?: PurgeBound): Promise<Result<{ readonly messageCount: number }>> {
    const found = this.queues.find(name);
    if (!found.ok) return found;
    const refusal = checkNotStream(found.value, 'queue.purge');
    if (refusal) return failed(refusal);
    const purge = async () => ({
      outcome: await (bound ? this.queues.purgeEarlier(found.value, bound) : this.queues.purge(found.value)),
    });
    const partitions = partitionsReadAhead(found.value);
    const purged = await (partitions.length === 0
      ? purge()
      : this.#options.node.parked.whileNoneParked(partitions, purge));
    if (purged === undefined) return failed(NODE_IS_SILENT);
    const { outcome } = purged;
    if (outcome?.kind !== 'purged') return this.queues.gone(found.value, outcome);
    this.#options.by?.did({ event: 'queue.purged', ...nameOf(found.value), messages: outcome.messages });
    return { ok: true, value: { messageCount: outcome.messages } };
  }

  async orderQueue(name: string, order: QueueOrder): Promise<Result<void>> {
    const told = await carryOut(order, name, {
      queues: this.queues,
      gateway: this.#deps.gateway,
      by: this.#options.by,
    });
    if (!told.ok) return told;
    if (order.name === 'pause' && order.given === true) await this.#readyAgain(told.value);
    return DONE;
  }

  /** Messages that wait on nodes for their clients are ready for users, so they must be returned first. */
  async #readyAgain(queue: QueueRecord): Promise<boolean> {
    const areBack = partitionsReadAhead(queue).map(id => this.#options.node.parked.giveBackEverywhere(id));
    return (await Promise.all(areBack)).every(Boolean);
  }

  bindQueue(request: BindingRequest): Promise<Result<void>> {
    return this.#refuseInternalQueue(request.queue) ?? this.#bind(queueBinding(this.#options, request));
  }

  unbindQueue(request: BindingRequest): Promise<Result<void>> {
    return this.#refuseInternalQueue(request.queue) ?? this.#unbind(queueBinding(this.#options, request));
  }

  #bind(request: BindRequest): Promise<Result<void>> {
    const { gateway, events } = this.#deps;
    events?.requested('binding.created', request.source, request.destination.name);
    return gateway.bind(request, auditBindings(this.#options.by, request, gateway.topology));
  }

  #unbind(request: BindRequest): Promise<Result<void>> {
    const { gateway, events } = this.#deps;
    events?.requested('binding.deleted', request.source, request.destination.name);
    return gateway.unbind(request, auditBindings(this.#options.by, request, gateway.topology));
  }

  queuesNamed(prefix: string): readonly string[] {
    return this.#deps.gateway.topology.queuesNamed(this.#options.vhost, prefix);
  }

  queueId(name: string): QueueId | undefined {
    const found = this.queues.find(name);
    return found.ok ? found.value.id : undefined;
  }

  bindings(queue: string): Result<readonly BindingRequest[]> {
    const found = this.queues.find(queue);
    if (!found.ok) return found;
    const { topology } = this.#deps.gateway;
    const bindings = topology.bindingsOfQueue(found.value.id).map(binding => ({
      queue,
      exchange: topology.exchangeById(binding.source)!.name,
      routingKey: binding.routingKey,
      arguments: binding.arguments,
    }));
    return { ok: true, value: bindings };
  }

  superStream(exchange: string): Result<SuperStream> {
    return findSuperStream(this.#deps.gateway, this.#options.vhost, exchange);
  }

  stream(name: string): Result<OpenStream> {
    return openStream(this.#deps.gateway, this.queues, this.#options.node.streams, {
      vhost: this.#options.vhost,
      name,
    });
  }

  bindExchange(request: ExchangeBindingRequest): Promise<Result<void>> {
    return this.#bind(exchangeBinding(this.#options, request));
  }

  unbindExchange(request: ExchangeBindingRequest): Promise<Result<void>> {
    return this.#unbind(exchangeBinding(this.#options, request));
  }

  #refuseInternalQueue(name: string): Promise<Result<void>> | undefined {
    const { vhost } = this.#options;
    const refusal: BrokerError | undefined = isReplyQueue(name)
      ? { code: 'no-queue', vhost, name }
      : checkNoHistory(vhost, name);
    return refusal && Promise.resolve(failed(refusal));
  }
}

const nameOf = ({ vhost, name: object }: QueueRecord) => ({ vhost, object });
