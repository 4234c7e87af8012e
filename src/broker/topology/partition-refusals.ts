import type { QueueConfig } from '../../queue/commands/queue-config.ts';
import { whyNoPartitions, withPartitions } from '../arguments/partition-arguments.ts';
import { type BrokerError, brokerErrorText } from '../port/broker-error.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { checkNewQueue } from './declarations.ts';

/** Consumers need some time to come to new partitions. */
const TTL_MS_MIN = 200;

/** Why a queue that has one partition keeps it, although its declaration may ask for more. */
export function onePartitionRefusal(
  { siblings = [] }: QueueRecord,
  { circuitBreaker }: QueueConfig,
): string | undefined {
  if (circuitBreaker === undefined || siblings.length > 0) return undefined;
  return 'it has a circuit breaker, which would only see the failures of its own partition';
}

/** Why a queue with these settings keeps its number of partitions while it is in use (R34). */
function fixedPartitions({
  groupRate,
  groupHeader,
  deduplication,
  messageTtlMs = TTL_MS_MIN,
}: QueueConfig): string | undefined {
  if (groupRate !== undefined)
    return 'it limits the rate of each group, which a group would exceed when it moves to another partition';
  if (deduplication !== undefined && groupHeader !== undefined)
    return 'it knows ids within groups, which would move to other partitions without them';
  if (messageTtlMs >= TTL_MS_MIN) return undefined;
  return 'its messages expire within 0.2 seconds, before consumers come to new partitions';
}

/** Refuses partitions for the reason for which the declaration of such a queue with partitions would be refused. */
export function checkPartitionable(record: QueueRecord, count: number, version?: number): BrokerError | undefined {
  const { vhost, name, arguments: declared, exclusiveOwner } = record;
  const asked = { ...record, exclusive: exclusiveOwner !== undefined, arguments: withPartitions(declared, count) };
  return checkNewQueue({ kind: 'queue', vhost, name }, asked, version);
}

/** Settings from declarations and policies. */
interface SettingsOfQueue {
  of(queue: QueueRecord): QueueConfig;
  readonly policies: { argumentsOf(queue: QueueRecord): QueueRecord['arguments'] };
}

/** Why the queue cannot get the `wanted` number of partitions. Undefined: it can. */
export function partitionsRefusal(queue: QueueRecord, settings: SettingsOfQueue, wanted?: number): string | undefined {
  if (wanted === 1 && queue.siblings === undefined) return undefined;
  // Policies count, too: with its first partitions, the queue would lose the history that one of them keeps.
  const reason = whyNoPartitions(settings.policies.argumentsOf(queue));
  if (reason !== undefined) return reason;
  const refused = checkPartitionable(queue, 2);
  if (refused !== undefined) return brokerErrorText(refused);
  const config = settings.of(queue);
  return onePartitionRefusal(queue, config) ?? fixedPartitions(config);
}
