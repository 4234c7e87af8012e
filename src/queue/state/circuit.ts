import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { NEVER } from '../commands/shard-time.ts';

/** The state of a queue's circuit breaker. The rules are in `rules/failing/circuit-breaker.ts`. */
export class Circuit {
  /** Shard time at which the circuit opened. 0: it is not open. */
  openSinceMs = 0;
  /**
   * The new messages that have failed since the last success: their positions, and their narrow groups or 0. Empty once probes have confirmed the
   * outage.
   */
  readonly row = new Map<number, number>();
  /** By serial of a consumer: the number of new messages that it has failed since its last success. See also `moveToBackForProbes`. */
  readonly failures = new Map<number, number>();
  /** After an outage: the maximum number of unacknowledged messages. 0: unlimited. */
  window = 0;
  /** The window does not grow until then, because there were failures. */
  steadyUntilMs = 0;

  /** The number of probes in a row, and when the next one may begin. */
  probes = 0;
  nextProbeMs = 0;
  /** The position of the message that was tried last. */
  lastTried = 0;
  /** When to begin the next probe; `NEVER` if no message or consumer is ready. */
  heldUntilMs = NEVER;

  get isOpen(): boolean {
    return this.openSinceMs > 0;
  }

  /** Whether consumers get fewer messages than they can take. */
  get isLimiting(): boolean {
    return this.isOpen || this.window > 0;
  }

  /** Called when the queue has come to a shard whose time is ahead of the former one. */
  shift(aheadMs: number): void {
    if (this.isOpen) this.openSinceMs += aheadMs;
    this.steadyUntilMs += aheadMs;
    this.nextProbeMs += aheadMs;
    this.heldUntilMs += aheadMs;
  }

  encode(out: ByteWriter): void {
    out.f64(this.openSinceMs);
    out.u16(this.row.size);
    for (const [position, messageGroup] of this.row) {
      out.u48(position);
      out.u32(messageGroup);
    }
    out.u32(this.failures.size);
    for (const [serial, count] of this.failures) {
      out.u48(serial);
      out.u32(count);
    }
    out.u32(this.window);
    out.f64(this.steadyUntilMs);
    out.u32(this.probes);
    out.f64(this.nextProbeMs);
    out.u48(this.lastTried);
    out.f64(this.heldUntilMs);
  }

  decode(from: ByteReader): void {
    this.openSinceMs = from.f64();
    for (let count = from.u16(); count > 0; count--) this.row.set(from.u48(), from.u32());
    for (let count = from.u32(); count > 0; count--) this.failures.set(from.u48(), from.u32());
    this.window = from.u32();
    this.steadyUntilMs = from.f64();
    this.probes = from.u32();
    this.nextProbeMs = from.f64();
    this.lastTried = from.u48();
    this.heldUntilMs = from.f64();
  }
}
