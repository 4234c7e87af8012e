import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { signal } from '../harness/nodes/owned-processes.ts';

/** The time that a command gets after SIGTERM, to remove its directories and file systems. */
const CLEANING_MS = 10_000;

export interface Running {
  readonly directory: string;
  readonly environment: NodeJS.ProcessEnv;
  /** The file descriptor for all output. */
  readonly output: number;
  /** Ends the command. */
  readonly abort: AbortSignal;
}

/**
 * Runs a command of `sh`, and tells whether it succeeded. None of its processes outlives the call: they are found by their process group,
 * by their parents, and, because daemons leave both, by a variable that they inherit.
 */
export async function runCommand(
  command: string,
  { directory, environment, output, abort }: Running,
): Promise<boolean> {
  if (abort.aborted) return false;
  const mark = randomUUID();
  const child = spawn('sh', ['-c', command], {
    cwd: directory,
    env: { ...environment, SOAK_RUN: mark },
    stdio: ['ignore', output, output],
    detached: true,
  });
  // A command that is aborted rejects this wait, and has no exit code.
  await once(child, 'exit', { signal: abort }).catch(error => {
    if (!abort.aborted) throw error;
  });
  const hasPassed = child.exitCode === 0;
  let left = processesOf(child.pid!, mark, []);
  for (const pid of left) signal(pid, 'SIGTERM');
  for (const endMs = performance.now() + CLEANING_MS; left.length > 0 && performance.now() < endMs;) {
    await sleep(100);
    left = processesOf(child.pid!, mark, left);
  }
  for (const pid of left) signal(pid, 'SIGKILL');
  return hasPassed;
}

/** The living processes of a command. `known` were found earlier, and may have lost their parents since. */
function processesOf(group: number, mark: string, known: readonly number[]): number[] {
  const all = execFileSync('ps', ['-A', '-o', 'pid=,ppid=,pgid=,stat='], { encoding: 'utf8' })
    .trim()
    .split('\n')
    .map(line => line.trim().split(/\s+/))
    .filter(([, , , state]) => !state!.startsWith('Z'))
    .map(([pid, parent, itsGroup]) => ({ pid: Number(pid), parent: Number(parent), group: Number(itsGroup) }));
  const found = new Set(
    all.filter(one => one.group === group || known.includes(one.pid) || hasMark(one.pid, mark)).map(({ pid }) => pid),
  );
  for (const pid of found) for (const one of all) if (one.parent === pid) found.add(one.pid);
  return [...found];
}

function hasMark(pid: number, mark: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`).includes(mark);
  } catch {
    // The process has ended or belongs to another user, or the system is not Linux.
    return false;
  }
}
