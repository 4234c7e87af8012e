import { execFile, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { installPackages } from '../../clients/programs.ts';

const PACKAGES = ['mmdebstrap', 'systemd-container'];
const PROGRAMS = ['mmdebstrap', 'systemd-nspawn'];

/** A fresh Debian with only systemd and the libatomic that Node.js needs, in which scripts run one after the other. None sees what another one did. */
export class CleanSystem {
  readonly #directory = mkdtempSync(join(tmpdir(), 'warren-clean-system-'));
  readonly root = join(this.#directory, 'root');

  /** Most of the work is done in other processes. */
  static async make(): Promise<CleanSystem> {
    if (!PROGRAMS.every(name => spawnSync(name, ['--version']).status === 0)) installPackages(PACKAGES);
    const options = ['--variant=apt', '--include=systemd,systemd-sysv,libatomic1'];
    const system = new CleanSystem();
    await promisify(execFile)('mmdebstrap', [...options, 'bookworm', system.root], { maxBuffer: 2 ** 26 });
    return system;
  }

  /**
   * Starts the system, runs a shell script there as root, and stops it. The script sees `files` as `/files`, and no network but its
   * own. Returns what it printed; throws that if it fails.
   */
  run(script: string, files: string): string {
    const shared = join(this.#directory, 'shared');
    mkdirSync(shared, { recursive: true });
    writeFileSync(join(shared, 'script'), script);
    const options = ['--quiet', '--register=no', '--keep-unit', '--private-network', '--volatile=overlay'];
    const binds = [`--bind-ro=${files}:/files`, `--bind=${shared}:/shared`];
    // systemd reads the last words as it would read the kernel's command line.
    const command =
      'systemd.run="/bin/bash -c \'bash -e /shared/script >/shared/output 2>&1; echo $? >/shared/status\'"';
    const words = [...options, ...binds, '-D', this.root, '--boot', '--', command];
    const { stdout } = spawnSync('systemd-nspawn', words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
    const read = (name: string): string => readFileSync(join(shared, name), 'utf8');
    try {
      if (read('status').trim() === '0') return read('output');
    } catch {
      throw new Error(`the system did not run the script:\n${stdout}`);
    }
    throw new Error(read('output'));
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
