import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { withPartition } from '../../queue/commands/partition-numbers.ts';
import { UNUSED } from '../../queue/rules/managing/queue-counts.ts';
import type { ConsumerAddress, Holders } from './holders.ts';

/** A queue whose circuit is open because all messages fail, or a client of the queue whose messages fail while those of other clients succeed. */
export interface Failing {
  readonly vhost: string;
  readonly queue: string;
  /** When the circuit opened. Undefined: a client fails. */
  readonly sinceMs?: number | undefined;
  readonly client?: { readonly connection: string; readonly clientName?: string | undefined } | undefined;
  /** Why the messages fail: the most frequent reason in the queue, or the last one of the client. Undefined: no consumer gave one. */
  readonly reason?: string | undefined;
}

/** A failure as the leader of the queue knows it. */
interface LedFailing extends Omit<Failing, 'client'> {
  readonly consumer?: ConsumerAddress;
}

/** Returns the queues led by this node whose circuit breakers hold messages back, and their failing consumers. */
export function failingQueuesOf(node: ClusterNode, max: number): LedFailing[] {
  const { topology } = node.replicas.metadata.machine;
  const found = node.rates.failingQueues().flatMap((id): LedFailing[] => {
    const record = topology.queueById(id);
    const machine = record && node.leaderOf(record.home)?.machine;
    if (record === undefined || machine === undefined) return [];
    const about = { vhost: record.vhost, queue: record.name };
    const sinceMs = withPartition(machine.queueCounts(id) ?? UNUSED, machine.otherPartition(id)).circuitOpenSinceMs;
    if (sinceMs !== undefined) return [{ ...about, sinceMs, reason: machine.frequentReason(id) }];
    return machine.halfOpenConsumers(id).map(consumer => ({ ...about, consumer }));
  });
  return found.slice(0, max);
}

/** A queue that delivers more and more messages at a time, because its circuit was just open. */
export interface Recovering {
  readonly vhost: string;
  readonly queue: string;
  /** The number of messages that its consumers may hold for now. */
  readonly window: number;
}

/** Returns the queues led by this node that keep messages from their consumers after an outage. */
export function recoveringQueuesOf(node: ClusterNode, max: number): Recovering[] {
  const { topology } = node.replicas.metadata.machine;
  const found = node.rates.failingQueues().flatMap((id): Recovering[] => {
    const record = topology.queueById(id);
    const window = record && node.leaderOf(record.home)?.machine.fullWindow(id);
    return record === undefined || window === undefined ? [] : [{ vhost: record.vhost, queue: record.name, window }];
  });
  return found.slice(0, max);
}

/** Adds the names of clients, which only their own nodes know. */
export async function withClients(found: readonly LedFailing[], holders: Pick<Holders, 'of'>): Promise<Failing[]> {
  const connectionOf = await holders.of(found.flatMap(({ consumer }) => consumer ?? []));
  const named = found.flatMap(({ consumer, ...queue }): Failing[] => {
    const connection = consumer && connectionOf(consumer);
    if (consumer === undefined) return [queue];
    if (connection === undefined) return [];
    const { name, clientName, lastReason: reason } = connection;
    return [{ ...queue, reason, client: { connection: name, clientName } }];
  });
  // The partitions of a queue have several leaders, which may all report the same (R34).
  const keyOf = ({ vhost, queue, client }: Failing): string => JSON.stringify([vhost, queue, client?.connection]);
  return [...new Map(named.map(one => [keyOf(one), one])).values()];
}
