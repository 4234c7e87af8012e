import { isIP } from 'node:net';
import type { ListenerFacts } from '../broker/operators/node-facts.ts';
import { type Formation, isCopy } from '../cluster/metadata/formation.ts';
import { NodeLinks } from '../cluster/node-links.ts';
import type { Clock } from '../lib/clock.ts';
import type { Random } from '../lib/random.ts';
import { failed, succeeded } from '../lib/result.ts';
import { GrpcTransport } from '../replication/transport/grpc-transport.ts';
import { LinkController } from '../replication/transport/link-controller.ts';
import type { PeerAddress } from '../replication/transport/transport.ts';
import { linkControllerOptions, transportBounds } from './cluster-options.ts';
import { type Config, hasSecret } from './config/config.ts';
import { type OpenedPort, remedy } from './listeners/open-port.ts';
import type { RootLogger } from './log/logging.ts';
import type { NodeResources } from './resources.ts';
import { linkSecurity } from './tls/node-links.ts';
import { ownHost } from './tls/peer-check.ts';

export interface NodeNetworkDependencies {
  readonly clock: Clock;
  readonly logger: RootLogger;
  readonly random: Random;
  /** Called once, when an empty node has found its cluster. */
  readonly formed: (formation: Formation) => void;
  /** Called if this data directory cannot join the cluster. The node must stop with this message. */
  readonly impossible: (sentence: string) => void;
}

/** A node's port for other nodes, and its links to them. */
export class NodeNetwork {
  readonly links: NodeLinks;
  /** Makes sure that no node starts with this data directory again, and ends this node after the time. */
  readonly supersede: (reason: string, endsInMs: number) => void;
  readonly #linkController: LinkController;
  /** Undefined without a secret, because nothing would distinguish other nodes from strangers. */
  readonly #transport: GrpcTransport | undefined;
  readonly #logger: RootLogger;
  readonly #hosts: readonly string[];
  readonly #tls: Pick<ListenerFacts, 'isTls' | 'hasSharedKey'>;
  /** A copy of a standby has the name and perhaps the secret of the standby, so the nodes of the primary must never meet it. */
  readonly #isCopy: boolean;
  /** The listeners for other nodes, as shown to operators. */
  listeners: readonly ListenerFacts[] = [];

  constructor(config: Config, resources: NodeResources, deps: NodeNetworkDependencies) {
    const { addresses, formation, identity, pulse, store } = resources;
    const { clock, random } = deps;
    const logger = deps.logger.child({ component: 'links' });
    this.#logger = deps.logger;
    this.#hosts = addresses.cluster;
    this.#isCopy = isCopy(formation);
    this.supersede = (reason, endsInMs) => {
      store.supersede(reason);
      const end = () => deps.impossible(`the data directory ${config.dataDir} must not be used again: ${reason}`);
      if (endsInMs === 0) end();
      else clock.after(endsInMs, end);
    };
    this.links = new NodeLinks(
      {
        nodeName: config.nodeName,
        clusterName: config.clusterName,
        directoryId: store.directoryId,
        newestEntryMs: resources.newestEntryMs,
        address: ownAddress(config, addresses.cluster[0]!),
        peers: config.peers,
        isStandby: config.standby,
        hasSecret: hasSecret(config),
        foundingFault: config.foundingFault,
      },
      {
        logger,
        clock,
        formed: deps.formed,
        impossible: deps.impossible,
        superseded: reason => this.supersede(reason, 0),
      },
      formation,
    );
    this.#linkController = new LinkController(linkControllerOptions(config.nodeName), {
      listener: this.links,
      clock: pulse,
      random: random.fork('links'),
    });
    this.#tls = { isTls: config.tls.nodes !== 'off', hasSharedKey: config.tls.nodes === 'secret' };
    if (!hasSecret(config)) return;
    this.#transport = new GrpcTransport(
      {
        listenHosts: addresses.cluster,
        listenPort: config.listen.clusterPort,
        secret: config.secret,
        secondSecret: config.secondSecret,
        bounds: transportBounds,
      },
      {
        listener: this.#linkController,
        clock,
        random: random.fork('transport'),
        security: linkSecurity(identity, logger, config.tls, () => this.links.version, ownHost(config)),
      },
    );
  }

  /** Opens the port for other nodes. Returns 0 if it stays closed. */
  async listen(): Promise<OpenedPort> {
    if (this.#isCopy) {
      this.#logger.info({}, 'this node is a copy of a standby, and has no links to other nodes');
      return succeeded(0);
    }
    if (this.#transport === undefined) {
      this.#logger.info({}, 'this node has no "secret", so its port for other nodes stays closed');
      return succeeded(0);
    }
    const started = await this.#transport.start();
    if (!started.ok) {
      const advice = remedy(started.error.text, 'listen.clusterPort');
      return failed(`the port for other nodes cannot be opened: ${started.error.text}${advice}`);
    }
    const { port, takenAt } = started.value;
    for (const address of takenAt) {
      const text = `port ${port} for other nodes is in use at ${address}: other nodes cannot reach this node at that address`;
      this.#logger.warn({}, text);
    }
    this.listeners = this.#hosts
      .filter(address => !takenAt.includes(address))
      .map(address => ({ protocol: 'clustering', address, port, ...this.#tls }));
    return succeeded(port);
  }

  /** Connects to the other nodes. */
  dial(): void {
    if (this.#isCopy) return;
    const addPeer = ({ nodeName: peer }: PeerAddress): void =>
      this.links.refused(peer, 'this node has no "secret"; give all nodes and standbys the same one');
    this.links.begin(this.#transport ?? { addPeer, removePeer: () => {} });
  }

  /** Keeps the links open until the process ends, which the other nodes notice at once. */
  stop(): void {
    this.links.stop();
    this.#linkController.close();
  }

  /** Called after `stop` if the process continues. */
  async close(): Promise<void> {
    await this.#transport?.close();
  }
}

/** Returns the address of this node for others: from the list of peers, from its settings, or else where it listens. */
function ownAddress({ nodeName, peers, listen }: Config, host: string): string {
  const own = peers.find(({ name }) => name === nodeName);
  if (own !== undefined) return own.address;
  return listen.clusterAddress || `${isIP(host) === 6 ? `[${host}]` : host}:${listen.clusterPort}`;
}
