import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { NEVER } from '../commands/shard-time.ts';

/** In `Circuit.lastTried`: the last probe has failed, and its next delivery is an ordinary one. */
export const NO_PROBE = 2 ** 48 - 1;

/** The state of a queue's circuit breaker. The rules are in `rules/failing/circuit-breaker.ts`. */
export class Circuit {
  /** Shard time at which the circuit opened. 0: it is not open. */
  openSinceMs = 0;
  /**
   * The positions of the messages that have failed their first attempt since the last success, and of the probes of an open circuit. Some may
   * have left the queue. In an open circuit, it is empty once a probe has shown an outage. The values are 0; before version 73, narrow groups.
   */
  readonly row = new Map<number, number>();
  /**
   * By serial of a consumer: the first attempts that it has failed since its last success while the circuit was closed. At the number of the
   * settings, the consumer is half-open. Above it, the consumer has also failed a probe.
   */
  readonly failures = new Map<number, number>();
  /** Only before version 73: the maximum number of unacknowledged messages after an outage, or 0; and until when it does not grow. */
  window = 0;
  steadyUntilMs = 0;

  /** Counts the probes, to vary their messages and consumers. */
  probes = 0;
  /** Shard time from which the next probe may begin. */
  nextProbeMs = 0;
  /** The position of the last probe, or `NO_PROBE`. */
  lastTried = 0;
  /** When to begin the next probe; `NEVER` if no message or consumer is ready. */
  heldUntilMs = NEVER;

  get isOpen(): boolean {
    return this.openSinceMs > 0;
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
