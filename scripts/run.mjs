// Runs a script of this folder's subfolders by its name, or another program by its path: `node scripts/run.mjs ../examples/amqp-publisher`.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import './typescript.mjs';

const [name, ...rest] = process.argv.slice(2);
const file = ['.', ...readdirSync(import.meta.dirname)]
  .map(folder => join(import.meta.dirname, folder, `${name}.ts`))
  .find(existsSync);
if (file === undefined) {
  console.error(`usage: node scripts/run.mjs NAME [options], where a folder of scripts has NAME.ts`);
  process.exit(2);
}
process.argv = [process.argv[0], file, ...rest];
await import(pathToFileURL(file).href);
