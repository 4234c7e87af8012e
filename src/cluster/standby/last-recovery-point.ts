/**
 * Only a majority can set a recovery point. So before a node exits that leaves no majority behind, the standbys must get what was
 * confirmed since the last one:
 *
 * 1. Each node holds its publishers until this one has exited, and waits for the answers to their last publishes.
 * 2. The leader of group 0 names its next recovery point, which therefore has all of these.
 * 3. This node waits until each standby has that recovery point.
 */

import { type Clock, until } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import type { NodeCalls } from '../peers/node-calls.ts';
import type { Peers } from '../peers/peers.ts';
import type { RecoveryPointMaker, StandbyState } from './recovery-point-maker.ts';

const CHECK_MS = 50;
/** The wait ends if a step, or the next recovery point of a standby that is behind, takes longer. */
const STALLED_MS = 10_000;

interface HoldRequest {
  readonly stopping: NodeId;
  /** The stopping node has exited after this time. */
  readonly forMs: number;
}

export interface LastRecoveryPointDependencies {
  readonly calls: Pick<NodeCalls, 'answer' | 'all' | 'call'>;
  readonly peers: Pick<Peers, 'link' | 'nodes'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly maker: Pick<RecoveryPointMaker, 'hurry'>;
  readonly nodeSession: () => NodeSession | undefined;
  readonly reachesMajority: () => boolean;
  /** Makes the node apply `holdsPublishes` at once. */
  readonly changed: () => void;
}

export class LastRecoveryPoint {
  readonly #deps: LastRecoveryPointDependencies;
  /** For each other node that waits for the standbys: the time by which it has exited. */
  readonly #exitMs = new Map<NodeId, number>();

  constructor(deps: LastRecoveryPointDependencies) {
    this.#deps = deps;
    deps.calls.answer('hold-publishes', (request: HoldRequest) => this.#hold(request), VERSIONS.v2_0_0);
    deps.calls.answer('next-recovery-point', () => deps.maker.hurry(), VERSIONS.v2_0_0);
  }

  get holdsPublishes(): boolean {
    return this.#exitMs.size > 0;
  }

  tick(): void {
    const { clock, peers } = this.#deps;
    for (const [node, exitMs] of this.#exitMs)
      if (peers.link(node) === undefined || exitMs <= clock.monotonicMs()) this.#exitMs.delete(node);
  }

  /**
   * Called by a stopping node that confirms nothing more, and exits in `exitsInMs` at the latest. Waits at most `forMs`, and resolves with
   * the standbys that may lack confirmed messages.
   */
  async deliver(
    stopping: NodeId,
    standbys: readonly NodeId[],
    { forMs, exitsInMs }: { readonly forMs: number; readonly exitsInMs: number },
  ): Promise<readonly NodeId[]> {
    const { calls, clock, peers } = this.#deps;
    if (!standbys.some(standby => peers.link(standby) !== undefined)) return standbys;
    const endMs = clock.monotonicMs() + forMs;
    const request: HoldRequest = { stopping, forMs: exitsInMs };
    const held = await calls.all('hold-publishes', request, peers.nodes(), Math.min(forMs / 2, STALLED_MS));
    const number = await this.#poll(endMs, async () =>
      (await calls.all<number>('next-recovery-point', null)).map(({ answer }) => answer).find(Boolean),
    );
    if (number === undefined) return standbys;
    const have = await Promise.all(standbys.map(standby => this.#reaches(standby, number, endMs)));
    const areHeld = held.every(({ node, answer }) => answer === true || peers.link(node) === undefined);
    return standbys.filter((_, i) => !(areHeld && have[i]));
  }

  async #hold({ stopping, forMs }: HoldRequest): Promise<boolean> {
    const { clock, changed, nodeSession } = this.#deps;
    this.#exitMs.set(stopping, clock.monotonicMs() + forMs);
    changed();
    const asked = nodeSession()?.askedSoFar();
    return (await until(clock, () => asked?.isAnswered() !== false, { forMs: STALLED_MS, everyMs: CHECK_MS })) === true;
  }

  /** Whether the standby gets this recovery point. One that is down, or is being filled, is not awaited. */
  async #reaches(standby: NodeId, number: number, endMs: number): Promise<boolean> {
    const { calls, peers } = this.#deps;
    for (let reached = 0; reached < number;) {
      const state = await this.#poll(endMs, async (): Promise<Partial<StandbyState> | undefined> => {
        if (peers.link(standby) === undefined) return {};
        const now = (await calls.call(standby, 'standby-state', null)) as StandbyState | undefined;
        return now?.moment === reached ? undefined : now;
      });
      if (state?.moment === undefined) return false;
      reached = state.moment;
    }
    return true;
  }

  /** Resolves with the first answer, or with undefined if the time is over or the majority is lost. */
  async #poll<Answer>(endMs: number, ask: () => Promise<Answer | undefined>): Promise<Answer | undefined> {
    const { clock, reachesMajority } = this.#deps;
    const forMs = Math.min(endMs - clock.monotonicMs(), STALLED_MS);
    const outcome = async () => {
      const answer = await ask();
      return answer === undefined && reachesMajority() ? undefined : { answer };
    };
    return (await until(clock, outcome, { forMs, everyMs: CHECK_MS }))?.answer;
  }
}
