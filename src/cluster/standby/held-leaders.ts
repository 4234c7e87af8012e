import type { Clock } from '../../lib/clock.ts';
import { METADATA_GROUP } from '../../lib/ids.ts';
import type { GroupDriver } from '../../replication/replica/group-driver.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import type { FollowedAnswers } from './followed-answers.ts';
import type { RecoveryPointEnd } from './recovery-point.ts';

/** The usual time after which a node goes on by itself. Then there is no recovery point, and the next one gets more time. */
export const HOLD_MS = 100;

export interface HeldLeadersDependencies {
  readonly replicas: () => Replicas;
  readonly calls: Pick<NodeCalls, 'handle'>;
  readonly clock: Pick<Clock, 'after'>;
  readonly answers: Pick<FollowedAnswers, 'began'>;
}

/** The request to begin a recovery point. */
export interface BeginRequest {
  /** The number of the recovery point. */
  readonly moment: number;
  /** The number of the newest recovery point that all standbys have; 0 if there is none. */
  readonly followed: number;
  /** The time after which the node goes on by itself. */
  readonly holdMs: number;
}

interface Hold {
  readonly moment: number;
  readonly leaders: readonly { readonly driver: GroupDriver<never>; readonly term: number }[];
  readonly cancel: () => void;
}

/**
 * This node's part in finding a recovery point. An entry has effects only when its leader applies it. So while all leaders apply nothing after the
 * entries that they name, nothing up to these entries can depend on later ones. Leaders go on writing and sending entries meanwhile; only
 * group 0 proposes none, because all nodes apply it.
 */
export class HeldLeaders {
  readonly #deps: HeldLeadersDependencies;
  #held: Hold | undefined;

  constructor(deps: HeldLeadersDependencies) {
    this.#deps = deps;
    deps.calls.handle('hold', (beginning: BeginRequest) => this.hold(beginning));
    deps.calls.handle('go-on', (recoveryPoint: number) => this.goOn(recoveryPoint));
  }

  /** Returns the last entries of all groups that this node leads. It applies no later ones until `goOn`. */
  hold({ moment, followed, holdMs }: BeginRequest): RecoveryPointEnd[] {
    this.#release();
    const { replicas, clock, answers } = this.#deps;
    answers.began(moment, followed);
    const { metadata } = replicas();
    const drivers = [metadata, ...replicas().shards()].map(({ driver }) => driver as GroupDriver<never>);
    const leaders = drivers
      .filter(({ raft }) => raft.role === 'leader')
      .map(driver => ({ driver, term: driver.raft.term }));
    const ends = leaders.map(
      ({ driver: { group, raft } }): RecoveryPointEnd => [group, raft.lastId.index, raft.lastId.term],
    );
    for (const { driver } of leaders)
      driver.hold(driver.raft.lastId.index, { withProposals: driver.group === METADATA_GROUP });
    this.#held = { moment, leaders, cancel: clock.after(holdMs, () => this.#release()) };
    return ends;
  }

  /** Applies entries again. Returns whether this node has held them until now, and still leads the groups. */
  async goOn(recoveryPoint: number): Promise<boolean> {
    const held = this.#held;
    if (held?.moment !== recoveryPoint) return false;
    this.#release();
    const answers = held.leaders.map(({ driver, term }) => driver.raft.term === term && driver.stillLeads());
    return (await Promise.all(answers)).every(Boolean);
  }

  #release(): void {
    this.#held?.cancel();
    for (const { driver } of this.#held?.leaders ?? []) driver.hold(Number.POSITIVE_INFINITY);
    this.#held = undefined;
  }
}
