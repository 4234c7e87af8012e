import { SeededRandom } from '../../../src/lib/random.ts';

/**
 * Outages, invalid jobs and crashes in the terms of an application. All times are in seconds. Unless a scenario says otherwise, the queue has
 * the retries and the circuit breaker of the manual, ten workers have a prefetch of 1, and a job takes a second.
 */

export type Values = Readonly<Record<string, string | number | boolean | undefined>>;
type Kind = 'good' | 'invalid' | 'poison';

export interface Arrival {
  readonly at: number;
  readonly kind: Kind;
  readonly headers?: Values;
  readonly priority?: number;
  /** The job has called the bank before the outage, and succeeds after this time. */
  readonly endsAfter?: number;
}

export interface Scenario {
  readonly queue?: Values;
  readonly jobs: readonly Arrival[];
  readonly workers?: number;
  /** The consumers of each worker. */
  readonly consumers?: number;
  /** Each of them has a connection of its own. */
  readonly hasThreads?: boolean;
  readonly prefetch?: number;
  /** A consumer runs its jobs one after the other. Otherwise, all at once. */
  readonly isSerial?: boolean;
  readonly takes?: number;
  readonly failsAfter?: number;
  readonly outage?: readonly [from: number, until: number];
  /** During the outage, the bank answers one call in this time. */
  readonly answersEvery?: number;
  /** For 30 seconds after the outage, the bank refuses calls beyond this number at once. */
  readonly coldLimit?: number;
  /** This many workers fail every job. */
  readonly broken?: number;
  /** The broken workers connect again after this time. */
  readonly reconnectsEvery?: number;
  /**
   * A worker publishes a retry as a new message after each of these delays, and then rejects the job. `ignoresMark`: it also counts the
   * attempts that have the header `x-probe`.
   */
  readonly republishes?: { readonly delays: readonly number[]; readonly ignoresMark?: boolean };
  /** When all workers are killed. */
  readonly kills?: readonly number[];
  readonly restartsAfter?: number;
  readonly until?: number;
}

const batch = (count: number, kind: Kind = 'good', more: (i: number) => Partial<Arrival> = () => ({})): Arrival[] =>
  Array.from({ length: count }, (_, i) => ({ at: 0, kind, ...more(i) }));

function stream(perSecond: number, until: number, percent = 0, more: Parameters<typeof batch>[2] = () => ({})) {
  const random = new SeededRandom(7);
  const kind = (): Kind => (random.next() * 100 < percent ? 'invalid' : 'good');
  return batch(perSecond * until, 'good', i => ({ at: (i + 1) / perSecond, kind: kind(), ...more(i) }));
}

const of = (customer: string | number) => ({ headers: { customer: `${customer}` } });
const GROUPS = { 'x-group-header': 'customer' };
const TURNS = { ...GROUPS, 'x-group-turns': 'fair', 'x-group-concurrency': 5 };
const NO_BREAKER = { 'x-circuit-breaker': undefined };
const outage = [20, 140] as const;
const busy = (percent: number): Scenario => ({
  jobs: stream(4, 300, percent),
  prefetch: 2,
  takes: 2,
  outage: [20, 80],
  until: 500,
});
const poisonAmong = (count: number, every: number): Arrival[] =>
  batch(count, 'good', i => (i % every === 5 ? { kind: 'poison' } : {}));
const report = (invalid: number): Arrival[] => [
  ...batch(100, 'good', i => ({ ...of('report'), kind: i < 100 - invalid ? 'good' : 'invalid' })),
  { at: 0, kind: 'good', headers: { customer: 'report', 'x-group-barrier': true } },
];

const REQUEUED: Readonly<Record<string, Scenario>> = {
  'outage, 0 % invalid': busy(0),
  'outage, 1 % invalid': busy(1),
  'outage, 2 % invalid': busy(2),
  'outage, 5 % invalid': busy(5),
  'outage of an hour': { jobs: batch(500), outage: [20, 3_620], until: 4_000 },
  'outage, one worker': { jobs: batch(100), workers: 1, outage },
  'outage, one worker, time-outs of 30 s': {
    jobs: batch(100),
    workers: 1,
    failsAfter: 30,
    outage: [5, 1_800],
    until: 2_200,
  },
  'outage, one worker, no retry delay': {
    queue: { 'x-delayed-retry-min': undefined, 'x-delayed-retry-multiplier': undefined },
    jobs: batch(100),
    workers: 1,
    outage,
  },
  'outage, 20 workers, prefetch 10': { jobs: batch(2_000), workers: 20, prefetch: 10, takes: 10, outage },
  'outage, prefetch 50, serial': { jobs: batch(1_500), prefetch: 50, isSerial: true, outage },
  'outage, time-outs of 60 s': { jobs: batch(600), failsAfter: 60, outage: [20, 900], until: 1_500 },
  'outage, time-outs of 60 s, 12 jobs': { jobs: batch(12), failsAfter: 60, outage: [0, 900], until: 1_500 },
  'outage, limit 1, prefetch 50': { queue: { 'x-delivery-limit': 1 }, jobs: stream(10, 150), prefetch: 50, outage },
  'outage, limit 0': { queue: { 'x-delivery-limit': 0 }, jobs: batch(600), outage },
  'outage, a job every 5 s': { jobs: stream(0.2, 400), outage: [20, 320] },
  'outage, a job every 25 s': { jobs: stream(0.04, 700), outage: [20, 620], until: 900 },
  'outage, five jobs': { jobs: batch(5), outage: [0, 140] },
  'outage, one customer': { queue: TURNS, jobs: batch(200, 'good', () => of('a')), outage },
  'outage, one customer in order': {
    queue: GROUPS,
    jobs: batch(100, 'good', () => of('a')),
    outage: [5, 1_800],
    until: 2_200,
  },
  'outage, 50 customers in order': { queue: GROUPS, jobs: stream(5, 200, 1, i => of(i % 50)), outage },
  'outage, urgent invalid job': {
    queue: { 'x-max-priority': 5 },
    jobs: [{ at: 0, kind: 'invalid', priority: 5 }, ...batch(99)],
    outage: [0, 140],
  },
  'outage, oldest invalid, releases': {
    jobs: batch(100, 'good', i => ({ kind: i === 0 ? 'invalid' : 'good', headers: { 'x-needs-release': '1.43' } })),
    outage: [0, 140],
  },
  'outage, one late success': {
    jobs: batch(20, 'good', i => (i === 0 ? { endsAfter: 4 } : {})),
    prefetch: 4,
    outage: [0, 140],
  },
  'outage, 8 late successes': {
    jobs: batch(28, 'good', i => (i < 8 ? { endsAfter: 45 * (i + 1) } : {})),
    prefetch: 4,
    outage: [0, 400],
  },
  'outage, 8 late successes, backlog': {
    jobs: batch(300, 'good', i => (i < 8 ? { endsAfter: 45 * (i + 1) } : {})),
    prefetch: 4,
    outage: [0, 400],
  },
  'outage, broken worker of 2': { jobs: batch(200), workers: 2, broken: 1, outage },
  'outage, cold bank': { jobs: batch(1_500), prefetch: 4, outage, coldLimit: 5 },
  'outage, retries as new messages': {
    jobs: batch(600),
    republishes: { delays: [0, 0, 0, 0] },
    outage: [20, 620],
    until: 900,
  },
  'flicker every 30 s, 30 jobs': { jobs: batch(30), prefetch: 4, outage: [0, 450], answersEvery: 30, until: 700 },
  'flicker every 30 s, backlog': { jobs: batch(1_000), prefetch: 4, outage: [0, 600], answersEvery: 30, until: 900 },
  'flicker every 3 s, backlog': { jobs: batch(1_000), prefetch: 4, outage: [0, 300], answersEvery: 3 },
  'broken worker': { jobs: stream(5, 300), broken: 1, failsAfter: 0 },
  'broken worker, prefetch 50': { jobs: batch(1_000), broken: 1, failsAfter: 0, prefetch: 50, isSerial: true },
  'broken workers, 5 of 10': { jobs: batch(1_000), broken: 5, failsAfter: 0 },
  'broken worker of 2, quiet': { jobs: stream(0.04, 1_500), workers: 2, broken: 1, failsAfter: 30, until: 2_000 },
  'broken worker reconnects': { jobs: batch(1_000), broken: 1, failsAfter: 0, reconnectsEvery: 20 },
  'nightly batch, 5 % invalid': { jobs: stream(1_000, 1, 5), prefetch: 4 },
  '5 % invalid': { jobs: stream(5, 150, 5), prefetch: 4 },
  '50 % invalid': { jobs: stream(5, 150, 50), prefetch: 4 },
  '90 % invalid': { jobs: stream(5, 100, 90), prefetch: 4, until: 1_500 },
  '12 invalid, a job every 25 s': { jobs: [...batch(12, 'invalid'), ...stream(0.04, 600)], workers: 3, until: 700 },
  '500 invalid, a job every 25 s': { jobs: [...batch(500, 'invalid'), ...stream(0.04, 10_000)], until: 10_100 },
  '500 invalid, a job each second': { jobs: [...batch(500, 'invalid'), ...stream(1, 900)], until: 1_000 },
  '500 invalid, busy': { jobs: [...batch(500, 'invalid'), ...stream(10, 200)], prefetch: 4 },
  '500 invalid, busy, prefetch 50': { jobs: [...batch(500, 'invalid'), ...stream(10, 200)], prefetch: 50 },
  '500 invalid, busy, one worker': {
    jobs: [...batch(500, 'invalid'), ...stream(1, 1_200)],
    workers: 1,
    takes: 0.25,
    until: 1_500,
  },
  '500 invalid of one customer': {
    queue: TURNS,
    jobs: [...batch(500, 'invalid', () => of('a')), ...stream(1, 900, 0, i => of(i % 20))],
    until: 1_000,
  },
  '500 invalid of one customer, quiet': {
    queue: TURNS,
    jobs: [...batch(500, 'invalid', () => of('a')), ...stream(0.04, 10_000, 0, i => of(i % 20))],
    until: 10_100,
  },
  '30 invalid, then good, one customer': {
    queue: TURNS,
    jobs: batch(130, 'good', i => ({ ...of('a'), kind: i < 30 ? 'invalid' : 'good' })),
    until: 1_500,
  },
  '12 invalid, then good, in order': {
    queue: GROUPS,
    jobs: batch(30, 'good', i => ({ ...of('a'), kind: i < 12 ? 'invalid' : 'good' })),
    until: 1_500,
  },
  'barrier, 2 invalid': { queue: { ...GROUPS, 'x-group-concurrency': 100 }, jobs: report(2), failsAfter: 2 },
  'barrier, 20 invalid that fail at once': {
    queue: { ...GROUPS, 'x-group-concurrency': 100 },
    jobs: report(20),
    prefetch: 10,
    takes: 3,
    failsAfter: 0,
  },
  'barrier, 20 invalid': { queue: { ...GROUPS, 'x-group-concurrency': 100 }, jobs: report(20), failsAfter: 2 },
  'no crash, prefetch 10': { queue: NO_BREAKER, jobs: batch(500), workers: 5, prefetch: 10, takes: 30, until: 2_000 },
  'two kills, prefetch 10': {
    queue: NO_BREAKER,
    jobs: batch(500),
    workers: 5,
    prefetch: 10,
    takes: 30,
    kills: [5, 10],
    until: 2_000,
  },
  'two kills, 10 consumers': {
    queue: NO_BREAKER,
    jobs: batch(500),
    workers: 5,
    consumers: 10,
    takes: 30,
    kills: [5, 10],
    until: 2_000,
  },
  'two kills, only those jobs': {
    queue: NO_BREAKER,
    jobs: batch(50),
    workers: 5,
    prefetch: 10,
    takes: 30,
    kills: [5, 10],
    until: 2_000,
  },
  'two kills, prefetch 50, serial': {
    queue: NO_BREAKER,
    jobs: batch(1_000),
    workers: 5,
    prefetch: 50,
    isSerial: true,
    kills: [0.5, 3],
  },
  'poison, prefetch 50': { queue: NO_BREAKER, jobs: poisonAmong(500, 500), workers: 1, prefetch: 50, failsAfter: 0.5 },
  'poison, 10 consumers': {
    queue: NO_BREAKER,
    jobs: poisonAmong(200, 200),
    workers: 1,
    consumers: 10,
    failsAfter: 0.5,
  },
  'poison, 10 connections in a process': {
    queue: NO_BREAKER,
    jobs: poisonAmong(200, 200),
    workers: 1,
    consumers: 10,
    hasThreads: true,
    failsAfter: 0.5,
  },
  'poison, long jobs': {
    queue: NO_BREAKER,
    jobs: poisonAmong(10, 10),
    workers: 1,
    consumers: 10,
    takes: 70,
    failsAfter: 3,
    until: 1_000,
  },
  'poison, slow restart': {
    queue: NO_BREAKER,
    jobs: poisonAmong(10, 10),
    workers: 1,
    prefetch: 10,
    takes: 5,
    failsAfter: 2,
    restartsAfter: 65,
  },
  'poison, limit 1': {
    queue: { ...NO_BREAKER, 'x-delivery-limit': 1 },
    jobs: poisonAmong(200, 200),
    workers: 3,
    prefetch: 10,
    failsAfter: 0.5,
  },
  'poison 1 %, prefetch 10': {
    queue: NO_BREAKER,
    jobs: poisonAmong(1_000, 100),
    workers: 3,
    prefetch: 10,
    failsAfter: 0.5,
    until: 1_500,
  },
  'poison 1 %, 10 consumers': {
    queue: NO_BREAKER,
    jobs: poisonAmong(1_000, 100),
    workers: 3,
    consumers: 10,
    failsAfter: 0.5,
    until: 1_500,
  },
  'poison 5 %, prefetch 10': {
    queue: NO_BREAKER,
    jobs: poisonAmong(400, 20),
    workers: 3,
    prefetch: 10,
    failsAfter: 0.5,
    until: 1_500,
  },
  'poison 5 %, serial': {
    queue: NO_BREAKER,
    jobs: poisonAmong(400, 20),
    workers: 3,
    prefetch: 10,
    isSerial: true,
    failsAfter: 0.5,
    until: 1_500,
  },
  'poison in an outage': { jobs: poisonAmong(600, 300), prefetch: 4, outage: [0, 140] },
};

/** The scenarios that also run with Celery's retries. */
const WITH_CELERY = [
  'outage, 0 % invalid',
  'outage, 5 % invalid',
  'outage of an hour',
  'outage, one worker',
  'outage, 20 workers, prefetch 10',
  'outage, time-outs of 60 s, 12 jobs',
  'outage, a job every 5 s',
  'outage, a job every 25 s',
  'outage, five jobs',
  'outage, one customer',
  'outage, one customer in order',
  'outage, 50 customers in order',
  'outage, one late success',
  'outage, broken worker of 2',
  'outage, cold bank',
  'flicker every 30 s, 30 jobs',
  'flicker every 30 s, backlog',
  'broken worker',
  '5 % invalid',
  '12 invalid, a job every 25 s',
];

/** Celery's default of three retries, with `retry_backoff=True`; and the delays of the manual. */
const CELERY_DELAYS = { 'quick retries': [1, 2, 4], 'slow retries': [5, 10, 20, 40] };

export const celeryScenarios = (ignoresMark: boolean): Readonly<Record<string, Scenario>> =>
  Object.fromEntries(
    Object.entries(CELERY_DELAYS).flatMap(([pace, delays]) =>
      WITH_CELERY.map(name => [
        `Celery, ${pace}: ${name}`,
        { ...REQUEUED[name]!, republishes: { delays, ignoresMark } },
      ]),
    ),
  );

export const SCENARIOS: Readonly<Record<string, Scenario>> = { ...REQUEUED, ...celeryScenarios(false) };
