import type { ClientName } from '../broker/service/broker-service.ts';
import type { ClusterNode } from './cluster-node.ts';
import { SHORT_TIMEOUT_MS } from './peers/node-calls.ts';

/** The number of clients in one call. With names of any length, the call stays below its size limit. */
const CLIENTS_PER_CALL = 40;
const CALL = 'displace';

export interface NamedClientsDependencies {
  /** Ends the client's connection to this node. */
  readonly displace: (client: ClientName) => Promise<void>;
  readonly nextTurn: () => Promise<void>;
}

/** Gives certain clients only one connection in the cluster: a node tells the others which clients it accepts, many at a time. */
export class NamedClients {
  readonly #node: Pick<ClusterNode, 'calls' | 'peers'>;
  readonly #deps: NamedClientsDependencies;
  #coming: ClientName[] = [];
  #told: Promise<void> = Promise.resolve();

  constructor(node: Pick<ClusterNode, 'calls' | 'peers'>, deps: NamedClientsDependencies) {
    this.#node = node;
    this.#deps = deps;
    node.calls.handle(CALL, async (clients: readonly ClientName[]) => {
      await Promise.all(clients.map(client => deps.displace(client)));
      return true;
    });
  }

  /** Ends the client's other connections. A node that does not answer loses its clients soon, when it is fenced (R24). */
  displaceElsewhere(client: ClientName): Promise<void> {
    this.#coming.push(client);
    if (this.#coming.length === 1) this.#told = this.#deps.nextTurn().then(() => this.#tell());
    return this.#told;
  }

  async #tell(): Promise<void> {
    const clients = this.#coming;
    this.#coming = [];
    const calls: Promise<unknown>[] = [];
    for (let at = 0; at < clients.length; at += CLIENTS_PER_CALL) {
      const some = clients.slice(at, at + CLIENTS_PER_CALL);
      calls.push(this.#node.calls.all(CALL, some, this.#node.peers.nodes(), SHORT_TIMEOUT_MS));
    }
    await Promise.all(calls);
  }
}
