import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, normalize } from 'node:path';
import { expect, it } from 'vitest';

const root = join(import.meta.dirname, '..');
const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const foldersIn = (path: string): string[] =>
  readdirSync(join(root, 'src', path), { withFileTypes: true })
    .filter(entry => entry.isDirectory())
    .map(entry => entry.name);
const folders = foldersIn('').filter(folder => folder !== 'gen');
/** Folders with installed or built files. */
const IGNORED = /^\.|^(node_modules|dist|build|release)$/;
const markdownIn = (folder: string): string[] =>
  readdirSync(join(root, folder), { withFileTypes: true })
    .filter(({ name }) => !IGNORED.test(name))
    .flatMap(entry => (entry.isDirectory() ? markdownIn(join(folder, entry.name)) : join(folder, entry.name)))
    .filter(path => path.endsWith('.md'));
const withoutCode = (text: string): string => text.replace(/^ *```[\s\S]*?^ *```/gm, '');
const documents = markdownIn('').map(path => ({ path, text: withoutCode(read(path)) }));

/** As GitHub makes them of headings. */
const anchorsOf = (text: string): readonly string[] =>
  [...withoutCode(text).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading!
      .toLowerCase()
      .replace(/[^\w\- ]/g, '')
      .replaceAll(' ', '-'),
  );

it('the relative links of all Markdown files lead to files and headings that are there', () => {
  const dead = documents.flatMap(({ path, text }) =>
    [...text.matchAll(/\]\((?!https?:)([^)#]*)#?([^)]*)\)/g)]
      .filter(([, file, anchor]) => {
        const target = file === '' ? path : normalize(join(dirname(path), file!));
        return !existsSync(join(root, target)) || (anchor !== '' && !anchorsOf(read(target)).includes(anchor!));
      })
      .map(([link]) => `${path}: ${link}`),
  );
  expect(dead).toEqual([]);
});

it('documents in the package link only to files in the package', () => {
  const files: readonly string[] = ['README.md', 'LICENSE', ...JSON.parse(read('package.json')).files];
  const isListed = (path: string): boolean => files.some(name => `${path}/`.startsWith(`${name}/`));
  const isPackaged = (path: string): boolean => isListed(path) && !isListed(`!${path}`);
  const dead = documents
    .filter(({ path }) => isPackaged(path))
    .flatMap(({ path, text }) =>
      [...text.matchAll(/\]\((?!https?:)([^)#]+)/g)]
        .filter(([, file]) => !isPackaged(join(dirname(path), file!)))
        .map(([, file]) => `${path}: ${file}`),
    );
  expect(dead).toEqual([]);
});

it('the functions that docs/develop/architecture.md names are in the files that it names', () => {
  const steps = [...read('docs/develop/architecture.md').matchAll(/`(\w+)` \(`([\w/-]+\.ts)`\)/g)];
  expect(steps.length).toBeGreaterThan(20);
  const wrong = steps.filter(([, name, file]) => {
    const path = join(root, 'src', file!);
    return (
      !existsSync(path) ||
      !new RegExp(`^(export )?(function|class|interface) ${name}\\b|^  (get )?${name}\\(`, 'm').test(
        read(`src/${file}`),
      )
    );
  });
  expect(wrong.map(([step]) => step)).toEqual([]);
});

const filesBelow = (folder: string): string[] => readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' });
const namedFiles = (text: string): string[] => [...text.matchAll(/`([\w./-]+\.ts)`/g)].map(match => match[1]!);

it('no sample sets a delivery limit without a place for dead letters', () => {
  const blocks = documents.flatMap(({ path }) => read(path).match(/^ *```[\s\S]*?^ *```/gm) ?? []);
  const examples = filesBelow('examples').filter(path => /\.\w+$/.test(path));
  const limited = [...blocks, ...examples.map(path => read(`examples/${path}`))].filter(code =>
    /delivery.?limit['"]? ?[:=]/i.test(code),
  );
  expect(limited.length).toBeGreaterThan(0);
  expect(limited.filter(code => !/preset\W+jobs|dead.?letter.?exchange/i.test(code))).toEqual([]);
});

it('no document lets npx download a package named warren', () => {
  const unsafe = documents.filter(({ path }) => path !== 'CHANGELOG.md' && /npx warren\b/.test(read(path)));
  expect(unsafe.map(({ path }) => path)).toEqual([]);
});

it('shows the samples for Spring as they are in their example', () => {
  const flat = (code: string): string => code.replace(/^ +/gm, '');
  const files = filesBelow('examples/spring/src').filter(path => /\.\w+$/.test(path));
  const sources = files.map(path => read(`examples/spring/src/${path}`));
  const blocks = [...read('docs/use/frameworks/spring.md').matchAll(/```(java|yaml)\n([\s\S]*?)```/g)];
  const isShown = ([, language, code]: RegExpExecArray): boolean =>
    sources.some(source => (language === 'yaml' ? source === code : flat(source).includes(flat(code!))));
  expect(blocks.length).toBeGreaterThan(5);
  expect(blocks.filter(block => !isShown(block)).map(([text]) => text)).toEqual([]);
});

it('source files that documents and comments name are there', () => {
  const files = ['src', 'test', 'scripts', 'bench', 'web', 'examples'].flatMap(filesBelow);
  const names = new Set(files.map(path => basename(path)));
  const comments = filesBelow('src')
    .filter(path => path.endsWith('.ts'))
    .map(path => ({ path: `src/${path}`, text: (read(`src/${path}`).match(/^ *(\/\*\*|\*|\/\/) .*/gm) ?? []).join() }));
  const missing = [...documents, ...comments].flatMap(({ path, text }) =>
    namedFiles(text)
      .filter(
        name =>
          ![dirname(path), dirname(dirname(path)), 'src', ''].some(folder => existsSync(join(root, folder, name))),
      )
      .filter(name => /^src\/.*\.md$/.test(path) || !names.has(name))
      .map(name => `${path}: ${name}`),
  );
  expect(missing).toEqual([]);
});

it('the scripts that documents name exist', () => {
  const known = Object.keys(JSON.parse(read('package.json')).scripts);
  const named = documents.flatMap(({ path }) => read(path).match(/(?<=npm run )[a-z][a-z:-]*/g) ?? []);
  expect(named).toContain('soak');
  expect(named.filter(name => !known.includes(name))).toEqual([]);
  const started = documents.flatMap(({ path }) => read(path).match(/(?<=node )scripts\/[\w/.-]+\w/g) ?? []);
  expect(started).toContain('scripts/packaging/release.ts');
  expect(started.filter(path => !existsSync(join(root, path)))).toEqual([]);
});

it.each(['', ...folders])('src/%s has a README with a row for each of its rooms', folder => {
  const named = [...read(join('src', folder, 'README.md')).matchAll(/^\| \[?`([a-z0-9/-]+)`/gm)].map(row => row[1]!);
  const rooms = (folder === '' ? folders : foldersIn(folder)).flatMap(room =>
    folder === 'protocols' ? [room, ...foldersIn(join(folder, room)).map(inner => `${room}/${inner}`)] : room,
  );
  expect(named.sort()).toEqual(rooms.sort());
});

it.each(['scripts', 'test'])('%s has a README with a row for each of its folders', folder => {
  const named = [...read(join(folder, 'README.md')).matchAll(/^\| `([a-z-]+)/gm)].map(row => row[1]!);
  expect([...new Set(named)].sort()).toEqual(foldersIn(join('..', folder)).sort());
});

it('bench/README.md has a line about each program that `npm run bench` starts', () => {
  const unnamed = readdirSync(join(root, 'bench'))
    .filter(file => file.endsWith('.ts'))
    .filter(file => !new RegExp(`^\\| \`${basename(file, '.ts')}[ \`]`, 'm').test(read('bench/README.md')));
  expect(unnamed).toEqual([]);
});
