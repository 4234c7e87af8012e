import { execFileSync, spawn } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { makeWheel } from '../../scripts/packaging/python-wheel.ts';
import { PYTHON_VERSION, providePython } from '../clients/libraries.ts';
import { provideRedis } from '../clients/programs.ts';
import { type Criterion, fact, progress, runAcceptance } from '../harness/load/acceptance.ts';
import { PREVIOUS_RELEASE } from '../harness/nodes/builds.ts';
import { disown, own } from '../harness/nodes/owned-processes.ts';
import { DevCluster } from '../harness/nodes/warren-cluster.ts';

/**
 * The package `integrations/celery`, installed from its wheel outside the checkout, beside Celery from PyPI. Its tests run against three
 * nodes.
 *
 *   npm run long -- celery [--install] [--slow] [--python 3.15,3.14] [--tasks 200] [TEST...]
 *
 * `--python`: the versions; the first also runs the tests that need the cluster for themselves. `--tasks`: the size of the chord during which a
 * worker and a node are killed. `--slow` adds the tests that wait for time limits and expiry, and those with Redis and with the previous
 * release. `--install` fetches Debian's Redis for them. `TEST`: only these tests, as `unittest` names them. Rows of the soak name `workers`,
 * `connections` and `leased` in this way.
 */
const { values, positionals: chosen } = parseArgs({
  options: {
    install: { type: 'boolean', default: false },
    slow: { type: 'boolean', default: false },
    python: { type: 'string', default: `${PYTHON_VERSION},3.14` },
    tasks: { type: 'string', default: '200' },
  },
  allowPositionals: true,
});
const ROOT = join(import.meta.dirname, '../..');
const PROGRAM_MAX_MS = 480_000;
/** The time that a killed node is away. */
const AWAY_MS = 1_000;

interface Run {
  readonly cwd: string;
  readonly environment?: NodeJS.ProcessEnv;
  readonly onLine?: (line: string) => void;
}

/** Whether the program ends with 0. Otherwise, its output is printed. */
function succeeds(name: string, [program, ...words]: readonly string[], run: Run): Promise<Criterion> {
  return new Promise((resolve, reject) => {
    const env = { ...process.env, ...run.environment };
    const child = spawn(program!, words, { cwd: run.cwd, env, stdio: 'pipe', timeout: PROGRAM_MAX_MS });
    const lines: string[] = [];
    for (const input of [child.stdout, child.stderr]) {
      createInterface({ input }).on('line', line => {
        lines.push(line);
        run.onLine?.(line);
      });
    }
    child.once('error', reject);
    own(child.pid!);
    child.once('close', code => {
      disown(child.pid!);
      progress(code === 0 ? `${name}: done` : `${name}:\n${lines.join('\n')}`);
      const count = lines.find(line => /^Ran \d+ test/.test(line));
      resolve(fact(name, code === 0, count));
    });
  });
}

/** Extracts the package of a release, and returns the folder from which Python imports it. */
function packageOf(commit: string, folder: string): string {
  const input = execFileSync('git', ['archive', `--prefix=${commit}/`, `${commit}:integrations/celery/src`], {
    cwd: ROOT,
  });
  execFileSync('tar', ['-x'], { cwd: folder, input });
  return join(folder, commit);
}

await runAcceptance('The package for Celery', async () => {
  const pythons = values.python.split(',').map(version => [`python-${version}`, providePython(version)] as const);
  if (values.slow) provideRedis(values.install);
  const folder = mkdtempSync(join(tmpdir(), 'warren-celery-'));
  const cwd = join(folder, 'sources');
  cpSync(join(ROOT, 'integrations/celery'), cwd, { recursive: true });
  // A result of this size is stored in pieces.
  const cluster = await DevCluster.start({
    restartAfterMs: AWAY_MS,
    hasTls: true,
    environment: { WARREN_MESSAGE_BYTES_MAX: '15000000' },
  });
  const ports = {
    amqp: cluster.nodes.map(node => node.amqp),
    amqpTls: cluster.nodes.map(node => node.amqpTls),
    authority: join(cluster.directory, 'data/tls/ca.crt'),
  };
  const previous = values.slow || chosen.length > 0 ? packageOf(PREVIOUS_RELEASE, folder) : '';
  const install = (name: string, python: string, source: string): Promise<Criterion> => {
    const words = ['--no-deps', '--no-index', '--target', join(folder, name), source];
    return succeeds(`it is installed with ${name}`, [python, '-m', 'pip', 'install', ...words], { cwd });
  };
  const test = (name: string, python: string, tests: readonly string[]): Promise<Criterion> =>
    succeeds(`${tests.join(' ') || 'tests'} with ${name}`, [python, '-m', 'unittest', ...tests], {
      cwd: join(cwd, 'tests'),
      environment: {
        PYTHONPATH: join(folder, name),
        WARREN_TEST_CLUSTER: JSON.stringify(ports),
        WARREN_TEST_PREVIOUS: previous,
        WARREN_TEST_TASKS: values.tasks,
      },
      onLine: line => {
        const [, queue] = /^kill (\S+)$/.exec(line) ?? [];
        if (queue !== undefined) void cluster.leaderOf(queue).then(leader => cluster.kill(leader));
      },
    });
  const programs = [
    ...(chosen.length > 0 ? chosen.map(one => [one]) : [[], ['without_broker']]),
    ...(values.slow ? [['returned'], ['redriven'], ['plans']] : []),
  ];
  const installAndTest = async (name: string, python: string, source: string): Promise<Criterion[]> => {
    const criteria = [await install(name, python, source)];
    for (const tests of programs) criteria.push(await test(name, python, tests));
    return criteria;
  };
  try {
    const [first, python] = pythons[0]!;
    const problem = makeWheel(folder, python);
    if (problem !== undefined) throw new Error(problem);
    const wheel = join(folder, readdirSync(folder).find(name => name.endsWith('.whl'))!);
    const tested = await Promise.all(pythons.map(one => installAndTest(...one, wheel)));
    const outage =
      chosen.length > 0 ? [] : [await test(first, python, [...(values.slow ? ['with_redis'] : []), 'outage'])];
    return [...tested.flat(), ...outage];
  } finally {
    await cluster.stop();
    rmSync(folder, { recursive: true, force: true });
  }
});
