import { ARGUMENT_OF_OPTION, type QueueArgumentOptions } from '../../gen/queue-options.ts';
import { type Link, pathOf } from '../link/link.ts';
import { QUEUE, unitHints, withOptions } from '../queues/queue-declaration.ts';
import { type Checks, whole } from '../values/checks.ts';
import { WarrenError } from '../values/errors.ts';
import { type Schema, standardSchema } from './schema.ts';

/** The settings of a job queue. A call with any of them replaces all earlier ones; a call with none keeps them. */
export interface JobSettings
  extends Pick<
    QueueArgumentOptions,
    | 'rateLimit'
    | 'rateBurst'
    | 'groupRateLimit'
    | 'groupConcurrency'
    | 'groupTurns'
    | 'circuitBreaker'
    | 'deduplicationHeader'
  > {
  /** The maximum number of attempts, including the first. The job then moves to the queue `NAME.failed`. Default: 10. */
  readonly attempts?: number;
  /** The delay before the first retry. Default: 5 seconds. */
  readonly retryAfterMs?: number;
  /** The maximum delay before a retry. Default: one hour, or `retryAfterMs` if that is longer. */
  readonly retryAfterMsMax?: number;
  /** The factor between one delay and the next, a whole number. Default: 2. */
  readonly retryMultiplier?: number;
  /** The random part of each delay, in percent. Default: 20. */
  readonly retryJitter?: number;
  /** The time for which states and results of ended jobs are kept: `12h`, `7D`. Default: one day. */
  readonly track?: string;
  /** The maximum number of kept states. Default: 100,000. */
  readonly trackMax?: number;
  /** The time for which a job with the same id is a duplicate, up to 7 days. Default: one day. */
  readonly cacheTtlMs?: number;
  /** The maximum number of ids that are kept to recognise duplicates. Default: 100,000. */
  readonly cacheSize?: number;
  /** With this number of waiting jobs, the queue refuses new ones. Default: no limit. */
  readonly maxMessages?: number;
}

/** The options of `Warren.jobs`. `groupHeader` and `maxPriority` are fixed when the queue is created. */
export interface JobsOptions<Data = unknown, Input = Data>
  extends JobSettings,
    Pick<QueueArgumentOptions, 'groupHeader' | 'maxPriority'> {
  /** Checks the data of each job when it is published, and before it runs. The handler gets the schema's output. */
  readonly schema?: Schema<Input, Data>;
}

export const JOBS: Checks<JobsOptions> = {
  attempts: whole(1, 2 ** 31),
  retryAfterMs: QUEUE.retryAfterMs,
  retryAfterMsMax: QUEUE.retryAfterMsMax,
  retryMultiplier: QUEUE.retryMultiplier,
  retryJitter: QUEUE.retryJitter,
  track: QUEUE.track,
  trackMax: QUEUE.trackMax,
  cacheTtlMs: QUEUE.cacheTtlMs,
  cacheSize: QUEUE.cacheSize,
  deduplicationHeader: QUEUE.deduplicationHeader,
  maxMessages: QUEUE.maxMessages,
  rateLimit: QUEUE.rateLimit,
  rateBurst: QUEUE.rateBurst,
  groupRateLimit: QUEUE.groupRateLimit,
  groupConcurrency: QUEUE.groupConcurrency,
  groupTurns: QUEUE.groupTurns,
  circuitBreaker: QUEUE.circuitBreaker,
  groupHeader: QUEUE.groupHeader,
  maxPriority: QUEUE.maxPriority,
  schema: standardSchema,
};

const { deliveryLimit, ...ARGUMENTS } = ARGUMENT_OF_OPTION;
/** Settings have the keys of policies: the name of the argument without `x-`. */
const KEYS: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries({ ...ARGUMENTS, attempts: deliveryLimit })
    .filter(([option]) => option in JOBS)
    .map(([option, name]) => [option, name.slice('x-'.length)]),
);

/** The arguments of a queue that its publishers must know, whichever call has set them. */
export interface EffectiveArguments {
  readonly 'x-group-header'?: string;
  readonly 'x-deduplication-header'?: string;
  readonly 'x-max-priority'?: number;
  readonly 'x-queue-type'?: string;
}

export interface Declaration {
  readonly effective: EffectiveArguments;
  /** Publishers are meant to give no settings, so only a worker reports that earlier ones stay. */
  readonly workerWarning: string | undefined;
}

export async function declareJobQueue(link: Link, name: string, options: JobsOptions): Promise<Declaration> {
  const { schema: _, groupHeader, maxPriority, ...given } = options;
  if (given.attempts !== undefined) given.attempts--;
  const settings = Object.entries(given).map(([option, value]) => [KEYS[option], value]);
  const request = {
    settings: settings.length === 0 ? undefined : Object.fromEntries(settings),
    arguments: { [ARGUMENTS.groupHeader]: groupHeader, [ARGUMENTS.maxPriority]: maxPriority },
  };
  const path = pathOf('warren/job-queues/:vhost/:queue', link.vhost, name);
  const answer = await link.api('PUT', path, request).catch((error: WarrenError) => {
    throw explained(error, options);
  });
  for (const warning of answer.warnings) link.notices.warn(`queue '${name}': ${withOptions(warning, KEYS)}`);
  const kept = answer.kept_settings && withOptions(JSON.stringify(answer.kept_settings), KEYS);
  return {
    effective: answer.effective_arguments,
    workerWarning:
      kept && `queue '${name}': this worker gives no settings, so those of an earlier declaration stay: ${kept}`,
  };
}

function explained({ code, message }: WarrenError, options: JobsOptions): WarrenError {
  const tooOld = 'job queues need Warren 0.7.0 or later on all nodes, and a finished upgrade';
  return new WarrenError(
    code,
    code === 'NOT_IMPLEMENTED' ? tooOld : withOptions(withOptions(message, KEYS)) + unitHints(options),
  );
}
