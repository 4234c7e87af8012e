import { positionInQueue } from '../../broker/operators/partition-positions.ts';
import { commandIn, type FoundProblem, messagesText } from '../../broker/operators/problem.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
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
    const counts = machine.dayTimes.dateNumbers({ ...(machine.queueCounts(id) ?? UNUSED) });
    const sinceMs = withPartition(counts, machine.otherPartition(id)).circuitOpenSinceMs;
    if (sinceMs !== undefined) return [{ ...about, sinceMs, reason: machine.frequentReason(id) }];
    return machine.failingConsumers(id).map(consumer => ({ ...about, consumer }));
  });
  return found.slice(0, max);
}

/** The maximum number of messages that a problem names. */
const NAMED_MAX = 20;

/** Returns the queues led by this node in which failed messages hold up their groups, or the new shard, behind an open circuit. */
export function blockedGroupsOf(node: ClusterNode, max: number) {
  const { topology, settings } = node.replicas.metadata.machine;
  const found = node.rates.failingQueues().flatMap(id => {
    const record = topology.queueById(id);
    const blockingIn = (place?: QueueRecord) =>
      (place && node.leaderOf(place.home)?.machine.blockingPositions(id)) ?? [];
    const left = blockingIn(record?.previous);
    const positions = left.length > 0 ? left : blockingIn(record);
    // Only queues of early releases have a circuit breaker in further partitions.
    if (record === undefined || record.partOf !== undefined || positions.length === 0) return [];
    const named = positions
      .slice(0, NAMED_MAX)
      .map(at => (record.partCount === undefined ? at : positionInQueue(0, at)));
    const { vhost, name: queue } = record;
    const hasTarget = settings.of(record).deadLetter !== undefined;
    return [{ vhost, queue, count: positions.length, positions: named, hasTarget, hasMoved: left.length > 0 }];
  });
  return found.slice(0, max);
}

export function blockedGroupProblem({
  vhost,
  queue,
  count,
  positions,
  hasTarget,
  hasMoved,
}: ReturnType<typeof blockedGroupsOf>[number]): FoundProblem {
  const chosen = positions.map(position => `--position ${position}`).join(' ');
  const reject = commandIn(vhost, `messages reject ${chosen}`, queue);
  const target = `${queue}.failed`;
  const pattern = `^${queue.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}$`;
  const policy = JSON.stringify({ 'dead-letter-exchange': '', 'dead-letter-routing-key': target });
  return {
    level: 'warning',
    text: `in queue ${queue}, ${hasMoved ? 'each message since its move' : 'a barrier or a group'} waits behind the open circuit for ${messagesText(count)} that failed, at position ${positions.join(', ')}${count > positions.length ? ', ...' : ''}`,
    next: `in an outage, wait; if they are invalid, give them up${hasTarget ? '' : ` with ${reject}; before that, declare the queue ${target}, and make it the dead-letter queue`}`,
    command: hasTarget
      ? reject
      : commandIn(vhost, 'policies set --apply-to queues --additive', target, pattern, policy),
    about: { kind: 'queue', vhost, name: queue, part: 'messages' },
  };
}

/** Returns the queues led by this node whose suspects wait although they have consumers. */
export function waitingSuspectsOf(node: ClusterNode, max: number) {
  const { topology } = node.replicas.metadata.machine;
  const found = node.rates.failingQueues().flatMap(id => {
    const record = topology.queueById(id);
    const machine = record && node.leaderOf(record.home)?.machine;
    const suspects = machine?.queueCounts(id)?.consumers ? machine.waitingSuspects(id) : 0;
    return record === undefined || suspects === 0 ? [] : [{ vhost: record.vhost, queue: record.name, suspects }];
  });
  return found.slice(0, max);
}

export const waitingSuspectsProblem = ({
  vhost,
  queue,
  suspects,
}: ReturnType<typeof waitingSuspectsOf>[number]): FoundProblem => ({
  level: 'warning',
  text: `queue ${queue} isolates ${messagesText(suspects)} after crashes of its consumers: each connection gets one of them at a time`,
  next: 'find out why the consumers crashed; workers with other connection names take more of them at once',
  command: commandIn(vhost, 'queues explain', queue),
  about: { kind: 'queue', vhost, name: queue },
});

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
