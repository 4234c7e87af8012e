import type { GroupId, NodeId } from '../../lib/ids.ts';
import type { MemberOverview } from '../membership/member-overview.ts';
import type { Replicas } from '../node-session/replicas.ts';

const CHECK_MS = 5_000;

export interface LeftoversDependencies {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly overview: Pick<MemberOverview, 'reports'>;
}

/**
 * Replicas of shards that other nodes have taken over. Such a replica is kept until the shard's leader reports that the change which
 * removes it from the members is committed; then it is deleted.
 */
export class Leftovers {
  readonly #deps: LeftoversDependencies;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(deps: LeftoversDependencies) {
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS || this.#isChecking) return;
    this.#checkedMs = nowMs;
    if (this.#leftOver().length > 0) void this.#check();
  }

  async #check(): Promise<void> {
    const { self, replicas, overview } = this.#deps;
    this.#isChecking = true;
    const reports = await overview.reports();
    // The shard map may have assigned a shard to this node again in the meantime.
    for (const group of this.#leftOver()) {
      const report = reports.get(group);
      const term = replicas.driver(group)?.raft.term ?? Number.POSITIVE_INFINITY;
      if (report === undefined || !report.isSettled || report.term < term) continue;
      if (![...report.voters, ...(report.others ?? [self])].includes(self)) await replicas.giveUp(group);
    }
    this.#isChecking = false;
  }

  #leftOver(): GroupId[] {
    const { self, replicas } = this.#deps;
    const { shards } = replicas.metadata.machine;
    return [...replicas.shards()]
      .filter(({ driver }) => driver.raft.contradictedAt === undefined)
      .map(({ group }) => group)
      .filter(group => shards.get(group)?.replicas.includes(self) === false);
  }
}
