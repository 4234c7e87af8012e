import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Form } from './row.ts';

/** The last run of a row, or its failure that no later run has repeated. */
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

/** The seed with which a run of this form repeats the failure in the line, if there is one. */
export const failedSeed = (line: Line | undefined, form: Form): string | undefined =>
  line?.result === 'failed' && line.seed !== '-' && covers(form, line.form) ? line.seed : undefined;

export const covers = (form: Form, other: Form): boolean => form === 'full' || other === 'short';

const repeats = (run: Line, earlier: Line): boolean =>
  covers(run.form, earlier.form) && (run.seed === earlier.seed || run.seed === '-' || earlier.seed === '-');

/**
 * Replaces the line of the row, and returns the line that the row has then. A failure stays until a run repeats it: another seed or a
 * shorter form does not show that the fault is repaired. The file is read again first, because another soak may have written it.
 */
export function record(root: string, line: Line): Line {
  const ledger = new Map(readLedger(root));
  const earlier = ledger.get(line.row);
  if (earlier?.result === 'failed' && !repeats(line, earlier)) return earlier;
  const lines = [...ledger.set(line.row, line).values()].sort((a, b) => (a.row < b.row ? -1 : 1));
  const cells = [COLUMNS, ...lines.map(one => COLUMNS.map(column => one[column]))];
  const draft = join(root, `${LEDGER}.${process.pid}`);
  writeFileSync(draft, cells.map(one => `${one.join('\t')}\n`).join(''));
  renameSync(draft, join(root, LEDGER));
  return line;
}
