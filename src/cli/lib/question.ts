import { createInterface } from 'node:readline';
import type { Given } from './arguments.ts';

/** Asks only in a terminal, and not with `--yes` or `--dry-run`, so scripts go on. The end of the input and Ctrl-C mean no. */
export async function isAgreed(question: string, flags: Given['flags']): Promise<boolean> {
  if (!process.stdin.isTTY || !process.stderr.isTTY || flags.has('yes') || flags.has('dry-run')) return true;
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  return new Promise(resolve => {
    lines.once('close', () => resolve(false));
    lines.question(question, answer => {
      resolve(/^y(es)?$/i.test(answer.trim()));
      lines.close();
    });
  });
}
