import { expect, it } from 'vitest';
import { consumerId } from '../../../../../src/lib/ids.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { NEEDED_RELEASES_MAX } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { expectToReach } from '../../../../harness/expect-to-reach.ts';
import {
  ALICE,
  consume,
  declare,
  get,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const job =
  (body: string, release?: string, more = {}): Write =>
  out =>
    writeEnqueue(out, [QUEUE], { ...message(body), needs: release ? { release, queue: 0 } : undefined, ...more });
const worker = (consumer: number, release: string, prefetch = 1): Write =>
  consume(consumer, { prefetch, worker: `shop${release && `@${release}`}` });
const bodies = (driver: ShardDriver, ...writes: Write[]): string[] => driver.bodies(driver.run(ALICE, ...writes));
const done = (consumer: number, number: number): Write => settle(Settlement.settle, consumer, number, number);

function driverWith(config: Partial<QueueConfig>, ...writes: readonly Write[]): ShardDriver {
  const driver = new ShardDriver();
  driver.run(ALICE, declare(QUEUE, config), ...writes);
  return driver;
}

it('lets other jobs pass one that needs a later release, and delivers it when there is a worker with it', () => {
  const driver = driverWith({}, job('new', '1.43'), job('a'), job('b'));
  expect(bodies(driver, worker(1, '1.42'))).toEqual(['a']);
  expect(bodies(driver, done(1, 1))).toEqual(['b']);
  expect(bodies(driver, done(1, 2))).toEqual([]);
  driver.restore();
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1, behind: 0, withoutRelease: 1 });
  expect([...driver.machine.browser.queuesWithoutRelease()]).toEqual([{ queue: QUEUE, messages: 1, release: '1.43' }]);
  expect(bodies(driver, worker(2, '1.43.1'))).toEqual(['new']);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ withoutRelease: 0 });
  // It waits again for such a worker if it comes back.
  expect(bodies(driver, out => writeCommand(out, { kind: 'close', consumer: consumerId(2) }))).toEqual([]);
  expect(bodies(driver, worker(3, ''), worker(4, '2.0'))).toEqual(['new']);
});

it('delivers the older job first to a worker that can take both, or the more urgent one', () => {
  const driver = driverWith({}, job('1', '1.43'), job('2'), job('3', '1.42'), job('4'));
  expect(bodies(driver, worker(1, '1.43', 4))).toEqual(['1', '2', '3', '4']);
  const urgent = driverWith(
    { maxPriority: 5 },
    job('1', '1.43'),
    job('2', '', { priority: 3 }),
    job('3', '1', { priority: 5 }),
  );
  expect(bodies(urgent, worker(1, '1.43', 4))).toEqual(['3', '2', '1']);
});

it('holds up only the group of a job without a worker', () => {
  const messageGroups = (number: number) => ({ messageGroups: [{ header: 'account', number }] });
  const driver = driverWith(
    { groupHeader: 'account' },
    job('a1', '1.43', messageGroups(1)),
    job('a2', '', messageGroups(1)),
    job('b1', '', messageGroups(2)),
  );
  expect(bodies(driver, worker(1, '1.42', 5))).toEqual(['b1']);
  expect(bodies(driver, worker(2, '1.43', 5))).toEqual(['a1']);
  expect(bodies(driver, done(2, 1))).toEqual(['a2']);
});

it('expires a job that waits for a release', () => {
  const driver = driverWith(
    {},
    worker(1, '1.42'),
    job('now', '1.43', { ttlMs: 0 }),
    job('soon', '1.43', { ttlMs: 50 }),
  );
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 1 });
  driver.waitedMs += 60;
  driver.lead(writeContinue);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: 0 });
  driver.run(ALICE, worker(2, '1.43'));
  expect(bodies(driver, job('at once', '1.43', { ttlMs: 0 }))).toEqual(['at once']);
});

it('delivers a suspect only to a worker with its release', () => {
  const driver = driverWith({ deliveryLimit: 20 }, job('poison', '1.43'), job('a'));
  for (const consumer of [1, 2]) {
    driver.run(ALICE, worker(consumer, '1.43', 2));
    driver.run(ALICE, out => writeCommand(out, { kind: 'close', consumer: consumerId(consumer) }));
  }
  expect(bodies(driver, worker(3, '1.42', 2))).toEqual(['a']);
  expect(bodies(driver, settle(Settlement.settle, 3, 1, 1))).toEqual([]);
  expect(bodies(driver, worker(4, '1.43', 2))).toEqual(['poison']);
});

it('gives a getter the jobs of its release, and one without a name all', () => {
  const driver = driverWith({}, job('new', '1.43'), job('a'));
  const taken = (consumer: number, name?: string): string => {
    const [got] = outcomes(driver.run(ALICE, get(consumer, QUEUE, false, undefined, undefined, name)));
    return got?.kind === 'message' ? driver.bodyOf(got.body) : got!.kind;
  };
  expect([taken(1, '@1.42'), taken(1, '@1.42'), taken(2)]).toEqual(['a', 'empty', 'new']);
});

it('lets all workers have the jobs of a release that an operator forgets, but not later ones', () => {
  expectToReach('shard.release-forgotten');
  const driver = driverWith({}, job('1', '1.43'), job('2', '1.44'), worker(1, '1.42', 5));
  expect(driver.machine.browser.releasesOf(QUEUE)).toEqual([
    { release: '1.42', workers: 1, waiting: 0 },
    { release: '1.43', workers: 0, waiting: 1 },
    { release: '1.44', workers: 0, waiting: 1 },
  ]);
  expect(bodies(driver, out => writeCommand(out, { kind: 'forget-release', queue: QUEUE, release: '1.43' }))).toEqual([
    '1',
  ]);
  expect(bodies(driver, job('3', '1.43'))).toEqual([]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ withoutRelease: 2 });
});

it('refuses a job if too many releases are needed already', () => {
  const all = Array.from({ length: NEEDED_RELEASES_MAX }, (_, i) => job('x', `1.${i}`));
  const driver = driverWith({}, ...all);
  expect(outcomes(driver.run(ALICE, job('y', '2'), job('z', '1.7')))).toEqual([{ kind: 'refused' }]);
  expect(driver.machine.queueCounts(QUEUE)).toMatchObject({ ready: NEEDED_RELEASES_MAX + 1 });
});

it('names no release for forgotten jobs while there is no worker', () => {
  const driver = driverWith({}, job('1', '1.43'), job('2', '1.43'), job('3', '1.44'));
  driver.run(ALICE, out => writeCommand(out, { kind: 'forget-release', queue: QUEUE, release: '1.43' }));
  expect([...driver.machine.browser.queuesWithoutRelease()]).toEqual([{ queue: QUEUE, messages: 1, release: '1.44' }]);
});
