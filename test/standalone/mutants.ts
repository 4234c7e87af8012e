import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { FIND_SECONDS_MAX, type Find, readFinds, recordFind } from '../simulation/mutants/finds.ts';
import { Hunt } from '../simulation/mutants/hunt.ts';
import { MUTANTS } from '../simulation/mutants/index.ts';
import type { Quarry } from '../simulation/mutants/mutant.ts';

/**
 * Checks that each mutant is noticed by its seed or test in `test/soak/mutants.tsv`. If it has none, or a change of the code has given
 * its seed another run, the simulation searches a new seed from `--seed` on, and records it.
 *
 *   npm run long -- mutants --missing                only those without a record; it continues an interrupted recording
 *   npm run long -- mutants --only forgotten-vote    names may be given in part; commas separate several
 *   npm run long -- mutants --only NAME --test FILE  records the first test of the file or folder that notices the mutant
 *   npm run long -- mutants --sample 3 --seed 7      three that the seed picks, of those that need no whole nodes
 *   npm run long -- mutants --workers 1              one process at a time
 *
 * These two use no records, and print how many runs of the simulation it takes:
 *
 *   npm run long -- mutants --tries 5                each from five seeds
 *   npm run long -- mutants --from FILE              other bugs than ours: JSON, each as in test/simulation/mutants/mutant.ts
 */
const { values } = parseArgs({
  options: {
    missing: { type: 'boolean', default: false },
    only: { type: 'string', default: '' },
    test: { type: 'string', multiple: true },
    sample: { type: 'string' },
    seed: { type: 'string', default: '1' },
    workers: { type: 'string', default: '2' },
    tries: { type: 'string' },
    from: { type: 'string' },
  },
});

/** Runs of one try count up from its seed: so far apart that no two tries have one in common. */
const SEEDS_APART = 100_000;

const first = Number(values.seed);
const finds = readFinds();
const all = values.from === undefined ? MUTANTS : (JSON.parse(readFileSync(values.from, 'utf8')) as readonly Quarry[]);
const named = all.filter(({ name }) => values.only.split(',').some(part => name.includes(part)));
if (named.length === 0) throw new Error(`no mutant is called ${values.only}`);
const wanted = named.filter(({ name }) => !values.missing || !finds.has(name));
const mutants = values.sample === undefined ? wanted : sampleOf(wanted, Number(values.sample));
const hunt = new Hunt();
process.once('exit', () => hunt.close());

const isNoticed = (values.tries ?? values.from) === undefined ? check : countRuns;
const escaped = new Set(mutants);
const waiting = mutants.values();
await Promise.all(
  Array.from({ length: Number(values.workers) }, async () => {
    for (const mutant of waiting) {
      const hasPassed = await isNoticed(mutant).catch(error => console.log(`${mutant.name}: ${error}`));
      if (hasPassed) escaped.delete(mutant);
    }
  }),
);
console.log(`${mutants.length - escaped.size} of ${mutants.length} mutants were noticed.`);
for (const { name } of escaped) console.log(`NOT NOTICED: ${name}`);
process.exitCode = escaped.size > 0 ? 1 : 0;

async function check(mutant: Quarry): Promise<boolean> {
  const recorded = values.test === undefined ? finds.get(mutant.name) : undefined;
  const repeated = recorded && (await repeat(mutant, recorded));
  const find = repeated ?? (await (values.test === undefined ? searchSeed(mutant) : searchTest(mutant, values.test)));
  if (find === undefined) return false;
  if (repeated === undefined) recordFind(mutant.name, find);
  const where = 'seed' in find ? `seed ${find.seed}` : `${find.file}: ${find.test}`;
  console.log(`${mutant.name}: ${where}, ${find.seconds} s${repeated === undefined ? ', recorded' : ''}`);
  return true;
}

/** Runs the seed or the test alone. Returns it with its present time if it notices the mutant. */
async function repeat(mutant: Quarry, find: Find): Promise<Find | undefined> {
  if (!('seed' in find)) return hunt.test(mutant, [find.file], find.test);
  const { violation, seconds } = await hunt.search(mutant, find.seed, 1);
  return violation && { seed: find.seed, seconds };
}

async function searchSeed(mutant: Quarry): Promise<Find | undefined> {
  for (let seed = first; seed < first + mutant.runsMax;) {
    const { runs, violation, seconds } = await hunt.search(mutant, seed, first + mutant.runsMax - seed);
    const found = violation && { seed: violation.number, seconds };
    const find = ifQuick(mutant, found !== undefined && runs > 1 ? await repeat(mutant, found) : found);
    if (find !== undefined) return find;
    seed += runs;
  }
  return undefined;
}

async function searchTest(mutant: Quarry, files: readonly string[]): Promise<Find | undefined> {
  return ifQuick(mutant, await hunt.test(mutant, files));
}

function ifQuick({ name }: Quarry, find: Find | undefined): Find | undefined {
  if (find === undefined || find.seconds <= FIND_SECONDS_MAX) return find;
  console.log(`${name}: too slow for a record: ${JSON.stringify(find)}`);
  return undefined;
}

async function countRuns(mutant: Quarry): Promise<boolean> {
  const seeds = Array.from({ length: Number(values.tries ?? 1) }, (_, i) => first + i * SEEDS_APART);
  let misses = 0;
  for (const seed of seeds) {
    const { runs, violation } = await hunt.search(mutant, seed);
    console.log(`${mutant.name}: ${runs} runs from seed ${seed}, ${violation?.message ?? 'NOT FOUND'}`);
    if (violation === undefined) misses++;
  }
  return misses === 0;
}

function sampleOf(candidates: readonly Quarry[], count: number): Quarry[] {
  const quick = candidates.filter(({ program }) => program === 'test/standalone/simulate.ts');
  const start = first % quick.length;
  return [...quick.slice(start), ...quick.slice(0, start)].slice(0, count);
}
