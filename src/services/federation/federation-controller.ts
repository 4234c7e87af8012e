import type { ClusterGateway } from '../../broker/gateway/gateway.ts';
import type { LinkRow } from '../../broker/operators/link-row.ts';
import { queueId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Result } from '../../lib/result.ts';
import { type FederationLink, linkId } from '../../service-definitions/federation/links.ts';
import { upstreamConsent } from '../../service-definitions/federation/upstream.ts';
import { WantedLinks } from '../../service-definitions/federation/wanted-links.ts';
import { type Login, type RemoteAddress, UNLIMITED } from '../../service-definitions/shovel/amqp-address.ts';
import { type Reach, reachAlone } from '../ends/reach.ts';
import { SingletonController, type SingletonControllerDependencies } from '../singleton/singleton-controller.ts';
import type { SingletonDefinition, SingletonRun } from '../singleton/singleton-service.ts';
import type { Carrier, LinkDependencies } from './carrier.ts';
import { ExchangeLink } from './exchange-link.ts';
import { QueueLink } from './queue-link.ts';
import { removeFromUpstream } from './upstream-exchange.ts';

export interface FederationControllerDependencies extends SingletonControllerDependencies {
  readonly logger: Logger;
  readonly level: LinkDependencies['level'];
  readonly ask: LinkDependencies['ask'];
  /** This node as a broker. `unlimited` is a login with all permissions. A text says why nothing can connect to it. */
  readonly here: () => Result<
    Pick<RemoteAddress, 'host' | 'port' | 'needsProxyHeader'> & { readonly unlimited: Login },
    string
  >;
  readonly gateway: () => Pick<ClusterGateway, 'self' | 'parameters' | 'topology' | 'settings'> | undefined;
}

export type FederationController = SingletonController<WantedLink, LinkRun>;

/** Runs this node's share of the cluster's links to other clusters. */
export function newFederationController(deps: FederationControllerDependencies): FederationController {
  const { clock, broker, gateway } = deps;
  const wantedLinks = new WantedLinks();
  const links = (): readonly FederationLink[] => {
    const known = gateway();
    return known === undefined ? [] : wantedLinks.of(known);
  };
  let known: { readonly links: readonly FederationLink[]; readonly ids: ReadonlySet<string> } | undefined;
  const isThere = (id: string): boolean => {
    const now = links();
    if (known?.links !== now) known = { links: now, ids: new Set(now.map(linkId)) };
    return known.ids.has(id);
  };
  const run = {
    ...deps,
    reach: withHere(reachAlone({ clock, name: 'Federation', version: broker.serverInfo.version }), deps),
    exchange: (id: number) => gateway()?.topology.exchangeById(id),
    queue: (id: number) => gateway()?.topology.queueById(queueId(id)),
    bindings: ({ vhost, name }: FederationLink) => gateway()?.topology.bindingsOfExchange(vhost, name) ?? [],
    isWanted: (name: string) => gateway() === undefined || isThere(name),
  };
  return new SingletonController(
    {
      kind: 'federation',
      wanted: () => wantedOf(links(), gateway()!.parameters),
      revision: links,
      begin: wanted => new LinkRun(wanted, run),
    },
    deps,
  );
}

/** Links within this cluster connect to this node. */
const withHere =
  (reach: Reach, { here }: Pick<FederationControllerDependencies, 'here'>): Reach =>
  async (address, listener) => {
    if (address.host !== '') return reach(address, listener);
    const found = here();
    if (!found.ok) return found;
    const { unlimited, ...place } = found.value;
    return reach({ ...address, ...place, login: address.login === UNLIMITED ? unlimited : address.login }, listener);
  };

/** The links whose upstream an operator has approved or paused. A paused link only cleans up when it is removed. */
function wantedOf(links: readonly FederationLink[], parameters: ClusterGateway['parameters']): WantedLink[] {
  return links.flatMap(link => {
    const consent = upstreamConsent.of(link.parameter, parameters);
    const isPaused = upstreamConsent.isPaused(link.parameter, parameters);
    if (consent === undefined && !isPaused) return [];
    const text = JSON.stringify([consent?.text, link.id, link.upstreamName, link.upstream]);
    return [{ vhost: link.vhost, name: linkId(link), text, link, isPaused }];
  });
}

/** A link, with its current settings. */
interface WantedLink extends SingletonDefinition {
  readonly link: FederationLink;
}

interface LinkRunDependencies extends Omit<LinkDependencies, 'changed'> {
  readonly logger: Logger;
  /** Whether the link still exists, running or paused. */
  readonly isWanted: (name: string) => boolean;
}

/** A link that runs on this node, and its reports. */
class LinkRun implements SingletonRun {
  readonly #wanted: WantedLink;
  readonly #deps: LinkRunDependencies;
  /** Undefined while the link is paused. */
  readonly #carrier: Carrier | undefined;
  #sinceMs: number;

  constructor(wanted: WantedLink, deps: LinkRunDependencies) {
    this.#wanted = wanted;
    this.#deps = deps;
    this.#sinceMs = deps.clock.wallMs();
    const Link = wanted.link.type === 'exchange' ? ExchangeLink : QueueLink;
    this.#carrier = wanted.isPaused ? undefined : new Link(wanted.link, { ...deps, changed: () => this.#tell() });
  }

  get row(): LinkRow {
    const { vhost, name } = this.#wanted;
    return { vhost, name, sinceMs: this.#sinceMs, ...this.#carrier!.progress };
  }

  check(): void {
    this.#carrier?.check();
  }

  async stop(): Promise<void> {
    await this.#carrier?.stop();
    const { link, name } = this.#wanted;
    const { broker, reach, isWanted } = this.#deps;
    // The upstream of a federated queue has its own clients.
    if (link.type === 'queue' || !link.upstream.isCleanedUp || isWanted(name)) return;
    const own = { cluster: broker.serverInfo.uniqueName, vhost: link.vhost };
    await Promise.all(link.upstream.addresses.map(address => removeFromUpstream(reach, address, { link, own })));
  }

  abandon(): void {
    this.#carrier?.abandon();
  }

  /** Logs one line for each change. */
  #tell(): void {
    const { clock, logger } = this.#deps;
    const { state, reason } = this.#carrier!.progress;
    const { type, name, vhost, upstream } = this.#wanted.link;
    this.#sinceMs = clock.wallMs();
    const what = `the link of ${type} '${name}' in vhost '${vhost}' to upstream '${upstream.name}' is ${state}`;
    if (reason === undefined) logger.info({}, what);
    else logger.warn({}, `${what}: ${reason}`);
  }
}
