import { expect, it } from 'vitest';
import { partitionsOf, type QueueRecord, withSiblings } from '../../../../src/broker/records/topology-records.ts';
import { readQueue, writeQueue } from '../../../../src/cluster/metadata/record-codec.ts';
import { ByteReader, ByteWriter } from '../../../../src/lib/bytes.ts';
import { groupId, queueId } from '../../../../src/lib/ids.ts';
import { declareQueueIn, emptyTopology, int, table } from '../../../harness/broker/metadata.ts';

it('a queue that has moved keeps the shard of its earlier messages, or that dead letters are left there', () => {
  const queue = declareQueueIn(emptyTopology().topology, 'q');
  const moved: QueueRecord = { ...queue, home: { kind: 'shard', group: groupId(2) }, moves: 1 };
  const left: QueueRecord = { ...moved, previous: { ...queue, state: 'closing' } };
  // A queue can get partitions while it moves.
  const divided = withSiblings(left, [{ id: queueId(7), group: groupId(3) }], 1, { step: 1, wanted: 2, isHeld: true });
  for (const record of [moved, left, { ...moved, leftLetters: true }, { ...moved, hasPriorities: true }, divided]) {
    const out = new ByteWriter();
    writeQueue(out, record);
    expect(readQueue(new ByteReader(out.finish()))).toEqual(record);
  }
});

it('a partition says whether it takes new messages', () => {
  const queue = declareQueueIn(emptyTopology().topology, 'q');
  const places = [7, 8, 9].map(id => ({ id: queueId(id), group: groupId(id) }));
  const statesOf = (partCount: number, wanted: number): unknown[] =>
    partitionsOf(withSiblings(queue, places, partCount, { step: 1, wanted, isHeld: false })).map(({ state }) => state);
  expect(statesOf(2, 3)).toEqual([undefined, undefined, 'new', 'closing']);
  expect(statesOf(1, 1)).toEqual([undefined, 'closing', 'closing', 'closing']);
});

it('a queue keeps its ignored arguments apart from the others', () => {
  const given = table({ 'x-max-length': int(1), 'x-max-retries': int(3), 'x-': int(0) });
  const queue = declareQueueIn(emptyTopology().topology, 'q', { arguments: given });
  expect([...queue.ignoredArguments!.keys()]).toEqual(['x-max-retries', 'x-']);
  const out = new ByteWriter();
  writeQueue(out, queue);
  expect(readQueue(new ByteReader(out.finish()))).toEqual(queue);
});
