import { connect, type Job, type Jobs, type Warren, type WarrenError } from '../../../src/client/client.ts';
import type { Random } from '../../../src/lib/random.ts';
import { type Criterion, none, note, progress } from '../load/acceptance.ts';
import { SecondRuns } from '../orders/second-runs.ts';
import { delay } from '../waiting.ts';

const WORKERS = 6;
const OPTIONS = { timeoutMs: 120_000, onError() {} };
const PART_MS = 250;
const PAYMENT_TIMEOUT_MS = 2_000;
const PAYMENT_STEP_MS_MAX = 500;

/** The reaction of a handler to its signal. A `deaf` one never reads it. A `payment` is deaf, and has quick steps and a timeout. */
const KINDS = ['deaf', 'ignores', 'returns', 'throws', 'payment'] as const;

interface Order {
  readonly kind: (typeof KINDS)[number];
  readonly ms: number;
}

type Queues = Readonly<Record<'running' | 'payments', Jobs<Order, string>>>;

const queuesOf = async (warren: Warren): Promise<Queues> => ({
  running: await warren.jobs('running', { attempts: 1 }),
  payments: await warren.jobs('payments', { retryAfterMs: 100 }),
});

/**
 * Workers whose connections are lost in the faults. A job may run again only after its handler has seen an abort, or was abandoned. No job
 * may be done without its work, and no step may begin in an attempt that is over.
 */
export class RunningJobs {
  readonly #runs = new SecondRuns();
  readonly #clients: Warren[] = [];
  /** For each job, whether it has ended with the result of its handler. */
  readonly #ends: Promise<boolean>[] = [];
  readonly #queues: Queues;
  /** The only attempt of each job that may begin steps. */
  readonly #current = new Map<string, Job>();
  readonly #worked = new Set<string>();
  readonly #doneWithoutWork: string[] = [];
  readonly #lateSteps: string[] = [];
  #interrupted = 0;
  #aborted = 0;

  /** `connectWorker`: the client of the workers, which may be that of another release. */
  static async start(addresses: readonly string[], concurrency: number, connectWorker = connect): Promise<RunningJobs> {
    const warren = await connect(addresses, OPTIONS);
    const started = new RunningJobs(warren, await queuesOf(warren));
    for (let i = 0; i < WORKERS; i++) await started.#work(connectWorker, addresses, `worker-${i}`, concurrency);
    return started;
  }

  private constructor(warren: Warren, queues: Queues) {
    this.#clients.push(warren);
    this.#queues = queues;
  }

  /** Each job takes a random time up to `longestMs`. Payments begin within the first tenth of that time. */
  publish(count: number, longestMs: number, random: Random): void {
    for (let i = 0; i < count; i++) {
      const id = `job-${this.#ends.length}`;
      const [kind, ms] = [KINDS[i % KINDS.length]!, random.integer(0, longestMs)];
      const published =
        kind === 'payment'
          ? this.#queues.payments.publish({ kind, ms: ms % PAYMENT_STEP_MS_MAX }, { id, delayMs: Math.floor(ms / 10) })
          : this.#queues.running.publish({ kind, ms }, { id });
      const ended = published.then(async job => {
        const result = await job.result();
        if (!this.#worked.has(id)) this.#doneWithoutWork.push(`${id} is done without its work`);
        return result === id;
      });
      this.#ends.push(ended.catch(error => progress(`${id}: ${error}`)).then(isRight => isRight === true));
    }
  }

  async finish(): Promise<Criterion[]> {
    const ends = await Promise.all(this.#ends);
    await Promise.all(this.#clients.map(client => client.stop()));
    const { unexplained } = this.#runs.judge();
    for (const lines of [unexplained, this.#doneWithoutWork, this.#lateSteps])
      for (const line of lines.slice(0, 10)) progress(line);
    return [
      note('jobs', ends.length),
      note('running jobs that lost their connection', this.#interrupted),
      note('running jobs whose signal was aborted', this.#aborted),
      none('running jobs that were repeated without a cause', unexplained.length),
      none('jobs that are done without their work', this.#doneWithoutWork.length),
      none('steps that began in an attempt that was over', this.#lateSteps.length),
      none('jobs without their result', ends.filter(isRight => !isRight).length),
    ];
  }

  async #work(open: typeof connect, addresses: readonly string[], name: string, concurrency: number): Promise<void> {
    let changes = 0;
    const onError = ({ code, message }: WarrenError): void => {
      const id = code === 'TIMEOUT' ? /^job '(.+?)'/.exec(message)?.[1] : undefined;
      if (id === undefined) return;
      this.#current.delete(id);
      this.#runs.excuse(id, 'timed out');
    };
    const warren = await open(addresses, { ...OPTIONS, name, onError, onState: () => void changes++ });
    this.#clients.push(warren);
    const handle = async (order: Order, job: Job): Promise<string> => {
      const [end, before] = [this.#runs.begin(job.id!, name), changes];
      this.#current.set(job.id!, job);
      try {
        await this.#attempt(order, job, name);
        return job.id!;
      } finally {
        if (changes > before) this.#interrupted++;
        end();
      }
    };
    const { running, payments } = await queuesOf(warren);
    running.work(handle, { concurrency });
    payments.work(handle, { concurrency, timeoutMs: PAYMENT_TIMEOUT_MS });
  }

  async #attempt({ kind, ms }: Order, job: Job, worker: string): Promise<void> {
    const id = job.id!;
    const signal = kind === 'deaf' || kind === 'payment' ? undefined : job.signal;
    signal?.addEventListener('abort', () => {
      this.#aborted++;
      this.#runs.excuse(id, 'connection lost');
    });
    const step = (name: string, stepMs: number): Promise<void> =>
      job.step(name, async () => {
        if (this.#current.get(id) !== job || signal?.aborted) this.#lateSteps.push(`${id} has begun step ${name} late`);
        const end = this.#runs.begin(id, worker, name);
        await delay(stepMs);
        end('returned');
      });
    const hasSteps = kind === 'payment' || ms % 4 === 0;
    if (hasSteps) await step('first', kind === 'payment' ? ms : 0);
    for (let leftMs = kind === 'payment' ? 0 : ms; leftMs > 0; leftMs -= PART_MS) {
      if (kind === 'returns' && signal!.aborted) return;
      if (kind === 'throws') signal!.throwIfAborted();
      await delay(Math.min(leftMs, PART_MS));
    }
    if (hasSteps) await step('last', 0);
    this.#worked.add(id);
  }
}
