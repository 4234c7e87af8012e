import { type Message, RETRY, type RetryOptions } from '../consuming/message.ts';
import { PROGRESS } from '../job-state/progress.ts';
import { checked } from '../values/checks.ts';
import { markClass, messageOf } from '../values/errors.ts';
import type { Value } from '../values/fields.ts';

/** The header by which job queues recognise duplicates, unless they name another. */
export const ID_HEADER = 'x-deduplication-header';

/** One attempt at a job, as its handler sees it. */
export interface Job {
  /** The job's id, which is the same in all attempts. Undefined only if another client has published the job without one. */
  readonly id: string | undefined;
  /** The number of this attempt, from 1. Attempts that did not count as failures are left out. */
  readonly attempt: number;
  /** The headers of the job's message, without those for deduplication and progress. */
  readonly headers: Readonly<Record<string, Value>>;
  /** Aborted after `timeoutMs`, when the job is cancelled, when no node renews its lease in time, and at the deadline of `stop`. */
  readonly signal: AbortSignal;
  /** The last value that this or an earlier attempt has saved with `saveProgress`. */
  readonly progress: unknown;
  /** Saves how far the job has come, for the next attempt and for `status`. Operators see `percent`, from 0 to 100. */
  saveProgress(progress: unknown, options?: { readonly percent?: number }): Promise<void>;
  /** Runs a part of the job, unless an earlier attempt has completed it. Returns its result, which is saved as JSON if it fits. Throws if this attempt is over. */
  step<Result>(name: string, run: () => Result | Promise<Result>): Promise<Result>;
}

/** Throw this error from a handler to choose the delay before the next attempt: `new RetryError({ afterMs: 60_000 })`. */
export class RetryError extends Error {
  override name = 'RetryError';
  /** The delay. 0: that of the queue. */
  readonly afterMs: number;
  /** Whether the attempt counts as a failure. */
  readonly counts: boolean;

  constructor(options?: RetryOptions) {
    const { afterMs = 0, counts = true, reason } = checked<RetryOptions>('RetryError', options, RETRY);
    super(messageOf(reason ?? 'the handler has asked for a retry'), { cause: reason });
    this.afterMs = afterMs;
    this.counts = counts;
  }
}
markClass(RetryError, 'RetryError');

export class Attempt implements Job {
  readonly #message: Message;
  readonly #idHeader: string | undefined;

  constructor(message: Message, idHeader: string | undefined) {
    this.#idHeader = idHeader;
    this.#message = message;
  }

  get id(): string | undefined {
    return this.#message.messageId ?? this.#message.correlationId;
  }

  get attempt(): number {
    return this.#message.failures + 1;
  }

  /** A handler may publish another job with these headers. That job must not be a duplicate, and must not skip its own steps. */
  get headers(): Readonly<Record<string, Value>> {
    const isOwn = (name: string): boolean => name === ID_HEADER || name === this.#idHeader || name.startsWith(PROGRESS);
    return Object.fromEntries(Object.entries(this.#message.headers).filter(([name]) => !isOwn(name)));
  }

  get signal(): AbortSignal {
    return this.#message.signal;
  }

  get progress(): unknown {
    return this.#message.progress;
  }

  // `saveProgress` and `step` are bound, because handlers take the job apart: `(data, { step }) => ...`.
  readonly saveProgress: Job['saveProgress'] = (progress, options) => this.#message.saveProgress(progress, options);
  readonly step: Job['step'] = (name, run) => this.#message.step(name, run);
}
