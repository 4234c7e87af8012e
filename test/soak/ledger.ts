import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Form } from './row.ts';

/** The last run of a row. */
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

export type Ledger = ReadonlyMap<string, Line>;

export const LEDGER = 'test/soak/ledger.tsv';
const COLUMNS = ['row', 'commit', 'form', 'seed', 'seconds', 'result', 'ended'] as const;

export function readLedger(root: string): Ledger {
  const [, ...texts] = readFileSync(join(root, LEDGER), 'utf8').trimEnd().split('\n');
  const lines = texts.map((text): Line => {
    const [row, commit, form, seed, seconds, result, ended] = text.split('\t');
    if (ended === undefined || (form !== 'short' && form !== 'full') || (result !== 'passed' && result !== 'failed'))
      throw new Error(`${LEDGER} has a line that cannot be read: ${text}`);
    return { row: row!, commit: commit!, form, seed: seed!, seconds: Number(seconds), result, ended };
  });
  return new Map(lines.map(line => [line.row, line]));
}

/** Replaces the line of the row. The file is read again first, because another soak may have written it. */
export function record(root: string, line: Line): void {
  const lines = [...new Map(readLedger(root)).set(line.row, line).values()].sort((a, b) => (a.row < b.row ? -1 : 1));
  const cells = [COLUMNS, ...lines.map(one => COLUMNS.map(column => one[column]))];
  const draft = join(root, `${LEDGER}.${process.pid}`);
  writeFileSync(draft, cells.map(one => `${one.join('\t')}\n`).join(''));
  renameSync(draft, join(root, LEDGER));
}
