import { expect, it } from 'vitest';
import { overdueUsers } from '../../../../../src/broker/access/directory/overdue.ts';

it('finds the entries that were read before the interval began, the oldest first', () => {
  const users = [500, 100, 301, 300].map(readMs => ({ readMs }));
  const at = (nowMs: number): number[] => overdueUsers(users, { intervalMs: 1_000, nowMs }).map(({ readMs }) => readMs);
  expect([at(1_099), at(1_300), at(2_000)]).toEqual([[], [100, 300], [100, 300, 301, 500]]);
});
