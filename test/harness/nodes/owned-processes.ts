/**
 * Processes that must not outlive this one. They are killed at its end by their ids, in the order in which they were added, so that a
 * supervisor ends before the process that it would restart.
 */
const owned = new Set<number>();
let installed = false;

export function own(pid: number): void {
  owned.add(pid);
  if (installed) return;
  installed = true;
  // The processes end before other listeners remove their directories.
  process.prependOnceListener('exit', () => {
    for (const id of owned) signal(id, 'SIGKILL');
  });
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.once(name, () => process.exit(130));
}

export function disown(pid: number): void {
  owned.delete(pid);
}

/** False when there is no such process any more. */
export function signal(pid: number, name: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}

export function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
