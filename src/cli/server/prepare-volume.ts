/**
 * A program that gives the node's data directory to the user in its first argument. `bin/warren` runs it as root in the Dockerfile's target
 * `compose`, because Docker gives a missing directory of the host to root.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { complain } from '../lib/command.ts';
import { readToolConfig } from '../lib/configuration.ts';
import { readInstalledConfig } from '../lib/installed-node.ts';

/** Root changes nothing outside the image's two places for volumes. */
const IN_VOLUME = /^\/var\/lib\/(rabbitmq|warren)(\/|$)/;
const SEARCHABLE = 0o111;

const user = Number(process.argv[2]);
const { config: file } = parseArgs({ options: { config: { type: 'string' } }, strict: false }).values;
const config = typeof file === 'string' ? readToolConfig(file, process.env) : readInstalledConfig(process.env);
try {
  if (config.ok) giveDirectory(resolve(config.value.dataDir), user);
} catch (error) {
  // Some shared file systems have no owners. The node reports a directory that it cannot use.
  complain(`the data directory cannot be given to user ${user}: ${(error as Error).message}`);
}

/** Gives the data directory to the user `id`. The other files of the volume keep their owners. */
function giveDirectory(path: string, id: number): void {
  if (!IN_VOLUME.test(path)) return;
  mkdirSync(path, { recursive: true });
  if (realpathSync(path) !== path) return;
  for (let parent = dirname(path); IN_VOLUME.test(parent); parent = dirname(parent)) {
    const { mode, uid } = statSync(parent);
    if (uid !== id && (mode & SEARCHABLE) !== SEARCHABLE) chmodSync(parent, mode | SEARCHABLE);
  }
  // RabbitMQ's image takes all files of the volume. `chown` follows no link.
  execFileSync('chown', ['-R', `${id}:${id}`, path], { stdio: 'pipe' });
}
