import { PARTITIONS_MAX } from '../arguments/own-queue-arguments.ts';
import type { QueueRecord } from '../records/topology-records.ts';

/**
 * Each partition of a queue with `x-parts` counts its own positions (R34). For operators, a position of the queue also contains the partition,
 * so that it names one message. `partition` is an index in `partitionsOf`.
 */
export const positionInQueue = (partition: number, positionInPartition: number): number =>
  positionInPartition * PARTITIONS_MAX + partition;

export const partitionOfPosition = (position: number): number => position % PARTITIONS_MAX;
export const positionInPartition = (position: number): number => Math.floor(position / PARTITIONS_MAX);

/** Names a message of a queue. A newer message can have its position, but not its log entry. Released programs send only positions. */
export interface MessagePosition {
  readonly position: number;
  readonly entry?: number | undefined;
}

/** The number of places in partitions that a queue with `count` partitions does not have. */
export const countElsewhere = (count: number, places: readonly MessagePosition[]): number =>
  places.filter(({ position }) => partitionOfPosition(position) >= count).length;

/** The places that are in this partition, as the partition counts them. */
export const positionsInPartition = <Place extends MessagePosition>(
  partition: number,
  places: readonly Place[],
): Place[] =>
  places
    .filter(({ position }) => partitionOfPosition(position) === partition)
    .map(place => ({ ...place, position: positionInPartition(place.position) }));

/**
 * The positions of messages that `locationsOf(queue)[i]` may have, as it counts them. Without `x-parts`, a position is in one location only, so each of
 * them can be asked for all.
 */
export const positionsAt = <Place extends MessagePosition>(
  { partCount }: QueueRecord,
  i: number,
  places: readonly Place[],
) => (partCount === undefined ? places : positionsInPartition(i, places));
