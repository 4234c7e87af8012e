import { expect, it } from 'vitest';
import { fittingTimes } from '../../../../src/admin/collect/fitting-times.ts';
import { oncePerSetting, shortfallOf, shortTimeProblem } from '../../../../src/admin/collect/short-times.ts';
import type { QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import { FinishedJobs, RECORDS, WEEK_MS } from '../../../harness/queue/finished-jobs.ts';
import { QUEUE, ShardDriver } from '../../../harness/queue/shard-driver.ts';

const HOUR_MS = 3_600_000;

/** The warnings after 100 jobs per second for 20 seconds. */
function warnings(config: Partial<QueueConfig>, roomMib: number, idleMs = 1_000): string[] {
  const driver = new ShardDriver();
  new FinishedJobs(driver, QUEUE, 2_000, config);
  const past = [...driver.machine.keptPasts(driver.machine.timeMs + idleMs)][0]!;
  const fitting = fittingTimes([past], 0.9 * roomMib * 2 ** 20);
  const found = past.kept.flatMap(kept => shortfallOf(kept, fitting.get(kept)) ?? []);
  return oncePerSetting(found.map(short => ({ ...short, vhost: '/', queue: 'jobs', time: 'policy' })))
    .map(shortTimeProblem)
    .map(({ text, next }) => `${text}: ${next.split(';')[0]}`);
}

it('names the time that fits into the memory, and is silent with that time', () => {
  const records = (ms: number) => ({ track: { ms, idsMax: 10_000_000 }, history: { maxAgeMs: WEEK_MS } });
  expect(warnings(records(WEEK_MS), 1_000)).toEqual([
    expect.stringMatching(
      /job states for 18 hours instead of 7 days.*: give the nodes more memory, or set track to 18h in a policy, which deletes/,
    ),
  ]);
  expect(warnings(records(18 * HOUR_MS), 1_000)).toEqual([]);
});

it('advises a higher track-max only if there is one that helps', () => {
  const track = (ms: number, idsMax = 1_000_000) => warnings({ track: { ms, idsMax } }, 8_000);
  expect(track(10 * WEEK_MS)).toEqual([
    expect.stringMatching(/track-max lets .*: spread .*, or set track to 2h in a policy, which deletes/),
  ]);
  expect(track(24 * HOUR_MS)).toEqual([expect.stringMatching(/: set track-max to 9500000 in a policy, or /)]);
  expect([track(2 * HOUR_MS), track(24 * HOUR_MS, 9_500_000)]).toEqual([[], []]);
});

it('predicts nothing from a burst that has ended', () => {
  expect(warnings(RECORDS, 10, 70_000)).toEqual([]);
});

it('advises a longer history before a shorter one', () => {
  expect(warnings({ history: { maxAgeMs: WEEK_MS, maxMessages: 1_000_000 } }, 8_000)).toEqual([
    expect.stringMatching(/: set history-max-length to \d+ .*, or set history-max-age .*, which deletes older/),
  ]);
});

it.each([
  [false, 'give the nodes more memory;'],
  [true, 'nothing needs to be done'],
])('advises no shorter time after a cut; all nodes have room: %s', (hasRoom, advice) => {
  const cut = { vhost: 'bank', queue: 'jobs', kind: 'states', cause: 'cut', time: 'policy' } as const;
  const reports = [true, hasRoom].map(one => ({ ...cut, wantedMs: WEEK_MS, fitsMs: 62_000, hasRoom: one }));
  expect(oncePerSetting(reports).map(shortTimeProblem)).toMatchObject([
    { text: expect.stringContaining('virtual host bank'), next: expect.stringContaining(advice) },
  ]);
});
