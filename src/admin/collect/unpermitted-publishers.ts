import type { UnpermittedPublisher } from '../../broker/access/unpermitted-publishers.ts';
import type { FoundProblem } from '../../broker/operators/problem.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { VERSIONS } from '../../lib/versions.ts';

/** Returns all such users, however many they are, because the end of the upgrade stops their publishes. */
export const unpermittedPublishersOf = ({ nodeSession }: ClusterNode): UnpermittedPublisher[] =>
  nodeSession !== undefined && nodeSession.version < VERSIONS.v2_0_0 ? nodeSession.unpermittedPublishers.list() : [];

/** A user may have clients on several nodes. */
export function oncePerPublisher(found: readonly UnpermittedPublisher[]): UnpermittedPublisher[] {
  const joined = new Map<string, UnpermittedPublisher>();
  for (const { user, vhost, queues } of found) {
    const key = JSON.stringify([user, vhost]);
    joined.set(key, { user, vhost, queues: [...new Set([...queues, ...(joined.get(key)?.queues ?? [])])].sort() });
  }
  return [...joined.values()];
}

export const unpermittedPublisherProblem = ({ user, vhost, queues }: UnpermittedPublisher): FoundProblem => ({
  level: 'warning',
  text: `user ${user} publishes to job ${queues.length === 1 ? 'queue' : 'queues'} ${queues.join(', ')} in virtual host ${vhost} without the write permission for the name; this will be refused when the upgrade is finished`,
  next: "if the user may publish there, add the queue's name to its write permission with warren permissions set; see docs/operate/access.md#job-queues",
  about: { kind: 'user', vhost, name: user },
  kind: 'unpermitted-publisher',
});
