import { type Clock, pause } from '../../lib/clock.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';

const CHECK_MS = 250;
const SECONDS_MAX = 3_600;

export interface StopTimeouts {
  /** The maximum time for which the answer waits until the node may stop. */
  readonly waitMs: number;
  /** The delay of the answer, in which load balancers learn that the node will stop. */
  readonly pauseMs: number;
}

export function readStopTimeouts(query: URLSearchParams): Result<StopTimeouts, string> {
  const times = ['wait', 'pause'].map(name => Number(query.get(name) ?? 0) * 1_000);
  return times.every(ms => ms >= 0 && ms <= SECONDS_MAX * 1_000)
    ? succeeded({ waitMs: times[0]!, pauseMs: times[1]! })
    : failed(`wait and pause are seconds, at most ${SECONDS_MAX}`);
}

export interface StopPermissionDependencies {
  /** The reason why the node must not stop now; undefined if it may. */
  readonly refusal: () => Promise<string | undefined>;
  /** Whether the caller is gone, or the node is stopping anyway. */
  readonly isPointless: () => boolean;
  readonly clock: Pick<Clock, 'monotonicMs' | 'after'>;
}

/**
 * Waits until the node may stop, or until the time is up, and returns the reason against it. A `preStop` hook calls this once instead of
 * asking repeatedly.
 */
export async function awaitPermission(
  { waitMs, pauseMs }: StopTimeouts,
  { refusal, isPointless, clock }: StopPermissionDependencies,
): Promise<string | undefined> {
  const sleep = async (ms: number): Promise<void> => {
    const untilMs = clock.monotonicMs() + ms;
    for (let leftMs = ms; leftMs > 0 && !isPointless(); leftMs = untilMs - clock.monotonicMs()) {
      await pause(clock, Math.min(leftMs, CHECK_MS));
    }
  };
  const untilMs = clock.monotonicMs() + waitMs;
  let found = await refusal();
  while (found !== undefined && clock.monotonicMs() < untilMs && !isPointless()) {
    await sleep(CHECK_MS);
    found = await refusal();
  }
  await sleep(pauseMs);
  return found;
}
