import { expect, it } from 'vitest';
import { seeds, shareOf } from '../harness/runs.ts';
import { SCENARIOS } from '../simulation/jobs/failure-scenarios.ts';
import { playScenario } from '../simulation/jobs/play-scenario.ts';
import { runJobs } from '../simulation/jobs/run.ts';

/** These seeds have found faults. */
const REGRESSIONS = [
  39, 47, 7100134, 7100457, 7100500, 7200185, 7400331, 7402373, 7410247, 7410626, 7801530, 8200102, 8201062, 8202359,
  8309839, 8311684, 1043222553,
];

it.each([...seeds(25), ...REGRESSIONS])('the promises about jobs hold with seed %d', async seed => {
  expect(await runJobs(seed, false)).toMatchObject({ violation: undefined });
});

it.each([1028, 139378560, 146200640])(
  'they hold while queues move and lose their leaders, with seed %d',
  async seed => {
    const { violation, moves } = await runJobs(seed, true);
    expect(violation).toBeUndefined();
    expect(moves).toBeGreaterThan(0);
  },
);

/** The good jobs that release 0.5.0 gives up. In the other scenarios, it gives up none. */
const GIVEN_UP_BY_0_5_0: Readonly<Record<string, number>> = {
  'outage, limit 0': 1,
  'outage, one customer in order': 22,
  'outage, one late success': 19,
  'flicker every 30 s, 30 jobs': 23,
  'flicker every 30 s, backlog': 93,
  'flicker every 3 s, backlog': 159,
  'poison, long jobs': 9,
  'poison, slow restart': 9,
  'Celery, quick retries: outage, a job every 5 s': 2,
  'Celery, quick retries: outage, a job every 25 s': 4,
  'Celery, quick retries: outage, one customer in order': 95,
  'Celery, quick retries: flicker every 30 s, 30 jobs': 25,
  'Celery, slow retries: outage, a job every 25 s': 1,
  'Celery, slow retries: outage, one customer in order': 95,
  'Celery, slow retries: flicker every 30 s, 30 jobs': 23,
};

/** Each answer of a provider that stays overloaded closes the circuit, and so costs each published retry an attempt. */
const OVERLOADED = /^Celery.*: flicker every 30 s, 30 jobs$/;

/** Release 0.5.0 opened the circuit sooner, because it counted the retries of the first job while that failed alone. */
const BEGINS_ALONE = 'Celery, quick retries: outage, a job every 5 s';

/** Invalid jobs with no good one that a probe could reach keep the circuit open. */
const STAY_OPEN = ['90 % invalid', '12 invalid, then good, in order', 'barrier, 2 invalid', 'barrier, 20 invalid'];

const PLAYED = [...Object.keys(GIVEN_UP_BY_0_5_0), ...STAY_OPEN, ...shareOf(Object.keys(SCENARIOS))];

it.each(Object.entries(SCENARIOS).filter(([name]) => PLAYED.includes(name)))('%s', async (name, scenario) => {
  const { givenUp, goodLeft, callsInOutage, fullSpeedAfter } = await playScenario(scenario);
  const more = OVERLOADED.test(name) ? 2 : Number(name === BEGINS_ALONE);
  expect(givenUp).toBeLessThanOrEqual((GIVEN_UP_BY_0_5_0[name] ?? 0) + more);
  expect(goodLeft > 0).toBe(STAY_OPEN.includes(name));
  if (name.endsWith('outage of an hour')) expect(callsInOutage).toBeLessThanOrEqual(110);
  const [from, until] = scenario.outage ?? [0, Number.POSITIVE_INFINITY];
  if (until - from <= 60) expect(fullSpeedAfter).toBeLessThanOrEqual(15);
});
