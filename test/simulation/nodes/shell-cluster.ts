import { expect } from 'vitest';
import type {
  BrokerConnection,
  BrokerSession,
  Delivery,
  Publish,
  QueueDeclareRequest,
  SessionListener,
} from '../../../src/broker/port/broker.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { decodeFormation } from '../../../src/cluster/metadata/formation.ts';
import type { NodeSession } from '../../../src/cluster/node-session/node-session.ts';
import { lastEntries, newestMs } from '../../../src/cluster/recovery/last-entries.ts';
import { becomeSoleVoter, inspectSurvivor, type Survivor } from '../../../src/cluster/recovery/sole-survivor.ts';
import { promoteStore } from '../../../src/cluster/standby/promotion.ts';
import { utf8Decode } from '../../../src/lib/bytes.ts';
import { type GroupId, METADATA_GROUP, type NodeId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { EMPTY_TABLE, type FieldTable } from '../../../src/message/field-table.ts';
import { decodeMessageBlock } from '../../../src/message/message-block.ts';
import { clusterOptions } from '../../../src/node/cluster-options.ts';
import { parseConfig } from '../../../src/node/config/config.ts';
import { plainPublish } from '../../harness/broker/plain-publish.ts';
import '../../harness/overwritten-memory.ts';
import { Network } from './network.ts';
import { ShellDisk, ShellStore } from './shell-disk.ts';
import { ShellNode } from './shell-node.ts';
import { Life, World, WorldClock } from './world.ts';

export interface ShellClusterOptions {
  readonly seed?: number;
  readonly nodes?: number;
  readonly change?: (options: ClusterOptions) => ClusterOptions;
  /** With which the cluster is founded, as by an earlier release; without it the newest. */
  readonly version?: number | undefined;
  /** Where the nodes are, one after the other; without it nowhere. */
  readonly zones?: readonly string[];
}

/** Limits and times as they run in production. */
export function defaultOptions(): ClusterOptions {
  const parsed = parseConfig({ dataDir: '/none' }, {});
  if (!parsed.ok) throw new Error(parsed.error);
  // Simulated clients send less than real ones, but queues must also move here.
  return { ...clusterOptions({ ...parsed.value, shardsPerNode: 1 }), busyPerSecond: 100 };
}

/** Several nodes in one process, over a network and disks that the test holds in its hand. */
export class ShellCluster {
  readonly world = new World();
  readonly random: SeededRandom;
  readonly network: Network;
  readonly log: string[] = [];
  /** Where each node is from its next start on. */
  readonly zones: Map<string, string>;
  readonly #options: ClusterOptions;
  readonly #version: number | undefined;
  readonly #founders: readonly string[];
  #names: readonly string[];
  readonly #nodes = new Map<string, ShellNode>();
  readonly #disks = new Map<string, ShellDisk>();
  /** Nodes that only follow the others. */
  readonly #standbys = new Set<string>();
  #starts = 0;
  #recoveries = 0;

  constructor({ seed = 1, nodes = 3, change = options => options, version, zones = [] }: ShellClusterOptions = {}) {
    this.random = new SeededRandom(seed);
    this.network = new Network(this.world, this.random.fork('network'));
    this.#founders = Array.from({ length: nodes }, (_, i) => `node-${i}`);
    this.#names = this.#founders;
    this.zones = new Map(this.#founders.map((name, i) => [name, zones[i] ?? '']));
    this.#options = change(defaultOptions());
    this.#version = version;
  }

  /** All nodes started, formed and ready to serve. */
  static async formed(options: ShellClusterOptions = {}): Promise<ShellCluster> {
    const cluster = new ShellCluster(options);
    for (const name of cluster.names) cluster.start(name);
    await cluster.allReady();
    return cluster;
  }

  /** The names of all nodes that should be running. */
  get names(): readonly string[] {
    return this.#names;
  }

  get hasZones(): boolean {
    return [...this.zones.values()].some(zone => zone !== '');
  }

  /** One more node starts, and joins by itself. */
  grow(name: string): void {
    this.#names = [...this.#names, name];
    this.start(name);
  }

  /** One more node starts, and joins as a standby. */
  follow(name: string): ShellNode {
    this.#standbys.add(name);
    return this.start(name);
  }

  /** What `warren cluster take-over --accept-loss` does on the machine of a standby that does not run. Returns the time of the moment. */
  async failOver(name: string, untilMs?: number): Promise<number> {
    const atMs = this.node(name).clock.wallMs();
    return this.withDisk(name, async store => {
      const wanted = { clusterId: `taken-over-${this.#recoveries++}`, atMs, untilMs };
      const successor = await promoteStore(store, wanted, { isForReal: true });
      if (!successor.ok) throw new Error(successor.error);
      this.#promoted(name);
      return successor.value.moment.atMs;
    });
  }

  /** Like `failOver`, but the machine fails after this time, and the command may have changed anything from nothing to all. */
  async interruptFailover(name: string, afterMs: number, untilMs?: number): Promise<void> {
    const wanted = { clusterId: `taken-over-${this.#recoveries++}`, atMs: this.node(name).clock.wallMs(), untilMs };
    await this.withDisk(name, async store => {
      void promoteStore(store, wanted, { isForReal: true });
      await new Promise<void>(resolve => this.world.schedule(afterMs, resolve));
    });
    if (decodeFormation(this.diskOf(name).formation!)?.isStandby !== true) this.#promoted(name);
  }

  #promoted(name: string): void {
    this.#standbys.delete(name);
    this.#names = [name];
  }

  /** A node that was removed is stopped, and its disk given away. */
  discard(name: string): void {
    this.#names = this.#names.filter(one => one !== name);
    if (!this.node(name).life.isOver) this.kill(name);
    this.#disks.delete(name);
  }

  node(name: string): ShellNode {
    return this.#nodes.get(name)!;
  }

  /** Nodes whose process runs, without standbys. */
  running(): ShellNode[] {
    return [...this.#nodes.values()].filter(({ name, life }) => !life.isOver && !this.#standbys.has(name));
  }

  start(name: string, peers = this.#founders): ShellNode {
    const disk = this.#disks.get(name) ?? this.replaceDisk(name);
    const options = { ...this.#options, zone: this.zones.get(name) ?? '' };
    const node = new ShellNode(
      {
        name,
        names: peers,
        cluster: options,
        diskMsMax: 2,
        version: this.#version,
        isStandby: this.#standbys.has(name),
      },
      {
        world: this.world,
        network: this.network,
        random: this.random.fork(`${name}/${this.#starts++}`),
        disk,
        log: (from, text) => this.log.push(`${this.world.nowMs.toFixed(1)} ${from}: ${text}`),
        restart: isPromoted => {
          if (isPromoted) this.#promoted(name);
          this.start(name);
        },
      },
    );
    this.#nodes.set(name, node);
    node.start();
    return node;
  }

  /** The node's next start finds an empty disk, with an id of its own. */
  replaceDisk(name: string): ShellDisk {
    const id = `directory-of-${name}-${this.#starts}`;
    const disk = new ShellDisk(id, this.random.fork(id));
    this.#disks.set(name, disk);
    return disk;
  }

  diskOf(name: string): ShellDisk {
    return this.#disks.get(name)!;
  }

  /** The node's next start finds this disk. */
  useDisk(name: string, disk: ShellDisk): void {
    this.#disks.set(name, disk);
  }

  /** For work on a node's disk while no process of the node runs. */
  async withDisk<Value>(name: string, work: (store: ShellStore) => Promise<Value>): Promise<Value> {
    const life = new Life();
    const clock = new WorldClock(this.world, life, 0);
    const store = new ShellStore({
      disk: this.#disks.get(name)!,
      later: callback => this.world.schedule(1, callback, life),
      after: (delayMs, callback) => clock.after(delayMs, callback),
      defer: callback => this.world.schedule(0, callback, life),
      log: text => this.log.push(`${name}: ${text}`),
      failed: reason => {
        throw new Error(`the disk of ${name} failed: ${reason}`);
      },
    });
    const value = await this.world.answer(
      `work on the disk of ${name}`,
      store.settled.then(() => work(store)),
    );
    life.isOver = true;
    store.crash('power');
    return value;
  }

  /** What `warren cluster recover --accept-loss` does on the machine of a node that does not run. */
  async recover(name: string): Promise<Survivor> {
    const atMs = this.node(name).clock.wallMs();
    return this.withDisk(name, async store => {
      const survivor = await inspectSurvivor(store, store.recovered, { checksAll: true });
      if (!survivor.ok) throw new Error(survivor.error);
      const clusterId = `recovered-${this.#recoveries++}`;
      await becomeSoleVoter({ clusterId, atMs, newestMs: newestMs(await lastEntries(store)) }, survivor.value, store);
      return survivor.value;
    });
  }

  /** Whether any one disk may be lost: in each group everybody who votes has the disk that he voted with. */
  get isRedundant(): boolean {
    const machine = this.leaderOf()?.cluster?.replicas.metadata.machine;
    if (machine === undefined || !this.names.every(name => this.#isFilled(name))) return false;
    const isThere = (id: NodeId): boolean => {
      const member = machine.members.get(id);
      return member !== undefined && this.#disks.get(member.name)?.directoryId === member.directoryId;
    };
    return [METADATA_GROUP, ...machine.shards.list().map(({ group }) => group)].every(group => {
      const raft = this.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
      return raft?.isMembershipSettled && raft.membership.voters.length > 2 && raft.membership.voters.every(isThere);
    });
  }

  /** Whether the node has everything again that its disk lacked when it was set back to a copy. */
  #isFilled(name: string): boolean {
    const disk = this.#disks.get(name);
    const replicas = this.node(name).cluster?.replicas;
    if (disk?.isBehind !== true) return true;
    if (disk.isOutdated || replicas === undefined || this.node(name).life.isOver) return false;
    const held = replicas.metadata.machine.shards.heldBy(this.node(name).cluster!.self);
    const groups = [METADATA_GROUP, ...held.map(({ group }) => group)];
    disk.isBehind = !groups.every(group => replicas.driver(group)?.raft.damaged === false);
    return !disk.isBehind;
  }

  /** Groups that the loss of one zone would stop, or that change their members, by the words of their leaders. */
  groupsAtRisk(): string[] {
    const machine = this.leaderOf()?.cluster?.replicas.metadata.machine;
    if (machine === undefined) return ['group 0 has no leader'];
    const there = new Map(this.running().map(({ name, cluster }) => [cluster?.self, this.zones.get(name)]));
    const zones = new Set(this.zones.values());
    return [METADATA_GROUP, ...machine.shards.groups].flatMap(group => {
      const raft = this.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
      if (raft?.isMembershipSettled !== true) return [`group ${group} has no leader, or changes its members`];
      const { voters } = raft.membership;
      const found = voters.map(voter => there.get(voter) ?? 'none');
      const isLeft = (lost: string) => found.filter(zone => zone !== lost && zone !== 'none').length * 2 > found.length;
      return [...zones].every(isLeft) ? [] : [`group ${group} has voters in the zones ${found}`];
    });
  }

  kill(name: string, loss: 'process' | 'power' = 'power'): void {
    this.node(name).kill(loss);
  }

  async allReady(limitMs = 60_000): Promise<void> {
    await this.world.until('all running nodes are ready', () => this.running().every(node => node.isReady), limitMs);
  }

  /** The node that leads the group, by the word of all running nodes that know. */
  leaderOf(group: GroupId = METADATA_GROUP): ShellNode | undefined {
    return this.running().find(({ cluster }) => {
      if (cluster === undefined) return false;
      const driver =
        group === METADATA_GROUP ? cluster.replicas.metadata.driver : cluster.replicas.shard(group)?.driver;
      return driver?.isServing === true;
    });
  }

  /** The group of a durable queue. */
  homeOf(queue: string): GroupId {
    const home = this.running()
      .map(({ cluster }) => cluster?.replicas.metadata.machine.topology.queue('/', queue)?.home)
      .find(found => found !== undefined);
    if (home?.kind !== 'shard') throw new Error(`${queue} is in no shard`);
    return home.group;
  }

  isolate(name: string, noticedMs: number): void {
    for (const other of this.names) if (other !== name) this.network.cut(name, other, noticedMs);
  }

  healAll(): void {
    for (const a of this.names) for (const b of this.names) if (a < b) this.network.heal(a, b);
  }

  client(name: string, clientName?: string): Promise<ShellClient> {
    return this.world.answer(`a client connects to ${name}`, ShellClient.connect(this, this.node(name), clientName));
  }

  idOf(name: string): NodeId {
    return this.node(name).cluster!.self;
  }
}

export interface Received {
  readonly handle: number;
  readonly number: number;
  readonly receipt?: number;
  readonly body: string;
  readonly redelivered: boolean;
}

export const bodyOf = (delivery: Pick<Delivery, 'content' | 'more'>): string => {
  const whole = new Uint8Array(delivery.content.length + delivery.more.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of [delivery.content, ...delivery.more]) {
    whole.set(part, at);
    at += part.length;
  }
  return utf8Decode(decodeMessageBlock(whole).body);
};

/** A client with one connection and one session, whose socket takes whatever it gets after a moment. */
export class ShellClient implements SessionListener {
  readonly #cluster: ShellCluster;
  readonly node: ShellNode;
  connection!: BrokerConnection;
  /** The incarnation of its node that it is a client of. */
  readonly gateway: NodeSession;
  session!: BrokerSession;
  readonly confirmedNumbers = new Set<number>();
  readonly rejectedNumbers = new Set<number>();
  readonly received: Received[] = [];
  readonly cancelledHandles: number[] = [];
  closedReason: string | undefined;
  /** Whether the socket takes what is written to it. */
  isReading = true;
  isHeld = false;
  onDelivery: (received: Received) => void = () => {};
  onResumed: () => void = () => {};
  /** Called when a publish is confirmed or refused. */
  onDecided: (number: number) => void = () => {};
  #sequence = 0;
  #isFlushPlanned = false;

  private constructor(cluster: ShellCluster, node: ShellNode) {
    this.#cluster = cluster;
    this.node = node;
    this.gateway = node.cluster!.nodeSession!;
  }

  static async connect(cluster: ShellCluster, node: ShellNode, clientName?: string): Promise<ShellClient> {
    const client = new ShellClient(cluster, node);
    const connection = await node.connect(
      {
        held: () => {
          client.isHeld = true;
        },
        resumed: () => {
          client.isHeld = false;
          client.onResumed();
        },
        closed: reason => {
          client.closedReason = reason;
          void client.connection.close();
        },
      },
      clientName,
    );
    if (connection === undefined) throw new Error(`${node.name} refuses clients`);
    client.connection = connection;
    client.session = connection.openSession(client);
    return client;
  }

  /** Whether the cluster has removed the client's node, or ended its incarnation. The node may not know that yet. */
  get isOfFencedNode(): boolean {
    const { node, incarnation } = this.gateway.self;
    return this.#cluster.running().some(({ cluster }) => {
      const member = cluster?.replicas.metadata.machine.members.get(node);
      return member !== undefined && (member.standing === 'removed' || member.fencedThrough >= incarnation);
    });
  }

  // ---- Calls ----

  async declareExchange(name: string, type: string, exchangeArguments: FieldTable = EMPTY_TABLE) {
    const request = { name, type, passive: false, durable: true, autoDelete: false, internal: false };
    const declared = this.session.declareExchange({ ...request, arguments: exchangeArguments });
    return this.answer(`declare ${name}`, declared);
  }

  async declare(name: string, more: Partial<Omit<QueueDeclareRequest, 'name' | 'passive'>> = {}) {
    const request = {
      passive: false,
      durable: true,
      exclusive: false,
      autoDelete: false,
      arguments: new Map(),
      ...more,
    };
    return this.answer(`declare ${name}`, this.session.declareQueue({ name, ...request }));
  }

  async count(name: string): Promise<number | string> {
    const declare = { name, passive: true, durable: true, exclusive: false, autoDelete: false, arguments: new Map() };
    const result = await this.answer(`count ${name}`, this.session.declareQueue(declare));
    return result.ok ? result.value.messageCount : result.error.code;
  }

  async bind(queue: string, exchange: string, routingKey: string) {
    return this.answer('bind', this.session.bindQueue({ queue, exchange, routingKey, arguments: new Map() }));
  }

  async consume(queue: string, handle: number, more: { autoAck?: boolean; window?: number } = {}) {
    const { autoAck = false, window } = more;
    const request = { queue, consumer: handle, tag: '', autoAck, exclusive: false, arguments: new Map(), window };
    return this.answer(`consume from ${queue}`, this.session.consume(request));
  }

  async get(queue: string, autoAck = false): Promise<Received | 'empty' | string> {
    const result = await this.answer(`get from ${queue}`, this.session.get({ queue, autoAck, consumer: 99 }));
    if (!result.ok) return result.error.code;
    if (result.value.empty) return 'empty';
    const { delivery } = result.value;
    return { handle: 99, number: delivery.number, body: bodyOf(delivery), redelivered: delivery.redelivered };
  }

  answer<Value>(what: string, promise: Promise<Value>): Promise<Value> {
    return this.#cluster.world.answer(what, promise);
  }

  /** Returns the publish number, or what the broker said instead. */
  publish(
    routingKey: string,
    body: string,
    exchange = '',
    more: Partial<Publish> = {},
  ): number | 'unroutable' | string {
    expect(this.connection.mayPublish).toBe(true);
    const sequence = ++this.#sequence;
    const result = this.session.publish({ ...plainPublish(routingKey, body, { exchange, sequence }), ...more });
    if (result === 'routed') return this.#sequence;
    return result === 'unroutable' ? result : result.code;
  }

  get unanswered(): number {
    return this.#sequence - this.confirmedNumbers.size - this.rejectedNumbers.size;
  }

  settle(received: Received, how: 'settle' | 'return' | 'discard' = 'settle'): void {
    this.session.settle(received.handle, received.number, received.number, how);
  }

  get bodies(): string[] {
    return this.received.map(({ body }) => body);
  }

  // ---- SessionListener ----

  confirmed(first: number, last: number): void {
    for (let number = first; number <= last; number++) this.#decided(this.confirmedNumbers, number);
  }

  queuesGone(first: number, last: number): void {
    this.confirmed(first, last);
  }

  rejected(first: number, last: number): void {
    for (let number = first; number <= last; number++) this.#decided(this.rejectedNumbers, number);
  }

  deliver(delivery: Delivery): void {
    const { consumer: handle, number, redelivered, receipt } = delivery;
    const received = { handle, number, body: bodyOf(delivery), redelivered, ...(receipt && { receipt }) };
    this.received.push(received);
    this.flush();
    this.onDelivery(received);
  }

  timedOut(): void {}

  consumerCancelled(handle: number): void {
    this.cancelledHandles.push(handle);
  }

  /** The socket's turn, a moment later. */
  flush(): void {
    if (this.#isFlushPlanned || !this.isReading) return;
    this.#isFlushPlanned = true;
    this.#cluster.world.schedule(
      1,
      () => {
        this.#isFlushPlanned = false;
        if (this.isReading) this.connection.flushed(this.connection.deliveredMark());
      },
      this.node.life,
    );
  }

  #decided(into: Set<number>, number: number): void {
    expect(this.confirmedNumbers.has(number) || this.rejectedNumbers.has(number)).toBe(false);
    expect(number).toBeGreaterThan(0);
    expect(number).toBeLessThanOrEqual(this.#sequence);
    into.add(number);
    this.onDecided(number);
  }
}
