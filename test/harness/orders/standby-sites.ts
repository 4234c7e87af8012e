import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { listedStandbys } from '../../../src/cli/commands/cluster/standby.ts';
import { withHttpPort } from '../nodes/load-balancer.ts';
import { PROGRAM, ServerCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';

const warren = (...words: string[]) => promisify(execFile)(process.execPath, [PROGRAM, ...words]);

/** A primary of three nodes, whose standby can take over. The new primary can then get the next standby. */
export class StandbySites {
  readonly cluster: ServerCluster;
  /** The names of the nodes of the primary. */
  primary: readonly string[];
  #standby = '';

  static async start(): Promise<StandbySites> {
    return new StandbySites(await ServerCluster.start({ nodesMax: 5, configuration: withHttpPort }));
  }

  private constructor(cluster: ServerCluster) {
    this.cluster = cluster;
    this.primary = cluster.nodes.map(({ name }) => name);
    this.addStandby();
  }

  /** The addresses of both sites. */
  get addresses(): string[] {
    return [...this.primary, this.#standby].map(name => `127.0.0.1:${this.cluster.node(name).grpc}`);
  }

  addStandby(): void {
    this.#standby = this.cluster.addNode('standby: true', this.primary);
  }

  async switchOver(): Promise<void> {
    await this.#followed();
    await warren('cluster', 'switchover', this.#standby, '--wait', '60s', '--address', this.addresses[0]!);
    await this.#promoted();
  }

  /** Kills the primary when the standby has all that it had at the call. */
  async failOver(): Promise<void> {
    const { cluster } = this;
    await this.#followed();
    await Promise.all([...this.primary, this.#standby].map(name => cluster.stopNode(name)));
    await warren('cluster', 'failover', '--config', join(cluster.directory, `${this.#standby}.yaml`), '--accept-loss');
    cluster.startNode(this.#standby);
    await this.#promoted();
  }

  #followed(): Promise<unknown> {
    const now = new Date().toISOString();
    return eventually('the standby to have everything', async () => {
      const rows = await this.cluster.ask(listedStandbys, this.primary[0]);
      const row = rows.find(({ name }) => name === this.#standby);
      return row?.state === 'ready' && row.has_everything_until! > now;
    });
  }

  async #promoted(): Promise<void> {
    this.primary = [this.#standby];
    await this.cluster.serving(this.#standby);
  }
}
