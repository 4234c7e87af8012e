import { type QueueId, queueId } from '../../lib/ids.ts';
import { failed } from '../../lib/result.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { withoutPartitions, withPartitions } from '../arguments/partition-arguments.ts';
import type { Result } from '../port/broker.ts';
import {
  isInFormerShard,
  type PartitionEnded,
  type PartitionStep,
  type QueueMoved,
  type QueueRecord,
  withoutSiblings,
  withSiblings,
} from '../records/topology-records.ts';
import { checkPartitionable } from './partition-refusals.ts';

/** The record of a queue after a move to the shard `to` (R33). Undefined: the move is known already, and the queue may have moved again. */
export function movedQueue(
  record: QueueRecord | undefined,
  { from, to, number, leavesMessages }: QueueMoved,
): QueueRecord | undefined {
  const { home, moves = 0 } = record ?? {};
  if (home?.kind !== 'shard' || home.group !== from || (number ?? 1) !== moves + 1) return undefined;
  // The queue may have been asked to get further partitions since it left its shard. They stay where they are.
  const previous = leavesMessages === true ? ({ ...withoutSiblings(record!), state: 'closing' } as const) : undefined;
  return { ...record!, home: { kind: 'shard', group: to }, ...(number && { moves: number }), previous };
}

/** The record of a queue whose old shard has no message of it any more (R33). Undefined: this is known already. */
export function withoutPartition(
  record: QueueRecord | undefined,
  { number, leavesLetters }: PartitionEnded,
): QueueRecord | undefined {
  if (record?.home.kind !== 'shard' || record.moves !== number) return undefined;
  const isKnown = record.previous === undefined && (leavesLetters || record.leftLetters !== true);
  return isKnown ? undefined : { ...record, previous: undefined, leftLetters: leavesLetters || undefined };
}

/**
 * The record of a queue after a step of a change of its partitions (R34). New partitions get the ids from `nextQueue` on. Undefined: another
 * step came first. Refuses the first partitions of a queue for the reason for which its declaration with partitions would be refused.
 *
 * `entry`: the index of the step in the log of group 0, which is its number. A queue can become an ordinary one and get partitions again; if the
 * numbers began again, a late step of the first change would fit the second one.
 */
export function afterPartitionStep(
  record: QueueRecord | undefined,
  { after, wanted, partCount, isHeld, groups }: PartitionStep,
  nextQueue: QueueId,
  version: number,
  entry = 0,
): Result<{ readonly now: QueueRecord; readonly nextQueue: QueueId } | undefined> {
  if (record === undefined || record.partOf !== undefined || (record.partsChange?.step ?? 0) !== after)
    return { ok: true, value: undefined };
  const { name, siblings = [], partsChange } = record;
  const queue = withArguments(record, withPartitions(record.arguments, wanted));
  const error = checkPartitionable(record, wanted, version);
  if (error) return failed(error);
  const isGivenUp = partsChange?.isHeld === true && !isHeld && partCount === record.partCount;
  if (isInFormerShard(record) && !(isGivenUp && version >= VERSIONS.releasedParts)) {
    const text = `queue '${name}' has just moved, and still has messages in its former shard`;
    return failed({ code: 'unavailable', text });
  }
  const isOver = wanted === 1 && partCount === 1 && !isHeld && siblings.length === 0;
  if (isOver && version >= VERSIONS.wholeAgain) {
    const now = withArguments(withoutSiblings(record), withoutPartitions(record.arguments));
    return { ok: true, value: { now, nextQueue } };
  }
  const kept = siblings.slice(0, groups.length).map((partition, i) => ({ id: partition.id, group: groups[i]! }));
  const added = groups.slice(kept.length).map((group, i) => ({ id: queueId(nextQueue + i), group }));
  const change = { step: version >= VERSIONS.wholeAgain ? Math.max(entry, after + 1) : after + 1, wanted, isHeld };
  const now = withSiblings(queue, [...kept, ...added], partCount, change);
  return { ok: true, value: { now, nextQueue: queueId(nextQueue + added.length) } };
}

/** The partition in the former shard has the arguments of its queue, because a checkpoint stores them only once. */
const withArguments = (record: QueueRecord, table: FieldTable): QueueRecord => ({
  ...record,
  arguments: table,
  ...(record.previous && { previous: { ...record.previous, arguments: table } }),
});
