import { readdirSync, readlinkSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../lib/attempt.ts';
import { EXIT, Fault, type Tool, type Tools, untilCheckPasses } from './tool.ts';

const STOP_TIMEOUT_MS = 120_000;

/** Empty if the process has ended, or belongs to another user. */
function openFilesOf(pid: string): (string | undefined)[] {
  const folder = `/proc/${pid}/fd`;
  return (attempt(() => readdirSync(folder)) ?? []).map(name => attempt(() => readlinkSync(join(folder, name))));
}

/** The node is the process that holds the lock of its data directory. A file with its id could outlive it, and name another process. */
function processOf(dataDir: string): string | undefined {
  const lock = attempt(() => realpathSync(join(dataDir, 'lock', 'LOCK')));
  if (lock === undefined) return undefined;
  const pids = (attempt(() => readdirSync('/proc')) ?? []).filter(name => /^\d+$/.test(name));
  return pids.find(pid => openFilesOf(pid).includes(lock));
}

/** Scripts stop the node that they have started with `-detached`, and then start it in the foreground. So the command waits for the end. */
const stop: Tool = {
  usage: '[<pidfile>]',
  heading: (_words, node) => `Stopping and halting node ${node.name} ...`,
  run: async ({ dataDir, name }, { timeoutMs = STOP_TIMEOUT_MS }) => {
    if (dataDir === undefined)
      throw new Fault(EXIT.usage, 'only the node on this machine can be stopped; unset WARREN_ADDRESS');
    const pid = processOf(dataDir);
    if (pid === undefined) throw new Fault(EXIT.unavailable, `no process of this user runs a node in ${dataDir}`);
    process.kill(Number(pid), 'SIGTERM');
    await untilCheckPasses(
      async () => (openFilesOf(pid).length > 0 ? `node ${name} still runs` : undefined),
      timeoutMs,
    );
  },
};

export const STOP_TOOLS: Tools = { stop, shutdown: stop };
