import { type Clock, SystemClock } from '../../lib/clock.ts';
import { printable } from '../../lib/printable.ts';

const TERMINAL_PAUSE_MS = 100;
const LOG_PAUSE_MS = 2_000;
/** In a log, the pause grows to this fraction of the time so far, so that a backup of an hour has fewer than 100 lines. */
const LOG_PAUSE_FRACTION = 0.1;
const ERASE_LINE = '\r\x1b[K';

export type ShowProgress = (progress: string) => void;

interface Output {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}

/**
 * Runs work that reports its progress on standard error. A terminal has one line, which is erased at the end. A file or a pipe gets a
 * line now and then, and none if the work is quick.
 */
export async function withProgress<Result>(
  work: (show: ShowProgress) => Promise<Result>,
  output: Output = process.stderr,
  clock: Pick<Clock, 'monotonicMs'> = new SystemClock(),
): Promise<Result> {
  const isTerminal = output.isTTY === true && process.env.TERM !== 'dumb';
  const startMs = clock.monotonicMs();
  let nextMs = isTerminal ? startMs : startMs + LOG_PAUSE_MS;
  try {
    return await work(progress => {
      const nowMs = clock.monotonicMs();
      if (nowMs < nextMs) return;
      nextMs =
        nowMs + (isTerminal ? TERMINAL_PAUSE_MS : Math.max(LOG_PAUSE_MS, (nowMs - startMs) * LOG_PAUSE_FRACTION));
      // A line that wraps cannot be erased.
      if (isTerminal) output.write(`${ERASE_LINE}${printable(progress).slice(0, (output.columns || Infinity) - 1)}`);
      else output.write(`progress: ${printable(progress)}\n`);
    });
  } finally {
    if (isTerminal) output.write(ERASE_LINE);
  }
}
