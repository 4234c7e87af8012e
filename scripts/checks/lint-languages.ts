/**
 * Runs the linters of the code that is not TypeScript: ruff on all Python, mypy on `warren_celery` and `rabbitmqadmin.py`, gofmt and `go vet`
 * on Go, and javac with all warnings on the test clients. It fetches the tools and libraries.
 *
 *   node scripts/checks/lint-languages.ts
 *
 * Two folders are compiled with warnings elsewhere: `examples/spring` by `long -- spring`, and `examples/grpc` by `long -- grpc-samples`.
 */
import { spawnSync } from 'node:child_process';
import { globSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { JAVAC, provideJars, providePython } from '../../test/clients/libraries.ts';

const ROOT = join(import.meta.dirname, '../..');

/** A check fails by its exit code, or by any output, as gofmt does. */
function check(folder: string, program: string, ...words: string[]): void {
  const { status, stdout, error } = spawnSync(program, words, {
    cwd: join(ROOT, folder),
    stdio: ['ignore', 'pipe', 2],
  });
  if (status === 0 && stdout.length === 0) return;
  console.error(`${error?.message ?? stdout}\nFAILED in ${folder}: ${program} ${words.join(' ')}`);
  process.exitCode = 1;
}

using scratch = mkdtempDisposableSync(join(tmpdir(), 'warren-lint-'));
const python = providePython();
const mypy = ['-m', 'mypy', '--no-error-summary', '--cache-dir', join(ROOT, 'node_modules/.cache/mypy')];
check('.', python, '-m', 'ruff', 'check', '--quiet', '--no-cache');
check('.', python, '-m', 'ruff', 'format', '--check', '--quiet', '--no-cache');
check('integrations/celery', python, ...mypy);
check('.', python, ...mypy, '--check-untyped-defs', 'bin/rabbitmqadmin.py');
check('.', 'gofmt', '-l', 'examples', 'test');
for (const module of ['examples/libraries', 'examples/webhooks', 'test/clients']) check(module, 'go', 'vet', './...');
const javaClients = globSync('test/clients/{,workers/}*.java', { cwd: ROOT });
check('.', ...JAVAC, '-cp', provideJars(), '-d', scratch.path, ...javaClients);
