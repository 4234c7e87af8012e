import type { Clock } from '../../lib/clock.ts';
import type { Opened } from './ends.ts';

/** The first and the longest delay between attempts. Each delay is twice as long as the previous one. */
export const PAUSE_MIN_MS = 1_000;
export const PAUSE_MAX_MS = 60_000;

export interface LineOptions<End> {
  /** Opens the end. `lost` reports that the end is lost, possibly before it is open. */
  readonly open: (lost: (reason: string) => void) => Promise<Opened<End>>;
  /** Undefined: the delays grow. */
  readonly pauseMs: number | undefined;
  readonly clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly opened: (end: End) => void;
  /** Called when an open end is lost. */
  readonly lost: (reason: string) => void;
  /** Called when `trouble` has changed. */
  readonly changed: () => void;
}

/** Keeps one end of a pump connected until `close`, with any number of attempts. */
export class Line<End extends { close(): void }> {
  readonly #options: LineOptions<End>;
  #end: End | undefined;
  #openedMs = 0;
  #failures = 0;
  #problem: string | undefined;
  #cancelPause: () => void = () => {};
  /** The current attempt. Undefined: the end must stay closed. */
  #attempt: symbol | undefined;

  constructor(options: LineOptions<End>) {
    this.#options = options;
  }

  /** Undefined while the end is not connected. */
  get end(): End | undefined {
    return this.#end;
  }

  /** Why the end is not connected, if that is known. */
  get trouble(): string | undefined {
    return this.#problem;
  }

  /** Whether the end is connected, or tries to connect. */
  get isWanted(): boolean {
    return this.#attempt !== undefined;
  }

  async connect(): Promise<void> {
    const attempt = Symbol();
    this.#attempt = attempt;
    let lostWhy: string | undefined;
    let mine: End | undefined;
    const opened = await this.#options.open(reason => {
      if (lostWhy !== undefined) return;
      lostWhy = reason;
      if (mine !== undefined && this.#end === mine) this.#lost(reason);
    });
    if (this.#attempt !== attempt) {
      if (opened.ok) opened.value.close();
      return;
    }
    if (!opened.ok) return this.#retry(opened.error);
    if (lostWhy !== undefined) return this.#retry(lostWhy);
    mine = opened.value;
    this.#end = mine;
    this.#openedMs = this.#options.clock.monotonicMs();
    this.#problem = undefined;
    this.#options.opened(mine);
    this.#options.changed();
  }

  /** Called after each transfer, so that the next delay is short. A connection alone proves nothing: the first message may break it. */
  proved(): void {
    this.#failures = 0;
  }

  /** Closes the end until `connect`. */
  close(): void {
    this.#attempt = undefined;
    this.#problem = undefined;
    this.#cancelPause();
    const end = this.#end;
    this.#end = undefined;
    end?.close();
  }

  #lost(reason: string): void {
    this.#end = undefined;
    if (this.#options.clock.monotonicMs() - this.#openedMs > PAUSE_MAX_MS) this.proved();
    this.#options.lost(reason);
    if (this.isWanted) this.#retry(reason);
  }

  #retry(reason: string): void {
    const { clock, pauseMs, changed } = this.#options;
    const grownMs = Math.min(PAUSE_MIN_MS * 2 ** this.#failures, PAUSE_MAX_MS);
    this.#failures++;
    this.#problem = reason;
    this.#cancelPause = clock.after(pauseMs ?? grownMs, () => void this.connect());
    changed();
  }
}
