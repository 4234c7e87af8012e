import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';

const ROOT = join(import.meta.dirname, '../..');
const DEPENDENCIES = ['@bufbuild/protobuf', '@grpc/grpc-js'];

function manifest(): object {
  const warren = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const entry = warren.exports['./client'];
  return {
    name: 'warren-client',
    version: warren.version,
    description: 'The Node.js client of the message broker Warren.',
    license: warren.license,
    type: 'module',
    sideEffects: false,
    engines: warren.engines,
    main: entry.require.default,
    types: entry.require.types,
    exports: { '.': entry, './package.json': './package.json' },
    dependencies: Object.fromEntries(DEPENDENCIES.map(name => [name, warren.dependencies[name]])),
  };
}

/** Packs the built files of `warren/client` into `folder`, as the npm package `warren-client`. Returns the file. */
export function makeClientPackage(folder: string): string {
  const work = mkdtempSync(join(tmpdir(), 'warren-client-'));
  try {
    // `warren/testing` needs the server.
    const filter = (path: string): boolean => !basename(path).startsWith('testing');
    for (const part of ['dist/client', 'dist/commonjs', 'LICENSE'])
      cpSync(join(ROOT, part), join(work, part), { recursive: true, filter });
    cpSync(join(ROOT, 'integrations/node/README.md'), join(work, 'README.md'));
    writeFileSync(join(work, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`);
    const name = execFileSync('npm', ['pack', '--silent', '--pack-destination', folder], { cwd: work });
    return join(folder, String(name).trim());
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
