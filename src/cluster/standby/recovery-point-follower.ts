import type { Clock } from '../../lib/clock.ts';
import { type GroupId, type LogIndex, METADATA_GROUP } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import type { Shortages } from '../metadata/lease-frames.ts';
import type { FollowedGroups, Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import {
  decodeRecoveryPoint,
  encodeRecoveryPoint,
  type RecoveryPoint,
  type RecoveryPointEnd,
  type SentRecoveryPoint,
} from './recovery-point.ts';
import type { StandbyState } from './recovery-point-maker.ts';

/** The maximum number of recovery points whose entries are awaited. Beyond it, the oldest one is forgotten. */
const AWAITED_MAX = 120;
/** A delayed standby keeps about this many recovery points to which it can return. */
const KEPT_MAX = 1_000;
/** The maximum time between a recovery point and the answer to it, which usually says that this node has it. */
const ANSWER_MS_MAX = 800;

export interface RecoveryPointFollowerDependencies {
  readonly replicas: () => Replicas;
  readonly store: Pick<NodeStore, 'recoveryPoints' | 'isSpaceTight'>;
  readonly shortages: () => Shortages;
  readonly problems?: (() => StandbyState['problems']) | undefined;
  readonly calls: Pick<NodeCalls, 'handle'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * A standby's part: it applies entries only up to a recovery point at which it can take over, so that its checkpoints never contain later ones. With
 * a delay, it can take over at each recovery point since then.
 */
export class RecoveryPointFollower implements FollowedGroups {
  readonly #deps: RecoveryPointFollowerDependencies;
  readonly #behindMs: number;
  /** Recovery points whose entries have not all arrived, ascending. */
  #awaited: SentRecoveryPoint[] = [];
  /** Recovery points to which this node can return, ascending. All entries up to the first one may be applied. */
  #kept: RecoveryPoint[] = [];
  /**
   * Recovery points that were awaited while a snapshot was being received. They are never kept: the snapshot may lack the bodies of
   * messages that were removed while it was sent, and such a message may still be in its queue at one of these points.
   */
  readonly #unusable = new WeakSet<RecoveryPoint>();
  #isSaving = false;
  #isSpaceTight = false;
  #takesSnapshots = true;
  /** Called when a recovery point is kept. */
  #waiting: (() => void)[] = [];

  constructor(behindMs: number, deps: RecoveryPointFollowerDependencies) {
    this.#behindMs = behindMs;
    this.#deps = deps;
    deps.calls.handle('moment', (recoveryPoint: SentRecoveryPoint) => this.#received(recoveryPoint));
  }

  /** Must resolve before the first replica is opened. */
  async load(): Promise<void> {
    this.#kept = (await this.#deps.store.recoveryPoints.load()).map(decodeRecoveryPoint);
  }

  *groups(): IterableIterator<GroupId> {
    for (const { ends } of [...this.#kept.slice(-1), ...this.#awaited.slice(-1)])
      for (const [group] of ends) yield group;
  }

  heldAt(group: GroupId): LogIndex {
    return this.#kept[0]?.ends.find(end => end[0] === group)?.[1] ?? 0;
  }

  get takesSnapshots(): boolean {
    return this.#takesSnapshots;
  }

  state(): StandbyState {
    const { replicas, shortages, problems } = this.#deps;
    const positions = [replicas().metadata, ...replicas().shards()].map(
      ({ driver: { group, raft } }) => [group, Math.min(raft.commit, raft.durable)] as const,
    );
    const alarm = (['disk', 'memory'] as const).find(resource => shortages()[resource]);
    const state = { behindMs: this.#behindMs, positions, alarm, problems: problems?.() };
    const last = this.#kept.at(-1);
    if (last?.ends.every(end => this.#canReturnTo(end)) !== true) return state;
    const sinceMs = this.#usablePoints()[0]!.atMs;
    const hasLostPast = sinceMs > Math.max(last.firstMs ?? sinceMs, last.atMs - this.#behindMs);
    return { ...state, sinceMs, upToMs: last.atMs, moment: last.number, hasLostPast };
  }

  /** For an operator who decides on a failover. */
  get progress(): string {
    const { upToMs } = this.state();
    return upToMs === undefined ? 'it is catching up' : `it has everything until ${new Date(upToMs).toISOString()}`;
  }

  /** Whether this node can take over with this entry of group 0, and so with everything that was answered before it. */
  hasRecoveryPointFrom(index: LogIndex): boolean {
    const ends = this.state().upToMs === undefined ? [] : this.#kept.at(-1)!.ends;
    return ends.some(end => end[0] === METADATA_GROUP && end[1] >= index);
  }

  /**
   * Returns whether this node has such a recovery point and can keep it until it stops. If so, it installs no more snapshots: they would replace
   * the logs that the recovery point needs, and a primary that has ended sends no further recovery point.
   */
  pinRecoveryPointFrom(index: LogIndex): boolean {
    if (!this.hasRecoveryPointFrom(index) || this.#isInstalling) return false;
    this.#takesSnapshots = false;
    return true;
  }

  get #isInstalling(): boolean {
    return [...this.groups()].some(group => this.#deps.replicas().driver(group)?.raft.installing !== undefined);
  }

  tick(): void {
    if (this.#awaited.length > 0 && this.#isInstalling) for (const point of this.#awaited) this.#unusable.add(point);
    const isWhole = (point: SentRecoveryPoint): boolean =>
      !this.#unusable.has(point) && this.#followsSnapshots(point) && point.ends.every(end => this.#has(end));
    const at = this.#isSaving ? -1 : this.#awaited.findLastIndex(isWhole);
    if (at === -1) return;
    const { heard: _, ...recoveryPoint } = this.#awaited[at]!;
    this.#awaited = this.#awaited.slice(at + 1);
    const [first = recoveryPoint] = this.#kept;
    void this.#saveRecoveryPoint({ ...recoveryPoint, firstMs: first.firstMs ?? first.atMs });
  }

  /**
   * Whether the primary knew of each installed snapshot when it set the recovery point. A point from the time of a snapshot can also arrive
   * after it. Only a snapshot makes a replica apply entries after the first kept point.
   */
  #followsSnapshots({ ends, heard }: SentRecoveryPoint): boolean {
    const positions = new Map(heard);
    return ends.every(([group]) => {
      const applied = this.#deps.replicas().driver(group)?.raft.applied ?? 0;
      return applied <= Math.max(this.heldAt(group), positions.get(group) ?? 0);
    });
  }

  async #received(recoveryPoint: SentRecoveryPoint): Promise<StandbyState> {
    this.#awaited = [...this.#awaited, recoveryPoint].slice(-AWAITED_MAX);
    void this.#deps.replicas().openShards();
    const kept = new Promise<void>(resolve => {
      this.#waiting.push(resolve);
      this.#deps.clock.after(ANSWER_MS_MAX, resolve);
    });
    this.tick();
    // On a full line, the answer of a standby that is being filled needs all of its time.
    if (this.#isSaving || this.state().upToMs !== undefined) await kept;
    return this.state();
  }

  /** Entries are applied up to a recovery point only when it is durable. */
  async #saveRecoveryPoint(recoveryPoint: RecoveryPoint): Promise<void> {
    const { store, replicas, logger } = this.#deps;
    this.#isSaving = true;
    // If clocks were set back, the recovery points that seem to be later are given up.
    const earlier = this.#usablePoints().filter(({ atMs }) => atMs < recoveryPoint.atMs);
    // The newest recovery point is always kept. It replaces the previous one until that is far enough from the one before.
    const isClose = earlier.length > 1 && earlier.at(-1)!.atMs - earlier.at(-2)!.atMs < this.#behindMs / KEPT_MAX;
    const kept = [...(isClose ? earlier.slice(0, -1) : earlier), recoveryPoint];
    if (store.isSpaceTight && !this.#isSpaceTight && this.#behindMs > 0)
      logger.warn({}, 'low on disk space: this standby gives up its earlier states, and keeps only the newest one');
    this.#isSpaceTight = store.isSpaceTight;
    // Without room for the entries of the whole delay, the standby follows more closely.
    const behindMs = store.isSpaceTight ? 0 : this.#behindMs;
    const first = Math.max(
      0,
      kept.findLastIndex(({ atMs }) => atMs <= recoveryPoint.atMs - behindMs),
    );
    const left = kept.slice(first);
    const deleted = this.#kept.filter(one => !left.includes(one)).map(({ atMs }) => atMs);
    await store.recoveryPoints.change(
      [{ atMs: recoveryPoint.atMs, bytes: encodeRecoveryPoint(recoveryPoint) }],
      deleted,
    );
    this.#kept = left;
    this.#isSaving = false;
    for (const [group, index] of this.#kept[0]!.ends) replicas().hold(group, index);
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Returns the kept recovery points without those whose entries a snapshot has replaced. */
  #usablePoints(): RecoveryPoint[] {
    const first = this.#kept.findIndex(({ ends }) => ends.every(end => this.#canReturnTo(end)));
    return first === -1 ? [] : this.#kept.slice(first);
  }

  /** Whether this node has all committed entries up to this one, and has not applied later ones, as after a snapshot. */
  #has(end: RecoveryPointEnd): boolean {
    const raft = this.#deps.replicas().driver(end[0])?.raft;
    return raft !== undefined && raft.commit >= end[1] && raft.durable >= end[1] && this.#canReturnTo(end);
  }

  #canReturnTo([group, index, term]: RecoveryPointEnd): boolean {
    const raft = this.#deps.replicas().driver(group)?.raft;
    return raft !== undefined && !raft.damaged && raft.applied <= index && raft.termAt(index) === term;
  }
}
