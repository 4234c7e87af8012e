import { expect, it } from 'vitest';
import { RecordRoom } from '../../../../src/cluster/node-session/record-room.ts';
import { Bundler } from '../../../../src/cluster/shard/bundler.ts';
import { groupId, queueId } from '../../../../src/lib/ids.ts';
import { type Command, writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { BUNDLE_SIZES } from '../../../../src/queue/commands/limits.ts';
import { FinishedJobs, idOf, RECORDS, WEEK_MS } from '../../../harness/queue/finished-jobs.ts';
import { checkInvariants } from '../../../harness/queue/invariants.ts';
import { ALICE, declare, encodeCommands, enqueue, ShardDriver } from '../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../harness/queue/shard-views.ts';

/** No leader bundles, as during a disk alarm. */
const NO_BUNDLES = { hurry: () => {}, ...BUNDLE_SIZES };
const ALL = ['state', 'history', 'result'];

/** Each request reaches the leader twice, as those of two replicas do. */
function cutTo(driver: ShardDriver, share: number): void {
  let nowMs = 0;
  const room = new RecordRoom({
    shards: () => [{ home: { kind: 'shard', group: groupId(1) }, machine: driver.machine }],
    ask: ({ command }) => {
      for (const _ of [1, 2]) driver.lead(out => writeCommand(out, command));
    },
    monotonicMs: () => nowMs,
    ...NO_BUNDLES,
    logger: { warn: () => {} },
  });
  const keptBytes = room.measure().recordBytes * share;
  for (let tick = 0; tick < 100; tick++, nowMs += 500) room.tick(keptBytes);
  expect(room.measure().recordBytes).toBeLessThanOrEqual(keptBytes);
  driver.restore();
}

it('drops the oldest states and history of the largest queue first, results last, and never messages or ids', () => {
  const driver = new ShardDriver();
  const deduplication = { header: 'id', window: RECORDS.track };
  const small = new FinishedJobs(driver, queueId(1), 1_000);
  const large = new FinishedJobs(driver, queueId(2), 20_000, { ...RECORDS, deduplication });
  const others = [queueId(3), queueId(4)];
  driver.run(ALICE, declare(others[0], RECORDS), declare(others[1], { stream: { maxAgeMs: WEEK_MS } }));
  driver.run(ALICE, enqueue('waits', ...others));
  const before = driver.machine.queueCounts(queueId(2))!;
  cutTo(driver, 0.8);
  expect([small.recordsOf(1), large.recordsOf(1), large.recordsOf(15_000)]).toEqual([ALL, ['result'], ALL]);
  expect(driver.machine.queueCounts(queueId(2))!.statesSinceMs).toBeGreaterThan(before.statesSinceMs! + 40_000);
  const cut = [...driver.machine.keptPasts(0)].flatMap(({ kept }) => kept.filter(({ cutToMs }) => cutToMs));
  expect(cut.map(({ kind }) => kind)).toEqual(['histories', 'states']);
  expect([...driver.machine.histories()].filter(({ isCut }) => isCut)).toEqual([]);
  cutTo(driver, 0.5);
  expect([large.recordsOf(1), large.recordsOf(20_000)]).toEqual([[], ALL]);
  cutTo(driver, 0);
  expect(others.map(id => driver.machine.queueCounts(id)!.ready)).toEqual([1, 1]);
  expect(driver.machine.queueCounts(queueId(2))!.idsSinceMs).toBe(before.idsSinceMs);
  checkInvariants(driver.machine);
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
  const room = new RecordRoom({
    ...deps,
    ...BUNDLE_SIZES,
    shards: () => [{ home: { kind: 'shard', group: groupId(1) }, machine }],
    ask: ({ command }) => propose(command),
    hurry: () => bundler.hurry(),
    monotonicMs: () => nowMs,
    logger: { warn: () => {} },
  });
  let nowMs = 0;
  const free = async (bytes: number): Promise<void> => {
    const keptBytes = room.measure().recordBytes - bytes;
    for (let tick = 0; tick < 200; tick++, nowMs += 50) {
      room.tick(keptBytes);
      bundler.reconcile();
      await new Promise(setImmediate);
      for (const command of proposed.splice(0)) bundler.applied(driver.lead(out => out.bytes(command)));
    }
    expect(room.measure().recordBytes).toBeLessThanOrEqual(keptBytes);
    checkInvariants(machine);
  };
  const cutKinds = () => [...machine.keptPasts(0)][0]!.kept.flatMap(({ kind, cutToMs }) => (cutToMs ? kind : []));
  await free(jobs.memory.histories);
  expect([jobs.recordsOf(1), cutKinds()]).toEqual([['history', 'result'], ['states']]);
  await free(room.measure().recordBytes);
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
  const room = new RecordRoom({
    shards: () => [{ home: { kind: 'shard', group: groupId(1) }, machine: driver.machine }],
    ask: ({ command }) => void asked.add(command.queue),
    monotonicMs: () => 0,
    ...NO_BUNDLES,
    logger: { warn: () => {} },
  });
  room.tick(room.measure().recordBytes * 0.3);
  expect([...asked]).toEqual([4_000, 2_000]);
});

it('turns to other shards while the one with most has no leader', () => {
  const shards = [1_000, 100].map((count, group) => {
    const driver = new ShardDriver();
    new FinishedJobs(driver, queueId(count), count);
    return { home: { kind: 'shard', group: groupId(group + 1) }, machine: driver.machine } as const;
  });
  const asked: number[] = [];
  let nowMs = 0;
  const room = new RecordRoom({
    shards: () => shards,
    ask: ({ command }) => void asked.push(command.queue),
    monotonicMs: () => nowMs,
    ...NO_BUNDLES,
    logger: { warn: () => {} },
  });
  const keptBytes = room.measure().recordBytes * 0.8;
  for (; nowMs < 9_000; nowMs += 500) room.tick(keptBytes);
  expect(asked).not.toContain(100);
  for (; nowMs < 12_000; nowMs += 500) room.tick(keptBytes);
  expect(asked).toContain(100);
});
