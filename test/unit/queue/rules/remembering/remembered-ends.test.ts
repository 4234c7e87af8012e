import { expect, it } from 'vitest';
import { writeCommand } from '../../../../../src/queue/commands/command-table.ts';
import type { KnownEnd } from '../../../../../src/queue/commands/message-status.ts';
import { checkInvariants } from '../../../../harness/queue/invariants.ts';
import { ALICE, declare, QUEUE, ShardDriver } from '../../../../harness/queue/shard-driver.ts';
import { statusOfId } from '../../../../harness/queue/shard-views.ts';

const HOUR_MS = 3_600_000;

function driverWith(isTracked = true): ShardDriver {
  const driver = new ShardDriver();
  driver.waitedMs = 2 * HOUR_MS;
  driver.run(ALICE, declare(QUEUE, isTracked ? { track: { ms: HOUR_MS, idsMax: 100_000 } } : {}));
  return driver;
}

const nowOf = ({ machine }: ShardDriver): number => statusOfId(machine, QUEUE, [0, 0, 0])!.knownSinceMs;

const endOf = (number: number, atMs: number, reason?: string): KnownEnd => ({
  digest: [number * 65_537, number, 1],
  atMs,
  how: reason === undefined ? 'done' : 'rejected',
  attempts: 2,
  tookMs: number,
  worker: 'pay-1',
  reason,
  exchange: undefined,
  routingKey: undefined,
});

const remember = (driver: ShardDriver, ends: readonly KnownEnd[], areAttempts = false) =>
  driver.run(ALICE, out => writeCommand(out, { kind: 'remember-ends', queue: QUEUE, areAttempts, ends }));

function pagesIn({ machine }: ShardDriver, areAttempts = false): (readonly KnownEnd[])[] {
  const pages = [];
  for (let from: number | undefined = 0; from !== undefined;) {
    const page = machine.browser.knownEnds(QUEUE, areAttempts, from);
    pages.push(page.ends);
    from = page.next;
  }
  return pages;
}

it.each([false, true])(
  'gives another queue all that one knows, in pages that fit into commands (attempts: %s)',
  areAttempts => {
    const [first, second] = [driverWith(), driverWith()];
    const sinceMs = nowOf(first) - 10_000;
    const ends = Array.from({ length: 1_500 }, (_, n) =>
      endOf(n, sinceMs + n, n < 1_200 ? undefined : 'x'.repeat(1_000)),
    );
    for (let n = 0; n < ends.length; n += 10) remember(first, ends.slice(n, n + 10), areAttempts);
    for (const page of pagesIn(first, areAttempts)) remember(second, page, areAttempts);
    expect(pagesIn(second, areAttempts).flat()).toEqual(ends);
    expect(pagesIn(second, !areAttempts).flat()).toEqual([]);
    checkInvariants(second.machine);
  },
);

it('keeps the time of an end, and forgets it when that time is over', () => {
  const driver = driverWith();
  const atMs = nowOf(driver) - HOUR_MS / 2;
  const [over, known] = [endOf(1, atMs - HOUR_MS), endOf(2, atMs)];
  remember(driver, [over, known]);
  const states = () => [over, known].map(({ digest }) => statusOfId(driver.machine, QUEUE, digest));
  expect(states()).toMatchObject([{ state: 'unknown' }, { state: 'done', atMs, knownSinceMs: atMs }]);
  driver.waitedMs += HOUR_MS / 2;
  remember(driver, []);
  expect(states()).toMatchObject([{ state: 'unknown' }, { state: 'unknown' }]);
});

it('has no effect in a queue without x-track', () => {
  const driver = driverWith(false);
  remember(driver, [endOf(1, Number.MAX_SAFE_INTEGER)]);
  expect(pagesIn(driver)).toEqual([[]]);
});
