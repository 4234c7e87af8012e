/**
 * Orders whose jobs have keys and their own attempts, beside an administrator who pauses, retries and redrives. They run on simulated and
 * on real nodes. Each order has its own key, and waits for the end of its jobs, so it knows when a publish must be stored.
 */
import type { Random } from '../../../src/lib/random.ts';

/** The settings and arguments of the job queues. */
export const KEYED_QUEUES = {
  pages: { settings: { 'delivery-limit': 2, 'delayed-retry-min': 20 }, arguments: {} },
  payouts: {
    settings: { 'delivery-limit': 2, 'delayed-retry-min': 20, 'circuit-breaker': 10, 'group-concurrency': 5 },
    arguments: { 'x-group-header': 'customer' },
  },
} as const;
export type KeyedQueue = keyof typeof KEYED_QUEUES;
export const KEYED_NAMES = Object.keys(KEYED_QUEUES) as KeyedQueue[];

/** The data of a job, which tells its handler what to do. */
export interface KeyedJob {
  readonly number: number;
  /** The number of attempts that throw. A probe throws only in an outage. */
  readonly fails: number;
  /** Whether the job ends its worker's process. */
  readonly isPoison: boolean;
  readonly takesMs: number;
  /** Until then, each attempt throws. */
  readonly outageUntilMs: number;
}

export interface KeyedOptions {
  readonly key: string;
  readonly attempts?: number;
  readonly retryAfterMs?: number;
  readonly group?: string;
}

/** What the application can do, and its clock. */
export interface KeyedApplication {
  nowMs(): number;
  wait(ms: number): Promise<void>;
  /** Resolves with whether the job was dropped. */
  publish(queue: KeyedQueue, job: KeyedJob, options: KeyedOptions): Promise<boolean>;
  /** Resolves when no job with the key is in the queue. */
  ended(queue: KeyedQueue, key: string): Promise<void>;
  cancel(queue: KeyedQueue, key: string): Promise<void>;
  retry(queue: KeyedQueue, filter: { readonly state: 'failed' | 'delayed'; readonly id?: string }): Promise<number>;
  /** An operator's redrive of all failed jobs. */
  redrive(queue: KeyedQueue): Promise<void>;
  pause(queue: KeyedQueue, isPaused: boolean): Promise<void>;
  /** Starts or stops the workers of failed jobs. */
  workFailed(isWorking: boolean): void;
  /** The number of unfinished and failed jobs. */
  left(queue: KeyedQueue): Promise<number>;
}

export const KEYED_PROMISES = {
  together: 'jobs that ran beside another with their key',
  dropped: 'jobs that were dropped without an unfinished twin',
  ghost: 'jobs that ran although they were dropped',
  lost: 'stored jobs that were neither done nor cancelled, and did not reach workFailed',
  paused: 'jobs that were published and begun during a pause',
} as const;

interface Run {
  readonly number: number;
  readonly beganMs: number;
  endedMs: number;
}

interface Published {
  readonly queue: KeyedQueue;
  readonly key: string;
  readonly sentMs: number;
  readonly runs: Run[];
  isDropped?: boolean;
  fate?: 'done' | 'failed';
}

interface Span {
  readonly queue: KeyedQueue;
  readonly fromMs: number;
  untilMs: number;
}

const ROUNDS = 8;
const NEVER = Number.POSITIVE_INFINITY;

export class KeyedOrders {
  readonly counts = { stored: 0, dropped: 0, failed: 0, retried: 0, cancels: 0, pauses: 0, redrives: 0, outages: 0 };
  readonly broken: { readonly promise: keyof typeof KEYED_PROMISES; readonly text: string }[] = [];
  readonly #application: KeyedApplication;
  readonly #random: Random;
  readonly #poisonEvery: number;
  readonly #jobs: Published[] = [];
  readonly #cancelled = new Set<string>();
  readonly #pauses: Span[] = [];
  /** The times in which any dead letter of a queue may have come back. */
  readonly #redrives: Span[] = [];
  #outageUntilMs = 0;

  constructor(application: KeyedApplication, random: Random, poisonEvery: number) {
    this.#application = application;
    this.#random = random;
    this.#poisonEvery = poisonEvery;
  }

  /** A handler has begun. The returned function ends the attempt. */
  began(number: number, beganMs: number): (endedMs: number, isDone: boolean) => void {
    const [job, run] = [this.#jobs[number]!, { number, beganMs, endedMs: NEVER }];
    job.runs.push(run);
    return (endedMs, isDone) => {
      run.endedMs = endedMs;
      if (isDone) job.fate = 'done';
    };
  }

  reachedWorkFailed(number: number): void {
    this.counts.failed++;
    this.#jobs[number]!.fate = 'failed';
  }

  /** Plays some orders at once until this number of jobs is stored, and waits until the queues are empty. */
  async play(count: number, atOnce: number): Promise<void> {
    const application = this.#application;
    const goesOn = (): boolean => this.counts.stored < count;
    let orders = 0;
    const playOrders = async (): Promise<void> => {
      while (goesOn()) await this.#order(`order-${orders++}`);
    };
    await Promise.all([...Array.from({ length: atOnce }, playOrders), this.#administer(goesOn)]);
    application.workFailed(true);
    const hasRest = async () => (await Promise.all(KEYED_NAMES.map(name => application.left(name)))).some(Boolean);
    while (await hasRest()) await application.wait(200);
    // A dead letter on its way is in no count.
    for (let tries = 0; tries < 100 && this.#jobs.some(job => this.#isOpen(job)); tries++) await application.wait(200);
    this.#judge();
  }

  #oneOf<Value>(...values: readonly Value[]): Value {
    return values[this.#random.integer(0, values.length - 1)]!;
  }

  async #order(key: string): Promise<void> {
    const [application, random] = [this.#application, this.#random];
    const queue = this.#oneOf(...KEYED_NAMES);
    const mayCancel = random.next() < 0.05;
    const first = this.#jobs.length;
    let mayHaveLetter = false;
    let freeSinceMs = application.nowMs();
    for (let round = 0; round < ROUNDS; round++) {
      const isRetried = round > 0 && random.next() < 0.005;
      const [isDropped] = await Promise.all([
        this.#publish(queue, key),
        isRetried && this.#retry(queue, { state: 'failed', id: key }),
      ]);
      const mayBeBack = isRetried || this.#redrives.some(one => one.queue === queue && one.untilMs >= freeSinceMs);
      if (isDropped && !(mayBeBack && mayHaveLetter))
        this.broken.push({ promise: 'dropped', text: `round ${round} of ${key}` });
      while (random.next() < 0.4) {
        await application.wait(random.integer(0, 30));
        await this.#publish(queue, key);
      }
      if (mayCancel && random.next() < 0.3) {
        this.#cancelled.add(key);
        this.counts.cancels++;
        await application.cancel(queue, key);
        await this.#publish(queue, key);
      }
      freeSinceMs = application.nowMs();
      await application.ended(queue, key);
      // A job whose worker has crashed after its work can still fail.
      mayHaveLetter ||= this.#jobs
        .slice(first)
        .some(job => job.key === key && !job.isDropped && (job.fate !== 'done' || job.runs.length > 1));
    }
  }

  async #publish(queue: KeyedQueue, key: string): Promise<boolean> {
    const random = this.#random;
    const job: Published = { queue, key, sentMs: this.#application.nowMs(), runs: [] };
    const data = {
      number: this.#jobs.push(job) - 1,
      fails: random.next() < 0.8 ? 0 : this.#oneOf(1, 1, 2, 3),
      isPoison: random.integer(1, this.#poisonEvery) === 1,
      takesMs: this.#oneOf(0, 5, 30),
      outageUntilMs: queue === 'payouts' ? this.#outageUntilMs : 0,
    };
    const options = {
      key,
      ...this.#oneOf({}, { attempts: 1 }, { attempts: 2, retryAfterMs: this.#oneOf(1, 1, 1_000) }),
      ...(queue === 'payouts' && { group: `customer-${random.integer(1, 20)}` }),
    };
    job.isDropped = await this.#application.publish(queue, data, options);
    this.counts[job.isDropped ? 'dropped' : 'stored']++;
    return job.isDropped;
  }

  async #retry(...call: Parameters<KeyedApplication['retry']>): Promise<void> {
    const retried = await this.#application.retry(...call);
    this.counts.retried += retried;
  }

  async #administer(goesOn: () => boolean): Promise<void> {
    const application = this.#application;
    const during = async (spans: Span[], queue: KeyedQueue, work: () => Promise<unknown>): Promise<void> => {
      const span = { queue, fromMs: application.nowMs(), untilMs: NEVER };
      spans.push(span);
      await work();
      span.untilMs = application.nowMs();
    };
    const actions: readonly ((queue: KeyedQueue) => unknown)[] = [
      () => application.workFailed(this.#random.next() < 0.5),
      queue => this.#retry(queue, { state: 'delayed' }),
      queue => during(this.#redrives, queue, () => this.#retry(queue, { state: 'failed' })),
      queue => {
        this.counts.redrives++;
        return during(this.#redrives, queue, () => application.redrive(queue));
      },
      async queue => {
        this.counts.pauses++;
        await application.pause(queue, true);
        await during(this.#pauses, queue, () => application.wait(300));
        await application.pause(queue, false);
      },
      () => {
        if (this.#random.next() < 0.7) return;
        this.counts.outages++;
        this.#outageUntilMs = application.nowMs() + 1_000;
      },
    ];
    while (goesOn()) {
      await application.wait(this.#random.integer(50, 500));
      await this.#oneOf(...actions)(this.#oneOf(...KEYED_NAMES));
    }
  }

  #isOpen({ key, isDropped, fate }: Published): boolean {
    return !isDropped && fate === undefined && !this.#cancelled.has(key);
  }

  #judge(): void {
    const runsOfKey = new Map<string, Run[]>();
    for (const [number, job] of this.#jobs.entries()) {
      const { queue, key, sentMs, runs } = job;
      const report = (promise: keyof typeof KEYED_PROMISES) =>
        this.broken.push({ promise, text: `job ${number} of ${key}` });
      runsOfKey.getOrInsertComputed(key, () => []).push(...runs);
      if (job.isDropped && runs.length > 0) report('ghost');
      if (this.#isOpen(job)) report('lost');
      const pause = this.#pauses.find(one => one.queue === queue && one.fromMs < sentMs && sentMs < one.untilMs);
      if (pause !== undefined && runs.some(({ beganMs }) => beganMs < pause.untilMs)) report('paused');
    }
    for (const [key, runs] of runsOfKey) {
      for (const run of runs) {
        const other = runs.find(
          one => one.number < run.number && one.beganMs < run.endedMs && run.beganMs < one.endedMs,
        );
        if (other) this.broken.push({ promise: 'together', text: `jobs ${other.number} and ${run.number} of ${key}` });
      }
    }
  }
}
