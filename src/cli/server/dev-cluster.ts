import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, type WriteStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { SystemClock } from '../../lib/clock.ts';
import type { PortName } from '../../node/config/client-ports.ts';
import { readableLine } from '../../node/log/logging.ts';
import { isInForeground } from '../lib/question.ts';
import { type DevOptions, environmentOf, memoryShare, nodeName, PORTS, portOf, portsOf } from './dev-nodes.ts';
import type { ReadyMessage } from './run-server.ts';
import { type CertificateRequest, ThrowAwayAuthority } from './throw-away-authority.ts';

/** After this time, a node that is stopping is killed. */
const STOP_TIMEOUT_MS = 10_000;
/** With `--chaos`, all nodes serve clients for this time before the next one is killed. */
const CALM_MS = 10_000;

/** A cluster on this machine. Each node is a separate process, the same as with `warren server`. */
export class DevCluster {
  readonly #options: DevOptions;
  readonly #clock = new SystemClock();
  readonly #children: (ChildProcess | undefined)[] = [];
  readonly #isReady: boolean[] = [];
  readonly #certificates: DevCertificates | undefined;
  readonly #logs: (DevLog | undefined)[] = [];
  #isAnnounced = false;
  #isStopping = false;
  #hasAdvised = false;
  #isListening = false;
  #kills = 0;
  #cancelKill = (): void => {};
  #finish: (code: number) => void = () => {};

  constructor(options: DevOptions) {
    this.#options = options;
    if (options.hasTls) this.#certificates = new DevCertificates(join(options.dir, 'tls'), this.#clock.wallMs());
  }

  run(): Promise<number> {
    return new Promise(resolve => {
      this.#finish = resolve;
      mkdirSync(this.#options.dir, { recursive: true });
      for (let i = 0; i < this.#options.nodes; i++) this.#start(i);
      this.#listenForEnter();
      process.on('SIGINT', () => this.#stop(0));
      process.on('SIGTERM', () => this.#stop(0));
    });
  }

  #start(i: number): void {
    const options = this.#options;
    const hasFile = !options.showsLog && !options.isJson;
    const child = spawn(process.execPath, [process.argv[1]!, 'server'], {
      env: {
        WARREN_MEMORY_BYTES_MAX: memoryShare(options.nodes),
        ...process.env,
        ...environmentOf(i, options),
        ...this.#certificates?.environment(nodeName(i)),
        ...(hasFile ? { WARREN_LOG_FORMAT: 'json' } : {}),
      },
      stdio: ['ignore', 'inherit', hasFile ? 'pipe' : 'inherit', 'ipc'],
    });
    if (child.stderr !== null) {
      this.#logs[i] ??= new DevLog(logFile(options, i), text => this.#printWarning(text));
      this.#logs[i].follow(child.stderr);
    }
    this.#children[i] = child;
    this.#isReady[i] = false;
    if (this.#isAnnounced) {
      this.#event({ event: 'started', name: nodeName(i), pid: child.pid });
      this.#say(`${nodeName(i)} is starting again, pid ${child.pid}`);
    }
    child.on('message', (message: ReadyMessage) => {
      if (message.ready === undefined) return;
      this.#isReady[i] = true;
      if (options.hasChaos && this.#isReady.every(Boolean))
        this.#cancelKill = this.#clock.after(CALM_MS, () => this.#killNext());
      if (!this.#isAnnounced) {
        this.#announce();
        return;
      }
      this.#event({ event: 'ready', name: nodeName(i), pid: child.pid });
      this.#say(`${nodeName(i)} serves clients again`);
    });
    child.on('exit', (code, signal) => this.#exited(i, code, signal));
  }

  #killNext(): void {
    if (this.#isStopping) return;
    const i = this.#kills++ % this.#options.nodes;
    this.#event({ event: 'killing', name: nodeName(i) });
    this.#say(`chaos: killing ${nodeName(i)}`);
    this.#children[i]?.kill('SIGKILL');
  }

  #announce(): void {
    if (this.#isReady.filter(Boolean).length < this.#options.nodes) return;
    this.#isAnnounced = true;
    const nodes = this.#children.map((child, i) => ({
      name: nodeName(i),
      pid: child?.pid,
      ...portsOf(i, this.#options),
    }));
    this.#event({ ready: true, nodes });
    const pids = nodes.map(({ pid }) => pid);
    if (!this.#options.isJson) process.stdout.write(startText(this.#options, pids));
  }

  #exited(i: number, code: number | null, signal: NodeJS.Signals | null): void {
    this.#children[i] = undefined;
    this.#isReady[i] = false;
    this.#cancelKill();
    if (this.#isStopping) {
      if (this.#children.every(child => child === undefined)) this.#finish(0);
      return;
    }
    this.#event({ event: 'exited', name: nodeName(i), ...(signal === null ? { code } : { signal }) });
    this.#say(`${nodeName(i)} has exited: ${signal ?? `exit code ${code}`}`);
    if (!this.#isAnnounced && signal === null) {
      // The node has printed why it ended. Without it the cluster cannot start.
      this.#stop(1);
      return;
    }
    const { restartAfterMs, isJson } = this.#options;
    if (restartAfterMs === undefined) {
      if (this.#children.every(child => child === undefined)) this.#finish(1);
      else if (!isJson) process.stdout.write(comeBackText(this.#listenForEnter()));
      return;
    }
    this.#clock.after(restartAfterMs, () => {
      if (!this.#isStopping) this.#start(i);
    });
  }

  /** Returns whether the user can press Enter. A background job leaves its terminal alone, or all nodes would be suspended with it. */
  #listenForEnter(): boolean {
    if (!this.#isListening && process.stdin.isTTY && !this.#options.isJson && isInForeground()) {
      createInterface({ input: process.stdin }).on('line', () => this.#startMissing());
      this.#isListening = true;
    }
    return this.#isListening;
  }

  #startMissing(): void {
    if (this.#isStopping) return;
    for (let i = 0; i < this.#options.nodes; i++) if (this.#children[i] === undefined) this.#start(i);
  }

  /** Prints a line of a node's log, with advice for `warren dev`. */
  #printWarning(text: string): void {
    process.stderr.write(text);
    if (this.#isAnnounced || this.#hasAdvised || !/ is in use /.test(text)) return;
    this.#hasAdvised = true;
    process.stderr.write(
      'warren: another program, perhaps another broker, uses these ports: choose others with --port-offset 1000\n',
    );
  }

  #stop(code: number): void {
    if (this.#isStopping) return;
    this.#isStopping = true;
    const finish = this.#finish;
    this.#finish = () => finish(code);
    if (this.#children.every(child => child === undefined)) this.#finish(code);
    for (const child of this.#children) child?.kill('SIGTERM');
    this.#clock.after(STOP_TIMEOUT_MS, () => {
      for (const child of this.#children) child?.kill('SIGKILL');
    });
  }

  #event(line: object): void {
    if (this.#options.isJson) process.stdout.write(`${JSON.stringify(line)}\n`);
  }

  #say(sentence: string): void {
    if (!this.#options.isJson) process.stdout.write(`warren: ${sentence}\n`);
  }
}

const HOUR_MS = 3_600_000;
const DAYS = 365;
const HOSTS = ['localhost', '127.0.0.1', '::1'];
/** The user of the client certificate, for tests of the mechanism EXTERNAL. */
const CLIENT = 'guest';

/** Certificates for the nodes of `warren dev` and for a client. Each start creates a new authority. */
class DevCertificates {
  readonly authorityFile: string;
  readonly #directory: string;
  readonly #authority: ThrowAwayAuthority;
  readonly #fromMs: number;

  constructor(directory: string, nowMs: number) {
    this.#directory = directory;
    // The clocks of containers may be slightly behind.
    this.#fromMs = nowMs - HOUR_MS;
    this.#authority = new ThrowAwayAuthority('Warren dev', this.#fromMs, DAYS);
    this.authorityFile = join(directory, 'ca.crt');
    mkdirSync(directory, { recursive: true });
    writeFileSync(this.authorityFile, this.#authority.certificate);
    this.#write(CLIENT, { subject: { CN: CLIENT } });
  }

  /** Returns the TLS options of a node as environment variables. */
  environment(nodeName: string): Record<string, string> {
    const { certificateFile, keyFile } = this.#write(nodeName, { subject: { CN: nodeName }, hosts: HOSTS });
    return {
      WARREN_TLS_CERTIFICATE_FILE: certificateFile,
      WARREN_TLS_KEY_FILE: keyFile,
      WARREN_TLS_AUTHORITY_FILE: this.authorityFile,
      WARREN_TLS_USER_FROM: 'commonName',
      WARREN_TLS_NODES: 'required',
    };
  }

  #write(
    name: string,
    request: Pick<CertificateRequest, 'subject' | 'hosts'>,
  ): { readonly certificateFile: string; readonly keyFile: string } {
    const { certificate, key } = this.#authority.issue({ ...request, fromMs: this.#fromMs, days: DAYS });
    const [certificateFile, keyFile] = [join(this.#directory, `${name}.crt`), join(this.#directory, `${name}.key`)];
    writeFileSync(certificateFile, certificate);
    writeFileSync(keyFile, key, { mode: 0o600 });
    return { certificateFile, keyFile };
  }
}

const WARNING = 40;

/** Writes the log of a node to a file, and passes on its warnings and errors. */
class DevLog {
  readonly #file: WriteStream;
  readonly #show: (line: string) => void;

  constructor(path: string, show: (line: string) => void) {
    this.#file = createWriteStream(path, { flags: 'a' });
    // A full disk must not end this process. The nodes report it themselves.
    this.#file.on('error', () => {});
    this.#show = show;
  }

  follow(output: Readable): void {
    createInterface({ input: output }).on('line', line => {
      const text = readableLine(line);
      this.#file.write(text);
      if (levelOf(line) >= WARNING) this.#show(text);
    });
  }
}

/** A line that is not JSON is the last message of a node that cannot continue. */
function levelOf(line: string): number {
  try {
    return (JSON.parse(line) as { readonly level: number }).level;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** How this user calls the program: in a checkout, it is not in PATH, but npx finds it. Elsewhere, the option prevents a download. */
const PROGRAM = process.env.npm_lifecycle_event === undefined ? 'warren' : 'npx --no-install warren';

const logFile = ({ dir }: DevOptions, i: number): string => join(dir, `${nodeName(i)}.log`);

/** Returns the text with all addresses, which is printed when all nodes serve clients. */
function startText(options: DevOptions, pids: readonly (number | undefined)[]): string {
  const { offset, host, dir, hasTls, showsLog } = options;
  const port = (base: number, i: number): number => base + offset + i;
  const rows = pids.map(
    (pid, i) =>
      `  ${nodeName(i)}   AMQP ${port(PORTS.amqp, i)}   MQTT ${port(PORTS.mqtt, i)}   STOMP ${port(PORTS.stomp, i)}   gRPC ${port(PORTS.grpc, i)}   pid ${pid}`,
  );
  const ports = (name: PortName): string => pids.map((_, i) => portOf(name, i, offset)).join(', ');
  const flag = offset === 0 ? '' : ` --port-offset ${offset}`;
  const place = host === '127.0.0.1' ? 'localhost' : host;
  return `
Warren is running: ${pids.length === 1 ? 'one node' : `${pids.length} nodes`} at ${place}, data in ${dir}

${rows.join('\n')}

${hasTls ? `With TLS: AMQP ${ports('amqpTls')}, gRPC ${ports('grpcTls')}; certificates in ${join(dir, 'tls')}\n` : ''}In a browser: MQTT at ws://${place}:PORT/ws with port ${ports('mqttWeb')}, STOMP with ${ports('stompWeb')}
${showsLog ? '' : `Logs: ${pids.map((_, i) => logFile(options, i)).join(', ')}; --log shows them here\n`}
Web page:         http://${place}:${port(PORTS.management, 0)}   user guest, password guest
AMQP clients:     amqp://guest:guest@${place}:${port(PORTS.amqp, 0)}
State of nodes:   ${PROGRAM} status${flag}
A first message:  ${PROGRAM} messages publish hello 'Hello!' --create${flag}
                  ${PROGRAM} messages get hello${flag}

${options.hasChaos ? 'Chaos: one node after another will be killed and restarted.\n' : ''}Press Ctrl-C to stop.

`;
}

/** The advice after one node has ended and others still run. */
const comeBackText = (canPress: boolean): string =>
  canPress
    ? 'Press Enter to start it again. With --restart, nodes restart automatically.\n'
    : 'With --restart, nodes restart automatically.\n';
