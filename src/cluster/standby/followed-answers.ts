/** The maximum number of recovery points that are remembered until the standbys have them. Beyond it, the oldest one is forgotten. */
export const RECOVERY_POINTS_MAX = 120;

/**
 * Knows which answers of this node the standbys have. Everything that was answered here before a recovery point began is part of each one
 * whose leaders went on after that: see `leader-rounds.ts`.
 */
export class FollowedAnswers {
  readonly #hasStandbys: () => boolean;
  /** The recovery points that have begun here: their numbers, and the time at which they began, as counted by `now`. */
  readonly #begun = new Map<number, number>();
  #now = 0;
  #followed = 0;

  constructor(hasStandbys: () => boolean) {
    this.#hasStandbys = hasStandbys;
  }

  /** Called when a recovery point begins on this node. `followed`: all standbys have what was answered here before this one began. */
  began(recoveryPoint: number, followed: number): void {
    this.#followed = this.#begun.get(followed) ?? this.#followed;
    this.#begun.set(recoveryPoint, ++this.#now);
    for (const [number, time] of this.#begun)
      if (time < this.#followed || this.#begun.size > RECOVERY_POINTS_MAX) this.#begun.delete(number);
  }

  /** The present time, counted in recovery points. */
  get now(): number {
    return this.#now;
  }

  /** The standbys have everything that was answered while `now` was lower. */
  get before(): number {
    return this.#hasStandbys() ? this.#followed : Number.POSITIVE_INFINITY;
  }
}
