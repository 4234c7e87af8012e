import { readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { attempt } from '../../../lib/attempt.ts';
import type { Config } from '../../../node/config/config.ts';
import { type Environment, environmentName, withoutLineBreak } from '../../../node/config/environment.ts';
import { decodeText, WrongInput } from '../../../node/config/text-input.ts';
import { createLogger, type RootLogger } from '../../../node/log/logging.ts';
import { givenConfig, settingInFile } from '../../lib/configuration.ts';
import { INSTALLED_DIRECTORY, parseEnvironmentFile } from '../../lib/installed-node.ts';

type Flags = ReadonlyMap<string, string>;

/** The settings for work on the data directory of a stopped node. All others have their defaults, and are not checked. */
const SETTINGS = ['nodeName', 'dataDir', 'listen.clusterAddress', 'standby', 'diskFreeBytesMin', 'log.format'];

/** The variables of the installed service; none if this user may not read them. */
function serviceVariables(): Environment {
  const path = join(INSTALLED_DIRECTORY, 'environment');
  const bytes = attempt(() => readFileSync(path));
  if (bytes === undefined) return {};
  const input = decodeText(bytes);
  if (!input.ok) throw new WrongInput(`${path} ${input.error}`);
  return parseEnvironmentFile(input.value);
}

/** With the configuration file of the installed service, a command has its variables, too. */
function environmentOf(flags: Flags): Environment {
  const isOfService = resolve(flags.get('config') ?? '') === join(INSTALLED_DIRECTORY, 'warren.yaml');
  return { ...(isOfService && serviceVariables()), ...process.env };
}

/** Whether a variable has another value for the setting than the configuration file. */
function isOverridden(flags: Flags, setting: string, environment: Environment): boolean {
  const [inFile, variable] = [settingInFile(flags.get('config'), setting), environment[environmentName(setting)]];
  if (inFile === undefined || variable === undefined) return false;
  return withoutLineBreak(String(inFile)) !== withoutLineBreak(variable);
}

/** Throws if a command with `--as-copy` may get the original instead of the copy. */
export function checkCopy(flags: Flags): void {
  if (isOverridden(flags, 'dataDir', environmentOf(flags)))
    throw new WrongInput(
      'WARREN_DATA_DIR overrides the "dataDir" of the copy, and may be that of the original: unset it',
    );
}

export const COPY_IS_PAUSED =
  'It has no links to other nodes, and its schedules, shovels and federation upstreams are paused.';

/**
 * Throws if a variable gives the node a secret other than the one in its file, which may be meant to keep a copy from the primary. This
 * shell or the service may start the node.
 */
export function checkSecret(flags: Flags): void {
  const [first, second] = [environmentName('secret'), environmentName('secondSecret')];
  const file = flags.get('config');
  const refusal = (cause: string, remedy: string) =>
    new WrongInput(
      `${cause} "secret" in ${file}, so this node would make the primary exit: for a copy, add --as-copy; for a real failover, ${remedy}`,
    );
  const environments = [process.env, serviceVariables()];
  if (environments.some(environment => isOverridden(flags, 'secret', environment)))
    throw refusal(`${first} overrides the different`, 'remove "secret" from the file');
  // If a variable repeats the secret of the file, that is the cluster's own.
  if (settingInFile(file, 'secret') !== undefined && environments.some(one => one[second] && !one[first]))
    throw refusal(`${second} adds to the`, 'move the variable into the file as "secondSecret"');
}

/** Reads the settings, and continues as the owner of the data directory, so that the node can open the files that the command writes. */
export function beginOffline(flags: Flags): { readonly config: Config; readonly logger: RootLogger } {
  const read = givenConfig(flags, environmentOf(flags), SETTINGS);
  if (!read.ok) throw new WrongInput(read.error);
  const config = read.value;
  if (process.geteuid?.() === 0) becomeOwner(config.dataDir);
  return { config, logger: createLogger({ ...config, log: { ...config.log, level: 'error' } }) };
}

function becomeOwner(dataDir: string): void {
  try {
    // The node has created the journal. The directory around it may be a mounted volume that belongs to another user.
    const owner = statSync(join(dataDir, 'journal'), { throwIfNoEntry: false });
    if (owner === undefined || owner.uid === 0) return;
    process.setgroups!([]);
    process.setgid!(owner.gid);
    process.setuid!(owner.uid);
  } catch (error) {
    throw new WrongInput(`cannot work as the owner of the data directory ${dataDir}: ${(error as Error).message}`);
  }
}
