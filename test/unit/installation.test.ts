import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { satisfies } from 'semver';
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

  it.each(['client', 'testing'])('has the same exports of warren/%s for import and for require', async name => {
    const program = `const required = require('warren/${name}');
      import('warren/${name}').then(all => console.log(Object.keys(all).filter(key => all[key] === required[key]).join()));`;
    // Jest and Node.js 20.15 cannot require an ES module.
    const flags = 'require_module' in process.features ? ['--no-experimental-require-module'] : [];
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
      require('warren/client').connect('127.0.0.1:1').catch(error => console.log(error.code, error.message));`;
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
    const older = `data:text/javascript,${encodeURIComponent('import zlib from "node:zlib"; delete zlib.crc32;')}`;
    expect(start(join(root, 'bin/warren.js'), '--import', older)).toEqual({
      status: 1,
      stderr: `warren: Node.js ${process.version} is too old for it; it needs 20.15 or later of 20, or 22.2 or later\n`,
    });
    cpSync(join(root, 'bin'), join(directory, 'unbuilt/bin'), { recursive: true });
    expect(start(join(directory, 'unbuilt/bin/warren.js'))).toEqual({
      status: 1,
      stderr: 'warren: it is not built yet; run npm install and npm run build in its directory\n',
    });
  });
});

describe('the versions of Node.js that the manual names', () => {
  const read = (file: string): string => readFileSync(join(root, file), 'utf8');
  const { packages } = JSON.parse(read('package-lock.json')) as {
    packages: Record<
      string,
      { dev?: boolean; optional?: boolean; os?: string[]; engines?: { node?: string } } & Partial<
        Record<'dependencies' | 'optionalDependencies', object>
      >
    >;
  };
  /** The least versions in the line of a document that has these words. */
  const versionsIn = (file: string, words: string): string[] =>
    read(file)
      .split('\n')
      .find(line => line.includes(words))!
      .match(/\b\d\d\.\d+\b/g)!
      .map(version => `${version}.0`);
  const [building, running] = ['| Node.js, to build', '| Node.js, to run'].map(row =>
    versionsIn('docs/reference/stability.md', row),
  );
  /** npm leaves out an optional package that wants another Node.js, but the native parts of the build tools are needed. */
  const unfit = (versions: readonly string[], withTools: boolean): string[] =>
    Object.entries(packages)
      .filter(([, { dev, optional, os }]) => (withTools || !dev) && (!optional || os?.includes('linux')))
      .filter(([, { engines }]) => [...versions, '24.0.0', '26.0.0'].some(one => !satisfies(one, engines?.node ?? '*')))
      .map(([name]) => name);

  it('fit each tool of the build', () => {
    const tools = new Set(['node_modules/vite', 'node_modules/typescript']);
    for (const tool of tools)
      for (const name of Object.keys({ ...packages[tool]!.dependencies, ...packages[tool]!.optionalDependencies }))
        tools.add([`${tool}/node_modules/${name}`, `node_modules/${name}`].find(path => path in packages) ?? tool);
    expect(tools).toContain('node_modules/rolldown');
    expect(unfit(building!, true).filter(name => tools.has(name))).toEqual([]);
    expect(unfit(running!, true)).toContain('node_modules/vite');
  });

  it('fit the tools of the tests from 24 on', () => {
    expect(unfit([], true)).toEqual([]);
  });

  it('fit each package that the program needs, and are those of package.json', () => {
    expect(unfit(running!, false)).toEqual([]);
    expect(packages['']!.engines!.node).toBe(`^${running![0]} || >=${running![1]}`);
  });
});
