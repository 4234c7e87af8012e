/**
 * A non-durable queue lives in the memory of one node, and is deleted when that node exits. Suppose that a worker leaves a stopping node
 * early, and its program starts over at another node. It declares the queue again, finds the old one, and loses that queue and its bindings
 * a moment later. The program may use the queue on any of its connections, which a node cannot distinguish from those of others. So all workers
 * stay connected while the node has such a queue.
 */

import { ask } from '../gateway/ask-home.ts';
import type { ClusterGateway } from '../gateway/gateway.ts';
import type { QueueRecord } from '../records/topology-records.ts';

type Gateway = Pick<ClusterGateway, 'self' | 'topology' | 'home'>;

/**
 * Whether this node has a queue in its memory that may outlast the connections of a program that uses it. An exclusive queue does not, nor
 * does an auto-delete queue with one consumer.
 */
export async function hasLastingLocalQueue(gateway: Gateway): Promise<boolean> {
  const shared = gateway.topology.queuesOf(gateway.self).filter(({ exclusiveOwner }) => exclusiveOwner === undefined);
  if (shared.some(({ autoDelete }) => !autoDelete)) return true;
  for (const queue of shared) if (await isLasting(gateway, queue)) return true;
  return false;
}

async function isLasting(gateway: Gateway, queue: QueueRecord): Promise<boolean> {
  const home = gateway.home(queue.home);
  const counted = home && (await ask(home, { kind: 'count', queue: queue.id }));
  return counted?.kind !== 'counted' || counted.consumers !== 1;
}
