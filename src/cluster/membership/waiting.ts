import { OLDEST_RELEASE, OLDEST_VERSION } from '../../lib/versions.ts';

/** The facts that decide whether a node of a formed cluster can serve clients. */
export interface Readiness {
  /** Whether this start of the node has an incarnation, which lasts while the leader of group 0 renews its lease. */
  readonly hasIncarnation: boolean;
  /** The name of the leader of group 0. */
  readonly leader: string | undefined;
  /** The version of this node's replica of group 0. */
  readonly version: number;
  /** The newest version that the leader supports; undefined if it is this node, or not linked to it. */
  readonly leaderSupports: number | undefined;
  readonly others: readonly { readonly name: string; readonly isLinked: boolean }[];
}

/** Returns what the node waits for, as the rest of a sentence; undefined if it can serve clients. */
export function waitingFor({ hasIncarnation, leader, version, leaderSupports, others }: Readiness): string | undefined {
  if (hasIncarnation && leader !== undefined) return undefined;
  const missing = others.filter(({ isLinked }) => !isLinked).map(({ name }) => name);
  if (missing.length * 2 > others.length) {
    return `a majority of the cluster's nodes: ${missing.join(', ')} ${missing.length === 1 ? 'is' : 'are'} not reached`;
  }
  if (leader === undefined) return 'the nodes of the cluster to elect a leader';
  // A leader of the previous release does not raise the version by itself: see `Upgrade`.
  if (version < OLDEST_VERSION && leaderSupports === OLDEST_VERSION)
    return `the upgrade to ${OLDEST_RELEASE} to be finished: run ${OLDEST_RELEASE} on it and use warren cluster finish-upgrade`;
  return `${leader}, which leads the cluster, to let it in`;
}
