import { beforeEach, describe, expect, it } from 'vitest';
import { HistoryCapacity } from '../../../../src/cluster/node-session/history-capacity.ts';
import { groupId, queueId } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { historyId } from '../../../../src/queue/commands/histories.ts';
import { STEP_SHARES } from '../../../../src/queue/commands/limits.ts';
import { ManualClock } from '../../../harness/manual-clock.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import { ALICE, declare, enqueue, QUEUE, ShardDriver } from '../../../harness/queue/shard-driver.ts';

const SEGMENT_BYTES = 10_000;
const MESSAGES = 200;

let clock: ManualClock;
let room: HistoryCapacity;
let shards: ShardDriver[];
let warnings: number;
let pendingBytes: number;

/** One shard for each size: its queue remembers messages with bodies of this size. */
function remember(...sizes: readonly number[]): void {
  shards = sizes.map(bytes => {
    const driver = new ShardDriver({ ...STEP_SHARES, expiries: 7 });
    driver.run(ALICE, declare(QUEUE, { history: {} }));
    for (let i = 0; i < MESSAGES; i++) driver.run(ALICE, enqueue('x'.repeat(bytes)));
    return driver;
  });
}

beforeEach(() => {
  clock = new ManualClock();
  warnings = 0;
  pendingBytes = 0;
  room = new HistoryCapacity(
    { segmentBytes: SEGMENT_BYTES },
    {
      shards: () => shards.map(({ machine }, i) => ({ group: groupId(i + 1), machine })),
      cut: (group, through) =>
        void shards[group - 1]!.lead(out => writeCommand(out, { kind: 'cut-histories', through })),
      pendingBytes: () => pendingBytes,
      monotonicMs: () => clock.monotonicMs(),
      logger: { warn: () => void warnings++ },
    },
  );
});

const kept = (): number[] => shards.map(({ machine }) => machine.queueCounts(historyId(QUEUE))!.ready);
const bytes = (): number => shards.reduce((sum, { machine }) => sum + machine.historyBytes, 0);
const tick = (times: number, isShort = true): void => {
  for (let i = 0; i < times; i++) room.tick(isShort);
};

describe('while the disk of a node fills', () => {
  it('the oldest messages go, a twentieth of all bytes at a time', () => {
    remember(200);
    const before = bytes();
    tick(10, false);
    expect(kept()).toEqual([MESSAGES]);
    tick(50);
    expect([kept(), warnings]).toEqual([[MESSAGES - 10], 1]);
    clock.advance(5_000);
    tick(50);
    expect(bytes()).toBeGreaterThan(before * 0.895);
    expect(bytes()).toBeLessThan(before * 0.905);
    expect(shards[0]!.machine.queueCounts(QUEUE)).toMatchObject({ ready: MESSAGES });
    checkInvariants(shards[0]!.machine);
  });

  it('no more go until the stragglers of the last cut have freed their space', () => {
    remember(200);
    const before = bytes();
    tick(50);
    pendingBytes = before - bytes();
    clock.advance(60_000);
    tick(50);
    expect(kept()).toEqual([MESSAGES - 10]);
    pendingBytes = 0;
    tick(50);
    expect(kept()).toEqual([MESSAGES - 20]);
  });

  it('the log that was kept for standbys gets time to go first', () => {
    remember(200);
    room.tick(false, true);
    room.tick(true, true);
    expect(kept()).toEqual([MESSAGES]);
    clock.advance(5_000);
    room.tick(true, true);
    expect(kept()[0]).toBeLessThan(MESSAGES);
  });

  it('the largest histories give way, whatever their messages are', () => {
    remember(1, 1_000, 100);
    for (let cut = 0; cut < 8; cut++) {
      tick(50);
      clock.advance(5_000);
    }
    const [small, large, medium] = kept();
    expect([small, medium]).toEqual([MESSAGES, MESSAGES]);
    expect(large).toBeLessThan(MESSAGES * 0.7);
  });

  it('messages go in the order in which they came, whatever queue they came to', () => {
    const driver = new ShardDriver();
    shards = [driver];
    const other = queueId(QUEUE + 1);
    for (const queue of [QUEUE, other]) driver.run(ALICE, declare(queue, { history: {} }));
    for (let i = 0; i < MESSAGES; i++) driver.run(ALICE, enqueue('x'.repeat(200), i < 10 ? other : QUEUE));
    tick(20);
    const counts = [QUEUE, other].map(queue => driver.machine.queueCounts(historyId(queue))!.ready);
    expect(counts).toEqual([MESSAGES - 10, 0]);
  });

  it('nothing goes that would free nothing: the journal gives back whole segments', () => {
    remember(1, 1);
    expect(bytes()).toBeLessThan(SEGMENT_BYTES);
    for (let second = 0; second < 60; second++) {
      tick(20);
      clock.advance(1_000);
    }
    expect([kept(), warnings]).toEqual([[MESSAGES, MESSAGES], 0]);
  });
});
