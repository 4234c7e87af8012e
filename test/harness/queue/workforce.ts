import { consumerId } from '../../../src/lib/ids.ts';
import { SeededRandom } from '../../../src/lib/random.ts';
import { writeContinue } from '../../../src/queue/commands/command-table.ts';
import { writeEnqueue, writeSettle } from '../../../src/queue/commands/command-writers.ts';
import { Settlement } from '../../../src/queue/commands/commands.ts';
import type { ShardEffects } from '../../../src/queue/commands/effects.ts';
import type { QueueConfig } from '../../../src/queue/commands/queue-config.ts';
import { ALICE, consume, declare, enqueue, message, QUEUE, ShardDriver, settle, type Write } from './shard-driver.ts';

/** One attempt of a worker at a job. */
export interface Call {
  readonly job: string;
  readonly worker: number;
  readonly atMs: number;
}

export interface CallEnd {
  readonly ms: number;
  readonly isDone: boolean;
  /** The worker acknowledges the job, as neutral or with a reason, and publishes this successor. */
  readonly successor?: {
    readonly job: string;
    readonly afterMs: number;
    readonly customer?: number | undefined;
    readonly isNeutral?: boolean;
  };
}

interface Begun extends CallEnd {
  readonly worker: number;
  readonly number: number;
  readonly job: string;
  readonly endMs: number;
}

const BATCH = 1_000;
/** Entries between two restarts of the machine from a checkpoint. */
const RESTORE_EVERY = 997;

/** Workers that consume from one queue of a real machine, while the test moves the time. */
export class Workforce {
  readonly driver = new ShardDriver();
  readonly #work: (call: Call) => CallEnd;
  readonly #begun: Begun[] = [];
  readonly #random = new SeededRandom(1);
  readonly calls: Call[] = [];
  readonly done = new Set<string>();
  nowMs = 0;

  constructor(workers: number, config: Partial<QueueConfig>, work: (call: Call) => CallEnd, prefetch = 1) {
    this.#work = work;
    this.#run(declare(QUEUE, { deliveryLimit: 4, ...config }));
    for (let worker = 1; worker <= workers; worker++) this.#run(consume(worker, { prefetch }));
  }

  publish(...jobs: readonly string[]): void {
    for (let first = 0; first < jobs.length; first += BATCH) {
      this.#run(...jobs.slice(first, first + BATCH).map(job => enqueue(job)));
    }
  }

  /** Publishes jobs of one customer, which are a group. */
  publishOf(customer: number, ...jobs: readonly string[]): void {
    const messageGroups = [{ header: 'customer', number: customer }];
    this.#run(
      ...jobs.map(
        (job): Write =>
          out =>
            writeEnqueue(out, [QUEUE], { ...message(job), messageGroups }),
      ),
    );
  }

  /** Jobs that the queue has given up. */
  get parked(): number {
    return this.driver.machine.queueEndings(QUEUE)!.deliveryLimit;
  }

  get left(): number {
    const { ready, unacked, resting } = this.driver.machine.queueCounts(QUEUE)!;
    return ready + unacked + resting;
  }

  /** Moves the time until the queue is empty, or until `untilMs`. */
  workUntil(untilMs: number): void {
    while (this.left > 0) {
      const next = this.#begun.reduce((first, one) => Math.min(first, one.endMs), Number.POSITIVE_INFINITY);
      const dueMs = Math.min(next, this.driver.machine.nextDeadlineMs);
      if (dueMs > untilMs) break;
      this.nowMs = Math.max(this.nowMs, dueMs);
      if (next > dueMs) {
        this.#setTime();
        this.#take(this.driver.lead(writeContinue));
      } else this.#end(this.#begun.findIndex(({ endMs }) => endMs === next));
    }
    if (this.left > 0) this.nowMs = untilMs;
  }

  #end(index: number): void {
    const [{ worker, number, job, isDone, successor }] = this.#begun.splice(index, 1) as [Begun];
    if (isDone) this.done.add(job);
    if (successor === undefined) {
      this.#run(settle(isDone ? Settlement.settle : Settlement.failed, worker, number, number));
      return;
    }
    const { afterMs, customer, isNeutral } = successor;
    const messageGroups = customer === undefined ? undefined : [{ header: 'customer', number: customer }];
    const next = { ...message(successor.job), notBeforeMs: this.nowMs + afterMs, isDeferred: true, messageGroups };
    const terms = { pauseMs: 0, attempt: isNeutral ? undefined : { worker: 'shop', reason: 'the bank is down' } };
    const how = isNeutral ? Settlement.neutral : Settlement.settle;
    this.#run(
      out => writeEnqueue(out, [QUEUE], next),
      out => writeSettle(out, how, consumerId(worker), [number, number], terms),
    );
  }

  #run(...writes: readonly Write[]): void {
    this.#setTime();
    this.#take(this.driver.run(ALICE, ...writes));
  }

  /** The next entry has the present time. */
  #setTime(): void {
    this.driver.waitedMs = this.nowMs - this.driver.index;
  }

  #take(effects: ShardEffects): void {
    for (const { consumer: worker, number, body: job } of this.driver.deliveries(effects)) {
      const call = { job, worker, atMs: this.nowMs };
      const end = this.#work(call);
      this.calls.push(call);
      // Up to 10 % longer or shorter. Otherwise, all workers would always end at the same time, and in the same order.
      const ms = Math.ceil(end.ms * (0.9 + 0.2 * this.#random.next()));
      this.#begun.push({ ...end, worker, number, job, endMs: this.nowMs + ms });
    }
    if (this.driver.index % RESTORE_EVERY === 0) this.driver.restore();
  }
}

export const jobs = (count: number, name = 'job'): string[] => Array.from({ length: count }, (_, i) => `${name}-${i}`);
