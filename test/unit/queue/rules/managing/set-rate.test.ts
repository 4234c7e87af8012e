import { expect, it } from 'vitest';
import { QueueSettings } from '../../../../../src/broker/gateway/queue-settings.ts';
import { Parameters } from '../../../../../src/broker/policies/parameters.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { declareQueueIn, emptyTopology } from '../../../../harness/broker/metadata.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import {
  ALICE,
  consume,
  declare,
  enqueue,
  QUEUE,
  ShardDriver,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const setRate =
  (perSecond: number): Write =>
  out =>
    writeCommand(out, { kind: 'set-rate', queue: QUEUE, perSecond });

it('replaces the rate of the settings until it is taken back, within the limit of operators', () => {
  expectToReach('shard.rate-set');
  const driver = new ShardDriver();
  const limit = () => driver.machine.queueCounts(QUEUE)!.rateLimit;
  driver.run(ALICE, declare(QUEUE, { rate: { perSecond: 0.01, burst: 1 } }), enqueue('a'), enqueue('b'), enqueue('c'));
  expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['a']);
  expect(driver.machine.queueCounts(QUEUE)!.rateHoldsUntilMs).toBeGreaterThan(90_000);
  // The next message does not wait for the time that the old rate had set.
  expect(driver.bodies(driver.run(ALICE, setRate(10)))).toEqual([]);
  driver.waitedMs = 100;
  expect(driver.bodies(driver.lead(writeContinue))).toEqual(['b']);
  driver.restore();
  expect(limit()).toBe(10);
  driver.run(ALICE, declare(QUEUE, { rate: { perSecond: 3, burst: 1 }, rateMax: 5, revision: 1 }));
  expect(limit()).toBe(5);
  driver.run(ALICE, setRate(0));
  expect(limit()).toBe(3);
});

it.each([
  ['a higher rate', { perSecond: 10, burst: 3 }],
  ['a smaller burst', { perSecond: 0.01, burst: 1 }],
])('waits one step at most when a policy sets %s after a burst', (_, rate) => {
  const driver = new ShardDriver();
  driver.run(
    ALICE,
    declare(QUEUE, { rate: { perSecond: 0.01, burst: 3 } }),
    ...[...'abcde'].map(body => enqueue(body)),
  );
  expect(driver.bodies(driver.run(ALICE, consume(1)))).toEqual(['a', 'b', 'c']);
  expect(driver.bodies(driver.run(ALICE, declare(QUEUE, { rate, revision: 1 })))).toEqual([]);
  driver.waitedMs = 1_000 / rate.perSecond;
  expect(driver.bodies(driver.lead(writeContinue))).toEqual(['d']);
});

it('learns the limit of operator policies when the cluster has the version for it', () => {
  const parameters = new Parameters({ beforeParameterChange: () => {}, beforePolicyChange: () => {} });
  const value = '{"pattern":"","priority":0,"apply-to":"queues","definition":{"rate-limit":50}}';
  parameters.apply({ kind: 'set-parameter', vhost: '/', component: 'operator_policy', name: 'slow', value });
  const queue = declareQueueIn(emptyTopology().topology, 'q');
  const settingsAt = (version: number) => new QueueSettings(parameters, () => version).of(queue);
  expect(settingsAt(VERSIONS.failureReasons)).toMatchObject({ rate: { perSecond: 50 }, rateMax: 50 });
  expect(settingsAt(VERSIONS.failureReasons - 1)).not.toHaveProperty('rateMax');
});
