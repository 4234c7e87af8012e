import { expect, it } from 'vitest';
import { type DropReport, togetherDropped, totalOf } from '../../../../src/admin/collect/dropping-lists.ts';
import { queueId } from '../../../../src/lib/ids.ts';

const NONE = {
  moved: 0,
  purged: 0,
  cancelled: 0,
  truncated: 0,
  deadLettered: 0,
  cycled: 0,
  dropped: 0,
  deduplicated: 0,
  refused: 0,
};
const GIVEN_UP = { expired: 0, maxlen: 42_000, rejected: 7, deliveryLimit: 0 };
const seen: DropReport = {
  id: queueId(1),
  vhost: '/',
  queue: 'latest',
  reason: 'too many',
  isFailure: false,
  dropped: 510,
  total: 42_000,
};

it('names a queue once for each reason, with the messages dropped under all leaders', () => {
  const other = { ...seen, dropped: 15_070, total: undefined };
  const rejected = { ...seen, reason: 'rejected', isFailure: true, dropped: 7, total: 7 };
  const told = (reports: readonly DropReport[]) =>
    togetherDropped(reports).map(({ reason, dropped }) => [reason, dropped]);
  expect(told([seen, other, rejected])).toEqual([
    ['too many', 42_000],
    ['rejected', 7],
  ]);
  expect(told([{ ...seen, total: 0 }])).toEqual([['too many', 510]]);
  expect(told([other, { ...other, dropped: 30 }])).toEqual([['too many', 15_100]]);
  expect(told([seen, { ...seen, id: queueId(2), total: 8_000 }])).toEqual([['too many', 50_000]]);
});

it('takes for dropped what a queue has given up only if none of it became a dead letter', () => {
  const endings = { ...NONE, ...GIVEN_UP, dropped: 42_007, cycled: 3 };
  expect([totalOf(endings, 'maxlen'), totalOf(endings, 'rejected'), totalOf(endings, 'cycle')]).toEqual([42_000, 7, 3]);
  expect(totalOf({ ...endings, dropped: 41_000 }, 'maxlen')).toBeUndefined();
  expect(totalOf(endings, 'no-way')).toBeUndefined();
});
