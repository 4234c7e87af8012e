import { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { Waits } from '../../lib/waits.ts';

/** The minimum time between two timestamps for a peer. */
const APART_MS = 10;
const writer = new ByteWriter(16);

/**
 * Measures the round trips on one link without messages of its own, as RTCP does (RFC 3550, 6.4.1). A timestamp rides on a message that is
 * sent anyway. The peer returns it with a later message, after adding the time for which it has held it. The result includes the time in
 * which either message waited for an event loop.
 */
export class RoundTrips extends Waits {
  /** Undefined before the first round trip. */
  latestMs: number | undefined;
  /** The shortest round trip since `takeShortestMs`. */
  #shortestMs = Number.POSITIVE_INFINITY;
  #sentMs = Number.NEGATIVE_INFINITY;
  /** The time of arrival minus the timestamp, for the most delayed one that was not returned yet. */
  #offsetMs: number | undefined;

  /** Returns the frame for a message that is sent now, if one is due. Its bytes are valid until the next call. */
  frame(nowMs: number): Uint8Array | undefined {
    if (nowMs - this.#sentMs < APART_MS) return undefined;
    this.#sentMs = nowMs;
    writer.reset();
    writer.f64(nowMs);
    if (this.#offsetMs !== undefined) writer.f64(nowMs - this.#offsetMs);
    this.#offsetMs = undefined;
    return writer.view();
  }

  received(payload: Uint8Array, nowMs: number): void {
    const reader = new ByteReader(payload);
    const offsetMs = nowMs - reader.f64();
    this.#offsetMs = Math.max(offsetMs, this.#offsetMs ?? offsetMs);
    if (reader.remaining === 0) return;
    const tookMs = Math.max(0, nowMs - reader.f64());
    if (!Number.isFinite(tookMs)) return;
    this.#shortestMs = Math.min(this.#shortestMs, tookMs);
    this.latestMs = tookMs;
    this.add(tookMs);
  }

  takeShortestMs(): number {
    const shortestMs = this.#shortestMs;
    this.#shortestMs = Number.POSITIVE_INFINITY;
    return shortestMs;
  }
}
