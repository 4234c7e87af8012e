import { expect, it } from 'vitest';
import { derivedUuid, digestOf } from '../../../../../src/lib/digest.ts';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { type MessageFields, ResultMode, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { type Command, writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
import { CHUNK_REFERENCES } from '../../../../../src/queue/commands/limits.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import {
  ALICE,
  consume,
  declare,
  message,
  outcomes,
  QUEUE,
  ShardDriver,
  settle,
  type Write,
} from '../../../../harness/queue/shard-driver.ts';

const DAY = { ms: 86_400_000, idsMax: 100_000 };
const idOf = (job: number): string => derivedUuid(job);
const taken = (jobId: string) => ({ kind: 'other-job', jobId, isDuplicate: true });
const command =
  (given: Command): Write =>
  out =>
    writeCommand(out, given);
const UPGRADE = command({ kind: 'require-version', version: VERSIONS.v2_0_0 });
const REPEATED = { producerSequence: { publisher: [7, 7], number: 1, settledTo: 0 } } as const;

const withId =
  (id: string, more: Partial<MessageFields> = {}): Write =>
  out => {
    const ids = ['message-id', TRACKED_ID].map(header => ({ header, digest: digestOf(id) }));
    writeEnqueue(out, [QUEUE], { ...message(id), ids, origin: { isUnique: true }, ...more });
  };
const keyed = (job: number, more: Partial<MessageFields> = {}, key = 'k'): Write =>
  withId(idOf(job), { key: { digest: digestOf(key), jobId: idOf(job) }, isKeyed: true, ...more });
/** As a node of 1.1.0 sends it. */
const sharingId = (more: Partial<MessageFields> = {}): Write => withId('k', { isKeyed: true, ...more });

/** A job queue whose machine is restored from a checkpoint after each step. */
function jobQueue(version: number = VERSIONS.v2_0_0) {
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(version));
  const run = (...writes: Write[]) => {
    const [outcome] = outcomes(driver.run(ALICE, ...writes));
    checkInvariants(driver.machine);
    driver.restore();
    return outcome;
  };
  run(declare(QUEUE, { track: DAY, deduplication: { header: 'message-id', window: DAY } }));
  const statusOf = (id: string) => {
    const outcome = run(command({ kind: 'message-status', queue: QUEUE, id: digestOf(id), isCancelled: false }));
    return outcome?.kind === 'status' ? outcome.status : undefined;
  };
  return { driver, run, statusOf };
}

it('names the job that holds a key, however long it waits or runs', () => {
  const { driver, run } = jobQueue();
  expect(run(keyed(1))).toBeUndefined();
  driver.waitedMs += 3 * DAY.ms;
  expect(run(keyed(2))).toEqual(taken(idOf(1)));
  run(consume(1));
  expect(run(keyed(3))).toEqual(taken(idOf(1)));
  expect(run(settle(Settlement.settle, 1, 1, 1), keyed(4))).toBeUndefined();
});

it('finds the last job with a key for as long as its state, and keeps the states of the jobs apart', () => {
  const { driver, run, statusOf } = jobQueue();
  run(consume(1), keyed(1));
  run(settle(Settlement.discard, 1, 1, 1), keyed(2));
  expect(statusOf('k')).toMatchObject({ state: 'unknown', keyedJobId: idOf(2) });
  run(settle(Settlement.settle, 1, 2, 2));
  expect([statusOf('k')?.keyedJobId, statusOf(idOf(1))?.state, statusOf(idOf(2))?.state]).toEqual([
    idOf(2),
    'rejected',
    'done',
  ]);
  driver.waitedMs += 2 * DAY.ms;
  expect(statusOf('k')?.keyedJobId).toBeUndefined();
});

it('keeps keys apart from ids with the same text', () => {
  const { run } = jobQueue();
  expect([run(withId('k')), run(keyed(1))]).toEqual([undefined, undefined]);
  expect([run(keyed(2, {}, 'other')), run(withId('other'))]).toEqual([undefined, undefined]);
});

it('passes a key to a job that a shovel brings', () => {
  const { run } = jobQueue();
  run(keyed(1));
  expect(run(keyed(2, { isKeyed: false, origin: { isShovelled: true } }))).toBeUndefined();
  expect(run(keyed(3))).toEqual(taken(idOf(2)));
});

it('frees the keys of purged jobs at once, and keeps that of a running one', () => {
  const { run, statusOf } = jobQueue();
  const count = 3 * CHUNK_REFERENCES;
  run(consume(1, { prefetch: 1 }), ...Array.from({ length: count }, (_, i) => keyed(i, {}, `key-${i}`)));
  run(command({ kind: 'purge', queue: QUEUE }), keyed(count, {}, `key-${count - 1}`));
  expect(statusOf(`key-${count - 1}`)?.keyedJobId).toBe(idOf(count));
  expect(run(keyed(count + 1, {}, 'key-0'))).toEqual(taken(idOf(0)));
});

it('lets a job of 1.1.0 hold its key across the upgrade', () => {
  const { run, statusOf } = jobQueue(VERSIONS.v1_1_0);
  run(sharingId());
  run(UPGRADE);
  expect(run(keyed(1))).toEqual(taken(''));
  run(consume(1));
  expect(run(settle(Settlement.settle, 1, 1, 1), keyed(2))).toBeUndefined();
  expect(statusOf('k')).toMatchObject({ state: 'done', keyedJobId: idOf(2) });
});

it('compares keys with those from a node that has not yet learnt of the upgrade', () => {
  const { run } = jobQueue();
  run(consume(1), keyed(1));
  expect(run(sharingId())).toEqual(taken(idOf(1)));
  expect(run(withId('k', { origin: { isScheduled: true, isFixedRun: true } }))).toMatchObject({ kind: 'duplicate' });
  expect(run(settle(Settlement.settle, 1, 1, 1), sharingId())).toBeUndefined();
  expect(run(keyed(2))).toEqual(taken(''));
});

it.each([
  ['before', sharingId(REPEATED), keyed(1, REPEATED), ''],
  ['after', keyed(1, REPEATED), sharingId(REPEATED), idOf(1)],
])('names the stored job if the first copy of a publish came %s the upgrade', (_, first, second, jobId) => {
  const { run } = jobQueue();
  run(first);
  expect([run(first), run(second)]).toEqual([undefined, { kind: 'other-job', jobId, isDuplicate: false }]);
});

it('deletes the result that a key shows', () => {
  const { run, statusOf } = jobQueue();
  const result = (id: string, mode: ResultMode): Write =>
    withId(id, { ids: [{ header: TRACKED_ID, digest: digestOf(id) }], resultOf: { consumer: 0, number: mode } });
  run(keyed(1), consume(1));
  run(result(idOf(1), ResultMode.ofMessage), settle(Settlement.settle, 1, 1, 1));
  expect(statusOf(idOf(1))).toMatchObject({ state: 'done', resultAt: 0 });
  run(result('k', ResultMode.deleted));
  expect(statusOf(idOf(1))?.resultAt).toBeUndefined();
});
