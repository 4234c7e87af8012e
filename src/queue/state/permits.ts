import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { PERMIT_KEPT_MS, PERMITS_KEPT_MS } from '../commands/limits.ts';
import { NEVER } from '../commands/shard-time.ts';

/** Whether a queue waits for a permit. Old checkpoints also have 1, which means the same as `permit`. */
export const Wish = { none: 0, permit: 2 } as const;
export type Wish = (typeof Wish)[keyof typeof Wish];

/** Stored with the wish if `since`, `allKeptUntilMs` and `returned` follow. */
const HAS_SINCE = 0x80;
const HAS_ALL_KEPT = 0x40;
const HAS_RETURNED = 0x20;

/**
 * The permits of a queue with a shared limit. The rules are in `rules/delivering/permits.ts`.
 *
 * Each permit that has arrived is used, left or dropped. The dropped ones are not stored:
 *
 *     given = used + left + dropped
 *
 * `given`, `used`, `returned` and `dropped` are totals that only grow while `since` stays. A returned permit still counts in `used`.
 */
export class Permits {
  /** The log entry with which the queue came to its limit or to this shard, and the totals began. 0: with its declaration. */
  since = 0;
  given = 0;
  used = 0;
  /** Used permits whose messages came back without a call of their webhook, or as suspects that no worker has seen. */
  returned = 0;
  /** Permits that can still be used. The others were dropped. */
  left = 0;
  /** Shard time until which one unused permit is kept, because a client has asked for a message at once. Others are dropped. */
  keptUntilMs = 0;
  /** Shard time until which all are kept, because several clients may have asked. 0: none has, since version 71. */
  allKeptUntilMs = 0;
  wish: Wish = Wish.none;

  /** Called when a client that needs an answer at once has found no permit. It asks again in a moment, or when it polls the next time. */
  missed(nowMs: number): void {
    this.wish = Wish.permit;
    this.keptUntilMs = nowMs + PERMIT_KEPT_MS;
    this.allKeptUntilMs = nowMs + PERMITS_KEPT_MS;
  }

  /** Whether such a client still waits for the turn of the queue. */
  isMissed(nowMs: number): boolean {
    return this.left === 0 && this.allKeptUntilMs > 0 && this.keptUntilMs > nowMs;
  }

  /** Uses a permit. The queue has had its turn then, and keeps none for long. */
  use(): void {
    this.left--;
    this.used++;
    if (this.allKeptUntilMs > 0) this.keptUntilMs = this.allKeptUntilMs;
  }

  /** The number of permits that the queue may keep. */
  keptAt(nowMs: number): number {
    if (this.allKeptUntilMs > nowMs) return this.left;
    return this.keptUntilMs > nowMs ? 1 : 0;
  }

  /** When the next unused permit is dropped. */
  get dropMs(): number {
    if (this.left === 0) return NEVER;
    return this.left > 1 && this.allKeptUntilMs > 0 ? this.allKeptUntilMs : this.keptUntilMs;
  }

  encode(out: ByteWriter): void {
    out.u48(this.given);
    out.u48(this.used);
    out.u32(this.left);
    out.f64(this.keptUntilMs);
    const flags = (this.since === 0 ? 0 : HAS_SINCE) | (this.allKeptUntilMs === 0 ? 0 : HAS_ALL_KEPT);
    out.u8(this.wish | flags | (this.returned === 0 ? 0 : HAS_RETURNED));
    if (this.since > 0) out.u48(this.since);
    if (this.allKeptUntilMs > 0) out.f64(this.allKeptUntilMs);
    if (this.returned > 0) out.u48(this.returned);
  }

  decode(from: ByteReader): void {
    this.given = from.u48();
    this.used = from.u48();
    this.left = from.u32();
    this.keptUntilMs = from.f64();
    const wish = from.u8();
    this.wish = (wish & ~(HAS_SINCE | HAS_ALL_KEPT | HAS_RETURNED)) === 0 ? Wish.none : Wish.permit;
    if ((wish & HAS_SINCE) !== 0) this.since = from.u48();
    if ((wish & HAS_ALL_KEPT) !== 0) this.allKeptUntilMs = from.f64();
    if ((wish & HAS_RETURNED) !== 0) this.returned = from.u48();
  }
}
