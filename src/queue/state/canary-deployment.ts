import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import type { ReleaseNumber } from '../../message/worker-release.ts';
import { CANARY_DEVIATIONS, CANARY_FAILURES_MAX, RELEASES_KNOWN_MAX } from '../commands/limits.ts';
import { NEVER } from '../commands/shard-time.ts';

/** The share of a release that gets as many messages as its workers can take. */
export const FULL_SHARE = 100;
/** A value of `waitsUntilMs`: no message was taken in time, so a new release gets one beyond its share. */
export const WAITED = 0;
/** Stored with the number of releases if `waitsUntilMs` follows them. */
const WAITS = 0x8000;
/** Stored with `isStopped` if the comparison follows. */
const COMPARED = 2;

/** The failures of a release beside those of earlier releases. Each share is compared separately, because failure rates change over time. */
interface Comparison {
  /** The failures of the release with its present share. */
  failed: number;
  /** The messages that earlier releases have ended and failed in the same time. */
  othersEnded: number;
  othersFailed: number;
  /** With its former shares: the failures above the expected number, and the variance of that number. */
  excess: number;
  variance: number;
}
const COMPARISON = ['failed', 'othersEnded', 'othersFailed', 'excess', 'variance'] as const;
const newComparison = (): Comparison => ({ failed: 0, othersEnded: 0, othersFailed: 0, excess: 0, variance: 0 });

/** What a queue knows of a release of its workers. Its rules are in `rules/failing/canary.ts`. */
export interface CanaryRelease {
  /** Lower for releases that the queue has seen earlier. Not stored. */
  readonly place: number;
  /** The maximum share of the messages in percent. 0: the release gets none, because it fails too many, or because an operator says so. */
  share: number;
  /** An operator has set the share to 0. */
  isStopped: boolean;
  /** Shard time since which the release has this share, and the number of deliveries of the queue before. */
  sinceMs: number;
  before: number;
  /** The number of deliveries to the release since then, and of those that have ended. */
  given: number;
  ended: number;
  /** The messages that the release has done and failed since it came. */
  done: number;
  failed: number;
  comparison: Comparison;
}

const rankOf = ({ share }: CanaryRelease): number => (share === FULL_SHARE ? 2 : Math.sign(share));

/**
 * Whether a release limits another one. Releases with a whole share come first, and those that have failed last; otherwise, the one that the
 * queue has seen first. Undefined: a release that the queue has forgotten.
 */
export const comesBefore = (one: CanaryRelease | undefined, other: CanaryRelease): boolean =>
  one === undefined || (!one.isStopped && (rankOf(one) - rankOf(other) || other.place - one.place) > 0);

/** The releases of the workers of a queue, the oldest first. */
export class CanaryDeployment {
  readonly known = new Map<string, CanaryRelease>();
  /** The number of deliveries to all workers. */
  deliveries = 0;
  /**
   * Shard time until which messages wait because a worker that could take them is above its share; `NEVER`: none has waited since the last
   * delivery. `WAITED` until the next delivery.
   */
  waitsUntilMs = NEVER;
  /** During a search for a consumer, by release and by need: whether an earlier release could take the message. Not stored. */
  earlierFound: Map<CanaryRelease, Map<ReleaseNumber, boolean>> | undefined = undefined;
  #places = 0;

  of({ releaseName }: { readonly releaseName: string }): CanaryRelease | undefined {
    return this.known.get(releaseName);
  }

  /** Whether the release has had less than its share. */
  hasCapacity({ given, share, before }: CanaryRelease): boolean {
    return given * FULL_SHARE < share * (this.deliveries - before);
  }

  add(release: string, share: number, nowMs: number): void {
    for (const oldest of this.known.keys()) {
      if (this.known.size < RELEASES_KNOWN_MAX) break;
      this.known.delete(oldest);
    }
    const counts = { before: this.deliveries, given: 0, ended: 0, done: 0, failed: 0 };
    const [place, comparison] = [this.#places++, newComparison()];
    this.known.set(release, { place, share, isStopped: false, sinceMs: nowMs, ...counts, comparison });
  }

  set(own: CanaryRelease, share: number, nowMs: number, isStopped = false): void {
    Object.assign(own, { share, isStopped, sinceMs: nowMs, before: this.deliveries, given: 0, ended: 0 });
    if (share === 0 || share === FULL_SHARE) own.comparison = newComparison();
  }

  /** Counts a message that the release has ended, for itself and for the later releases that are compared with it. */
  compare(release: CanaryRelease, isFailure: boolean): void {
    for (const one of this.known.values()) {
      if (one.share === 0 || one.share === FULL_SHARE) continue;
      if (one === release) one.comparison.failed += Number(isFailure);
      else if (comesBefore(release, one)) {
        one.comparison.othersEnded++;
        one.comparison.othersFailed += Number(isFailure);
      }
    }
  }

  /** `faulty`: chance does not explain the failures of the release. `doubtful`: it is half way there. */
  verdictOf(own: CanaryRelease): 'faulty' | 'doubtful' | 'sound' {
    const { excess, variance } = this.#excessOf(own);
    const bound = CANARY_FAILURES_MAX + CANARY_DEVIATIONS * Math.sqrt(variance);
    return excess >= bound ? 'faulty' : excess >= bound / 2 ? 'doubtful' : 'sound';
  }

  /** Called before the share of the release grows. */
  endStep(own: CanaryRelease): void {
    own.comparison = { ...newComparison(), ...this.#excessOf(own) };
  }

  /** A test of two proportions. The failure rate of earlier releases is that of the same time, or that of their whole life if it is higher. */
  #excessOf(own: CanaryRelease): Pick<Comparison, 'excess' | 'variance'> {
    const { failed, othersEnded, othersFailed, excess, variance } = own.comparison;
    let [ends, failures] = [0, 0];
    for (const other of this.known.values()) {
      if (!comesBefore(other, own)) continue;
      ends += other.done + other.failed;
      failures += other.failed;
    }
    if (othersFailed * ends > failures * othersEnded) [ends, failures] = [othersEnded, othersFailed];
    ends = Math.max(ends, 1);
    const rate = (failed + failures) / (own.ended + ends);
    return {
      excess: excess + failed - (own.ended * failures) / ends,
      variance: variance + own.ended * rate * (1 - rate) * (1 + own.ended / ends),
    };
  }

  /** Called when the queue has come to a shard whose time is ahead of the former one. */
  shift(aheadMs: number): void {
    for (const one of this.known.values()) one.sinceMs += aheadMs;
    if (this.waitsUntilMs !== WAITED) this.waitsUntilMs += aheadMs;
  }

  encode(out: ByteWriter): void {
    out.u48(this.deliveries);
    out.u16(this.known.size | (this.waitsUntilMs === NEVER ? 0 : WAITS));
    for (const [release, one] of this.known) {
      out.string(release);
      out.u8(one.share);
      const isCompared = COMPARISON.some(name => one.comparison[name] !== 0);
      out.u8((one.isStopped ? 1 : 0) | (isCompared ? COMPARED : 0));
      out.f64(one.sinceMs);
      for (const count of [one.before, one.given, one.ended, one.done, one.failed]) out.u48(count);
      if (isCompared) for (const name of COMPARISON) out.f64(one.comparison[name]);
    }
    if (this.waitsUntilMs !== NEVER) out.f64(this.waitsUntilMs);
  }

  decode(from: ByteReader): void {
    this.deliveries = from.u48();
    const size = from.u16();
    for (let count = size & ~WAITS; count > 0; count--) {
      const release = from.string();
      const [share, flags, sinceMs] = [from.u8(), from.u8(), from.f64()];
      const [before, given, ended, done, failed] = [from.u48(), from.u48(), from.u48(), from.u48(), from.u48()];
      const [place, isStopped, comparison] = [this.#places++, (flags & 1) !== 0, newComparison()];
      if ((flags & COMPARED) !== 0) for (const name of COMPARISON) comparison[name] = from.f64();
      this.known.set(release, { place, share, isStopped, sinceMs, before, given, ended, done, failed, comparison });
    }
    if ((size & WAITS) !== 0) this.waitsUntilMs = from.f64();
  }
}
