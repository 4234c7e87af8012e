import { positionsInPartition } from '../../broker/operators/partition-positions.ts';
import type { QueueSummary } from '../../broker/operators/queue-summary.ts';
import { locationsOf, type QueueRecord, shardOf } from '../../broker/records/topology-records.ts';
import type { GroupId } from '../../lib/ids.ts';
import { type PlacedRequest, placed, type RedriveRequest } from '../../service-definitions/requests/redrive-request.ts';

/** The messages that a task takes from one partition of its queue. */
export interface WantedPartition {
  readonly queue: QueueRecord;
  /** Whether only the messages in the home of `queue` are meant. */
  readonly isPart: boolean;
  /** The shard, if places there must be distinguished from those in other partitions. */
  readonly shard: GroupId | undefined;
  /** The request with places and a last entry as the shard of the partition counts them. */
  readonly request: PlacedRequest;
}

/** The partitions of a queue, in the order in which a task takes their messages. Nearly all queues have one. */
export function wantedPartitions(
  queue: QueueRecord,
  { left }: QueueSummary,
  asked: RedriveRequest,
): readonly WantedPartition[] {
  const { previous, partCount } = queue;
  const request = placed(asked);
  const { places, through, throughParts } = request;
  const isDivided = partCount !== undefined;
  if (!isDivided && (left === undefined || previous === undefined))
    return [{ queue, isPart: false, shard: undefined, request }];
  const end = left?.end ?? 0;
  return locationsOf(queue).map((partition, i) => {
    const isLeft = partition === previous;
    const own = isDivided
      ? places && positionsInPartition(i, places)
      : places?.filter(({ position }) => position < end === isLeft);
    return {
      queue: partition,
      isPart: true,
      shard: isDivided || isLeft ? shardOf(partition) : undefined,
      // The last entry of the request belongs to the log of another shard. The one that the queue has left gets no new messages.
      request: { ...request, places: own, through: isLeft ? Number.MAX_SAFE_INTEGER : (throughParts?.[i] ?? through) },
    };
  });
}
