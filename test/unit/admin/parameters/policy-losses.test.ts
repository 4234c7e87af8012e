import { expect, it } from 'vitest';
import { lossesBy } from '../../../../src/admin/parameters/policy-losses.ts';
import type { QueueStatistics } from '../../../../src/broker/operators/queue-statistics.ts';
import type { FieldTable, FieldValue } from '../../../../src/message/field-table.ts';

const table = (values: Readonly<Record<string, string | number>>): FieldTable =>
  new Map(
    Object.entries(values).map(([name, value]): [string, FieldValue] => [
      `x-${name}`,
      typeof value === 'string' ? { type: 'string', value } : { type: 'int64', value: BigInt(value) },
    ]),
  );

const FULL = { ready: 900, unacked: 90, resting: 10, consumers: 0, bytes: 10_000, unackedBytes: 900 };
const DEAD = { 'dead-letter-exchange': 'failed' };
const STREAM = { 'queue-type': 'stream' };

it.each([
  ['a limit', {}, { 'max-length': 10 }, [{ kind: 'dropped', messages: 900 }]],
  ['a limit in bytes', {}, { 'max-length-bytes': 4_550 }, [{ kind: 'dropped', messages: 455 }]],
  [
    'a limit with dead letters',
    DEAD,
    { ...DEAD, 'max-length': 10 },
    [{ kind: 'dead-lettered', messages: 900, to: 'failed' }],
  ],
  ['a limit with room', {}, { 'max-length': 5_000 }, []],
  ['a limit that refuses', {}, { 'max-length': 10, overflow: 'reject-publish' }, [{ kind: 'refuses', messages: 0 }]],
  ['an expiry', {}, { expires: 5_000 }, [{ kind: 'deleted', messages: 1_000, ms: 5_000 }]],
  ['a later expiry', { expires: 1_000 }, { expires: 5_000 }, []],
  ['a TTL', { 'message-ttl': 9 }, { 'message-ttl': 7 }, [{ kind: 'message-ttl', messages: 0, ms: 7 }]],
  ['no TTL any more', { 'message-ttl': 9 }, {}, []],
  ['a delivery limit', {}, { 'delivery-limit': 3 }, [{ kind: 'delivery-limit', messages: 1_000 }]],
  ['no dead letters', DEAD, {}, [{ kind: 'no-dead-letters', messages: 1_000 }]],
  ['a younger history', { 'history-max-age': '7D' }, { 'history-max-age': '1h' }, [{ kind: 'history', messages: 0 }]],
  ['a smaller stream', STREAM, { ...STREAM, 'max-length-bytes': 4_550 }, [{ kind: 'dropped', messages: 455 }]],
  ['a younger stream', STREAM, { ...STREAM, 'max-age': '1h' }, [{ kind: 'too-old', messages: 0, ms: 3_600_000 }]],
])('tells what a queue loses by %s', (_, before, after, losses) => {
  expect(lossesBy(table(before), table(after), FULL as QueueStatistics)).toEqual(losses);
});

it('distinguishes a queue in use from an unused one', () => {
  const losses = lossesBy(table({}), table({ expires: 5_000 }), { ...FULL, consumers: 1 } as QueueStatistics);
  expect(losses).toEqual([{ kind: 'deleted-after-use', messages: 1_000, ms: 5_000 }]);
  expect(lossesBy(table({}), table({ 'max-length': 1 }), undefined)).toEqual([]);
});

it('compares each partition with its share of the limit', () => {
  const partitions = [FULL, { ...FULL, ready: 0, resting: 0 }] as QueueStatistics[];
  const losses = lossesBy(table({}), table({ 'max-length': 1_000 }), FULL as QueueStatistics, partitions);
  expect(losses).toEqual([{ kind: 'dropped', messages: 410 }]);
});

it('tells that at-most-once deletes waiting dead letters, also if their number is unknown', () => {
  const [before, after] = [table(DEAD), table({ ...DEAD, 'dead-letter-strategy': 'at-most-once' })];
  const waiting = (deadLetters: number) => ({ ...FULL, deadLetters }) as QueueStatistics;
  expect(lossesBy(before, after, waiting(50))).toEqual([{ kind: 'waiting-letters', messages: 50 }]);
  expect(lossesBy(before, after, undefined)).toEqual([{ kind: 'waiting-letters', messages: 0 }]);
  expect(lossesBy(before, after, waiting(0))).toEqual([]);
  expect(lossesBy(after, after, waiting(50))).toEqual([]);
});
