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
import { type Received, ShellClient, ShellCluster } from './shell-cluster.ts';
import { pick } from './workload/worker.ts';

/**
 * Five nodes lose two replicas of a shard, once or twice, while clients publish, consume and dead-letter messages. The
 * nodes lose their disks, or stay away, or go on behind a network partition. An operator recovers each shard that the
 * command accepts. Meanwhile the operator's node or the survivor fails, and the old replicas return.
 *
 * A confirmed message may be missing only if its entry came after the last one that the command has named.
 */

const STANDBY = 'madrid';
const FAILED = 'failed';
const WORK_MS = 100;
const REPAIR_MS_MAX = 120_000;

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
}

interface Message {
  readonly shard: GroupId;
  /** The message is in this entry or an earlier one. */
  readonly entry: EntryId;
}

const isAfter = (a: EntryId, b: EntryId): boolean => a.term > b.term || (a.term === b.term && a.index > b.index);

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
  readonly counts = { lost: 0, recoveries: 0, empty: 0, repeated: 0, interrupted: 0 };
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
  /** The last entry of each shard that any replica has applied. */
  readonly #applied = new Map<GroupId, EntryId>();
  /** The epoch in which each replica with entries was seen last. */
  readonly #epochs = new WeakMap<Raft, number>();
  readonly #clients = new Map<string, ShellClient | 'connecting'>();
  /** Nodes that are down or cut off, and have their disks. */
  #away: string[] = [];
  #published = 0;
  #isWorking = true;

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
    for (const name of names) await (await cluster.client(name)).declare(`of-${name}`, { arguments: deadLetters });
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

  get #queues(): string[] {
    return this.#cluster.names.map(name => `of-${name}`);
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

  // ---- Clients ----

  /** Each node has one client. It publishes to all queues, and takes from the queue of its node. */
  #work(): void {
    if (!this.#isWorking) return;
    this.#cluster.world.schedule(WORK_MS, () => this.#work());
    this.#checkOldReplicas();
    const name = pick(this.#random, this.#cluster.names);
    const node = this.#cluster.node(name);
    const client = this.#clients.get(name);
    if (client === 'connecting' || node.life.isOver) return;
    if (client?.node === node && client.closedReason === undefined) this.#act(client);
    else if (node.isReady) void this.#connect(name);
  }

  readonly #sent = new Map<ShellClient, Map<number, { readonly body: string; readonly shard: GroupId }>>();

  async #connect(name: string): Promise<void> {
    const { world } = this.#cluster;
    this.#clients.set(name, 'connecting');
    const client = await ShellClient.connect(this.#cluster, this.#cluster.node(name));
    this.#clients.set(name, client);
    this.#sent.set(client, new Map());
    client.onDecided = number => {
      const { body, shard } = this.#sent.get(client)!.get(number)!;
      if (client.confirmedNumbers.has(number)) this.confirmed.set(body, { shard, entry: this.#lastApplied(shard) });
      else if (!this.#recovered.has(shard) && !client.gateway.isEnded)
        this.violation ??= `a publish to shard ${shard}, which was not recovered, is refused`;
    };
    // Some answers come long after a recovery.
    client.onDelivery = received =>
      world.schedule(this.#chance(0.2) ? 5_000 : 100, () => this.#settle(client, received), client.node.life);
    let handle = 0;
    const consume = (): void => {
      const request = { tag: '', autoAck: false, exclusive: false, arguments: new Map(), window: 3 };
      void client.session.consume({ queue: `of-${name}`, consumer: ++handle, ...request });
    };
    client.consumerCancelled = () => {
      if (client.gateway.isEnded) return;
      if (!this.#recovered.has(this.#shardOf.get(`of-${name}`)!))
        this.violation ??= `a consumer of of-${name}, whose shard was not recovered, is cancelled`;
      world.schedule(10, () => this.#isWorking && client.closedReason === undefined && consume(), client.node.life);
    };
    consume();
  }

  #act(client: ShellClient): void {
    if (!client.connection.mayPublish) return;
    const queue = pick(this.#random, this.#queues);
    const body = `${++this.#published}`;
    const number = client.publish(queue, body);
    if (typeof number === 'number') this.#sent.get(client)!.set(number, { body, shard: this.#shardOf.get(queue)! });
  }

  #settle(client: ShellClient, received: Received): void {
    if (!this.#isWorking || client.closedReason !== undefined) return;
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
    const survivor = pick(this.#random, holders);
    const lost = holders.filter(name => name !== survivor);
    if (this.#chance(0.6)) {
      cluster.isolate(survivor, 5_000);
      await world.run(this.#random.integer(100, 2_000));
    }
    const how = pick(this.#random, ['disks', 'all disks', 'one disk', 'down', 'partition']);
    for (const name of lost) if (how !== 'partition') cluster.kill(name);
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
    if (!this.#cluster.node(name).life.isOver) this.#cluster.kill(name);
    this.#cluster.replaceDisk(name);
    this.#cluster.start(name);
  }

  #bringBack(): void {
    for (const name of this.#away.splice(0)) if (this.#cluster.node(name).life.isOver) this.#cluster.start(name);
    this.#cluster.healAll();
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
    let mayFail = this.#chance(0.6);
    let returnMs = world.nowMs + 12_000;
    while (
      this.#away.length > 0 ||
      !this.#hasAllVoters(METADATA_GROUP, 5) ||
      all.some(one => !this.#hasAllVoters(one, 3))
    ) {
      if (world.nowMs > endMs)
        throw new Error(`shards ${all.filter(one => !this.#hasAllVoters(one, 3))} are not repaired`);
      await world.run(this.#random.integer(100, 700));
      const operators = cluster.running().filter(({ name, isReady }) => isReady && !this.#away.includes(name));
      for (const shard of operators.length === 0 ? [] : all) {
        const { name } = pick(this.#random, operators);
        // Now and then, the operator tries a shard that works.
        const hasLeader = operators.some(one => one.cluster!.replicas.shard(shard)?.driver.isServing);
        if ((hasLeader && !this.#chance(0.05)) || !(await this.#recover(name, shard, mayFail))) continue;
        mayFail = false;
        break;
      }
      if (this.counts.recoveries > before) returnMs = Math.min(returnMs, world.nowMs + this.#random.integer(0, 2_500));
      if (world.nowMs >= returnMs) this.#bringBack();
    }
  }

  /** Returns whether the operator has accepted a loss. */
  async #recover(name: string, shard: GroupId, mayFail: boolean): Promise<boolean> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const { lostShards } = cluster.node(name).cluster!.members;
    const shown = await world.answer('the dry run', lostShards.recover({ shard, acceptsLoss: false }));
    if (!shown.ok) return false;
    this.#accept(shard, shown.value);
    const done = lostShards.recover({ shard, acceptsLoss: true });
    if (!mayFail) {
      const recovered = await world.answer('the recovery', done);
      if (recovered.ok) this.#excuse(shard, recovered.value);
      return true;
    }
    this.counts.interrupted++;
    await world.run(this.#random.integer(0, pick(this.#random, [20, 150, 1_500])));
    const failing = this.#chance(0.7) ? shown.value.node : name;
    // Group 0 must keep a majority of its disks.
    if (this.#away.length === 2 && this.#chance(0.5)) {
      this.#replaceDisk(failing);
      this.#bringBack();
    } else {
      cluster.kill(failing);
      if (this.#chance(0.3)) this.#bringBack();
      await world.run(this.#random.integer(0, 1_500));
      cluster.start(failing);
    }
    return true;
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
    const queues = [...this.#shardOf].flatMap(([queue, home]) => (home === shard ? [queue] : []));
    if (
      queues.sort().join() !==
      recovery.queues
        .map(({ name }) => name)
        .sort()
        .join()
    )
      this.violation ??= `the command does not name the queues ${queues} of shard ${shard}`;
    this.#excuse(shard, recovery);
  }

  #excuse(shard: GroupId, { lastEntry }: ShardRecovery): void {
    const last = lastEntry ?? NOTHING;
    const lacksDeadLetters = shard === this.#shardOf.get(FAILED) && isAfter(this.#lastApplied(shard), last);
    for (const [body, message] of this.confirmed)
      if (message.shard === shard && isAfter(message.entry, last)) this.#mayBeLost.add(body);
    // A message can become a dead letter before its publisher has the confirm.
    if (lacksDeadLetters) for (const body of this.#discarded) this.#mayBeLost.add(body);
  }

  // ---- The end ----

  async #check(): Promise<string | undefined> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const clients = [...this.#sent.keys()].filter(one => !one.node.life.isOver && one.closedReason === undefined);
    await world.until('all publishes are answered', () => clients.every(({ unanswered }) => unanswered === 0));
    await world.answer('clients close', Promise.all(clients.map(({ connection }) => connection.close())));
    await cluster.allReady();
    const reader = await cluster.client('node-0');
    for (const [i, queue] of [...this.#shardOf.keys()].entries()) await reader.consume(queue, i + 1);
    const missing = (): string[] => {
      const found = new Set(reader.bodies);
      return [...this.confirmed.keys()].filter(body => !found.has(body) && !this.#acknowledged.has(body));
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
