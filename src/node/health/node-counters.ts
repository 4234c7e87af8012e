import { ledLeases } from '../../admin/collect/led-leases.ts';
import { type Counters, messageCounters } from '../../admin/lists/counters.ts';
import type { BrokerService } from '../../broker/service/broker-service.ts';
import { Churn } from '../../broker/session/listing/churn.ts';
import type { ClientCounts } from '../../broker/session/listing/client-listing.ts';
import { Traffic } from '../../broker/session/listing/traffic.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { heldMemory } from './process-memory.ts';

/** Returns the counters of one node: the messages of the queues that it leads, and the activity of its clients. */
export function nodeCounters(
  cluster: ClusterNode | undefined,
  service: BrokerService | undefined,
  listeners: number,
): Counters {
  const { ready, unacked, resting } = ledMessages(cluster);
  const all = new Traffic();
  for (const traffic of service?.traffic().values() ?? []) all.add(traffic);
  const churn = service?.churn ?? new Churn();
  const clients = service?.counts() ?? { connections: 0, channels: 0 };
  const { heapBytes, bufferBytes } = heldMemory();
  return {
    messages: ready + unacked + resting,
    messages_ready: ready,
    messages_unacknowledged: unacked,
    ...messageCounters(all.row()),
    connection_created: churn.connectionsOpened,
    connection_closed: churn.connectionsClosed,
    channel_created: churn.channelsOpened,
    channel_closed: churn.channelsClosed,
    queue_declared: churn.queuesDeclared,
    queue_created: churn.queuesCreated,
    queue_deleted: churn.queuesDeleted,
    mem_used: heapBytes + bufferBytes,
    // Includes the node's own, as in RabbitMQ, because checks treat 0 as a missing number.
    sockets_used: listeners + clients.connections,
    proc_used: 1 + clients.connections + clients.channels,
  };
}

function ledMachines(cluster: ClusterNode | undefined) {
  const led = [...(cluster?.replicas.shards() ?? [])].flatMap(({ driver, machine }) =>
    driver.isServing ? [machine] : [],
  );
  return cluster?.volatileMachine === undefined ? led : [...led, cluster.volatileMachine];
}

/** The ready messages of the queues that this node leads, without streams. */
export const ledBacklog = (cluster: ClusterNode | undefined): number =>
  ledMachines(cluster).reduce((sum, machine) => sum + machine.backlog(), 0);

/** Leases belong to no node, so the leaders of their queues count them as consumers. */
export function withLedLeases(cluster: ClusterNode | undefined, clients: ClientCounts | undefined): ClientCounts {
  const { connections = 0, channels = 0, consumers = 0 } = clients ?? {};
  return { connections, channels, consumers: consumers + (cluster ? ledLeases(cluster).length : 0) };
}

function ledMessages(cluster: ClusterNode | undefined) {
  const counts = ledMachines(cluster).map(machine => machine.messageCounts);
  return {
    ready: counts.reduce((sum, { ready }) => sum + ready, 0),
    unacked: counts.reduce((sum, { unacked }) => sum + unacked, 0),
    resting: counts.reduce((sum, { resting }) => sum + resting, 0),
  };
}
