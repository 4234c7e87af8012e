import type { WorkLedger } from './group-worker.ts';

const GROUPS = 101;
/** One of this many jobs of a group waits for all earlier ones. */
const BARRIER_EVERY = 10;
const EXAMPLES_MAX = 5;

/** Jobs with even numbers are in groups. */
const isGrouped = (job: number): boolean => job % 2 === 0;
export const groupOf = (job: number): number => (job / 2) % GROUPS;
const placeOf = (job: number): number => Math.floor(job / 2 / GROUPS);
export const isBarrier = (job: number): boolean => placeOf(job) % BARRIER_EVERY === BARRIER_EVERY - 1;
/** The jobs of a group between two barriers have the same stage. They may be done together. */
const stageOf = (job: number): number => 2 * Math.floor(placeOf(job) / BARRIER_EVERY) + (isBarrier(job) ? 1 : 0);
const alwaysFails = (job: number): boolean => job % 100 < 2;
const failsOnce = (job: number): boolean => job % 20 < 2;

/** Records what workers do with jobs, some of which are in groups with barriers, and some of which fail. */
export class PartedJobs implements WorkLedger<number> {
  /** Jobs that came before those of an earlier stage were done, or after one of a later stage, or twice for the first time. */
  readonly faults = { early: 0, late: 0, twice: 0 };
  readonly examples: string[] = [];
  made = 0;
  readonly #unfinished = new Set<number>();
  /** By group: unfinished jobs in their order, without those that always fail. */
  readonly #open = Array.from({ length: GROUPS }, () => new Set<number>());
  readonly #stages = new Array<number>(GROUPS).fill(0);
  readonly #came = new Set<number>();
  readonly #failed = new Set<number>();

  get unfinished(): readonly number[] {
    return [...this.#unfinished];
  }

  next(): number {
    const job = this.made++;
    this.#unfinished.add(job);
    if (isGrouped(job) && !alwaysFails(job)) this.#open[groupOf(job)]!.add(job);
    return job;
  }

  take(body: Buffer, isRedelivered: boolean): number {
    const job = body.readUInt32BE();
    if (isGrouped(job)) this.#checkOrder(job);
    this.#checkRepeat(this.#came, job, isRedelivered);
    return job;
  }

  fails(job: number): boolean {
    if (!alwaysFails(job) && (!failsOnce(job) || this.#failed.has(job))) return false;
    this.#failed.add(job);
    return true;
  }

  finish(job: number): void {
    this.#unfinished.delete(job);
    if (isGrouped(job)) this.#open[groupOf(job)]!.delete(job);
  }

  /** For the queue of those that have failed too often. */
  deadLetters(): WorkLedger<number> {
    const came = new Set<number>();
    const take = (body: Buffer, isRedelivered: boolean): number => {
      const job = body.readUInt32BE();
      this.#checkRepeat(came, job, isRedelivered);
      return job;
    };
    return { take, finish: job => this.finish(job) };
  }

  #checkOrder(job: number): void {
    const [group, stage] = [groupOf(job), stageOf(job)];
    const [first = job] = this.#open[group]!;
    if (stageOf(first) < stage) this.#report('early', `job ${job} of group ${group} came before ${first} was done`);
    if (stage < this.#stages[group]!) this.#report('late', `job ${job} of group ${group} came after later ones`);
    else this.#stages[group] = stage;
  }

  #checkRepeat(came: Set<number>, job: number, isRedelivered: boolean): void {
    // A stopped node may deliver a job late, when others have already got it as a repeat.
    if (isRedelivered) return;
    if (came.has(job)) this.#report('twice', `job ${job} came twice`);
    came.add(job);
  }

  #report(kind: keyof typeof this.faults, text: string): void {
    if (this.faults[kind]++ < EXAMPLES_MAX) this.examples.push(text);
  }
}
