import { expect, it } from 'vitest';
import {
  RecordCapacity,
  type RecordCapacityDependencies,
} from '../../../../src/cluster/node-session/record-capacity.ts';
import { Bundler } from '../../../../src/cluster/shard/bundler.ts';
import { groupId, queueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import { type Command, writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../src/queue/commands/command-writers.ts';
import { BUNDLE_SIZES } from '../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../src/queue/state/shard-state.ts';
import { FinishedJobs, idOf, RECORDS, WEEK_MS } from '../../../harness/queue/finished-jobs.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import {
  ALICE,
  declare,
  encodeCommands,
  enqueue,
  message,
  outcomes,
  ShardDriver,
} from '../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../harness/queue/shard-views.ts';

const ALL = ['state', 'history', 'result'];

/** A node that has loaded its shards. No leader bundles, and each request reaches it twice, as those of two replicas do. */
function nodeWith(drivers: readonly ShardDriver[], more: Partial<RecordCapacityDependencies> = {}) {
  const node = { nowMs: 0, snapshots: 0, recordBudget: Number.POSITIVE_INFINITY };
  const room = new RecordCapacity({
    ...BUNDLE_SIZES,
    shards: () => drivers.map(({ machine }, i) => ({ home: { kind: 'shard', group: groupId(i + 1) }, machine })),
    ask: ({ command }) => {
      for (const _ of [1, 2]) drivers[0]!.lead(out => writeCommand(out, command));
    },
    hurry: () => {},
    loaded: () => String(node.snapshots),
    memory: node,
    monotonicMs: () => node.nowMs,
    logger: { warn: () => {} },
    ...more,
  });
  const run = (ms: number, tickMs = 500): void => {
    for (const endMs = node.nowMs + ms; node.nowMs < endMs; node.nowMs += tickMs) room.tick();
  };
  run(10_000);
  return { node, room, run };
}

function cutTo(driver: ShardDriver, share: number): void {
  const { node, room, run } = nodeWith([driver]);
  const idBytes = [...room.queues()].reduce((sum, { ids }) => sum + ids, 0);
  node.recordBudget = idBytes + (room.measure() - idBytes) * share;
  run(100_000);
  expect(room.measure()).toBeLessThanOrEqual(node.recordBudget);
  driver.restore();
}

it('keeps what it finds at its start or in a snapshot, and replaces old records only for new ones', () => {
  const driver = new ShardDriver();
  const { track } = RECORDS;
  const first = new FinishedJobs(driver, queueId(1), 2_000, { track });
  const { node, room, run } = nodeWith([driver], { memory: { recordBudget: 1_000, isTight: true } });
  new FinishedJobs(driver, queueId(2), 500, { track });
  node.snapshots++;
  run(20_000);
  const found = room.measure();
  expect([first.recordsOf(1), room.bytesMax]).toEqual([['state', 'result'], found]);
  new FinishedJobs(driver, queueId(3), 100, { track });
  run(20_000);
  expect([first.recordsOf(1), room.bytesMax, room.measure() <= found]).toEqual([[], found, true]);
});

it('takes from the virtual host with most records, even if another one has the largest queue', () => {
  const driver = new ShardDriver();
  const bank = new FinishedJobs(driver, queueId(1), 1_000, { ...RECORDS, vhost: 'bank' });
  for (let id = 2; id < 8; id++) new FinishedJobs(driver, queueId(id), 500, { ...RECORDS, vhost: 'shop' });
  cutTo(driver, 0.8);
  expect(bank.recordsOf(1)).toEqual(ALL);
});

it('drops the oldest records of the largest queue together, and never messages or ids', () => {
  const driver = new ShardDriver();
  const deduplication = { header: 'id', window: RECORDS.track };
  const small = new FinishedJobs(driver, queueId(1), 1_000);
  const large = new FinishedJobs(driver, queueId(2), 20_000, { ...RECORDS, deduplication });
  const others = [queueId(3), queueId(4)];
  driver.run(ALICE, declare(others[0], RECORDS), declare(others[1], { stream: { maxAgeMs: WEEK_MS } }));
  driver.run(ALICE, enqueue('waits', ...others));
  const before = driver.machine.queueCounts(queueId(2))!;
  cutTo(driver, 0.8);
  expect([small.recordsOf(1), large.recordsOf(1), large.recordsOf(15_000)]).toEqual([ALL, [], ALL]);
  const parted = Array.from({ length: 20_000 }, (_, i) => large.recordsOf(i + 1)).filter(has => has.length % 3 > 0);
  expect(parted.length).toBeLessThanOrEqual(100);
  expect(parted.filter(has => !has.includes('result'))).toEqual([]);
  expect(driver.machine.queueCounts(queueId(2))!.statesSinceMs).toBeGreaterThan(before.statesSinceMs! + 40_000);
  const cut = [...driver.machine.keptPasts(0)].flatMap(({ kept }) => kept.filter(({ cutToMs }) => cutToMs));
  expect(cut.map(({ kind }) => kind)).toEqual(['histories', 'states', 'results']);
  expect([...driver.machine.histories()].filter(({ isCut }) => isCut)).toEqual([]);
  cutTo(driver, 0.5);
  expect([large.recordsOf(1), large.recordsOf(20_000)]).toEqual([[], ALL]);
  cutTo(driver, 0);
  expect(others.map(id => driver.machine.queueCounts(id)!.ready)).toEqual([1, 1]);
  expect(driver.machine.queueCounts(queueId(2))!.idsSinceMs).toBe(before.idsSinceMs);
  checkInvariants(driver.machine);
});

it('drops records to make room for ids, and then stops the queue with most ids, but no other', () => {
  const driver = new ShardDriver();
  const config = { track: RECORDS.track, deduplication: { header: 'id', window: RECORDS.track } };
  const large = new FinishedJobs(driver, queueId(1), 20_000, config);
  new FinishedJobs(driver, queueId(2), 100, config);
  const { node, room, run } = nodeWith([driver]);
  let next = 100_000;
  const publishes = () =>
    [1, 2].map(queue => {
      const ids = [{ header: 'id', digest: idOf(next++) }];
      const effects = driver.run(ALICE, out => writeEnqueue(out, [queueId(queue)], { ...message('job'), ids }));
      return outcomes(effects)[0]?.kind ?? 'stored';
    });
  const { ids } = large.memory;
  node.recordBudget = 1.2 * ids;
  run(100_000);
  expect([large.recordsOf(1), room.measure() <= node.recordBudget]).toEqual([[], true]);
  expect(publishes()).toEqual(['stored', 'stored']);
  for (const share of [1.1, 0.9]) {
    node.recordBudget = share * ids;
    run(20_000);
    expect([publishes(), large.memory.ids]).toEqual([['ids-full', 'stored'], ids]);
  }
  node.recordBudget = 2 * ids;
  driver.waitedMs += 6_000;
  run(6_000);
  expect(publishes()).toEqual(['stored', 'stored']);
});

it('bundles a history instead of dropping it, and drops its bundles after the states', async () => {
  const driver = new ShardDriver();
  const { machine } = driver;
  const jobs = new FinishedJobs(driver, queueId(1), 30_000);
  const proposed: Uint8Array[] = [];
  const propose = (command: Command) => proposed.push(encodeCommands([out => writeCommand(out, command)])) > 0;
  const find = (entry: number, at: number, length: number) => driver.log.get(entry)!.subarray(at, at + length);
  const deps = { machine, propose, isDiskShort: () => false, shouldWait: () => true, monotonicMs: () => 0 };
  const bundler = new Bundler(BUNDLE_SIZES, { ...deps, bodies: { find, load: () => expect.fail() } });
  const { node, room, run } = nodeWith([driver], {
    ask: ({ command }) => propose(command),
    hurry: () => bundler.hurry(),
  });
  const free = async (bytes: number): Promise<void> => {
    node.recordBudget = room.measure() - bytes;
    for (let tick = 0; tick < 300; tick++) {
      run(50, 50);
      bundler.reconcile();
      await new Promise(setImmediate);
      for (const command of proposed.splice(0)) bundler.applied(driver.lead(out => out.bytes(command)));
    }
    expect(room.measure()).toBeLessThanOrEqual(node.recordBudget);
    checkInvariants(machine);
  };
  const cutKinds = () => [...machine.keptPasts(0)][0]!.kept.flatMap(({ kind, cutToMs }) => (cutToMs ? kind : []));
  await free(jobs.memory.histories);
  expect([jobs.recordsOf(1), cutKinds()]).toEqual([['history'], ['states', 'results']]);
  await free(room.measure());
  expect([jobs.recordsOf(30_000), cutKinds()]).toEqual([[], ['histories', 'states', 'results']]);
});

it('no longer claims to know the time of results that it has dropped', () => {
  const driver = new ShardDriver();
  const queue = queueId(1);
  const jobs = new FinishedJobs(driver, queue, 200);
  const throughMs = driver.machine.timeMs;
  driver.lead(out => writeCommand(out, { kind: 'drop-records', queue, areResults: true, throughMs }));
  driver.restore();
  expect(jobs.recordsOf(1)).toEqual(['state', 'history']);
  const sinceMs = (job: number) => statusOfId(driver.machine, queue, idOf(job))!.knownSinceMs;
  expect([sinceMs(1) > throughMs, sinceMs(999) < throughMs]).toEqual([true, true]);
});

it('cuts all queues that must give in the same round', () => {
  const driver = new ShardDriver();
  for (const count of [4_000, 2_000, 10]) new FinishedJobs(driver, queueId(count), count);
  const asked = new Set<number>();
  const { node, room } = nodeWith([driver], { ask: ({ command }) => void asked.add(command.queue) });
  node.recordBudget = room.measure() * 0.3;
  room.tick();
  expect([...asked]).toEqual([4_000, 2_000]);
});

it('turns to other shards while the one with most has no leader', () => {
  const drivers = [1_000, 100].map(count => {
    const driver = new ShardDriver();
    new FinishedJobs(driver, queueId(count), count);
    return driver;
  });
  const asked: number[] = [];
  const { node, room, run } = nodeWith(drivers, { ask: ({ command }) => void asked.push(command.queue) });
  node.recordBudget = room.measure() * 0.8;
  run(9_000);
  expect(asked).not.toContain(100);
  run(3_000);
  expect(asked).toContain(100);
});

it('drops nothing in a shard that can still go back to a release without that command', () => {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(VERSIONS.v73));
  const jobs = new FinishedJobs(driver, queueId(1), 200);
  const { node, run } = nodeWith([driver]);
  node.recordBudget = 0;
  run(20_000);
  expect(jobs.recordsOf(1)).toEqual(ALL);
});
