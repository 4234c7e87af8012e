import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ShardTime, type ShardTimeDependencies } from '../../../../src/cluster/shard/shard-time.ts';

const HOUR_MS = 3_600_000;

const timeFrom = (timeMs: number, monotonicMs: number, deps: Partial<ShardTimeDependencies> = {}): ShardTime =>
  new ShardTime(timeMs, monotonicMs, {
    ownWallMs: () => 0,
    appliedMs: () => 0,
    recorded: () => undefined,
    changed() {},
    ...deps,
  });

describe("a shard's time", () => {
  it('goes with the monotonic clock while no majority of wall clocks is known', () => {
    const time = timeFrom(1_000, 0);
    expect(time.now(500, [HOUR_MS], 3)).toBe(1_500);
    expect(time.now(700, [], 3)).toBe(1_700);
  });

  it('believes a majority that is far ahead, and not a single clock', () => {
    const time = timeFrom(0, 0);
    expect(time.now(10, [HOUR_MS, 0], 3)).toBeLessThan(100);
    expect(time.now(20, [HOUR_MS, HOUR_MS, 0], 3)).toBe(HOUR_MS);
  });

  it('does not take most of those that it knows for most of those that vote', () => {
    const time = timeFrom(0, 0);
    expect(time.now(10, [HOUR_MS, HOUR_MS, 0], 5)).toBeLessThan(100);
    expect(time.now(20, [HOUR_MS, HOUR_MS, HOUR_MS], 5)).toBe(HOUR_MS);
  });

  it('goes on from where another leader was, at the pace of its own monotonic clock', () => {
    const time = timeFrom(1_000, 0);
    // The other leader's wall clocks were set back: its time is ahead of them.
    time.follow(HOUR_MS, 50);
    expect(time.now(60, [20_000, 20_000, 20_000], 3)).toBe(HOUR_MS + 9);
    time.follow(2 * HOUR_MS, 100);
    expect(time.now(1_100, [], 3)).toBe(2 * HOUR_MS + 1_000);
  });

  it('counts the time without a leader, less the maximum delay of the last one', () => {
    const time = timeFrom(100_000, 0);
    expect(time.now(10, [103_000, 103_001, 103_002], 3)).toBe(103_001 - 250);
  });

  it('goes on where the leader was that it heard, whatever the wall clocks say', () => {
    const time = timeFrom(100_000, 0);
    time.leaderChanged();
    time.told(110_000, 20);
    expect(time.now(30, [113_000, 113_000, 113_000], 3)).toBe(110_010);
    // An earlier leader was further on. Of the present one an entry is known that was written before it told the time.
    time.leaderChanged();
    time.follow(109_000, 40);
    time.told(109_500, 50);
    time.follow(109_400, 90);
    expect(time.now(100, [113_000, 113_000, 113_000], 3)).toBe(109_550);
  });

  it('is no later than it must be for an entry that was applied late', () => {
    const time = timeFrom(100_000, 0);
    time.told(110_000, 20);
    time.follow(110_010, 120);
    expect(time.now(120, [], 3)).toBe(110_100);
  });

  it('does not lose the time that the last entry took to be committed', () => {
    const time = timeFrom(100_000, 0);
    time.told(110_000, 0);
    time.follow(110_400, 430);
    expect(time.now(1_000, [111_000, 111_000, 111_000], 3)).toBe(111_000);
  });

  it.for([false, true])('does not slow down below the last entry (after a further leader: %s)', hasFurtherLeader => {
    let appliedMs = 100_000;
    const time = timeFrom(appliedMs, 0, { appliedMs: () => appliedMs });
    time.told(appliedMs, 0);
    appliedMs = 100_400;
    time.follow(appliedMs, 405);
    if (hasFurtherLeader) time.leaderChanged();
    // The wall clocks were set back after the last entry.
    const setBack = [90_000, 90_000, 90_000];
    expect(time.now(410, setBack, 3)).toBe(100_400);
    expect(time.now(510, setBack, 3)).toBe(100_490);
  });

  it('does not go below the last entry for a time that arrives late from an earlier term', () => {
    const time = timeFrom(101_400, 1_400, { appliedMs: () => 101_400 });
    time.leaderChanged();
    time.told(100_000, 1_405);
    expect(time.now(1_410, [101_410, 101_410, 101_410], 3)).toBe(101_410);
  });

  it('has an offset that fits into an entry, whatever the clocks do', async () => {
    const step = fc.tuple(fc.nat(1_000), fc.integer({ min: -6_000, max: 6_000 }), fc.boolean());
    await fc.assert(
      fc.property(fc.array(step, { minLength: 50 }), steps => {
        let [monotonicMs, wallMs] = [0, HOUR_MS];
        const time: ShardTime = timeFrom(wallMs, 0, { ownWallMs: () => wallMs, recorded: () => time.offset });
        for (const [elapsedMs, stepMs, isNewLeader] of steps) {
          monotonicMs += elapsedMs;
          wallMs += elapsedMs + stepMs;
          const timeMs = time.now(monotonicMs, [wallMs], 1);
          const { lagMs, aheadMs } = time.offset;
          expect(lagMs).toBeLessThanOrEqual(5_000);
          expect([lagMs, aheadMs].every(ms => Number.isInteger(ms) && ms >= 0)).toBe(true);
          expect(Math.abs(timeMs + lagMs - aheadMs - wallMs)).toBeLessThanOrEqual(51);
          if (isNewLeader) time.follow(timeMs, monotonicMs);
        }
      }),
    );
  });

  it('goes to the wall clocks while nothing waits for its end', () => {
    const time = timeFrom(100_000, 0);
    time.told(110_000, 0);
    expect(time.now(10, [113_000, 113_000, 113_000], 3)).toBe(110_010);
    expect(time.now(20, [113_000, 113_000, 113_000], 3, true)).toBe(113_000);
  });

  it('keeps its lag through a restart, and through clocks that jump, and reports each change', () => {
    const changes: unknown[] = [];
    const recorded = () => ({ lagMs: 1_800, aheadMs: 0 });
    const time = timeFrom(100_000, 0, { recorded, changed: (...change) => changes.push(change) });
    expect(time.now(0, [110_000], 1)).toBe(108_197);
    expect(time.now(0, [170_000], 1)).toBe(168_200);
    expect(time.now(0, [172_000], 1)).toBe(168_200);
    expect(time.now(1_000, [170_000], 1)).toBe(169_100);
    expect(time.offset).toEqual({ lagMs: 3_800, aheadMs: 2_900 });
    expect(changes).toEqual([
      ['caught-up', 8_197],
      ['jumped', 60_003],
      ['lags', 2_000],
      ['slows', 3_000],
    ]);
  });

  it('does not run slower for late news of other clocks, or for one of two that is behind', () => {
    const time = timeFrom(100_000, 0, { ownWallMs: () => 101_000 });
    expect(time.now(1_000, [101_000, 100_500, 100_500], 3)).toBe(101_000);
    expect(time.now(2_000, [102_000, 0], 3)).toBe(102_000);
  });

  it('lets nothing end early: it is never faster than the monotonic clock, nor more than a tenth slower', async () => {
    const step = fc.record({
      elapsedMs: fc.integer({ min: 0, max: 1_000 }),
      errorMs: fc.integer({ min: -9_000, max: 4_000 }),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 50 }), steps => {
        const time = timeFrom(100_000, 0);
        let monotonicMs = 0;
        let last = time.now(0, [100_000, 100_000, 100_000], 3);
        for (const { elapsedMs, errorMs } of steps) {
          monotonicMs += elapsedMs;
          const wall = last + errorMs;
          const now = time.now(monotonicMs, [wall, wall, wall], 3);
          expect(now - last).toBeGreaterThanOrEqual(elapsedMs * 0.9 - 1e-6);
          expect(now - last).toBeLessThanOrEqual(elapsedMs + 1e-6);
          last = now;
        }
      }),
    );
  });
});
