import { PORTS, portOf } from '../../../src/cli/server/dev-nodes.ts';
import type { ClusterNode } from './warren-cluster.ts';

/** The port of a node for the stream protocol, as in `warren dev`. It is reserved with the other ports of its cluster. */
export function streamPortOf({ name, amqp }: ClusterNode): number {
  const index = Number(name.split('-').at(-1));
  return portOf('stream', index, amqp - PORTS.amqp - index);
}

/** The `configuration` of a `ServerCluster` whose nodes serve the stream protocol. */
export const withStreamPort = (node: ClusterNode): string =>
  `  streamPort: ${streamPortOf(node)}\n  managementPort: ${node.management}`;
