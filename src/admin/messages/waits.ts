import type { Clock } from '../../lib/clock.ts';

/** The maximum number of requests that wait on one node. Others are refused at once. */
export const WAITING_MAX = 10_000;
/** Clients with many waits ask again if they get no place. They have at most a share each, and together leave room for single requests. */
const SHARE = 6_000;
const ALL_SHARES = 9_000;
/** How often a request that waits checks whether its client has gone. */
const CHECK_MS = 2_000;

export const STOPPING = 'this node is stopping';

/** The connection of a request. */
export interface Connection {
  /** Whether the client has gone. */
  readonly isOver: boolean;
  /** Called before the request waits for something that may take long. Returns false if the node has no room for it. */
  park(): boolean;
}

/** Why a node does not let a request wait. */
export type NoWait = 'full' | 'stopping';

/** A request that waits for news. */
export class Wait {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  /** Undefined: the owner of the wait notices when the client has gone. */
  readonly #connection: Connection | undefined;
  /** Gives the place of the request to another one. */
  readonly end: () => void;
  #hasNews = false;
  #stopReason: string | undefined;
  #wake = (): void => {};

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>, connection: Connection | undefined, end: () => void) {
    this.#clock = clock;
    this.#connection = connection;
    this.end = end;
  }

  /** Why the node has ended the wait. Clients should ask another node. Undefined: it has not. */
  get stopReason(): string | undefined {
    return this.#stopReason;
  }

  /** Whether the node has ended the wait, or the client has gone. */
  get isOver(): boolean {
    return this.#stopReason !== undefined || this.#connection?.isOver === true;
  }

  readonly tell = (): void => {
    this.#hasNews = true;
    this.#wake();
  };

  stop(reason: string): void {
    this.#stopReason = reason;
    this.#wake();
  }

  /** Waits until `tell` was called since the last news. Returns false if the time is over first, or the whole wait. */
  async news(endMs: number): Promise<boolean> {
    while (!this.#hasNews && !this.isOver) {
      const leftMs = endMs - this.#clock.monotonicMs();
      if (leftMs <= 0) return false;
      await new Promise<void>(resolve => {
        const cancel = this.#clock.after(this.#connection ? Math.min(leftMs, CHECK_MS) : leftMs, resolve);
        this.#wake = () => {
          cancel();
          resolve();
        };
      });
    }
    this.#hasNews = false;
    return !this.isOver;
  }
}

/** The requests of one node that wait until something has happened. */
export class Waits {
  readonly #clock: Pick<Clock, 'after' | 'monotonicMs'>;
  readonly #waiting = new Set<Wait>();
  /** The number of places of each client with a share. */
  readonly #shares = new Map<string, number>();
  #isStopping = false;

  constructor(clock: Pick<Clock, 'after' | 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Gives the request a place until `end`. */
  enter(connection: Connection): Wait | NoWait {
    if (this.#isStopping) return 'stopping';
    // An answer that never began has not given its place back.
    if (this.#waiting.size >= WAITING_MAX) for (const wait of this.#waiting) if (wait.isOver) wait.end();
    if (this.#waiting.size >= WAITING_MAX || !connection.park()) return 'full';
    const wait = new Wait(this.#clock, connection, () => this.#waiting.delete(wait));
    this.#waiting.add(wait);
    return wait;
  }

  /** Gives a place within the share of this client. The caller must end the wait when the client has gone. */
  enterFor(client: string): Wait | NoWait {
    if (this.#isStopping) return 'stopping';
    const taken = this.#shares.get(client) ?? 0;
    if (taken >= SHARE || this.#waiting.size >= ALL_SHARES) return 'full';
    this.#shares.set(client, taken + 1);
    const wait = new Wait(this.#clock, undefined, () => {
      if (!this.#waiting.delete(wait)) return;
      const left = this.#shares.get(client)! - 1;
      if (left === 0) this.#shares.delete(client);
      else this.#shares.set(client, left);
    });
    this.#waiting.add(wait);
    return wait;
  }

  /** Called when the node stops. */
  stop(): void {
    this.#isStopping = true;
    this.endAll(STOPPING);
  }

  /** Ends the present waits. Later requests can wait again. */
  endAll(reason: string): void {
    for (const wait of this.#waiting) wait.stop(reason);
  }
}
