import { connect, PermanentError, type Warren, type WarrenError } from '../../../src/client/client.ts';
import { getOrCreate } from '../../../src/lib/maps.ts';
import type { ServerCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually } from '../waiting.ts';
import { type Criterion, none, note, progress } from './acceptance.ts';
import { noneOf, ORDERS_PER_SECOND } from './night-shop.ts';

const WORK_MS = 300;
const isInvalid = (number: number): boolean => number % 100 === 13;
const failsOnce = (number: number): boolean => number % 10 === 0;

/** A job queue with a publisher that waits for each result, and two workers. Each is a client of `warren/client` that knows two nodes. */
export class NightReceipts {
  readonly #clients: Warren[] = [];
  /** The result or the error of each job; undefined while it has none. */
  readonly #outcomes: (string | undefined)[] = [];
  /** The times at which handlers have returned, by job. */
  readonly #runs = new Map<number, number[]>();
  #publishing: NodeJS.Timeout | undefined;

  async open(cluster: ServerCluster, names: readonly string[]): Promise<void> {
    for (const unknown of names) {
      const nodes = names.filter(name => name !== unknown).map(name => `127.0.0.1:${cluster.node(name).grpc}`);
      this.#clients.push(await connect(nodes, { onError() {} }));
    }
    for (const worker of this.#clients.slice(1)) {
      const jobs = await worker.jobs<number, string>('receipts', { retryAfterMs: 500 });
      jobs.work((number, { attempt }) => this.#work(number, attempt), { concurrency: 10 });
    }
    const jobs = await this.#clients[0]!.jobs<number, string>('receipts');
    const submit = async (number: number): Promise<void> => {
      this.#outcomes[number] = undefined;
      this.#outcomes[number] = await jobs
        .publish(number)
        .then(job => job.result())
        .catch(({ code, message }: WarrenError) => `${code}: ${message}`);
    };
    this.#publishing = setInterval(() => void submit(this.#outcomes.length), 1_000 / ORDERS_PER_SECOND);
  }

  /** Publishes no more jobs, and accounts for all of them. */
  async close(isNearFault: (atMs: number) => boolean): Promise<Criterion[]> {
    clearInterval(this.#publishing);
    const invalid = [...this.#outcomes.keys()].filter(isInvalid).length;
    const failed = this.#clients[0]!.existingQueue('receipts.failed');
    const missing = async (): Promise<number> => invalid - (await failed.count()).messages;
    const isOver = async (): Promise<boolean> => !this.#outcomes.includes(undefined) && (await missing()) <= 0;
    await eventually('the end of all receipts', isOver).catch(error => progress(String(error)));
    const wrong = [...this.#outcomes.entries()].filter(([number, outcome = '']) =>
      isInvalid(number) ? !/^NO_RESULT.*no address/.test(outcome) : outcome !== `receipt ${number}`,
    );
    const repeated = [...this.#runs.values()].flatMap(times => times.slice(0, -1));
    const criteria = [
      note('jobs of the job queue', this.#outcomes.length),
      noneOf('jobs without the outcome of their handler', wrong),
      none('dead-lettered jobs that are missing or doubled', Math.abs(await missing())),
      note('repeated jobs', repeated.length),
      noneOf(
        'repeated jobs without a fault',
        repeated.filter(atMs => !isNearFault(atMs)),
      ),
    ];
    await failed.purge();
    return criteria;
  }

  async stop(): Promise<void> {
    clearInterval(this.#publishing);
    await Promise.all(this.#clients.map(client => client.close()));
  }

  async #work(number: number, attempt: number): Promise<string> {
    await delay(WORK_MS);
    if (isInvalid(number)) throw new PermanentError('no address');
    if (failsOnce(number) && attempt === 1) throw new Error('the printer is busy');
    getOrCreate(this.#runs, number, () => []).push(Date.now());
    return `receipt ${number}`;
  }
}
