import { expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { FAILURE_TEXTS_MAX } from '../../../../../src/queue/state/queue-failures.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const fail =
  (how: Settlement, number: number, reason: string, consumer = 1): Write =>
  out =>
    writeSettle(out, how, consumerId(consumer), [number, number], {
      pauseMs: 60_000,
      attempt: { worker: 'w1', reason },
    });

const failures = ({ machine }: ShardDriver) =>
  machine.browser
    .messages(QUEUE, undefined, { countMax: 10_000, bytesMax: 1_000_000 })
    .messages.flatMap(({ failure }) => failure ?? []);

const deadLetters = ({ machine }: ShardDriver) =>
  [...machine.deadLetterBoxes()].flatMap(box => [...box.all()].map(({ failure }) => failure));

it('remembers the last failed attempt of a message that stays', () => {
  const driver = new ShardDriver();
  driver.waitedMs = 5_400;
  driver.run(ALICE, declare(), enqueue('a'), enqueue('b'), consume(1, { prefetch: 2, worker: 'w1' }));
  driver.run(ALICE, fail(Settlement.failed, 1, 'timeout after 30 s'));
  driver.run(ALICE, fail(Settlement.return, 3, 'order 4f1b-99ac-2200 has no IBAN'));
  driver.restore();
  expect(failures(driver)).toEqual([{ timeMs: 5_000, worker: 'w1', reason: 'order 4f1b-99ac-2200 has no IBAN' }]);
  driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
  const lost = { timeMs: 5_000, worker: 'w1', reason: 'consumer disconnected' };
  expect(failures(driver)).toEqual([lost, lost]);
  checkInvariants(driver.machine);
});

it.each([
  [VERSIONS.v1_1_0, 0],
  [VERSIONS.v2_0_0, FAILURE_TEXTS_MAX / 2],
])('at version %i, keeps the numbers of %i reasons, and counts all of them together', (version, exact) => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(version));
  const numbers = Array.from({ length: FAILURE_TEXTS_MAX + 1 }, (_, i) => i + 1);
  driver.run(ALICE, declare(), ...numbers.map(() => enqueue('x')), consume(1, { prefetch: numbers.length }));
  for (const number of numbers) {
    driver.run(ALICE, fail(Settlement.postponed, number, `no order ${number}`));
    if (number % 400 === 0) driver.restore();
  }
  expect(failures(driver).map(({ reason }) => reason)).toEqual(
    numbers.map(number => `no order ${number > exact ? '#' : number}`),
  );
  expect(driver.machine.frequentReason(QUEUE)).toBe('no order #');
});

it('knows the most frequent reason of the messages that are still there', () => {
  const driver = new ShardDriver();
  const messages = ['a', 'b', 'c', 'd'].map(body => enqueue(body));
  driver.run(ALICE, declare(), ...messages, consume(1, { prefetch: 4 }));
  expect(driver.machine.frequentReason(QUEUE)).toBeUndefined();
  driver.run(ALICE, fail(Settlement.failed, 1, ''), fail(Settlement.failed, 2, 'no such customer'));
  expect(driver.machine.frequentReason(QUEUE)).toBe('no such customer');
  driver.run(ALICE, fail(Settlement.failed, 3, 'bank is closed'), fail(Settlement.failed, 4, 'bank is closed'));
  driver.restore();
  expect(driver.machine.frequentReason(QUEUE)).toBe('bank is closed');
});

it('has dead letters tell why they failed, word for word, or what was said before', () => {
  const driver = new ShardDriver();
  const deadLetter = { exchange: 'parked', routingKey: undefined, atMostOnce: false };
  driver.run(ALICE, declare(QUEUE, { deadLetter, deliveryLimit: 1 }));
  driver.run(ALICE, enqueue('a'), enqueue('b'), enqueue('c'), consume(1, { prefetch: 1 }));
  driver.run(ALICE, fail(Settlement.discard, 1, 'timeout after 30 s'));
  driver.run(ALICE, fail(Settlement.failed, 2, 'timeout after 31 s'));
  driver.run(ALICE, fail(Settlement.failed, 3, ''));
  driver.run(ALICE, out => writeSettle(out, Settlement.discard, consumerId(1), [4, 4]));
  const expected = [
    { worker: 'w1', reason: 'timeout after 30 s' },
    { worker: 'w1', reason: 'timeout after 31 s' },
    undefined,
  ];
  expect(deadLetters(driver)).toEqual(expected);
  driver.restore();
  expect(deadLetters(driver)).toEqual(expected);
});

it('knows a bounded number of reasons, and has room for others when messages have left', () => {
  const driver = new ShardDriver();
  const count = FAILURE_TEXTS_MAX + 1;
  driver.run(ALICE, declare(), ...Array.from({ length: count }, () => enqueue('x')), consume(1, { prefetch: count }));
  // Names without digits, which all differ.
  const nameOf = (number: number): string => [...String(number)].map(digit => 'abcdefghij'[Number(digit)]).join('');
  for (let number = 1; number <= count; number++) {
    driver.run(ALICE, fail(Settlement.postponed, number, `error ${nameOf(number)}`));
  }
  const reasons = () => new Set(failures(driver).map(({ reason }) => reason));
  expect(failures(driver)).toHaveLength(count);
  expect(reasons().size).toBe(count);
  expect(reasons()).toContain('');
  driver.restore();
  expect(reasons().size).toBe(count);
  driver.run(ALICE, out => writeCommand(out, { kind: 'purge', queue: QUEUE }));
  const [delivery] = driver.deliveries(driver.run(ALICE, enqueue('y')));
  driver.run(ALICE, fail(Settlement.postponed, delivery!.number, 'something new'));
  expect(reasons()).toEqual(new Set(['something new']));
  checkInvariants(driver.machine);
});

it('does not remember lost consumers before the cluster has the version for it', () => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(VERSIONS.followingVhosts));
  driver.run(ALICE, declare(), enqueue('a'), consume(1));
  driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(1) }));
  expect(failures(driver)).toEqual([]);
});
