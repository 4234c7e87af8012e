import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import { MEMBERS_MIN, type MemberRow } from '../../broker/operators/member-row.ts';

/**
 * Returns the reason why the cluster needs this node; undefined if it does not. Raft groups count a node as present even if it is linked
 * only through this one, as happens while DNS still has the former address of a pod.
 */
export function whyNeeded(
  members: readonly Pick<MemberRow, 'name' | 'neededBy'>[],
  brokenLinks: ClusterState['brokenLinks'],
  name: string,
): string | undefined {
  if (members.length < MEMBERS_MIN) return undefined;
  const groups = members.find(member => member.name === name)?.neededBy ?? [];
  if (groups.length > 0) return `groups ${groups.join(', ')} would have no majority without this node`;
  const link = brokenLinks.find(({ node, other, over = name }) => node !== name && other !== name && over === name);
  return link && `nodes ${link.node} and ${link.other} have no direct link to each other`;
}
