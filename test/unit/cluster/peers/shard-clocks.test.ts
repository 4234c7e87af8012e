import { beforeEach, describe, expect, it } from 'vitest';
import { ShardClocks } from '../../../../src/cluster/peers/shard-clocks.ts';
import { ShardTime } from '../../../../src/cluster/shard/shard-time.ts';
import { groupId, incarnation, nodeId } from '../../../../src/lib/ids.ts';
import type { MessageFields } from '../../../../src/message/message-block.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const NOW_MS = 1_800_000_000_000;
const HOME = { kind: 'shard', group: groupId(3) } as const;
const VOLATILE = { kind: 'volatile', node: nodeId(2), incarnation: incarnation(5) } as const;

const message = (more: Partial<MessageFields>): MessageFields => ({ block: [], blockBytes: 0, ...more }) as never;

/** `replicaMs`: the time of the last entry of a replica on this node. */
const clocksWith = (replicaMs: number | undefined): ShardClocks =>
  new ShardClocks({
    self: nodeId(1),
    wallMs: () => NOW_MS,
    replicas: () => ({
      times: () => [],
      shard: () =>
        replicaMs === undefined ? undefined : ({ machine: { timeMs: replicaMs }, timeTold: () => {} } as never),
    }),
    volatile: () => undefined,
  });

let clocks: ShardClocks;
beforeEach(() => {
  clocks = clocksWith(undefined);
});

describe('a delivery time in a shard whose time is ahead', () => {
  it.each([
    ['an hour', 2 * HOUR_MS, HOUR_MS],
    ['a week', 365 * DAY_MS, 7 * DAY_MS],
    ['a day, when the shard has caught up', 2 * HOUR_MS, DAY_MS],
  ])('comes after %s', (_, aheadMs, delayMs) => {
    clocks.told(nodeId(1), { group: HOME.group, timeMs: NOW_MS + aheadMs });
    const { notBeforeMs } = clocks.converted(message({ notBeforeMs: NOW_MS + delayMs }), HOME);
    // The shard's time runs on until then.
    const time = new ShardTime(NOW_MS + aheadMs, 0, { ownWallMs: () => 0, recorded: () => undefined, changed() {} });
    const stepMs = delayMs / 10_000;
    for (let i = 1; i <= 10_000; i++) time.now(i * stepMs, [NOW_MS + i * stepMs], 1);
    expect(Math.abs(time.now(delayMs, [NOW_MS + delayMs], 1) - notBeforeMs!)).toBeLessThan(stepMs + 200);
  });

  it('stays as it is while the shard is right, and if it is over', () => {
    const given = message({ notBeforeMs: NOW_MS + 5, notBeforeEachMs: [0, NOW_MS + 7] });
    expect(clocks.converted(given, HOME)).toBe(given);
    clocks.told(nodeId(1), { group: HOME.group, timeMs: NOW_MS + 900 });
    expect(clocks.converted(given, HOME)).toBe(given);
    clocks.told(nodeId(1), { group: HOME.group, timeMs: NOW_MS + 10_000 });
    expect(clocks.converted(given, HOME).notBeforeEachMs).toEqual([0, NOW_MS + 10_006]);
    expect(clocks.converted(message({ notBeforeMs: NOW_MS - 5 }), HOME).notBeforeMs).toBe(NOW_MS - 5);
  });

  it('is known for queues in the memory of a node, and before a leader has told it', () => {
    clocks.told(VOLATILE.node, { group: groupId(0), timeMs: NOW_MS + HOUR_MS });
    const given = message({ notBeforeMs: NOW_MS + 10 });
    expect(clocks.converted(given, VOLATILE).notBeforeMs).toBe(NOW_MS + HOUR_MS + 9);
    expect(clocks.aheadMs(HOME)).toBe(0);
    const started = clocksWith(NOW_MS + HOUR_MS);
    expect(started.converted(given, HOME).notBeforeMs).toBe(NOW_MS + HOUR_MS + 9);
    expect(started.aheadMs(HOME)).toBe(HOUR_MS);
  });
});
