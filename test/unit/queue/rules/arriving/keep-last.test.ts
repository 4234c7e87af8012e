import { describe, expect, it } from 'vitest';
import { derivedUuid, digestOf } from '../../../../../src/lib/digest.ts';
import { OLDEST_VERSION, VERSIONS } from '../../../../../src/lib/versions.ts';
import { type MessageFields, TRACKED_ID } from '../../../../../src/message/message-block.ts';
import { type Command, writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { writeEnqueue } from '../../../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../../../src/queue/commands/commands.ts';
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

const DAY = { ms: 86_400_000, idsMax: 100_000 };
const JOBS = { track: DAY, deduplication: { header: 'message-id', window: DAY } };
const command =
  (given: Command): Write =>
  out =>
    writeCommand(out, given);
const plain =
  (body: string, more: Partial<MessageFields> = {}, id = derivedUuid(body)): Write =>
  out => {
    const ids = ['message-id', TRACKED_ID].map(header => ({ header, digest: digestOf(id) }));
    writeEnqueue(out, [QUEUE], { ...message(body), ids, ...more });
  };
const keyed = (body: string, more: Partial<MessageFields> = {}): Write =>
  plain(body, { key: { digest: digestOf('k'), jobId: derivedUuid(body) }, isKeyed: true, ...more });
const last = (body: string, more: Partial<MessageFields> = {}): Write => keyed(body, { keepsLast: true, ...more });
const end = (how: Settlement, number: number): Write => settle(how, 1, number, number);
const cancel = (body: string): Write =>
  command({ kind: 'message-status', queue: QUEUE, id: digestOf(derivedUuid(body)), isCancelled: true });
const replacedBy = (body: string) => ({ state: 'replaced', reason: `replaced by job ${derivedUuid(body)}` });

function jobQueue(isRestored: boolean, config: Partial<QueueConfig> = {}, version?: number) {
  const driver = new ShardDriver();
  driver.machine = newMachine(undefined, version);
  const checked = (bodies: string[]): string[] => {
    checkInvariants(driver.machine);
    if (isRestored) driver.restore();
    return bodies;
  };
  const run = (...writes: Write[]) => checked(driver.bodies(driver.run(ALICE, ...writes)));
  const later = (waitMs: number) => {
    driver.waitedMs += waitMs;
    return checked(driver.bodies(driver.lead(writeContinue)));
  };
  const statusOf = (body: string) => {
    const id = digestOf(derivedUuid(body));
    const [outcome] = outcomes(
      driver.run(ALICE, command({ kind: 'message-status', queue: QUEUE, id, isCancelled: false })),
    );
    return outcome?.kind === 'status' ? outcome.status : undefined;
  };
  const delayed = (byMs: number) => ({ notBeforeMs: Math.ceil(driver.machine.timeMs) + byMs, isDeferred: true });
  run(declare(QUEUE, { ...JOBS, ...config }));
  return { driver, run, later, statusOf, delayed };
}

describe.each([false, true])('keepLast (restored after each step: %s)', isRestored => {
  it('replaces a waiting job at its place', () => {
    const { run, statusOf } = jobQueue(isRestored);
    run(keyed('a'), plain('other'));
    run(last('b'), last('c'));
    expect(run(consume(1))).toEqual(['c', 'other']);
    expect([statusOf('a'), statusOf('b')]).toMatchObject([replacedBy('b'), replacedBy('c')]);
  });

  it('runs only the last change after the running job, and drops a job without keepLast meanwhile', () => {
    const { driver, run, statusOf } = jobQueue(isRestored);
    expect(run(consume(1), last('a'))).toEqual(['a']);
    expect([run(last('b')), run(last('c')), run(keyed('d'))]).toEqual([[], [], []]);
    expect(driver.machine.browser.explain(QUEUE, 1)!.waiting).toEqual([{ reason: 'same-id', messages: 1 }]);
    expect(run(end(Settlement.settle, 1))).toEqual(['c']);
    expect(run(keyed('e'), end(Settlement.settle, 2))).toEqual([]);
    expect(['a', 'b', 'c', 'd'].map(body => statusOf(body)?.state)).toEqual(['done', 'replaced', 'done', 'unknown']);
  });

  it.each([
    [Settlement.failed, replacedBy('b')],
    [Settlement.spared, replacedBy('b')],
    [Settlement.discard, { state: 'rejected' }],
  ])('runs the follower instead of a retry (settlement %i)', (how, state) => {
    const { run, statusOf } = jobQueue(isRestored);
    run(consume(1), last('a'));
    run(last('b'));
    expect(run(end(how, 1))).toEqual(['b']);
    expect(statusOf('a')).toMatchObject(state);
  });

  it('begins the delay anew with each change, also of a follower', () => {
    const { run, later, delayed } = jobQueue(isRestored);
    run(consume(1), last('a', delayed(5_000)));
    expect([later(4_000), run(last('b', delayed(5_000))), later(4_000), later(1_500)]).toEqual([[], [], [], ['b']]);
    expect([run(last('c', delayed(5_000))), later(6_000), run(end(Settlement.settle, 1))]).toEqual([[], [], ['c']]);
    expect([run(last('d', delayed(5_000))), run(end(Settlement.settle, 2)), later(6_000)]).toEqual([[], [], ['d']]);
  });

  it.each([
    ['cancelled', cancel('b')],
    ['purged', command({ kind: 'purge', queue: QUEUE })],
  ])('retries the running job, which keeps its key, if its follower is %s', (_, removal) => {
    const { run } = jobQueue(isRestored);
    run(consume(1), last('a'));
    run(last('b'));
    expect(run(removal, keyed('c'))).toEqual([]);
    expect(run(end(Settlement.spared, 1))).toEqual(['a']);
  });

  it('keeps a follower waiting when a job with its key is restored', () => {
    const { run } = jobQueue(isRestored);
    run(consume(1), last('a'));
    run(last('b'));
    expect(run(keyed('restored', { again: { deliveryCount: 0, isAboveLimit: true } }))).toEqual(['restored']);
    expect(run(end(Settlement.settle, 1))).toEqual(['b']);
  });

  const redriven = (body: string, publishedMs: number) => last(body, { again: { deliveryCount: 0 }, publishedMs });

  /** The jobs `old` and `new` have ended. */
  function afterFailures(lastEnd: Settlement = Settlement.discard) {
    const queue = jobQueue(isRestored);
    queue.run(consume(1), last('old'));
    queue.run(last('new'));
    queue.run(end(Settlement.discard, 1));
    queue.run(end(lastEnd, 2));
    return queue;
  }

  it('takes back only the last of two failed jobs, however often they are redriven', () => {
    const { run } = afterFailures();
    expect([run(redriven('old', 1)), run(redriven('new', 2))]).toEqual([[], ['new']]);
    expect([run(redriven('old', 1)), run(end(Settlement.settle, 3)), run(redriven('old', 1))]).toEqual([[], [], []]);
  });

  it('takes no failed job back after a newer one is done', () => {
    expect(afterFailures(Settlement.settle).run(redriven('old', 1))).toEqual([]);
  });

  it('takes a newer job from another queue, and no older one, nor one of its own from a node with a fast clock', () => {
    const { run } = jobQueue(isRestored);
    run(consume(1), last('failed', { publishedMs: 30 }));
    run(end(Settlement.discard, 1), last('done', { publishedMs: 20 }));
    run(end(Settlement.settle, 2));
    expect([run(redriven('failed', 30)), run(redriven('older', 10))]).toEqual([[], []]);
    expect(run(redriven('newer', 40))).toEqual(['newer']);
  });

  it.each([false, true])('takes back a newer job that has left before the older one (which is back: %s)', isBack => {
    const { run, later } = jobQueue(isRestored);
    run(consume(1), last('old', { publishedMs: 10 }));
    run(last('new', { publishedMs: 20, ttlMs: 5_000 }));
    later(6_000);
    run(end(Settlement.discard, 1));
    if (isBack) {
      expect(run(redriven('old', 10))).toEqual(['old']);
      later(1_000);
      run(end(Settlement.settle, 2));
    }
    expect(run(redriven('new', 20))).toEqual(['new']);
  });

  it('runs the newer job last if the queue has forgotten both', () => {
    const { run, later } = afterFailures();
    later(2 * DAY.ms);
    expect([run(redriven('old', 1)), run(redriven('new', 2))]).toEqual([['old'], []]);
    expect([run(end(Settlement.discard, 3)), run(end(Settlement.settle, 4))]).toEqual([['new'], []]);
    expect(run(redriven('old', 1))).toEqual([]);
  });

  it('lets a follower go when the queue stops tracking', () => {
    const { run } = jobQueue(isRestored);
    run(consume(1), last('a'));
    run(last('b'));
    expect(run(declare(QUEUE, { deduplication: JOBS.deduplication, revision: 9 }))).toEqual(['b']);
  });

  it('expires the jobs behind a replaced one in time', () => {
    const { run, later, statusOf } = jobQueue(isRestored, { messageTtlMs: 10_000 });
    run(last('a'), plain('other'));
    later(6_000);
    run(last('b'));
    later(6_000);
    expect([statusOf('other')?.state, statusOf('b')?.state]).toEqual(['expired', 'waiting']);
  });

  const GROUPS = { groupHeader: 'customer' };
  const inGroup = (number: number) => ({ messageGroups: [{ header: 'customer', number }] });

  it('lets the other jobs of a parallel group pass a follower', () => {
    const { run } = jobQueue(isRestored, { ...GROUPS, groupConcurrency: 2 });
    expect(run(consume(1), last('a', inGroup(1)))).toEqual(['a']);
    expect([run(last('b', inGroup(1))), run(plain('other', inGroup(1)))]).toEqual([[], ['other']]);
    expect([run(end(Settlement.settle, 2)), run(end(Settlement.settle, 1))]).toEqual([[], ['b']]);
  });

  it('keeps the order of a group behind a follower, whose key runs in another group', () => {
    const { run } = jobQueue(isRestored, GROUPS);
    run(consume(1), last('a', inGroup(1)));
    expect(run(last('b', inGroup(2)), plain('other', inGroup(2)))).toEqual([]);
    expect([run(end(Settlement.settle, 1)), run(end(Settlement.settle, 2))]).toEqual([['b'], ['other']]);
  });

  it('replaces a job on hold, and one that fails for good while its follower waits', () => {
    const { run, statusOf } = jobQueue(isRestored, { ...GROUPS, holdsFailed: true });
    run(consume(1), last('a', inGroup(1)));
    run(end(Settlement.discard, 1));
    expect([statusOf('a')?.state, run(last('b', inGroup(1)))]).toEqual(['on_hold', ['b']]);
    expect([run(last('c', inGroup(1))), run(end(Settlement.discard, 2))]).toEqual([[], ['c']]);
    expect([statusOf('a'), statusOf('b')]).toMatchObject([replacedBy('b'), replacedBy('c')]);
  });

  it.each([false, true])('respects a job of 1.1.0, whose key is its id (running: %s)', isRunning => {
    const { run } = jobQueue(isRestored, {}, OLDEST_VERSION);
    run(plain('old', { isKeyed: true }, 'k'), ...(isRunning ? [consume(1)] : []));
    run(command({ kind: 'require-version', version: VERSIONS.v2_0_0 }));
    expect([run(last('new')), run(isRunning ? end(Settlement.settle, 1) : consume(1))]).toEqual([[], ['new']]);
  });
});
