import { expect, it } from 'vitest';
import { statisticsOf, statisticsRow } from '../../../../src/admin/collect/statistics-row.ts';
import { QUEUE_NUMBER_NAMES } from '../../../../src/admin/rows/queue-numbers.ts';
import type { QueueNumbers } from '../../../../src/broker/operators/queue-statistics.ts';
import { nodeId, queueId } from '../../../../src/lib/ids.ts';

/** The numbers that have fixed positions between nodes. */
const ROW = [
  7,
  ...[1, 2, 3, 4, 5],
  [11, 12, 13, 14, 15, 1_700_000_000_016, 21, 22, 23, 24, 25, 26, 27, 28],
  [31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41],
  [51, 1_700_000_000_052, 0, 54, 55, 0.56, 57, 1_700_000_000_058],
  [61, 62, 63, 1_700_000_000_064],
] as const;
const KNOWN = {
  ready: 1,
  unacked: 2,
  consumers: 3,
  bytes: 4,
  deadLetters: 5,
  published: 11,
  delivered: 12,
  got: 13,
  returned: 14,
  settled: 15,
  idleSinceMs: 1_700_000_000_016,
  moved: 31,
  purged: 32,
  truncated: 33,
  expired: 34,
  maxlen: 35,
  rejected: 36,
  deliveryLimit: 37,
  deadLettered: 38,
  cycled: 39,
  dropped: 40,
  deduplicated: 41,
  resting: 51,
  restsUntilMs: 1_700_000_000_052,
  pausedSinceMs: undefined,
  unackedBytes: 54,
  restingBytes: 55,
  capacity: 0.56,
  behind: 57,
  waitingSinceMs: 1_700_000_000_058,
  historyMessages: 61,
  historyBytes: 62,
  historyMemoryBytes: 63,
  historySinceMs: 1_700_000_000_064,
};
const rates = { published: 21, delivered: 22, got: 23, returned: 24, settled: 25, ready: 26, unacked: 27, resting: 28 };

it('the numbers keep their positions', () => {
  expect(statisticsOf(nodeId(1), ROW as never)).toEqual({
    ...KNOWN,
    withoutRelease: 0,
    retrying: 0,
    onHold: 0,
    node: 1,
    rates,
  });
  const [id, ...told] = statisticsRow(queueId(7), KNOWN as QueueNumbers, rates);
  expect(id).toBe(7);
  for (const [at, part] of ROW.slice(1).entries()) {
    if (typeof part === 'number') expect(told[at]).toBe(part);
    else expect((told[at] as number[]).slice(0, part.length)).toEqual(part);
  }
});

it('every number arrives, also one without a position', () => {
  const numbers = Object.fromEntries(QUEUE_NUMBER_NAMES.map((name, i) => [name, i + 1])) as unknown as QueueNumbers;
  const row = JSON.parse(JSON.stringify(statisticsRow(queueId(7), numbers, undefined)));
  expect(statisticsOf(nodeId(1), row)).toEqual({ ...numbers, node: 1, rates: undefined });
});

it('a queue that was never used has no totals', () => {
  const row = [7, 0, 0, 0, 0, 0] as never;
  expect(statisticsOf(nodeId(1), row)).toMatchObject({ ready: 0, resting: 0, capacity: 0 });
  expect(statisticsOf(nodeId(1), row).published).toBeUndefined();
});
