import type { GroupId, LogIndex, NodeId } from '../../lib/ids.ts';
import { decoded, encoded, flag, number, record } from '../../lib/layout.ts';
import type { Divergence } from '../../queue/commands/effects.ts';
import type { HashSample } from '../../queue/pages/running-hash.ts';
import type { Raft } from '../../raft/raft.ts';
import { FrameKind } from '../../replication/transport/frames.ts';

/**
 * Raft makes the logs equal, not the states: a bug or a flipped bit can make one machine differ, and that replica may
 * lead later. So each machine keeps a running hash of what it did, and the leader regularly writes its own into the log
 * (R22).
 *
 * 1. A replica whose hash differs asks the voters for theirs at the same entry.
 * 2. The majority is right. A replica in the minority is deleted, and filled again like a damaged one (R16).
 * 3. A leader in the minority transfers its leadership first.
 *
 * Without a majority for any state, the leader's state counts, and one replica at a time is filled. With fewer than
 * three voters, the difference is only reported. A replica that is being filled does not answer, so it cannot outvote
 * another one.
 */

/** The time after which an unanswered question is repeated: a busy shard forgets its hashes within seconds. */
const REPEAT_MS = 200;

const hashFrame = record({ index: number('u48'), hash: number('u32'), isQuery: flag });

/** The part of a replica that the comparison needs. */
export interface ComparedReplica {
  readonly driver: {
    readonly raft: Pick<
      Raft,
      'id' | 'role' | 'leader' | 'damaged' | 'contradictedAt' | 'membership' | 'transferLeadership'
    >;
  };
  readonly machine: { hashSampleOf(index: LogIndex): HashSample | undefined };
}

export interface StateComparisonDependencies {
  readonly replica: (group: GroupId) => ComparedReplica | undefined;
  readonly send: (to: NodeId, kind: FrameKind, group: GroupId, payload: Uint8Array) => void;
  readonly monotonicMs: () => number;
  readonly wake: (group: GroupId) => void;
  /** Called when this node's replica is wrong, and no longer leads. */
  readonly refill: (group: GroupId, index: LogIndex) => void;
  /** Called when this node leads and no majority decides which voters are wrong. Once for each group. */
  readonly undecided: (group: GroupId, index: LogIndex, voters: readonly NodeId[]) => void;
}

/** The voters' hashes of the state at one entry, as far as they have answered. */
interface Comparison {
  readonly index: LogIndex;
  readonly hashes: Map<NodeId, number>;
  askedMs: number;
}

/** Finds the wrong replicas when states differ. */
export class StateComparison {
  readonly #deps: StateComparisonDependencies;
  readonly #comparisons = new Map<GroupId, Comparison>();
  readonly #undecided = new Set<GroupId>();

  constructor(deps: StateComparisonDependencies) {
    this.#deps = deps;
  }

  /** Called when this node's replica differs from the hash that a leader has written into the log. */
  differs(group: GroupId, { index }: Divergence): void {
    if (!this.#comparisons.has(group)) this.#begin(group, index);
  }

  tick(): void {
    for (const [group, comparison] of this.#comparisons) {
      this.#decide(group, comparison);
      if (this.#deps.monotonicMs() - comparison.askedMs >= REPEAT_MS) this.#ask(group, comparison);
    }
  }

  received(from: NodeId, group: GroupId, payload: Uint8Array): void {
    const { index, hash, isQuery } = decoded(hashFrame, payload);
    const replica = this.#deps.replica(group);
    const own = replica?.machine.hashSampleOf(index);
    // A replica that is being filled has no vote, and therefore must not help to outvote another one.
    if (own === undefined || replica?.driver.raft.damaged) return;
    if (isQuery) this.#send(from, group, own, false);
    if (own.hash !== hash && !this.#comparisons.has(group)) this.#begin(group, index);
    const comparison = this.#comparisons.get(group);
    if (comparison?.index === index) comparison.hashes.set(from, hash);
  }

  #begin(group: GroupId, index: LogIndex): void {
    const comparison = { index, hashes: new Map(), askedMs: 0 };
    this.#comparisons.set(group, comparison);
    this.#ask(group, comparison);
  }

  #ask(group: GroupId, comparison: Comparison): void {
    const replica = this.#deps.replica(group);
    const own = replica?.machine.hashSampleOf(comparison.index);
    if (replica === undefined || own === undefined) {
      // The entry is too old; the leader's next check starts a new comparison.
      this.#comparisons.delete(group);
      return;
    }
    const { id, membership } = replica.driver.raft;
    comparison.askedMs = this.#deps.monotonicMs();
    comparison.hashes.set(id, own.hash);
    for (const voter of membership.voters) if (voter !== id) this.#send(voter, group, own, true);
  }

  #decide(group: GroupId, { index, hashes }: Comparison): void {
    const raft = this.#deps.replica(group)?.driver.raft;
    // A contradicted replica has another log, and keeps it.
    if (raft === undefined || raft.contradictedAt !== undefined) return;
    const { voters } = raft.membership;
    const wrong = wrongReplicas(voters, hashes, raft.leader);
    if (wrong === undefined) return;
    if (wrong.includes(raft.id) && raft.role === 'leader') {
      voters.some(voter => hashes.has(voter) && !wrong.includes(voter) && raft.transferLeadership(voter));
      this.#deps.wake(group);
      return;
    }
    this.#comparisons.delete(group);
    if (wrong.includes(raft.id)) this.#deps.refill(group, index);
    const isUndecided = wrong.length === 0 && new Set(hashes.values()).size > 1;
    if (!isUndecided || raft.role !== 'leader' || this.#undecided.has(group)) return;
    this.#undecided.add(group);
    this.#deps.undecided(group, index, voters);
  }

  #send(to: NodeId, group: GroupId, { index, hash }: HashSample, isQuery: boolean): void {
    this.#deps.send(to, FrameKind.stateHash, group, encoded(hashFrame, { index, hash, isQuery }));
  }
}

/**
 * Returns the replicas that must be filled again. Without a majority for any state, the leader's state counts, and one replica at a time is
 * filled: the others keep the group available, which one of two cannot. Undefined: more answers are needed.
 */
export function wrongReplicas(
  voters: readonly NodeId[],
  hashes: ReadonlyMap<NodeId, number>,
  leader: NodeId | undefined,
): NodeId[] | undefined {
  const differing = (hash: number | undefined) => [...hashes.keys()].filter(replica => hashes.get(replica) !== hash);
  const right = voters.find(
    voter => hashes.has(voter) && countOf(voters, hashes, hashes.get(voter)) * 2 > voters.length,
  );
  if (right !== undefined) return differing(hashes.get(right));
  if (leader === undefined || voters.some(voter => !hashes.has(voter)) || !voters.includes(leader)) return undefined;
  if (voters.length < 3) return [];
  return [Math.min(...differing(hashes.get(leader))) as NodeId];
}

const countOf = (voters: readonly NodeId[], hashes: ReadonlyMap<NodeId, number>, hash: number | undefined): number =>
  voters.filter(voter => hashes.get(voter) === hash).length;
