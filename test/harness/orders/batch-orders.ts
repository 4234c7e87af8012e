/**
 * Batches, and bookings whose failed jobs are put on hold, beside an administrator who repairs, retries, redrives and cancels. They run on
 * simulated and on real nodes. `begin` ends with jobs on hold, so that the caller can restore a backup or let a standby take over.
 */
import type { Random } from '../../../src/lib/random.ts';
import { BATCH_HEADER } from '../../../src/message/batch.ts';

const RETRIES = { 'delivery-limit': 1, 'delayed-retry-min': 20 };
/** The settings and arguments of the job queues. */
export const BATCH_QUEUES = {
  parents: { settings: RETRIES, arguments: {} },
  parts: { settings: RETRIES, arguments: { 'x-group-header': BATCH_HEADER } },
  bookings: { settings: { ...RETRIES, 'on-failure': 'hold' }, arguments: { 'x-group-header': 'customer' } },
} as const;
export type BatchQueue = keyof typeof BATCH_QUEUES;
export const BATCH_NAMES = Object.keys(BATCH_QUEUES) as BatchQueue[];

/** The data of a job. A parent and a final job have no index. The bookings of an order are a group. */
export interface Piece {
  readonly order: number;
  readonly index?: number;
}

export interface BatchApplication {
  wait(ms: number): Promise<void>;
  publish(queue: 'parents' | 'bookings', piece: Piece, id: string): Promise<unknown>;
  cancel(parent: string): Promise<unknown>;
  progress(
    parent: string,
  ): Promise<{ readonly done: number; readonly failed: number; readonly total: number } | undefined>;
  retry(queue: BatchQueue, state: 'failed' | 'delayed'): Promise<unknown>;
  /** An operator's redrive of the jobs on hold. */
  redrive(queue: 'parts' | 'bookings'): Promise<unknown>;
  counts(queue: BatchQueue): Promise<{ readonly [State in 'waiting' | 'delayed' | 'running' | 'failed']: number }>;
}

export const BATCH_PROMISES = {
  early: 'final jobs that ran before all their parts were done',
  twice: 'final jobs that ran twice',
  again: 'parts and bookings that ran again after they were done',
  overtaken: 'bookings that overtook an earlier one',
  unfinished: 'orders that were neither finished nor cancelled',
  results: 'final jobs that got wrong results',
  progress: 'batches with a wrong progress',
} as const;

interface Order {
  readonly isBatch: boolean;
  readonly size: number;
  /** The indexes that fail until the administrator repairs them. */
  readonly broken: Set<number>;
  readonly done: Set<number>;
  /** The index at which the items of the parent throw once. */
  throwsAt: number | undefined;
  finals: number;
  isCancelled: boolean;
}

const idOf = (order: number): string => `order-${order}`;

export class BatchOrders {
  readonly counts = { batches: 0, parts: 0, finals: 0, bookings: 0, failures: 0, cancels: 0, onHold: 0 };
  readonly broken: { readonly promise: keyof typeof BATCH_PROMISES; readonly text: string }[] = [];
  readonly #random: Random;
  readonly #orders: Order[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  /** The items of a parent. */
  *items({ order }: Piece): Generator<Piece> {
    const known = this.#orders[order]!;
    for (let index = 0; index < known.size; index++) {
      if (known.throwsAt === index) {
        known.throwsAt = undefined;
        throw new Error('the database is down');
      }
      yield { order, index };
    }
  }

  /** Runs a part or a booking. Returns whether it has succeeded. */
  run({ order, index = 0 }: Piece): boolean {
    const { isBatch, broken, done } = this.#orders[order]!;
    if (done.has(index)) this.#report('again', order, index);
    if (!isBatch && index > done.size) this.#report('overtaken', order, index);
    if (broken.has(index)) this.counts.failures++;
    else done.add(index);
    return done.has(index);
  }

  /** Runs a final job. The result of each part is its index. */
  finish({ order }: Piece, results?: readonly unknown[]): void {
    const known = this.#orders[order]!;
    this.counts.finals++;
    if (known.done.size < known.size) this.#report('early', order);
    if (++known.finals > 1) this.#report('twice', order);
    if (results && (results.length !== known.size || results.some((result, i) => result !== i)))
      this.#report('results', order);
  }

  /** Plays this number of orders, and waits until only jobs on hold, and those behind them, are left. */
  async begin(application: BatchApplication, count: number): Promise<void> {
    let isPlaying = true;
    const play = async (): Promise<void> => {
      while (this.#orders.length < count) await this.#order(application, this.#orders.length === count - 1);
    };
    const playing = Promise.all(Array.from({ length: 5 }, play)).finally(() => {
      isPlaying = false;
    });
    const administer = async (): Promise<void> => {
      for (; isPlaying; await application.wait(this.#random.integer(50, 500)))
        await this.#administer(application, count - 1);
    };
    await Promise.all([playing, administer()]);
    for (let round = 0; await this.#isWorking(application); round++) {
      // Jobs on hold may have been repaired since their last retry.
      for (const queue of round % 20 === 0 ? BATCH_NAMES : []) await application.retry(queue, 'failed');
      await application.wait(200);
    }
    for (const queue of ['parts', 'bookings'] as const) this.counts.onHold += (await application.counts(queue)).failed;
  }

  /** Repairs everything, waits until the queues are empty, and judges. */
  async end(application: BatchApplication): Promise<void> {
    await this.#checkProgress(application);
    for (const { broken } of this.#orders) broken.clear();
    const hasJobs = async (queue: BatchQueue): Promise<boolean> => {
      const { waiting, delayed, running, failed } = await application.counts(queue);
      return waiting + delayed + running + failed > 0;
    };
    for (const queue of BATCH_NAMES) {
      for (; await hasJobs(queue); await application.wait(200)) await application.retry(queue, 'failed');
    }
    for (const [order, { isBatch, size, done, finals, isCancelled }] of this.#orders.entries())
      if (!isCancelled && (done.size < size || (isBatch && finals === 0))) this.#report('unfinished', order);
    await this.#checkProgress(application);
  }

  /** The last order keeps a broken job, so that something is on hold at the end of `begin`. */
  async #order(application: BatchApplication, isLast: boolean): Promise<void> {
    const random = this.#random;
    const isBatch = isLast || random.next() < 0.7;
    // A parent publishes 1,000 parts at a time.
    const size = isBatch && random.next() < 0.03 ? random.integer(999, 1_100) : random.integer(isLast ? 1 : 0, 20);
    const some = (): number => random.integer(0, Math.max(0, size - 1));
    const broken = new Set(Array.from({ length: random.integer(isLast ? 1 : 0, 2) }, some));
    const throwsAt = random.next() < 0.2 ? some() : undefined;
    const known: Order = { isBatch, size, broken, done: new Set(), throwsAt, finals: 0, isCancelled: false };
    const order = this.#orders.push(known) - 1;
    this.counts[isBatch ? 'parts' : 'bookings'] += size;
    if (isBatch) {
      this.counts.batches++;
      await application.publish('parents', { order }, idOf(order));
    } else {
      for (let index = 0; index < size; index++)
        await application.publish('bookings', { order, index }, `${idOf(order)}/${index}`);
    }
    await application.wait(random.next() < 0.5 ? random.integer(0, 30) : random.integer(0, 2_000));
    if (!isBatch || isLast || random.next() > 0.2) return;
    known.isCancelled = true;
    this.counts.cancels++;
    await application.cancel(idOf(order));
  }

  async #administer(application: BatchApplication, lastOrder: number): Promise<void> {
    const random = this.#random;
    this.#orders[random.integer(0, Math.min(lastOrder, this.#orders.length) - 1)]!.broken.clear();
    const queue = BATCH_NAMES[random.integer(0, 2)]!;
    if (queue !== 'parents' && random.next() < 0.3) await application.redrive(queue);
    else await application.retry(queue, random.next() < 0.7 ? 'failed' : 'delayed');
  }

  /** Whether a job can still run without a repair. */
  async #isWorking(application: BatchApplication): Promise<boolean> {
    const isDue = ({ isBatch, size, broken, done, finals, isCancelled }: Order): boolean => {
      if (isCancelled) return false;
      if (!isBatch) return done.size < size && !broken.has(done.size);
      return done.size === size ? finals === 0 : done.size + broken.size < size;
    };
    if (this.broken.length === 0 && this.#orders.some(isDue)) return true;
    for (const queue of BATCH_NAMES) {
      const { waiting, delayed, running, failed } = await application.counts(queue);
      if (delayed + running + (queue === 'parents' ? waiting + failed : 0) > 0) return true;
    }
    return false;
  }

  async #checkProgress(application: BatchApplication): Promise<void> {
    for (const [order, { isBatch, size, done, isCancelled }] of this.#orders.entries()) {
      if (!isBatch || isCancelled) continue;
      const found = await application.progress(idOf(order));
      const expected = { done: done.size, failed: size - done.size, total: size };
      if (found?.done !== expected.done || found.failed !== expected.failed || found.total !== size)
        this.#report('progress', order, `${JSON.stringify(found)} instead of ${JSON.stringify(expected)}`);
    }
  }

  #report(promise: keyof typeof BATCH_PROMISES, order: number, detail: number | string = ''): void {
    this.broken.push({ promise, text: `${idOf(order)} ${detail}` });
  }
}
