import type { GroupId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { declaredPartitions, getsOnePartition, PARTITIONS } from '../arguments/partition-arguments.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { described } from '../port/names.ts';
import type { Declared } from '../records/argument-equivalence.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { QueueProperties } from './stream-requests.ts';

/**
 * A queue with `x-parts` has a partition in each of several shards, so that several leaders work for it (R34). For its
 * shard, each partition is an ordinary queue. Group 0 has one record for all partitions: the first partition has the id of the queue,
 * and each of the others has one of its own. So names, lists, bindings and policies know one queue, and everything that
 * works by id knows a partition.
 *
 * - Publishing (`PartitionTargets`): the publisher's node chooses the partition by the message group, otherwise by the id of the
 *   message, otherwise by the publisher or the queue that may send it again. So a repeated message enters the partition that
 *   knows it, through whichever node it comes. Other messages take turns, up to 256 in a row, because a shard stores
 *   and confirms them together.
 * - Consuming (`PartitionShares`): a client's consumer is one consumer in each partition, so no partition is without a consumer while
 *   the queue has one. They share a small prefetch, or the credit of AMQP 1.0; a prefetch of the channel applies as
 *   well. A large prefetch is divided equally, because only then can messages wait for fast clients on their node.
 * - Deleting: a client deletes the first partition, which decides whether the queue is unused. Then group 0 removes the
 *   record, and the leaders of the other shards delete their partitions. They also look for such partitions when they begin to
 *   lead, so a node that is lost in between leaves nothing behind.
 * - Operators: no leader knows the numbers of the other partitions, so the node that answers asks all of them. Each partition
 *   counts its own positions; for operators, a position also contains the partition. A task that moves or deletes messages
 *   works on one partition after the other.
 *
 * Each partition has its own table of repeated messages. The table of a whole shard also knows messages that another queue
 * of the shard has had, while the partition that they were for is elsewhere and has not.
 */

/** Refuses partitions for queues that end with a node, a connection or a consumer. */
export function checkPartitions(declared: Declared, queue: QueueProperties): BrokerError | undefined {
  if (!queue.arguments.has(PARTITIONS)) return undefined;
  const wrong = queue.exclusive
    ? 'exclusive'
    : queue.autoDelete
      ? 'auto-delete'
      : queue.durable
        ? undefined
        : 'transient';
  if (wrong === undefined) return undefined;
  const what = described('queue', declared.vhost, declared.name);
  return { code: 'invalid', text: `${what} cannot have ${PARTITIONS}, because it is ${wrong}` };
}

/** The other shards, beginning with the next one. */
export function shardsAfter(shard: GroupId, shards: readonly GroupId[]): readonly GroupId[] {
  const at = shards.indexOf(shard);
  return [...shards.slice(at + 1), ...shards.slice(0, Math.max(0, at))];
}

/**
 * The shards of the further partitions: those that follow the shard of the first one, because neighbours have different leaders (R5). Each shard
 * has at most one partition, so a small cluster creates fewer partitions than the declaration asks for.
 */
export function furtherShards(first: QueueRecord, shards: readonly GroupId[], version: number): readonly GroupId[] {
  const { home } = first;
  const isWhole = version >= VERSIONS.wholeBreakers && getsOnePartition(first.arguments);
  if (home.kind !== 'shard' || isWhole) return [];
  return shardsAfter(home.group, shards).slice(0, declaredPartitions(first.arguments) - 1);
}

/** `what` is an operation that needs the whole queue in one shard. */
export function checkOnePartition(queue: QueueRecord, what: string): BrokerError | undefined {
  if (!queue.arguments.has(PARTITIONS)) return undefined;
  const text = `${described('queue', queue.vhost, queue.name)} does not support ${what}, because it has ${PARTITIONS}`;
  return { code: 'not-implemented', text };
}
