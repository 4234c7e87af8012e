// The load hooks of typescript.mjs.
import { createHash, randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** It has one file for each source file, whose first line is the hash of that source. `npm ci` deletes it with the compiler. */
const CACHE = fileURLToPath(new URL('../node_modules/.cache/typescript', import.meta.url));
/** Source files that are loaded instead of others, by their paths: this is how tests run with a mutant. */
const REPLACED = JSON.parse(process.env.REPLACED_SOURCES ?? '{}');
const hashOf = text => createHash('sha1').update(text).digest('hex');

/** The synchronous hook, for a Node.js that reads TypeScript. */
export function loadReplaced(url, context, nextLoad) {
  const other = url.startsWith('file:') ? REPLACED[fileURLToPath(url)] : undefined;
  if (other === undefined) return nextLoad(url, context);
  return { format: 'module-typescript', shortCircuit: true, source: readFileSync(other, 'utf8') };
}

/** TypeScript in, JavaScript with an inline source map out. This hook runs in Node's loader thread. */
export async function load(url, context, nextLoad) {
  // Vitest adds a query to the address of each test file.
  if (!url.startsWith('file:') || !new URL(url).pathname.endsWith('.ts')) return nextLoad(url, context);
  return { format: 'module', shortCircuit: true, source: await compiled(fileURLToPath(url)) };
}

async function compiled(path) {
  const text = readFileSync(REPLACED[path] ?? path, 'utf8');
  const [file, head] = [join(CACHE, hashOf(path)), `${hashOf(text)}\n`];
  const cached = existsSync(file) ? readFileSync(file, 'utf8') : '';
  if (cached.startsWith(head)) return cached.slice(head.length);
  const { transformWithOxc } = await import('vite');
  const { code, map } = await transformWithOxc(text, path, { target: 'es2022' });
  const inline = Buffer.from(JSON.stringify({ ...map, sourcesContent: undefined })).toString('base64');
  const source = `${code}\n//# sourceMappingURL=data:application/json;base64,${inline}`;
  store(file, head + source);
  return source;
}

/** Other processes read the cache at the same time, so a file gets its name only when it is whole. */
function store(file, content) {
  const unfinished = `${file}.${randomUUID()}`;
  mkdirSync(CACHE, { recursive: true });
  writeFileSync(unfinished, content);
  renameSync(unfinished, file);
}
