import type { ShardRecovery } from '../../../src/broker/operators/shard-recovery.ts';
import type { ClusterOptions } from '../../../src/cluster/cluster-options.ts';
import { type GroupId, METADATA_GROUP } from '../../../src/lib/ids.ts';
import { type Random, SeededRandom } from '../../../src/lib/random.ts';
import { epochOf } from '../../../src/raft/epochs.ts';
import type { EntryId } from '../../../src/raft/messages.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import { NOTHING } from '../../../src/replication/replica/raft-start.ts';
import { table, text } from '../../harness/broker/metadata.ts';
import { withFewEntries } from './disasters.ts';
import { holdDecision } from './held-requests.ts';
import { type Received, ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

/**
 * Five nodes lose two replicas of a shard, once or twice, while clients publish, consume and dead-letter messages. The
 * nodes lose their disks, or stay away, or go on behind a network partition. An operator recovers each shard that the
 * command accepts. Meanwhile the operator's node or the survivor fails, the old replicas return at any moment and may fail
 * again, and clients declare queues.
 *
 * - A confirmed message may be missing only if its entry came after the last one that the command has named.
 * - No message is missing that was confirmed after the fence, unless the survivor's disk is lost, too.
 * - An auto-delete queue may be missing only if a leader has served after the end of its consumer's client, and before a recovery.
 * - No queue is declared in a shard that has no leader, while another shard has one.
 */

const STANDBY = 'madrid';
const FAILED = 'failed';
const WORK_MS = 100;
const REPAIR_MS_MAX = 120_000;
/** All nodes know after this time that a shard has no leader. */
const NOTICED_MS = 500;
const NEW_QUEUES_MAX = 4;

export interface LostShardsReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly virtualMs: number;
  readonly confirmed: number;
  /** Confirmed messages that are missing, as announced. */
  readonly lost: number;
  readonly recoveries: number;
  /** Recoveries without a survivor, of a shard that was recovered before, and with a failure during the command. */
  readonly empty: number;
  readonly repeated: number;
  readonly interrupted: number;
  /** Commands during which the missing nodes have returned. */
  readonly overtaken: number;
  /** Queues that were declared while a shard had no leader. */
  readonly declared: number;
}

interface Message {
  readonly queue: string;
  readonly shard: GroupId;
  /** The message is in this entry or an earlier one. */
  readonly entry: EntryId;
}

const isAfter = (a: EntryId, b: EntryId): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

const isOpen = ({ node, closedReason }: ShellClient): boolean => !node.life.isOver && closedReason === undefined;

/** Shorter leases and fewer ticks make a run cheap. Queues stay in their shards. */
export function withShortTimes(options: ClusterOptions): ClusterOptions {
  const { metadata, nodeSession } = options;
  const nodeLeaseMs = 4_000;
  return {
    ...options,
    tickMs: 150,
    metadata: { ...metadata, nodeLeaseMs },
    nodeSession: { ...nodeSession, lease: { ...nodeSession.lease, nodeLeaseMs } },
    balanceAfterMs: 500,
    busyPerSecond: Number.POSITIVE_INFINITY,
  };
}

export async function runLostShards(seed: number): Promise<LostShardsReport> {
  const run = new Run(seed);
  const violation = await run.run().catch((error: Error) => error.message);
  return {
    seed,
    violation: run.violation ?? violation,
    virtualMs: Math.round(run.nowMs),
    confirmed: run.confirmed.size,
    ...run.counts,
  };
}

class Run {
  readonly counts = { lost: 0, recoveries: 0, empty: 0, repeated: 0, interrupted: 0, overtaken: 0, declared: 0 };
  readonly confirmed = new Map<string, Message>();
  violation: string | undefined;
  readonly #cluster: ShellCluster;
  readonly #random: Random;
  readonly #hasStandby: boolean;
  readonly #shardOf = new Map<string, GroupId>();
  readonly #acknowledged = new Set<string>();
  readonly #discarded = new Set<string>();
  readonly #mayBeLost = new Set<string>();
  /** Shards for which the operator has accepted a loss. */
  readonly #recovered = new Set<GroupId>();
  /** The queues that clients publish to. */
  readonly #queues: string[] = [];
  /** The auto-delete queue that the clients of each node consume. */
  readonly #autoDeleteOf = new Map<string, string>();
  readonly #mayBeDeleted = new Set<string>();
  /** The last epoch of its auto-delete queue's shard that each ended client may have used. */
  readonly #endedIn = new Map<ShellClient, number>();
  /** The last time when each shard had a leader. */
  readonly #ledMs = new Map<GroupId, number>();
  /** The last epoch before the current loss. */
  #epochBefore = 0;
  /** Shards that have lost a disk of a later epoch. */
  readonly #lostAgain = new Set<GroupId>();
  /** The last entry of each shard that any replica has applied. */
  readonly #applied = new Map<GroupId, EntryId>();
  /** The epoch in which each replica with entries was seen last. */
  readonly #epochs = new WeakMap<Raft, number>();
  readonly #clients = new Map<string, ShellClient | 'connecting'>();
  /** Nodes that are down or cut off, and have their disks. */
  #away: string[] = [];
  #published = 0;
  #isWorking = true;
  /** Whether consumers keep their messages, so that a loss shows. */
  #areBusy = false;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed).fork('lost shards');
    this.#hasStandby = seed % 5 === 0;
    this.#cluster = new ShellCluster({
      seed,
      nodes: 5,
      change: options => withShortTimes(seed % 2 === 0 ? withFewEntries(options) : options),
    });
  }

  async run(): Promise<string | undefined> {
    const cluster = this.#cluster;
    const { world, names } = cluster;
    for (const name of names) cluster.start(name);
    await cluster.allReady();
    const deadLetters = table({ 'x-dead-letter-exchange': text(''), 'x-dead-letter-routing-key': text(FAILED) });
    const shift = this.#random.integer(0, names.length - 1);
    for (const [i, name] of names.entries()) {
      const client = await cluster.client(name);
      await client.declare(`of-${name}`, { arguments: deadLetters });
      await client.declare(`auto-${name}`, { arguments: deadLetters, autoDelete: true });
      this.#queues.push(`of-${name}`, `auto-${name}`);
      this.#autoDeleteOf.set(names[(i + shift) % names.length]!, `auto-${name}`);
    }
    await (await cluster.client(pick(this.#random, names))).declare(FAILED);
    for (const queue of [...this.#queues, FAILED]) this.#shardOf.set(queue, cluster.homeOf(queue));
    if (this.#hasStandby) cluster.follow(STANDBY);
    this.#work();
    const shard = this.#shardOf.get(pick(this.#random, this.#queues))!;
    for (let round = this.#chance(0.3) ? 2 : 1; round > 0; round--) {
      await world.run(this.#random.integer(500, 2_000));
      await this.#loseMajority(shard);
      await this.#repair();
    }
    await world.run(1_500);
    this.#isWorking = false;
    return this.#check();
  }

  get nowMs(): number {
    return this.#cluster.world.nowMs;
  }

  #chance(share: number): boolean {
    return this.#random.next() < share;
  }

  #lastApplied(shard: GroupId): EntryId {
    let last = this.#applied.get(shard) ?? NOTHING;
    for (const name of this.#cluster.names) {
      const applied = this.#cluster.node(name).cluster?.replicas.shard(shard)?.driver.applied;
      if (applied !== undefined && isAfter(applied, last)) last = applied;
    }
    this.#applied.set(shard, last);
    return last;
  }

  /** Only the survivor takes its log into a later epoch, and no old replica campaigns or leads on a node that knows of the recovery. */
  #checkOldReplicas(): void {
    for (const { name, cluster } of this.#cluster.running()) {
      for (const { group, driver } of cluster?.replicas.shards() ?? []) {
        const { raft } = driver;
        const { epoch = 0, survivor } = cluster!.replicas.metadata.machine.shards.recoveries.get(group) ?? {};
        if (raft.lastId.index === 0) continue;
        const own = epochOf(raft.term);
        const hasEntered = own > (this.#epochs.get(raft) ?? own) && survivor !== raft.id;
        if (hasEntered || (own < epoch && raft.role !== 'follower'))
          this.violation ??= `the old replica of shard ${group} on ${name} takes part as a ${raft.role}`;
        this.#epochs.set(raft, own);
      }
    }
  }

  /** Called regularly, and before nodes fail. */
  #watchLeaders(): void {
    const leaders = this.#cluster
      .running()
      .flatMap(({ cluster }) => [...(cluster?.replicas.shards() ?? [])].filter(({ driver }) => driver.isServing));
    for (const { group } of leaders) this.#ledMs.set(group, this.nowMs);
    for (const client of this.#sent.keys()) {
      const { node, gateway } = client;
      if (!node.life.isOver && !gateway.isEnded) continue;
      const queue = this.#autoDeleteOf.get(node.name)!;
      const shard = this.#shardOf.get(queue)!;
      const { shards } = node.cluster!.replicas.metadata.machine;
      const epoch = this.#endedIn.getOrInsertComputed(client, () => shards.epochOf(shard));
      if (leaders.some(({ group, leaderRole }) => group === shard && leaderRole.epoch <= epoch))
        this.#mayBeDeleted.add(queue);
    }
  }

  #kill(name: string): void {
    this.#watchLeaders();
    this.#cluster.kill(name);
  }

  // ---- Clients ----

  /** Each node has one client. It publishes to all queues, and takes from the queue of its node and from an auto-delete queue. */
  #work(): void {
    if (!this.#isWorking) return;
    this.#cluster.world.schedule(WORK_MS, () => this.#work());
    this.#checkOldReplicas();
    this.#watchLeaders();
    const name = pick(this.#random, this.#cluster.names);
    const node = this.#cluster.node(name);
    const client = this.#clients.get(name);
    if (client === 'connecting' || node.life.isOver) return;
    if (client?.node === node && client.closedReason === undefined) this.#act(client);
    else if (node.isReady) void this.#connect(name);
  }

  readonly #sent = new Map<ShellClient, Map<number, { readonly body: string; readonly queue: string }>>();

  async #connect(name: string): Promise<void> {
    const { world } = this.#cluster;
    this.#clients.set(name, 'connecting');
    const client = await ShellClient.connect(this.#cluster, this.#cluster.node(name));
    this.#clients.set(name, client);
    this.#sent.set(client, new Map());
    client.onDecided = number => {
      const { body, queue } = this.#sent.get(client)!.get(number)!;
      const shard = this.#shardOf.get(queue)!;
      if (client.confirmedNumbers.has(number))
        this.confirmed.set(body, { queue, shard, entry: this.#lastApplied(shard) });
      else if (!this.#recovered.has(shard) && !client.gateway.isEnded && !this.#mayBeDeleted.has(queue))
        this.violation ??= `a publish to shard ${shard}, which was not recovered, is refused`;
    };
    // Some answers come long after a recovery.
    client.onDelivery = received =>
      world.schedule(this.#chance(0.2) ? 5_000 : 100, () => this.#settle(client, received), client.node.life);
    const consumed: string[] = [];
    const consume = (queue: string): void => {
      const request = { tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: 3 };
      void client.session.consume({ queue, consumer: consumed.push(queue), ...request });
    };
    client.consumerCancelled = handle => {
      if (client.gateway.isEnded) return;
      const queue = consumed[handle - 1]!;
      if (!this.#recovered.has(this.#shardOf.get(queue)!))
        this.violation ??= `a consumer of ${queue}, whose shard was not recovered, is cancelled`;
      const again = () => this.#isWorking && client.closedReason === undefined && consume(queue);
      world.schedule(10, again, client.node.life);
    };
    consume(`of-${name}`);
    consume(this.#autoDeleteOf.get(name)!);
  }

  #act(client: ShellClient, queue = pick(this.#random, this.#queues)): void {
    if (!client.connection.mayPublish) return;
    if (client.gateway.topology.queue('/', queue) === undefined) return;
    const body = `${++this.#published}`;
    const number = client.publish(queue, body);
    if (typeof number === 'number') this.#sent.get(client)!.set(number, { body, queue });
  }

  async #declare(name: string): Promise<void> {
    const cluster = this.#cluster;
    const { groups } = cluster.node(name).cluster!.replicas.metadata.machine.shards;
    const isLost = (group: GroupId): boolean => this.nowMs - this.#ledMs.get(group)! > NOTICED_MS;
    this.#watchLeaders();
    const lost = groups.filter(isLost);
    if (lost.length === 0) return;
    const hasChoice = groups.some(group => this.#hasMajorityHere(group));
    const queue = `new-${++this.counts.declared}`;
    if (!(await (await cluster.client(name)).declare(queue)).ok) return;
    const shard = cluster.homeOf(queue);
    this.#shardOf.set(queue, shard);
    this.#queues.push(queue);
    this.#watchLeaders();
    if (hasChoice && lost.includes(shard) && isLost(shard))
      this.violation ??= `${queue} is declared in shard ${shard}, which has no leader`;
  }

  #settle(client: ShellClient, received: Received): void {
    if (!this.#isWorking || client.closedReason !== undefined) return;
    if (this.#areBusy) {
      this.#cluster.world.schedule(500, () => this.#settle(client, received), client.node.life);
      return;
    }
    const isDiscarded = this.#chance(0.4);
    (isDiscarded ? this.#discarded : this.#acknowledged).add(received.body);
    client.settle(received, isDiscarded ? 'discard' : 'settle');
  }

  // ---- Faults ----

  async #loseMajority(shard: GroupId): Promise<void> {
    const cluster = this.#cluster;
    const { world, network, names } = cluster;
    const { members, shards } = cluster.leaderOf()!.cluster!.replicas.metadata.machine;
    const holders = shards.get(shard)!.replicas.map(id => members.get(id)!.name);
    this.#epochBefore = shards.lastEpoch;
    this.#lostAgain.clear();
    const survivor = pick(this.#random, holders);
    const lost = holders.filter(name => name !== survivor);
    if (this.#chance(0.6)) {
      cluster.isolate(survivor, 5_000);
      await world.run(this.#random.integer(100, 2_000));
    }
    const how = pick(this.#random, ['disks', 'all disks', 'one disk', 'down', 'partition']);
    for (const name of lost) if (how !== 'partition') this.#kill(name);
    // The frames that the survivor has missed are lost.
    for (const name of lost) network.cut(name, survivor, 0);
    await world.run(1);
    for (const a of names)
      for (const b of names) if (a < b && !lost.includes(a) && !lost.includes(b)) network.heal(a, b);
    if (how === 'partition') {
      for (const name of lost) for (const other of names) if (!lost.includes(other)) network.cut(name, other, 1_000);
    } else cluster.healAll();
    const emptied = how === 'one disk' ? lost.slice(1) : how.endsWith('disks') ? lost : [];
    this.#away = lost.filter(name => !emptied.includes(name));
    for (const name of emptied) this.#replaceDisk(name);
    if (how !== 'all disks') return;
    await world.until('group 0 has replaced its voters', () => this.#hasAllVoters(METADATA_GROUP, 5));
    this.#replaceDisk(survivor);
  }

  #replaceDisk(name: string): void {
    for (const shard of this.#shardOf.values()) this.#lastApplied(shard);
    for (const { group, leaderRole } of this.#cluster.node(name).cluster?.replicas.shards() ?? [])
      if (leaderRole.epoch > this.#epochBefore) this.#lostAgain.add(group);
    if (!this.#cluster.node(name).life.isOver) this.#kill(name);
    this.#cluster.replaceDisk(name);
    this.#cluster.start(name);
  }

  #bringBack(): void {
    for (const name of this.#away.splice(0)) if (this.#cluster.node(name).life.isOver) this.#cluster.start(name);
    this.#cluster.healAll();
  }

  /** Whether the shard has a leader and a majority among the nodes that are not away. */
  #hasMajorityHere(shard: GroupId): boolean {
    const present = this.#cluster.running().filter(({ name, isReady }) => isReady && !this.#away.includes(name));
    const drivers = present.flatMap(({ cluster }) => cluster!.replicas.driver(shard) ?? []);
    const voters = drivers.find(({ isServing }) => isServing)?.raft.membership.voters ?? [];
    return drivers.filter(({ raft }) => voters.includes(raft.id)).length * 2 > voters.length;
  }

  /** Whether the group has a leader, and this number of voters that run with the disks with which they vote. */
  #hasAllVoters(group: GroupId, count: number): boolean {
    const raft = this.#cluster.leaderOf(group)?.cluster?.replicas.driver(group)?.raft;
    const whole = this.#cluster.running().filter(({ cluster }) => {
      const own = cluster?.replicas.driver(group)?.raft;
      return own?.damaged === false && own.term === raft?.term && raft.membership.voters.includes(own.id);
    });
    return raft?.isMembershipSettled === true && whole.length === count && raft.membership.voters.length === count;
  }

  // ---- The operator ----

  /** Recovers shards until all have their replicas again. */
  async #repair(): Promise<void> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const endMs = world.nowMs + REPAIR_MS_MAX;
    const shards = cluster.node('node-0').cluster?.replicas.metadata?.machine.shards.groups ?? [];
    const all = [...new Set([...shards, ...this.#shardOf.values()])];
    const before = this.counts.recoveries;
    let isFirst = true;
    let returnMs = world.nowMs + (this.#chance(0.15) ? this.#random.integer(0, 8_000) : 12_000);
    while (
      this.#away.length > 0 ||
      !this.#hasAllVoters(METADATA_GROUP, 5) ||
      all.some(one => !this.#hasAllVoters(one, 3))
    ) {
      if (world.nowMs > endMs)
        throw new Error(`shards ${all.filter(one => !this.#hasAllVoters(one, 3))} are not repaired`);
      await world.run(this.#random.integer(100, 700));
      const operators = cluster.running().filter(({ name, isReady }) => isReady && !this.#away.includes(name));
      if (operators.length > 0 && this.counts.declared < NEW_QUEUES_MAX && this.#chance(0.5))
        await this.#declare(pick(this.#random, operators).name);
      for (const shard of operators.length === 0 ? [] : all) {
        const { name } = pick(this.#random, operators);
        // Now and then, the operator tries a shard that works.
        const hasLeader = operators.some(one => one.cluster!.replicas.shard(shard)?.driver.isServing);
        if ((hasLeader && !this.#chance(0.05)) || !(await this.#recover(name, shard, isFirst))) continue;
        isFirst = false;
        break;
      }
      if (this.counts.recoveries > before) returnMs = Math.min(returnMs, world.nowMs + this.#random.integer(0, 2_500));
      if (world.nowMs >= returnMs) this.#bringBack();
    }
  }

  /** Returns whether the operator has accepted a loss. Faults meet only the first command after a loss. */
  async #recover(name: string, shard: GroupId, isFirst: boolean): Promise<boolean> {
    const { world, network } = this.#cluster;
    const { lostShards } = this.#cluster.node(name).cluster!.members;
    const shown = await world.answer('the dry run', lostShards.recover({ shard, acceptsLoss: false }));
    if (!shown.ok) return false;
    this.#accept(shard, shown.value);
    const held = isFirst && this.#away.length === 2 && this.#chance(0.7) ? holdDecision(network) : undefined;
    const command = this.#beginCommand(name, shard);
    if (held !== undefined) {
      await world.until('the survivor is chosen', () => held.isAsked || command.isDone);
      if (held.isAsked) await this.#comeAndGo(shown.value, shard);
      held.release();
    } else if (isFirst) {
      if (this.#away.length > 0 && this.#chance(0.4)) {
        this.counts.overtaken++;
        world.schedule(this.#someTime(), () => this.#bringBack());
      }
      if (this.#chance(0.6)) {
        await this.#interrupt(this.#chance(0.6) ? shown.value.node : name);
        return true;
      }
    }
    await world.until('the command ends', () => command.isDone);
    return true;
  }

  /** The command excuses only the loss of messages that were confirmed before it began, or before all nodes had its fence. */
  #beginCommand(name: string, shard: GroupId): { readonly isDone: boolean } {
    const cluster = this.#cluster;
    const { life, cluster: node } = cluster.node(name);
    const command = { isDone: false };
    let count = this.confirmed.size;
    const awaitFence = (): void => {
      const serving = cluster.running().filter(one => one.cluster?.nodeSession && !this.#away.includes(one.name));
      if (serving.every(one => one.cluster!.replicas.metadata.machine.shards.fences.has(shard)))
        count = this.confirmed.size;
      else if (!command.isDone) cluster.world.schedule(2, awaitFence, life);
    };
    awaitFence();
    void node!.members.lostShards.recover({ shard, acceptsLoss: true }).then(recovered => {
      command.isDone = true;
      if (recovered.ok) this.#excuse(shard, recovered.value, count);
    });
    return command;
  }

  #someTime(): number {
    return this.#random.integer(0, pick(this.#random, [20, 150, 1_500]));
  }

  /** The missing nodes return and serve without the survivor. Mostly, they fail again. */
  async #comeAndGo({ node: survivor }: ShardRecovery, shard: GroupId): Promise<void> {
    const cluster = this.#cluster;
    const { world, network } = cluster;
    const returning = [...this.#away];
    this.counts.overtaken++;
    this.#bringBack();
    await world.until('the missing nodes serve', () =>
      returning.every(name => cluster.node(name).cluster?.nodeSession),
    );
    for (const name of returning) network.cut(name, survivor, 100);
    this.#areBusy = true;
    const endMs = world.nowMs + 6_000;
    const isLed = (): boolean => returning.some(name => cluster.node(name).cluster!.replicas.driver(shard)?.isServing);
    await world.until('a missing node leads', () => isLed() || world.nowMs > endMs);
    const queue = this.#queues.find(one => this.#shardOf.get(one) === shard);
    for (const client of this.#sent.keys()) if (isOpen(client)) this.#act(client, queue);
    await world.run(this.#random.integer(50, 1_000));
    if (this.#chance(0.85)) this.#away = returning;
    for (const name of this.#away) this.#kill(name);
    cluster.healAll();
    this.#areBusy = false;
    // Group 0 refuses the decision until their leases have ended.
    await world.run(this.#random.integer(1_500, 4_500));
  }

  async #interrupt(failing: string): Promise<void> {
    const cluster = this.#cluster;
    this.counts.interrupted++;
    await cluster.world.run(this.#someTime());
    // Group 0 must keep a majority of its disks.
    if (this.#away.length === 2 && this.#chance(0.5)) {
      this.#replaceDisk(failing);
      this.#bringBack();
      return;
    }
    this.#kill(failing);
    if (this.#chance(0.3)) this.#bringBack();
    await cluster.world.run(this.#random.integer(0, 1_500));
    cluster.start(failing);
  }

  #accept(shard: GroupId, recovery: ShardRecovery): void {
    const { counts } = this;
    counts.recoveries++;
    if (recovery.lastEntry === null) counts.empty++;
    if (this.#recovered.has(shard)) counts.repeated++;
    this.#recovered.add(shard);
    for (const { name, cluster } of this.#cluster.running()) {
      const last = cluster?.replicas.driver(shard)?.raft.lastId;
      if (
        last !== undefined &&
        !this.#away.includes(name) &&
        cluster!.nodeSession &&
        isAfter(last, recovery.lastEntry ?? NOTHING)
      )
        this.violation ??= `${name} has more of shard ${shard} than ${recovery.node}`;
    }
    const isCertain = (queue: string): boolean => this.#shardOf.has(queue) && !this.#mayBeDeleted.has(queue);
    const queues = [...this.#shardOf].flatMap(([queue, home]) => (home === shard && isCertain(queue) ? [queue] : []));
    const named = recovery.queues.map(({ name }) => name).filter(isCertain);
    if (queues.sort().join() !== named.sort().join())
      this.violation ??= `the command does not name the queues ${queues} of shard ${shard}`;
    this.#excuse(shard, recovery);
  }

  /** Only the first `count` confirmed messages may be lost. */
  #excuse(shard: GroupId, { lastEntry }: ShardRecovery, count = this.confirmed.size): void {
    const last = lastEntry ?? NOTHING;
    const lacksDeadLetters = shard === this.#shardOf.get(FAILED) && isAfter(this.#lastApplied(shard), last);
    for (const [body, message] of [...this.confirmed].slice(0, count)) {
      const isOnSurvivor = epochOf(message.entry.term) > this.#epochBefore && !this.#lostAgain.has(shard);
      if (message.shard === shard && isAfter(message.entry, last) && !isOnSurvivor) this.#mayBeLost.add(body);
    }
    // A message can become a dead letter before its publisher has the confirm.
    if (lacksDeadLetters) for (const body of this.#discarded) this.#mayBeLost.add(body);
  }

  // ---- The end ----

  async #check(): Promise<string | undefined> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const clients = [...this.#sent.keys()].filter(isOpen);
    await world.until('all publishes are answered', () => clients.every(({ unanswered }) => unanswered === 0));
    await cluster.allReady();
    // The reader comes before the clients close, so that the auto-delete queues stay.
    const reader = await cluster.client('node-0');
    for (const [i, queue] of [...this.#shardOf.keys()].entries()) {
      const consumed = await reader.consume(queue, i + 1);
      this.#watchLeaders();
      if (!consumed.ok && !this.#mayBeDeleted.has(queue)) return `the queue ${queue} is gone`;
    }
    await world.answer('clients close', Promise.all(clients.map(({ connection }) => connection.close())));
    const { fences } = reader.node.cluster!.replicas.metadata.machine.shards;
    if (fences.size > 0) return `shards ${[...fences.keys()]} are still fenced`;
    const missing = (): string[] => {
      const found = new Set(reader.bodies);
      const isDeleted = (queue: string): boolean => reader.gateway.topology.queue('/', queue) === undefined;
      return [...this.confirmed]
        .filter(([body, { queue }]) => !found.has(body) && !this.#acknowledged.has(body) && !isDeleted(queue))
        .map(([body]) => body);
    };
    const unannounced = (): string[] => missing().filter(body => !this.#mayBeLost.has(body));
    // The messages of a node that has just failed return when its lease ends.
    for (let seconds = 0; seconds === 0 || (seconds < 15 && unannounced().length > 0); seconds++)
      await world.run(1_000);
    this.counts.lost = missing().length;
    if (unannounced().length > 0) return `messages are lost without notice: ${unannounced().slice(0, 5)}`;
    if (!this.#hasStandby) return undefined;
    const nowMs = cluster.leaderOf()!.cluster!.members.wallMs();
    const follows = (): boolean => (cluster.node(STANDBY).cluster?.standbys.follower?.state().upToMs ?? 0) > nowMs;
    await world.until('the standby follows again', follows);
    return undefined;
  }
}
