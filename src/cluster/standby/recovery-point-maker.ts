import type { ConfigurationProblem } from '../../broker/operators/node-facts.ts';
import type { Clock } from '../../lib/clock.ts';
import { type GroupId, type LogIndex, METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { Shortages } from '../metadata/lease-frames.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import type { Peers } from '../peers/peers.ts';
import { HOLD_MS } from './held-leaders.ts';
import { LeaderRounds } from './leader-rounds.ts';
import type { RecoveryPoint, SentRecoveryPoint } from './recovery-point.ts';

/**
 * A standby learns each group separately, so its shards are at different instants. It may continue only from a
 * consistent cut, here called a recovery point (R35): an entry for each group, so that nothing up to these entries depends on a
 * later one.
 *
 * 1. Each node names the last entries of the groups that it leads, and applies no later ones (`held-leaders.ts`). An
 *    entry has effects only when its leader applies it, so no client can see a later one yet.
 * 2. When all groups are named, the nodes apply entries again, and a majority of each group confirms that its leader
 *    has not changed.
 * 3. The standbys get the recovery point. A standby applies entries only up to a recovery point that it has completely, and its
 *    failover removes the later ones (`recovery-point-follower.ts`).
 *
 * Leaders write and send entries meanwhile, so confirms hardly wait, not even for a slow node (`leader-rounds.ts`). A node
 * that is not told to go on does so by itself after 100 ms.
 * Then there is no recovery point, and the next attempt gets twice the time, up to 6.4 s.
 *
 * Each request to begin a recovery point names the newest one that all standbys have. So each node knows which of its answers
 * they have, and a reader of a database outbox deletes no other rows (`followed-answers.ts`). After a failover, the
 * shards recognise the numbers of the rows that they have (R23).
 */

/** The time between two recovery points. */
const PERIOD_MS = 1_000;
/** More than a leader can find in its term. */
const RECOVERY_POINTS_PER_TERM = 2 ** 30;
/** The maximum time for which leaders wait for a recovery point. If nodes need more, there is no recovery point. */
const HOLD_MS_MAX = 6_400;
/** The time for a standby's answer, which may wait behind a snapshot on a slow line. */
const STANDBY_ANSWER_MS = 20_000;
/** A standby that has not answered for this time is asked for its state, even if there is no recovery point. */
const ASK_AFTER_MS = 2_000;
/** The number of failed attempts in a row from which on they are reported. Single ones are usual when leaders change. */
const FAILURES_UNTIL_REPORT = 5;

const TOO_SLOW = 'nodes do not answer in time, for example because they are short of CPU';
const NO_LEADER = 'a shard has no leader';

/** The answer of a standby to each recovery point. */
export interface StandbyState {
  /** The recovery point up to which it has everything, and at which it can take over; undefined while it is being filled. */
  readonly upToMs?: number | undefined;
  /** The earliest recovery point to which it can return. Missing while it has none. */
  readonly sinceMs?: number;
  /** The number of the recovery point `upToMs`. */
  readonly moment?: number;
  /** The delay with which it applies entries. */
  readonly behindMs: number;
  /** Whether it has given up recovery points within that delay. */
  readonly hasLostPast?: boolean;
  /** The last committed entry of each group on its disk. */
  readonly positions: readonly (readonly [GroupId, LogIndex])[];
  readonly alarm?: keyof Shortages | undefined;
  readonly problems?: readonly ConfigurationProblem[] | undefined;
}

/** What the leader of group 0 knows about the standbys. */
export interface KnownStandbys {
  /** The time of day since which this node has asked them. */
  readonly sinceMs: number;
  /** The number of attempts since the last recovery point. */
  readonly failures: number;
  /** Why they have failed; undefined unless they are many. */
  readonly trouble: string | undefined;
}

export interface RecoveryPointMakerDependencies {
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  readonly replicas: () => Replicas;
  readonly peers: Pick<Peers, 'nodes' | 'standbys'>;
  readonly calls: Pick<NodeCalls, 'all' | 'call' | 'leaderOf'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the median of the cluster's clocks. */
  readonly wallMs: () => number;
}

/**
 * As the leader of group 0, finds a recovery point once a second and sends it to the standbys. On other nodes, it only asks
 * the standbys for their state. Without a standby, it does nothing.
 */
export class RecoveryPointMaker {
  readonly #deps: RecoveryPointMakerDependencies;
  readonly #rounds: LeaderRounds;
  readonly #states = new Map<NodeId, StandbyState & { readonly heardMs: number }>();
  #beganMs = Number.NEGATIVE_INFINITY;
  /** Leaders get at least as much time between two attempts as one may take from them. */
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #holdMs = HOLD_MS;
  #failures = 0;
  #problem: string | undefined;
  #isBusy = false;
  #count = 0;
  /** When this node began to lead group 0; undefined while it does not. */
  #leadsSinceMs: number | undefined;

  constructor(deps: RecoveryPointMakerDependencies) {
    this.#deps = deps;
    this.#rounds = new LeaderRounds(deps);
  }

  /** Undefined unless this node leads group 0. */
  get known(): KnownStandbys | undefined {
    if (this.#leadsSinceMs === undefined) return undefined;
    return { sinceMs: this.#leadsSinceMs, failures: this.#failures, trouble: this.#problem };
  }

  /** Returns the last answer of a standby, with its monotonic time. */
  stateOf(standby: NodeId): (StandbyState & { readonly heardMs: number }) | undefined {
    return this.#states.get(standby);
  }

  /** Begins a recovery point as soon as possible, and returns its number. Undefined unless this node leads group 0. */
  async hurry(): Promise<number | undefined> {
    const { driver } = this.#deps.replicas().metadata;
    const number = driver.raft.term * RECOVERY_POINTS_PER_TERM + this.#count + 1;
    this.#beganMs = Number.NEGATIVE_INFINITY;
    return driver.isServing && (await driver.stillLeads()) ? number : undefined;
  }

  tick(nowMs: number): void {
    const { replicas, peers, wallMs } = this.#deps;
    const { isServing } = replicas().metadata.driver;
    if (isServing) this.#leadsSinceMs ??= wallMs();
    else {
      this.#leadsSinceMs = undefined;
      this.#failures = 0;
      this.#problem = undefined;
    }
    if (nowMs - this.#beganMs < PERIOD_MS) return;
    this.#beganMs = nowMs;
    const standbys = [...peers.standbys()];
    for (const standby of standbys) {
      const { heardMs = Number.NEGATIVE_INFINITY } = this.#states.get(standby) ?? {};
      if (nowMs - heardMs > ASK_AFTER_MS) void this.#ask(standby, 'standby-state', null);
    }
    if (isServing && standbys.length > 0 && !this.#isBusy && nowMs >= this.#pausedUntilMs) void this.#check(standbys);
  }

  async #check(standbys: readonly NodeId[]): Promise<void> {
    const { clock, logger } = this.#deps;
    this.#isBusy = true;
    const heard = standbys.map(standby => this.#states.get(standby)?.positions ?? []);
    const found = await this.#find();
    this.#isBusy = false;
    this.#pausedUntilMs = clock.monotonicMs() + this.#holdMs;
    if (!found.ok) {
      if (found.error === TOO_SLOW) this.#holdMs = Math.min(this.#holdMs * 2, HOLD_MS_MAX);
      if (++this.#failures === FAILURES_UNTIL_REPORT)
        logger.warn({ reason: found.error }, 'standbys fall behind: the cluster cannot set a recovery point');
      if (this.#failures >= FAILURES_UNTIL_REPORT) this.#problem = found.error;
      return;
    }
    if (this.#problem !== undefined)
      logger.info({ holdMs: this.#holdMs }, 'the cluster sets recovery points for standbys again');
    this.#holdMs = Math.max(HOLD_MS, Math.floor(this.#holdMs * 0.75));
    this.#failures = 0;
    this.#problem = undefined;
    for (const [i, standby] of standbys.entries())
      void this.#ask(standby, 'moment', { ...found.value, heard: heard[i]! });
  }

  async #ask(
    standby: NodeId,
    call: 'moment' | 'standby-state',
    recoveryPoint: SentRecoveryPoint | null,
  ): Promise<void> {
    const { calls, clock } = this.#deps;
    const state = (await calls.call(standby, call, recoveryPoint, STANDBY_ANSWER_MS)) as StandbyState | undefined;
    if (state !== undefined) this.#states.set(standby, { ...state, heardMs: clock.monotonicMs() });
  }

  /** Returns the reason if a group has no leader, or a leader has changed or did not wait. */
  async #find(): Promise<Result<RecoveryPoint, string>> {
    const { replicas, calls, peers } = this.#deps;
    const { driver, machine } = replicas().metadata;
    const number = driver.raft.term * RECOVERY_POINTS_PER_TERM + ++this.#count;
    const followed = Math.min(...machine.members.standbys().map(id => this.#states.get(id)?.moment ?? 0));
    const leading = machine.shards.groups.map(group => calls.leaderOf({ kind: 'shard', group }));
    const linked = [...peers.nodes()];
    // This node leads group 0.
    const leaders = [driver.leader!, ...linked.filter(node => leading.includes(node))];
    if (!leading.every(node => node !== undefined && leaders.includes(node))) return failed(NO_LEADER);
    const others = linked.filter(node => !leaders.includes(node));
    const round = await this.#rounds.run({ moment: number, followed, holdMs: this.#holdMs }, leaders, others);
    if (round === undefined) return failed(TOO_SLOW);
    const ends = new Map(round.ends.map(end => [end[0], end]));
    const isWhole =
      // The shard map must be as new as the recovery point.
      driver.applied.index >= (ends.get(METADATA_GROUP)?.[1] ?? Number.POSITIVE_INFINITY) &&
      machine.shards.groups.every(group => ends.has(group));
    return isWhole ? succeeded({ number, atMs: round.atMs, ends: [...ends.values()] }) : failed(NO_LEADER);
  }
}
