/**
 * The publisher of the payday. It remembers what it was told, so that the bank's accounts can be judged: each job is one payment.
 */
import type { Jobs } from '../../../src/client/client.ts';
import type { Random } from '../../../src/lib/random.ts';
import { delay, nowMs } from '../waiting.ts';
import type { Answer, Bank } from './bank.ts';

export const PAYROLLS = 'payrolls';
export const SALARIES = 'salaries';

/** The body of a Celery task, whose only argument is the payment's name at the bank. */
export type Payment = readonly [readonly [string], object, object];
export type Payroll = { readonly id: string; readonly salaries: readonly string[] };

const PAYMENT_MAX_MS = 20_000;
const FAILING_SHARE = 0.03;
const REPEATED_SHARE = 0.05;
const KEYED_SHARE = 0.05;
/** So few that a key is often taken. */
const KEYS = 3;
const SALARIES_OF_A_PAYROLL = 36;
const REFUSAL: Answer = { kind: 'retry', seconds: 0 };

export class Payments {
  /** The number of publishes that have repeated an id, and the ids that were not recognised. */
  repeats = 0;
  readonly forgottenIds: string[] = [];
  /** The number of publishes whose key was taken. */
  takenKeys = 0;
  readonly earlyPayrolls: string[] = [];
  readonly #jobs: Jobs;
  readonly #queue: string;
  readonly #bank: Bank;
  readonly #random: Random;
  /** By the id of a job, the payments that it may stand for: several if their key was taken. */
  readonly #ofJobs = new Map<string, string[]>();
  /** The confirmed publishes with an id. Each function publishes one again. */
  readonly #repeatable: (() => Promise<void>)[] = [];
  #published = 0;
  #isOver = false;

  constructor(jobs: Jobs, queue: string, bank: Bank, random: Random) {
    this.#jobs = jobs;
    this.#queue = queue;
    this.#bank = bank;
    this.#random = random;
  }

  /** How often each job has paid. */
  get timesPaid(): number[] {
    return [...this.#ofJobs.values()].map(ids => ids.reduce((sum, id) => sum + this.#bank.of(id).ended, 0));
  }

  /**
   * Publishes at a steady rate until `end`, also while no node answers, and resolves when all is confirmed.
   * `hasKeys` needs a finished upgrade, because a key is the id of its job in 1.1.0.
   */
  async publish(perSecond: number, end: AbortSignal, hasKeys: boolean): Promise<void> {
    const isPayroll = this.#queue === PAYROLLS;
    const pauseMs = (1_000 * (isPayroll ? SALARIES_OF_A_PAYROLL : 1)) / perSecond;
    const confirms: Promise<void>[] = [];
    for (let dueMs = nowMs(); !end.aborted; dueMs += pauseMs) {
      const id = `${this.#queue}-${this.#published++}`;
      if (isPayroll) confirms.push(this.#payroll(id));
      else confirms.push(hasKeys && this.#random.next() < KEYED_SHARE ? this.#withKey(id) : this.#withId(id));
      if (this.#repeatable.length > 0 && this.#random.next() < REPEATED_SHARE)
        confirms.push(this.#repeatable[this.#random.integer(0, this.#repeatable.length - 1)]!());
      await delay(Math.max(0, dueMs + pauseMs - nowMs()));
    }
    await Promise.all(confirms);
  }

  /** Later payments take no time: with a large prefetch, the first consumer to reconnect runs a whole backlog in turn. */
  hurry(): void {
    this.#isOver = true;
  }

  #open(id: string): void {
    // Short payments are more frequent than long ones.
    const lengthMs = PAYMENT_MAX_MS * this.#random.next() ** 6;
    const account = this.#bank.of(id);
    account.during = () => delay(this.#isOver ? 0 : lengthMs);
    if (this.#random.next() < FAILING_SHARE) account.answers.unshift(REFUSAL);
  }

  async #withId(id: string): Promise<void> {
    this.#open(id);
    this.#ofJobs.set(id, [id]);
    await this.#store(id, [[id], {}, {}], { task: 'shop.charge', id });
  }

  async #withKey(id: string): Promise<void> {
    this.#open(id);
    const key = `customer-${this.#random.integer(1, KEYS)}`;
    const job = await this.#jobs.publish([[id], {}, {}], { key, headers: { task: 'shop.charge', id } });
    if (this.#ofJobs.getOrInsert(job.id, []).push(id) > 1) this.takenKeys++;
  }

  async #payroll(id: string): Promise<void> {
    const salaries = Array.from({ length: SALARIES_OF_A_PAYROLL }, (_, i) => `${id}/${i}`);
    for (const salary of salaries) this.#open(salary);
    for (const one of [...salaries, id]) this.#ofJobs.set(one, [one]);
    this.#bank.of(id).during = async () => {
      if (salaries.some(salary => this.#bank.of(salary).ended === 0)) this.earlyPayrolls.push(id);
    };
    await this.#store(id, { id, salaries }, {});
  }

  async #store(id: string, data: Payment | Payroll, headers: Readonly<Record<string, string>>): Promise<void> {
    await this.#jobs.publish(data, { id, headers });
    this.#repeatable.push(async () => {
      this.repeats++;
      if (!(await this.#jobs.publish(data, { id, headers })).isDuplicate) this.forgottenIds.push(id);
    });
  }
}
