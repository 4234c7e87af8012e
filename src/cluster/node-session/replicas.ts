import { shardOf } from '../../broker/records/topology-records.ts';
import { type GroupId, type LogIndex, METADATA_GROUP, type NodeId, type QueueId } from '../../lib/ids.ts';
import { runToEnd } from '../../lib/steps.ts';
import type { ShardEffects } from '../../queue/commands/effects.ts';
import type { BundleSizes } from '../../queue/commands/limits.ts';
import { ShardMachine } from '../../queue/shard-machine.ts';
import type { Page } from '../../raft/checkpoint.ts';
import { membersOf, NO_MEMBERS } from '../../raft/membership.ts';
import type { Membership } from '../../raft/messages.ts';
import type { TermHistory } from '../../raft/term-history.ts';
import { emptyReplica, isGivenUp, isInUse, markMissing } from '../../replication/replica/given-up.ts';
import type { GroupDriver } from '../../replication/replica/group-driver.ts';
import type { GroupHost } from '../../replication/replica/group-host.ts';
import { type CleaningOptions, JournalCleaner } from '../../replication/replica/journal-cleaner.ts';
import { RefillPace } from '../../replication/replica/refill-pace.ts';
import {
  Replica,
  type ReplicaDependencies,
  type ReplicaOptions,
  type Replicate,
} from '../../replication/replica/replica.ts';
import {
  type LostReplica,
  type ReplicaStart,
  recoverReplica,
  waitForLeader,
} from '../../replication/replica/replica-start.ts';
import type { SnapshotChunk, SnapshotRequest } from '../../replication/replica/snapshot-codec.ts';
import { StragglerSweep, type SweepOptions } from '../../replication/replica/straggler-sweep.ts';
import { FrameKind } from '../../replication/transport/frames.ts';
import { type Formation, metadataMembership } from '../metadata/formation.ts';
import type { ReportedTime } from '../metadata/lease-frames.ts';
import {
  MetadataGroup,
  type MetadataGroupDependencies,
  type MetadataGroupOptions,
} from '../metadata/metadata-group.ts';
import { MetadataMachine } from '../metadata/metadata-machine.ts';
import type { MetadataEffects } from '../metadata/metadata-replies.ts';
import { addLiveBodies, ReplicatedShard, type ReplicatedShardDependencies } from '../shard/replicated-shard.ts';
import { StateComparison } from '../shard/state-comparison.ts';
import { decodeCut, encodeCut, HistoryCapacity, type HistoryCapacityOptions } from './history-capacity.ts';
import { lacksMessages } from './missing-messages.ts';

export interface ReplicasOptions {
  readonly self: NodeId;
  readonly formation: Formation;
  readonly replica: ReplicaOptions;
  readonly metadata: Omit<MetadataGroupOptions, 'formation'>;
  readonly cleaning: CleaningOptions & SweepOptions & HistoryCapacityOptions;
  readonly refillBytesPerSecond: number;
  readonly bodyCacheBytesMax: number;
  readonly bundles: BundleSizes;
}

/** For a standby, which has a replica of every shard. */
export interface FollowedGroups {
  /** The groups of which the standby has heard. Its own copy of the shard map may be older. */
  readonly groups: () => Iterable<GroupId>;
  /** Returns the last entry of a group that the standby may apply. */
  readonly heldAt: (group: GroupId) => LogIndex;
  /** False once the standby has agreed to take over with the logs that it has. */
  readonly takesSnapshots: boolean;
}

export interface ReplicasDependencies
  extends Omit<ReplicaDependencies, 'wake' | 'isStandby' | 'refillPace'>,
    Omit<ReplicatedShardDependencies, 'logger' | 'machine' | 'replicate' | 'version' | 'diverged' | 'after'> {
  /** Undefined unless this node is a standby. */
  readonly followed?: FollowedGroups | undefined;
  readonly host: GroupHost;
  readonly storedHistory: (group: GroupId) => TermHistory | undefined;
  readonly metadata: Pick<MetadataGroupDependencies, 'reply' | 'grant' | 'applied'>;
}

interface RecoveredShard {
  readonly start: ReplicaStart | LostReplica;
  /** The machine of the checkpoint, if the replica starts from one. */
  readonly machine?: ShardMachine;
}

/** The Raft groups in which this node takes part: group 0, and the shards that the shard map assigns to it. */
export class Replicas {
  readonly #options: ReplicasOptions;
  readonly #deps: ReplicasDependencies;
  readonly #shards = new Map<GroupId, ReplicatedShard>();
  readonly #opening = new Set<GroupId>();
  readonly #cleaner: JournalCleaner;
  readonly #sweep: StragglerSweep;
  readonly #historyCapacity: HistoryCapacity;
  /** Shards that are not opened, with the reason: this node has lost data of them that no other replica has. */
  readonly #lost = new Map<GroupId, string>();
  /** Replicas that were given up since this node started: `store.recovered` still describes their deleted data. */
  readonly #givenUp = new Set<GroupId>();
  readonly #comparison: StateComparison;
  readonly #refillPace: RefillPace;
  /** The sum of all groups' last indexes at the last call of `areCalm`. */
  #entriesSeen = 0;
  metadata!: MetadataGroup;

  constructor(options: ReplicasOptions, deps: ReplicasDependencies) {
    this.#options = options;
    this.#deps = deps;
    const { store, pause, monotonicMs, logger } = deps;
    const cleaning = { store, pause, monotonicMs, logger, group: (id: GroupId) => this.#replica(id) };
    this.#cleaner = new JournalCleaner(options.cleaning, cleaning);
    this.#sweep = new StragglerSweep(options.cleaning, cleaning);
    this.#historyCapacity = new HistoryCapacity(options.cleaning, {
      shards: () => this.#shards.values(),
      cut: (group, through) => this.#cutHistories(group, through),
      pendingBytes: () => this.#sweep.pendingBytes,
      monotonicMs,
      logger,
    });
    this.#refillPace = new RefillPace(options.refillBytesPerSecond, deps);
    this.#comparison = new StateComparison({
      monotonicMs,
      replica: group => this.#shards.get(group),
      send: deps.sendOnLog,
      wake: group => deps.host.wake(group),
      refill: (group, index) => void this.#refill(group, index),
      undecided: (group, index, voters) => {
        const nodes = voters.map(voter => this.metadata.machine.members.get(voter)?.name);
        logger.error(
          { group, index, nodes },
          'the two replicas of a shard differ; without a third one, it is unknown which of them is correct',
        );
      },
    });
  }

  /** Controls the journal's size, and compares the states of replicas. */
  tick(): void {
    const hasStandbys = this.metadata.machine.members.standbys().length > 0;
    const keepsLog = hasStandbys || [...this.#shards.values()].some(({ replica }) => replica.isFillingFollower);
    // A standby changes nothing in the cluster that it follows.
    if (this.#deps.followed === undefined) this.#historyCapacity.tick(this.#deps.store.isSpaceTight, keepsLog);
    this.#cleaner.tick();
    this.#sweep.tick();
    this.#comparison.tick();
    for (const { group, driver } of this.#shards.values()) if (driver.raft.isSuperseded) void this.#supersede(group);
  }

  /** Whether no group has received entries since the last call, and all leaders are heard: then nothing is urgent. */
  areCalm(): boolean {
    const drivers = [this.metadata.driver, ...[...this.#shards.values()].map(({ driver }) => driver)];
    const entries = drivers.reduce((sum, { raft }) => sum + raft.lastId.index, 0);
    const isQuiet = entries === this.#entriesSeen;
    this.#entriesSeen = entries;
    return isQuiet && drivers.every(({ hearsLeader }) => hearsLeader);
  }

  stop(): void {
    this.#cleaner.stop();
    this.#sweep.stop();
  }

  /** Returns the shard times of the shards that this node leads. */
  times(): ReportedTime[] {
    const led = [...this.#shards.values()].filter(({ driver }) => driver.isServing);
    return led.map(({ group, leaderRole }) => ({ group, timeMs: leaderRole.timeMs }));
  }

  shard(group: GroupId): ReplicatedShard | undefined {
    return this.#shards.get(group);
  }

  driver(group: GroupId): Pick<GroupDriver<unknown>, 'isServing' | 'raft'> | undefined {
    return group === METADATA_GROUP ? this.metadata.driver : this.#shards.get(group)?.driver;
  }

  /** Whether the replica is being opened or deleted. */
  isOpening(group: GroupId): boolean {
    return this.#opening.has(group) && !this.#lost.has(group);
  }

  /** See `GroupDriver.hold`. */
  hold(group: GroupId, at: LogIndex): void {
    (group === METADATA_GROUP ? this.metadata : this.#shards.get(group))?.driver.hold(at);
  }

  shards(): IterableIterator<ReplicatedShard> {
    return this.#shards.values();
  }

  /** Whether a group on this node counts the other node among its members, as far as this node knows. */
  countOn(node: NodeId): boolean {
    const groups = [this.metadata.driver, ...[...this.#shards.values()].map(({ driver }) => driver)];
    return groups.some(({ raft }) => membersOf(raft.membership).includes(node));
  }

  snapshotRequested(from: NodeId, group: GroupId, request: SnapshotRequest): void {
    this.#replica(group)?.snapshotRequested(from, request);
  }

  snapshotReceived(from: NodeId, group: GroupId, chunk: SnapshotChunk): void {
    if (this.#deps.followed?.takesSnapshots !== false) this.#replica(group)?.snapshotReceived(from, chunk);
  }

  stateHashReceived(from: NodeId, group: GroupId, payload: Uint8Array): void {
    this.#comparison.received(from, group, payload);
  }

  /** Called when the disk of another node is filling up. */
  roomWanted(group: GroupId, cut: Uint8Array): void {
    this.#shards.get(group)?.leaderRole.cutHistories(decodeCut(cut));
  }

  /** Returns groups whose replicas on this node are not intact, with the reason. */
  problems(): ReadonlyMap<GroupId, string> {
    const problems = new Map(this.#lost);
    for (const { group, index } of this.#deps.store.missingEntries())
      problems.set(group, `entry ${index} is damaged, and no node that can be reached has an intact copy`);
    for (const { group, isDamaged } of [
      this.metadata.replica,
      ...[...this.#shards.values()].map(shard => shard.replica),
    ])
      if (isDamaged) problems.set(group, 'its replica is damaged and waits for a copy from a leader');
    return problems;
  }

  /** Returns a sentence if this node's part of group 0 is damaged and no other node has it. */
  async openMetadata(): Promise<string | undefined> {
    const { store, host, metadata, monotonicMs, leaderChanged, logger } = this.#deps;
    const membership = metadataMembership(this.#options.formation);
    const found = store.recovered.get(METADATA_GROUP);
    // The formation does not show that the cluster has grown. The log does.
    const { voters } = (found?.configurations.at(-1) ?? found?.base)?.membership ?? membership;
    const isOnlyReplica = membership.voters.length === 1 && voters.every(voter => voter === this.#options.self);
    const pages: Page[] = [];
    const start = await recoverReplica(METADATA_GROUP, { isOnlyReplica, take: page => pages.push(page) }, this.#deps);
    if (start.from === 'nowhere') return `this node's record of users, queues and bindings is damaged: ${start.reason}`;
    const loaded = start.from === 'checkpoint' ? start.at : undefined;
    const machine = new MetadataMachine(loaded && { pages, at: loaded.index });
    // The functions below would keep the pages as long as the node runs.
    pages.length = 0;
    if (loaded) store.journal.checkpointed(METADATA_GROUP, loaded.index);
    if (start.from !== 'a-leader') store.journal.accounted(METADATA_GROUP);
    this.metadata = new MetadataGroup(
      { ...this.#options.metadata, formation: this.#options.formation },
      {
        ...metadata,
        machine,
        store,
        // Commits are not delayed: operations on names wait for each other.
        replicate: this.#replicate(METADATA_GROUP, start, membership, { ...this.#options.replica, gatherMs: 0 }),
        monotonicMs,
        leaderChanged: leader => leaderChanged(METADATA_GROUP, leader),
      },
    );
    host.add(this.metadata.replica);
    const { index } = this.metadata.driver.applied;
    logger.info({ group: METADATA_GROUP, index }, 'metadata group opened');
    await this.openShards();
    return undefined;
  }

  /**
   * Opens the shards that the shard map assigns to this node, and those that other nodes are taking over: until they have done so, the
   * local replica counts. A standby opens all shards.
   */
  async openShards(): Promise<void> {
    const { self } = this.#options;
    const { logger, store, followed } = this.#deps;
    const { shards } = this.metadata.machine;
    for (const [group, { epoch }] of shards.recoveries) this.#shards.get(group)?.driver.fence(epoch);
    const named = new Set([...shards.groups, ...(followed?.groups() ?? [])]);
    for (const group of [...named].filter(one => one !== METADATA_GROUP)) {
      const { replicas = [] } = shards.get(group) ?? {};
      const isHeld = followed !== undefined || replicas.includes(self);
      const found = store.recovered.get(group);
      const isLeftover = !this.#givenUp.has(group) && isInUse(found);
      // After a start, the shard map may at first be from a time when no other node had the shard.
      if (replicas.length > 1 && this.#lost.delete(group)) this.#opening.delete(group);
      if ((!isHeld && !isLeftover) || this.#shards.has(group) || this.#opening.has(group)) continue;
      this.#opening.add(group);
      const wasGivenUp = this.#givenUp.delete(group) || isGivenUp(found);
      const { start, machine }: RecoveredShard = wasGivenUp
        ? { start: { from: 'a-leader', reason: 'it was deleted on this node' } }
        : await this.#recoverShard(group);
      if (start.from === 'nowhere') {
        logger.error({ group, reason: start.reason }, 'a shard is damaged and not available; its data was not deleted');
        this.#lost.set(group, start.reason);
        continue;
      }
      await this.#openShard(group, start, machine);
      this.#opening.delete(group);
    }
  }

  /** Called when this node has applied a change that it requested since its start: the shard map then has all shards the node ever held. */
  shardMapIsCurrent(): void {
    const shards = this.metadata.machine.shards.list();
    const groups = shards.map(({ group, replicas }) => ({ group, isHeld: replicas.includes(this.#options.self) }));
    markMissing(groups, this.#deps.store);
  }

  /** Deletes the replica of a shard that other nodes hold, as its leader has confirmed. If the shard returns, a leader fills it again. */
  async giveUp(group: GroupId, reason = 'a shard has moved to other nodes'): Promise<void> {
    const shard = this.#shards.get(group);
    if (shard === undefined) return;
    this.#deps.logger.info({ group }, `${reason}: deleting its replica on this node`);
    this.#deps.host.remove(group);
    this.#shards.delete(group);
    this.#opening.add(group);
    await shard.replica.close();
    await emptyReplica(group, this.#deps.store);
    this.#givenUp.add(group);
    this.#opening.delete(group);
    await this.openShards();
  }

  async #supersede(group: GroupId): Promise<void> {
    await this.giveUp(group, 'an operator has recovered a shard from another node');
    // The moments of a standby name entries of the deleted log.
    if (this.#deps.followed !== undefined) this.hold(group, 0);
  }

  /** The shard map may change while the disk is read. */
  async #recoverShard(group: GroupId): Promise<RecoveredShard> {
    const { take, finish } = ShardMachine.restoring();
    const start = await recoverReplica(group, { isOnlyReplica: this.#isOnlyReplica(group), take }, this.#deps);
    if (start.from === 'checkpoint') return { start, machine: runToEnd(finish(start.at)) };
    return start.from === 'nowhere' && !this.#isOnlyReplica(group) ? this.#recoverShard(group) : { start };
  }

  #isOnlyReplica(group: GroupId): boolean {
    return this.#deps.followed === undefined && this.metadata.machine.shards.get(group)?.replicas.length === 1;
  }

  async #openShard(group: GroupId, start: ReplicaStart, machine = new ShardMachine()): Promise<void> {
    const { store, host } = this.#deps;
    const loaded = start.from === 'checkpoint' ? start.at : undefined;
    if (loaded && !this.#isOnlyReplica(group) && (await lacksMessages(group, machine, this.#deps))) {
      await this.#openShard(group, await waitForLeader(group, 'messages are missing in its journal', this.#deps));
      return;
    }
    if (loaded) store.journal.checkpointed(group, loaded.index);
    // A replica that a leader must fill keeps all its records until then.
    if (start.from === 'a-leader') store.resetLive(group);
    else await this.#countLiveBodies(group, machine);
    const shard = new ReplicatedShard(
      { group, bodyCacheBytesMax: this.#options.bodyCacheBytesMax, bundles: this.#options.bundles },
      {
        ...this.#deps,
        machine,
        replicate: this.#replicate(group, start, this.#firstMembers(group), this.#shardOptions(group)),
        version: () => this.metadata.machine.version,
        removeName: queue => this.#removeName(group, queue),
        diverged: divergence => this.#comparison.differs(group, divergence),
      },
    );
    shard.driver.fence(this.metadata.machine.shards.epochOf(group));
    this.#shards.set(group, shard);
    host.add(shard.replica);
  }

  /** A recovery can bring back a queue that has moved to another shard. If it expires here, it must not be deleted there. */
  async #removeName(group: GroupId, queue: QueueId): Promise<number> {
    const { shards, topology } = this.metadata.machine;
    const record = shards.epochOf(group) > 0 ? topology.queueById(queue) : undefined;
    const isElsewhere = record !== undefined && shardOf(record) !== group;
    return isElsewhere ? this.metadata.driver.applied.index : this.#deps.removeName(queue);
  }

  /**
   * In shards, a commit may travel with the next entry. Group 0 sends commits at once, because a change is answered only when all nodes have
   * applied it (R2).
   */
  #shardOptions(group: GroupId): ReplicaOptions {
    const { replica } = this.#options;
    const preferredLeader = this.metadata.machine.shards.get(group)?.preferredLeader;
    return { ...replica, raft: { ...replica.raft, commitsRide: true, preferredLeader } };
  }

  /**
   * Returns the members of a group before its first entry, if this node is one of its founders. Any other node learns from a leader whether
   * it votes (R9).
   */
  #firstMembers(group: GroupId): Membership {
    const voters = this.metadata.machine.shards.foundersOf(group);
    return voters.includes(this.#options.self) ? { voters, outgoing: [], learners: [] } : NO_MEMBERS;
  }

  /** `members` is used for a replica without data on the disk. */
  #replicate<Effects>(
    group: GroupId,
    start: ReplicaStart,
    members: Membership,
    options: ReplicaOptions,
  ): Replicate<Effects> {
    const { host, followed, storedHistory } = this.#deps;
    const beginning = { id: this.#options.self, start, members, heldAt: followed?.heldAt(group) };
    const raft = { ...options.raft, isStandby: followed !== undefined, history: storedHistory(group) };
    return replicated =>
      new Replica({ ...options, raft }, beginning, replicated, {
        ...this.#deps,
        refillPace: this.#refillPace,
        isStandby: node => this.metadata.machine.members.get(node)?.standing === 'standby',
        wake: group => host.wake(group),
      });
  }

  #cutHistories(group: GroupId, through: LogIndex): void {
    const { driver, leaderRole } = this.#shards.get(group)!;
    if (driver.leader === this.#options.self) leaderRole.cutHistories(through);
    else if (driver.leader !== undefined)
      this.#deps.sendOnLog(driver.leader, FrameKind.cutHistories, group, encodeCut(through));
  }

  #replica(group: GroupId): Replica<MetadataEffects> | Replica<ShardEffects> | undefined {
    return group === METADATA_GROUP ? this.metadata.replica : this.#shards.get(group)?.replica;
  }

  /** Finds out after a restart which segments contain living bodies, according to the machine's state (R13). */
  async #countLiveBodies(group: GroupId, machine: ShardMachine): Promise<void> {
    const { store, monotonicMs, nextTurn } = this.#deps;
    let sliceMs = monotonicMs();
    for (const piece of machine.liveReferences(0, machine.applied)) {
      addLiveBodies(store, group, piece);
      if (monotonicMs() - sliceMs < this.#options.replica.sliceMs) continue;
      await nextTurn();
      sliceMs = monotonicMs();
    }
    store.journal.accounted(group);
  }

  /** Deletes the state of a replica that differs from the majority, so that it is filled again (R22). */
  async #refill(group: GroupId, index: LogIndex): Promise<void> {
    const { store, host, logger } = this.#deps;
    const { replica } = this.#shards.get(group)!;
    logger.error({ group, index }, 'a replica differs from the others: replacing it with a copy from the leader');
    this.#opening.add(group);
    host.remove(group);
    this.#shards.delete(group);
    await replica.close();
    await store.setDamaged(group, true);
    await store.keepGeneration(group, undefined);
    await this.#openShard(group, { from: 'a-leader', reason: 'it differs from the others' });
    this.#opening.delete(group);
  }
}
