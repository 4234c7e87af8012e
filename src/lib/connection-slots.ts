import type { Clock } from './clock.ts';
import type { Logger } from './logger.ts';

export interface ConnectionSlotsOptions {
  readonly connectionsMax: number;
  /** For operators: the setting of this maximum, and how to raise it. */
  readonly advice: string;
}

/** The share of the places that requests that wait leave to other clients. */
const OTHERS_SHARE = 1 / 8;
/** The minimum time between two lines in the log about refused connections. */
const REPORT_MS = 60_000;
/** Refusals are a problem until there has been none for this time. */
const REFUSING_MS = 60_000;

/** Limits the number of client connections of this node, over all protocols. */
export class ConnectionSlots {
  readonly #options: ConnectionSlotsOptions;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #logger: Logger;
  #taken = 0;
  #refused = 0;
  #refusedMs = Number.NEGATIVE_INFINITY;
  #reportedMs = Number.NEGATIVE_INFINITY;

  constructor(options: ConnectionSlotsOptions, deps: { readonly clock: Pick<Clock, 'monotonicMs'>; logger: Logger }) {
    this.#options = options;
    this.#clock = deps.clock;
    this.#logger = deps.logger;
  }

  /** The message for clients that are refused. */
  get refusal(): string {
    return `this node has its maximum of ${this.#options.connectionsMax} connections`;
  }

  /** The limit at which clients were refused within the last minute. Undefined: none was refused. */
  get reachedLimit(): string | undefined {
    return this.#clock.monotonicMs() - this.#refusedMs < REFUSING_MS ? this.#options.advice : undefined;
  }

  /** Returns whether the connection is accepted; if so, `leave` must follow. `more` raises the maximum for this kind of client. */
  enter(more = 0): boolean {
    if (this.#taken < this.#options.connectionsMax + more) {
      this.#taken++;
      return true;
    }
    this.countRefusal();
    return false;
  }

  /** Like `enter`, for the connection of a request that waits for something, and can be repeated. */
  enterToWait(): boolean {
    return this.enter(-Math.ceil(this.#options.connectionsMax * OTHERS_SHARE));
  }

  leave(): void {
    this.#taken--;
  }

  /** This is also called for clients that share a socket, which the broker refuses at the same limit. */
  countRefusal(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#refused++;
    this.#refusedMs = nowMs;
    if (nowMs - this.#reportedMs < REPORT_MS) return;
    const { connectionsMax, advice } = this.#options;
    this.#logger.warn({ connectionsMax, refused: this.#refused }, `client connections are refused: ${advice}`);
    this.#reportedMs = nowMs;
    this.#refused = 0;
  }
}
