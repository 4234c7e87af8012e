import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { answerSchemasSource } from './answer-schemas.ts';
import { queueOptionsSource, withArgumentTables } from './argument-texts.ts';
import { withAuditTable } from './audit-texts.ts';
import { commandSummariesSource, withCommandTable } from './command-texts.ts';
import { withEndpointLists } from './endpoint-texts.ts';
import { withNumberTable } from './number-texts.ts';
import { withSettingsTable } from './settings-table.ts';

const root = join(import.meta.dirname, '../..');

/** Files with generated tables or lists, and the function that updates them. */
const PAGES: Readonly<Record<string, (page: string) => string>> = {
  'docs/reference/arguments.md': withArgumentTables,
  'docs/reference/audit-events.md': withAuditTable,
  'docs/reference/configuration.md': withSettingsTable,
  'docs/reference/cli.md': withCommandTable,
  'docs/reference/http-api.md': withEndpointLists,
  'docs/reference/queue-metrics.md': withNumberTable,
};

/** Writes below `folder` all that follows from `proto/`, `src/http-api` and the tables of arguments, settings, numbers, commands and endpoints. */
export function generate(folder: string): void {
  generateProto(folder);
  writeFileSync(join(folder, 'src/gen/queue-options.ts'), queueOptionsSource());
  writeFileSync(join(folder, 'src/gen/answer-schemas.ts'), answerSchemasSource());
  writeFileSync(join(folder, 'src/gen/command-summaries.ts'), commandSummariesSource());
  for (const [path, write] of Object.entries(PAGES)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), write(readFileSync(join(root, path), 'utf8')));
  }
}

/**
 * Generates `src/gen` from `proto/` with the version of buf in package.json, and turns enums into constants, because `node` runs TypeScript
 * by erasing its types.
 */
function generateProto(folder: string): void {
  const buf = join(root, 'node_modules/.bin/buf');
  execFileSync(buf, ['generate', '--output', folder], { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] });
  for (const path of generatedFiles(folder).filter(name => name.startsWith('src/gen/'))) {
    const file = join(folder, path);
    writeFileSync(file, withoutEnums(readFileSync(file, 'utf8')));
  }
}

/** Paths below `folder`. */
export function generatedFiles(folder: string): string[] {
  const sources = readdirSync(join(folder, 'src/gen'), { recursive: true, encoding: 'utf8' });
  return [...Object.keys(PAGES), ...sources.filter(path => path.endsWith('.ts')).map(path => `src/gen/${path}`)];
}

/**
 * `export enum X { A = 0 }` becomes a constant object and the type of its values, which the rest of the file uses
 * alike.
 */
function withoutEnums(source: string): string {
  return source.replace(/^export enum (\w+) \{\n([\s\S]*?)^\}/gm, (_, name: string, body: string) => {
    const members = body.replace(/^( {2}\w+) = (\d+),$/gm, '$1: $2,');
    return `export const ${name} = {\n${members}} as const;\n\nexport type ${name} = (typeof ${name})[keyof typeof ${name}];`;
  });
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? '').href) generate(root);
