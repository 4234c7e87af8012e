import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Form } from './row.ts';

/** The last run of one form of a row, or its failure that no later run has repeated. */
export interface Line {
  readonly row: string;
  /** It ends with `+` if files that concern the row had uncommitted changes. */
  readonly commit: string;
  readonly form: Form;
  /** `-` if the row takes none. */
  readonly seed: string;
  readonly seconds: number;
  readonly result: 'passed' | 'failed';
  /** In UTC, so that the order of the strings is that of the times. */
  readonly ended: string;
}

export type Ledger = readonly Line[];

export const LEDGER = 'test/soak/ledger.tsv';
const COLUMNS = ['row', 'commit', 'form', 'seed', 'seconds', 'result', 'ended'] as const;

export function readLedger(root: string): Ledger {
  const [, ...texts] = readFileSync(join(root, LEDGER), 'utf8').trimEnd().split('\n');
  return texts.map((text): Line => {
    const [row, commit, form, seed, seconds, result, ended] = text.split('\t');
    if (ended === undefined || (form !== 'short' && form !== 'full') || (result !== 'passed' && result !== 'failed'))
      throw new Error(`${LEDGER} has a line that cannot be read: ${text}`);
    return { row: row!, commit: commit!, form, seed: seed!, seconds: Number(seconds), result, ended };
  });
}

export const lineOf = (ledger: Ledger, row: string, form: Form): Line | undefined =>
  ledger.find(line => line.row === row && line.form === form);

/** The seed that repeats the failure in the line, if there is one. */
export const failedSeed = (line: Line | undefined): string | undefined =>
  line?.result === 'failed' && line.seed !== '-' ? line.seed : undefined;

/**
 * Replaces the line of the row and the form, and returns the line that they have then. A failure stays until a run repeats it: another
 * seed does not show that the fault is repaired. The file is read again first, because another soak may have written it.
 */
export function record(root: string, line: Line): Line {
  const ledger = readLedger(root);
  const earlier = lineOf(ledger, line.row, line.form);
  if (earlier !== undefined && line.seed !== '-' && line.seed !== (failedSeed(earlier) ?? line.seed)) return earlier;
  const keyOf = ({ row, form }: Line): string => `${row} ${form}`;
  const lines = [...ledger.filter(one => one !== earlier), line].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  const cells = [COLUMNS, ...lines.map(one => COLUMNS.map(column => one[column]))];
  const draft = join(root, `${LEDGER}.${process.pid}`);
  writeFileSync(draft, cells.map(one => `${one.join('\t')}\n`).join(''));
  renameSync(draft, join(root, LEDGER));
  return line;
}
