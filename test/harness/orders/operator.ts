import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { HttpTestClient } from '../clients/http-client.ts';
import { PROGRAM, type WarrenCluster } from '../nodes/warren-cluster.ts';
import { eventually } from '../waiting.ts';

export interface State {
  readonly queue: string;
  readonly state: string;
  readonly reason?: string;
  readonly sent_to?: object;
}

export const isLiving = (one: State | undefined): boolean =>
  ['waiting', 'delayed', 'running'].includes(one?.state ?? '');

/** The requests of an operator in one virtual host. They go on at another node when one is killed. */
export class Operator {
  readonly vhost: string;
  readonly #cluster: WarrenCluster;
  /** The last bulk operation of each queue, which allows one at a time. */
  readonly #last = new Map<string, Promise<unknown>>();
  #turn = 0;

  constructor(cluster: WarrenCluster, vhost: string) {
    this.#cluster = cluster;
    this.vhost = vhost;
  }

  /** A `%` in the path stands for the virtual host. */
  async ask<Json>(method: string, path: string, body?: object): Promise<Json> {
    const { nodes } = this.#cluster;
    const answer = await eventually(`an answer to ${method} ${path}`, async () => {
      const http = new HttpTestClient(nodes[this.#turn++ % nodes.length]!.management);
      const one = await http.ask(method, `/api/${path.replace('%', this.vhost)}`, body).catch(() => undefined);
      // The node may not know yet that the last bulk operation has ended, or a killed node has started this one.
      return one?.status === 503 || one?.text.includes('wait for its end') ? undefined : one;
    });
    if (answer.status >= 300) throw new Error(`${method} ${path}: ${answer.status} ${answer.text}`);
    return answer.json as Json;
  }

  /** The states of a job, without that of its dead letter. `DELETE` cancels it. */
  async states(id: string, method = 'GET'): Promise<readonly State[]> {
    const { states } = await eventually(`the state of ${id} in all queues`, async () => {
      const answer = await this.ask<{ states: State[]; silent_queues?: string[] }>(method, `warren/messages/%/${id}`);
      return answer.silent_queues === undefined ? answer : undefined;
    });
    return states.filter(({ queue }) => !queue.endsWith('.failed'));
  }

  async hasDeadLetter(id: string, queue: string): Promise<boolean> {
    const found = await this.ask<{ messages: unknown[] }>('POST', `warren/queues/%/${queue}.failed/find`, {
      where: { '@id': id },
    });
    return found.messages.length > 0;
  }

  /** Runs a bulk operation on the messages of a job. */
  bulk(kind: string, queue: string, id: string, more: object = {}): Promise<unknown> {
    const run = async (): Promise<void> => {
      const path = `${kind === 'redrive' ? '' : 'warren/'}queues/%/${queue}/${kind}`;
      const task = await this.ask<{ id: string }>('POST', path, { where: { '@id': id }, ...more });
      const hasEnded = async () => (await this.ask<{ ended_at?: number }>('GET', `warren/jobs/${task.id}`)).ended_at;
      await eventually(`the end of the ${kind} of ${id}`, hasEnded, { pauseMs: 200 });
    };
    const ended = (this.#last.get(queue) ?? Promise.resolve()).then(run, run);
    this.#last.set(queue, ended);
    return ended;
  }

  /** Tries a command three times, because its node may be killed. */
  async warren(...words: readonly string[]): Promise<void> {
    const address = this.#cluster.nodes.map(({ grpc }) => `127.0.0.1:${grpc}`).join();
    const run = () => promisify(execFile)(process.execPath, [PROGRAM, ...words, '--address', address]);
    await run().catch(run).catch(run);
  }
}
