import { expect, it } from 'vitest';
import { digestOf } from '../../../../../src/lib/digest.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { CONTINUED } from '../../../../../src/message/job-stage.ts';
import { type MessageFields, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { type Command, writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { ID_WINDOW_IDS_MAX, IDS_PER_PAGE, STEP_SHARES } from '../../../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../../../src/queue/commands/queue-config.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  newMachine,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const HOUR = { ms: 3_600_000, idsMax: ID_WINDOW_IDS_MAX };
const JOBS = { track: HOUR, deduplication: { header: 'id', window: HOUR } };
const UNIQUE = { origin: { isUnique: true } };
const RETRY = { stage: { ...CONTINUED, retry: 1 } };

const command =
  (given: Command): Write =>
  out =>
    writeCommand(out, given);
const PURGE = command({ kind: 'purge', queue: QUEUE });
const PURGE_EARLIER = command({ kind: 'purge-earlier', queue: QUEUE, through: 1_000, countMax: 100 });

const send =
  (id: string, tracked = id, fields: Partial<MessageFields> = {}): Write =>
  out => {
    const ids = [
      { header: 'id', digest: digestOf(id) },
      { header: TRACKED_ID, digest: digestOf(tracked) },
    ];
    writeEnqueue(out, [QUEUE], { ...message(id), ids, ...fields });
  };

/** A queue whose machine is restored from a checkpoint after each step. */
function queueOf(version: number = VERSIONS.v2_0_0, config: Partial<QueueConfig> = JOBS) {
  const driver = new ShardDriver();
  driver.machine = newMachine(undefined, version);
  const run = (...writes: Write[]) => {
    const found = outcomes(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    driver.restore();
    return found;
  };
  const published = (): number => driver.machine.queueTraffic(QUEUE)!.published;
  const stores = (write: Write): boolean => {
    const before = published();
    run(write);
    return published() > before;
  };
  run(declare(QUEUE, config));
  return { driver, run, stores, published };
}

/** The job `done` has ended, `runs` is with a consumer, and `waits` is ready. Their message ids have this prefix. */
function withThreeJobs(prefix: string, version?: number, config?: Partial<QueueConfig>) {
  const queue = queueOf(version, config);
  queue.run(...['done', 'runs', 'waits'].map(id => send(id, prefix + id)), consume(1, { prefetch: 1 }));
  queue.run(settle(Settlement.settle, 1, 1, 1));
  const freeIds = (fields = {}) => ['done', 'runs', 'waits'].filter(id => queue.stores(send(id, prefix + id, fields)));
  return { ...queue, freeIds };
}

it.each([
  ['', UNIQUE],
  ['', {}],
  ['message ', {}],
])('keeps an id after its window while its job waits or runs, with the message id "%sID" and %o', (prefix, fields) => {
  const [earlier, present] = [VERSIONS.v1_1_0, VERSIONS.v2_0_0].map(version => {
    const { driver, freeIds } = withThreeJobs(prefix, version);
    driver.waitedMs += 2 * HOUR.ms;
    return freeIds(fields);
  });
  expect([earlier, present]).toEqual([['done', 'runs', 'waits'], ['done']]);
});

it('frees the id of a job that has outlasted its window when it ends, or is cancelled', () => {
  const { driver, run, freeIds } = withThreeJobs('');
  driver.waitedMs += 2 * HOUR.ms;
  run(settle(Settlement.settle, 1, 2, 2));
  run(command({ kind: 'cancel-job', queue: QUEUE, id: digestOf('waits'), number: 1, isRevoked: false, freesId: true }));
  expect(freeIds(UNIQUE)).toEqual(['done', 'runs', 'waits']);
});

it('keeps the id of a job that is in the queue as a published retry, until a purge takes it', () => {
  const { driver, run, stores } = queueOf();
  run(send('pay'), consume(1, { prefetch: 1 }), send('blocker'));
  driver.waitedMs += 2 * HOUR.ms;
  run(send('pay/1', 'pay', RETRY), settle(Settlement.settle, 1, 1, 1));
  expect(stores(send('pay', 'pay', UNIQUE))).toBe(false);
  run(PURGE);
  expect(stores(send('pay', 'pay', UNIQUE))).toBe(true);
});

it.each([
  ['', PURGE],
  ['message ', PURGE],
  ['', PURGE_EARLIER],
])('frees only the ids of the jobs that a purge takes (%#)', (prefix, purge) => {
  const { run, freeIds } = withThreeJobs(prefix);
  run(purge);
  expect([freeIds(), freeIds()]).toEqual([['waits'], []]);
});

it.each([
  ['in version 77', VERSIONS.v1_1_0, JOBS, PURGE],
  ['in other queues', VERSIONS.v2_0_0, { deduplication: JOBS.deduplication }, PURGE],
  ['in other queues, after a dry run', VERSIONS.v2_0_0, { deduplication: JOBS.deduplication }, PURGE_EARLIER],
])('frees all ids with a purge %s', (_, version, config, purge) => {
  const { run, freeIds } = withThreeJobs('', version, config);
  run(purge);
  expect(freeIds()).toEqual(['done', 'runs', 'waits']);
});

it('frees the id of a purged job that release 1.1.0 has stored', () => {
  const { driver, run, freeIds } = withThreeJobs('', VERSIONS.v1_1_0);
  driver.lead(command({ kind: 'set-version', version: VERSIONS.v2_0_0 }));
  run(PURGE);
  expect(freeIds()).toEqual(['waits']);
});

it('frees the ids of a large purge at once, and not again when it drops their jobs', () => {
  const { driver, published } = queueOf();
  const count = 3 * STEP_SHARES.drops;
  for (let from = 0; from < count; from += 1_000)
    driver.run(ALICE, ...Array.from({ length: 1_000 }, (_, i) => send(`job ${from + i}`)));
  driver.run(ALICE, PURGE, send('job 20000'));
  for (let i = 0; i < 3; i++) driver.run(ALICE);
  driver.restore();
  driver.run(ALICE, consume(1), settle(Settlement.settle, 1, 1, 1), send('job 20000'), send('job 20001'));
  expect(published()).toBe(count + 2);
  checkInvariants(driver.machine);
});

it('refuses only new ids while a replica has no room for them', () => {
  const { driver, run, stores } = withThreeJobs('');
  driver.lead(command({ kind: 'refuse-ids', queue: QUEUE, forMs: 5_000 }));
  driver.restore();
  const withoutId = { ids: [{ header: TRACKED_ID, digest: digestOf('generated') }] };
  expect(run(send('new'), send('done', 'done', UNIQUE)).map(({ kind }) => kind)).toEqual(['ids-full', 'duplicate']);
  const passing = [send('', '', withoutId), send('runs/1', 'runs', RETRY), send('moved', 'moved', { isMoved: true })];
  expect(passing.map(stores)).toEqual([true, true, true]);
  driver.waitedMs += 5_001;
  expect(stores(send('new'))).toBe(true);
});

it('frees the memory of old ids while it refuses new ones', () => {
  const { driver } = queueOf();
  const bytes = () => [...driver.machine.queueMemories()][0]!.ids;
  driver.run(ALICE, ...Array.from({ length: IDS_PER_PAGE }, (_, i) => send(`job ${i}`)));
  driver.waitedMs += HOUR.ms / 2;
  driver.run(ALICE, send('last'));
  const before = bytes();
  driver.waitedMs += HOUR.ms / 2;
  driver.lead(command({ kind: 'refuse-ids', queue: QUEUE, forMs: 5_000 }));
  expect(bytes()).toBeLessThan(before / 2);
});
