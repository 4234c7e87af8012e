import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { attempt } from '../../lib/attempt.ts';
import type { Given } from './arguments.ts';

const COUNTDOWN_SECONDS = 10;

/** Whether a command may ask a question or show a countdown: only in a terminal, and not with `--yes` or `--dry-run`. */
export const mayAsk = (flags: Given['flags']): boolean =>
  process.stdin.isTTY === true && process.stderr.isTTY === true && !flags.has('yes') && !flags.has('dry-run');

/**
 * Shows a countdown, during which the user can abort with Ctrl-C or go on with Enter. Unlike a question, a countdown does not block a
 * script that runs in a terminal.
 */
export async function countDown(what: string): Promise<void> {
  const enter = new AbortController();
  const entered = once(enter.signal, 'abort');
  const skip = (): void => enter.abort();
  const mayRead = isInForeground();
  if (mayRead) process.stdin.on('data', skip);
  for (let left = COUNTDOWN_SECONDS; left > 0 && !enter.signal.aborted; left--) {
    process.stderr.write(`\rwill ${what} in ${left} s; Enter starts now, Ctrl+C cancels `);
    await Promise.race([delay(1_000), entered]);
  }
  if (mayRead) process.stdin.off('data', skip).pause();
  if (!enter.signal.aborted) process.stderr.write('\n');
}

/**
 * Whether this process is in the foreground of its terminal. A background process, such as one under `timeout`, must not read from the
 * terminal, or the kernel suspends it. The fields of the file are described in proc_pid_stat(5).
 */
export function isInForeground(): boolean {
  const stat = attempt(() => readFileSync('/proc/self/stat', 'utf8'));
  const [, , group, , , foreground] = stat?.slice(stat.lastIndexOf(')') + 2).split(' ') ?? [];
  return group === foreground || foreground === '-1';
}

/** Asks a yes/no question. `--yes` answers it. Without a terminal the answer is no, as it is for Ctrl-C and the end of the input. */
export async function isAgreed(question: string, flags: Given['flags']): Promise<boolean> {
  if (!mayAsk(flags)) return flags.has('yes');
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise(resolve => {
    lines.once('close', () => resolve(false));
    lines.question(question, answer => {
      resolve(/^y(es)?$/i.test(answer.trim()));
      lines.close();
    });
  });
}
