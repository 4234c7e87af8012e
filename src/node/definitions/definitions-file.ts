import { createHash } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Definition, itemName, notOverriddenBy } from '../../admin/definitions/definitions.ts';
import { parseDefinitions } from '../../admin/definitions/parser.ts';
import { isObject } from '../../broker/records/json-arguments.ts';
import { SECTIONS } from '../../http-api/definition-sections.ts';
import { assert } from '../../lib/assert.ts';
import { longJsonText } from '../../lib/exact-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { Config } from '../config/config.ts';
import { type Environment, withoutLineBreak } from '../config/environment.ts';
import { parseJsonInput } from '../config/json-input.ts';
import { readVariableFile, withoutLastLines } from '../config/secret-files.ts';
import { readTextFile } from '../config/text-input.ts';

type Document = Readonly<Record<string, unknown>>;

/** The file's entry for one object, such as a user or a binding. */
export interface FileEntry {
  /** For example `queue 'q' in vhost '/'`. */
  readonly item: string;
  readonly definition: Definition;
  /** The hash of the JSON, not of the definitions, whose form may differ in the next release. The order of fields does not count. */
  readonly hash: string;
}

/** The entries are in an order in which they can be imported. */
export type DefinitionsFile = Result<
  { readonly entries: readonly FileEntry[]; readonly isEmptyDirectory: boolean },
  string
>;

export type DefinitionsSettings = Pick<Config, 'definitionsFile' | 'passwordVariables'>;

const NEVER_REPLACED: readonly Definition['kind'][] = ['exchange', 'queue', 'binding'];

const hashOf = (text: string): string => createHash('sha256').update(text).digest('base64url').slice(0, 22);

export const hashOfJson = (value: unknown): string => hashOf(longJsonText(withSortedFields(value)));

/** Undefined without a file. The Helm chart names none while its definitions are empty, and their first entries are a change like others. */
export function givenDefinitions(config: Config): DefinitionsFile | undefined {
  if (config.definitionsFile !== '') return readDefinitionsFile(config);
  return config.pod.template === undefined ? undefined : succeeded({ entries: [], isEmptyDirectory: false });
}

/** Reads the file, or all files of the directory in the order of their names. */
export function readDefinitionsFile(
  { definitionsFile: path, passwordVariables }: DefinitionsSettings,
  environment: Environment = process.env,
): DefinitionsFile {
  const refused = (why: string): DefinitionsFile => failed(`"definitionsFile" ${why}`);
  let files: readonly string[];
  try {
    files = filesOf(path);
  } catch (error) {
    return refused(`${path} cannot be read: ${(error as Error).message}`);
  }
  const read: Document[] = [];
  for (const file of files) {
    const input = parseJsonInput(readTextFile(file));
    // Node.js quotes the text around a mistake, which may be a password.
    if (!input.ok) return refused(`${file} ${input.error.replace(/, (\.{3})?".* is not valid JSON/, '')}`);
    const parsed = parseDefinitions(input.value, { vhost: undefined });
    if (!parsed.ok) return refused(`${file}: ${parsed.error.join('; ')}`);
    read.push(input.value as Document);
  }
  const users = read.flatMap(({ users: listed }) => (listed ?? []) as Record<string, unknown>[]);
  for (const [name, variable] of Object.entries(passwordVariables)) {
    const entries = users.filter(user => user.name === name);
    if (entries.length === 0) return refused(`${path} has no user '${name}', whom "passwordVariables" names`);
    // The variable has priority, because start scripts fill it from a file that they name in the same way.
    const inFile = environment[variable] ? succeeded(undefined) : readVariableFile(variable, environment);
    if (!inFile.ok) return refused(`${path} needs the password of user '${name}': ${inFile.error}`);
    const password =
      inFile.value === undefined ? withoutLineBreak(environment[variable] ?? '') : withoutLastLines(inFile.value);
    if (password === '') return refused(`${path} needs the password of user '${name}' in the variable ${variable}`);
    for (const entry of entries) {
      delete entry.password_hash;
      entry.password = password;
    }
  }
  return succeeded({ entries: entriesOf(read), isEmptyDirectory: files.length === 0 });
}

/** Hidden files are left out: Kubernetes mounts some. */
export function filesOf(path: string): readonly string[] {
  if (!existsSync(path) || !statSync(path).isDirectory()) return [path];
  const names = readdirSync(path).filter(name => !name.startsWith('.'));
  return names
    .sort()
    .map(name => join(path, name))
    .filter(file => statSync(file).isFile());
}

/** If the files repeat an object that an import can replace, the last entry applies. */
function entriesOf(documents: readonly Document[]): FileEntry[] {
  const all: FileEntry[] = [];
  for (const section of new Set([...SECTIONS, ...documents.flatMap(Object.keys)])) {
    for (const { rabbit_version, rabbitmq_version, [section]: given = [] } of documents) {
      for (const value of Array.isArray(given) ? given.map(entry => [entry]) : [given]) {
        const parsed = parseDefinitions({ rabbit_version, rabbitmq_version, [section]: value }, { vhost: undefined });
        assert(parsed.ok, 'each entry of a valid document is valid');
        const json = longJsonText(withSortedFields(value));
        for (const definition of parsed.value) {
          const item = itemName(definition);
          all.push({ item, definition, hash: hashOf(item + json) });
        }
      }
    }
  }
  const applies = notOverriddenBy(all.map(({ definition }) => definition));
  const found = new Map<string, FileEntry>();
  for (const entry of all.filter(({ definition }) => applies(definition)))
    found.set(NEVER_REPLACED.includes(entry.definition.kind) ? entry.hash : entry.item, entry);
  return [...found.values()];
}

function withSortedFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withSortedFields);
  if (!isObject(value)) return value;
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map(name => [name, withSortedFields(value[name])]));
}
