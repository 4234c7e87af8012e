import { expect, it } from 'vitest';
import { sumOfSamples, wholeNumbers, wholeStatistics } from '../../../../src/admin/collect/whole-queues.ts';
import type { QueueNumbers, QueueStatistics } from '../../../../src/broker/operators/queue-statistics.ts';
import { nodeId } from '../../../../src/lib/ids.ts';
import { UNUSED } from '../../../../src/queue/rules/managing/queue-counts.ts';

const NUMBERS: QueueNumbers = { ...UNUSED, capacity: 0, waitingSinceMs: undefined, idleSinceMs: undefined };

it('the numbers of a queue are the sums of its partitions, with the earliest times', () => {
  const partitions = [
    { ...NUMBERS, published: 10, ready: 4, consumers: 2, capacity: 1, waitingSinceMs: 500, idleSinceMs: 800 },
    { ...NUMBERS, published: 20, ready: 5, consumers: 2, capacity: 0.5, waitingSinceMs: 300, idleSinceMs: 900 },
    // This partition was never used.
    NUMBERS,
  ];
  const whole = { published: 30, ready: 9, consumers: 2, capacity: 0.5, waitingSinceMs: 300, idleSinceMs: 900 };
  expect(wholeNumbers(partitions)).toMatchObject(whole);
  const active = { ...partitions[0]!, idleSinceMs: undefined };
  expect(wholeNumbers([active, partitions[1]!]).idleSinceMs).toBeUndefined();
  expect(wholeNumbers([NUMBERS, NUMBERS])).toEqual(NUMBERS);
});

it('idle partitions have no rates', () => {
  const rates = { published: 1, delivered: 2, got: 0, returned: 0, settled: 2, ready: -1, unacked: 0, resting: 0 };
  const partition = (own: QueueStatistics['rates']): QueueStatistics => ({ ...NUMBERS, node: nodeId(1), rates: own });
  expect(wholeStatistics([partition(undefined), partition(undefined)]).rates).toBeUndefined();
  expect(wholeStatistics([partition(rates), partition(undefined), partition(rates)]).rates).toMatchObject({
    published: 2,
    ready: -2,
  });
});

it('samples of the same time are added up', () => {
  const long = { timesMs: [30, 20, 10], numbers: { messages: [7, 5, 3] }, rates: { ack: [2, 1, 0] } };
  const late = { timesMs: [20], numbers: { messages: [100] }, rates: { ack: [50] } };
  expect(sumOfSamples([long, late])).toEqual({
    timesMs: [20, 10],
    numbers: { messages: [105, 103] },
    rates: { ack: [51, 0] },
  });
});
