import { type GroupId, METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Replicas } from '../node-session/replicas.ts';

export interface LeaderWaitOptions {
  readonly self: NodeId;
  /** The time that a shard without a leader is waited for. */
  readonly leadersWaitMs: number;
}

export interface LeaderWaitDependencies {
  readonly replicas: Replicas;
  readonly monotonicMs: () => number;
  readonly logger: Logger;
}

/** Decides whether a starting node may serve clients: a shard that cannot get a leader must not keep clients from all others. */
export class LeaderWait {
  readonly #options: LeaderWaitOptions;
  readonly #deps: LeaderWaitDependencies;
  #sinceMs: number | undefined;
  /** The time since which the cluster itself has no leader. */
  #aloneSinceMs: number | undefined;
  #isSettled = false;

  constructor(options: LeaderWaitOptions, deps: LeaderWaitDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /** Whether each shard with a replica here has a known leader, or the time since the first call is over. */
  isOver(): boolean {
    if (this.#isSettled) return true;
    const { replicas, monotonicMs, logger } = this.#deps;
    const { driver, machine } = replicas.metadata;
    if (driver.leader === undefined) {
      this.#logNoLeader();
      return false;
    }
    const { shards } = machine;
    if (shards.count === 0) return false;
    const waiting = shards.heldBy(this.#options.self).filter(({ group }) => !this.#hasLeader(group));
    if (waiting.length === 0) {
      this.#isSettled = true;
      return true;
    }
    this.#sinceMs ??= monotonicMs();
    if (monotonicMs() - this.#sinceMs < this.#options.leadersWaitMs) return false;
    this.#isSettled = true;
    const problems = replicas.problems();
    for (const { group } of waiting) {
      const reason = problems.get(group) ?? 'no majority of its replicas answers';
      logger.error(
        { group, reason },
        'this node serves clients, but a shard has no leader and its queues are not available',
      );
    }
    return true;
  }

  /** Says once why this node does not serve clients. */
  #logNoLeader(): void {
    const { replicas, monotonicMs, logger } = this.#deps;
    const isFirst = this.#aloneSinceMs === undefined;
    this.#aloneSinceMs ??= monotonicMs();
    if (isFirst || monotonicMs() - this.#aloneSinceMs < this.#options.leadersWaitMs) return;
    this.#aloneSinceMs = Number.POSITIVE_INFINITY;
    const reason = replicas.problems().get(METADATA_GROUP) ?? 'no majority of the nodes answers with intact data';
    const next = 'start the other nodes, and look in their logs; see "After a disaster" in docs/operate/recovery.md';
    logger.error({ reason, next }, 'the cluster has no leader, so this node serves no clients');
  }

  #hasLeader(group: GroupId): boolean {
    return this.#deps.replicas.shard(group)?.driver.leader !== undefined;
  }
}
