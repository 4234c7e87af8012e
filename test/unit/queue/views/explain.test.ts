import { expect, it } from 'vitest';
import { consumerId } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import { adopt, divide, stateOf } from '../../../harness/queue/moves-driver.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  get,
  message,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../harness/queue/shard-driver.ts';

function explained(driver: ShardDriver) {
  checkInvariants(driver.machine);
  const { waiting, consumers } = driver.machine.browser.explain(QUEUE, 10)!;
  return {
    waiting: Object.fromEntries(waiting.map(({ reason, messages }) => [reason, messages])),
    consumers: consumers.map(({ reason }) => reason),
  };
}

function driverWith(config: Partial<QueueConfig>, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

const lose =
  (consumer: number): Write =>
  out =>
    writeCommand(out, { kind: 'close', consumer: consumerId(consumer) });
const worker = (consumer: number, release: string): Write =>
  consume(consumer, { prefetch: 2, worker: `shop@${release}` });

it('names a consumer without credit, and no more consumers than it is asked for', () => {
  const driver = driverWith({}, enqueue('a'), consume(1, { deliverThrough: 0 }), consume(2, { deliverThrough: 0 }));
  expect(explained(driver)).toEqual({ waiting: { consumers: 1 }, consumers: ['credit', 'credit'] });
  expect(driver.machine.browser.explain(QUEUE, 1)!.consumers).toHaveLength(1);
});

it('says that a suspect waits for a consumer without another one', () => {
  const needs = { release: '1.43', queue: 0 };
  const poison: Write = out => writeEnqueue(out, [QUEUE], { ...message('poison'), needs });
  const driver = driverWith({ deliveryLimit: 20 }, poison, poison);
  for (const number of [1, 2]) {
    driver.run(ALICE, worker(number, '1.43'));
    driver.run(ALICE, lose(number));
  }
  driver.run(ALICE, worker(3, '1.43'));
  expect(explained(driver)).toEqual({ waiting: { consumers: 1 }, consumers: ['busy'] });
});

it('says that a queue waits for its consumers after a move', () => {
  const from = driverWith({ singleActive: true }, consume(1, { prefetch: 1 }), enqueue('a'), enqueue('b'));
  divide(from, ALICE);
  const to = new ShardDriver();
  to.run(ALICE, adopt(stateOf(from)), enqueue('c'));
  expect(explained(to)).toMatchObject({ waiting: { moving: 1 } });
});

it.each([
  ['rate', { rate: { perSecond: 0.1, burst: 1 } }, 1],
  ['shared-limit', { sharedLimit: 'bank' }, 2],
])('names the %s for which a worker that polls waits', (reason, config, messages) => {
  const driver = driverWith(config, enqueue('a'), enqueue('b'));
  expect(explained(driver).waiting).toEqual({ 'no-consumer': 2 });
  driver.run(ALICE, get(1));
  expect(explained(driver).waiting).toEqual({ [reason]: messages });
});
