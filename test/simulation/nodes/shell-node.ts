import { StoredUsers } from '../../../src/broker/access/stored-users.ts';
import type { BrokerConnection, HoldReason } from '../../../src/broker/port/broker.ts';
import { enter } from '../../../src/broker/port/enter.ts';
import { BrokerFacade } from '../../../src/broker/service/broker-facade.ts';
import { BrokerService } from '../../../src/broker/service/broker-service.ts';
import { ClusterNode } from '../../../src/cluster/cluster-node.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { decodeFormation, encodeFormation, type Formation } from '../../../src/cluster/metadata/formation.ts';
import { NamedClients } from '../../../src/cluster/named-clients.ts';
import { NodeLinks } from '../../../src/cluster/node-links.ts';
import { lastEntries, newestMs } from '../../../src/cluster/recovery/last-entries.ts';
import { finishPromotion } from '../../../src/cluster/standby/promotion.ts';
import type { QueueId } from '../../../src/lib/ids.ts';
import { Pulse } from '../../../src/lib/pulse.ts';
import type { Random } from '../../../src/lib/random.ts';
import { succeeded } from '../../../src/lib/result.ts';
import { linkControllerOptions, pulseOptions } from '../../../src/node/cluster-options.ts';
import { LoopLoad } from '../../../src/node/health/loop-load.ts';
import { SystemPasswordHasher } from '../../../src/node/password-hasher.ts';
import { LinkController } from '../../../src/replication/transport/link-controller.ts';
import type { Transport } from '../../../src/replication/transport/transport.ts';
import { noAudit } from '../../harness/broker/audit.ts';
import { SERVER_INFO } from '../../harness/broker/session-client.ts';
import type { Network } from './network.ts';
import { type ShellDisk, ShellStore } from './shell-disk.ts';
import { Life, type World, WorldClock } from './world.ts';

export interface ShellNodeOptions {
  readonly name: string;
  readonly names: readonly string[];
  readonly cluster: ClusterOptions;
  readonly diskMsMax: number;
  /** With which the cluster is founded; without it the newest. */
  readonly version?: number | undefined;
  /** Whether it joins as a standby. */
  readonly isStandby?: boolean;
}

export interface ShellNodeDependencies {
  readonly world: World;
  readonly network: Network;
  readonly random: Random;
  readonly disk: ShellDisk;
  readonly log: (node: string, text: string) => void;
  /** Called when a standby has ended to start again: before and after the work of a failover on its disk. */
  readonly restart: (isPromoted: boolean) => void;
}

/** One life of one node's process: what `node.ts` puts together, without sockets and files. */
export class ShellNode {
  readonly name: string;
  readonly life = new Life();
  readonly broker: BrokerFacade;
  readonly store: ShellStore;
  readonly memory: { isShort: boolean; recordBudget?: number } = { isShort: false };
  readonly clock: WorldClock;
  readonly loop: LoopLoad;
  /** The publishes and deliveries per second in the shards that the node leads which would fill its event loop. */
  capacity = 120;
  cluster: ClusterNode | undefined;
  /** The sentence with which the node has stopped. */
  refusal: string | undefined;
  readonly #options: ShellNodeOptions;
  readonly #deps: ShellNodeDependencies;
  readonly #pulse: Pulse;
  #newestEntryMs = 0;
  #tokens = 0;
  #diskFreeMs = 0;
  /** Longest time that a write takes. */
  diskMsMax: number;
  /** Each write takes this much longer. */
  diskMsMin = 0;
  /** The answer of the other nodes when they are asked for the messages that wait for their clients. */
  giveBackElsewhere: (queue: QueueId) => Promise<boolean> = async () => true;

  constructor(options: ShellNodeOptions, deps: ShellNodeDependencies) {
    this.#options = options;
    this.#deps = deps;
    this.name = options.name;
    this.diskMsMax = options.diskMsMax;
    this.broker = new BrokerFacade({ ...SERVER_INFO, nodeName: options.name });
    this.clock = new WorldClock(deps.world, this.life, deps.random.integer(0, 1_000_000));
    this.loop = this.#modelLoop();
    this.#pulse = new Pulse(pulseOptions, this.clock);
    this.store = new ShellStore({
      disk: deps.disk,
      monotonicMs: () => this.clock.monotonicMs(),
      later: callback => this.#onDisk(callback),
      after: (delayMs, callback) => this.clock.after(delayMs, callback),
      defer: callback => deps.world.schedule(0, callback, this.life),
      log: text => deps.log(this.name, text),
      failed: reason => {
        deps.log(this.name, reason);
        this.kill('process');
      },
    });
  }

  start(): void {
    const { superseded } = this.#deps.disk;
    if (superseded === undefined) void this.#start();
    else this.#end(superseded);
  }

  /** The node stops by itself. */
  #end(reason: string): void {
    this.refusal ??= reason;
    this.#deps.world.schedule(0, () => this.kill('process'), this.life);
  }

  #restart(isPromoted: boolean): void {
    this.kill('process');
    this.#deps.restart(isPromoted);
  }

  #supersede(reason: string, endsInMs: number): void {
    this.#deps.disk.superseded = reason;
    if (endsInMs === 0) this.#end(reason);
    else this.clock.after(endsInMs, () => this.#end(reason));
  }

  async #start(): Promise<void> {
    this.#newestEntryMs = newestMs(await lastEntries(this.store));
    const { name, names } = this.#options;
    const saved = this.store.formation;
    const formation = saved && decodeFormation(saved);
    if (formation?.isStandby || formation?.recoveries?.at(-1)?.by === name) {
      await this.store.settled;
      const finished = await finishPromotion(this.store);
      if (!finished.ok) this.#end(finished.error);
      else if (finished.value) this.#restart(true);
      if (!finished.ok || finished.value) return;
    }
    const links: NodeLinks = new NodeLinks(
      {
        nodeName: name,
        clusterName: 'shell',
        directoryId: this.store.directoryId,
        newestEntryMs: this.#newestEntryMs,
        address: `${name}:1`,
        peers: names.map(peer => ({ name: peer, address: `${peer}:1` })),
        isStandby: this.#options.isStandby === true,
      },
      {
        logger: this.#logger(),
        formed: found => {
          const version = found.hasJoined ? found.version : (this.#options.version ?? found.version);
          void this.#formed({ ...found, version }, links);
        },
        clock: this.clock,
        impossible: reason => this.#end(reason),
        superseded: reason => this.#supersede(reason, 0),
      },
      formation,
    );
    const begin = async (): Promise<void> => {
      await this.store.settled;
      if (formation !== undefined) await this.#join(formation, links);
      links.begin(NO_DIALLING);
      const keeper = new LinkController(linkControllerOptions(name), {
        listener: links,
        clock: this.#pulse,
        random: this.#deps.random.fork('links'),
      });
      this.#deps.network.join(name, keeper, this.life);
    };
    void begin();
  }

  /** The process is gone, as with kill -9; or the machine with it, and what was not synced. */
  kill(loss: 'process' | 'power' = 'power'): void {
    this.life.isOver = true;
    this.store.crash(loss);
    this.#deps.network.leave(this.name);
  }

  get isReady(): boolean {
    return this.cluster?.hasLeaders() === true && this.hold() === undefined && this.broker.service !== undefined;
  }

  /** As in `node.ts`: why publishes on this node have to wait. */
  hold(): HoldReason | undefined {
    if (!this.cluster?.nodeSession?.mayRoute()) return { kind: 'no-routing-lease' };
    const { hold } = this.cluster.standbys;
    if (hold !== undefined) return { kind: 'alarm', text: hold };
    return this.cluster.nodesShortOfSpace().length > 0 ? { kind: 'alarm', text: 'low on disk' } : undefined;
  }

  /** `closed` is called when the node gives the client up. */
  async connect(
    listener: {
      held?: () => void;
      resumed?: () => void;
      closed: (reason: string) => void;
    },
    clientName?: string,
  ): Promise<BrokerConnection | undefined> {
    const request = { vhost: '/', protocol: 'shell', peerAddress: '', clientName };
    const { held = () => {}, resumed = () => {}, closed } = listener;
    const connected = await enter(this.broker, succeeded({ user: 'guest', proof: 'guest' }), request, {
      held,
      resumed,
      closed,
      dismissed: closed,
    });
    return connected.ok ? connected.value : undefined;
  }

  async #formed(formation: Formation, links: NodeLinks): Promise<void> {
    await this.store.saveFormation(encodeFormation(formation));
    await this.#join(formation, links);
  }

  /** Simulated work takes no time, so the work of the event loop follows from the load. */
  #modelLoop(): LoopLoad {
    const nowMs = (): number => this.clock.monotonicMs();
    let readMs = nowMs();
    let workedMs = 0;
    return new LoopLoad(nowMs, () => {
      const led = [...(this.cluster?.replicas.shards() ?? [])].filter(({ driver }) => driver.isServing);
      const load = led.reduce((sum, { machine }) => sum + this.cluster!.rates.load(machine), 0);
      workedMs += (nowMs() - readMs) * Math.min(1, load / this.capacity);
      readMs = nowMs();
      return { activeMs: workedMs, cpuMs: workedMs };
    });
  }

  async #join(formation: Formation, links: NodeLinks): Promise<void> {
    const { world, random } = this.#deps;
    const self = formation.members.find(({ directoryId }) => directoryId === this.store.directoryId)!;
    const cluster = new ClusterNode(this.#options.cluster, formation, self.id, {
      store: this.store,
      newestEntryMs: this.#newestEntryMs,
      memory: this.memory,
      loop: this.loop,
      cpuMs: () => 0,
      clock: this.#pulse,
      random: random.fork('cluster'),
      logger: this.#logger(),
      defer: callback => world.schedule(0, callback, this.life),
      inTurn: callback => world.schedule(0, callback, this.life),
      newToken: () => `${this.name}-${random.integer(0, 1_000_000)}-${this.#tokens++}`,
      newSpillFile: () => ({ write: () => 0, read: () => new Uint8Array(0), reset: () => {}, close: () => {} }),
      listener: {
        nodeSessionStarted: nodeSession => {
          const namedClients = new NamedClients(cluster, {
            displace: async client => this.broker.service?.displace(client),
            nextTurn: () => new Promise(resolve => world.schedule(0, resolve, this.life)),
          });
          const service = new BrokerService(
            {
              serverInfo: this.broker.serverInfo,
              bodyBytesMax: 1024 * 1024,
              connectionsMax: 1_000,
              loopbackUsers: [],
              consumerTimeoutMs: 0,
              ahead: { messagesMax: 20, bytesMax: 10_000, bytesFirst: 5_000, nodeBytesMax: 40_000 },
            },
            {
              audit: noAudit(),
              gateway: nodeSession,
              randomBytes: () => Uint8Array.from({ length: 16 }, () => random.integer(0, 255)),
              isLoopback: () => true,
              sources: [new StoredUsers(nodeSession.access, new SystemPasswordHasher())],
              loginRefused: () => {},
              displaceElsewhere: client => namedClients.displaceElsewhere(client),
              refusal: () => cluster.standbys.refusal,
              giveBackElsewhere: queue => this.giveBackElsewhere(queue),
              wallMs: () => this.clock.wallMs(),
              monotonicMs: () => this.clock.monotonicMs(),
              after: (delayMs, callback) => this.clock.after(delayMs, callback),
            },
          );
          service.hold(this.hold());
          service.setSuspended(cluster.standbys.clients.areSuspended);
          this.broker.serve(service);
        },
        nodeSessionEnded: reason => {
          const service = this.broker.service;
          this.broker.serve(undefined);
          service?.expel(reason);
        },
        reconciled: () => {
          links.reconcile();
          this.broker.service?.hold(this.hold());
          this.broker.service?.setSuspended(cluster.standbys.clients.areSuspended);
          if (cluster.standbys.clients.areDismissed) this.broker.service?.dismissAll();
          this.broker.service?.roomMade();
          this.broker.service?.offerRefused();
        },
        roomMade: () => this.broker.service?.roomMade(),
        accessChanged: () => this.broker.service?.recheckAccess(),
        queueMoved: queue => this.broker.service?.queueMoved(queue),
        membersChanged: () => links.membersChanged(),
        switchoverAccepted: () => this.#restart(false),
        superseded: (reason, endsInMs) => this.#supersede(reason, endsInMs),
      },
    });
    await cluster.start();
    this.cluster = cluster;
    links.attach(cluster);
  }

  /** Writes take a while, one after the other. */
  #onDisk(callback: () => void): void {
    const { world, random } = this.#deps;
    this.#diskFreeMs = Math.max(this.#diskFreeMs, world.nowMs + this.diskMsMin + random.next() * this.diskMsMax);
    world.schedule(this.#diskFreeMs - world.nowMs, callback, this.life);
  }

  /** Writes nothing for this time. */
  hangDisk(ms: number): void {
    this.#diskFreeMs = Math.max(this.#diskFreeMs, this.#deps.world.nowMs + ms);
  }

  #logger() {
    const write = (fields: object, text: string): void =>
      this.#deps.log(
        this.name,
        `${text} ${JSON.stringify(fields, (_, value) => (value instanceof Error ? value.message : value))}`,
      );
    return { info: write, warn: write, error: write };
  }
}

/** The network links processes by itself. */
const NO_DIALLING: Transport = {
  start: async () => ({ ok: true, value: { port: 1, takenAt: [] } }),
  addPeer: () => {},
  removePeer: () => {},
  link: () => undefined,
  close: async () => {},
};
