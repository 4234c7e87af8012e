import type { Clock } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import { RECOVERY_POINTS_MAX } from './followed-answers.ts';
import type { BeginRequest } from './held-leaders.ts';
import type { RecoveryPointEnd } from './recovery-point.ts';

/**
 * Leaders confirm nothing while they are held for a recovery point, so they must not wait for a slow node (R42):
 *
 * - Only the answers of nodes that lead a group are awaited.
 * - If one of these has recently answered late, it is asked alone, before the others are held.
 *
 * Nodes that lead nothing are asked too, because they count their answers to clients in recovery points (`followed-answers.ts`). Such a
 * node may begin a recovery point after the leaders have gone on, and then its earlier answers are only in a later one. So each node is
 * told its own `followed`: the last recovery point that it had begun when the leaders went on from the one that the standbys have.
 */

/** The time for a leader's answer, in addition to the time for which leaders wait. */
const ANSWER_MS = 1_000;
/** The time for the answer of a node that leads nothing. No leader waits for it. */
const FOLLOWER_ANSWER_MS = 20_000;
/** Clients notice if leaders are held for longer. */
const LATE_MS = 40;
/** The part of a node's longest answer time that is remembered after each further answer. */
const FADING = 0.95;

export interface LeaderRoundsDependencies {
  readonly calls: Pick<NodeCalls, 'all' | 'call'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Returns the median of the cluster's clocks. */
  readonly wallMs: () => number;
}

export interface Round {
  /** Everything that was confirmed before this time of day is within the ends. */
  readonly atMs: number;
  readonly ends: readonly RecoveryPointEnd[];
}

/** Holds the leaders, collects their last entries, and lets them go on. */
export class LeaderRounds {
  readonly #deps: LeaderRoundsDependencies;
  /** The longest recent time that each node took to answer. */
  readonly #answerMs = new Map<NodeId, number>();
  /** The last recovery point that each node has begun. */
  readonly #begun = new Map<NodeId, number>();
  /** For each of the last recovery points: `#begun` before its leaders went on. */
  readonly #begunBefore = new Map<number, ReadonlyMap<NodeId, number>>();

  constructor(deps: LeaderRoundsDependencies) {
    this.#deps = deps;
  }

  /** Returns undefined if a leader has not answered in time, has not waited, or no longer leads. */
  async run(request: BeginRequest, leaders: readonly NodeId[], others: readonly NodeId[]): Promise<Round | undefined> {
    const { calls, wallMs } = this.#deps;
    const { moment, holdMs } = request;
    const leaderMs = holdMs + ANSWER_MS;
    const late = this.#latestOf(leaders);
    const first = late === undefined ? [] : await this.#hold(late, request, leaderMs);
    const rest = first === undefined ? [] : leaders.filter(node => node !== late);
    const atMs = wallMs();
    const naming = rest.map(node => this.#hold(node, request, leaderMs));
    for (const node of others) void this.#hold(node, request, FOLLOWER_ANSWER_MS);
    const named = [first, ...(await Promise.all(naming))];
    this.#begunBefore.set(moment, new Map(this.#begun));
    if (this.#begunBefore.size > RECOVERY_POINTS_MAX) this.#begunBefore.delete(Math.min(...this.#begunBefore.keys()));
    // One of the others may have become a leader meanwhile.
    void calls.all('go-on', moment, others);
    const held = await calls.all('go-on', moment, leaders, leaderMs);
    const isHeld = !named.includes(undefined) && held.every(({ response }) => response === true);
    return isHeld ? { atMs, ends: named.flatMap(ends => ends ?? []) } : undefined;
  }

  #latestOf(nodes: readonly NodeId[]): NodeId | undefined {
    const msOf = (node: NodeId): number => this.#answerMs.get(node) ?? 0;
    return nodes.filter(node => msOf(node) > LATE_MS).sort((a, b) => msOf(b) - msOf(a))[0];
  }

  async #hold(node: NodeId, request: BeginRequest, timeoutMs: number): Promise<RecoveryPointEnd[] | undefined> {
    const { calls, clock } = this.#deps;
    const followed = this.#begunBefore.get(request.followed)?.get(node) ?? 0;
    const askedMs = clock.monotonicMs();
    const ends = (await calls.call(node, 'hold', { ...request, followed }, timeoutMs)) as
      | RecoveryPointEnd[]
      | undefined;
    this.#answerMs.set(node, Math.max(clock.monotonicMs() - askedMs, FADING * (this.#answerMs.get(node) ?? 0)));
    if (ends !== undefined) this.#begun.set(node, request.moment);
    return ends;
  }
}
