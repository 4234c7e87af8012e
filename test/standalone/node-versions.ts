import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { eventually } from '../harness/waiting.ts';

/**
 * The commands of the README in a clean clone of the last commit, with each Node.js that `.ci/run` does not use. Needs `micromamba`, npm's
 * registry, and the default ports of `npm start`.
 *
 *   npm run long -- node-versions [MAJOR_VERSION ...]
 */
const { positionals } = parseArgs({ allowPositionals: true });
const VERSIONS = positionals.length > 0 ? positionals : ['20', '22', '24'];
const ROOT = join(import.meta.dirname, '../..');
const WARNING = /^\(node:\d+\) |EBADENGINE/m;

async function tryVersion(version: string, directory: string): Promise<Criterion[]> {
  const [tools, cwd] = [join(directory, 'tools'), join(directory, 'clone')];
  const words = ['create', '--yes', '--quiet', '--prefix', tools, '--channel', 'conda-forge', `nodejs=${version}`];
  execFileSync('micromamba', words, { stdio: ['ignore', 2, 2] });
  execFileSync('git', ['clone', '--quiet', ROOT, cwd]);
  const env = { ...process.env, PATH: `${tools}/bin:${process.env.PATH}` };
  const judged = (command: string, hasWorked: boolean, output: string): Criterion => {
    progress(output.trim());
    return fact(`Node.js ${version}: ${command}, without a warning`, hasWorked && !WARNING.test(output));
  };
  const run = (command: string): Criterion => {
    const { status, stdout } = spawnSync('sh', ['-c', `(${command}) 2>&1`], { cwd, env, encoding: 'utf8' });
    return judged(command, status === 0, stdout);
  };
  // Vitest does not run on Node.js 20, and other tools warn of it. `test/unit/installation.test.ts` checks the versions that the packages need.
  const tests = run(version === '20' ? 'npm ci --loglevel=error && npm run chaos' : 'npm ci && npm test');
  const cluster = spawn('npm', ['start'], { cwd, env, detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const closed = once(cluster, 'close');
  let output = '';
  for (const stream of [cluster.stdout, cluster.stderr]) stream.on('data', part => (output += part));
  try {
    await eventually('the addresses of the nodes', () => output.includes('amqp://') || cluster.exitCode !== null);
    const example = run('npm run example:jobs');
    return [tests, judged('npm start', cluster.exitCode === null, output), example];
  } finally {
    if (cluster.exitCode === null) process.kill(-cluster.pid!, 'SIGINT');
    await closed;
  }
}

await runAcceptance('the versions of Node.js', async () => {
  const criteria: Criterion[] = [];
  for (const version of VERSIONS) {
    const directory = mkdtempSync(join(tmpdir(), 'warren-node-'));
    try {
      criteria.push(...(await tryVersion(version, directory)));
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  }
  return criteria;
});
