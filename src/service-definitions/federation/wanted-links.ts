import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import { effectiveDefinition, type Matched } from '../../broker/policies/effective-settings.ts';
import type { Parameter } from '../../broker/policies/parameter-records.ts';
import { queueId } from '../../lib/ids.ts';
import { type FederationLink, linksOf, mayFederateExchange, mayFederateQueue, type VhostUpstreams } from './links.ts';
import { UPSTREAM, UPSTREAM_SET } from './upstream.ts';

export type FederationGateway = Pick<ClusterGateway, 'parameters' | 'topology' | 'settings'>;

interface MutableUpstreams extends VhostUpstreams {
  readonly upstreams: Map<string, Parameter>;
  readonly sets: Map<string, Parameter>;
}

/**
 * The links that the policies of the cluster currently define. All exchanges and queues are checked after a change of a policy or an
 * upstream, otherwise only new ones.
 */
export class WantedLinks {
  #gateway: FederationGateway | undefined;
  #parameterChanges = -1;
  #policyVersion = -1;
  #defined = '';
  /** By vhost. Vhosts without a policy for federation are left out. */
  #upstreams: ReadonlyMap<string, VhostUpstreams> = new Map();
  #nextQueue = 0;
  #nextExchange = 0;
  #links: readonly FederationLink[] = [];

  /** Returns the same array as long as nothing changes. */
  of(gateway: FederationGateway): readonly FederationLink[] {
    const { parameters, topology } = gateway;
    const isNew = gateway !== this.#gateway;
    if (isNew || parameters.changes !== this.#parameterChanges) {
      this.#gateway = gateway;
      this.#parameterChanges = parameters.changes;
      this.#readParameters(gateway, isNew);
    }
    if (this.#upstreams.size === 0) return this.#links;
    const added = this.#newLinks(gateway);
    const isThere = ({ type, id }: FederationLink): boolean =>
      (type === 'queue' ? topology.queueById(queueId(id)) : topology.exchangeById(id)) !== undefined;
    if (added.length > 0 || !this.#links.every(isThere)) this.#links = [...this.#links.filter(isThere), ...added];
    return this.#links;
  }

  #readParameters({ parameters }: FederationGateway, isNew: boolean): void {
    const upstreams = new Map<string, MutableUpstreams>();
    const defined: Parameter[] = [];
    for (const parameter of parameters.list()) {
      const { vhost, component, name } = parameter;
      if (vhost === undefined || (component !== UPSTREAM && component !== UPSTREAM_SET)) continue;
      defined.push(parameter);
      const known = upstreams.getOrInsertComputed(vhost, () => ({ upstreams: new Map(), sets: new Map() }));
      (component === UPSTREAM ? known.upstreams : known.sets).set(name, parameter);
    }
    const text = JSON.stringify(defined);
    if (!isNew && text === this.#defined && parameters.version === this.#policyVersion) return;
    this.#defined = text;
    this.#policyVersion = parameters.version;
    for (const vhost of upstreams.keys()) {
      const isAsked = parameters.policiesOf(vhost).some(({ value }) => value.includes(UPSTREAM));
      if (!isAsked) upstreams.delete(vhost);
    }
    this.#upstreams = upstreams;
    this.#links = [];
    this.#nextQueue = 0;
    this.#nextExchange = 0;
  }

  /** Returns the links of new exchanges and queues. Their ids ascend. */
  #newLinks({ topology, settings }: FederationGateway): readonly FederationLink[] {
    const { nextQueue, nextExchange } = topology.counters;
    const links: FederationLink[] = [];
    const add = (thing: Pick<FederationLink, 'vhost' | 'type' | 'name' | 'id'>, matched: Matched): void => {
      const definition = effectiveDefinition(matched);
      links.push(...linksOf(thing, key => definition.get(key)?.value, this.#upstreams.get(thing.vhost)!));
    };
    const isMeant = ({ vhost }: { readonly vhost: string }): boolean => this.#upstreams.has(vhost);
    if (nextExchange > this.#nextExchange) {
      for (const exchange of topology.exchanges()) {
        const { vhost, name, id } = exchange;
        if (id < this.#nextExchange || !isMeant(exchange) || !mayFederateExchange(exchange)) continue;
        add({ vhost, type: 'exchange', name, id }, settings.policies.ofExchange(exchange));
      }
      this.#nextExchange = nextExchange;
    }
    if (nextQueue > this.#nextQueue) {
      for (const queue of topology.queues()) {
        const { vhost, name, id } = queue;
        if (id < this.#nextQueue || !isMeant(queue) || !mayFederateQueue(queue)) continue;
        add({ vhost, type: 'queue', name, id }, settings.policies.ofQueue(queue));
      }
      this.#nextQueue = nextQueue;
    }
    return links;
  }
}
