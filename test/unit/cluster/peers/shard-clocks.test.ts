import { beforeEach, expect, it } from 'vitest';
import { ShardClocks } from '../../../../src/cluster/peers/shard-clocks.ts';
import { groupId, incarnation, nodeId } from '../../../../src/lib/ids.ts';

const HOUR_MS = 3_600_000;
const NOW_MS = 1_800_000_000_000;
const HOME = { kind: 'shard', group: groupId(3) } as const;
const VOLATILE = { kind: 'volatile', node: nodeId(2), incarnation: incarnation(5) } as const;

/** `replicaMs`: the time of the last entry of a replica on this node. */
const clocksWith = (replicaMs: number | undefined): ShardClocks =>
  new ShardClocks({
    self: nodeId(1),
    wallMs: () => NOW_MS,
    replicas: () => ({
      times: () => [],
      shards: () => [].values(),
      shard: () =>
        replicaMs === undefined ? undefined : ({ machine: { timeMs: replicaMs }, timeTold: () => {} } as never),
    }),
    volatile: () => undefined,
  });

let clocks: ShardClocks;
beforeEach(() => {
  clocks = clocksWith(undefined);
});

it('takes a shard that is less than a second ahead for right', () => {
  clocks.told(nodeId(1), { group: HOME.group, timeMs: NOW_MS + 900 });
  expect(clocks.aheadMs(HOME)).toBe(0);
  clocks.told(nodeId(1), { group: HOME.group, timeMs: NOW_MS + 10_000 });
  expect(clocks.aheadMs(HOME)).toBe(10_000);
});

it('knows the time of queues in the memory of a node, and of a shard before its leader has told it', () => {
  clocks.told(VOLATILE.node, { group: groupId(0), timeMs: NOW_MS + HOUR_MS });
  expect(clocks.aheadMs(VOLATILE)).toBe(HOUR_MS);
  expect(clocks.aheadMs(HOME)).toBe(0);
  expect(clocksWith(NOW_MS + HOUR_MS).aheadMs(HOME)).toBe(HOUR_MS);
});
