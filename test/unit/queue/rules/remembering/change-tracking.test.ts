import { expect, it } from 'vitest';
import { VERSIONS } from '../../../../../src/lib/versions.ts';
import { writeCommand, writeContinue } from '../../../../../src/queue/commands/command-table.ts';
import { ShardMachine } from '../../../../../src/queue/shard-machine.ts';
import { ShardState } from '../../../../../src/queue/state/shard-state.ts';
import { FinishedJobs, RECORDS, WEEK_MS } from '../../../../harness/queue/finished-jobs.ts';
import { declare, QUEUE, ShardDriver } from '../../../../harness/queue/shard-driver.ts';

const settings = (track: typeof RECORDS.track, revision = 0) => ({
  track,
  deduplication: { header: 'id', window: track },
  revision,
});

it.each([{ ms: 5_000 }, { idsMax: 500 }])('frees states, results and ids without further jobs, for %j', lower => {
  const driver = new ShardDriver();
  const jobs = new FinishedJobs(driver, QUEUE, 18_000, settings(RECORDS.track));
  const before = jobs.memory;
  driver.lead(declare(QUEUE, settings({ ...RECORDS.track, ...lower }, 1)));
  driver.restore();
  while (driver.machine.continuationWanted) driver.lead(writeContinue);
  expect([jobs.recordsOf(17_400), jobs.recordsOf(17_700)]).toEqual([[], ['state', 'result']]);
  for (const kind of ['states', 'results', 'ids'] as const) expect(jobs.memory[kind]).toBeLessThan(before[kind] / 2);
});

it('keeps earlier results as long as their states when the time is raised', () => {
  const driver = new ShardDriver();
  const jobs = new FinishedJobs(driver, QUEUE, 100, settings({ ms: 5_000, idsMax: 500 }));
  driver.lead(declare(QUEUE, settings(RECORDS.track, 1)));
  driver.waitedMs += WEEK_MS / 2;
  driver.lead(writeContinue);
  expect(jobs.recordsOf(1)).toEqual(['state', 'result']);
});

it.each([
  ['raised, and is lowered again', 1, 7, 3],
  ['lowered', 7, 3, 3],
])('keeps results as long as their states if the time was %s after 0.6.0 stored them', (_, first, second, last) => {
  const DAY_MS = WEEK_MS / 7;
  const days = (count: number, revision: number) => settings({ ...RECORDS.track, ms: count * DAY_MS }, revision);
  const driver = new ShardDriver();
  driver.machine = new ShardMachine(new ShardState(VERSIONS.v73));
  const jobs = new FinishedJobs(driver, QUEUE, 100, days(first, 0));
  const after = (ms: number): string[] => {
    driver.waitedMs += ms;
    driver.lead(writeContinue);
    return jobs.recordsOf(1);
  };
  after(60_000);
  driver.lead(declare(QUEUE, days(second, 1)));
  after(0.5 * DAY_MS);
  driver.lead(out => writeCommand(out, { kind: 'set-version', version: VERSIONS.v74 }));
  if (last !== second) driver.lead(declare(QUEUE, days(last, 2)));
  expect([after(2.4 * DAY_MS), after(0.2 * DAY_MS)]).toEqual([['state', 'result'], []]);
});
