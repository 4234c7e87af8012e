/**
 * A recovery point needs a majority of the cluster, and of each shard. So before a node exits that ends one of these, the standbys must get
 * what was confirmed since the last one:
 *
 * 1. Each node holds its publishers until this one has exited, and waits for the responses to their last publishes.
 * 2. The leader of group 0 names its next recovery point, which therefore has all of these.
 * 3. This node waits until each standby has that recovery point.
 *
 * In a large cluster, the other shards could then confirm messages that no standby can get. So publishers stay held until each shard has
 * its majority again, or until no node has been stopping for `NEXT_STOP_MS`: the operator is then not stopping the whole cluster.
 */

import { type Clock, until } from '../../lib/clock.ts';
import type { NodeId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { NodeSession } from '../node-session/node-session.ts';
import { type NodeCalls, SHORT_TIMEOUT_MS } from '../peers/node-calls.ts';
import type { Peers } from '../peers/peers.ts';
import type { RecoveryPointMaker, StandbyState } from './recovery-point-maker.ts';

const CHECK_MS = 50;
/** The wait ends if a step, or the next recovery point of a standby that is behind, takes longer. */
const STALLED_MS = 10_000;
/** The longest pause between the stops of two nodes in which publishers stay held. */
const NEXT_STOP_MS = 30_000;

/** `still`: the publishers have been held since an earlier stop, after which there was no recovery point. */
type HoldReply = 'held' | 'still' | 'unanswered';

export interface ReachedNodes {
  readonly reachesMajority: boolean;
  readonly reachesShards: boolean;
  readonly isAnyStopping: boolean;
}

interface HoldRequest {
  readonly stopping: NodeId;
  /** The stopping node has exited after this time. */
  readonly forMs: number;
}

export interface LastRecoveryPointDependencies {
  readonly calls: Pick<NodeCalls, 'handle' | 'all' | 'call'>;
  readonly peers: Pick<Peers, 'link' | 'nodes'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
  readonly maker: Pick<RecoveryPointMaker, 'hurry'>;
  readonly nodeSession: () => NodeSession | undefined;
  readonly reached: () => ReachedNodes;
  /** Makes the node apply `holdsPublishes` at once. */
  readonly changed: () => void;
}

export class LastRecoveryPoint {
  readonly #deps: LastRecoveryPointDependencies;
  /** For each other node that waits for the standbys: the time by which it has exited. */
  readonly #exitMs = new Map<NodeId, number>();
  /** Publishers stay held until this time after these nodes have exited. Undefined: they do not. */
  #nextStopMs: number | undefined;

  constructor(deps: LastRecoveryPointDependencies) {
    this.#deps = deps;
    deps.calls.handle('hold-publishes', (request: HoldRequest) => this.#hold(request), VERSIONS.v2_0_0);
    deps.calls.handle('next-recovery-point', () => deps.maker.hurry(), VERSIONS.v2_0_0);
  }

  get holdsPublishes(): boolean {
    return this.#exitMs.size > 0 || this.#nextStopMs !== undefined;
  }

  get #isStillHeld(): boolean {
    return this.#nextStopMs !== undefined && !this.#deps.reached().reachesShards;
  }

  tick(): void {
    const { clock, peers, reached } = this.#deps;
    const nowMs = clock.monotonicMs();
    for (const [node, exitMs] of this.#exitMs)
      if (peers.link(node) === undefined || exitMs <= nowMs) this.#exitMs.delete(node);
    if (this.#nextStopMs === undefined) return;
    if (reached().isAnyStopping) this.#nextStopMs = nowMs + NEXT_STOP_MS;
    if (this.#nextStopMs <= nowMs || (this.#exitMs.size === 0 && reached().reachesShards)) this.#nextStopMs = undefined;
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
    const held = await calls.all<HoldReply>('hold-publishes', request, peers.nodes(), Math.min(forMs / 2, STALLED_MS));
    // The node that has ended the majority of a shard has waited for the standbys, or has reported that it could not.
    if (this.#isStillHeld && held.every(({ response }) => response === 'still')) return [];
    const number = await this.#poll(endMs, async () =>
      (await calls.all<number>('next-recovery-point', null, undefined, SHORT_TIMEOUT_MS))
        .map(({ response }) => response)
        .find(Boolean),
    );
    if (number === undefined) return standbys;
    const have = await Promise.all(standbys.map(standby => this.#reaches(standby, number, endMs)));
    const areHeld = held.every(({ node, response }) => response === 'held' || peers.link(node) === undefined);
    return standbys.filter((_, i) => !(areHeld && have[i]));
  }

  async #hold({ stopping, forMs }: HoldRequest): Promise<HoldReply> {
    const { clock, changed, nodeSession, reached } = this.#deps;
    this.#exitMs.set(stopping, clock.monotonicMs() + forMs);
    if (this.#isStillHeld) return 'still';
    if (reached().reachesShards) this.#nextStopMs = clock.monotonicMs() + NEXT_STOP_MS;
    changed();
    const asked = nodeSession()?.askedSoFar();
    const hasAllResponses = () => asked?.hasAllResponses() !== false;
    return (await until(clock, hasAllResponses, { forMs: STALLED_MS, everyMs: CHECK_MS })) ? 'held' : 'unanswered';
  }

  /** Whether the standby gets this recovery point. One that is down, or is being filled, is not awaited. */
  async #reaches(standby: NodeId, number: number, endMs: number): Promise<boolean> {
    const { calls, peers } = this.#deps;
    for (let reached = 0; reached < number;) {
      const state = await this.#poll(endMs, async (): Promise<Partial<StandbyState> | undefined> => {
        if (peers.link(standby) === undefined) return {};
        const now = (await calls.call(standby, 'standby-state', null, SHORT_TIMEOUT_MS)) as StandbyState | undefined;
        return now?.moment === reached ? undefined : now;
      });
      if (state?.moment === undefined) return false;
      reached = state.moment;
    }
    return true;
  }

  /** Resolves with the first response, or with undefined if the time is over or the majority is lost. */
  async #poll<Response>(endMs: number, ask: () => Promise<Response | undefined>): Promise<Response | undefined> {
    const { clock, reached } = this.#deps;
    const forMs = Math.min(endMs - clock.monotonicMs(), STALLED_MS);
    const outcome = async () => {
      const response = await ask();
      return response === undefined && reached().reachesMajority ? undefined : { response };
    };
    return (await until(clock, outcome, { forMs, everyMs: CHECK_MS }))?.response;
  }
}
