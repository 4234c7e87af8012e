import { describe, expect, it } from 'vitest';
import { incarnation } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import {
  ALICE,
  BOB,
  consume,
  declare,
  enqueue,
  outcomes,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../harness/queue/shard-driver.ts';
import { consumerViews, shardOverview } from '../../../harness/queue/shard-views.ts';

const count: Write = out => writeCommand(out, { kind: 'count', queue: QUEUE });
const fence =
  (started: number): Write =>
  out =>
    writeCommand(out, { kind: 'fence', node: ALICE, incarnation: incarnation(started) });

describe('a publisher session', () => {
  it('takes a repeated batch once and answers it again with what was recorded', () => {
    const driver = new ShardDriver();
    const batch = driver.batch(ALICE, [declare(), enqueue('a'), count]);
    const first = driver.apply(batch);
    const again = driver.apply(batch);
    expect(again.answers).toEqual(first.answers);
    expect(again.answers).toMatchObject([{ node: ALICE, throughSequence: 3 }]);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(1);
  });

  it('executes only what is new of a batch that overlaps the last one', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), enqueue('a'));
    const effects = driver.apply(driver.batchAt(ALICE, 2, [enqueue('a'), enqueue('b')]));
    expect(effects.answers).toMatchObject([{ throughSequence: 3, outcomes: [] }]);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(2);
  });

  it('refuses a batch with a gap before it, and tells which sequence it wants', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), enqueue('a'));
    const effects = driver.apply(driver.batchAt(ALICE, 4, [enqueue('c')]));
    expect(effects.refusals).toEqual([{ reason: 'gap', node: ALICE, incarnation: 1, expectedSequence: 3 }]);
    expect(effects.answers).toEqual([]);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(1);
  });

  it('keeps outcomes until the sender has seen them', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, count, declare(), count);
    expect(driver.machine.outcomesAfter(ALICE, incarnation(1), 0).map(({ sequence }) => sequence)).toEqual([1, 3]);
    driver.sender(ALICE).seenThrough = 2;
    driver.run(ALICE);
    expect(driver.machine.outcomesAfter(ALICE, incarnation(1), 0).map(({ sequence }) => sequence)).toEqual([3]);
  });

  it('records that all queues of a message were deleted, and accepts it if one is left', () => {
    const driver = new ShardDriver();
    const absent = 99 as never;
    driver.run(BOB, declare(absent), out =>
      writeCommand(out, { kind: 'delete-queue', queue: absent, ifUnused: false, ifEmpty: false }),
    );
    const effects = driver.run(ALICE, declare(), enqueue('lost', absent), enqueue('kept', QUEUE, absent));
    expect(effects.answers[0]?.outcomes).toEqual([{ sequence: 2, outcome: { kind: 'no-such-queue' } }]);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(1);
  });

  it('refuses a message if the shard knows nothing of one of its queues', () => {
    const driver = new ShardDriver();
    const unknown = 99 as never;
    const effects = driver.run(ALICE, declare(), enqueue('alone', unknown), enqueue('both', QUEUE, unknown));
    expect(effects.answers[0]?.outcomes.map(({ outcome }) => outcome.kind)).toEqual(['moving', 'moving']);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(0);
  });

  it('belongs to one incarnation: the next one begins with sequence 1', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), enqueue('a'));
    driver.restart(ALICE);
    driver.run(ALICE, enqueue('b'));
    expect(driver.machine.lastSequenceOf(ALICE, incarnation(1))).toBe(2);
    expect(driver.machine.lastSequenceOf(ALICE, incarnation(2))).toBe(1);
  });
});

describe('a fenced incarnation', () => {
  it('loses its consumers; their messages go to others', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare(), consume(1), enqueue('a'));
    driver.run(BOB, consume(1));
    const effects = driver.lead(fence(1));
    expect(driver.deliveries(effects)).toMatchObject([{ node: BOB, body: 'a', redelivered: true }]);
    expect(consumerViews(driver.machine, ALICE, incarnation(1))).toEqual([]);
    expect(shardOverview(driver.machine).sessions).toBe(1);
  });

  it('is refused for ever, and so are those before it', () => {
    const driver = new ShardDriver();
    driver.run(ALICE, declare());
    driver.lead(fence(2));
    const effects = driver.run(ALICE, enqueue('late'));
    expect(effects.refusals).toEqual([{ reason: 'fenced', node: ALICE, incarnation: 1 }]);
    driver.restart(ALICE);
    expect(driver.run(ALICE, enqueue('late')).refusals).toMatchObject([{ reason: 'fenced' }]);
    driver.restart(ALICE);
    expect(outcomes(driver.run(ALICE, enqueue('new')))).toEqual([]);
    expect(shardOverview(driver.machine).messages.enqueued).toBe(1);
  });
});
