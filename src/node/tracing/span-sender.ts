import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { ExportResult } from './collector.ts';
import { SpanBuffer, type SpanBufferOptions } from './span-buffer.ts';

export interface SpanSenderDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly send: (spans: Uint8Array) => Promise<ExportResult>;
  /** Returns a random number from 0 to below 1, so that nodes do not all reconnect to the collector at the same time. */
  readonly chance: () => number;
}

/** Spans are collected for this time, or until a batch is full. */
const GATHER_MS = 1_000;
/** The pause after the first failure. Each further pause is twice as long, up to the maximum. */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 30_000;

/** Sends spans to the collector in batches, one at a time. Spans without room in the buffer, and refused ones, are lost. */
export class SpanSender {
  readonly #deps: SpanSenderDependencies;
  readonly #buffer: SpanBuffer;
  #sent = 0;
  #lost = 0;
  #problem: string | undefined;
  /** The number of consecutive failures. */
  #failures = 0;
  /** The pause before the next request. */
  #pauseMs = GATHER_MS;
  #sending: Promise<void> | undefined;
  #cancelTimer: (() => void) | undefined;
  /** `closing` means that waiting spans are sent, and no more are accepted. */
  #state: 'open' | 'closing' | 'closed' = 'open';

  constructor(options: SpanBufferOptions, deps: SpanSenderDependencies) {
    this.#deps = deps;
    this.#buffer = new SpanBuffer(options);
  }

  /** The number of spans that the collector has accepted. */
  get sent(): number {
    return this.#sent;
  }
  get lost(): number {
    return this.#lost;
  }
  get waiting(): number {
    return this.#buffer.count;
  }
  /** Why the collector has not accepted all spans of the last batch. */
  get trouble(): string | undefined {
    return this.#problem;
  }

  add(span: string): void {
    if (this.#state !== 'open' || !this.#buffer.add(span)) this.#lost++;
    else if (this.#sending === undefined) {
      if (this.#buffer.batches > 1 && this.#failures === 0) this.#begin();
      else this.#sendIn(GATHER_MS);
    }
  }

  /** Resolves when all spans are sent, after a failure, or after the timeout. The remaining spans are lost. */
  async close(timeoutMs: number): Promise<void> {
    this.#state = 'closing';
    this.#cancelTimer?.();
    let cancel = (): void => {};
    const isLate = new Promise<void>(resolve => {
      cancel = this.#deps.clock.after(timeoutMs, resolve);
    });
    await Promise.race([isLate, this.#finish()]);
    cancel();
    this.#state = 'closed';
    this.#lost += this.#buffer.count;
    while (this.#buffer.count > 0) this.#buffer.removeFirst();
  }

  async #finish(): Promise<void> {
    await this.#sending;
    if (this.#failures === 0) await this.#send();
  }

  #sendIn(delayMs: number): void {
    this.#cancelTimer ??= this.#deps.clock.after(delayMs, () => this.#begin());
  }

  #begin(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#sending = this.#send().finally(() => {
      this.#sending = undefined;
      if (this.#state === 'open' && this.#buffer.count > 0) this.#sendIn(this.#pauseMs);
    });
  }

  /** Sends the first batch, and all further full ones. */
  async #send(): Promise<void> {
    do {
      const batch = this.#buffer.first();
      if (batch === undefined) return;
      const answer = await this.#deps.send(batch.bytes);
      // These spans are already counted as lost.
      if (this.#state === 'closed') return;
      this.#note(answer, batch.count);
      if (answer.kind === 'unavailable') return;
      this.#buffer.removeFirst();
    } while (this.#state === 'closing' || this.#buffer.batches > 1);
  }

  #note(answer: ExportResult, count: number): void {
    const { chance, logger } = this.#deps;
    const lost = answer.kind === 'accepted' ? answer.rejected : answer.kind === 'refused' ? count : 0;
    const isWhole = answer.kind === 'accepted' && lost === 0;
    if (answer.kind === 'accepted') this.#sent += count - lost;
    this.#lost += lost;
    if (answer.kind === 'unavailable') {
      const stepMs = Math.min(RETRY_MS * 2 ** this.#failures++, RETRY_MS_MAX);
      this.#pauseMs = Math.min(answer.retryAfterMs ?? 0, RETRY_MS_MAX) + stepMs * (0.5 + chance() / 2);
    } else {
      this.#failures = 0;
      this.#pauseMs = GATHER_MS;
    }
    const before = this.#problem;
    this.#problem = isWhole ? undefined : problemOf(answer);
    if (isWhole && before !== undefined) logger.info({}, 'the collector of spans accepts them again');
    if (!isWhole && before === undefined) logger.warn({}, `cannot report spans: ${this.#problem}`);
  }
}

const problemOf = (answer: ExportResult): string =>
  answer.kind === 'accepted' ? `the collector has rejected some of them: ${answer.reason}` : answer.reason;
