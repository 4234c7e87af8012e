import { type GroupId, METADATA_GROUP, type NodeId } from '../../lib/ids.ts';
import type { RecoveredGroup } from '../../raft/log-store.ts';
import { membersOf } from '../../raft/membership.ts';
import type { Membership } from '../../raft/messages.ts';
import type { GroupDriver } from '../../replication/replica/group-driver.ts';
import type { NodeStore } from '../../replication/replica/node-store.ts';
import type { Replicas } from '../node-session/replicas.ts';

type Driver = Pick<GroupDriver<unknown>, 'group' | 'raft' | 'hearsLeader'>;

export const driversOf = (replicas: Replicas): Driver[] => [
  replicas.metadata.driver,
  ...Array.from(replicas.shards(), ({ driver }) => driver),
];

/** The latest membership on the disk when the node started. */
export const storedMembership = ({ configurations, base }: RecoveredGroup): Membership =>
  (configurations.at(-1) ?? base).membership;

/** Returns the groups, open or not, in which this node's replica elects itself without another vote. */
export function ledAlone(self: NodeId, replicas: Replicas, store: NodeStore): GroupId[] {
  const groups = new Set([...driversOf(replicas).map(({ group }) => group), ...store.recovered.keys()]);
  return [...groups].filter(group => {
    const found = store.recovered.get(group);
    const { membership, damaged } = replicas.driver(group)?.raft ?? { ...found!, membership: storedMembership(found!) };
    return !damaged && membership.voters.join() === `${self}`;
  });
}

/** Whether the replica has gone on with a leader since the start. A mark would gain nothing then, and might stop the group. */
export function hasRejoined({ group, raft, hearsLeader }: Driver, store: NodeStore): boolean {
  const committedTerm = raft.termAt(raft.commit)!;
  return (
    committedTerm > (store.recovered.get(group)?.hardState.term ?? 0) || (hearsLeader && committedTerm === raft.term)
  );
}

/**
 * Marks the replicas of an outdated disk as damaged, so that they count in no majority until leaders have filled them (R16). Nothing is
 * deleted. A replica that no other node could fill continues as it is. So do the `spared` ones. Resolves when the marks are durable.
 */
export async function markOutdated(replicas: Replicas, store: NodeStore, spared: readonly Driver[]): Promise<void> {
  const marked: GroupId[] = [];
  for (const driver of driversOf(replicas)) {
    if (membersOf(driver.raft.membership).length === 1 || spared.includes(driver)) continue;
    driver.raft.markDamaged();
    marked.push(driver.group);
  }
  // The node opens its shards as it applies group 0, and may have had shards that this disk has never heard of.
  if (marked.includes(METADATA_GROUP)) store.groupsMayBeMissing();
  for (const [group, found] of store.recovered)
    if (replicas.driver(group) === undefined && membersOf(storedMembership(found)).length > 1) marked.push(group);
  await Promise.all(marked.map(group => store.setDamaged(group, true)));
}
