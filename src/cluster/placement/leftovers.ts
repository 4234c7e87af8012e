import type { GroupId, NodeId } from '../../lib/ids.ts';
import { epochOf } from '../../raft/epochs.ts';
import type { TermHistory } from '../../raft/term-history.ts';
import type { MemberOverview } from '../membership/member-overview.ts';
import type { Replicas } from '../node-session/replicas.ts';
import type { NodeCalls } from '../peers/node-calls.ts';

const CHECK_MS = 5_000;
const HISTORY = 'term-history';

export interface LeftoversDependencies {
  readonly self: NodeId;
  readonly replicas: Replicas;
  readonly overview: Pick<MemberOverview, 'reports'>;
  readonly calls: Pick<NodeCalls, 'handle' | 'call' | 'isTooEarly'>;
}

/**
 * Replicas of shards that other nodes have taken over. Such a replica is kept until the shard's leader reports that the change which
 * removes it from the members is committed; then it is deleted, unless it has committed entries that the leader lacks (R38).
 */
export class Leftovers {
  readonly #deps: LeftoversDependencies;
  #checkedMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(deps: LeftoversDependencies) {
    this.#deps = deps;
    const historyOf = (group: GroupId): TermHistory | undefined => {
      const raft = deps.replicas.driver(group)?.raft;
      return raft?.historyTo(raft.commit);
    };
    deps.calls.handle(HISTORY, historyOf);
  }

  tick(nowMs: number): void {
    if (nowMs - this.#checkedMs < CHECK_MS || this.#isChecking) return;
    this.#checkedMs = nowMs;
    if (this.#leftoverShards().length > 0) void this.#check();
  }

  async #check(): Promise<void> {
    const { self, replicas, overview, calls } = this.#deps;
    this.#isChecking = true;
    const reports = await overview.reports();
    for (const group of this.#leftoverShards()) {
      const report = reports.get(group);
      const term = replicas.driver(group)?.raft.term ?? Number.POSITIVE_INFINITY;
      if (report === undefined || !report.isSettled || report.term < term) continue;
      if ([...report.voters, ...report.others].includes(self)) continue;
      const isCompared = epochOf(term) === epochOf(report.term) && !calls.isTooEarly(report.leader, HISTORY);
      const history = isCompared ? ((await calls.call(report.leader, HISTORY, group)) as TermHistory | undefined) : [];
      if (history === undefined) continue;
      replicas.driver(group)?.raft.compareWith(history);
      // The shard map may have assigned the shard to this node again in the meantime.
      if (this.#leftoverShards().includes(group)) await replicas.giveUp(group);
    }
    this.#isChecking = false;
  }

  #leftoverShards(): GroupId[] {
    const { self, replicas } = this.#deps;
    const { shards } = replicas.metadata.machine;
    return [...replicas.shards()]
      .filter(({ driver }) => driver.raft.contradictedAt === undefined)
      .map(({ group }) => group)
      .filter(group => shards.get(group)?.replicas.includes(self) === false);
  }
}
