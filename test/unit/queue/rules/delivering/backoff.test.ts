import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  get,
  outcomes,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const backOff =
  (number: number, pauseMs: number, how: Settlement = Settlement.released): Write =>
  out =>
    writeSettle(out, how, consumerId(1), [number, number], { pauseMs, pausesQueue: true });
const pause =
  (isPaused: boolean): Write =>
  out =>
    writeCommand(out, { kind: 'pause', queue: QUEUE, isPaused });

describe.each([false, true])('a queue that backs off (restored after each step: %s)', isRestored => {
  /** Its consumer has the messages `a` and `b`. */
  function busyQueue() {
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
    run(declare(QUEUE, { deliveryLimit: 0 }), enqueue('a'), enqueue('b'), consume(1));
    return { driver, run, later };
  }

  it('delivers nothing for the longest time that was asked, and says why', () => {
    const { driver, run, later } = busyQueue();
    expect(run(backOff(1, 10_000), backOff(2, 1_000), enqueue('c'))).toEqual([]);
    expect(later(9_000)).toEqual([]);
    expect(outcomes(driver.run(ALICE, get(2)))).toEqual([{ kind: 'empty' }]);
    const { waiting, consumers } = driver.machine.browser.explain(QUEUE, 1)!;
    expect([waiting[0], consumers[0]]).toMatchObject([
      { reason: 'backoff', messages: 2, untilMs: expect.any(Number) },
      { reason: 'backoff' },
    ]);
    expect(driver.machine.queueCounts(QUEUE)!.pausedSinceMs).toBeUndefined();
    expect(later(1_100)).toEqual(['a', 'b', 'c']);
  });

  it('waits even if the job has used its last attempt', () => {
    const { run, later } = busyQueue();
    expect([run(backOff(1, 10_000, Settlement.postponed), enqueue('c')), later(9_000), later(1_100)]).toEqual([
      [],
      [],
      ['c'],
    ]);
  });

  it("does not end an operator's pause, and outlasts one", () => {
    const { run, later } = busyQueue();
    expect([run(pause(true), backOff(1, 1_000), enqueue('c')), later(2_000)]).toEqual([[], []]);
    expect([run(backOff(2, 5_000)), run(pause(false)), later(5_100)]).toEqual([[], [], ['a', 'b', 'c']]);
  });

  it('ends when an operator resumes it', () => {
    const { run, later } = busyQueue();
    expect([run(backOff(1, 10_000), enqueue('c')), run(pause(false)), later(10_100)]).toEqual([[], ['c'], ['a']]);
  });
});
