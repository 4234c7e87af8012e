import { GUEST } from '../../broker/access/initial-access.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import {
  type Environment,
  environmentName,
  hasControlCharacter,
  unresolvedReference,
  variableText,
  withoutLineBreak,
} from './environment.ts';
import type { Option, OptionValue } from './option-kinds.ts';
import { fileVariable, mayBeFile, readVariableFile, withoutLastLines } from './secret-files.ts';

/** Variables of RabbitMQ's container image, which existing compose files set. Those of Warren have priority. */
const RABBITMQ_VARIABLES: Readonly<Record<string, string>> = {
  defaultUser: 'RABBITMQ_DEFAULT_USER',
  defaultPassword: 'RABBITMQ_DEFAULT_PASS',
  defaultVhost: 'RABBITMQ_DEFAULT_VHOST',
};

/**
 * The variables of RabbitMQ's image have priority over a configuration file of RabbitMQ. The exception is `guest`, which is the default of the
 * image: tools such as Testcontainers set it, and name another user in the file.
 */
export const withoutOverridden = (environment: Environment, file: Readonly<Record<string, unknown>>): Environment => ({
  ...environment,
  ...Object.fromEntries(
    Object.entries(RABBITMQ_VARIABLES).flatMap(([path, name]) =>
      Object.hasOwn(file, path) && environment[name] === GUEST ? [[name, undefined]] : [],
    ),
  ),
});

/**
 * In RabbitMQ's image, `guest` can log in from everywhere. Programs for this image, such as Testcontainers, rely on that. The password
 * variable identifies them.
 */
function isForImage(path: string, environment: Environment): boolean {
  return path === 'loopbackUsers' && environment[RABBITMQ_VARIABLES.defaultPassword!] !== undefined;
}

/**
 * Variables by which the systemd units replace a default, and yield to the file. Their names lack `WARREN_`, because a
 * setting's own variable would take precedence.
 */
const DEFAULT_VARIABLES: Readonly<Record<string, string>> = { stopTimeoutMs: 'DEFAULT_STOP_TIMEOUT_MS' };

export interface GivenValue {
  readonly value: OptionValue;
  /** `file`, `default`, or the name of the variable that was used. */
  readonly origin: string;
}

/** Returns the value of each option by path, or an error text for an invalid value. The environment has priority over the file. */
export function givenValues(
  options: readonly Option[],
  file: ReadonlyMap<string, unknown>,
  environment: Environment,
): Result<ReadonlyMap<string, GivenValue>, string> {
  const values = new Map<string, GivenValue>();
  for (const option of options) {
    const value = givenValue(option, file, environment);
    if (!value.ok) return value;
    values.set(option.path, value.value);
  }
  return succeeded(values);
}

function givenValue(
  option: Option,
  file: ReadonlyMap<string, unknown>,
  environment: Environment,
): Result<GivenValue, string> {
  const { path, fallback, wanted, isSecret, isUrl } = option;
  const own = environmentName(path);
  const inFile = mayBeFile(option) ? readVariableFile(own, environment) : succeeded(undefined);
  if (!inFile.ok) return inFile;
  const other = RABBITMQ_VARIABLES[path] ?? (file.has(path) ? undefined : DEFAULT_VARIABLES[path]);
  const direct = environment[own] === undefined ? (other ?? own) : own;
  const variable = inFile.value === undefined ? direct : fileVariable(own);
  const text = inFile.value ?? environment[direct];
  const given = text ?? file.get(path);
  if (given === undefined) {
    return succeeded(
      isForImage(path, environment)
        ? { value: '', origin: RABBITMQ_VARIABLES.defaultPassword! }
        : { value: fallback, origin: 'default' },
    );
  }
  const key = text === undefined ? `"${path}"` : variable;
  const reference = textsIn(given)
    .map(unresolvedReference)
    .find(found => found !== undefined);
  if (reference !== undefined) {
    const shown = isSecret ? `a reference such as \${NAME}` : reference;
    const advice = text === undefined ? `, or set ${own} in the environment` : '';
    return failed(`${key} contains ${shown}, which is not replaced; write the value itself${advice}`);
  }
  // Nodes compare the secret, so it is used byte for byte.
  const isKept = option.isCompared || typeof given !== 'string' || (text === undefined && !isSecret);
  const read = isKept
    ? succeeded(given)
    : text === undefined
      ? succeeded(withoutLineBreak(given))
      : variableText(variable, inFile.value === undefined ? text : withoutLastLines(text));
  if (!read.ok) return read;
  const value = option.parse(read.value);
  if (value === undefined) {
    return failed(`${key} is ${isSecret || isUrl ? 'wrong' : JSON.stringify(given)}; it must be ${wanted}`);
  }
  if (text !== undefined && !option.isCompared && typeof value === 'string' && hasControlCharacter(value)) {
    return failed(`${variable} contains a line break or another control character; remove it`);
  }
  return succeeded({ value, origin: text === undefined ? 'file' : variable });
}

const textsIn = (given: unknown): readonly string[] =>
  typeof given === 'string'
    ? [given]
    : typeof given === 'object' && given !== null
      ? Object.values(given).flatMap(textsIn)
      : [];
