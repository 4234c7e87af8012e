import { types } from 'node:util';
import { BACKGROUND, DELAY_MAX_MS } from '../../lib/clock.ts';
import { printable } from '../../lib/printable.ts';
import { type Consumer, DISPOSAL, STOP, type StopOptions } from '../consuming/consumer.ts';
import type { Hold } from '../consuming/hold.ts';
import { acknowledgement, Message, withoutResult } from '../consuming/message.ts';
import type { Broker } from '../queues/broker.ts';
import { reasonOf } from '../values/causes.ts';
import { type Checks, callback, checked, milliseconds, whole } from '../values/checks.ts';
import { type ErrorCode, messageOf, WarrenError } from '../values/errors.ts';
import { PermanentError } from '../values/permanent-error.ts';
import { inSpan } from '../values/tracing.ts';
import { Attempt, type Job, RetryError } from './job.ts';

/** The options of a worker, for `Jobs.work`. */
export interface WorkOptions {
  /** The maximum number of jobs that this worker runs at a time. Default: 1. */
  readonly concurrency?: number;
  /**
   * The time limit for one attempt, in milliseconds from the start of the handler, at most a day. When it has passed, `job.signal` is
   * aborted; if the handler still runs 5 seconds later, the attempt fails. Time in which `step` and `saveProgress` wait for the broker does
   * not count. Default: no limit.
   */
  readonly timeoutMs?: number;
  /** Decides whether an error of the handler is permanent. If it returns true, the job is dead-lettered at once instead of retried. */
  readonly isPermanent?: (error: unknown) => boolean;
}

const CONCURRENCY_MAX = 65_535;
/** The time in which a handler must end after its timeout. */
const GRACE_MS = 5_000;
/** The interval at which a timeout looks whether a save still waits. */
const WAIT_STEP_MS = 20;

export const WORK: Checks<WorkOptions> = {
  concurrency: whole(1, CONCURRENCY_MAX),
  timeoutMs: milliseconds(DELAY_MAX_MS, 1),
  isPermanent: callback,
};

interface WorkerSettings extends WorkOptions {
  /** The header in which the queue finds ids, if it names one. */
  readonly idHeader: string | undefined;
}

/** Runs an attempt with the parsed JSON of its job. */
type Handle = (data: unknown, job: Job) => unknown;

/** A worker, as `Jobs.work` returns it. It runs the jobs of one queue until it is stopped. */
export class Worker {
  /**
   * Resolves when the worker has stopped. Rejects if the worker cannot continue, for example because its queue was deleted or its user
   * has lost a permission. If you do not handle that rejection, Node.js ends the process.
   */
  readonly ended: Promise<void>;
  readonly #broker: Broker;
  readonly #queue: string;
  readonly #handle: Handle;
  readonly #options: WorkerSettings;
  readonly #messages: Consumer;

  constructor(broker: Broker, queue: string, handle: Handle, options: WorkerSettings) {
    this.#broker = broker;
    this.#queue = queue;
    this.#handle = handle;
    this.#options = options;
    const { concurrency = 1 } = options;
    let end: (error?: WarrenError) => void = () => {};
    this.ended = new Promise((resolve, reject) => {
      end = error => (error === undefined || error.code === 'CLOSED' ? resolve() : reject(error));
    });
    this.#messages = broker.consume(queue, { prefetch: concurrency }, end);
    for (let i = 0; i < concurrency; i++) this.#loop().catch(end);
  }

  /**
   * Stops the worker gracefully: it takes no further job, and waits for the running ones. Jobs that still run after `timeoutMs` are
   * requeued, which does not count as a failed attempt.
   */
  async stop(options?: StopOptions): Promise<void> {
    await this.#messages.stop(checked<StopOptions>('stop', options, STOP));
  }

  /** Supports `await using`: calls `stop`, and waits up to 20 seconds for running jobs. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop(DISPOSAL);
  }

  async #loop(): Promise<void> {
    const { otel } = this.#broker;
    for await (const message of this.#messages) {
      const job = new Attempt(message, this.#options.idHeader);
      const hold = Message.hold(message);
      hold.onAbort = reason => this.#report('WARNING', job, `is aborted, because ${reason.message}`, reason);
      const run = (): Promise<unknown> => this.#withinTime(job, hold, this.#run(message, job));
      const running = otel
        ? inSpan(otel, 'process', { queue: this.#queue, id: job.id, headers: message.headers }, run)
        : run();
      await running.then(
        result => this.#done(message, job, result),
        error => this.#failed(message, job, error),
      );
    }
  }

  async #run(message: Message, job: Job): Promise<unknown> {
    let data: unknown;
    try {
      data = message.json();
    } catch (cause) {
      throw new PermanentError(`the job is not valid JSON: ${messageOf(cause)}`, { cause });
    }
    return this.#handle(data, job);
  }

  #withinTime(job: Job, hold: Hold, running: Promise<unknown>): Promise<unknown> {
    const { timeoutMs } = this.#options;
    if (timeoutMs === undefined) return running;
    return new Promise((resolve, reject) => {
      let late: WarrenError | undefined;
      let cancel = afterOwnTime(hold, timeoutMs, () => {
        late = new WarrenError('TIMEOUT', `timeout after ${timeoutMs} ms`);
        hold.abort(late);
        cancel = afterOwnTime(hold, GRACE_MS, () => {
          this.#report('TIMEOUT', job, 'ignores its signal: the handler is abandoned, and may overlap its retry');
          reject(late);
        });
      });
      // An aborted library throws an error of its own, which does not name the timeout.
      const failed = (error: unknown): void =>
        reject(error instanceof PermanentError || error instanceof RetryError ? error : (late ?? error));
      void running.then(resolve, failed).then(() => cancel());
    });
  }

  #done(message: Message, job: Job, result: unknown): void {
    // Bytes would come back as a string whenever they are valid UTF-8.
    const settled =
      ArrayBuffer.isView(result) || types.isAnyArrayBuffer(result)
        ? withoutResult('a job returns JSON, so encode bytes as a string')
        : acknowledgement(result, this.#broker.link.notices.warn);
    const { state, knownReason } = Message.hold(message);
    if (!Message.settle(message, settled)) {
      const when = state === 'aborted' ? 'its signal was aborted' : 'this worker lost it';
      this.#report('WARNING', job, `has ended after ${when}, so it can run again`);
      return;
    }
    if (settled.reason !== '') this.#report('WARNING', job, `is done, but ${settled.reason}`);
    if (knownReason !== undefined)
      this.#report(
        'WARNING',
        job,
        `may be incomplete: its handler has returned after an abort (${knownReason.message})`,
      );
  }

  #failed(message: Message, job: Job, thrown: unknown): void {
    const step = Message.unsavedStep(message);
    const reason =
      step === undefined
        ? thrown
        : new PermanentError(
            `step '${step}' has succeeded, but is not saved, so the job is not retried: ${reasonOf(thrown)}`,
            {
              cause: thrown,
            },
          );
    const { afterMs = 0, counts = true } = reason instanceof RetryError ? reason : {};
    const isPermanent = !(reason instanceof RetryError) && this.#isPermanent(job, reason);
    const isHeld = isPermanent ? message.reject({ reason }) : message.retry({ afterMs, counts, reason });
    const { knownReason } = Message.hold(message);
    // Otherwise the next line names the timeout.
    if (knownReason?.code === 'TIMEOUT' && !(isHeld && reason === knownReason))
      this.#report('WARNING', job, `was aborted by its ${knownReason.message}`);
    if (isHeld && counts)
      this.#report('JOB_FAILED', job, `has failed in attempt ${job.attempt}: ${reasonOf(reason)}`, reason);
  }

  /** Only `true` counts: the promise of an asynchronous function would dead-letter every job. */
  #isPermanent(job: Job, error: unknown): boolean {
    try {
      return error instanceof PermanentError || this.#options.isPermanent?.(error) === true;
    } catch (cause) {
      this.#report('WARNING', job, `is retried, because isPermanent has failed: ${messageOf(cause)}`, cause);
      return false;
    }
  }

  #report(code: ErrorCode, { id }: Job, text: string, cause?: unknown): void {
    const job = id === undefined ? 'a job' : `job '${printable(id)}'`;
    this.#broker.link.notices.error(new WarrenError(code, `${job} of queue '${this.#queue}' ${text}`, { cause }));
  }
}

/** Calls `then` when the handler has had this time, without its waits for the broker. The returned function cancels the call. */
function afterOwnTime(hold: Hold, delayMs: number, then: () => void): () => void {
  const ownMs = (): number => performance.now() - hold.waitedMs;
  const endMs = ownMs() + delayMs;
  const check = (): void => {
    const leftMs = endMs - ownMs();
    if (leftMs < 1) then();
    else cancel = BACKGROUND.after(hold.isWaiting ? Math.max(leftMs, WAIT_STEP_MS) : leftMs, check);
  };
  let cancel = BACKGROUND.after(delayMs, check);
  return () => cancel();
}
