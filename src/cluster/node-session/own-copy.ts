import type { AccessCommand } from '../../broker/access/access-commands.ts';
import type { AccessView } from '../../broker/access/access-control.ts';
import type { ParameterCommand } from '../../broker/policies/parameter-commands.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import type { QueueRecord, TopologyCounters } from '../../broker/records/topology-records.ts';
import type {
  BindRequest,
  ExchangeDeclaration,
  QueueDeclaration,
  TopologyView,
} from '../../broker/topology/topology.ts';
import type { LogIndex } from '../../lib/ids.ts';

export interface OwnCopyDependencies {
  readonly topology: TopologyView;
  readonly access: AccessView;
  readonly parameters: ParametersView;
  /** The cluster's version according to group 0. */
  readonly version: () => number;
  /** The index of the last entry of group 0 that this node has applied. */
  readonly topologyIndex: () => LogIndex;
  /** Whether the routing lease is valid at this moment. */
  readonly mayRoute: () => boolean;
}

/** The state of this node's copy at some moment. */
interface Extent extends TopologyCounters {
  readonly index: LogIndex;
  readonly access: number;
  readonly parameters: number;
}

/**
 * Finds requests to group 0 that would change nothing, so that they are not sent. Two facts make this node's copy as good as group 0's
 * answer (R2). Under a routing lease, the copy has every change that any client was told of. And a record that is older than an answered
 * request is also known to every other node that may route.
 */
export class OwnCopy {
  readonly #deps: OwnCopyDependencies;
  #everywhere: Extent | undefined;

  constructor(deps: OwnCopyDependencies) {
    this.#deps = deps;
  }

  /** Returns the state of the copy; called before a request is made, for `answered`. */
  extent(): Extent {
    const { topology, access, parameters, topologyIndex } = this.#deps;
    return { ...topology.counters, access: access.version, parameters: parameters.changes, index: topologyIndex() };
  }

  /** Called when group 0 has answered a request that was made at this extent. Answers may overtake each other. */
  answered(extent: Extent): void {
    if (extent.index >= (this.#everywhere?.index ?? 0)) this.#everywhere = extent;
  }

  queue(request: QueueDeclaration): QueueRecord | undefined {
    const everywhere = this.#usableExtent(request.vhost);
    const found = everywhere && this.#deps.topology.declaredQueue(request, this.#deps.version());
    return found?.ok && found.value.id < everywhere!.nextQueue ? found.value : undefined;
  }

  hasExchange(request: ExchangeDeclaration): boolean {
    const everywhere = this.#usableExtent(request.vhost);
    const found = everywhere && this.#deps.topology.declaredExchange(request, this.#deps.version());
    return found?.ok === true && found.value.id < everywhere!.nextExchange;
  }

  hasBinding(request: BindRequest): boolean {
    const everywhere = this.#usableExtent(request.vhost);
    const found = everywhere && this.#deps.topology.declaredBinding(request);
    return found?.ok === true && found.value.id < everywhere!.nextBinding;
  }

  hasAccess(command: AccessCommand): boolean {
    const { access } = this.#deps;
    return this.#usableExtent(undefined)?.access === access.version && access.has(command);
  }

  hasParameter(command: ParameterCommand): boolean {
    const { parameters } = this.#deps;
    if (command.kind !== 'set-parameter') return false;
    if (this.#usableExtent(command.vhost)?.parameters !== parameters.changes) return false;
    return parameters.get(command)?.value === command.value;
  }

  /** Returns undefined while group 0 must be asked. */
  #usableExtent(vhost: string | undefined): Extent | undefined {
    const isLeaving = vhost !== undefined && this.#deps.access.vhost(vhost)?.isLeaving !== false;
    return isLeaving || !this.#deps.mayRoute() ? undefined : this.#everywhere;
  }
}
