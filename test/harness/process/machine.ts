import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../waiting.ts';

const BRIDGE = 'machines';
const BOOT_MS = 120_000;

export interface Typed {
  readonly output: string;
  /** The commands that ended with an error. */
  readonly failed: readonly string[];
}

/** Connects this process to the machines, which have addresses in 10.0.0.0/8. It must have its own namespaces for network and mounts. */
export function makeNetwork(): void {
  // systemd-nspawn leaves files there.
  execFileSync('mount', ['-t', 'tmpfs', 'none', '/run']);
  const commands = ['link set lo up', `link add ${BRIDGE} type bridge`, `addr add 10.255.0.1/8 dev ${BRIDGE}`];
  execFileSync('ip', ['-batch', '-'], { input: [...commands, `link set ${BRIDGE} up`].join('\n') });
}

/** The control groups of this process in the hierarchies that systemd uses: one with cgroup v2, up to two with v1. */
function ownControlGroups(): string[] {
  const lines = readFileSync('/proc/self/cgroup', 'utf8');
  const [named, unified] = [/:name=systemd:(.*)/.exec(lines)?.[1], /^0::(.*)/m.exec(lines)?.[1] ?? '/'];
  if (named === undefined) return [join('/sys/fs/cgroup', unified)];
  return [join('/sys/fs/cgroup/systemd', named), join('/sys/fs/cgroup/unified', unified)].filter(existsSync);
}

function removeControlGroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeControlGroup(join(path, entry.name));
  rmdirSync(path);
}

/** A running `CleanSystem` with an address. Its changes are in memory, so several machines share one system. */
export class Machine {
  readonly name: string;
  readonly host: string;
  readonly #container: ChildProcess;
  readonly #ended: Promise<unknown>;
  /** Each systemd needs a control group of its own, or it would take the services of other machines for its own. */
  readonly #groups: readonly string[];
  #initPid = '';

  /** The machine sees the directory `files` as `/files`. */
  constructor(name: string, host: string, root: string, files: string) {
    this.name = name;
    this.host = host;
    this.#groups = ownControlGroups().map(own => join(own, `warren-${process.pid}-${name}`));
    for (const group of this.#groups) mkdirSync(group);
    const enter = this.#groups.map(group => `echo $$ >'${group}/cgroup.procs'`).join('\n');
    const options = ['--quiet', '--register=no', '--keep-unit', '--volatile=overlay', '--console=passive'];
    const own = [`--machine=${name}`, `--network-bridge=${BRIDGE}`, `--bind-ro=${files}:/files`];
    const words = ['systemd-nspawn', ...options, ...own, '-D', root, '--boot'];
    this.#container = spawn('sh', ['-ec', `${enter}\nexec "$@"`, 'sh', ...words], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#ended = once(this.#container, 'exit');
  }

  async booted(): Promise<void> {
    const { pid } = this.#container;
    const findInit = (): string | undefined =>
      readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
        .split(' ')
        .find(child => child !== '' && existsSync(`/proc/${child}/root/run/systemd/private`) && isInit(child));
    this.#initPid = await eventually(`${this.name} to boot`, findInit, { timeoutMs: BOOT_MS });
    const input = `addr add ${this.host}/8 dev host0\nlink set host0 up`;
    execFileSync('nsenter', ['-t', this.#initPid, '--net', 'ip', '-batch', '-'], { input });
    await this.type('systemctl is-system-running --wait');
  }

  /** Types the lines into a shell of root, which continues after an error, as an operator does. */
  async type(lines: string, variables: Readonly<Record<string, string>> = {}): Promise<Typed> {
    const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root', ...variables };
    const script = `exec 2>&1; cd; trap 'echo "FAILED: $BASH_COMMAND"' ERR\n${lines}`;
    const shell = spawn('nsenter', ['-t', this.#initPid, '--all', 'timeout', '180', 'bash', '-c', script], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let output = '';
    shell.stdout.setEncoding('utf8').on('data', part => (output += part));
    const [code] = await once(shell, 'close');
    const failed = Array.from(output.matchAll(/^FAILED: (.*)$/gm), ([, command]) => command!);
    return { output, failed: failed.length === 0 && code !== 0 ? [`exit code ${code}`] : failed };
  }

  /** Throws if a line fails. */
  async run(lines: string): Promise<string> {
    const { output, failed } = await this.type(lines);
    if (failed.length > 0) throw new Error(`${this.name}: ${lines}\n${output}`);
    return output;
  }

  async remove(): Promise<void> {
    if (this.#initPid === '') this.#container.kill();
    else process.kill(Number(this.#initPid), 'SIGKILL');
    await this.#ended;
    for (const group of this.#groups) removeControlGroup(group);
  }
}

const isInit = (pid: string): boolean => readFileSync(`/proc/${pid}/comm`, 'utf8').trim() === 'systemd';
