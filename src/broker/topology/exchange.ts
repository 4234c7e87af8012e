import type { GroupId } from '../../lib/ids.ts';
import type { FieldTable } from '../../message/field-table.ts';
import {
  delayedExchangeType,
  type ExchangeBindings,
  type ExchangeType,
  routingType,
} from '../exchange-types/exchange-type.ts';
import type { RouteCollector } from '../exchange-types/route-collector.ts';
import type { RoutingChoice } from '../exchange-types/routing-choice.ts';
import type { Routable } from '../port/routable.ts';
import { tableKey } from '../records/field-table-codec.ts';
import type { BindingRecord, Destination, ExchangeRecord, QueueRecord } from '../records/topology-records.ts';
import { destinationExchange } from '../records/topology-records.ts';
import type { Alternates, FoundAlternate } from './alternates.ts';
import type { LostMessages } from './lost-messages.ts';

/** A mutable object, because it changes with every message. */
export interface ExchangeTraffic {
  published: number;
  /** The number of queues that the messages entered in total. */
  routed: number;
  /** Messages that entered no queue. */
  dropped: number;
  /** Messages that entered no queue, and were returned to publishers that asked for it. */
  returned: number;
}

/** An exchange with its bindings. Only `TopologyBindings` and `ExchangeDirectory` change it. */
export class Exchange {
  readonly record: ExchangeRecord;
  /** The type that routes its messages. */
  readonly type: ExchangeType;
  /** Whether the exchange can delay messages. */
  readonly delays: boolean;
  /** The routes to its delay queues by shard; `undefined` is the shard that this node prefers. Set by the router. */
  readonly delayRoutes = new Map<GroupId | undefined, readonly [QueueRecord]>();
  /** Set by `Alternates` when the alternate is first needed. */
  foundAlternate: FoundAlternate | undefined = undefined;
  /** Bindings whose destination is this exchange. */
  readonly incoming = new Set<BindingRecord>();
  /** Cached routes by routing key. Removed when an exchange on any of them changes. */
  routes: Map<string, readonly QueueRecord[]> | undefined = undefined;
  /** Whether a cached route leads through this exchange. */
  isRemembered = false;
  /** Messages that clients of this node have published to the exchange. */
  readonly traffic: ExchangeTraffic = { published: 0, routed: 0, dropped: 0, returned: 0 };
  /** Undefined before the first loss on this node. */
  lost: LostMessages | undefined = undefined;
  readonly #alternates: Alternates;
  readonly #byKey = new Map<string, BindingRecord>();
  readonly #bindings: ExchangeBindings;
  /** The number of bindings to other exchanges. */
  #linkCount = 0;

  constructor(record: ExchangeRecord, alternates: Alternates) {
    const type = routingType(record.type, record.arguments);
    this.record = record;
    this.type = type;
    this.delays = record.type === delayedExchangeType.name;
    this.#alternates = alternates;
    this.#bindings = type.createBindings(record.arguments);
  }

  get bindingCount(): number {
    return this.#byKey.size;
  }

  /** The name of the exchange that receives what this one cannot route. */
  get alternate(): string | undefined {
    return (this.foundAlternate ?? this.#alternates.find(this)).name;
  }

  /** Whether a message can go on to another exchange. */
  get leadsOn(): boolean {
    return this.#linkCount > 0 || this.alternate !== undefined;
  }

  /** Whether the route can depend on the routing key. */
  get readsRoutingKey(): boolean {
    return this.type.reads !== 'nothing' || this.leadsOn;
  }

  /** In the order of their creation. */
  bindings(): IterableIterator<BindingRecord> {
    return this.#byKey.values();
  }

  binding(destination: Destination, routingKey: string, bindingArguments: FieldTable): BindingRecord | undefined {
    return this.#byKey.get(bindingKeyOf(destination, routingKey, bindingArguments));
  }

  add(binding: BindingRecord): void {
    this.#byKey.set(bindingKeyOf(binding.destination, binding.routingKey, binding.arguments), binding);
    this.#bindings.add(binding);
    if (destinationExchange(binding.destination) !== undefined) this.#linkCount++;
  }

  remove(binding: BindingRecord): void {
    this.#byKey.delete(bindingKeyOf(binding.destination, binding.routingKey, binding.arguments));
    this.#bindings.remove(binding);
    if (destinationExchange(binding.destination) !== undefined) this.#linkCount--;
  }

  route(message: Routable, into: RouteCollector, choice: RoutingChoice): void {
    this.#bindings.route(message, into, choice);
  }
}

/** Bindings are equal if destination, key and arguments are. The arguments come last, because they can contain any character. */
const bindingKeyOf = (destination: Destination, routingKey: string, bindingArguments: FieldTable): string =>
  `${destination} ${routingKey.length} ${routingKey}${tableKey(bindingArguments)}`;
