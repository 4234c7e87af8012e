import type { SharedLimitValues } from '../../broker/policies/shared-limits.ts';
import type { LimitUse } from '../../queue/rules/delivering/permits.ts';
import { Pace } from '../../queue/state/pace.ts';
import { Wish } from '../../queue/state/permits.ts';

export interface Permit {
  /** The queue, as it was named in `told`. */
  readonly to: string;
  readonly count: number;
}

/** One command brings the permits of this time. */
const COMMAND_MS = 10;
const SECOND_MS = 1_000;
/** The maximum number of permits in a command, which one log entry can use. */
const PERMITS_MAX = 10_000;

/**
 * A queue of the limit. `given`, `used` and `left` are the numbers that its shard has told last (see `Permits`):
 *
 *     sent >= given
 *     sent - given = permits whose arrival the shard has not told yet
 *     unused = (sent - given) + left
 */
interface Member {
  use: LimitUse;
  /** All permits that the queue has got in its present shard, or soon will. */
  sent: number;
  /**
   * The growth of `use.returned` since the last command, under a rate limit. The next command brings these permits, too, so that a backlog
   * without calls passes quickly.
   */
  returned: number;
}

/** Permits that the queue may still use. */
const unusedPermits = ({ use: { given, left }, sent }: Member): number => sent - given + left;

/**
 * The queues that share one limit, for the node that gives their permits (R36). A permit counts as used until the shard has told what became of
 * it, so the limit holds however late the shard answers.
 */
export class SharedLimit {
  readonly #members = new Map<string, Member>();
  /** The queues that wait for a permit, in the order of their turns. */
  readonly #waiting = new Set<string>();
  readonly #pace = new Pace();
  /** The deliveries of the last second by the time at which they were told: then, they had certainly happened. */
  readonly #told = new Map<number, number>();
  #values: SharedLimitValues | undefined;
  /** The sum of `use.running` of all members. */
  #running = 0;
  /** The sum of `unusedPermits` of all members. */
  #open = 0;

  /** Undefined: there is no such limit. */
  set values(values: SharedLimitValues | undefined) {
    if (values?.perSecond !== undefined && this.#values?.perSecond !== values.perSecond) this.#pace.nextMs = 0;
    this.#values = values;
  }

  get isDefined(): boolean {
    return this.#values !== undefined;
  }

  get isUnused(): boolean {
    return this.#members.size === 0;
  }

  /** The messages that clients have, and those that they may get at any moment. */
  get inUse(): number {
    return this.#running + this.#open;
  }

  members(): LimitUse[] {
    return [...this.#members.values()].map(({ use }) => use);
  }

  /** Called with newer numbers of a queue. */
  told(name: string, use: LimitUse, nowMs: number): void {
    const known = this.#members.get(name);
    const isSame = known !== undefined && known.use.since === use.since;
    if (known !== undefined) this.#count(known, -1);
    const member = { use, sent: isSame ? Math.max(known.sent, use.given) : use.given, returned: known?.returned ?? 0 };
    this.#members.set(name, member);
    this.#count(member, 1);
    if (isSame) this.#settle(known.use, member, nowMs);
    this.#updateWaiting(name, member);
  }

  /** Without a leader, the shard of the queue could not use permits now. */
  setLed(name: string, isLed: boolean): void {
    if (isLed) this.#updateWaiting(name, this.#members.get(name)!);
    else this.#waiting.delete(name);
  }

  /** The queue has left the limit. */
  forget(name: string): void {
    const known = this.#members.get(name);
    if (known === undefined) return;
    this.#count(known, -1);
    this.#members.delete(name);
    this.#waiting.delete(name);
  }

  /** Gives the next permits, if the limit allows any now. */
  next(nowMs: number): Permit | undefined {
    const waiting = this.#waiting.size;
    if (waiting === 0) return undefined;
    const free = Math.min(this.#freeConcurrency(), this.#freeNow(nowMs));
    if (free < 1) return undefined;
    const [to] = this.#waiting;
    const member = this.#members.get(to!)!;
    const { perSecond } = this.#values!;
    const most = perSecond === undefined ? free : Math.max(1, Math.floor((perSecond * COMMAND_MS) / SECOND_MS));
    const count = Math.min(Math.ceil(Math.min(free, most) / waiting) + member.returned, free, PERMITS_MAX);
    this.#waiting.delete(to!);
    member.sent += count;
    this.#open += count;
    member.returned = 0;
    if (perSecond !== undefined) this.#pace.step(nowMs, { perSecond: perSecond / count, burst: 1 });
    return { to: to!, count };
  }

  /** When the rate may allow further permits, if queues wait for them. */
  waitsUntilMs(nowMs: number): number | undefined {
    const { perSecond } = this.#values ?? {};
    if (this.#waiting.size === 0 || perSecond === undefined || this.#freeConcurrency() < 1) return undefined;
    const goMs = this.#pace.goMs({ perSecond, burst: 1 });
    if (goMs > nowMs) return goMs;
    for (const atMs of this.#told.keys()) return atMs + SECOND_MS;
    return undefined;
  }

  #freeConcurrency(): number {
    if (this.#values === undefined) return 0;
    return (this.#values.atOnce ?? Number.POSITIVE_INFINITY) - this.inUse;
  }

  /** In every second, at most one message more than the limit is delivered, whenever the shards use their permits. */
  #freeNow(nowMs: number): number {
    const { perSecond } = this.#values ?? {};
    if (perSecond === undefined) return Number.POSITIVE_INFINITY;
    if (this.#pace.goMs({ perSecond, burst: 1 }) > nowMs) return 0;
    let recent = this.#open;
    for (const [atMs, count] of this.#told) {
      if (atMs + SECOND_MS > nowMs) recent += count;
      else this.#told.delete(atMs);
    }
    return Math.floor(perSecond) + 1 - recent;
  }

  #count(member: Member, sign: 1 | -1): void {
    this.#running += sign * member.use.running;
    this.#open += sign * unusedPermits(member);
  }

  /** Unused and returned permits do not count for the rate. */
  #settle(before: LimitUse, member: Member, nowMs: number): void {
    const now = member.use;
    const { perSecond } = this.#values ?? {};
    if (perSecond === undefined) return;
    const used = now.used - before.used;
    const atMs = Math.ceil(nowMs / COMMAND_MS) * COMMAND_MS;
    if (used > 0) this.#told.set(atMs, (this.#told.get(atMs) ?? 0) + used);
    const dropped = now.given - now.used - now.left - (before.given - before.used - before.left);
    const returned = now.returned - before.returned;
    this.#pace.nextMs -= ((dropped + returned) * SECOND_MS) / perSecond;
    member.returned += returned;
    this.#uncount(returned);
  }

  /** Forgets the oldest deliveries, so that none of the others counts for less than a second. */
  #uncount(count: number): void {
    let left = count;
    for (const [atMs, told] of this.#told) {
      if (left === 0) return;
      if (told > left) this.#told.set(atMs, told - left);
      else this.#told.delete(atMs);
      left -= Math.min(left, told);
    }
  }

  /** A queue gets no further permits before it has told what became of the last ones. */
  #updateWaiting(name: string, member: Member): void {
    if (member.use.wish === Wish.none || unusedPermits(member) > 0) this.#waiting.delete(name);
    else this.#waiting.add(name);
  }
}
