import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { hunt } from '../simulation/mutants/hunt.ts';
import { MUTANTS } from '../simulation/mutants/index.ts';
import type { Quarry } from '../simulation/mutants/mutant.ts';

/**
 * How many runs of the ordinary simulation it takes to notice each mutant:
 *
 *   npm run long -- mutants --tries 5              each from five fresh seeds
 *   npm run long -- mutants --only forgotten-vote  names may be given in part; commas separate several
 *   npm run long -- mutants --sample 3             three that the seed picks, of those that need no whole nodes
 *   npm run long -- mutants --from FILE            other bugs than ours: JSON, each as in test/simulation/mutants/mutant.ts
 */
const { values } = parseArgs({
  options: {
    tries: { type: 'string', default: '5' },
    seed: { type: 'string' },
    only: { type: 'string', default: '' },
    sample: { type: 'string' },
    from: { type: 'string' },
  },
});

/** Runs of one try count up from its seed: so far apart that no two tries have one in common. */
const SEEDS_APART = 100_000;

const first = values.seed === undefined ? Date.now() % 1_000_000_000 : Number(values.seed);
const seeds = Array.from({ length: Number(values.tries) }, (_, i) => first + i * SEEDS_APART);
const all = values.from === undefined ? MUTANTS : (JSON.parse(readFileSync(values.from, 'utf8')) as readonly Quarry[]);
const named = all.filter(({ name }) => values.only.split(',').some(part => name.includes(part)));
const mutants = values.sample === undefined ? named : sampleOf(named, Number(values.sample));
const runsNeeded = new Map<string, number[]>(mutants.map(({ name }) => [name, []]));
const witnesses = new Map<string, Set<string>>(mutants.map(({ name }) => [name, new Set()]));
const escaped: string[] = [];

console.log(`${mutants.length} mutants from seeds ${seeds.join(', ')}`);
await hunt(mutants, seeds, ({ name }, seed, { runs, violation }) => {
  if (violation === undefined) escaped.push(`${name} was not noticed in ${runs} runs from seed ${seed}`);
  else witnesses.get(name)!.add(violation.witness);
  runsNeeded.get(name)!.push(runs);
  console.log(`${name}: ${runs} runs, ${violation?.message ?? 'NOT FOUND'}`);
});

const row = (name: string): object => {
  const runs = runsNeeded.get(name)!.toSorted((a, b) => a - b);
  return {
    min: runs[0],
    median: runs[runs.length >> 1],
    max: runs.at(-1),
    witnesses: [...witnesses.get(name)!].join(', '),
  };
};
console.table(Object.fromEntries(mutants.map(({ name }) => [name, row(name)])));
for (const sentence of escaped) console.log(sentence);
process.exitCode = escaped.length > 0 ? 1 : 0;

function sampleOf(candidates: readonly Quarry[], count: number): Quarry[] {
  const quick = candidates.filter(({ program }) => program === 'test/standalone/simulate.ts');
  const start = first % quick.length;
  return [...quick.slice(start), ...quick.slice(0, start)].slice(0, count);
}
