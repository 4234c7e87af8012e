import type { Clock } from './clock.ts';

/**
 * Heartbeats, leases and other regular work would wake an idle node many times a second, and each wake-up costs CPU
 * time. The pulse runs all periodic timers in common steps of 50 ms, and has two states:
 *
 * - Busy: it takes one step at a time. `hurry` keeps it busy, for example while the groups of the node have entries.
 * - Idle, after 200 ms without `hurry`: it takes three steps at once, every 150 ms. If another event wakes the process,
 *   the due steps are taken in the same turn. So nodes that send each other heartbeats wake up together.
 *
 * Timers learn the number of steps that have passed. A follower therefore still waits 500 to 1,000 ms for a silent
 * leader. Time in which the event loop was blocked does not count, so a node does not take its own pause for the
 * silence of others (R10).
 */

export interface PulseOptions {
  readonly stepMs: number;
  /** The number of steps between two wake-ups while the process is idle. */
  readonly idleSteps: number;
  /** The number of steps without `hurry` after which the process is idle. */
  readonly quietSteps: number;
}

interface Timer {
  readonly periodSteps: number;
  readonly run: (steps: number) => void;
  /** The step in which the timer runs next, counted from the start of the pulse. */
  dueAt: number;
  ranAt: number;
}

/** A clock that runs periodic timers together. */
export class Pulse implements Clock {
  readonly #options: PulseOptions;
  readonly #clock: Clock;
  readonly #timers = new Set<Timer>();
  #steps = 0;
  /** The number of steps, without the time in which the event loop was blocked. */
  #counted = 0;
  #quietSteps = 0;
  /** The time up to which steps were taken. */
  #passedMs = 0;
  #dueMs = 0;
  #lateMs = 0;
  /** The time that the timers of the last finished beat took. */
  #tookMs = 0;
  #isBeating = false;
  #cancel: () => void = () => {};

  constructor(options: PulseOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.#clock.after(delayMs, callback);
  }

  /** `callback` gets the number of steps since its previous call. */
  every(periodMs: number, callback: (steps: number) => void): () => void {
    const periodSteps = Math.max(1, Math.round(periodMs / this.#options.stepMs));
    // Timers run at multiples of their period, so that timers of different ages run together.
    const dueAt = (Math.floor(this.#steps / periodSteps) + 1) * periodSteps;
    const timer = { periodSteps, run: callback, dueAt, ranAt: this.#counted };
    if (this.#timers.size === 0) this.#passedMs = this.monotonicMs();
    this.#timers.add(timer);
    this.#quietSteps = 0;
    if (!this.#isBeating) this.#scheduleBeat();
    return () => {
      this.#timers.delete(timer);
      if (this.#timers.size === 0) this.#cancel();
    };
  }

  /** Ends the rest: steps are taken one at a time until `quietSteps` have passed without another call. */
  hurry(): void {
    const wasIdle = this.isIdle;
    this.#quietSteps = 0;
    if (wasIdle && !this.#isBeating) this.#scheduleBeat();
  }

  /** Called when another event has woken the process: takes the due steps. */
  check(): void {
    if (!this.isIdle || this.#isBeating) return;
    if (this.monotonicMs() - this.#passedMs >= this.#options.stepMs / 2) this.#beat();
  }

  /** The time by which the latest steps were taken too late. It includes a pause within the beat before, which has postponed them. */
  get lateMs(): number {
    return this.#lateMs + Math.max(0, this.#tookMs - this.#options.stepMs);
  }

  get isIdle(): boolean {
    return this.#quietSteps >= this.#options.quietSteps;
  }

  #scheduleBeat(): void {
    this.#cancel();
    if (this.#timers.size === 0) return;
    const { stepMs, idleSteps } = this.#options;
    const nowMs = this.monotonicMs();
    const stepsPassed = Math.ceil((nowMs - this.#passedMs) / stepMs);
    this.#dueMs = this.#passedMs + Math.max(stepsPassed, this.isIdle ? idleSteps : 1) * stepMs;
    this.#cancel = this.#clock.after(this.#dueMs - nowMs, () => this.#beat());
  }

  #beat(): void {
    const { stepMs } = this.#options;
    const nowMs = this.monotonicMs();
    const stepsTo = (ms: number): number => Math.max(1, Math.round((ms - this.#passedMs) / stepMs));
    this.#lateMs = Math.max(0, nowMs - this.#dueMs);
    // Timers are due by the clock, but the time in which the event loop was blocked does not count as steps (R10).
    const stoodStill = this.#lateMs > stepMs;
    const steps = stepsTo(stoodStill ? this.#dueMs : nowMs);
    this.#steps += stepsTo(nowMs);
    this.#counted += steps;
    this.#quietSteps += steps;
    this.#passedMs = stoodStill ? nowMs : this.#passedMs + steps * stepMs;
    this.#isBeating = true;
    for (const timer of this.#timers) if (timer.dueAt <= this.#steps) this.#run(timer);
    this.#isBeating = false;
    this.#tookMs = this.monotonicMs() - nowMs;
    this.#scheduleBeat();
  }

  #run(timer: Timer): void {
    const { periodSteps, ranAt } = timer;
    timer.ranAt = this.#counted;
    timer.dueAt = (Math.floor(this.#steps / periodSteps) + 1) * periodSteps;
    timer.run(this.#counted - ranAt);
  }
}
