import { expect, it } from 'vitest';
import type { PartitionStep, QueueRecord } from '../../../../src/broker/records/topology-records.ts';
import { groupId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { declareQueueIn, emptyTopology } from '../../../harness/broker/metadata.ts';

/** Takes steps of changes of the queue `q`, as entries with these indexes. */
function changedBy(version?: number) {
  const { topology } = emptyTopology();
  const queue = declareQueueIn(topology, 'q');
  const record = (): QueueRecord => topology.queueById(queue.id)!;
  const take = (entry: number, step: Partial<PartitionStep>): QueueRecord => {
    const after = record().partsChange?.step ?? 0;
    const asked = { queue: queue.id, after, wanted: 1, partCount: 1, isHeld: false, groups: [], ...step };
    expect(topology.changePartitions(asked, version, entry)).toEqual({ ok: true, value: undefined });
    return record();
  };
  return { queue, take };
}

const THREE = { wanted: 3, groups: [groupId(2), groupId(3)] };

it('a queue with one partition becomes an ordinary one when the others have left', () => {
  const { queue, take } = changedBy();
  expect(take(10, THREE).siblings).toHaveLength(2);
  expect(take(11, { ...THREE, wanted: 1 }).siblings).toHaveLength(2);
  expect(take(12, {}).siblings).toEqual([]);
  expect(take(13, {})).toEqual(queue);
});

it('a late step of a change does not fit a change after the queue was an ordinary one', () => {
  const { take } = changedBy();
  const { step } = take(10, THREE).partsChange!;
  for (const entry of [11, 12, 13]) take(entry, entry === 11 ? { ...THREE, wanted: 1 } : {});
  const again = take(14, THREE);
  expect(take(15, { ...THREE, after: step, partCount: 3 })).toBe(again);
});

it('before the upgrade is finished, a queue keeps its record of partitions', () => {
  const { take } = changedBy(VERSIONS.toldTimes);
  take(10, THREE);
  take(11, { ...THREE, wanted: 1 });
  take(12, {});
  expect(take(13, {})).toMatchObject({ siblings: [], partCount: 1, partsChange: { step: 4 } });
});
