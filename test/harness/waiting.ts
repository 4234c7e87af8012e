import { setTimeout as delay } from 'node:timers/promises';

export { delay };

/** Milliseconds on the clock that all histories use. */
export const nowMs = (): number => performance.now();

/** Others may have the processors for a while: a test that gives up sooner fails with the machine, not with the broker. */
const TIMEOUT_MIN_MS = 120_000;

export interface WaitOptions {
  /** The limit for a wait that can take more than two minutes. */
  readonly timeoutMs?: number | undefined;
  /** The time between two probes. */
  readonly pauseMs?: number;
}

/**
 * Asks again until the probe gives something other than undefined or false. Rejects after two minutes, with a sentence that says what
 * was waited for and the probe's last error, if it had one.
 */
export async function eventually<T>(
  what: string,
  probe: () => Promise<T | undefined | false> | T | undefined | false,
  { timeoutMs = TIMEOUT_MIN_MS, pauseMs = 50 }: WaitOptions = {},
): Promise<T> {
  const limitMs = Math.max(timeoutMs, TIMEOUT_MIN_MS);
  const deadline = nowMs() + limitMs;
  for (;;) {
    let failure = '';
    try {
      const value = await probe();
      if (value !== undefined && value !== false) return value;
    } catch (error) {
      failure = `: ${error instanceof Error ? error.message : String(error)}`;
    }
    if (nowMs() > deadline) throw new Error(`waited ${limitMs} ms without success for ${what}${failure}`);
    await delay(pauseMs);
  }
}

/** Asks again until the answer is yes, or the time is over. The caller then reports what is missing. */
export async function waitAtMost(forMs: number, isSo: () => Promise<boolean>): Promise<void> {
  for (const endMs = nowMs() + forMs; nowMs() < endMs && !(await isSo());) await delay(200);
}
