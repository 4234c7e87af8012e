import { expect, it } from 'vitest';
import type { GroupReport } from '../../../../src/cluster/membership/member-overview.ts';
import { nextMoveRequests, queueFor } from '../../../../src/cluster/queue-moves/queue-balance.ts';
import { groupId, nodeId, queueId } from '../../../../src/lib/ids.ts';

/** Each shard has a leader of its own, unless `leaders` names them. */
function moveRequests(
  loads: readonly number[],
  leaders?: readonly number[],
  change: Partial<GroupReport> = {},
  count = loads.length,
) {
  const groups = Array.from({ length: count }, (_, i) => groupId(i + 1));
  const reports = loads.map((load, i) => {
    const [group, leader] = [groups[i]!, nodeId(leaders?.[i] ?? i + 1)];
    return [
      group,
      { group, leader, term: 1, voters: [leader], others: [], ready: [], isSettled: true, load, ...change },
    ] as const;
  });
  return nextMoveRequests(new Map(reports), groups, 100);
}

it.each([
  ['the busiest node gives to the idlest one', [900, 0, 300], undefined, [{ giver: 1, to: 2, gap: 900 }]],
  ['even nodes keep what they have', [420, 400, 300], undefined, []],
  ['without much work nothing moves', [80, 0, 0], undefined, []],
  ['nothing moves between the shards of one node', [900, 0], [1, 1], []],
  ['uneven shards of even nodes keep what they have', [900, 0, 450, 450], [1, 1, 2, 2], []],
  [
    'the idlest shard of the other node takes the queue',
    [900, 0, 100, 50],
    [1, 1, 2, 2],
    [{ giver: 1, to: 4, gap: 750 }],
  ],
])('%s', (_what, loads, leaders, expected) => {
  expect(moveRequests(loads, leaders)).toEqual(expected);
});

it('several busy nodes give at the same time, each to another one', () => {
  expect(moveRequests([800, 10, 900, 0, 300])).toEqual([
    { giver: 3, to: 4, gap: 900 },
    { giver: 1, to: 2, gap: 790 },
  ]);
});

it('waits for shards that change their replicas, or have no leader', () => {
  expect(moveRequests([900, 0, 300], undefined, { isSettled: false })).toEqual([]);
  expect(moveRequests([900, 0], undefined, {}, 3)).toEqual([]);
});

it('chooses the queue that evens two nodes best, and none that would only change their roles', () => {
  const loads = [100, 380, 700, 0].map((load, i) => [queueId(i + 1), load] as const);
  expect(queueFor(900, loads)).toBe(2);
  expect(queueFor(900, [[queueId(1), 900]])).toBeUndefined();
});
