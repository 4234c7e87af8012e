import { connect, type Job, type Warren } from '../../../src/client/client.ts';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, none, note, progress } from '../load/acceptance.ts';
import { SecondRuns } from '../orders/second-runs.ts';
import { delay } from '../waiting.ts';

const WORKERS = 6;
const QUEUE = 'running';
const OPTIONS = { timeoutMs: 120_000, onError() {} };

/** Workers of a job queue with one attempt, whose connections are lost in the faults. No cause excuses a second run. */
export class RunningJobs {
  readonly #runs = new SecondRuns();
  readonly #clients: Warren[] = [];
  /** For each job, whether it has ended with the result of its handler. */
  readonly #ends: Promise<boolean>[] = [];
  readonly #jobs: Awaited<ReturnType<Warren['jobs']>>;
  #interrupted = 0;
  #aborted = 0;

  static async start(addresses: readonly string[], concurrency: number): Promise<RunningJobs> {
    const warren = await connect(addresses, OPTIONS);
    const started = new RunningJobs(warren, await warren.jobs(QUEUE, { attempts: 1 }));
    for (let i = 0; i < WORKERS; i++) await started.#work(addresses, `worker-${i}`, concurrency);
    return started;
  }

  private constructor(warren: Warren, jobs: Awaited<ReturnType<Warren['jobs']>>) {
    this.#clients.push(warren);
    this.#jobs = jobs;
  }

  /** Each job takes a random time up to `longestMs`. */
  publish(count: number, longestMs: number, random: Random): void {
    for (let i = 0; i < count; i++) {
      const id = `job-${this.#ends.length}`;
      const result = this.#jobs.publish(random.integer(0, longestMs), { id }).then(job => job.result());
      this.#ends.push(result.catch(error => progress(`${id}: ${error}`)).then(value => value === id));
    }
  }

  async finish(): Promise<Criterion[]> {
    const ends = await Promise.all(this.#ends);
    await Promise.all(this.#clients.map(client => client.stop()));
    const { unexplained } = this.#runs.judge();
    for (const line of unexplained.slice(0, 10)) progress(line);
    return [
      note('jobs', ends.length),
      note('running jobs that lost their connection', this.#interrupted),
      note('running jobs whose signal was aborted', this.#aborted),
      none('running jobs that were repeated', unexplained.length),
      none('jobs without their result', ends.filter(isRight => !isRight).length),
    ];
  }

  async #work(addresses: readonly string[], name: string, concurrency: number): Promise<void> {
    let changes = 0;
    const warren = await connect(addresses, { ...OPTIONS, name, onState: () => void changes++ });
    this.#clients.push(warren);
    const handle = async (ms: number, { id, signal, step }: Job): Promise<unknown> => {
      const [end, before] = [this.#runs.begin(id!, name), changes];
      await (ms % 4 === 0 ? step('wait', () => delay(ms)) : delay(ms));
      if (changes > before) this.#interrupted++;
      if (signal.aborted) this.#aborted++;
      end('returned');
      return id;
    };
    (await warren.jobs<number>(QUEUE)).work(handle, { concurrency });
  }
}
