import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { minVersion, satisfies } from 'semver';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const root = join(import.meta.dirname, '../..');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { version: string };

describe('the program', () => {
  let directory: string;
  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'warren-installation-'));
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  it('runs when npm has packed it from what is in the repository', () => {
    const checkout = join(directory, 'checkout');
    const git = [
      'ls-files',
      '--cached',
      '--others',
      '--exclude-standard',
      '-z',
      'bin',
      'docs',
      'integrations/node',
      'LICENSE',
      'proto',
      'scripts',
      'src',
      'web',
      '*.json',
      'vite.config.ts',
    ];
    const listed = execFileSync('git', git, { cwd: root, encoding: 'utf8' }).split('\0');
    for (const file of listed.filter(name => name !== '')) cpSync(join(root, file), join(checkout, file));
    symlinkSync(join(root, 'node_modules'), join(checkout, 'node_modules'));
    // As for a dependency with a git address: `prepare`, then the files that package.json names.
    execFileSync('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: checkout, stdio: 'pipe' });
    execFileSync('tar', ['-C', directory, '-xzf', join(directory, `warren-${version}.tgz`)]);
    symlinkSync(join(root, 'node_modules'), join(directory, 'package/node_modules'));
    const program = join(directory, 'package/bin/warren.js');
    expect(execFileSync(process.execPath, [program, 'version'], { encoding: 'utf8' })).toBe(`${version}\n`);
    const help = execFileSync(process.execPath, [program, 'help'], { encoding: 'utf8' });
    const manual = /^The manual begins at (.+)$/m.exec(help)![1]!;
    expect(realpathSync(manual)).toBe(realpathSync(join(directory, 'package/docs/README.md')));
    expect(readdirSync(join(directory, 'package/docs')).sort()).toEqual(['README.md', 'operate', 'reference', 'use']);
  });

  it('takes all files of a command from the compile cache of the build', () => {
    const env = { NODE_DEBUG_NATIVE: 'COMPILE_CACHE' };
    const words = [join(root, 'bin/warren.js'), 'queues', 'list', '--no-such-option'];
    const { stderr } = spawnSync(process.execPath, words, { env, encoding: 'utf8' });
    const outcomes = stderr.matchAll(/V8 code cache for .* was (\w+)/g).map(([, outcome]) => outcome);
    expect(new Set(outcomes)).toEqual(new Set(['accepted']));
  });

  it.each([
    ['warren-client', 'client'],
    ['warren/client', 'client'],
    ['warren/testing', 'testing'],
  ])('has the same exports of %s for import and for require', async (specifier, name) => {
    const program = `const required = require('${specifier}');
      import('${specifier}').then(all => console.log(Object.keys(all).filter(key => all[key] === required[key]).join()));`;
    // Jest with its defaults cannot require an ES module.
    const flags = ['--no-require-module'];
    const same = execFileSync(process.execPath, [...flags, '--eval', program], { cwd: root, encoding: 'utf8' });
    expect(same.trim().split(',')).toEqual(Object.keys(await import(`../../src/client/${name}.ts`)));
  });

  it.each([
    ['credentials', 'delete Object.getPrototypeOf(grpc.credentials.createInsecure())._createSecureConnector'],
    [
      'resolvers',
      // Before 1.14, the listener of a resolver was an object.
      `const resolvers = require('@grpc/grpc-js/build/src/resolver');
       const { createResolver } = resolvers;
       resolvers.createResolver = (target, _listener, options) => createResolver(target, {}, options)`,
    ],
  ])('rejects `connect` and names the version if grpc-js has other %s', (_, change) => {
    const program = `const grpc = require('@grpc/grpc-js'); ${change};
      require('warren-client').connect('127.0.0.1:1').catch(error => console.log(error.code, error.message));`;
    const { dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
    // The text has the installed version, so the dependency must be exact.
    expect(execFileSync(process.execPath, ['--eval', program], { cwd: root, encoding: 'utf8' })).toContain(
      `INVALID the client does not work with @grpc/grpc-js ${dependencies['@grpc/grpc-js']}:`,
    );
  });

  it('says in one sentence that Node.js is too old, or that it was not built', () => {
    const start = (program: string, ...options: string[]): { status: number | null; stderr: string } => {
      const { status, stderr } = spawnSync(process.execPath, [...options, program, 'server'], { encoding: 'utf8' });
      return { status, stderr };
    };
    const older = `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '24.9.0' })`;
    const sentence = 'Node.js 24.9.0 is too old for Warren: install Node.js 26 or later\n';
    expect(start(join(root, 'bin/warren.js'), '--import', older)).toEqual({ status: 1, stderr: `warren: ${sentence}` });
    expect(start(join(root, 'scripts/build-if-changed.mjs'), '--import', older)).toEqual({
      status: 1,
      stderr: sentence,
    });
    expect(start(join(root, 'examples/jobs.ts'), '--import', older).stderr).toContain(`Error: ${sentence}`);
    cpSync(join(root, 'bin'), join(directory, 'unbuilt/bin'), { recursive: true });
    expect(start(join(directory, 'unbuilt/bin/warren.js'))).toEqual({
      status: 1,
      stderr: 'warren: it is not built yet; run npm install and npm run build in its directory\n',
    });
  });
});

describe('the manifests', () => {
  const [warren, client, lock] = ['package.json', 'integrations/node/package.json', 'package-lock.json'].map(file =>
    JSON.parse(readFileSync(join(root, file), 'utf8')),
  );

  it('of the program and the client agree', () => {
    const { version, license, engines, dependencies } = client;
    expect(warren).toMatchObject({ version, license, engines, dependencies });
    expect(client.exports['.']).toEqual(warren.exports['./client']);
    // npm installs only the root of a git repository, so `warren-client@git+URL` is this package under the client's name.
    expect(client.exports['.']).toEqual(warren.exports['.']);
  });

  it('of the client name each package that it loads', () => {
    const program = `require('warren-client'); console.log(JSON.stringify(Object.values(require.cache)
      .filter(({ id }) => id.includes('integrations')).flatMap(({ children }) => children.map(({ id }) => id))))`;
    const loaded: string[] = JSON.parse(
      execFileSync(process.execPath, ['--eval', program], { cwd: root, encoding: 'utf8' }),
    );
    const names = loaded.flatMap(path => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []);
    expect(names).toContain('@grpc/grpc-js');
    expect(names.filter(name => !(name in client.dependencies))).toEqual([]);
  });

  it('of all packages accept the oldest supported Node.js', () => {
    const oldest = minVersion(warren.engines.node)!;
    const unfit = Object.entries<{ engines?: { node?: string } }>(lock.packages).filter(
      ([, { engines }]) => !satisfies(oldest, engines?.node ?? '*'),
    );
    expect(unfit).toEqual([]);
  });
});
