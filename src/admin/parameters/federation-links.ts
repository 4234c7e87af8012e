import type { LinkRow } from '../../broker/operators/link-row.ts';
import type { NodeId } from '../../lib/ids.ts';
import { type FederationLink, linkId } from '../../service-definitions/federation/links.ts';
import { upstreamConsent } from '../../service-definitions/federation/upstream.ts';
import { type FederationGateway, WantedLinks } from '../../service-definitions/federation/wanted-links.ts';
import type { ClusterQueries } from '../rows/cluster-queries.ts';

/** A link as shown to operators, whichever node runs it. */
export interface LinkStatus {
  readonly id: string;
  readonly vhost: string;
  readonly link: FederationLink;
  /** `paused` means that no operator has consented to the current definition of its upstream. */
  readonly state: LinkRow['state'] | 'paused';
  readonly reason: string | undefined;
  /** Undefined while no node runs it. */
  readonly run: (LinkRow & { readonly node: string }) | undefined;
}

export interface FederationAdministrationDependencies {
  readonly gateway: FederationGateway;
  readonly queries: Pick<ClusterQueries, 'running'>;
  readonly nodeName: (node: NodeId) => string;
}

const PAUSED = 'its upstream is paused: resume it with warren federation resume';
const NOT_YET = 'no node runs it yet';

/** The federation links that policies and upstreams define. */
export class FederationLinks {
  readonly #deps: FederationAdministrationDependencies;
  readonly #wanted = new WantedLinks();

  constructor(deps: FederationAdministrationDependencies) {
    this.#deps = deps;
  }

  /** Returns the links of a vhost, whatever their state. */
  links(vhost: string): readonly FederationLink[] {
    return this.#wanted.of(this.#deps.gateway).filter(link => link.vhost === vhost);
  }

  async list(): Promise<readonly LinkStatus[]> {
    const rows = new Map<string, LinkRow & { readonly node: NodeId }>();
    for (const row of await this.#deps.queries.running('federation')) {
      const key = keyOf(row);
      // While a link moves to another node, both nodes may report it.
      if ((rows.get(key)?.sinceMs ?? 0) <= row.sinceMs) rows.set(key, row);
    }
    return this.#wanted.of(this.#deps.gateway).map(link => {
      const id = linkId(link);
      return this.#statusOf(link, id, rows.get(keyOf({ vhost: link.vhost, name: id })));
    });
  }

  #statusOf(link: FederationLink, id: string, row: (LinkRow & { readonly node: NodeId }) | undefined): LinkStatus {
    const { gateway, nodeName } = this.#deps;
    const shown = { id, vhost: link.vhost, link };
    if (upstreamConsent.of(link.parameter, gateway.parameters) === undefined) {
      return { ...shown, state: 'paused', reason: PAUSED, run: undefined };
    }
    if (row === undefined) return { ...shown, state: 'starting', reason: NOT_YET, run: undefined };
    return { ...shown, state: row.state, reason: row.reason, run: { ...row, node: nodeName(row.node) } };
  }
}

const keyOf = ({ vhost, name }: Pick<LinkRow, 'vhost' | 'name'>): string => JSON.stringify([vhost, name]);
