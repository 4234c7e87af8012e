import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';

export type Driver = 'warren' | 'bullmq' | 'postgresql';

/** A habit for `job-habits.mjs` to run. */
export interface Order {
  /** `host:port` */
  readonly address: string;
  readonly queue: string;
  readonly habit: string;
  /** The number behind the name of the habit; for most habits, the calls at a time. */
  readonly lanes: number;
  readonly seconds: number;
  /** Only creates the queue. */
  readonly onlyDeclares?: boolean;
}

export interface Figures {
  readonly perSecond: number;
  readonly medianMs?: number;
  /** The CPU time per job. */
  readonly clientUs: number;
  readonly serverUs: number;
  /** The growth of the client's live heap. */
  readonly heapMiB?: number;
  readonly repeatedWaits: number;
}

/** A process with the client of one peer. It stays between habits, so that its code is warm. */
export class JobClient {
  readonly #child: ChildProcess;
  readonly #ended = new AbortController();

  private constructor(child: ChildProcess) {
    this.#child = child.once('exit', code => this.#ended.abort(new Error(`the client has ended with ${code}`)));
  }

  /** `folder` has the client's package. `pids` are the servers, for their CPU time. */
  static async start(folder: string, driver: Driver, pids: readonly number[]): Promise<JobClient> {
    const client = new JobClient(fork(join(import.meta.dirname, 'job-habits.mjs'), [folder, driver, pids.join()]));
    await client.#answer();
    return client;
  }

  run(order: Order): Promise<Figures> {
    this.#child.send(order);
    return this.#answer();
  }

  stop(): void {
    if (this.#child.connected) this.#child.disconnect();
  }

  async #answer(): Promise<Figures> {
    const [figures] = await once(this.#child, 'message', { signal: this.#ended.signal });
    return figures;
  }
}
