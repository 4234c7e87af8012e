import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Settlement } from '../../src/queue/commands/commands.ts';
import { GateJobs, NEW, OLD, WAYS } from '../harness/queue/gate-jobs.ts';
import {
  brokenPromises,
  type Draw,
  gotByNew,
  JOB_KINDS,
  LIMITS,
  SINGLE_DRAWS,
} from '../harness/queue/gate-promises.ts';
import { runsAfter } from '../harness/runs.ts';

/** The gate in a shard alone. `test/own-cluster/gate.test.ts` has real clients. */

it('no way to take a message passes a setting that holds deliveries back', async () => {
  const names = Object.keys(LIMITS) as Draw['limits'];
  await fc.assert(
    fc.property(fc.constantFrom(...SINGLE_DRAWS), fc.subarray([...names], { maxLength: 2 }), (draw, limits) => {
      expect(brokenPromises({ ...draw, limits })).toEqual([]);
    }),
    runsAfter(
      SINGLE_DRAWS.map((draw): [Draw, []] => [draw, []]),
      50,
    ),
  );
});

it.each(WAYS)('a worker gets all jobs by %s if nothing holds them back', way => {
  for (const kind of JOB_KINDS) expect(gotByNew([], way, kind)).toHaveLength(40);
});

it.each(WAYS)('a worker that asks by %s gets the probe of an open circuit, and its success ends the outage', way => {
  const jobs = new GateJobs(way, { circuitBreaker: 2, deliveryLimit: 1 });
  for (const worker of [OLD, NEW]) jobs.connect(worker);
  jobs.publish(50);
  for (let minute = 0; minute < 5; minute++) {
    expect(jobs.ask(NEW, Settlement.failed, 50)).toBe(minute === 0 ? 3 : 1);
    jobs.driver.waitedMs += 60_000;
  }
  expect(jobs.ask(NEW, Settlement.settle, 60)).toBe(50);
});
