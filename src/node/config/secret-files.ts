/** As in many container images, the variable `NAME_FILE` names a file with the value of `NAME`, so that no environment has the secret. */
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { type Environment, environmentName, withoutLineBreak } from './environment.ts';
import type { Option } from './option-kinds.ts';
import { readTextFile } from './text-input.ts';

export const fileVariable = (name: string): string => `${name}_FILE`;

/** The first user is in the same Kubernetes Secret as the password, whose file is a setting of its own. */
export const mayBeFile = ({ path, isSecret, isUrl }: Option): boolean =>
  path === 'defaultUser' || (path !== 'defaultPassword' && (isSecret ?? isUrl ?? false));

export const fileVariablesOf = (options: readonly Option[]): string[] =>
  options.filter(mayBeFile).map(({ path }) => fileVariable(environmentName(path)));

/** Editors leave line breaks and blank lines at the end of a file. */
export const withoutLastLines = (text: string): string => text.replace(/[\r\n]\s*$/, '');

/** Returns the contents of the file that stands for this variable. Undefined if the environment names none. */
export function readVariableFile(name: string, environment: Environment): Result<string | undefined, string> {
  const variable = fileVariable(name);
  const path = withoutLineBreak(environment[variable] ?? '');
  if (path === '') return succeeded(undefined);
  if (environment[name]) return failed(`${name} and ${variable} exclude each other`);
  const input = readTextFile(path);
  if (!input.ok) return failed(`${variable} ${path} ${input.error}`);
  return input.value.trim() === '' ? failed(`${variable} ${path} is empty`) : input;
}
