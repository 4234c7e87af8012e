import type { Warren, WarrenError } from '../../../src/client/client.ts';
import { clientOf } from '../nodes/builds.ts';
import type { ServerCluster } from '../nodes/warren-cluster.ts';
import { delay, eventually } from '../waiting.ts';
import { type Criterion, none, note, progress } from './acceptance.ts';
import { noneOf, ORDERS_PER_SECOND } from './night-shop.ts';

const RELEASES = ['earlier', 'present'] as const;
type Release = (typeof RELEASES)[number];

const WORK_MS = 300;
const isInvalid = (number: number): boolean => number % 100 === 13;
const failsOnce = (number: number): boolean => number % 10 === 0;

/** A job queue with a publisher that waits for each result, and two workers of each release. Each client knows two nodes. */
export class NightReceipts {
  readonly #clients: Warren[] = [];
  /** The result or the error of each job; undefined while it has none. */
  readonly #outcomes: (string | undefined)[] = [];
  /** The handlers that have returned, by job. */
  readonly #runs = new Map<number, { readonly release: Release; readonly atMs: number }[]>();
  #publishing: NodeJS.Timeout | undefined;

  async open(
    cluster: ServerCluster,
    names: readonly string[],
    programs: Readonly<Record<Release, string>>,
  ): Promise<void> {
    const jobsOf = async (release: Release, unknown: string) => {
      const nodes = names.filter(name => name !== unknown).map(name => `127.0.0.1:${cluster.node(name).grpc}`);
      const client = await (await clientOf(programs[release])).connect(nodes, { onError() {} });
      this.#clients.push(client);
      return client.jobs<number, string>('receipts', { retryAfterMs: 500 });
    };
    for (const release of RELEASES) {
      const { PermanentError } = await clientOf(programs[release]);
      const work = async (number: number, { attempt }: { readonly attempt: number }): Promise<string> => {
        await delay(WORK_MS);
        if (isInvalid(number)) throw new PermanentError('no address');
        if (failsOnce(number) && attempt === 1) throw new Error('the printer is busy');
        this.#runs.getOrInsertComputed(number, () => []).push({ release, atMs: Date.now() });
        return `receipt ${number}`;
      };
      for (const unknown of names.slice(1)) (await jobsOf(release, unknown)).work(work, { concurrency: 10 });
    }
    const jobs = await jobsOf('present', names[0]!);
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
  async close(isNearFault: (atMs: number) => boolean, upgradedMs: number): Promise<Criterion[]> {
    clearInterval(this.#publishing);
    const invalid = [...this.#outcomes.keys()].filter(isInvalid).length;
    const failed = this.#clients[0]!.existingQueue('receipts.failed');
    const missing = async (): Promise<number> => invalid - (await failed.count()).messages;
    const isOver = async (): Promise<boolean> => !this.#outcomes.includes(undefined) && (await missing()) <= 0;
    await eventually('the end of all receipts', isOver).catch(error => progress(String(error)));
    const wrong = [...this.#outcomes.entries()].filter(([number, outcome = '']) =>
      isInvalid(number) ? !/^NO_RESULT.*no address/.test(outcome) : outcome !== `receipt ${number}`,
    );
    const repeated = [...this.#runs.values()].flatMap(runs => runs.slice(0, -1));
    const all = [...this.#runs.values()].flat();
    const criteria = [
      note('jobs of the job queue', this.#outcomes.length),
      noneOf('jobs without the outcome of their handler', wrong),
      none('dead-lettered jobs that are missing or doubled', Math.abs(await missing())),
      note('repeated jobs during the upgrade', repeated.filter(({ atMs }) => atMs < upgradedMs).length),
      ...RELEASES.flatMap(release => {
        const count = (runs: typeof all) =>
          runs.filter(run => run.release === release && run.atMs >= upgradedMs).length;
        return [
          note(`later jobs of workers of the ${release} release`, count(all)),
          note('  of which were repeated', count(repeated)),
        ];
      }),
      noneOf(
        'repeated jobs without a fault',
        repeated.filter(({ atMs }) => !isNearFault(atMs)),
      ),
    ];
    await failed.purge();
    return criteria;
  }

  async stop(): Promise<void> {
    clearInterval(this.#publishing);
    await Promise.all(this.#clients.map(client => client.close()));
  }
}
