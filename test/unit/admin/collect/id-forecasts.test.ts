import { expect, it } from 'vitest';
import { idForecasts, idShortageProblem, worstForecasts } from '../../../../src/admin/collect/id-forecasts.ts';
import { idForecastText } from '../../../../src/broker/operators/id-forecast.ts';
import { queueId } from '../../../../src/lib/ids.ts';
import { writeCommand } from '../../../../src/queue/commands/command-table.ts';
import { FinishedJobs } from '../../../harness/queue/finished-jobs.ts';
import { ShardDriver } from '../../../harness/queue/shard-driver.ts';

const HOUR_MS = 3_600_000;
const MIB = 2 ** 20;

/** Queues that have had 100 jobs per second for 20 seconds, and remember ids for these times. */
function queuesWith(...times: number[]) {
  const drivers = times.map((ms, i) => {
    const driver = new ShardDriver();
    const deduplication = { header: 'id', window: { ms, idsMax: 100_000 } };
    new FinishedJobs(driver, queueId(1), 2_000, { name: `q${i}`, track: { ms, idsMax: 10 }, deduplication });
    return driver;
  });
  const forecasts = (budgetMib: number, isCounted = false) => {
    const pasts = drivers.flatMap(({ machine }) => [...machine.keptPasts(machine.timeMs + 1_000)]);
    return worstForecasts(idForecasts(pasts, budgetMib * MIB, () => isCounted));
  };
  return { drivers, forecasts };
}

it('says hours ahead when a queue will refuse ids, and names a time that fits', () => {
  const [found] = queuesWith(24 * HOUR_MS).forecasts(117);
  expect(idShortageProblem({ ...found!, place: 'job defaults' })).toMatchObject({
    level: 'warning',
    text: expect.stringMatching(/100 per second, queue q0 needs 247 MiB for the ids of 24 hours: in about 10 hours, /),
    next: expect.stringMatching(/^give the nodes more memory, or set cache-ttl to 33\d{6} in its job settings/),
  });
  expect(queuesWith(Math.floor(found!.shortage!.fitsMs)).forecasts(117).map(idForecastText)).toEqual([
    expect.stringMatching(/needs 95 MiB for the ids of 9 hours, which fits$/),
  ]);
});

it('counts the ids of all queues, and blames only the large ones', () => {
  const { forecasts } = queuesWith(HOUR_MS, 24 * HOUR_MS, 24 * HOUR_MS);
  const short = (budgetMib: number) => forecasts(budgetMib).flatMap(({ queue, shortage }) => (shortage ? queue : []));
  expect([short(400), short(600)]).toEqual([['q1', 'q2'], []]);
});

it('expects no more ids than a cache-size that a user has set', () => {
  expect(queuesWith(24 * HOUR_MS).forecasts(117, true)).toEqual([
    expect.not.objectContaining({ shortage: expect.anything() }),
  ]);
});

it('reports a queue that refuses ids now as an error', () => {
  const { drivers, forecasts } = queuesWith(24 * HOUR_MS);
  drivers[0]!.lead(out => writeCommand(out, { kind: 'refuse-ids', queue: queueId(1), forMs: 5_000 }));
  expect(idShortageProblem({ ...forecasts(1_000)[0]!, place: 'policy' })).toMatchObject({
    level: 'error',
    text: "queue q0 refuses jobs with new ids, because a node's budget for records is full",
    next: expect.stringContaining('set cache-ttl to 17000 in a policy'),
  });
});
