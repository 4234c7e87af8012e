import type { Clock } from '../../lib/clock.ts';

export interface KeepAliveDependencies {
  readonly clock: Clock;
  /** Whether the socket is not being read, so that the client cannot show that it is alive (R30). */
  readonly isExcused: () => boolean;
  readonly silent: () => void;
}

/** Detects a silent client with one timer, which checks the clock when it ends. */
export class KeepAlive {
  readonly #timeoutMs: number;
  readonly #deps: KeepAliveDependencies;
  #heardMs: number;
  #cancel!: () => void;

  constructor(timeoutMs: number, deps: KeepAliveDependencies) {
    this.#timeoutMs = timeoutMs;
    this.#deps = deps;
    this.#heardMs = deps.clock.monotonicMs();
    this.#checkAfter(timeoutMs);
  }

  heard(): void {
    this.#heardMs = this.#deps.clock.monotonicMs();
  }

  stop(): void {
    this.#cancel();
  }

  #checkAfter(delayMs: number): void {
    const { clock, isExcused, silent } = this.#deps;
    this.#cancel = clock.after(delayMs, () => {
      if (isExcused()) this.heard();
      const leftMs = this.#heardMs + this.#timeoutMs - clock.monotonicMs();
      if (leftMs > 0) this.#checkAfter(leftMs);
      else silent();
    });
  }
}
