import { describe, expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { BATCH_HEADER } from '../../../../../src/message/batch.ts';
import { type MessageFields, ResultMode, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const DAY = { ms: 86_400_000, idsMax: 100_000 };
const JOBS = { track: DAY, deduplication: { header: 'message-id', window: DAY }, groupHeader: BATCH_HEADER };
const part =
  (body: string, more: Partial<MessageFields> = {}): Write =>
  out => {
    const ids = ['message-id', TRACKED_ID].map(header => ({ header, digest: digestOf(body) }));
    writeEnqueue(out, [QUEUE], {
      ...message(body),
      ids,
      messageGroups: [{ header: BATCH_HEADER, number: 1 }],
      ...more,
    });
  };
const FINAL = part('final', { isBarrier: true });
const result = (id: string, number: ResultMode = ResultMode.ofMessage, more: Partial<MessageFields> = {}): Write =>
  part(id, {
    ids: [{ header: TRACKED_ID, digest: digestOf(id) }],
    messageGroups: undefined,
    resultOf: { consumer: 0, number },
    ...more,
  });
const done = (number: number): Write => settle(Settlement.settle, 1, number, number);

describe.each<[Partial<QueueConfig>, boolean]>(
  [{ groupConcurrency: 1_000 }, { groupConcurrency: 2, fairTurns: true }, {}].flatMap(config => [
    [config, false],
    [config, true],
  ]),
)('the final job of a batch (%o, restored after each step: %s)', (config, isRestored) => {
  function batches() {
    const driver = new ShardDriver();
    const checked = (bodies: string[]): string[] => {
      checkInvariants(driver.machine);
      if (isRestored) driver.restore();
      return bodies;
    };
    const run = (...writes: Write[]) => checked(driver.bodies(driver.run(ALICE, ...writes)));
    const later = (waitMs: number) => {
      driver.waitedMs += waitMs;
      return checked(driver.bodies(driver.lead(writeContinue)));
    };
    const countdown = () => ({ notBeforeMs: Math.ceil(driver.machine.timeMs) + 5_000, isDeferred: true });
    run(declare(QUEUE, { ...JOBS, ...config }));
    return { driver, run, later, countdown };
  }

  it('waits for the retries that a worker publishes', () => {
    const { run, later, countdown } = batches();
    expect(run(part('a'), FINAL, consume(1))).toEqual(['a']);
    expect(run(part('a#retry-1'), done(1))).toEqual(['a#retry-1']);
    expect([run(part('a#retry-2', countdown())), run(done(2)), later(6_000)]).toEqual([[], [], ['a#retry-2']]);
    expect(run(done(3))).toEqual(['final']);
  });

  it('waits for a retry that was published before it', () => {
    const { run, later, countdown } = batches();
    run(part('a'), consume(1));
    run(part('a#retry-1', countdown()), done(1));
    expect([run(FINAL), later(6_000), run(done(2))]).toEqual([[], ['a#retry-1'], ['final']]);
  });

  it('waits again for a part that returns before a worker has it', () => {
    const { run } = batches();
    run(FINAL);
    run(part('redriven'));
    expect([run(consume(1)), run(done(1))]).toEqual([['redriven'], ['final']]);
  });

  it('waits for a retry after an operator has taken and returned it', () => {
    const { run } = batches();
    run(part('a'), FINAL, consume(1));
    run(get(2, QUEUE, false, 1));
    run(settle(Settlement.spared, 2, 1, 1));
    expect([run(part('a#retry-1'), done(1)), run(done(2))]).toEqual([['a#retry-1'], ['final']]);
  });

  it.each([
    ['before', []],
    ['after', [done(1)]],
  ])('waits for a retry that arrives while an operator has it, returned %s the failed part has left', (_, first) => {
    const { run } = batches();
    run(part('a'), FINAL, consume(1));
    run(get(2, QUEUE, false, 1));
    expect(run(part('a#retry-1'), ...first)).toEqual([]);
    expect([run(settle(Settlement.spared, 2, 1, 1), done(1)), run(done(2))]).toEqual([['a#retry-1'], ['final']]);
  });

  it('stays first once a worker has it', () => {
    const { run } = batches();
    expect([run(FINAL, consume(1)), run(part('late'))]).toEqual([['final'], []]);
    expect([run(settle(Settlement.spared, 1, 1, 1)), run(done(2))]).toEqual([['final'], ['late']]);
  });

  it('has the results of its parts however long it waits, and no others are kept', () => {
    const { driver, run, later } = batches();
    const kept = () => ['a', 'b', 'c', 'single'].filter(id => driver.machine.resultOf(QUEUE, digestOf(id)));
    run(part('single', { messageGroups: undefined }), consume(1));
    run(result('single'), done(1));
    run(part('a'));
    run(result('a'), result('a'), part('b'), done(2));
    run(result('b', ResultMode.final), part('slow'), FINAL, done(3));
    run(result('c', ResultMode.restored, { messageGroups: [{ header: BATCH_HEADER, number: 1 }] }));
    for (const days of [1.5, 1, 30]) {
      later(days * DAY.ms);
      expect(kept()).toEqual(['a', 'b', 'c']);
    }
    expect(run(done(4))).toEqual(['final']);
    later(2 * DAY.ms);
    expect(kept()).toEqual(['a', 'b', 'c']);
    run(done(5));
    later(DAY.ms + 1_000);
    expect(kept()).toEqual([]);
  });

  it('is not delivered between two portions of a purge', () => {
    const { driver, run, countdown } = batches();
    const delayed = { ...countdown(), isDeferred: false };
    run(part('a', delayed), part('b', delayed), FINAL, consume(1));
    const through = driver.machine.applied;
    const portion: Write = out => writeCommand(out, { kind: 'purge-earlier', queue: QUEUE, through, countMax: 2 });
    expect([run(portion), run(portion)]).toEqual([[], []]);
    expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0, resting: 0, unacked: 0 });
  });
});
