import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, openSync } from 'node:fs';
import { resolve } from 'node:path';
import { keepNewFilesPrivate } from '../../node/store/private-directory.ts';
import { complain, EXIT_OK } from '../lib/command.ts';
import { readConfig } from '../lib/configuration.ts';
import { installedNode } from '../lib/installed-node.ts';

/** The log of a node without a terminal, in its data directory. */
const LOG_FILE = 'detached.log';

/** Runs `rabbitmq-server`, as start scripts call it: the node that the other tools find. `server` runs the command of that name. */
export async function runRabbitmqServer(
  given: readonly string[],
  server: (options: readonly string[]) => Promise<number>,
): Promise<number> {
  const isDetached = (word: string): boolean => word === '-detached' || word === '--detached';
  if (given.includes('--help')) return server(['--help']);
  const others = given.filter(word => !isDetached(word));
  if (others.length > 0)
    complain(`rabbitmq-server has only the option -detached; ${others.length} other arguments have no effect`);
  const installed = installedNode(process.env);
  if (!installed.ok) return complain(installed.error);
  const { file, environment } = installed.value;
  Object.assign(process.env, environment);
  const options = file === undefined ? [] : ['--config', file];
  if (!given.some(isDetached)) return server(options);
  const read = readConfig(file, environment);
  if (!read.ok) return complain(read.error);
  // The node must not keep the output of the script open, because a caller may wait for its end.
  const log = resolve(read.value.dataDir, LOG_FILE);
  try {
    keepNewFilesPrivate();
    mkdirSync(read.value.dataDir, { recursive: true });
    const output = openSync(log, 'a', 0o600);
    const words = [...process.execArgv, process.argv[1]!, 'server', ...options];
    await once(spawn(process.execPath, words, { detached: true, stdio: ['ignore', output, output] }), 'spawn');
  } catch (error) {
    return complain(`the node cannot start in the background: ${(error as Error).message}`);
  }
  complain(`the node starts in the background, and logs to ${log}`);
  return EXIT_OK;
}
