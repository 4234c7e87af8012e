import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { signal } from '../nodes/owned-processes.ts';
import { eventually } from '../waiting.ts';

const MIB = 1024 * 1024;

/** Asks nodes that were started with this environment for what they hold when all garbage is collected. */
export class HeldMemory {
  readonly environment: Readonly<Record<string, string>>;
  readonly #folder = mkdtempSync(join(tmpdir(), 'warren-held-'));

  constructor() {
    const preload = join(import.meta.dirname, 'collect-garbage.cjs');
    this.environment = { NODE_OPTIONS: `--require=${preload}`, COLLECTED_FOLDER: this.#folder };
  }

  /** MiB in the heap and in buffers outside of it. */
  async of(pid: number): Promise<number> {
    const { heapMiB, buffersMiB } = await this.partsOf(pid);
    return heapMiB + buffersMiB;
  }

  async partsOf(pid: number): Promise<{ readonly heapMiB: number; readonly buffersMiB: number }> {
    const file = join(this.#folder, `${pid}.json`);
    rmSync(file, { force: true });
    signal(pid, 'SIGUSR2');
    return eventually(`node ${pid} to collect its garbage`, () => {
      try {
        const { heapUsed, arrayBuffers } = JSON.parse(readFileSync(file, 'utf8'));
        return { heapMiB: heapUsed / MIB, buffersMiB: arrayBuffers / MIB };
      } catch {
        return undefined;
      }
    });
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
