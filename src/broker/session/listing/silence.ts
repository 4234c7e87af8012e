/** Operators see clients that hold messages and have acknowledged none for this time. */
export const SILENT_MS = 5 * 60_000;

/** A client that holds messages and has acknowledged none for some time. */
export interface SilentClient {
  /** The name of the connection, as in the HTTP API. */
  readonly connection: string;
  readonly clientName: string | undefined;
  readonly user: string;
  readonly vhost: string;
  readonly held: number;
  /** A queue from which it takes messages. */
  readonly queue?: string | undefined;
  /** Milliseconds since 1970. */
  readonly sinceMs: number;
}

/** Determines since when a client has held messages without acknowledging any. It is checked regularly. */
export class Silence {
  #held = 0;
  #acknowledged = 0;
  #sinceMs = 0;

  /** `held` is the number of messages that the client holds, and `acknowledged` the total of its acknowledgements. */
  check(held: number, acknowledged: number, nowMs: number): void {
    const hasSaidSomething = acknowledged !== this.#acknowledged || held < this.#held;
    if (this.#held === 0 || hasSaidSomething) this.#sinceMs = nowMs;
    this.#held = held;
    this.#acknowledged = acknowledged;
  }

  get held(): number {
    return this.#held;
  }

  get sinceMs(): number {
    return this.#sinceMs;
  }
}
