import { existsSync, globSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { type ConfLine, type ParseOptions, parseConf, WrongLine } from './conf-lines.ts';
import type { Environment } from './environment.ts';
import { readTextFile, WrongInput } from './text-input.ts';

/** The text of a configuration file, and its path. */
export interface ConfText extends Pick<ParseOptions, 'isMounted'> {
  readonly path: string;
  readonly text: string;
}

/** Files can include each other this deep, and a value can refer to others as often. */
const DEPTH_MAX = 16;
/** `$(<password.txt)` stands for the content of a file. */
const CONTENT = /^\$\(<(.+)\)$/;
/** `$(NAME)` stands for another setting of the file, or for a variable of the environment. */
const REFERENCE = /\$\(([^)]*)\)/;

/**
 * Returns the settings of the files and of those that they include. If a key is repeated, its last value applies. References are replaced as
 * in RabbitMQ. Throws `WrongInput` with the first line that is wrong.
 */
export function readConf(
  files: readonly ConfText[],
  environment: Environment,
  skipped?: ParseOptions['skipped'],
): ConfLine[] {
  const found = new Map<string, ConfLine>();
  const add = ({ path, text, isMounted }: ConfText, depth: number): void => {
    for (const line of parseConf(text, path, { isMounted, skipped })) {
      if ('key' in line) {
        const key = line.words.join('\0');
        found.delete(key);
        found.set(key, withContent(line, path));
      } else if (depth === DEPTH_MAX) throw new WrongInput(`${line.place} includes files in a cycle`);
      else
        for (const other of filesLike(dirname(path), line.include))
          add({ ...readText(other, line.place), isMounted }, depth + 1);
    }
  };
  for (const file of files) add(file, 0);
  const settings = [...found.values()];
  return settings.map(line => ({ ...line, value: replaced(line, settings, environment) }));
}

function readText(path: string, place: string): ConfText {
  const input = readTextFile(path);
  if (!input.ok) throw new WrongInput(`${place} includes ${path}, which ${input.error}`);
  return { path, text: input.value };
}

/**
 * Returns the files that match a glob pattern, in the order of their paths. There may be none. Neither `directory` nor the path of an
 * existing file is a pattern.
 */
export function filesLike(directory: string, pattern: string): string[] {
  const isPath = existsSync(resolve(directory, pattern));
  const paths = isPath ? [pattern] : globSync(pattern, { cwd: directory, followSymlinks: true });
  return paths.map(path => resolve(directory, path)).sort();
}

function withContent(line: ConfLine, path: string): ConfLine {
  const named = CONTENT.exec(line.value)?.[1]?.trim();
  if (named === undefined) return line;
  const input = readTextFile(resolve(dirname(path), named));
  if (!input.ok) throw new WrongLine(line, `${line.place}, ${line.key}, names the file ${named}, which ${input.error}`);
  return { ...line, value: input.value.replace(/[\r\n]+$/, '') };
}

function replaced(origin: ConfLine, settings: readonly ConfLine[], environment: Environment): string {
  const { key, place, value } = origin;
  let text = value;
  for (let count = 0; REFERENCE.test(text); count++) {
    if (count === DEPTH_MAX) throw new WrongLine(origin, `${place}, ${key}, refers to itself`);
    text = text.replace(REFERENCE, (_, given: string) => {
      const name = given.trim();
      const other = settings.find(line => line.words.join('.') === name)?.value ?? environment[name];
      if (other === undefined) {
        throw new WrongLine(
          origin,
          `${place}, ${key}, refers to ${name}, which is neither a setting nor an environment variable`,
        );
      }
      return other;
    });
  }
  return text;
}
