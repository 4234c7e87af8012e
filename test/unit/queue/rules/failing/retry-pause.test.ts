import { describe, expect, it } from 'vitest';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { Retries } from '../../../../../src/queue/commands/queue-config.ts';
import { countsAsAttempt, longestPauseMs, pauseMsOf } from '../../../../../src/queue/rules/failing/retry-pause.ts';

const queue = (retries: Retries | undefined) => ({
  vhost: '/',
  name: 'jobs',
  autoDelete: false,
  exclusive: false,
  singleActive: false,
  retries,
});

const pauses = (retries: Retries, how: Settlement, count: number) =>
  Array.from({ length: count }, (_, i) => pauseMsOf(queue(retries), how, i + 1, 7));

const DAY_MS = 86_400_000;

describe('pauses between attempts', () => {
  it.each([
    ['longer by the first one', { minMs: 1_000 }, [1_000, 2_000, 3_000, 4_000]],
    ['all the same', { minMs: 1_000, multiplier: 1 }, [1_000, 1_000, 1_000, 1_000]],
    ['twice as long each', { minMs: 5_000, multiplier: 2 }, [5_000, 10_000, 20_000, 40_000]],
    ['no longer than allowed', { minMs: 1_000, multiplier: 3, maxMs: 5_000 }, [1_000, 3_000, 5_000, 5_000]],
    ['no longer than a year', { minMs: 300 * DAY_MS }, [300 * DAY_MS, 366 * DAY_MS, 366 * DAY_MS, 366 * DAY_MS]],
    [
      'of the example in the documents of RabbitMQ',
      { type: 'all', minMs: 30_000, maxMs: 120_000 },
      [30_000, 60_000, 90_000, 120_000],
    ],
    ['with a type and no maximum, as RabbitMQ has it', { type: 'all', minMs: 500 }, [500, 500, 500, 500]],
  ] as const)('are %s', (_, retries, expected) => {
    expect(pauses(retries, Settlement.failed, 4)).toEqual(expected);
  });

  it('are shortened by chance, the same on every replica, by no more than allowed', () => {
    const drawn = Array.from({ length: 500 }, (_, place) =>
      pauseMsOf(queue({ minMs: 1_000, jitter: 50 }), Settlement.failed, 1, place),
    );
    expect(Math.min(...drawn)).toBeGreaterThanOrEqual(500);
    expect(Math.min(...drawn)).toBeLessThan(520);
    expect(Math.max(...drawn)).toBeGreaterThan(980);
    expect(drawn[3]).toBe(pauseMsOf(queue({ minMs: 1_000, jitter: 50 }), Settlement.failed, 1, 3));
  });
});

it('are known without the place of the message, but for the chance', () => {
  const longest = (retries: Retries | undefined, how: Settlement, failed: number, deliveryLimit?: number) =>
    longestPauseMs({ ...queue(retries), deliveryLimit }, how, failed);
  const growing = { minMs: 1_000, jitter: 50 };
  expect([0, 1, 2].map(failed => longest(growing, Settlement.failed, failed))).toEqual([1_000, 2_000, 3_000]);
  expect([1, 2].map(failed => longest(growing, Settlement.failed, failed, 2))).toEqual([2_000, 0]);
  expect(longest(growing, Settlement.lost, 0)).toBe(0);
  // As in RabbitMQ, a nack is no failure here, and no limit counts it.
  expect(longest({ type: 'all', minMs: 500 }, Settlement.return, 2, 2)).toBe(500);
  expect(longest(undefined, Settlement.failed, 0)).toBe(0);
});

/** The table of docs/reference/rabbitmq-differences.md. */
describe.each([
  [undefined, { reject: [true, false], nack: [true, false], lost: [true, false], release: [false, false] }],
  [{ minMs: 9 }, { reject: [true, true], nack: [true, true], lost: [true, false], release: [false, true] }],
  [
    { type: 'disabled', minMs: 9 },
    { reject: [true, false], nack: [false, false], lost: [true, false], release: [false, false] },
  ],
  [
    { type: 'all', minMs: 9 },
    { reject: [true, true], nack: [false, true], lost: [true, true], release: [false, true] },
  ],
  [
    { type: 'returned', minMs: 9 },
    { reject: [true, false], nack: [false, true], lost: [true, false], release: [false, true] },
  ],
  [
    { type: 'failed', minMs: 9 },
    { reject: [true, true], nack: [false, false], lost: [true, true], release: [false, false] },
  ],
] as const)('with %j', (retries, expected) => {
  it.each([
    ['reject', Settlement.failed],
    ['nack', Settlement.return],
    ['release', Settlement.released],
    ['lost', Settlement.lost],
  ] as const)('%s counts and is delayed as documented', (word, how) => {
    const [counts, rests] = expected[word];
    expect(countsAsAttempt(queue(retries), how)).toBe(counts);
    expect(pauseMsOf(queue(retries), how, 1, 0) > 0).toBe(rests);
  });
});
