import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { rabbitName } from '../../protocols/http/rows/node-names.ts';
import type { GroupFacts, PeerFacts } from '../../protocols/monitor/sources.ts';

/** Returns the Raft groups with a replica on this node. Group 0 has the metadata. */
export function groupFacts({ replicas }: ClusterNode): GroupFacts[] {
  const drivers = [
    { group: 0, driver: replicas.metadata.driver },
    ...Array.from(replicas.shards(), ({ group, driver }) => ({ group, driver })),
  ];
  return drivers.map(({ group, driver }) => {
    const { role, term, commit, applied, durable, base } = driver.raft.status();
    return { group, isLeader: role === 'leader', term, commit, applied, durable, base: base.index };
  });
}

/** The other members of the cluster. A link that another node relays does not count: messages take a detour. */
export function peerFacts({ replicas, peers, self }: ClusterNode): PeerFacts[] {
  const others = replicas.metadata.machine.members.list().filter(({ id }) => id !== self);
  return others.map(({ id, name }) => {
    const link = peers.link(id);
    return {
      name: rabbitName(name),
      isLinked: link !== undefined && link.over === undefined,
      roundTrips: peers.roundTrips(id),
    };
  });
}
