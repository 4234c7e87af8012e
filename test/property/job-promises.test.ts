import { expect, it } from 'vitest';
import { seeds, shareOf } from '../harness/runs.ts';
import { runBatches, UPHEAVALS } from '../simulation/jobs/batch-run.ts';
import { SCENARIOS } from '../simulation/jobs/failure-scenarios.ts';
import { runKeyedJobs } from '../simulation/jobs/keyed-run.ts';
import { playScenario } from '../simulation/jobs/play-scenario.ts';
import { runJobs } from '../simulation/jobs/run.ts';

/** These seeds have found faults. */
const REGRESSIONS = [
  39, 47, 7100134, 7100457, 7100500, 7200185, 7400331, 7402373, 7410247, 7410626, 7801530, 8200102, 8201062, 8202359,
  8309839, 8311684, 453370478, 1043222553,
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

/** A job with one attempt is on its way to a worker that crashes. */
const UNSEEN_JOB = { seed: 465122567, isUpgraded: false };

it.each([...seeds(1).flatMap(seed => [false, true].map(isUpgraded => ({ seed, isUpgraded }))), UNSEEN_JOB])(
  'those about keys and ids hold beside schedules, replays, redrives and failovers: %j',
  async ({ seed, isUpgraded }) => {
    const { violation, ownIds, sharedIds, runs, replayed, results, backoffs } = await runKeyedJobs(
      seed,
      200,
      isUpgraded,
    );
    expect([violation, sharedIds > 0]).toEqual([undefined, isUpgraded]);
    expect(Math.min(runs, replayed, backoffs, isUpgraded ? 1 : Math.min(ownIds, results))).toBeGreaterThan(0);
  },
);

it.each(seeds(1).flatMap(seed => UPHEAVALS.map(upheaval => ({ seed, upheaval }))))(
  'those about batches and jobs on hold are kept beside crashes, cancels, redrives and failovers: %j',
  async ({ seed, upheaval }) => {
    const { violation, finals, onHold } = await runBatches(seed, 30, upheaval);
    expect(violation).toBeUndefined();
    expect(Math.min(finals, onHold)).toBeGreaterThan(0);
  },
);

/** The good jobs that are dead-lettered, each by a rule of docs/reference/retries.md. In the other scenarios, there are none. */
const GIVEN_UP: Readonly<Record<string, number>> = {
  // No job runs twice, so the outage takes those that fail before the circuit opens, and each probe.
  'outage, limit 0': 29,
  // The first job reaches its limit while it fails alone.
  'outage, one customer in order': 1,
  // The bank answers some calls. Each answer closes the circuit, and the failures before it stay counted. Of these 1,000 jobs, a queue
  // without a circuit breaker gives up 948.
  'flicker every 3 s, backlog': 68,
  // The worker counts published retries itself, so the queue cannot give back the attempts that fail while the circuit is closed.
  'Celery, quick retries: outage, a job every 5 s': 3,
  'Celery, quick retries: outage, a job every 25 s': 3,
  'Celery, quick retries: flicker every 30 s, 30 jobs': 27,
  'Celery, slow retries: flicker every 30 s, 30 jobs': 24,
};

/** Simpler rules give up good jobs in these scenarios, so they always run. */
const HARD = /one customer in order|^outage, one late success|^flicker|^poison, (long|slow)|: outage, a job every 25/;

/** Invalid jobs with no good one that a probe could reach keep the circuit open. */
const STAY_OPEN = ['90 % invalid', '12 invalid, then good, in order', 'barrier, 2 invalid', 'barrier, 20 invalid'];

const PLAYED = [...Object.keys(GIVEN_UP), ...STAY_OPEN, ...shareOf(Object.keys(SCENARIOS))];

it.each(Object.entries(SCENARIOS).filter(([name]) => PLAYED.includes(name) || HARD.test(name)))(
  '%s',
  async (name, scenario) => {
    const { givenUp, goodLeft, callsInOutage, fullSpeedAfter } = await playScenario(scenario);
    expect(givenUp).toBe(GIVEN_UP[name] ?? 0);
    expect(goodLeft > 0).toBe(STAY_OPEN.includes(name));
    if (name.endsWith('outage of an hour')) expect(callsInOutage).toBeLessThanOrEqual(110);
    const [from, until] = scenario.outage ?? [0, Number.POSITIVE_INFINITY];
    if (until - from <= 60) expect(fullSpeedAfter).toBeLessThanOrEqual(15);
  },
);

it('two more attempts save all jobs from a service that answers only some calls', async () => {
  const scenario = { ...SCENARIOS['flicker every 3 s, backlog']!, queue: { 'x-delivery-limit': 6 }, until: 1_200 };
  expect(await playScenario(scenario)).toMatchObject({ givenUp: 0, goodLeft: 0 });
});
