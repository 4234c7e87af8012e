import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A seed of a mutant's simulation, or a test, that notices the mutant within `seconds` of CPU time. */
export type Find = { readonly seconds: number } & (
  | { readonly seed: number }
  | { readonly file: string; readonly test: string }
);

/** A slower seed or test is not recorded. */
export const FIND_SECONDS_MAX = 60;

/** The file is outside the paths of the soak's rows, so a new record makes no row due. */
const FILE = join(import.meta.dirname, '../../soak/mutants.tsv');
const HEAD = 'mutant\tseconds\tseed or file\ttest';

const readLines = (): string[] => readFileSync(FILE, 'utf8').trimEnd().split('\n').slice(1);

/** By the name of the mutant. */
export const readFinds = (): ReadonlyMap<string, Find> =>
  new Map(
    readLines().map(line => {
      const [name, seconds, where, test] = line.split('\t');
      const found = test === undefined ? { seed: Number(where) } : { file: where!, test };
      return [name!, { seconds: Number(seconds), ...found }];
    }),
  );

/** Replaces the line of the mutant at once, so that an interrupted hunt keeps its results. */
export function recordFind(name: string, find: Find): void {
  const cells = [name, find.seconds, ...('seed' in find ? [find.seed] : [find.file, find.test])];
  const lines = [...readLines().filter(line => !line.startsWith(`${name}\t`)), cells.join('\t')];
  const draft = `${FILE}.${process.pid}`;
  writeFileSync(draft, `${[HEAD, ...lines.sort()].join('\n')}\n`);
  renameSync(draft, FILE);
}
