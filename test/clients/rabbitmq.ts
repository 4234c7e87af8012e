import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'amqplib';
import { disown, isAlive, own, signal } from '../harness/nodes/owned-processes.ts';
import { eventually } from '../harness/waiting.ts';
import { machinesOf } from './erlang-machines.ts';
import { RABBITMQ_PATH, RABBITMQ_SERVER } from './rabbitmq-program.ts';

const PORTS = { amqp: 25_691, management: 25_692, mqtt: 25_693, epmd: 24_391, distribution: 25_791 };
/** Between the ports of one broker and the next. */
const PORTS_STEP = 10;
/** Between the ports of the first node of a broker and the second. */
const NODE_STEP = 5;
const READY_MS = 180_000;

const [FIRST, SECOND] = ['compared', 'compared-too'];

const shifted = (ports: typeof PORTS, by: number): typeof PORTS =>
  Object.fromEntries(Object.entries(ports).map(([name, port]) => [name, port + by])) as typeof PORTS;

const managementAt = (port: number): string[] => ['management.tcp.ip = 127.0.0.1', `management.tcp.port = ${port}`];

/** One RabbitMQ with a directory and an epmd of its own, for comparison. */
export class RabbitMq {
  readonly url: string;
  /** With the plugin `rabbitmq_mqtt`. */
  readonly mqtt: number;
  /** With the plugin `rabbitmq_management`. */
  readonly management: string;
  readonly #ports: typeof PORTS;
  readonly #directory: string;
  readonly #node: string;
  readonly #epmd: number;
  #server = 0;

  private constructor(directory: string, node: string, epmd: number, ports: typeof PORTS) {
    this.#directory = directory;
    this.#node = node;
    this.#epmd = epmd;
    this.#ports = ports;
    this.url = `amqp://guest:guest@127.0.0.1:${ports.amqp}`;
    this.mqtt = ports.mqtt;
    this.management = `http://127.0.0.1:${ports.management}`;
  }

  /** `number`: of several that run at the same time. `more`: lines for `rabbitmq.conf`. */
  static async start(plugins: readonly string[] = [], number = 0, more: readonly string[] = []): Promise<RabbitMq> {
    const ports = shifted(PORTS, number * PORTS_STEP);
    const directory = mkdtempSync(join(tmpdir(), 'rabbitmq-'));
    mkdirSync(join(directory, 'mnesia'));
    writeFileSync(join(directory, 'enabled_plugins'), `[${plugins}].`);
    const settings = ['loopback_users = none', 'log.console = false', ...more];
    if (plugins.includes('rabbitmq_mqtt')) settings.push(`mqtt.listeners.tcp.1 = 127.0.0.1:${ports.mqtt}`);
    if (plugins.includes('rabbitmq_management')) settings.push(...managementAt(ports.management));
    writeFileSync(join(directory, `${FIRST}.conf`), `${settings.join('\n')}\n`);
    writeFileSync(join(directory, 'env'), '');
    // Started here, or the server starts one that outlives it.
    const epmd = spawn('epmd', ['-port', String(ports.epmd), '-address', '127.0.0.1'], {
      stdio: 'ignore',
      env: { ...process.env, PATH: RABBITMQ_PATH },
    });
    own(epmd.pid!);
    const broker = new RabbitMq(directory, FIRST, epmd.pid!, ports);
    await broker.run();
    return broker;
  }

  /** Starts a second node of this broker. `kill` it before the first one stops. */
  async join(): Promise<RabbitMq> {
    const ports = { ...shifted(this.#ports, NODE_STEP), epmd: this.#ports.epmd };
    const peers = [this.#node, SECOND].map(
      (node, i) => `cluster_formation.classic_config.nodes.${i + 1} = ${node}@localhost`,
    );
    const discovery = 'cluster_formation.peer_discovery_backend = classic_config';
    const settings = ['loopback_users = none', ...managementAt(ports.management), discovery, ...peers];
    writeFileSync(join(this.#directory, `${SECOND}.conf`), `${settings.join('\n')}\n`);
    const node = new RabbitMq(this.#directory, SECOND, this.#epmd, ports);
    await node.run();
    return node;
  }

  get name(): string {
    return `${this.#node}@localhost`;
  }

  /** The process that does its work. */
  get pid(): number {
    return machinesOf([-this.#server])[0]!;
  }

  /** Ends it at once, and starts it again with what is on its disk. */
  async restart(): Promise<void> {
    await this.kill();
    await this.run();
  }

  async kill(): Promise<void> {
    signal(this.#server, 'SIGKILL');
    await eventually('RabbitMQ to be gone', () => !isAlive(-this.#server), { timeoutMs: READY_MS });
    disown(this.#server);
  }

  async run(): Promise<void> {
    const directory = this.#directory;
    const child = spawn(RABBITMQ_SERVER, [], {
      detached: true,
      stdio: 'ignore',
      env: {
        PATH: RABBITMQ_PATH,
        HOME: directory,
        LC_ALL: 'C.UTF-8',
        ERL_EPMD_PORT: String(this.#ports.epmd),
        ERL_EPMD_ADDRESS: '127.0.0.1',
        RABBITMQ_NODENAME: this.name,
        RABBITMQ_NODE_IP_ADDRESS: '127.0.0.1',
        RABBITMQ_NODE_PORT: String(this.#ports.amqp),
        RABBITMQ_DIST_PORT: String(this.#ports.distribution),
        RABBITMQ_MNESIA_BASE: join(directory, 'mnesia'),
        RABBITMQ_LOG_BASE: join(directory, 'log'),
        RABBITMQ_ENABLED_PLUGINS_FILE: join(directory, 'enabled_plugins'),
        RABBITMQ_CONFIG_FILE: join(directory, this.#node),
        RABBITMQ_CONF_ENV_FILE: join(directory, 'env'),
        RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-kernel inet_dist_use_interface {127,0,0,1}',
      },
    });
    // A process group of its own: the shell and the virtual machine end together.
    this.#server = -child.pid!;
    own(this.#server);
    await eventually(
      'RabbitMQ to serve AMQP',
      async () => {
        const client = await connect(this.url, { timeout: 2_000 });
        await client.close();
        return true;
      },
      { timeoutMs: READY_MS },
    );
  }

  stop(): void {
    for (const pid of [this.#server, this.#epmd]) signal(pid, 'SIGKILL');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
