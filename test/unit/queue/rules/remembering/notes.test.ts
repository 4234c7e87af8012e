import { describe, expect, it } from 'vitest';
import type { ResultOf } from '../../../../../src/message/message-block.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { NOTE_BLOCKS_BYTES_MAX } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import type { Notes } from '../../../../../src/queue/pages/notes.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const WORKER = 1;
const REFUSED = [{ kind: 'refused' }];

const note =
  (text: string, of: Omit<ResultOf, 'consumer'>): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(text), resultOf: { consumer: WORKER, ...of } });

function driverWith(config: Partial<QueueConfig> = {}): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), consume(WORKER));
  return driver;
}

function textsOf(driver: ShardDriver, notes: Notes | undefined) {
  const textOf = (piece: Notes['annotations']) => piece && driver.bodyOf({ ...piece, pieces: undefined });
  return notes && { progress: textOf(notes.progress), annotations: textOf(notes.annotations) };
}

const notesOf = (driver: ShardDriver, number: number) =>
  textsOf(driver, driver.machine.notesOf(ALICE, 1 as never, WORKER as never, number));

describe('a note', () => {
  it('is received by the next consumer of its message, until the message leaves the queue', () => {
    const driver = driverWith();
    driver.run(ALICE, enqueue('job'));
    driver.run(ALICE, note('10', { number: 1, note: 'progress', percent: 10 }));
    driver.run(ALICE, note('20', { number: 1, note: 'progress' }), note('why', { number: 1, note: 'annotations' }));
    driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
    driver.restore();
    expect(notesOf(driver, 2)).toEqual({ progress: '20', annotations: 'why' });
    const [row] = driver.machine.browser.messages(QUEUE, undefined, { countMax: 1, bytesMax: 1 }).messages;
    expect(row!.progress).toEqual({ percent: 10, timeMs: expect.any(Number) });
    checkInvariants(driver.machine);
    driver.run(ALICE, settle(Settlement.settle, WORKER, 2, 2), enqueue('job'));
    expect(notesOf(driver, 3)).toBeUndefined();
    checkInvariants(driver.machine);
  });

  it('is refused if the consumer does not have the message any more', () => {
    const driver = driverWith();
    driver.run(ALICE, enqueue('job'));
    driver.run(ALICE, settle(Settlement.return, WORKER, 1, 1));
    expect(outcomes(driver.run(ALICE, note('late', { number: 1, note: 'progress' })))).toEqual(REFUSED);
    expect(outcomes(driver.run(ALICE, note('early', { number: 9, note: 'progress' })))).toEqual(REFUSED);
  });

  it('shares its limit with the other notes of the message', () => {
    const driver = driverWith();
    const half = 'x'.repeat(NOTE_BLOCKS_BYTES_MAX / 2);
    driver.run(ALICE, enqueue('job'));
    driver.run(ALICE, note(half, { number: 1, note: 'progress' }));
    expect(outcomes(driver.run(ALICE, note(half, { number: 1, note: 'annotations' })))).toEqual(REFUSED);
    expect(outcomes(driver.run(ALICE, note(`${half}${half.slice(100)}`, { number: 1, note: 'progress' })))).toEqual([]);
    expect(notesOf(driver, 1)!.progress).toHaveLength(2 * half.length - 100);
  });

  it('goes along with a dead letter', () => {
    const driver = driverWith({ deadLetter: { exchange: 'letters', atMostOnce: false } });
    driver.run(ALICE, enqueue('job'));
    driver.run(ALICE, note('80', { number: 1, note: 'progress' }));
    driver.run(ALICE, settle(Settlement.discard, WORKER, 1, 1));
    driver.restore();
    const deadLetter = driver.machine.deadLetterBox(QUEUE)!.get(1)!;
    expect(textsOf(driver, deadLetter.notes)).toEqual({ progress: '80', annotations: undefined });
    checkInvariants(driver.machine);
  });
});
