import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { signal } from '../nodes/owned-processes.ts';
import { delay } from '../waiting.ts';

/** Slows the syncs of processes that are started with `environment`. Needs a C compiler. */
export class SlowSyncs {
  readonly environment: Readonly<Record<'LD_PRELOAD' | 'SLOW_SYNC_DIR' | 'SLOW_SYNC_US', string>>;

  constructor(directory: string, usualMs: number) {
    const library = join(directory, 'slow-sync.so');
    execFileSync('cc', ['-O2', '-shared', '-fPIC', '-o', library, join(import.meta.dirname, 'slow-sync.c')]);
    this.environment = { LD_PRELOAD: library, SLOW_SYNC_DIR: directory, SLOW_SYNC_US: String(usualMs * 1_000) };
  }

  /** The syncs that the process begins before `end` take this time. */
  async slow(pid: number, syncMs: number, end: Promise<unknown>): Promise<void> {
    const file = join(this.environment.SLOW_SYNC_DIR, String(pid));
    writeFileSync(file, String(syncMs * 1_000));
    await end.finally(() => rmSync(file));
  }
}

/** A way in which a process of any broker is slow. It lasts until `end`. */
export interface Sickness {
  readonly what: string;
  run(pid: number, end: Promise<unknown>, syncs: SlowSyncs): Promise<unknown>;
}

async function repeat(end: Promise<unknown>, step: () => unknown, pauseMs: number): Promise<void> {
  const over = end.then(() => true);
  do await step();
  while (!(await Promise.race([over, delay(pauseMs, false)])));
}

async function freeze(pid: number, forMs: number): Promise<void> {
  signal(pid, 'SIGSTOP');
  await delay(forMs);
  signal(pid, 'SIGCONT');
}

export const SICKNESSES: Readonly<Record<string, Sickness>> = {
  disk: { what: 'takes 100 ms for a sync', run: (pid, end, syncs) => syncs.slow(pid, 100, end) },
  stall: {
    what: 'has a disk that stalls for 2 s in every 5 s',
    run: (pid, end, syncs) => repeat(end, () => syncs.slow(pid, 2_000, delay(100)), 4_900),
  },
  cpu: { what: 'gets a fifth of the CPU time', run: (pid, end) => repeat(end, () => freeze(pid, 80), 20) },
  pause: { what: 'pauses for 400 ms in every 3 s', run: (pid, end) => repeat(end, () => freeze(pid, 400), 2_600) },
};
