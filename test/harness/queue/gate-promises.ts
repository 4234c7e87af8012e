import { SeededRandom } from '../../../src/lib/random.ts';
import { Settlement } from '../../../src/queue/commands/commands.ts';
import { HELD_GROUPS_MAX } from '../../../src/queue/commands/limits.ts';
import type { QueueConfig } from '../../../src/queue/commands/queue-config.ts';
import { GateJobs, type Job, NEW, OLD, WAYS, type Way } from './gate-jobs.ts';
import { checkInvariants } from './invariants.ts';
import { QUEUE } from './shard-driver.ts';

/** The promises of the manual about deliveries that are held back. They say what a worker may get, and know nothing of the rules. */

const JOBS = 40;

/** Jobs for all workers, jobs that need the old release, and jobs that were lost twice with their worker. */
export const JOB_KINDS = ['plain', 'needing', 'suspect'] as const;

interface Hold {
  readonly promise: string;
  /** Whether the promise is kept if the new worker has got these jobs. */
  readonly isKept: (got: readonly string[]) => boolean;
  /** The number of jobs that it must get if nothing else holds them back. */
  readonly least?: number;
  readonly ways?: readonly Way[];
  /** Arguments of the declaration, and settings of a policy. */
  readonly declared?: Partial<QueueConfig>;
  readonly settings?: Partial<QueueConfig>;
  readonly job?: Job;
  /** Runs before the new worker connects, and after it. */
  readonly before?: (jobs: GateJobs) => void;
  readonly begin?: (jobs: GateJobs) => void;
  /** By default, the new worker asks for all jobs, and finishes them. */
  readonly work?: (jobs: GateJobs) => void;
}

const most = (count: number) => (got: readonly string[]) => got.length <= count;
const keepAll = (jobs: GateJobs): void => void jobs.ask(NEW, undefined, JOBS);
const CONSUMERS = WAYS.filter(way => way !== 'get');
const GROUPS = { groupHeader: 'account' };
const isAlone = (got: readonly string[]): boolean => got.length === 1 || !got.includes('suspect');

/** These promises apply whatever the workers do, so they are drawn together with all others. */
export const LIMITS = {
  pause: {
    promise: 'a paused queue delivers nothing',
    isKept: most(0),
    begin: jobs => jobs.order({ kind: 'pause', queue: QUEUE, isPaused: true }),
  },
  rate: {
    promise: 'a queue delivers at most its burst at once',
    isKept: most(12),
    least: 12,
    settings: { rate: { perSecond: 0.1, burst: 12 } },
  },
  'shared-limit': {
    promise: 'a queue delivers nothing while its shared limit does not exist',
    isKept: most(0),
    settings: { sharedLimit: 'bank' },
  },
  stopped: {
    promise: 'a stopped release gets no job, even if it is the last one',
    isKept: most(0),
    settings: { releaseStart: 5 },
    begin(jobs) {
      for (const release of ['1.2', '1.1']) jobs.order({ kind: 'share-release', queue: QUEUE, release, hasAll: false });
    },
  },
} satisfies Record<string, Hold>;

const OUTAGE: Hold = {
  promise: 'a queue with an open circuit delivers one job at a time as a probe',
  isKept: got => got.filter(body => body !== 'first').length <= 1,
  settings: { circuitBreaker: 2 },
  before: jobs => jobs.publish(2, () => ({ body: 'first' })),
  // Each worker fails one job, so neither is on probe.
  begin: jobs => void (jobs.ask(OLD, Settlement.failed) + jobs.ask(NEW, Settlement.failed)),
  work: jobs => void jobs.ask(NEW, Settlement.spared, JOBS),
};

export const SITUATIONS = {
  ...LIMITS,
  share: {
    promise: 'a new release gets its share while an earlier one could take the jobs',
    isKept: most(JOBS / 20),
    least: 1,
    settings: { releaseStart: 5 },
    work(jobs) {
      for (let i = 0; i < JOBS; i++) {
        jobs.ask(NEW, Settlement.settle, 2);
        jobs.ask(OLD, Settlement.settle);
      }
    },
  },
  needs: {
    promise: 'a job reaches no worker of an earlier release',
    isKept: most(0),
    job: { needs: '1.3' },
  },
  outage: OUTAGE,
  // An open circuit isolates no job, so here the jobs are lost before it opens.
  'outage-after-loss': {
    ...OUTAGE,
    begin(jobs) {
      const busy = [OLD, NEW].filter(worker => jobs.ask(worker, undefined) > 0);
      jobs.lose();
      for (const worker of busy) jobs.fail(worker);
    },
  },
  probes: {
    promise: 'a worker that fails while others succeed gets only probes',
    // Two failures, and the first probe.
    isKept: most(3),
    settings: { circuitBreaker: 2 },
    begin(jobs) {
      jobs.publish(JOBS);
      for (let i = 0; i < 4; i++) {
        jobs.ask(NEW, Settlement.failed);
        jobs.ask(OLD, Settlement.settle);
      }
    },
  },
  prefetch: {
    promise: 'a consumer holds no more jobs than its prefetch',
    isKept: most(3),
    ways: CONSUMERS,
    begin: jobs => void Object.assign(jobs, { prefetch: 3 }),
    work: keepAll,
  },
  'single-active': {
    promise: 'only the single active consumer gets jobs',
    isKept: most(0),
    ways: CONSUMERS,
    declared: { singleActive: true },
  },
  alone: {
    promise: 'a worker that has a suspect for its last attempt gets no other job',
    isKept: isAlone,
    declared: { deliveryLimit: 2 },
    work(jobs) {
      jobs.ask(NEW, undefined);
      jobs.publish(JOBS);
      keepAll(jobs);
    },
  },
  busy: {
    promise: 'a worker holds one suspect at a time',
    isKept: got => got.filter(body => body === 'suspect').length <= 1,
    work: keepAll,
  },
  group: {
    promise: 'only one job of a group is delivered at a time',
    isKept: most(1),
    declared: GROUPS,
    job: { group: 1 },
    work: keepAll,
  },
  regrouping: {
    promise: 'a lower concurrency of groups applies at once',
    isKept: most(1),
    declared: { ...GROUPS, groupConcurrency: JOBS },
    job: { group: 1 },
    work(jobs) {
      jobs.configure({ groupConcurrency: undefined });
      keepAll(jobs);
    },
  },
  'moved-consumers': {
    promise: 'a queue that has moved waits for its consumers',
    isKept: most(0),
    ways: CONSUMERS,
    before(jobs) {
      jobs.move();
      jobs.publish(JOBS);
    },
  },
  'moved-groups': {
    promise: 'a job waits for the earlier ones of its group in the former shard',
    isKept: most(0),
    ways: ['get'],
    declared: GROUPS,
    before(jobs) {
      jobs.publish(HELD_GROUPS_MAX + 1, i => ({ group: i + 1 }));
      jobs.move();
      jobs.publish(JOBS, i => ({ group: i + 1 }));
    },
  },
  'moved-rate': {
    promise: 'the rate that an operator sets applies to both shards of a moved queue together',
    isKept: most(0),
    ways: ['get'],
    before(jobs) {
      jobs.publish(JOBS);
      jobs.move();
      for (const shard of [jobs.former, jobs.driver])
        jobs.order({ kind: 'set-rate', queue: QUEUE, perSecond: 1 }, shard);
      jobs.publish(JOBS);
    },
    work(jobs) {
      for (let i = 0; i < JOBS; i++) if (jobs.isFormerEmpty()) jobs.ask(NEW, Settlement.settle);
    },
  },
} satisfies Record<string, Hold>;

export interface Draw {
  readonly situation: keyof typeof SITUATIONS;
  readonly limits: readonly (keyof typeof LIMITS)[];
  readonly way: Way;
  readonly kind: (typeof JOB_KINDS)[number];
}

/** Each situation with each of its ways, and each kind of jobs. */
export const SINGLE_DRAWS: readonly Draw[] = Object.entries<Hold>(SITUATIONS).flatMap(([name, { ways = WAYS }]) =>
  ways.flatMap(way => JOB_KINDS.map(kind => ({ situation: name as Draw['situation'], limits: [], way, kind }))),
);

/** The jobs that the new worker gets. The jobs of the drawn kind appear when the holds have begun. */
export function gotByNew(holds: readonly Hold[], way: Way, kind: Draw['kind']): readonly string[] {
  const jobs = new GateJobs(way, Object.assign({ deliveryLimit: 1_000 }, ...holds.map(({ declared }) => declared)));
  const job = (): Job => ({ body: kind, needs: kind === 'needing' ? '1.1' : undefined, ...holds[0]?.job });
  if (kind === 'suspect') {
    jobs.publish(JOBS, job);
    jobs.takeTwice();
  }
  jobs.configure(Object.assign({}, ...holds.map(({ settings }) => settings)));
  jobs.connect(OLD);
  for (const { before } of holds) before?.(jobs);
  jobs.connect(NEW);
  for (const { begin } of holds.toReversed()) begin?.(jobs);
  if (kind === 'suspect') jobs.lose();
  else jobs.publish(JOBS, job);
  if (holds[0]?.work === undefined) jobs.ask(NEW, Settlement.settle, JOBS);
  else holds[0].work(jobs);
  checkInvariants(jobs.driver.machine);
  return jobs.got;
}

export function brokenPromises({ situation, limits, way, kind }: Draw): string[] {
  const holds: readonly Hold[] = [SITUATIONS[situation], ...limits.map(name => LIMITS[name])];
  const got = gotByNew(holds, way, kind);
  const isBroken = ({ isKept, least = 0 }: Hold): boolean => !isKept(got) || (holds.length === 1 && got.length < least);
  return holds.filter(isBroken).map(({ promise }) => `${promise}, but the worker got ${got.length} by ${way}`);
}

/** Consecutive seeds go through all single draws. Every other round adds limits to them. */
export function runGate(seed: number): Draw & { readonly seed: number; readonly violation: string | undefined } {
  const random = new SeededRandom(seed);
  const isAlone = Math.floor(seed / SINGLE_DRAWS.length) % 2 === 0;
  const limits = (Object.keys(LIMITS) as Draw['limits']).filter(() => !isAlone && random.next() < 0.3);
  const draw = { ...SINGLE_DRAWS[seed % SINGLE_DRAWS.length]!, limits };
  try {
    return { seed, ...draw, violation: brokenPromises(draw)[0] };
  } catch (error) {
    return { seed, ...draw, violation: String(error) };
  }
}
