import { existsSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { parse } from 'yaml';
import { type Failure, failed, succeeded } from '../../lib/result.ts';
import { type ConfText, filesLike, readConf } from '../../node/config/conf-files.ts';
import { isConf, isErlang, WrongLine } from '../../node/config/conf-lines.ts';
import {
  isDispensable,
  isForNewCluster,
  MOUNTED,
  mountedFiles,
  REMEDY,
  unusedMounts,
} from '../../node/config/conf-mounted.ts';
import { type Config, type ConfigResult, OPTIONS, parseConfig } from '../../node/config/config.ts';
import { withDataVolume } from '../../node/config/data-volume.ts';
import { pluginWarnings, withPlugins } from '../../node/config/enabled-plugins.ts';
import { type Environment, environmentName, withoutLineBreak } from '../../node/config/environment.ts';
import { givenKeys, isRecord } from '../../node/config/given-keys.ts';
import { withoutOverridden } from '../../node/config/given-values.ts';
import { ignoredVariables } from '../../node/config/ignored-variables.ts';
import { configOfInstance, INSTANCES_MAX } from '../../node/config/instance.ts';
import { withoutAbsentAuthority } from '../../node/config/pod-variables.ts';
import { type ConvertedConf, convertRabbitmqConf, keyOf } from '../../node/config/rabbitmq-conf.ts';
import { fileVariable, withoutLastLines } from '../../node/config/secret-files.ts';
import { readTextFile, WrongInput } from '../../node/config/text-input.ts';
import { parseZone, ZONE_OPTION } from '../../node/config/zone-option.ts';
import { usableBytes } from '../../node/health/process-memory.ts';
import { privacyWarnings } from '../../node/store/private-directory.ts';
import type { FlagSpec } from './arguments.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

export const CONFIG_FLAGS: readonly FlagSpec[] = [
  {
    name: 'config',
    value: 'FILE',
    help: 'configuration file in YAML, or a rabbitmq.conf; each setting is also an environment variable WARREN_...',
  },
  {
    name: 'instance',
    value: 'NUMBER',
    help: `which of several nodes on this machine, from 1 to ${INSTANCES_MAX}; name, dataDir and ports follow from it`,
  },
];

/** Returns the configuration from the options of a command line. `only`: see `parseConfig`. */
export function givenConfig(
  flags: ReadonlyMap<string, string>,
  environment: Environment = process.env,
  only?: readonly string[],
): ConfigResult {
  const instance = flags.get('instance');
  // The directories of instances follow from "dataDir" alone.
  const variables = instance === undefined ? environment : { ...environment, [environmentName('rabbitmqVolume')]: '' };
  const read = readConfig(flags.get('config'), variables, only && [...only, 'rabbitmqVolume']);
  if (!read.ok || instance === undefined) return read;
  if (!/^\d{1,2}$/.test(instance) || Number(instance) < 1 || Number(instance) > INSTANCES_MAX)
    return failed(`--instance is ${instance}; it must be a whole number from 1 to ${INSTANCES_MAX}`);
  return configOfInstance(read.value, Number(instance), hostname());
}

/** Returns warnings about valid settings that may have another meaning than intended. */
export function configWarnings(
  path: string | undefined,
  config: Config,
  environment: Environment = process.env,
): readonly string[] {
  const warnings = [...readFiles(path, environment).warnings, ...ignoredVariables(environment)];
  const { volumeProblem } = config;
  if (volumeProblem !== undefined) warnings.push(`this node ${volumeProblem.text}; ${volumeProblem.next}`);
  if (/^\s|\s$/.test(config.defaultPassword))
    warnings.push('the password of "defaultUser" begins or ends with a space');
  warnings.push(...pluginWarnings(config), ...privacyWarnings(config.dataDir));
  const { keepMs } = config.audit;
  if (keepMs > 0 && keepMs < DAY_MS) {
    warnings.push(`"audit.keep" is ${keepMs / MINUTE_MS} minutes; months are written with a capital M, such as 6M`);
  }
  for (const name of ['secret', 'secondSecret'] as const) {
    if (!/[\r\n]$|^(["']).*\1$/s.test(config[name])) continue;
    warnings.push(
      `"${name}" has a line break at its end or quotes around it; all nodes need the same secret with them`,
    );
  }
  return warnings;
}

/** Returns the configuration of a node from its file, the environment, and the files that these name. */
export function readConfig(path: string | undefined, environment: Environment, only?: readonly string[]): ConfigResult {
  const { result } = readFiles(path, environment, only);
  const zoned = result.ok ? withZone(result.value) : result;
  return zoned.ok ? withPassword(zoned.value) : zoned;
}

export const FIRST_USER_SETTINGS = ['defaultUser', 'defaultPassword', 'defaultPasswordFile'];
const TOOL_SETTINGS = OPTIONS.map(({ path }) => path).filter(path =>
  /^(listen\.|tls\.|rabbitmq|eventExchange|(nodeName|dataDir|defaultVhost)$)/.test(path),
);

/**
 * Returns what tools need to reach a running node. They lack the variables and files of its start script, so a login that they cannot read
 * is left out: health checks need none, and other commands have the node's token.
 */
export function readToolConfig(path: string | undefined, environment: Environment): ConfigResult {
  for (const logins of [['secret', ...FIRST_USER_SETTINGS], ['secret'], FIRST_USER_SETTINGS]) {
    const read = readConfig(path, environment, [...TOOL_SETTINGS, ...logins]);
    if (read.ok) return read;
  }
  return readConfig(path, environment, TOOL_SETTINGS);
}

/** Returns a setting without a dot as the YAML file has it, whatever the environment says. */
export function settingInFile(path: string | undefined, setting: string): unknown {
  const own = readDocument(path);
  return (own.ok && isRecord(own.value) ? own.value[setting] : undefined) ?? undefined;
}

/**
 * In earlier releases, quotes and line breaks of the variable, and ~, were a part of the directory's name. With the correct name, the node
 * would start without its data.
 */
function misnamedData(document: unknown, environment: Environment): string | undefined {
  const variable = environment[environmentName('dataDir')];
  const given = variable ?? (isRecord(document) ? document.dataDir : undefined);
  const misread = variable === undefined ? /^~/ : /^[~"']|[\r\n]$/;
  if (typeof given !== 'string' || !misread.test(given) || !existsSync(given)) return undefined;
  const name = JSON.stringify(resolve(given));
  return `the data is in the directory ${name}, which is not what "dataDir" means; move it to the right place, and correct the setting`;
}

interface OwnDocument {
  readonly ok: true;
  readonly value: unknown;
  /** The file, if it has the format of RabbitMQ. `value` is undefined then. */
  readonly conf?: ConfText;
}

/** The configuration, and sentences about the files that it comes from. */
interface ReadFiles {
  readonly result: ConfigResult;
  readonly warnings: readonly string[];
}

/**
 * Reads the file of the command line, those in `RABBITMQ_CONFIG_FILE` and `RABBITMQ_CONFIG_FILES`, and those that are mounted where
 * RabbitMQ's image finds them. Warren's own settings have the highest priority, and mounted files the lowest.
 */
function readFiles(path: string | undefined, given: Environment, only?: readonly string[]): ReadFiles {
  const environment = withoutAbsentAuthority(given);
  try {
    const own = readDocument(path);
    if (!own.ok) throw new WrongInput(own.error);
    const misnamed = misnamedData(own.value, environment);
    if (misnamed !== undefined) throw new WrongInput(misnamed);
    const named = [...(own.conf === undefined ? [] : [own.conf]), ...namedFiles(environment).map(readNamed)];
    const directory = mountedDirectory(own.value, environment);
    const mounted = directory === '' ? { files: [], warnings: [] } : mountedFiles(directory, environment);
    const found = mounted.files.filter(file => !named.some(other => resolve(other.path) === file.path));
    const files = [...found, ...named];
    const { result, warnings } =
      files.length === 0
        ? { result: parseConfig(own.value, environment, only), warnings: [] }
        : readTogether(own.value, files, environment, only);
    if (!result.ok) return { result, warnings: [] };
    const config = withPlugins(withDataVolume(result.value));
    const isEmpty = path !== undefined && files.length === 0 && (own.value ?? undefined) === undefined;
    const empty = `the configuration file ${path} has no settings; the data directory is ${config.dataDir}`;
    const unused = directory === '' ? [] : unusedMounts(directory, config);
    return {
      result: succeeded(config),
      warnings: [...warnings, ...mounted.warnings, ...unused, ...(isEmpty ? [empty] : [])],
    };
  } catch (error) {
    if (error instanceof WrongInput) return { result: failed(error.message), warnings: [] };
    throw error;
  }
}

/** The setting is needed before the others are parsed, because it names files with some of them. */
function mountedDirectory(own: unknown, environment: Environment): string {
  const given = environment[environmentName(MOUNTED)] ?? (isRecord(own) ? own[MOUNTED] : undefined);
  return typeof given === 'string' ? withoutLineBreak(given) : '';
}

/** Merges files of RabbitMQ with Warren's own settings. It begins again without each unusable line that the node can do without. */
function readTogether(
  own: unknown,
  files: readonly ConfText[],
  environment: Environment,
  only?: readonly string[],
): ReadFiles {
  const given = givenKeys(own, [...OPTIONS.map(option => option.path), 'peers']);
  if (!given.ok) throw new WrongInput(given.error);
  const isGiven = (option: string): boolean =>
    environment[environmentName(option)] !== undefined ||
    Boolean(environment[fileVariable(environmentName(option))]) ||
    given.value.has(option) ||
    (option === 'defaultPassword' && isGiven('defaultPasswordFile'));
  const options = { isGiven, memoryBytes: usableBytes(), isMounted: files.every(file => file.isMounted) };
  /** Warnings by the places of their lines. */
  const skipped = new Map<string, string>();
  let foundingFault: string | undefined;
  for (;;) {
    try {
      const converted = convertRabbitmqConf(readConf(files, environment, skipped), options);
      const { document, ignored } = converted;
      const result = parseConfig(
        { ...document, ...(isRecord(own) ? own : {}) },
        withoutOverridden(environment, document),
        only,
      );
      if (!result.ok) throw inWordsOf(converted, result.error, environment);
      const warnings = [...skipped.values(), ...converted.warnings];
      if (ignored.length > 0)
        warnings.push(`these keys of rabbitmq.conf have no equivalent and no effect: ${ignored.join(', ')}`);
      return { result: succeeded({ ...result.value, foundingFault, ignoredKeys: ignored }), warnings };
    } catch (error) {
      // A command that starts no node may lack the variables in a line, because only the node's start script sets them.
      if (error instanceof WrongLine && only !== undefined && !skipped.has(error.line.place)) {
        skipped.set(error.line.place, error.message);
        continue;
      }
      if (!(error instanceof WrongLine) || error.line.isMounted !== true) throw error;
      const isNeeded = !isDispensable(error.line, isGiven);
      const refusal = `${error.message}; ${REMEDY}`;
      if (isNeeded && !isForNewCluster(error.line)) throw new WrongInput(refusal);
      if (isNeeded) foundingFault ??= refusal;
      const effect = isNeeded ? 'an existing cluster ignores the line' : 'the line is ignored';
      skipped.set(error.line.place, `${error.message}; ${effect}`);
    }
  }
}

function readNamed(path: string): ConfText {
  const read = readDocument(path);
  if (!read.ok) throw new WrongInput(read.error);
  if (read.conf !== undefined) return read.conf;
  throw new WrongInput(`the environment names the file ${path}, which does not have the format of rabbitmq.conf`);
}

/** The second variable names a directory, or files with `*`. */
function namedFiles({
  RABBITMQ_CONFIG_FILE: one = '',
  RABBITMQ_CONFIG_FILES: more = '',
}: Environment): readonly string[] {
  const first = one === '' ? [] : [[one, `${one}.conf`].find(existsSync) ?? one];
  if (more === '') return first;
  const isDirectory = existsSync(more) && statSync(more).isDirectory();
  return [...first, ...(isDirectory ? filesLike(more, '*.conf') : filesLike('.', more))];
}

/** Names the line of `rabbitmq.conf` from which the first setting in an error text comes, and how the file can set the others. */
function inWordsOf({ sources }: ConvertedConf, error: string, environment: Environment): WrongInput {
  const paths = OPTIONS.map(({ path }) => path).filter(path => error.includes(`"${path}"`));
  const lines = paths.sort((a, b) => error.indexOf(`"${a}"`) - error.indexOf(`"${b}"`)).map(path => sources.get(path));
  const line = lines[0] ?? lines.find(other => other?.isMounted);
  const missing = paths.filter(path => !sources.has(path));
  const named = missing.reduce((text, path) => {
    const variable = environmentName(path);
    const name = environment[variable] === undefined ? (keyOf(path) ?? variable) : variable;
    return text.replaceAll(`"${path}"`, name);
  }, error);
  return line === undefined ? new WrongInput(named) : new WrongLine(line, `${named} (${line.place}, ${line.key})`);
}

function readDocument(path: string | undefined): OwnDocument | Failure<string> {
  if (path === undefined) return { ok: true, value: undefined };
  const input = readTextFile(path);
  if (!input.ok) return failed(`the configuration file ${path} ${input.error}`);
  // In YAML, a carriage return alone does not end a line, so a comment would include all following lines.
  const text = input.value.replace(/\r(?!\n)/g, '\n');
  if (isErlang(text)) {
    const error = `the configuration file ${path} has the format of advanced.config; write its settings as in rabbitmq.conf, or in YAML`;
    return failed(error);
  }
  if (isConf(text)) return { ok: true, value: undefined, conf: { path, text } };
  try {
    return { ok: true, value: parse(text) };
  } catch (error) {
    const copied = text.split('\n').findIndex(line => line.includes('\u00a0'));
    const cause = copied < 0 ? '' : `; line ${copied + 1} has a non-breaking space, as copied from a web page`;
    const [fault] = (error as Error).message.split('\n');
    return failed(`the configuration file ${path} is not valid YAML: ${fault}${cause}`);
  }
}

/** Reads the zone from `zoneFile`. An init container, for example, writes it before each start. */
function withZone(config: Config): ConfigResult {
  const { zoneFile: path } = config;
  if (path === '') return succeeded(config);
  const input = readTextFile(path);
  if (!input.ok) return failed(`"zoneFile" ${path} ${input.error}`);
  const zone = parseZone(input.value);
  if (zone === undefined)
    return failed(`"zoneFile" ${path} holds ${JSON.stringify(input.value)}; it must be ${ZONE_OPTION.wanted}`);
  return succeeded({ ...config, zone: zone === '' ? config.zone : zone });
}

/** Reads the first administrator's password from its file. Line breaks at its end and empty lines are ignored. */
function withPassword(config: Config): ConfigResult {
  const { defaultPasswordFile: path } = config;
  if (path === '') return succeeded(config);
  const fail = (what: string): ConfigResult => failed(`"defaultPasswordFile" ${path} ${what}`);
  const input = readTextFile(path);
  if (!input.ok) return fail(input.error);
  const defaultPassword = withoutLastLines(input.value);
  if (defaultPassword === '') return fail('is empty');
  if (/[\r\n]/.test(defaultPassword)) return fail('has several lines; it must hold the password alone');
  return succeeded({ ...config, defaultPassword });
}
