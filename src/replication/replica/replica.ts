import type { Clock } from '../../lib/clock.ts';
import type { GroupId, LogIndex, NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { type Pause, pauseEvery } from '../../lib/pause.ts';
import type { Random } from '../../lib/random.ts';
import type { Checkpointable } from '../../raft/checkpoint.ts';
import type { Membership, RaftMessage } from '../../raft/messages.ts';
import { Raft, type RaftOptions } from '../../raft/raft.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import { FrameKind } from '../transport/frames.ts';
import { Checkpointer, type CheckpointerOptions, staggeredLimits } from './checkpointer.ts';
import { GroupDriver, type GroupListener } from './group-driver.ts';
import type { HostedGroup } from './group-host.ts';
import type { CleanableGroup } from './journal-cleaner.ts';
import type { NodeStore } from './node-store.ts';
import { ProposalBuffer } from './proposal-buffer.ts';
import { NOTHING, raftStart } from './raft-start.ts';
import type { RefillPace } from './refill-pace.ts';
import type { ReplicaStart } from './replica-start.ts';
import { encodeChunkHead, encodeRequest, type SnapshotChunk, type SnapshotRequest } from './snapshot-codec.ts';
import { type RestoredSnapshot, SnapshotSink, type SnapshotSinkOptions } from './snapshot-sink.ts';
import { SnapshotSource, type SnapshotSourceOptions } from './snapshot-source.ts';

export interface ReplicaOptions {
  readonly raft: Omit<RaftOptions, 'id'>;
  readonly entryBytesMax: number;
  readonly proposalBytesMax: number;
  readonly inflightEntriesMax: number;
  readonly sliceMs: number;
  readonly commitLateMs: number;
  /** The minimum time between the beginnings of two entries (R6). */
  readonly gatherMs: number;
  readonly checkpoints: CheckpointerOptions;
  /** The dead bytes in the journal up to which the log is kept for a standby that is behind. */
  readonly behindStandbyBytesMax: number;
  readonly snapshots: Omit<SnapshotSourceOptions & SnapshotSinkOptions, 'group'> & {
    /** The maximum size of the journal that is kept only because a follower, or a standby, gets a snapshot of a smaller group. */
    readonly keptBytesMax: number;
    readonly keptForStandbyBytesMax: number;
  };
}

export interface ReplicaDependencies {
  readonly store: NodeStore;
  readonly random: Random;
  readonly logger: Logger;
  readonly monotonicMs: () => number;
  readonly after: Clock['after'];
  readonly wake: (group: GroupId) => void;
  readonly send: (message: RaftMessage, group: GroupId) => void;
  /** Sends a frame on the `log` lane, which keeps the order. */
  readonly sendOnLog: (
    to: NodeId,
    kind: FrameKind,
    group: GroupId,
    payload: Uint8Array,
    more?: readonly Uint8Array[],
  ) => void;
  readonly isStandby: (node: NodeId) => boolean;
  /** Returns, for each standby, the last entry of the group that it has; undefined if it has not said that. */
  readonly standbyPositions: (group: GroupId) => readonly (LogIndex | undefined)[];
  /** Shared by all groups of the node. */
  readonly refillPace: Pick<RefillPace, 'taken'>;
  /** Resolves after this time; with 0, like `nextTurn`. */
  readonly pause: (delayMs: number) => Promise<void>;
  /** Resolves after other work had its turn (R10). */
  readonly nextTurn: () => Promise<void>;
}

/** The state that a group replicates, and its listener. This is the difference between group 0 and the shards. */
export interface Replicated<Effects> {
  readonly group: GroupId;
  readonly machine: StateMachine<Effects> & Checkpointable & { readonly applied: LogIndex };
  readonly listener: GroupListener<Effects>;
  /** The maximum size of the header before the batches of an entry. */
  readonly headBytesMax: number;
  readonly head: (timeMs: number) => Uint8Array;
  /** Returns the shard time for an entry that is written now. */
  readonly entryTimeMs: () => number;
  readonly liveReferences: CleanableGroup['liveReferences'];
  /** Begins to restore the state of a snapshot. The machine's present state is no longer needed. */
  readonly restore: (pause: Pause) => RestoredSnapshot;
}

/** The identity and the initial data of a replica. */
export interface ReplicaInit {
  readonly id: NodeId;
  readonly start: ReplicaStart;
  /** The membership for a replica without data on the disk. */
  readonly members: Membership;
  /** The last entry that is applied for now; undefined: all are. See `GroupDriver.hold`. */
  readonly heldAt?: LogIndex | undefined;
}

/** Creates the replica of an owner of replicated state. */
export type Replicate<Effects> = (replicated: Replicated<Effects>) => Replica<Effects>;

/** This node's replica of a group, from its start to its end: log, machine, checkpoints, and the transfer of snapshots. */
export class Replica<Effects> implements HostedGroup, CleanableGroup {
  readonly #deps: ReplicaDependencies;
  readonly #replicated: Replicated<Effects>;
  readonly #proposals: ProposalBuffer;
  readonly driver: GroupDriver<Effects>;
  readonly #checkpointer: Checkpointer;
  readonly #source: SnapshotSource;
  readonly #sink: SnapshotSink;
  /** The position of a standby that has not named one. */
  readonly #firstBase: LogIndex;
  #isDamaged: boolean;

  constructor(
    options: ReplicaOptions,
    beginning: ReplicaInit,
    replicated: Replicated<Effects>,
    deps: ReplicaDependencies,
  ) {
    this.#deps = deps;
    this.#replicated = replicated;
    this.#proposals = this.#createProposals(options);
    this.driver = this.#createDriver(options, beginning);
    this.#source = this.#createSource(options);
    this.#checkpointer = new Checkpointer(staggeredLimits(options.checkpoints, replicated.group, beginning.id), {
      driver: this.driver,
      machine: replicated.machine,
      store: deps.store,
      monotonicMs: deps.monotonicMs,
      pause: deps.pause,
      offered: () => this.#source.offered,
      keptForStandbys: () => this.#keptForStandbys(options.behindStandbyBytesMax),
    });
    this.#sink = this.#createSink(options);
    this.#firstBase = this.driver.raft.base.index;
    this.#isDamaged = this.driver.raft.damaged;
  }

  get group(): GroupId {
    return this.#replicated.group;
  }
  /** Whether the replica lost acknowledged data and was not filled again yet (R16). */
  get isDamaged(): boolean {
    return this.#isDamaged;
  }
  /** Whether the log is kept for a follower that gets a snapshot. */
  get isFillingFollower(): boolean {
    return this.#source.offered !== undefined;
  }
  get applied(): LogIndex {
    return this.#replicated.machine.applied;
  }
  get covered(): LogIndex {
    return this.#checkpointer.covered;
  }
  liveReferences(first: LogIndex, last: LogIndex): ReturnType<CleanableGroup['liveReferences']> {
    return this.#replicated.liveReferences(first, last);
  }
  cover(through: LogIndex): void {
    this.#checkpointer.cover(through);
  }
  makeRoom(through: LogIndex, isUrgent: boolean): void {
    this.#checkpointer.makeRoom(through, isUrgent);
  }
  step(message: RaftMessage): void {
    if (!this.#isWithheld(message)) this.driver.step(message);
  }
  tick(): void {
    this.driver.tick();
    this.#checkpointer.tick();
    this.#source.tick();
    this.#sink.tick();
  }
  process(): void {
    this.#noteDamage();
    this.driver.process();
  }
  peerGone(peer: NodeId): void {
    this.driver.peerGone(peer);
  }
  peerConnected(peer: NodeId): void {
    this.driver.peerConnected(peer);
    this.#sink.connected(peer);
  }
  snapshotRequested(from: NodeId, request: SnapshotRequest): void {
    this.#source.requested(from, request);
  }
  snapshotReceived(from: NodeId, chunk: SnapshotChunk): void {
    this.#sink.received(from, chunk);
  }

  /** Adds a batch to the next entry. Returns false if there is no room now. */
  propose(batch: Uint8Array): boolean {
    if (!this.#proposals.add(batch)) return false;
    this.#deps.wake(this.group);
    return true;
  }

  /** Resolves when the replica has stopped writing. */
  async close(): Promise<void> {
    this.driver.stop();
    this.#source.stop();
    this.#sink.stop();
    await this.#checkpointer.suspend();
  }

  /**
   * A replica with an unreadable entry acknowledges nothing, so it neither gives nor takes answers to heartbeats. A leader that needs it
   * then steps down (R11).
   */
  #isWithheld({ type }: RaftMessage): boolean {
    return type === 'heartbeat-response' && this.#deps.store.hasUnreadable(this.group);
  }

  /** Stores whether the replica has all acknowledged data (R16), so that it is known after a restart. */
  #noteDamage(): void {
    const { damaged } = this.driver.raft;
    if (this.#isDamaged === damaged) return;
    this.#isDamaged = damaged;
    void this.#deps.store.setDamaged(this.group, damaged);
  }

  /** Followers keep the log, too, because any of them may lead when a standby returns. The limit applies to the journal of all groups. */
  #keptForStandbys(bytesMax: number): LogIndex {
    const { store, standbyPositions } = this.#deps;
    const { index: base } = this.driver.raft.base;
    // A standby that is before the base needs a snapshot anyway.
    const positions = standbyPositions(this.group)
      .map(index => index ?? this.#firstBase)
      .filter(index => index >= base);
    if (positions.length === 0 || store.isSpaceTight || store.deadBytes >= bytesMax) return Number.POSITIVE_INFINITY;
    return Math.min(...positions);
  }

  #createProposals({ entryBytesMax, proposalBytesMax }: ReplicaOptions): ProposalBuffer {
    const { headBytesMax, head } = this.#replicated;
    const { journal } = this.#deps.store;
    return new ProposalBuffer(
      { entryBytesMax, waitingBytesMax: proposalBytesMax, headBytesMax },
      { allocate: bytes => journal.allocate(this.group, bytes), head },
    );
  }

  #createDriver(options: ReplicaOptions, { id, start, members, heldAt }: ReplicaInit): GroupDriver<Effects> {
    const { store, random, monotonicMs, after, send, wake } = this.#deps;
    const { group, machine, entryTimeMs, listener } = this.#replicated;
    const { state, journal } = raftStart(group, start, members, store);
    return new GroupDriver(
      {
        group,
        inflightEntriesMax: options.inflightEntriesMax,
        sliceMs: options.sliceMs,
        commitLateMs: options.commitLateMs,
        gatherMs: options.gatherMs,
        applyBytesMax: 256 * 1024,
        heldAt,
      },
      {
        raft: new Raft({ ...options.raft, id, turn: group }, state, random.fork(`election:${group}`)),
        machine,
        journal,
        proposals: this.#proposals,
        listener,
        snapshotsWanted: peers => this.#source.wanted(peers),
        install: install => this.#sink.begin(install),
        send: message => {
          if (!this.#isWithheld(message)) send(message, group);
        },
        wake: () => wake(group),
        monotonicMs,
        after,
        entryTimeMs,
      },
      start.from === 'checkpoint' ? start.at : NOTHING,
    );
  }

  #createSource({ snapshots }: ReplicaOptions): SnapshotSource {
    const { store, random, monotonicMs, logger, nextTurn, sendOnLog, wake, isStandby } = this.#deps;
    const { group, machine } = this.#replicated;
    const { chunkBytes, pageBytes, keptBytesMax, keptForStandbyBytesMax, idleMs } = snapshots;
    return new SnapshotSource(
      { group, chunkBytes, pageBytes, idleMs },
      {
        driver: this.driver,
        machine,
        store,
        isStandby,
        keptBytesMax: follower => {
          // A standby must not fill the disks of the cluster, because that would stop publishers.
          if (store.isSpaceTight) return isStandby(follower) ? 0 : keptBytesMax;
          // The transfer of a large group takes long, and with a fixed limit would start again forever.
          return Math.max(isStandby(follower) ? keptForStandbyBytesMax : keptBytesMax, store.liveBytesOf(group));
        },
        liveReferences: (first, last) => this.liveReferences(first, last),
        send: (to, chunk, parts) =>
          sendOnLog(to, FrameKind.snapshotChunk, group, encodeChunkHead(chunk, parts !== undefined), parts),
        wake: () => wake(group),
        nextTurn,
        monotonicMs,
        random: random.fork(`snapshots:${group}`),
        logger,
      },
    );
  }

  #createSink({ snapshots, sliceMs }: ReplicaOptions): SnapshotSink {
    const { store, monotonicMs, logger, sendOnLog, refillPace } = this.#deps;
    const { group, restore } = this.#replicated;
    const { driver } = this;
    const committedBefore = store.recovered.get(group)?.hardState.commit ?? 0;
    return new SnapshotSink(
      { group, chunksAhead: snapshots.chunksAhead, repeatMs: snapshots.repeatMs },
      {
        driver,
        checkpointer: this.#checkpointer,
        store,
        committed: () => Math.max(driver.raft.commit, committedBefore),
        hasThrough: () => {
          const isIntact = !driver.raft.damaged && !store.hasDamagedRecords(group);
          return isIntact ? driver.applied.index : 0;
        },
        restore: () => restore(pauseEvery(sliceMs, this.#deps)),
        send: (to, request) => sendOnLog(to, FrameKind.snapshotRequest, group, encodeRequest(request)),
        pace: refillPace,
        monotonicMs,
        logger,
      },
    );
  }
}
