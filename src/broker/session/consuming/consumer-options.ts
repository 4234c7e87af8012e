import { VERSIONS } from '../../../lib/versions.ts';
import { roleOf } from '../../../message/shovel-tags.ts';
import { workerWithRelease } from '../../arguments/consumer-arguments.ts';
import { isStream } from '../../arguments/queue-type.ts';
import type { ClusterGateway } from '../../gateway/gateway.ts';
import type { ConsumeRequest, Delivery, SessionListener } from '../../port/broker.ts';
import type { QueueRecord } from '../../records/topology-records.ts';
import { mayReadAhead, type ParkedDeliveries } from '../credit/read-ahead.ts';
import type { SocketCredit } from '../credit/socket-credit.ts';
import { queueKind, type TakenTraffic, type Traffic } from '../listing/traffic.ts';
import { ConsumerLife, type SessionWork } from './consumer-life.ts';
import type { IsolatedDelivery } from './isolated-delivery.ts';
import { Settlements } from './settlements.ts';

/** Sees the deliveries of a session before its client. */
export interface DeliveryObserver {
  readonly isOn: boolean;
  delivered(consumer: { readonly queue: QueueRecord; readonly autoAck: boolean }, delivery: Delivery): void;
}

/** A consumer that must learn when the socket has taken its deliveries. */
export interface FlushListener {
  readonly credit: { readonly socket: Pick<SocketCredit, 'delivered' | 'deliveredBytes'> };
  flushedThrough(number: number, bytes: number): void;
}

/** The receivers of a session's deliveries. */
export interface ClientOutput {
  readonly listener: SessionListener;
  readonly observers: readonly DeliveryObserver[];
  /** The consumers of the connection with deliveries since the last call of `BrokerConnection.deliveredMark`. */
  readonly justDelivered: Set<FlushListener>;
  /** The isolated message of the connection. */
  readonly isolated: IsolatedDelivery;
}

/** What the partitions of a client's consumer have in common: it follows from the request, the queue and the session. */
export interface ConsumerOptions extends ClientOutput {
  readonly request: ConsumeRequest;
  readonly gateway: Pick<ClusterGateway, 'changed' | 'settings' | 'version'>;
  readonly life: ConsumerLife;
  readonly isCountShown: boolean;
  /** Whether the client runs jobs that can fail. It does not if it reads a stream, does not acknowledge, or only moves messages. */
  readonly runsJobs: boolean;
  /** The name of the worker for shards, with its release. */
  readonly worker: string | undefined;
  /** Translates settlements of the client for the shard. */
  readonly settlements: Settlements;
  /** Counts the deliveries. */
  readonly taken: TakenTraffic;
  /** Whether the queue shares a limit with others. A policy can change that at any time. */
  readonly isLimited: () => boolean;
  /** Whether the queue tracks its messages, so that clients may wait for their ends. */
  readonly isTracked: () => boolean;
  /** Whether the queue has `x-group-header`. */
  readonly hasGroups: boolean;
  /** Stores further messages for fast clients. Undefined if messages must stay in the queue until the client has room. */
  readonly parked: ParkedDeliveries | undefined;
}

export function consumerOptions(
  queue: QueueRecord,
  request: ConsumeRequest,
  deps: ClientOutput & {
    readonly gateway: Pick<ClusterGateway, 'changed' | 'settings' | 'version'>;
    readonly node: { readonly parked: ParkedDeliveries; readonly monotonicMs: () => number };
    readonly traffic: Traffic;
    readonly work: SessionWork;
    readonly worker: string;
  },
): ConsumerOptions {
  const { gateway, node, traffic, worker, listener, observers, justDelivered, isolated } = deps;
  const { settings } = gateway;
  const name = workerWithRelease(worker, request.arguments);
  return {
    request,
    gateway,
    listener,
    observers,
    justDelivered,
    isolated,
    life: new ConsumerLife(node.monotonicMs, deps.work),
    isCountShown: settings.showsCount(queue),
    runsJobs: !request.autoAck && !isStream(queue.arguments) && !roleOf(request.tag).isCarrier,
    worker: name || undefined,
    // The returned messages of internal sessions did not fail.
    settlements: new Settlements(worker && name, () => gateway.version >= VERSIONS.v2_0_0),
    taken: traffic.takenFrom(queueKind(queue)),
    isLimited: () => settings.of(queue).sharedLimit !== undefined,
    isTracked: () => settings.of(queue).track !== undefined,
    hasGroups: settings.of(queue).groupHeader !== undefined,
    parked: mayReadAhead(queue, request, settings) ? node.parked : undefined,
  };
}
