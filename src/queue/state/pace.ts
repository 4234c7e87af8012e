import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { narrowGroup, storedGroup } from '../commands/group-number.ts';
import { GROUP_PAUSES_MAX, RATE_DEBT_MS_MAX, RATE_TOLERANCE_MS } from '../commands/limits.ts';
import type { DeliveryRate } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';

/** The time between two messages at this rate. */
export const stepMsOf = (perSecond: number): number => 1_000 / perSecond;

/** When a queue with rates may deliver its next messages, in shard time. */
export class Pace {
  /** When the next message follows, if all are delivered exactly at the rate of the queue. */
  nextMs = 0;
  /** Until then, the rate keeps a ready message from a consumer; `NEVER`: it keeps none. */
  heldUntilMs = NEVER;
  /** By group, the oldest first: until when none of its messages is delivered. */
  readonly #pauses = new Map<number, number>();

  /** When the next message may be delivered. */
  goMs({ perSecond, burst }: DeliveryRate): number {
    return this.nextMs - (burst - 1) * stepMsOf(perSecond) - RATE_TOLERANCE_MS;
  }

  /** Called for each delivery. */
  step(nowMs: number, { perSecond }: DeliveryRate): void {
    this.nextMs = Math.max(this.nextMs, nowMs) + stepMsOf(perSecond);
  }

  /** Called for deliveries in the old shard of the queue. The wait is bounded, because they may be from before the rate was set. */
  stepElsewhere(nowMs: number, { perSecond, burst }: DeliveryRate, count: number): void {
    const stepMs = stepMsOf(perSecond);
    const latestMs = nowMs + (burst + 1) * stepMs + RATE_DEBT_MS_MAX;
    this.nextMs = Math.max(this.nextMs, Math.min(Math.max(this.nextMs, nowMs) + count * stepMs, latestMs));
  }

  /** Called for a delivery that does not count. Several calls at once allow no more than one burst, see `step`. */
  stepBack(rate: DeliveryRate | undefined): void {
    if (rate !== undefined) this.nextMs = Math.max(0, this.nextMs - stepMsOf(rate.perSecond));
  }

  pauseEndMs(messageGroup: number): number {
    return this.#pauses.get(messageGroup) ?? this.#pauses.get(narrowGroup(messageGroup)) ?? 0;
  }

  pause(messageGroup: number, nowMs: number, untilMs: number): void {
    this.#pauses.delete(messageGroup);
    this.#pauses.set(messageGroup, untilMs);
    for (const [first, endMs] of this.#pauses) {
      if (endMs > nowMs && this.#pauses.size <= GROUP_PAUSES_MAX) return;
      this.#pauses.delete(first);
    }
  }

  forgetPauses(): void {
    this.#pauses.clear();
  }

  /** Called when the queue has come to a shard whose time is ahead of the former one. */
  shift(aheadMs: number): void {
    this.nextMs += aheadMs;
    this.heldUntilMs += aheadMs;
    for (const [messageGroup, endMs] of this.#pauses) this.#pauses.set(messageGroup, endMs + aheadMs);
  }

  encode(out: ByteWriter): void {
    out.f64(this.nextMs);
    out.f64(this.heldUntilMs);
    out.u32(this.#pauses.size);
    for (const [messageGroup, endMs] of this.#pauses) {
      storedGroup.write(out, messageGroup);
      out.f64(endMs);
    }
  }

  decode(from: ByteReader): void {
    this.nextMs = from.f64();
    this.heldUntilMs = from.f64();
    for (let count = from.u32(); count > 0; count--) this.#pauses.set(storedGroup.read(from), from.f64());
  }
}
