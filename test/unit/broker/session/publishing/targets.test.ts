import { describe, expect, it } from 'vitest';
import {
  type PartitionKeyFields,
  partitionIndex,
  partitionKeyOf,
} from '../../../../../src/broker/session/publishing/targets.ts';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { PositionSequences } from '../../../../../src/services/redrive/position-sequences.ts';
import { ReplaySequences } from '../../../../../src/services/replay/replay-sequences.ts';
import { int, table } from '../../../../harness/broker/metadata.ts';
import { begin, Client, gateway } from '../../../../harness/broker/session-client.ts';

const SETTINGS = { groupHeader: 'customer', deduplication: { header: 'id', window: undefined } };
const GROUP = { messageGroups: [{ header: 'customer', number: 7 }] };
const ID = { ids: [{ header: 'id', digest: digestOf('order 1') }] };
const MARK = { producerSequence: { publisher: [1_000, 3], number: 12, settledTo: 0 } } as const;
const DEAD_LETTER = { letter: { source: 50, number: 12 } };

const keyOf = (message: PartitionKeyFields): number | undefined => partitionKeyOf(message, SETTINGS);

describe('the partition of a message', () => {
  it('follows from its group, else from its id, its publisher or the queue that sent it', () => {
    expect(keyOf({ ...GROUP, ...ID, ...MARK })).toBe(7);
    expect(keyOf({ ...ID, ...MARK, ...DEAD_LETTER })).toBe(digestOf('order 1')[0]);
    expect(keyOf({ ...MARK, ...DEAD_LETTER })).toBe(500);
    expect(keyOf(DEAD_LETTER)).toBe(50);
    expect(keyOf({})).toBeUndefined();
  });

  it('ignores groups and ids that the queue does not know', () => {
    const others = {
      messageGroups: [{ header: 'other', number: 1 }],
      ids: [{ header: 'other', digest: digestOf('x') }],
    };
    expect(keyOf(others)).toBeUndefined();
    expect(partitionKeyOf({ ...GROUP, ...ID }, { groupHeader: undefined, deduplication: undefined })).toBeUndefined();
  });

  it('changes with the numbers of a publisher', () => {
    const keys = [255, 256, 511, 512].map(number =>
      keyOf({ producerSequence: { publisher: [1_000, 3], number, settledTo: 0 } }),
    );
    expect(keys).toEqual([500, 501, 501, 502]);
  });

  it('is the same for all messages of a replay, and others for the messages of a redrive', () => {
    const replay = new ReplaySequences('a');
    const replayed = [0, 1, 2, 3].map(done => keyOf({ producerSequence: replay.of(done, { done, refusals: 0 }) }));
    expect(new Set(replayed).size).toBe(1);
    const redrive = new PositionSequences('a', 1);
    const entries = Array.from({ length: 2_000 }, (_, i) => i + 1);
    for (const partitions of [2, 3, 8, 16, 64]) {
      const found = entries.map(entry =>
        partitionIndex(keyOf({ producerSequence: redrive.of({ entry, position: 1 }, 0) })!, partitions),
      );
      expect(new Set(found).size).toBe(partitions);
    }
  });

  it('is the same for a message that is also delayed, and for its neighbours among dead letters', () => {
    const delayed = { producerSequence: { ...MARK.producerSequence, publisher: [1_001, 3] } } as const;
    expect(keyOf(delayed)).toBe(keyOf(MARK));
    const deadLetters = [0, 255, 256].map(number => keyOf({ letter: { source: 50, number } }));
    expect(deadLetters).toEqual([50, 50, 51]);
  });

  it('only moves to new partitions when their number grows, and all partitions get a share', () => {
    const keys = Array.from({ length: 4_000 }, (_, i) => i * 7);
    for (const count of [1, 2, 3, 8, 63]) {
      const moved = keys.filter(key => partitionIndex(key, count) !== partitionIndex(key, count + 1));
      expect(new Set(moved.map(key => partitionIndex(key, count + 1)))).toEqual(new Set([count]));
      expect(moved.length / keys.length).toBeGreaterThan(0.7 / (count + 1));
      expect(moved.length / keys.length).toBeLessThan(1.4 / (count + 1));
    }
    expect(partitionIndex(2 ** 47 + 12, 64)).toBeLessThan(64);
  });
});

describe('messages that any partition may take', () => {
  /** Publishes to these queues in turn, of which `q` has two partitions. Returns the numbers of messages in its partitions, in ascending order. */
  async function lengths(queues: readonly string[], rounds: number): Promise<number[]> {
    begin();
    const client = await Client.connect();
    await client.declare('q', { arguments: table({ 'x-parts': int(2) }) });
    await client.declare('other');
    for (let i = 0; i < rounds; i++) for (const queue of queues) client.publish(queue, `${i}`);
    await gateway.settle();
    const queue = gateway.topology.queue('/', 'q')!;
    const counts = [queue, ...queue.siblings!].map(({ id }) => gateway.machine('shard').queueCounts(id)!.ready);
    return counts.sort((a, b) => a - b);
  }

  it('are spread evenly, also if the publisher alternates between queues', async () => {
    expect(await lengths(['q'], 64)).toEqual([32, 32]);
    expect(await lengths(['q', 'other'], 64)).toEqual([32, 32]);
  });

  it('go to the same partition in larger numbers when a publisher has sent many', async () => {
    expect(await lengths(['q'], 1_024 + 256)).toEqual([512, 512 + 256]);
  });
});
