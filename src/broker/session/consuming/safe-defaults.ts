import { VERSIONS } from '../../../lib/versions.ts';
import { hasUsedOwnAttempts, type OwnRetries } from '../../../message/own-retries.ts';
import { Settlement } from '../../../queue/commands/commands.ts';
import { keepsAtLimit, type QueueConfig } from '../../../queue/commands/queue-config.ts';
import { pauseMsOf } from '../../../queue/rules/failing/retry-pause.ts';
import { delaysFailures } from '../../arguments/retry-delay.ts';
import type { Failure, SettleHow } from '../../port/broker.ts';

/**
 * Webhooks and `warren work` serve any queue, also one that was declared without a thought of failures. So they report failures with
 * `safeDefaults`: a queue without delays gets default ones, and a job that the queue would delete stays in it. The node knows the queue's
 * settings, and puts the delay into the command. The shard puts the job on hold when it has no attempt left, and no target.
 */

/** The longest default delay, and that of a job which stays in its queue. */
export const KEPT_DELAY_MS = 300_000;
const DEFAULT_DELAYS = { retries: { minMs: 5_000, multiplier: 2, maxMs: KEPT_DELAY_MS, jitter: 25 } };
const KEPT_DELAYS = { retries: { ...DEFAULT_DELAYS.retries, minMs: KEPT_DELAY_MS } };

/** How a client ends a delivery. */
export interface AskedEnd {
  readonly how: SettleHow;
  readonly failure: Failure | undefined;
}

export interface FailedJob {
  /** The number of failures before this one. Undefined: neither it nor `own` is known, because a lease reports this one to another node. */
  readonly failures: number | undefined;
  readonly own: OwnRetries | undefined;
}

const mayReachLimit = ({ deliveryLimit }: QueueConfig, { failures = Number.POSITIVE_INFINITY }: FailedJob): boolean =>
  deliveryLimit !== undefined && failures >= deliveryLimit;

/** What follows a failure with `safeDefaults`, unless a circuit breaker excuses it. */
export function resultOfFailure(
  config: QueueConfig,
  how: 'fail' | 'discard',
  job: FailedJob,
): 'retried' | 'dead-lettered' | 'kept' {
  if (how === 'discard') return config.deadLetter === undefined ? 'kept' : 'dead-lettered';
  if (!mayReachLimit(config, job) && !hasUsedOwnAttempts(job.own, (job.failures ?? 0) + 1)) return 'retried';
  return keepsAtLimit(config) ? 'dead-lettered' : 'kept';
}

/** The delay of a failed job in a queue without delays. `seed`: a number that differs between jobs, for the random part. */
export const defaultDelayMs = ({ failures = 0, own }: FailedJob, seed: number): number =>
  pauseMsOf(DEFAULT_DELAYS, Settlement.failed, failures + 1, seed, own);

export function withSafeDefaults(
  config: QueueConfig,
  asked: AskedEnd,
  job: FailedJob,
  seed: number,
  version: number,
): AskedEnd {
  if (!asked.failure?.safeDefaults) return asked;
  // A worker that may reach a node of 1.1.0 does not let a failure count that could delete its job.
  const how = asked.how === 'release' ? 'fail' : asked.how;
  if (how !== 'fail' && how !== 'discard') return asked;
  const failure = { ...asked.failure, keepsJob: version >= VERSIONS.v2_0_0 };
  if (resultOfFailure(config, how, job) === 'kept') {
    // The attempts of a job that may have a limit are counted, so that it does not run more often.
    const mayHaveLimit = (job.own?.attempts ?? config.deliveryLimit) !== undefined || job.failures === undefined;
    const counts = mayHaveLimit && (failure.keepsJob || keepsAtLimit(config) || !mayReachLimit(config, job));
    const pauseMs = pauseMsOf(KEPT_DELAYS, Settlement.failed, 1, seed);
    return { how: counts ? 'fail' : 'release', failure: { ...failure, pauseMs, isRecorded: true } };
  }
  if (how === 'discard' || failure.pauseMs || delaysFailures(config.retries)) return { how, failure };
  return { how, failure: { ...failure, pauseMs: defaultDelayMs(job, seed) } };
}

/** How a node returns a job that has used its own attempts, instead of passing it to a client. A shard that knows them decides itself. */
export const endOfUsedUpJob = (config: QueueConfig, isKnownToShard: boolean): AskedEnd => {
  if (isKnownToShard || keepsAtLimit(config)) return { how: isKnownToShard ? 'fail' : 'discard', failure: undefined };
  const reason = 'the job has no attempt left, and its queue has no dead-letter exchange';
  return { how: 'release', failure: { pauseMs: KEPT_DELAY_MS, reason, isRecorded: true } };
};
