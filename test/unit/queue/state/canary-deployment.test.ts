import { expect, it } from 'vitest';
import { CANARY_ENDS_MIN, CANARY_MS_MIN, CANARY_STEPS } from '../../../../src/queue/commands/limits.ts';
import { CanaryDeployment, FULL_SHARE } from '../../../../src/queue/state/canary-deployment.ts';
import { FIRST_SEED, runs, shareOf } from '../../../harness/runs.ts';

const DEPLOYS = runs(1_000);
/** One in 100 verdicts may be wrong. Few deploys exceed that share by chance. */
const WRONG_MAX = Math.max(DEPLOYS / 100, 5);

/** The same numbers from 0 to below 1 for the same seed. */
const dice = (seed: number) => (): number => {
  seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
  return (Math.imul(seed ^ (seed >>> 15), 0x2c1b3c6d) >>> 0) / 2 ** 32;
};

/** Deploys a release beside one without a past. Returns the jobs that it had when it was stopped; undefined if it was not. */
function deploy(random: () => number, perMinute: number, oldRate: number, newRate: number): number | undefined {
  const canary = new CanaryDeployment();
  canary.add('old', FULL_SHARE, 0);
  canary.add('new', 5, 0);
  const [old, own] = [canary.known.get('old')!, canary.known.get('new')!];
  for (let job = 0; own.share < FULL_SHARE; job++) {
    const taker = canary.hasCapacity(own) ? own : old;
    const isFailure = random() < (taker === own ? newRate : oldRate);
    canary.deliveries++;
    taker.given++;
    taker.ended++;
    if (isFailure) taker.failed++;
    else taker.done++;
    canary.compare(taker, isFailure);
    const nowMs = (job * 60_000) / perMinute;
    const mayGrow = own.ended >= CANARY_ENDS_MIN && nowMs >= own.sinceMs + CANARY_MS_MIN;
    if (taker === old) continue;
    const verdict = canary.verdictOf(own);
    if (verdict === 'faulty') return own.done + own.failed;
    if (verdict === 'doubtful' || !mayGrow) continue;
    canary.endStep(own);
    canary.set(own, CANARY_STEPS.find(step => step > own.share)!, nowMs);
  }
  return undefined;
}

const CASES = [100, 1_000, 10_000].flatMap(perMinute => [0, 0.01, 0.1].map(rate => [perMinute, rate] as const));

it.each(shareOf(CASES))(
  `at %d jobs a minute with a failure rate of %d, stops faulty releases and not healthy ones (seed ${FIRST_SEED})`,
  (perMinute, rate) => {
    const random = dice(FIRST_SEED + perMinute + rate * 100);
    const stops = (newRate: number) => Array.from({ length: DEPLOYS }, () => deploy(random, perMinute, rate, newRate));
    const healthy = stops(rate).filter(jobs => jobs !== undefined).length;
    const missed = stops(rate + 0.3).filter(jobs => jobs === undefined || jobs > 100).length;
    expect(healthy).toBeLessThanOrEqual(WRONG_MAX);
    expect(missed).toBeLessThanOrEqual(WRONG_MAX);
  },
);
