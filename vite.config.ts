import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync, symlinkSync } from 'node:fs';
import { type BuildOptions, build, defineConfig, type Plugin, type Rolldown } from 'vite';
import { tooOld } from './bin/too-old.js';

/** Files that are started by their names. Each file of the build is two levels below the installation (`src/lib/installation.ts`). */
const PROGRAMS = {
  'cli/main': 'src/cli/main.ts',
  'cli/prepare-volume': 'src/cli/server/prepare-volume.ts',
  'cli/test-node': 'src/cli/testing/node-main.ts',
  'storage/disk-thread': 'src/storage/journal/disk-thread.ts',
};
/** Files that applications import. `tsconfig.build.json` writes their types. */
const LIBRARIES = { client: 'src/client/client.ts', testing: 'src/client/testing.ts' };
/** Packages that are part of the built files, because their many files would slow each start. All others stay in `node_modules`. */
const IN_PROGRAMS = ['@bufbuild/protobuf', '@grpc/grpc-js', '@js-sdsl/ordered-map', 'yaml'];
/** An application may override the version of grpc-js, so that stays outside. `devalue` is only an ES module, which CommonJS cannot require. */
const IN_LIBRARIES = ['@bufbuild/protobuf', 'devalue'];

const bundleOf = (input: Record<string, string>, output: Rolldown.OutputOptions): BuildOptions => ({
  ssr: true,
  target: 'node26',
  outDir: 'dist',
  // Messages of errors name functions.
  minify: false,
  reportCompressedSize: false,
  // A busy machine is no fault of the build.
  rolldownOptions: { input, output: { ...output, comments: { jsdoc: false } }, checks: { bundlerTimings: false } },
});

/** An ES module for each library. It only passes on the exports, so the classes exist once in an application that uses both formats. */
const wrappers: Plugin = {
  name: 'wrappers',
  generateBundle(_, files) {
    const write = (fileName: string, line: string) => this.emitFile({ type: 'asset', fileName, source: `${line}\n` });
    // TypeScript then reads the types in this folder as CommonJS.
    write('commonjs/package.json', '{ "type": "commonjs" }');
    for (const file of Object.values(files)) {
      if (file.type !== 'chunk' || !file.isEntry) continue;
      write(`client/${file.name}.js`, `export { ${file.exports.join(', ')} } from '../${file.fileName}';`);
      write(`client/${file.name}.d.ts`, `export * from '../commonjs/client/${file.name}.js';`);
    }
  },
};

const VERSION_CHECK = `{ const why = (${tooOld})(); if (why !== undefined) throw new Error(why); }`;

/** The libraries are CommonJS, because Jest with its defaults cannot require an ES module. */
const libraries: Plugin = {
  name: 'libraries',
  async writeBundle() {
    const names = { entryFileNames: 'commonjs/[name].cjs', chunkFileNames: 'commonjs/[name]-[hash].cjs' };
    const intro = ({ isEntry }: Rolldown.RenderedChunk): string => (isEntry ? VERSION_CHECK : '');
    await build({
      configFile: false,
      build: {
        ...bundleOf(LIBRARIES, { format: 'cjs', ...names, intro }),
        emptyOutDir: false,
        license: { fileName: 'commonjs/licences.md' },
      },
      ssr: { noExternal: IN_LIBRARIES },
      plugins: [wrappers],
      logLevel: 'warn',
    });
  },
};

const CACHE = 'dist/compile-cache';
/** Root, and the user of the image. */
const CACHE_USERS = [0, 1_000];

/** Fills the cache of compiled code that `bin/warren.js` reads. The script for completion needs every command. */
const compileCache: Plugin = {
  name: 'compile-cache',
  closeBundle() {
    const env = { NODE_COMPILE_CACHE: CACHE, NODE_COMPILE_CACHE_PORTABLE: '1' };
    execFileSync(process.execPath, ['dist/cli/main.js', 'completion', 'bash'], { env });
    if (process.getuid === undefined) return;
    const [folder] = readdirSync(CACHE) as [string];
    for (const file of readdirSync(`${CACHE}/${folder}`)) chmodSync(`${CACHE}/${folder}/${file}`, 0o644);
    // Node.js 26 looks for a read-only cache in a folder with the id of the user, even if the cache is portable.
    for (const user of new Set([process.getuid(), ...CACHE_USERS])) {
      if (!folder.endsWith(`-${user}`)) symlinkSync(folder, `${CACHE}/${folder}-${user}`);
    }
  },
};

/** Puts the program's 800 modules into a few files, which load faster. */
export default defineConfig({
  build: {
    ...bundleOf(PROGRAMS, { entryFileNames: '[name].js', chunkFileNames: 'chunks/[name]-[hash].js' }),
    emptyOutDir: true,
  },
  ssr: { noExternal: IN_PROGRAMS },
  plugins: [libraries, compileCache],
  logLevel: 'warn',
});
