import { BARRIER_HEADER, BATCH_HEADER, PARENT_QUEUE_HEADER, PARTS_HEADER } from '../../message/batch.ts';
import { ID_HEADER, KEY_HEADER, keyOf, PUBLISH_TIME, RUN_HEADER } from '../../message/job-key.ts';
import { RETRY_HEADERS } from '../../message/own-retries.ts';
import { type Message, RETRY, type RetryOptions } from '../consuming/message.ts';
import { PROGRESS } from '../job-state/progress.ts';
import { mayBeUnawaited } from '../link/unawaited.ts';
import type { AsJson, AsSaved } from '../values/arriving-types.ts';
import { type Checks, checked, flag } from '../values/checks.ts';
import { brandClass, invalid, messageOf } from '../values/errors.ts';
import type { Value } from '../values/fields.ts';
import { PermanentError } from '../values/permanent-error.ts';
import { type FinalJob, type Parent, partResults, publishBatch } from './batch.ts';
import type { PartQueue } from './batch-publisher.ts';
import { ownAttempts } from './retry-rules.ts';

const OWN_HEADERS: ReadonlySet<string> = new Set([
  ID_HEADER,
  KEY_HEADER,
  PUBLISH_TIME,
  ...Object.values(RETRY_HEADERS),
]);
/** A job with these headers would join the batch. */
const BATCH_HEADERS: ReadonlySet<string> = new Set([BATCH_HEADER, BARRIER_HEADER, PARTS_HEADER, PARENT_QUEUE_HEADER]);

/** The current attempt at a job. A worker's handler gets it as its second argument. */
export interface Job {
  /**
   * The job's id, which is the same in all attempts, and so suits as an idempotency key. It is undefined only if the job was published
   * without an id, for example by an AMQP client. A handler that reads it then, and runs a step, gets a `PermanentError`.
   */
  readonly id: string | undefined;
  /** The key that the job was published with, or the `id` of its schedule. Earlier and later jobs may have the same one. */
  readonly key: string | undefined;
  /** The name that the job was published with, if any. */
  readonly name: string | undefined;
  /** When the job was published, in whole seconds by its publisher's clock. It is undefined if the publisher has set no timestamp. */
  readonly publishedAt: Date | undefined;
  /** The number of this attempt, starting at 1. Earlier attempts that did not count as failures, such as at a shutdown, are not counted. */
  readonly attempt: number;
  /**
   * The maximum number of attempts: the job's own `attempts` or the queue's, whichever is less, or Infinity if there is no limit. If the
   * handler throws while `attempt >= maxAttempts`, the job is dead-lettered.
   */
  readonly maxAttempts: number;
  /** The headers that the job was published with, except those that the client uses for deduplication, retries and progress. */
  readonly headers: Readonly<Record<string, Value>>;
  /**
   * A signal to stop working on the job. It is aborted when the worker's `timeoutMs` has passed, when the job is cancelled, when `stop`
   * reaches its timeout, or when the worker has lost contact with the cluster and another worker may get the job. A handler that
   * has read it, and returns after an abort, has not succeeded.
   */
  readonly signal: AbortSignal;
  /** The value that this or an earlier attempt has last saved with `saveProgress`. It is undefined if there is none. */
  readonly progress: unknown;
  /**
   * Saves a checkpoint of at most 4 KiB for this job. The next attempt finds it in `progress`, and `JobHandle.status` returns it.
   * `percent`, from 0 to 100, is shown to operators.
   */
  saveProgress(progress: unknown, options?: { readonly percent?: number }): Promise<void>;
  /**
   * Runs a named part of the job and saves its result, so that a later attempt skips that part. Each attempt gets the same copy of the
   * result, in which dates, bytes, `bigint`, maps and sets survive. An interrupted step runs again.
   * Throws if this attempt has already ended.
   */
  step<Result>(name: string, run: () => Result | Promise<Result>): Promise<AsSaved<Result>>;
  /**
   * Publishes each item as a job (a part), and then a final job, which runs when all parts have succeeded. `queue` needs the option
   * `batches: true`. Resolves when all are stored. A later attempt continues where this one has ended, so `items` must then be the same,
   * in the same order. A job has at most one batch, and a part has none.
   */
  batch<Input>(
    queue: PartQueue<Input>,
    items: Iterable<NoInfer<Input>> | AsyncIterable<NoInfer<Input>>,
    final: FinalJob<NoInfer<Input>>,
  ): Promise<void>;
  /**
   * In the final job of a batch, yields the result of each part, in the order of the items. It throws `NO_RESULT` at a part that was
   * cancelled or deleted, or whose result is gone. The results do not expire before the final job has ended.
   */
  partResults<Result = unknown>(): AsyncIterable<AsJson<Result>>;
}

interface RetryErrorOptions extends RetryOptions {
  /**
   * If true, the whole queue starts no job for `afterMs`, on any worker, as a provider's `Retry-After` asks. It needs `afterMs`. Default:
   * false.
   */
  readonly pausesQueue?: boolean;
}

const RETRY_ERROR: Checks<RetryErrorOptions> = { ...RETRY, pausesQueue: flag };

/** Throw this error from a handler to choose the delay before the next attempt: `new RetryError({ afterMs: 60_000 })`. */
export class RetryError extends Error {
  override name = 'RetryError';
  /** The delay before the next attempt in milliseconds. 0 means the queue's retry delay. */
  readonly afterMs: number;
  /** Whether this attempt counts towards the job's maximum number of attempts. */
  readonly counts: boolean;
  /** Whether the whole queue waits for `afterMs`. */
  readonly pausesQueue: boolean;

  constructor(options?: RetryErrorOptions) {
    const {
      afterMs,
      counts = true,
      pausesQueue = false,
      reason,
    } = checked<RetryErrorOptions>('RetryError', options, RETRY_ERROR);
    if (pausesQueue && afterMs === undefined) throw invalid("'pausesQueue' needs 'afterMs'");
    super(messageOf(reason ?? 'the handler has asked for a retry'), { cause: reason });
    this.afterMs = afterMs ?? 0;
    this.counts = counts;
    this.pausesQueue = pausesQueue;
  }
}
brandClass(RetryError, 'RetryError');

/** All such jobs would have one idempotency key, such as `undefined/charge`, and a bank would execute only the first. */
const stepWithoutId = (): PermanentError =>
  new PermanentError('the handler has steps and reads job.id, but this job has no id: publish it with a message id');

/** Where a worker gets its jobs. */
type Source = Pick<Parent, 'broker' | 'queue'>;

export class Attempt implements Job {
  readonly #message: Message;
  readonly #idHeader: string | undefined;
  readonly #queueAttempts: number;
  readonly #source: Source;
  #hasBatch = false;
  #hasReadMissingId = false;
  #runningSteps = 0;

  constructor(message: Message, idHeader: string | undefined, queueAttempts: number, source: Source) {
    this.#source = source;
    this.#queueAttempts = queueAttempts;
    this.#idHeader = idHeader;
    this.#message = message;
  }

  /** Internal to the client: returns the id without the effects of a handler's read. */
  static idOf(job: Attempt): string | undefined {
    return job.#message.messageId ?? job.#message.correlationId;
  }

  get id(): string | undefined {
    const id = Attempt.idOf(this);
    if (id !== undefined) return id;
    if (this.#runningSteps > 0) throw stepWithoutId();
    this.#hasReadMissingId = true;
    return undefined;
  }

  get key(): string | undefined {
    return keyOf(this.#message.messageId, name => this.#message.headers[name]);
  }

  get name(): string | undefined {
    return this.#message.type;
  }

  get publishedAt(): Date | undefined {
    return this.#message.timestamp;
  }

  get maxAttempts(): number {
    return Math.min(ownAttempts(this.#message.headers), this.#queueAttempts);
  }

  get attempt(): number {
    return this.#message.failures + 1;
  }

  /**
   * Returns the headers without the client's internal ones. A handler may copy the headers to a new job, which would otherwise be dropped
   * as a duplicate, or inherit this job's progress and retry options.
   */
  get headers(): Readonly<Record<string, Value>> {
    const isOfBatch = BATCH_HEADER in this.#message.headers;
    const isOwn = (name: string): boolean =>
      OWN_HEADERS.has(name) ||
      (isOfBatch && BATCH_HEADERS.has(name)) ||
      name === this.#idHeader ||
      name.startsWith(PROGRESS);
    const headers = Object.fromEntries(Object.entries(this.#message.headers).filter(([name]) => !isOwn(name)));
    // Handlers may read this header, but must not copy it: beside `x-death`, it would keep a new job from being deduplicated.
    if (Attempt.idOf(this) !== undefined && headers[RUN_HEADER] === this.id)
      Object.defineProperty(headers, RUN_HEADER, { enumerable: false });
    return headers;
  }

  get signal(): AbortSignal {
    return this.#message.signal;
  }

  get progress(): unknown {
    return this.#message.progress;
  }

  /**
   * Returns the job's fields for logging. `signal` is left out, because reading that getter has a side effect: the client then gives up the
   * job if its lease cannot be renewed in time.
   */
  toJSON(): unknown {
    const { key, name, publishedAt, attempt, maxAttempts, headers, progress } = this;
    const fields = { ...this, id: Attempt.idOf(this), key, name, publishedAt, attempt, maxAttempts, headers, progress };
    return JSON.parse(JSON.stringify(fields, (_, value: unknown) => (typeof value === 'bigint' ? `${value}` : value)));
  }

  // The methods are bound, because handlers take the job apart: `(data, { step }) => ...`.
  readonly saveProgress: Job['saveProgress'] = (progress, options) => this.#message.saveProgress(progress, options);
  readonly step: Job['step'] = (name, run, ...none) => {
    const needsWatch = Attempt.idOf(this) === undefined && typeof run === 'function';
    return this.#message.step(name, needsWatch ? () => this.#runWithoutId(run) : run, ...none);
  };
  readonly batch: Job['batch'] = (...call) =>
    mayBeUnawaited('batch', this.#batch(...call), this.#source.broker.link.notices);
  readonly partResults = (() => partResults(this.#parent)) as Job['partResults'];

  get #parent(): Parent {
    return { ...this.#source, id: Attempt.idOf(this), message: this.#message };
  }

  async #runWithoutId<Result>(run: () => Result | Promise<Result>): Promise<Result> {
    if (this.#hasReadMissingId) throw stepWithoutId();
    this.#runningSteps++;
    try {
      return await run();
    } finally {
      this.#runningSteps--;
    }
  }

  async #batch(...call: Parameters<Job['batch']>): Promise<void> {
    if (this.#hasBatch) throw new PermanentError('a job has at most one batch; its final job can begin the next one');
    this.#hasBatch = true;
    await publishBatch(this.#parent, ...call).catch(error => {
      this.#hasBatch = false;
      throw error;
    });
  }
}
