import { decodeCut } from '../../../src/cluster/node-session/history-capacity.ts';
import { RemoteShardLink } from '../../../src/cluster/shard/remote-shard.ts';
import { addLiveBodies, ReplicatedShard } from '../../../src/cluster/shard/replicated-shard.ts';
import { decodeAttach, decodeFetch } from '../../../src/cluster/shard/shard-frames.ts';
import type { ShardLeaderRole } from '../../../src/cluster/shard/shard-leader-role.ts';
import { ByteWriter } from '../../../src/lib/bytes.ts';
import { type GroupId, incarnation, type LogIndex, type NodeId } from '../../../src/lib/ids.ts';
import { runToEnd } from '../../../src/lib/steps.ts';
import { writeCommand } from '../../../src/queue/commands/command-table.ts';
import type { ShardEffects } from '../../../src/queue/commands/effects.ts';
import { writeLeaderBatch } from '../../../src/queue/commands/entry-codec.ts';
import { BUNDLE_SIZES } from '../../../src/queue/commands/limits.ts';
import type { RestoringShard } from '../../../src/queue/shard-machine.ts';
import { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { CheckpointCut, CheckpointScope } from '../../../src/raft/checkpoint.ts';
import type { EntryId, Membership, RaftMessage } from '../../../src/raft/messages.ts';
import type { Raft } from '../../../src/raft/raft.ts';
import type { ApplyMeta } from '../../../src/raft/state-machine.ts';
import type { GroupListener } from '../../../src/replication/replica/group-driver.ts';
import type { HostedGroup } from '../../../src/replication/replica/group-host.ts';
import { RefillPace } from '../../../src/replication/replica/refill-pace.ts';
import { Replica, type Replicated } from '../../../src/replication/replica/replica.ts';
import type { ReplicaStart } from '../../../src/replication/replica/replica-start.ts';
import { decodeChunk, decodeRequest } from '../../../src/replication/replica/snapshot-codec.ts';
import { FrameKind } from '../../../src/replication/transport/frames.ts';
import type { PeerLink } from '../../../src/replication/transport/transport.ts';
import { NO_DEAD_LETTERS } from '../../harness/cluster/no-dead-letters.ts';
import { NO_LIMITS } from '../../harness/cluster/no-settings.ts';
import type { Checker } from './checkers/checker.ts';
import { unneededName } from './checkers/reclaiming.ts';
import type { Frame } from './packet.ts';
import { replicaOptions } from './replica-options.ts';
import type { SimNode } from './sim-node.ts';
import type { SimStore } from './sim-store.ts';
import { Violation } from './violation.ts';
import { DeadLetterWorkload } from './workload/dead-letters.ts';
import { Policies } from './workload/policies.ts';

/** Ticks between two checks of a group's members by its leader, between two of its reads, and two announcements. */
const RECONCILE_TICKS = 3;
const READ_TICKS = 5;
const GOSSIP_TICKS = 10;
/** Slow enough for pauses between the chunks of small snapshots. */
const REFILL_BYTES_PER_SECOND = 256 * 1024;

/** One life of one replica: the real driver, core, machine, checkpoints and snapshots of a group between two starts of its node. */
export class SimReplica implements HostedGroup {
  readonly node: SimNode;
  readonly group: GroupId;
  readonly machine: ShardMachine;
  readonly #store: SimStore;
  readonly #shard: ReplicatedShard;
  readonly #checkers: readonly Checker[];
  /** Ticks in this life. */
  ticks = 0;
  #reads = 0;
  #isCuttingAll = false;
  /** The generation of the state in the machine. A switch to the next one may be in progress. */
  #installed: number;
  #wasDamaged: boolean;

  constructor(node: SimNode, group: GroupId, start: ReplicaStart, restoring: RestoringShard, store: SimStore) {
    const { cluster } = node;
    this.node = node;
    this.group = group;
    this.#store = store;
    this.#installed = store.generationOf(group);
    this.#checkers = cluster.checkers;
    const loaded = start.from === 'checkpoint' ? start.at : undefined;
    const { stepShares } = cluster;
    this.machine = loaded === undefined ? new ShardMachine(undefined, stepShares) : runToEnd(restoring.finish(loaded));
    if (loaded !== undefined) store.checkpointed(group, loaded.index);
    if (start.from === 'a-leader') store.resetLive(group);
    else {
      for (const piece of this.machine.liveReferences(0, this.machine.applied)) addLiveBodies(store, group, piece);
      store.accounted(group);
      this.#checkBodies();
    }
    this.#shard = this.#createShard(start);
    this.#wasDamaged = this.raft.damaged;
  }

  get replica(): Replica<ShardEffects> {
    return this.#shard.replica;
  }

  get raft(): Raft {
    return this.#shard.driver.raft;
  }

  get applied(): EntryId {
    return this.#shard.driver.applied;
  }

  get isServing(): boolean {
    return this.#shard.driver.isServing;
  }

  /** A machine has one cut of its whole state at a time. */
  get isCuttingSnapshot(): boolean {
    return this.#isCuttingAll;
  }

  /** Counts installed snapshots. */
  get generation(): number {
    return this.#store.generationOf(this.group);
  }

  /** The latest snapshot is written to be the state, and is not yet. */
  get isSwitching(): boolean {
    return this.#installed !== this.generation;
  }

  get leader(): ShardLeaderRole {
    return this.#shard.leaderRole;
  }

  receive(message: RaftMessage): void {
    for (const checker of this.#checkers) checker.onDeliver(this, message);
    this.replica.step(message);
  }

  /** A node speaks to this replica as the shard's leader, or a leader fills it. */
  receiveFrame(from: NodeId, { kind, payload }: Frame): void {
    const link = this.node.cluster.streams.link(this.node.id, from);
    if (link === undefined) return;
    if (kind === FrameKind.attach) {
      this.leader.attach(decodeAttach(from, payload), this.#remoteLink(link));
    } else if (kind === FrameKind.snapshotRequest) {
      this.node.cluster.world.promisesGoOn();
      this.replica.snapshotRequested(from, decodeRequest(payload));
    } else if (kind === FrameKind.snapshotChunk) {
      this.node.cluster.world.promisesGoOn();
      this.replica.snapshotReceived(from, decodeChunk(payload));
    } else if (kind === FrameKind.cutHistories) {
      this.leader.cutHistories(decodeCut(payload));
    } else if (
      !(kind === FrameKind.fetch ? this.leader.fetch(from, decodeFetch(payload)) : this.leader.batch(from, payload))
    ) {
      link.send('clients', FrameKind.notLeader, this.group, new Uint8Array(0));
    }
  }

  step(message: RaftMessage): void {
    this.replica.step(message);
  }

  peerGone(peer: NodeId): void {
    this.replica.peerGone(peer);
    this.wake();
  }

  peerConnected(peer: NodeId): void {
    this.replica.peerConnected(peer);
    this.wake();
  }

  timeTold(leader: NodeId, timeMs: number): void {
    this.#shard.timeTold(leader, timeMs);
  }

  peerDisconnected(peer: NodeId): void {
    this.leader.detach(peer);
  }

  /** Called when an incarnation was fenced. */
  checkFences(): void {
    this.leader.reconcile();
  }

  tick(): void {
    this.ticks++;
    this.replica.tick();
    for (const checker of this.#checkers) checker.onTick(this);
    this.leader.reconcile();
    if (this.raft.role === 'leader') this.#lead();
    if (this.#wasDamaged && !this.raft.damaged) this.node.cluster.statistics.lossesHealed++;
    this.#wasDamaged = this.raft.damaged;
  }

  /** The leader's own work in addition to that of the core and the shard. */
  #lead(): void {
    const { cluster } = this.node;
    // As if memory were short, so that bundles are also made during snapshots.
    if (this.node.id > 1) this.leader.bundler?.hurry();
    if (this.ticks % RECONCILE_TICKS === 0) cluster.placement.reconcile(this);
    if (this.isServing) cluster.fencing.reconcile(this);
    if (this.ticks % READ_TICKS === 0 && this.#shard.driver.readIndex(++this.#reads)) {
      for (const checker of this.#checkers) checker.onReadBegun(this, this.#reads);
    }
    if (this.ticks % GOSSIP_TICKS !== 0 || !this.isServing) return;
    const news = { group: this.group, leader: this.node.id, term: this.raft.term, timeMs: this.leader.timeMs };
    for (const { id } of cluster.nodes) if (id !== this.node.id) cluster.network.send(this.node.id, id, news);
  }

  /** Whether the core began the change. */
  proposeMembership(target: Membership): boolean {
    const { proposed } = this.raft.proposeMembership(target);
    if (proposed) this.wake();
    return proposed;
  }

  /** Proposes a fence again or late, like a leader that does not know of the first one. */
  proposeFence(node: NodeId, through: number): void {
    const commands = new ByteWriter(32);
    writeCommand(commands, { kind: 'fence', node, incarnation: incarnation(through) });
    const batch = new ByteWriter(commands.length + 64);
    writeLeaderBatch(batch, 1, commands.view());
    if (this.isServing) this.replica.propose(batch.view());
  }

  process(): void {
    this.replica.process();
  }

  stop(): void {
    this.leader.stop();
    void this.replica.close();
  }

  transferTo(node: NodeId): void {
    if (this.raft.transferLeadership(node)) this.node.cluster.statistics.transfers++;
    this.wake();
  }

  wake(): void {
    this.node.host.wake(this.group);
  }

  send(message: RaftMessage): void {
    const { id, cluster } = this.node;
    for (const checker of this.#checkers) checker.onSend(this, message);
    cluster.world.log('n{} g{} sends {} to n{} in term {}', id, this.group, message.type, message.to, message.term);
    cluster.network.send(id, message.to, { group: this.group, message, wallMs: this.node.clock.wallMs });
    if (message.type === 'vote-response' || message.type === 'append-response') this.node.reachedMoment('release');
  }

  #remoteLink(link: PeerLink): RemoteShardLink {
    const { entryBytesMax, proposalBytesMax } = this.node.cluster.swarm.limits;
    const wantsFlush = (one: RemoteShardLink): void => this.node.host.wakeLink({ process: () => one.flush() });
    const bounds = { frameBytesMax: 4 * entryBytesMax, queuedBytesMax: proposalBytesMax };
    return new RemoteShardLink({ group: this.group, ...bounds }, { link, wantsFlush });
  }

  #createShard(start: ReplicaStart): ReplicatedShard {
    const { node, group } = this;
    const { cluster } = node;
    return new ReplicatedShard(
      {
        group,
        bodyCacheBytesMax: cluster.swarm.limits.cachedBytesMax,
        stepShares: cluster.stepShares,
        bundles: cluster.swarm.limits.bundles ?? BUNDLE_SIZES,
      },
      {
        machine: this.machine,
        store: this.#store,
        replicate: replicated => this.#replicate(replicated, start),
        monotonicMs: () => node.monotonicMs,
        wallClocksMs: voters => node.wallClocksOf(voters),
        hasDiskAlarm: () => node.disk.isFull,
        version: () => cluster.version,
        fenced: () => cluster.fencing.knownTo(node),
        removeName: queue => cluster.workload.removeName(node, queue),
        bringQueue: () => new Promise(() => {}),
        endPartition: () => new Promise(() => {}),
        settings: cluster.workload.part(Policies).sourceOf(node),
        tellLimits: NO_LIMITS,
        deadLetters: {
          ...NO_DEAD_LETTERS,
          router: () => cluster.workload.part(DeadLetterWorkload).routerOf(node),
          monotonicMs: () => node.monotonicMs,
        },
        after: (delayMs, callback) => node.after(delayMs, callback),
        leaderChanged: () => node.gateway?.leaderChanged(),
      },
    );
  }

  /** As on a node, with the checkers between the replica and the shard. */
  #replicate(shard: Replicated<ShardEffects>, start: ReplicaStart): Replica<ShardEffects> {
    const { node } = this;
    const { cluster, id, life } = node;
    return new Replica(
      replicaOptions(cluster.swarm),
      { id, start, members: cluster.placement.membershipAtStart(id) },
      {
        ...shard,
        machine: this.#watched(),
        listener: this.#listener(),
        restore: pause => {
          const { take, prepare } = shard.restore(pause);
          return {
            take,
            prepare: async at => {
              const replace = await prepare(at);
              return () => this.#replaced(at, replace);
            },
          };
        },
      },
      {
        store: this.#store,
        random: cluster.world.random(`replicas:${id}/${life}`),
        logger: node.logger,
        monotonicMs: () => node.monotonicMs,
        after: (delayMs, callback) => node.after(delayMs, callback),
        wake: () => this.wake(),
        send: message => this.send(message),
        sendOnLog: (to, kind, _group, payload, more) =>
          cluster.streams.link(id, to)?.send('log', kind, this.group, payload, more),
        pause: delayMs => node.pauseFor(delayMs),
        nextTurn: () => node.pauseFor(0),
        isStandby: () => false,
        standbyPositions: () => [],
        refillPace: new RefillPace(REFILL_BYTES_PER_SECOND, {
          monotonicMs: () => node.monotonicMs,
          pause: delayMs => node.pauseFor(delayMs),
        }),
      },
    );
  }

  /** A snapshot takes the place of the state (R17). */
  #replaced(at: EntryId, replace: () => void): void {
    const { statistics, world } = this.node.cluster;
    world.log('n{} g{} switches to the snapshot of {}', this.node.id, this.group, at.index);
    statistics.snapshotsInstalled++;
    replace();
    this.#installed = this.generation;
    this.#checkBodies();
    for (const checker of this.#checkers) checker.onInstall(this);
  }

  /** Each message that lives must be somewhere. */
  #checkBodies(): void {
    const { countedGenerations } = this.node.disk;
    // This includes a crash directly after the switch.
    const isSnapshot = this.generation > (countedGenerations.get(this.group) ?? 0);
    countedGenerations.set(this.group, this.generation);
    for (const { entries, positions } of this.machine.liveReferences(0, this.machine.applied)) {
      for (const [i, entry] of entries.entries()) this.#checkBody(entry, positions[i]!, isSnapshot);
    }
  }

  /**
   * A restored machine lacks no body (R13), except that of a message that was released while the snapshot was being sent. The release must
   * be applied before anything reads the message.
   */
  #checkBody(entry: LogIndex, position: number, isSnapshot: boolean): void {
    const { disk, id } = this.node;
    if (disk.isDamaged || this.#store.hasBody(this.group, entry, position)) return;
    const name = unneededName(this.group, entry, position);
    if (isSnapshot && !this.isAlive(entry, position)) disk.unneeded.add(name);
    if (disk.unneeded.has(name)) return;
    throw new Violation('storage', `node ${id} restores message ${name}, which is nowhere`);
  }

  /** According to the model, which has applied all committed entries. */
  isAlive(entry: LogIndex, position: number): boolean {
    return this.node.cluster.auditor.model(this.group)?.hasLiving(entry, position) === true;
  }

  /** The machine from the driver's view, with the checkers. */
  #watched(): Replicated<ShardEffects>['machine'] {
    const { machine } = this;
    const apply = (meta: ApplyMeta, payload: Uint8Array): ShardEffects => {
      const effects = machine.apply(meta, payload);
      this.node.cluster.statistics.entriesApplied++;
      for (const checker of this.#checkers) checker.onApply(this, meta, payload, effects);
      return effects;
    };
    return {
      apply,
      get applied() {
        return machine.applied;
      },
      cut: (scope, at) => this.#cut(scope, at),
    };
  }

  #cut(scope: CheckpointScope, at: EntryId): CheckpointCut {
    if (scope === 'changes') for (const checker of this.#checkers) checker.onCut(this);
    const cut = this.machine.cut(scope, at);
    if (scope === 'changes') return cut;
    this.#isCuttingAll = true;
    const close = (how: () => void): void => {
      this.#isCuttingAll = false;
      how();
    };
    return {
      nextPages: bytesMax => cut.nextPages(bytesMax),
      completed: () => close(() => cut.completed()),
      abandoned: () => close(() => cut.abandoned()),
    };
  }

  /** The shard as the driver's listener, with the checkers and the trace. */
  #listener(): GroupListener<ShardEffects> {
    const { world, statistics } = this.node.cluster;
    return {
      applied: (id, effects, leading) => {
        if (leading) for (const checker of this.#checkers) checker.onPerform(this, id, effects);
        this.#shard.applied(id, effects, leading);
      },
      roleChanged: state => {
        if (state.role === 'leader') {
          statistics.elections++;
          this.node.reachedMoment('elected');
          this.node.cluster.elected(this);
        }
        world.log(
          'n{} g{} is {} in term {}, leader n{}',
          this.node.id,
          this.group,
          state.role,
          state.term,
          state.leader,
        );
        this.#shard.roleChanged(state);
      },
      serving: term => {
        world.log('n{} g{} serves in term {}', this.node.id, this.group, term);
        this.#shard.serving();
      },
      roundConfirmed: read => {
        for (const checker of this.#checkers) checker.onReadConfirmed(this, read);
      },
    };
  }
}
