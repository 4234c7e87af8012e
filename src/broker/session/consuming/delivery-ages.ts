/** Deliveries between two checks. */
interface Group {
  /** The number of the last delivery. */
  last: number;
  /** The time of the check. All deliveries of the group are older. */
  checkedMs: number;
  /** The number of deliveries that the client still has. */
  held: number;
}

/** With this number, the two closest groups span less than a sixteenth of the time since the oldest delivery. */
const GROUPS_MAX = 34;

/**
 * Measures how long a client has kept its oldest delivery, without a time for each. All deliveries between two checks count as being as old
 * as the later check.
 */
export class DeliveryAges {
  /** In ascending order. */
  readonly #groups: Group[] = [];
  #oldestForMs: number | undefined;
  /** The time since which there has been a limit. */
  #limitedMs: number | undefined;

  /** The age of the client's oldest delivery at the last check. Undefined if it had none. */
  get oldestForMs(): number | undefined {
    return this.#oldestForMs;
  }

  /** Called when the client has settled or lost these deliveries. It must have had all of them. */
  ended(first: number, last: number): void {
    const newest = this.#groups.at(-1);
    if (newest === undefined || first > newest.last) return;
    let next = first;
    for (const group of this.#groups) {
      if (next > group.last) continue;
      const end = Math.min(last, group.last);
      group.held -= end - next + 1;
      next = end + 1;
      if (next > last) return;
    }
  }

  /** All deliveries that the client has count as new. */
  renew(): void {
    this.#groups.length = 0;
  }

  /**
   * Checks whether the client has had a delivery for `timeoutMs`, and whether the limit has existed for as long; 0 is unlimited. The result
   * is never too early, but up to a sixteenth late. The client has `held` deliveries, of which `last` is the newest.
   */
  isOverdue(nowMs: number, timeoutMs: number, held: number, last: number): boolean {
    this.#check(nowMs, held, last);
    if (timeoutMs === 0) this.#limitedMs = undefined;
    else this.#limitedMs ??= nowMs;
    if (this.#limitedMs === undefined || this.#oldestForMs === undefined) return false;
    return Math.min(this.#oldestForMs, nowMs - this.#limitedMs) >= timeoutMs;
  }

  #check(nowMs: number, held: number, last: number): void {
    const groups = this.#groups;
    while (groups[0]?.held === 0) groups.shift();
    const fresh = groups.reduce((left, group) => left - group.held, held);
    if (fresh > 0) {
      groups.push({ last, checkedMs: nowMs, held: fresh });
      if (groups.length > GROUPS_MAX) this.#mergeClosestGroups();
    }
    const [oldest] = groups;
    this.#oldestForMs = oldest && nowMs - oldest.checkedMs;
  }

  /** Joins the two groups with the closest times, except the oldest one. */
  #mergeClosestGroups(): void {
    const groups = this.#groups;
    const spanAt = (i: number): number => groups[i + 1]!.checkedMs - groups[i - 1]!.checkedMs;
    let closest = 1;
    for (let i = 2; i < groups.length - 1; i++) if (spanAt(i) < spanAt(closest)) closest = i;
    const [joined] = groups.splice(closest + 1, 1);
    const group = groups[closest]!;
    group.last = joined!.last;
    group.checkedMs = joined!.checkedMs;
    group.held += joined!.held;
  }
}
