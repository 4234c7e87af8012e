import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makePackages } from './make-packages.ts';
import { NUMBERED, renumber, withRelease } from './release-number.ts';

/**
 * Makes a release of what is committed: gives it its number everywhere, then packs it into `release/`. Commit and tag the new
 * numbers afterwards.
 *
 *   node scripts/packaging/release.ts 2.0.0
 */
const root = join(import.meta.dirname, '../..');
const [version = ''] = process.argv.slice(2);
const read = (file: string): string => readFileSync(join(root, file), 'utf8');

function refuse(why: string): never {
  console.error(`release: ${why}`);
  process.exit(2);
}

const before: string = JSON.parse(read('package.json')).version;
if (!/^\d+\.\d+\.\d+$/.test(version))
  refuse(`which number? The last one is ${before}: node scripts/packaging/release.ts MAJOR.MINOR.PATCH`);
const status = execFileSync('git', ['status', '--porcelain'], { cwd: root, encoding: 'utf8' });
if (status !== '') refuse('there are changes that are not committed');
const changelog = withRelease(read('CHANGELOG.md'), version);
if (!changelog.ok) refuse(changelog.error);
const texts = NUMBERED.map(file => [file, renumber(file, read(file), before, version)] as const);

// Nothing is changed before this line.
for (const [file, text] of [...texts, ['CHANGELOG.md', changelog.value] as const])
  writeFileSync(join(root, file), text);
const sums = makePackages(join(root, 'release'));
console.log(`release/ holds ${version}:\n${sums}Commit the new numbers, and tag them v${version}.`);
