import * as fc from 'fast-check';
import { TINY_BUNDLES } from '../../harness/cluster/tiny-bundles.ts';
import { namedSwarm } from './named-swarms.ts';
import { MUTABLE_KINDS, planArb } from './plan.ts';
import type { Report, Run } from './simulate.ts';
import { type DiskSwarm, type ExpirySwarm, type OutageSwarm, swarmArb } from './swarm.ts';

/** Draws whole runs. */
const runArb: fc.Arbitrary<Run> = fc.record({
  swarm: swarmArb(MUTABLE_KINDS),
  plan: planArb,
  seed: fc.nat(),
});

/** Runs of the ordinary swarm, or of one that has a name. */
const runsOf = (swarm: string | undefined): fc.Arbitrary<Run> =>
  swarm === undefined ? runArb : runArb.map(run => ({ ...run, swarm: namedSwarm(swarm, run.swarm) }));

/** The run that belongs to a number, in every process: what `test/standalone/simulate.ts` counts through. */
export const runOf = async (number: number, swarm?: string): Promise<Run> =>
  withLatest(number, (await fc.sample(runsOf(swarm), { seed: number, numRuns: 1 }))[0]!);

/** Adds features that are newer than the first release, each in some runs. */
async function withLatest(number: number, run: Run): Promise<Run> {
  const latest = {
    ...(number % 3 === 0 && { letters: [0.4, 0.7, 1][(number / 3) % 3]!, delays: number % 2 === 0 }),
    ...(hasLostRoutes(number) && { lostRoutes: true, queues: 3, expiry: SHORT_LIVES }),
    ...(number % 4 === 1 && { maxPriority: [1, 3, 255][Math.floor(number / 4) % 3]! }),
    ...(number % 5 === 2 && { doubles: [0.2, 0.6][number % 2]!, lastKept: number % 20 > 9 }),
    // In half of these there are priorities, too.
    ...((number % 8 === 1 || number % 8 === 2) && { policyMs: { min: 20, max: [200, 600, 2_000][number % 3]! } }),
    ...(number % 6 >= 4 && { histories: true }),
    ...(number % 4 === 2 && { progress: 0.5 }),
    // A consumer seldom holds messages when the plan disconnects it, because most plans keep the cluster from delivering.
    ...(number % 11 < 2 && { leaves: 0.4 }),
    ...(number % 7 === 3 && { accounts: [1, 4, 30][number % 3]! }),
    // Not in those with priorities, where there are no groups.
    ...(number % 7 === 5 && number % 4 !== 1 && { accounts: [2, 5, 30][number % 3]!, turns: true }),
    ...(number % 7 === 5 && number % 4 === 2 && { newTurns: true, policyMs: { min: 20, max: 600 } }),
    // With a higher prefetch, consumers hold messages from before an outage that succeed soon after it.
    ...(number % 7 === 6 && { outages: outagesOf(number), prefetchMax: [1, 1, 5][number % 3]! }),
    ...(number % 13 < 2 && { poisonLimit: [1, 2, 4][number % 3]! }),
    ...(number % 5 === 3 && {
      rests: { later: 0.2, laterMsMax: [50, 800][number % 2]!, pauseMs: [5, 60, 300][number % 3]!, pauseEveryMs: 700 },
    }),
  };
  const { workload, limits } = run.swarm;
  const slow = await slowDisksOf(number);
  return {
    ...run,
    swarm: {
      ...run.swarm,
      disk: { ...run.swarm.disk, restarts: number % 4, lostGroups: number % 4 > 0, ...slow },
      workload: { ...workload, ...latest },
      limits: {
        ...limits,
        ...(hasLostRoutes(number) && { letters: DEAD_LETTERS_MAX }),
        ...(number % 17 < 9 && { bundles: TINY_BUNDLES }),
        ...(slow.slowDisks && { segmentBytes: SLOW_SEGMENT_BYTES }),
      },
    },
  };
}

/** Each new segment costs several syncs. With segments of a few records, one write would wait for minutes, and not for a sync or two. */
const SLOW_SEGMENT_BYTES = 256 * 1024;

/** In one run of ten, any number of disks are slow. They are drawn apart from the rest of the run. */
async function slowDisksOf(number: number): Promise<Pick<DiskSwarm, 'slowDisks'>> {
  if (number % 10 !== 9) return {};
  const syncMs = fc.constantFrom(300, 700, 1_000, 3_000);
  const slowDisks = fc.record({
    fromMs: fc.integer({ min: 0, max: 10_000 }),
    syncMs: fc.oneof(
      fc.tuple(syncMs),
      fc.array(fc.oneof(syncMs, syncMs, fc.constant(0)), { minLength: 7, maxLength: 7 }),
    ),
  });
  return { slowDisks: (await fc.sample(slowDisks, { seed: number, numRuns: 1 }))[0]! };
}

const outagesOf = (number: number): OutageSwarm => ({
  circuitBreaker: [2, 3, 8][number % 3]!,
  deliveryLimit: [1, 2, 4, 4][number % 4]!,
  upMs: { min: 200, max: 4_000 },
  downMs: number % 2 === 0 ? { min: 500, max: 3_000 } : { min: 3_000, max: 20_000 },
  ...(number % 5 < 2 && { brokenConsumer: 0 }),
});

/** Among those with dead letters. */
const hasLostRoutes = (number: number): boolean => number % 9 === 6;
/** A small limit for the dead letters of a queue, and short lives of messages. */
const DEAD_LETTERS_MAX = 20;
const SHORT_LIVES: ExpirySwarm = {
  limitedQueues: 1,
  queueTtlMs: 100,
  limitedMessages: 0,
  messageTtlMsMax: 20,
  leasedQueues: 0,
  leaseMs: 1_500,
};

/** Describes a failed run: its last events, then the violation. */
export const describeFailure = ({ violation, trace }: Report): string =>
  `${trace.join('\n')}\n\n${violation?.stack ?? 'no violation'}`;
