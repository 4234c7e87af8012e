import { describe, expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { SHARED_WEBHOOK_TAG, SHOVEL_TAG, WEBHOOK_TAG } from '../../../../../src/message/shovel-tags.ts';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeSettle } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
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

const BEFORE = VERSIONS.v71 - 1;
const lose: Write = out => writeCommand(out, { kind: 'close', consumer: consumerId(1) });

/** Returns deliveries for a minute. Without a reason, there was no call. */
const giveBack =
  (how: Settlement, first: number, last: number, reason?: string): Write =>
  out =>
    writeSettle(out, how, consumerId(1), [first, last], {
      pauseMs: 60_000,
      attempt: reason === undefined ? undefined : { worker: 'w', reason },
    });

function driverOf(version: number = VERSIONS.v71): ShardDriver {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(version));
  return driver;
}

describe('a message at its delivery limit, whose consumer is lost', () => {
  const left = (tag: string, version?: number): string[] => {
    const driver = driverOf(version);
    driver.run(ALICE, declare(QUEUE, { deliveryLimit: 0 }), enqueue('a'), consume(1, { tag }));
    driver.restore();
    return driver.bodies(driver.run(ALICE, lose, consume(2)));
  };

  it.each([SHOVEL_TAG, WEBHOOK_TAG, SHARED_WEBHOOK_TAG])('stays in its queue if the consumer is %s', tag => {
    expect(left(tag)).toEqual(['a']);
    expect(left(tag, BEFORE)).toEqual([]);
  });

  it('is given up if the consumer is a worker', () => {
    expect(left('worker')).toEqual([]);
  });
});

it.each([
  [SHARED_WEBHOOK_TAG, ['other']],
  [WEBHOOK_TAG, []],
])('after many failures of %s, a queue with a circuit breaker delivers %j', (tag, bodies) => {
  const driver = driverOf();
  const four = ['a', 'b', 'c', 'd'].map(body => enqueue(body));
  driver.run(ALICE, declare(QUEUE, { circuitBreaker: 2 }), ...four, consume(1, { tag }));
  driver.run(ALICE, giveBack(Settlement.postponed, 1, 2, 'down'), giveBack(Settlement.released, 3, 4));
  driver.run(ALICE, giveBack(Settlement.released, 5, 9));
  const delivered = driver.bodies(driver.run(ALICE, enqueue('other'), enqueue('more')));
  expect(delivered.includes('other') && delivered.includes('more') ? ['other'] : []).toEqual(bodies);
});

it.each([
  [undefined, ['b']],
  ['429 Too Many Requests', []],
])('a message that returns with the reason %s leaves room in the rate for %j', (reason, bodies) => {
  const driver = driverOf();
  const config = { rate: { perSecond: 1, burst: 1 } };
  const three = ['a', 'b', 'c'].map(body => enqueue(body));
  driver.run(ALICE, declare(QUEUE, config), ...three, consume(1, { tag: SHARED_WEBHOOK_TAG }));
  expect(driver.bodies(driver.run(ALICE, giveBack(Settlement.released, 1, 1, reason)))).toEqual(bodies);
  checkInvariants(driver.machine);
});

it.each([
  [SHARED_WEBHOOK_TAG, undefined, VERSIONS.v72, 1],
  [WEBHOOK_TAG, undefined, VERSIONS.v72, 1],
  [SHARED_WEBHOOK_TAG, '429 Too Many Requests', VERSIONS.v72, 0],
  ['worker', undefined, VERSIONS.v72, 0],
  [SHARED_WEBHOOK_TAG, undefined, VERSIONS.v71, 0],
])(
  '%s returns a message with the reason %s in version %i, and with it %i permits',
  (tag, reason, version, returned) => {
    const driver = driverOf(version);
    driver.run(ALICE, declare(QUEUE, { sharedLimit: 'bank' }), enqueue('a'), consume(1, { tag }));
    driver.run(ALICE, out => writeCommand(out, { kind: 'give-permits', term: 1, to: QUEUE, count: 1 }));
    driver.run(ALICE, giveBack(Settlement.released, 1, 1, reason));
    driver.restore();
    expect(driver.machine.browser.limitUse(QUEUE)).toMatchObject({ used: 1, returned, left: 0, running: 0 });
  },
);

it('a webhook learns the position of a message, which is the same for each delivery', () => {
  const driver = driverOf();
  const offsets = (...writes: readonly Write[]): number[] => {
    const { deliveries } = driver.run(ALICE, ...writes);
    return deliveries.numbers.map((_, i) => deliveries.offsetAt(i));
  };
  const first = offsets(declare(), enqueue('same'), enqueue('same'), consume(1, { tag: WEBHOOK_TAG }));
  expect(new Set(first).size).toBe(2);
  driver.restore();
  expect(offsets(lose, consume(2, { tag: WEBHOOK_TAG }))).toEqual(first);
});

it.each([
  [VERSIONS.v71, '404 Not Found: order #'],
  [BEFORE, '# Not Found: order #'],
])('with version %i, a message that is kept has the reason %s', (version, reason) => {
  const driver = driverOf(version);
  driver.run(ALICE, declare(), enqueue('a'), consume(1, { tag: WEBHOOK_TAG }));
  driver.run(ALICE, giveBack(Settlement.released, 1, 1, '404 Not Found: order 17'));
  const { messages } = driver.machine.browser.messages(QUEUE, undefined, { countMax: 1, bytesMax: 1_000 });
  expect(messages[0]!.failure?.reason).toBe(reason);
});
