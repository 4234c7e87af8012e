// Runs a script of this folder: `node scripts/run.mjs record-log --name NAME`.

import { existsSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import './typescript.mjs';

const [name, ...rest] = process.argv.slice(2);
const file = new URL(`./${name}.ts`, import.meta.url);
if (name === undefined || !existsSync(file)) {
  console.error(`usage: node scripts/run.mjs NAME [options], where scripts/NAME.ts exists`);
  process.exit(2);
}
process.argv = [process.argv[0], file.pathname, ...rest];
await import(pathToFileURL(file.pathname).href);
