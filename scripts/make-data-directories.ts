import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/**
 * Makes the data directories of a release for the tests: builds the commit in a worktree of its own, runs three nodes
 * of it, fills them, kills them all at once, and packs what they leave.
 *
 *   npm run data-directories -- COMMIT
 */
const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error('usage: npm run data-directories -- COMMIT');

/**
 * With these limits, some hundred KiB contain sealed and cleaned segments, snapshots and checkpoints, which otherwise need gigabytes.
 */
const SMALL_LIMITS: readonly (readonly [as: string, small: string])[] = [
  ['segmentBytesMax: 64 * 1024 * 1024', 'segmentBytesMax: 256 * 1024'],
  ['deadBytesReserve: 256 * 1024 * 1024', 'deadBytesReserve: 256 * 1024'],
  ['sparesMin: 1', 'sparesMin: 0'],
  ['checkpointEntries: 10_000', 'checkpointEntries: 50'],
  ['checkpointIdleMs: 60_000', 'checkpointIdleMs: 1_000'],
  ['trailingEntries: 20_000', 'trailingEntries: 20'],
];
/** Files that a node creates again: reserved space, LevelDB's log, the lock. */
const LEFT_OUT = ['reserve', '*.spare', 'LOG', 'LOG.old', 'LOCK'];
/** The file of `warren backup`. */
const BACKUP = 'backup';

const root = join(import.meta.dirname, '..');
const scratch = mkdtempSync(join(tmpdir(), 'warren-release-'));
const worktree = join(scratch, 'source');
const run = (program: string, ...words: readonly string[]): string =>
  execFileSync(program, words, { cwd: worktree, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] });

function setLimits(): void {
  const sources = readdirSync(join(worktree, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .map(name => join(worktree, 'src', name));
  for (const [as, small] of SMALL_LIMITS) {
    const found = sources.filter(file => readFileSync(file, 'utf8').includes(as));
    if (found.length !== 1) throw new Error(`${commit} has "${as}" in ${found.length} files; it must be one`);
    writeFileSync(found[0]!, readFileSync(found[0]!, 'utf8').replace(as, small));
  }
}

try {
  execFileSync('git', ['worktree', 'add', '--detach', worktree, commit], { cwd: root, stdio: 'inherit' });
  const lock = 'package-lock.json';
  const isSame = readFileSync(join(root, lock), 'utf8') === readFileSync(join(worktree, lock), 'utf8');
  if (isSame) symlinkSync(join(root, 'node_modules'), join(worktree, 'node_modules'));
  else run('npm', 'ci', '--ignore-scripts');
  setLimits();
  run('npm', 'run', 'build');

  // The cluster of the tests runs this program.
  process.env.BROKER_PROGRAM = join(worktree, 'bin/warren.js');
  const { ServerCluster } = await import('../test/harness/nodes/warren-cluster.ts');
  const stored = await import('../test/harness/nodes/stored-data.ts');
  const { DIRECTORIES, EARLIER_RELEASES, FIRST_RELEASE, WITHOUT_PARTITIONS, WITHOUT_STANDBY, WITHOUT_TURNS, warren } =
    stored;
  const { readersPortOf, storeReaders, WITHOUT_READERS } = await import('../test/harness/nodes/stored-readers.ts');
  const cluster = await ServerCluster.start({
    ...readersPortOf(commit),
    nodesMax: 4,
    directory: scratch,
    environment: stored.WEBHOOK_HOSTS,
  });
  const names = cluster.nodes.map(({ name }) => name);
  try {
    await stored.storeData(cluster);
    const isFirst = commit === FIRST_RELEASE;
    if (!isFirst) {
      await warren(cluster, 'backup', join(scratch, BACKUP));
      await stored.storeNews(cluster);
      if (!EARLIER_RELEASES.includes(commit)) await stored.storeLatest(cluster);
      if (!WITHOUT_TURNS.includes(commit)) await stored.storeTurns(cluster);
      if (!WITHOUT_PARTITIONS.includes(commit)) {
        await stored.storeJobs(cluster);
        await stored.storePartitions(cluster);
      }
      if (!stored.WITHOUT_DEPLOYS.includes(commit)) {
        await stored.storeDeploys(cluster);
        await stored.storeWebhooks(cluster);
      }
      if (!stored.WITHOUT_ADDITIONS.includes(commit)) await stored.storeAdditions(cluster);
      if (!WITHOUT_READERS.includes(commit)) await storeReaders(cluster);
      if (!WITHOUT_STANDBY.includes(commit)) names.push(await stored.storeStandby(cluster));
    }
    writeFileSync(join(DIRECTORIES, `${commit}.json`), await warren(cluster, 'definitions', 'export'));
    await Promise.all(names.map(name => cluster.stopNode(name)));
    const file = join(DIRECTORIES, `${commit}.tar.gz`);
    const excluded = LEFT_OUT.map(name => `--exclude=${name}`);
    execFileSync('tar', ['-C', scratch, ...excluded, '-czf', file, ...names, ...(isFirst ? [] : [BACKUP])], {
      stdio: 'inherit',
    });
    console.log(`made ${file}`);
  } finally {
    await cluster.stop();
  }
} finally {
  execFileSync('git', ['worktree', 'remove', '--force', worktree], { cwd: root, stdio: 'inherit' });
  rmSync(scratch, { recursive: true, force: true });
}
