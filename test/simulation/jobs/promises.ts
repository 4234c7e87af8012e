import { type Arrival, BANK, type Scenario } from './scenario.ts';

/**
 * The promises of the manual about jobs, in the terms of an application. They know nothing of the queue's rules. Each exception quotes the
 * sentence of the manual that makes it. All times are in seconds.
 */

const RETRY_DELAYS = [5, 10, 20, 40];
const ATTEMPTS_MAX = RETRY_DELAYS.length + 1;
const MINUTE = 60;
/** The failures in a row that open the circuit. */
const ROW = 10;
/** The time that a free worker may need to get a job. */
const SLACK = 3;

export interface Job extends Arrival {
  readonly queue: string;
  readonly number: number;
  state: 'waiting' | 'held' | 'ended';
  deliveries: number;
  /** Why its attempts have failed. A number stands for the poison job that crashed the process. */
  readonly failures: ('invalid' | 'outage' | 'worker' | number)[];
  /** Failures while the circuit was closed, and stayed so. */
  counted: number;
  /** The second of its last failure. */
  failedAt?: number;
  /** The number of its failures before probes last confirmed an outage. */
  forgiven: number;
  /** Its last delivery found the circuit open. */
  isProbe: boolean;
  /** How often a process has ended while it held the job. */
  interruptions: number;
  /** It is not delivered before. */
  due: number;
  /** Since when it waits although nothing in the manual holds it back. */
  neglectedSince: number | undefined;
}

/** What the application and `warren queues list` see of a queue. */
export interface QueueView {
  readonly hasFreeWorker: boolean;
  readonly isOpen: boolean;
  /** The queue ramps up, or has half-open workers. */
  readonly isRecovering: boolean;
}

/** retries.md: a job is isolated "once two consumers have crashed or disconnected while holding it", or one before its last attempt. */
const isIsolated = ({ interruptions, failures }: Job): boolean =>
  interruptions >= (failures.length >= ATTEMPTS_MAX - 1 ? 1 : 2);

/** What has happened to the circuit of a queue. */
interface CircuitPast {
  isOpen: boolean;
  /** The probes that have failed since it last opened. */
  failedProbes: number;
  /** The least number of jobs that have helped to open it while the service worked. */
  helpers: number;
  /** The successes since it first opened, less the failures that they have spared. Undefined: it was never open. */
  spare: number | undefined;
  /** Since when a good job waits at it although the service works. */
  blockedSince: number | undefined;
  /** The bad jobs that have been in the queue since then. */
  readonly bad: Set<Job>;
  /** The job of the last failed probe, and how often a good one was interrupted, or a bad one chosen twice in a row, while a good job waited. */
  lastProbe: Job | undefined;
  repeats: number;
  /** The acknowledged failures of the outage, without those that the manual does not count. */
  taken: number;
}

export class Promises {
  readonly jobs: Job[] = [];
  now = 0;
  violation: string | undefined;
  readonly #scenario: Scenario;
  readonly #circuits = new Map<string, CircuitPast>();
  /** When a job of each queue was last isolated or delivered alone. */
  readonly #lastIsolated = new Map<string, number>();

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    for (const queue of scenario.queues)
      this.#circuits.set(queue, {
        isOpen: false,
        failedProbes: 0,
        helpers: 0,
        spare: undefined,
        blockedSince: undefined,
        bad: new Set(),
        lastProbe: undefined,
        repeats: 0,
        taken: 0,
      });
  }

  published(arrival: Scenario['arrivals'][number]): Job {
    const begun = { state: 'waiting', deliveries: 0, counted: 0, interruptions: 0, neglectedSince: undefined } as const;
    const due = arrival.eta ?? this.now;
    this.jobs.push({ ...arrival, ...begun, number: this.jobs.length, failures: [], forgiven: 0, isProbe: false, due });
    return this.jobs.at(-1)!;
  }

  delivered(number: number, isProbe: boolean): Job {
    const job = this.jobs[number]!;
    if (job.state !== 'waiting') this.#broken(job, `is delivered while it is ${job.state}`);
    if (this.#isEarly(job)) this.#broken(job, 'is delivered before its time');
    if (this.#isLimitUsed()) this.#broken(job, 'is delivered above the shared limit');
    if (this.#isAlone(job)) this.#lastIsolated.set(job.queue, this.now);
    Object.assign(job, { state: 'held', deliveries: job.deliveries + 1, isProbe, neglectedSince: undefined });
    return job;
  }

  attempted(job: Job, cause: 'invalid' | 'outage' | 'worker' | undefined, isAcknowledged: boolean): void {
    job.state = isAcknowledged ? 'ended' : 'waiting';
    const circuit = this.#circuits.get(job.queue)!;
    if (cause === undefined) {
      if (circuit.spare !== undefined) circuit.spare++;
      return;
    }
    job.due = this.now + RETRY_DELAYS[Math.min(job.failures.length, RETRY_DELAYS.length - 1)]!;
    this.#failed(job, cause);
    if (job.isProbe) this.#probeFailed(job, circuit);
    if (isAcknowledged && cause === 'outage') this.#checkAcknowledged(job);
  }

  #probeFailed(job: Job, circuit: CircuitPast): void {
    if (++circuit.failedProbes >= 2) for (const one of this.#of(job.queue)) one.forgiven = one.failures.length;
    if (job === circuit.lastProbe && job.kind !== 'good') circuit.repeats++;
    circuit.lastProbe = job;
  }

  interrupted(job: Job, poison: Job | undefined): void {
    job.state = 'waiting';
    job.interruptions++;
    // reference/retries.md: "each probe whose worker crashes or stops" can add a minute.
    if (job.isProbe && job.kind === 'good') this.#circuits.get(job.queue)!.repeats++;
    if (poison !== undefined) this.#failed(job, poison.number);
    if (isIsolated(job)) this.#lastIsolated.set(job.queue, this.now);
  }

  /** reference/retries.md: "The isolation ends a minute after a job of the queue was last isolated or delivered alone." */
  #isAlone(job: Job): boolean {
    return isIsolated(job) && this.now < (this.#lastIsolated.get(job.queue) ?? -MINUTE) + MINUTE;
  }

  /** delays.md: a delivery time "holds a message back until the given time". */
  #isEarly({ eta = 0 }: Job): boolean {
    return this.now < eta;
  }

  /** queues.md: "`--at-once` counts unacknowledged messages, including prefetched messages that the worker has not started." */
  #isLimitUsed(): boolean {
    if (!this.#scenario.recipes.includes('calls-the-bank')) return false;
    return this.jobs.filter(({ state }) => state === 'held').length >= BANK.atOnce;
  }

  /** A bad job is dead-lettered after its fifth failure. */
  #failed(job: Job, cause: Job['failures'][number]): void {
    job.failures.push(cause);
    job.failedAt = this.now;
    if (++job.counted <= ATTEMPTS_MAX) return;
    const circuit = this.#circuits.get(job.queue)!;
    // reference/retries.md: "While the queue ramps up, each success keeps one failure from counting."
    if (circuit.spare) circuit.spare--;
    else this.#broken(job, 'has failed more often than its delivery limit allows');
  }

  /** A good job is never dead-lettered. */
  deadLettered(number: number, isOverLength: boolean): void {
    const job = this.jobs[number]!;
    job.state = 'ended';
    if (isOverLength) this.#checkDropped(job);
    else if (job.kind === 'good' && !this.#mayReachLimit(job)) this.#broken(job, 'is dead-lettered');
  }

  /** queues.md: "The oldest message of the lowest priority is dropped or dead-lettered, also if it waits for its group or for a release." */
  #checkDropped(job: Job): void {
    // reference/delays.md: `drop-head` "ignores the message until it is due".
    if (this.#scenario.defers && this.#isEarly(job)) this.#broken(job, 'is dropped while it is deferred');
    // queues.md: "Delayed messages go last".
    const first = this.#of(job.queue).find(
      one => one.state === 'waiting' && one.deliveries === 0 && !this.#isEarly(one),
    );
    if (first !== undefined && (this.#byArrival(first, job) < 0 || this.#isEarly(job)))
      this.#broken(job, `is dropped before job ${first.number}`);
  }

  #mayReachLimit(job: Job): boolean {
    // reference/retries.md: "An unlucky job can meet a broken worker or a crash in each attempt". It is isolated after two crashes.
    // Failures before these belong to the outage, and "do not count towards the delivery limit".
    const others = job.failures.slice(-ATTEMPTS_MAX).filter(cause => cause !== 'worker');
    const hasUsedAttempts = job.failures.length >= ATTEMPTS_MAX;
    if (hasUsedAttempts && others.length <= 2 && others.every(cause => typeof cause === 'number')) return true;
    // reference/retries.md: failures count "if the outage ends before the circuit has opened and two probes have failed".
    // A broken worker can add the rest.
    if (job.failures.length - job.forgiven >= ATTEMPTS_MAX && job.failures.at(-1) === 'worker') return true;
    const causes = new Set(job.failures.filter(cause => cause !== 'worker'));
    // reference/retries.md: "A job that is caught in the crashes of several poison messages can still reach the limit."
    if (!causes.has('outage')) return causes.size > 2;
    // reference/retries.md: "a job that had already failed before the outage, or in a crash".
    if (causes.size > 1) return true;
    // circuit-breaker.md: "With one customer and one job at a time, an outage looks like an invalid job", and "a job that is alone in its queue".
    const isApart = (other: Job): boolean =>
      this.#scenario.concurrency === 1 ? other.customer !== job.customer : other !== job;
    return !this.#of(job.queue).some(other => isApart(other) && other.failures[0] === 'outage');
  }

  /** The circuit also opens for workers that acknowledge their failures. Then an outage takes only the jobs that they hold, and the probes. */
  #checkAcknowledged(job: Job): void {
    const { processes, consumers, prefetch } = this.#scenario;
    const circuit = this.#circuits.get(job.queue)!;
    if (circuit.taken < ROW && !this.#countsForRow(job)) return;
    const most = ROW + 2 * processes * consumers * Math.max(1, prefetch) + 10;
    if (++circuit.taken > most) this.#broken(job, `is one of ${circuit.taken} that the outage has taken`);
  }

  #countsForRow(job: Job): boolean {
    const { concurrency } = this.#scenario;
    const jobs = this.#of(job.queue);
    const own = jobs.filter(({ customer, failures }) => customer === job.customer && failures.includes('outage'));
    if (concurrency === undefined || own.length <= ROW / 2) return true;
    // circuit-breaker.md: "With one customer and one job at a time, an outage looks like an invalid job".
    if (concurrency === 1) return false;
    // reference/retries.md: "While other groups have jobs that can run, the jobs of one group count for at most half of the number".
    return !jobs.some(({ customer, state, due }) => customer !== job.customer && state !== 'ended' && due <= this.now);
  }

  /**
   * Called when a circuit has opened in this second; a success may have closed it at once. reference/retries.md: "The failure that opens the
   * circuit does not dead-letter its job".
   */
  circuitOpened(): void {
    for (const job of this.jobs) if (job.failedAt === this.now && job.counted === ATTEMPTS_MAX) job.counted--;
  }

  /** Called each second. */
  check(queue: string, { hasFreeWorker, isOpen, isRecovering }: QueueView, isOutage: boolean): void {
    const living = this.#of(queue).filter(({ state }) => state !== 'ended');
    // circuit-breaker.md: "Failures during an outage do not count towards the delivery limit".
    if (isOpen || isRecovering) for (const job of living) job.counted = 0;
    // A job that was isolated is isolated again when its retry is due.
    if (living.some(job => job.due === this.now && isIsolated(job))) this.#lastIsolated.set(queue, this.now);
    const mayDeliver = hasFreeWorker && !this.#isLimitUsed();
    this.#checkOpening(queue, isOpen, living);
    this.#checkCircuit(queue, isOpen && !isOutage && mayDeliver, living);
    // While a worker is free, no job waits for a job of another customer, and no retry is late.
    const mayRun = mayDeliver && !isOpen && !isRecovering;
    for (const job of living) {
      const isNeglected = mayRun && job.state === 'waiting' && job.due <= this.now && !this.#isHeldBack(job, living);
      job.neglectedSince = isNeglected ? (job.neglectedSince ?? this.now) : undefined;
      if (isNeglected && this.now - job.neglectedSince! > SLACK) this.#broken(job, 'waits while a worker is free');
    }
  }

  #isHeldBack(job: Job, living: readonly Job[]): boolean {
    // reference/retries.md: "A queue has at most one isolated job out at a time, and so has a connection over all of its queues."
    if (this.#isAlone(job)) return true;
    // reference/retries.md: "A consumer whose isolated job waits for that of another queue gets no other job meanwhile."
    const isElsewhere = (other: Job): boolean =>
      other.queue !== job.queue && other.state !== 'ended' && this.#isAlone(other);
    if (living.some(other => this.#isAlone(other)) && this.jobs.some(isElsewhere)) return true;
    const { concurrency } = this.#scenario;
    if (concurrency === undefined) return false;
    const own = living.filter(({ customer }) => customer === job.customer);
    if (concurrency === 1) return own[0] !== job;
    return own.filter(other => other.state === 'held' || this.#isAlone(other)).length >= concurrency;
  }

  /** circuit-breaker.md: "Invalid jobs that fail in a row look like an outage", but "a job helps to open the circuit only once". */
  #checkOpening(queue: string, isOpen: boolean, living: readonly Job[]): void {
    const circuit = this.#circuits.get(queue)!;
    const hasOpened = isOpen && !circuit.isOpen;
    circuit.isOpen = isOpen;
    if (!hasOpened) return;
    circuit.failedProbes = 0;
    circuit.spare ??= 0;
    const jobs = this.#of(queue);
    if (jobs.some(({ kind, failures }) => kind !== 'invalid' && failures.length > 0)) return;
    const invalid = jobs.filter(({ kind }) => kind === 'invalid').length;
    // Fewer than ten jobs suffice if one of them would reach the delivery limit.
    circuit.helpers += jobs.some(({ failures }) => failures.length >= ATTEMPTS_MAX) ? 2 : ROW;
    if (circuit.helpers > invalid) this.#broken(living[0] ?? jobs[0]!, 'sees the circuit open once too often');
  }

  /** circuit-breaker.md: the queue "notices the end of an outage within a minute", and "each broken worker can add another minute". */
  #checkCircuit(queue: string, isNeedless: boolean, living: readonly Job[]): void {
    const circuit = this.#circuits.get(queue)!;
    const good = living.find(
      job => job.kind === 'good' && job.state === 'waiting' && !this.#isEarly(job) && this.#mayBeProbe(job),
    );
    if (!isNeedless || good === undefined) {
      circuit.blockedSince = undefined;
      circuit.bad.clear();
      circuit.repeats = 0;
      return;
    }
    circuit.blockedSince ??= this.now;
    const since = circuit.blockedSince;
    // reference/retries.md: "So can each invalid job that is chosen as a probe."
    for (const job of living) if (job.kind !== 'good') circuit.bad.add(job);
    const minutes = (1 + circuit.bad.size + circuit.repeats) * (this.#scenario.hasBrokenWorker ? 2 : 1);
    if (this.now - since > minutes * MINUTE + SLACK)
      this.#broken(good, `waits at an open circuit since second ${since}`);
  }

  /** The first job that has arrived until this second, and has not ended. */
  unfinished(second: number): Job | undefined {
    return this.jobs.find(job => job.second <= second && job.state !== 'ended' && !this.#isStuck(job.queue));
  }

  #mayBeProbe(job: Job): boolean {
    const isFirst = (): boolean =>
      this.#of(job.queue).find(one => one.customer === job.customer && one.state !== 'ended') === job;
    return this.#scenario.concurrency !== 1 || isFirst();
  }

  /** reference/retries.md: "If the first job of every group is invalid, the circuit stays open until a job of another group arrives". */
  #isStuck(queue: string): boolean {
    if (!this.#circuits.get(queue)!.isOpen || this.#scenario.concurrency !== 1) return false;
    const good = this.#of(queue).filter(({ kind, state }) => kind === 'good' && state !== 'ended');
    return good.length > 0 && !good.some(job => this.#mayBeProbe(job));
  }

  finish(second: number): void {
    const job = this.unfinished(second);
    if (job !== undefined) this.#broken(job, 'has not ended');
  }

  /** delays.md: a deferred message "counts as arriving only when it is due". That is before the publishes of the same second. */
  #byArrival(job: Job, other: Job): number {
    const secondOf = ({ eta, second }: Job): number => (this.#scenario.defers && eta ? eta - 0.5 : second);
    return secondOf(job) - secondOf(other) || job.number - other.number;
  }

  /** The jobs that have arrived in a queue, in their order. */
  #of(queue: string): Job[] {
    const jobs = this.jobs.filter(job => job.queue === queue);
    return this.#scenario.defers ? jobs.filter(job => !this.#isEarly(job)).sort((a, b) => this.#byArrival(a, b)) : jobs;
  }

  #broken({ kind, number, customer, queue, failures }: Job, what: string): void {
    this.violation ??= `second ${this.now}: ${kind} job ${number} of ${customer} in ${queue} ${what}; failures: ${failures}`;
  }
}
