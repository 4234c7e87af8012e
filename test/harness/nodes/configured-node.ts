import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CLIENT_PORTS, PORT_NAMES, type PortName, portOption } from '../../../src/node/config/client-ports.ts';
import { environmentName } from '../../../src/node/config/environment.ts';
import { freePortOffset, releasePorts } from './free-ports.ts';
import { disown, own } from './owned-processes.ts';
import { PROGRAM } from './warren-cluster.ts';

export type Ports = Readonly<Record<PortName | 'cluster', number>>;

/** A single node on the loopback interface with a mounted `rabbitmq.conf`. */
export class ConfiguredNode {
  readonly directory = mkdtempSync(join(tmpdir(), 'warren-conf-'));
  readonly ports: Ports;
  readonly #offset: number;
  #environment: Readonly<Record<string, string>> = {};
  #child: ChildProcess | undefined;
  log = '';

  private constructor(offset: number) {
    this.#offset = offset;
    const ports = PORT_NAMES.map(name => [name, CLIENT_PORTS[name].port + offset]);
    this.ports = { ...Object.fromEntries(ports), cluster: 25_672 + offset };
  }

  static async create(): Promise<ConfiguredNode> {
    return new ConfiguredNode(await freePortOffset(1));
  }

  /** Returns the path of the file. */
  write(name: string, text: string): string {
    writeFileSync(join(this.directory, name), text);
    return join(this.directory, name);
  }

  /** Resolves with whether the node has started. The file decides about the ports in `left`; others are off, except that of gRPC. */
  start(conf: string, left: readonly PortName[], settings: object = {}): Promise<boolean> {
    this.write('rabbitmq.conf', conf);
    const off = PORT_NAMES.filter(name => !left.includes(name)).map(name => [environmentName(portOption(name)), 'off']);
    this.#environment = {
      ...Object.fromEntries(off),
      WARREN_RABBITMQ_DIRECTORY: this.directory,
      WARREN_DATA_DIR: join(this.directory, 'data'),
      WARREN_LISTEN_HOST: '127.0.0.1',
      WARREN_LISTEN_GRPC_PORT: String(this.ports.grpc),
      WARREN_LISTEN_CLUSTER_PORT: String(this.ports.cluster),
    };
    const child = spawn(
      process.execPath,
      [PROGRAM, 'server', '--config', this.write('own.yaml', JSON.stringify(settings))],
      { env: this.#environment },
    );
    own(child.pid!);
    this.#child = child;
    this.log = '';
    return new Promise(resolve => {
      child.stdout.resume();
      child.stderr.on('data', chunk => {
        this.log += chunk;
        if (this.log.includes('Server startup complete')) resolve(true);
      });
      child.once('close', () => {
        disown(child.pid!);
        this.#child = undefined;
        resolve(false);
      });
    });
  }

  /** Runs a command in the environment of the node, as in its container, and returns what it prints. */
  async run(...words: readonly string[]): Promise<string> {
    const address = words[0]!.startsWith('rabbitmq') ? [] : ['--address', `127.0.0.1:${this.ports.grpc}`];
    const child = spawn(process.execPath, [PROGRAM, ...words, ...address], { env: this.#environment });
    let text = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (text += chunk));
    await once(child, 'close');
    return text;
  }

  async stop(): Promise<void> {
    const child = this.#child;
    if (child?.kill('SIGKILL')) await once(child, 'close');
  }

  async remove(): Promise<void> {
    await this.stop();
    releasePorts(this.#offset);
    rmSync(this.directory, { recursive: true, force: true });
  }
}
