import { type FederationLink, LINK_PREFIX } from '../../service-definitions/federation/links.ts';
import { idOf, type KeyedEdge } from './topology-graph.ts';

/** Finds the cluster that reads a federation queue, such as `east` in `federation: orders -> east:copies`. */
const READER = /^.* -> ([^:]+)/;

/** Returns the federation links of this cluster: from its upstreams, and to the clusters that read from it. */
export const neighbourLinks = (
  links: readonly FederationLink[],
  queues: Iterable<{ readonly name: string }>,
): readonly KeyedEdge[] => [
  ...links.map(
    ({ type, name, upstreamName, upstream }): KeyedEdge => ({
      from: idOf('cluster', upstream.name),
      to: idOf(type, name),
      kind: 'federation',
      key: upstreamName === name ? '' : upstreamName,
    }),
  ),
  ...Array.from(queues).flatMap(({ name }): readonly KeyedEdge[] => {
    const reader = name.startsWith(LINK_PREFIX) ? READER.exec(name)?.[1] : undefined;
    if (reader === undefined) return [];
    return [{ from: idOf('queue', name), to: idOf('cluster', reader), kind: 'federation', key: '' }];
  }),
];
