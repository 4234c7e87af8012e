import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ChannelModel, connect } from 'amqplib';
import type { AccessAdministration } from '../../../src/broker/access/administration.ts';
import { parseConfig } from '../../../src/node/config/config.ts';
import { type NodePorts, RunningNode } from '../../../src/node/node.ts';
import { declarePartitions } from '../clients/declared-partitions.ts';
import { left } from '../clients/left.ts';
import { MovableClock } from '../movable-clock.ts';
import { freePortOffset, releasePorts } from './free-ports.ts';
import { SetMemory } from './set-memory.ts';

const CLUSTER_PORT = 25_672;

/**
 * Nodes in this process, with disks, sockets and links of their own: for tests that need more of them than a client
 * sees.
 */
export class RunningCluster {
  static #shared: Promise<RunningCluster> | undefined;
  readonly nodes: RunningNode[];
  readonly ports: Required<NodePorts>[];
  /** The memory usage that each node sees. */
  readonly memory: readonly SetMemory[];
  /** The warnings of the nodes. */
  readonly warnings: string[];
  /** The clock of all nodes. The shared cluster keeps its time, so only a test with a cluster of its own may move it. */
  readonly clock: MovableClock;
  readonly #settings: readonly Readonly<Record<string, unknown>>[];
  readonly #directory: string;
  readonly #offset: number;
  readonly #clients: ChannelModel[] = [];

  private constructor(
    nodes: RunningNode[],
    ports: Required<NodePorts>[],
    memory: readonly SetMemory[],
    warnings: string[],
    clock: MovableClock,
    settings: readonly Readonly<Record<string, unknown>>[],
    directory: string,
    offset: number,
  ) {
    this.nodes = nodes;
    this.ports = ports;
    this.memory = memory;
    this.warnings = warnings;
    this.clock = clock;
    this.#settings = settings;
    this.#directory = directory;
    this.#offset = offset;
  }

  /**
   * Three nodes for tests that neither stop nor configure one. The files of a process use them one after the other: `stop` leaves
   * them running, with what a new cluster has.
   */
  static shared(): Promise<RunningCluster> {
    RunningCluster.#shared ??= RunningCluster.start(3).then(cluster => {
      process.once('exit', () => rmSync(cluster.#directory, { recursive: true, force: true, maxRetries: 5 }));
      process.once('SIGTERM', () => process.exit());
      return cluster;
    });
    return RunningCluster.#shared;
  }

  /** `listen` changes single ports; the other options are taken as they are. */
  static async start(
    count: number,
    { listen: ports = {}, ...options }: Readonly<Record<string, unknown>> = {},
  ): Promise<RunningCluster> {
    const warnings: string[] = [];
    const directory = mkdtempSync(join(tmpdir(), 'warren-test-'));
    const offset = await freePortOffset();
    const names = Array.from({ length: count }, (_, i) => `node-${i}`);
    const peers = names.map((name, i) => ({ name, address: `127.0.0.1:${CLUSTER_PORT + offset + i}` }));
    const memory = names.map(() => new SetMemory());
    const settings = names.map((name, i) => {
      const listen = {
        amqpPort: 0,
        grpcPort: 0,
        mqttPort: 0,
        mqttWebPort: 0,
        stompPort: 0,
        stompWebPort: 0,
        managementPort: 0,
        metricsPort: 0,
        clusterPort: CLUSTER_PORT + offset + i,
        ...(ports as object),
      };
      // With a secret, a lone node listens for three seconds before it serves.
      const secret = names.length === 1 ? '' : 'a secret of tests';
      const given = { nodeName: name, dataDir: join(directory, name), secret, peers, listen };
      return { ...given, ...options };
    });
    const clock = new MovableClock();
    const nodes = await Promise.all(settings.map((given, i) => startNode(given, clock, memory[i]!, warnings)));
    const opened = await Promise.all(nodes.map(portsOf));
    return new RunningCluster(nodes, opened, memory, warnings, clock, settings, directory, offset);
  }

  /** Disconnects all clients, and starts a node again with some other settings. It gets other ports. `change` gets its data directory in between. */
  async restart(
    node: number,
    options: Readonly<Record<string, unknown>>,
    change?: (directory: string) => void,
  ): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(left));
    await this.nodes[node]!.end();
    change?.(this.#settings[node]!.dataDir as string);
    this.nodes[node] = await startNode(
      { ...this.#settings[node], ...options },
      this.clock,
      this.memory[node]!,
      this.warnings,
    );
    this.ports[node] = await portsOf(this.nodes[node]);
  }

  administration(node = 0): AccessAdministration {
    const { administration } = this.nodes[node]!;
    if (administration === undefined) throw new Error(`node ${node} has no place in the cluster`);
    return administration;
  }

  /** Rejects as amqplib does. */
  async connect(user: string, { node = 0, password = user, vhost = '/', name = '' } = {}): Promise<ChannelModel> {
    const address = `127.0.0.1:${this.ports[node]!.amqp}/${encodeURIComponent(vhost)}`;
    const clientProperties = name === '' ? {} : { connection_name: name };
    const client = await connect(`amqp://${user}:${password}@${address}`, { noDelay: true, clientProperties });
    client.on('error', () => {});
    declarePartitions(client);
    this.#clients.push(client);
    return client;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map(left));
    if (this === (await RunningCluster.#shared)) return this.#empty();
    await Promise.all(this.nodes.map(node => node.stop()));
    releasePorts(this.#offset);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #empty(): Promise<void> {
    const administration = this.administration();
    for (const { vhost } of administration.view.vhosts()) await administration.deleteVhost(vhost);
    for (const { user } of administration.view.users()) await administration.deleteUser(user);
    await administration.putVhost({ vhost: '/', description: 'Default virtual host', tags: [] });
    await administration.putUser({ user: 'guest', password: { clear: 'guest' }, tags: ['administrator'] });
    await administration.setPermissions({ user: 'guest', vhost: '/', configure: '.*', write: '.*', read: '.*' });
  }
}

async function portsOf(node: RunningNode): Promise<Required<NodePorts>> {
  const ready = await node.ready();
  if (!ready.ok) throw new Error(ready.error);
  return ready.value as Required<NodePorts>;
}

async function startNode(
  given: Readonly<Record<string, unknown>>,
  clock: MovableClock,
  memoryGauge: SetMemory,
  warnings: string[],
): Promise<RunningNode> {
  const parsed = parseConfig(given, {});
  if (!parsed.ok) throw new Error(parsed.error);
  const silent = (): void => {};
  const warn = (_fields: object, text: string): void => {
    warnings.push(text);
  };
  const logger = { info: silent, warn, error: warn };
  const started = await RunningNode.start(parsed.value, {
    clock,
    memoryGauge,
    logger: { ...logger, child: () => logger },
    fatal: sentence => {
      throw new Error(sentence);
    },
  });
  if (!started.ok) throw new Error(started.error);
  return started.value;
}
