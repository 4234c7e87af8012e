import { reached } from '../../lib/reached.ts';
import { NEVER } from '../../queue/commands/shard-time.ts';

/** The delay of the next attempt after an entry could not be proposed. */
const RETRY_MS = 50;
/** The minimum delay of the timer, which fires early and is set again if shard time runs slower than its clock. */
const DELAY_MIN_MS = 1;
/** The maximum delay of the timer. Shard time jumps after the machine has slept or its clock was set, and timers do not. */
const DELAY_MAX_MS = 1_000;
/** The minimum time between two entries. Where thousands of messages expire in a second, each entry ends all that are due. */
const PACE_MS = 10;

export interface DeadlineWatchDependencies {
  /** The shard time of the next deadline; `NEVER` if there is none. */
  readonly deadlineMs: () => number;
  /** The leader's current shard time. */
  readonly timeMs: () => number;
  readonly after: (delayMs: number, callback: () => void) => () => void;
  /** Proposes an entry, which tells the machine the time. Returns false if that is impossible now. */
  readonly propose: () => boolean;
}

/**
 * Gives a leader's machine the time when one of its deadlines has come, even if the shard is otherwise idle. There is one timer, for the
 * earliest deadline; a later deadline is looked up when the timer fires.
 */
export class DeadlineWatch {
  readonly #deps: DeadlineWatchDependencies;
  /** The shard time for which the timer is set; `NEVER` if it is not set. */
  #timerMs = NEVER;
  /** The deadline for which an entry was proposed. */
  #proposedMs = NEVER;
  /** The earliest time of the next entry. */
  #pausedUntilMs = 0;
  #cancel: () => void = () => {};

  constructor(deps: DeadlineWatchDependencies) {
    this.#deps = deps;
  }

  /** Called when the deadline may have changed. Cheap unless it is now earlier. */
  check(): void {
    const deadlineMs = this.#deps.deadlineMs();
    const atMs = Math.max(deadlineMs, this.#pausedUntilMs);
    if (atMs >= this.#timerMs || deadlineMs === this.#proposedMs) return;
    const nowMs = this.#deps.timeMs();
    const leftMs = atMs - nowMs;
    if (leftMs > 0) this.#set(atMs, leftMs);
    else if (this.#deps.propose()) {
      this.#proposedMs = deadlineMs;
      this.#pausedUntilMs = nowMs + PACE_MS;
    } else {
      reached('leader.expiry-not-proposed');
      this.#set(atMs, RETRY_MS);
    }
  }

  /** Called when this replica no longer leads. */
  stop(): void {
    this.#cancel();
    this.#timerMs = NEVER;
    this.#proposedMs = NEVER;
    this.#pausedUntilMs = 0;
  }

  #set(atMs: number, delayMs: number): void {
    this.#cancel();
    this.#timerMs = atMs;
    this.#cancel = this.#deps.after(Math.min(Math.max(delayMs, DELAY_MIN_MS), DELAY_MAX_MS), () => {
      this.#timerMs = NEVER;
      this.check();
    });
  }
}
