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
  /** The failures that its last delivery has named. retries.md: they include a crash while the job was on its way. */
  failuresTold?: number;
  /** Failures while the circuit was closed, and stayed so. */
  counted: number;
  /** The second of its last failure. */
  failedAt?: number;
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
  readonly hasHalfOpen: boolean;
  /** The queue has moved, and has jobs in its old shard. */
  readonly isDivided: boolean;
  /** A failover or a move is in progress. */
  readonly isDisturbed: boolean;
}

/** poison-messages.md: a job "becomes a suspect at its second crash, or at a crash that leaves it one attempt". A shutdown may count as one. */
const maySuspect = ({ interruptions, failures }: Job): boolean =>
  interruptions >= (failures.length >= ATTEMPTS_MAX - 1 ? 1 : 2);

const isCrash = (cause: Job['failures'][number]): boolean => typeof cause === 'number';

const mayHaveLastAttempt = ({ interruptions, failures }: Job): boolean =>
  interruptions + failures.filter(cause => !isCrash(cause)).length >= ATTEMPTS_MAX - 1;

/** What has happened to the circuit of a queue. */
interface CircuitPast {
  isOpen: boolean;
  /** Since when the queue has jobs in its old shard. */
  dividedSince?: number | undefined;
  /** The first second of each time in which it had such jobs. */
  readonly divisions: Set<number>;
  /** A second ago, it was open or had half-open workers. */
  wasExcusing: boolean;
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

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    for (const queue of scenario.queues)
      this.#circuits.set(queue, {
        isOpen: false,
        divisions: new Set(),
        wasExcusing: false,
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
    this.jobs.push({ ...arrival, ...begun, number: this.jobs.length, failures: [], isProbe: false, due });
    return this.jobs.at(-1)!;
  }

  delivered(number: number, isProbe: boolean, failuresTold: number): Job {
    const job = this.jobs[number]!;
    job.failuresTold = failuresTold;
    if (job.state !== 'waiting') this.#broken(job, `is delivered while it is ${job.state}`);
    if (this.#isEarly(job)) this.#broken(job, 'is delivered before its time');
    if (this.#isLimitUsed()) this.#broken(job, 'is delivered above the shared limit');
    Object.assign(job, { state: 'held', deliveries: job.deliveries + 1, isProbe, neglectedSince: undefined });
    return job;
  }

  attempted(job: Job, cause: 'invalid' | 'outage' | 'worker' | undefined, isAcknowledged: boolean): void {
    job.state = isAcknowledged ? 'ended' : 'waiting';
    const circuit = this.#circuits.get(job.queue)!;
    if (cause === undefined) return;
    const earlier = Math.max(job.failures.length, job.failuresTold ?? 0);
    job.due = this.now + RETRY_DELAYS[Math.min(earlier, RETRY_DELAYS.length - 1)]!;
    this.#failed(job, cause);
    if (job.isProbe) this.#probeFailed(job, circuit);
    if (isAcknowledged && cause === 'outage') this.#checkAcknowledged(job);
  }

  #probeFailed(job: Job, circuit: CircuitPast): void {
    if (job === circuit.lastProbe && job.kind !== 'good') circuit.repeats++;
    circuit.lastProbe = job;
  }

  interrupted(job: Job, poison: Job | undefined): void {
    job.state = 'waiting';
    job.interruptions++;
    // The next probe follows after the usual pause.
    if (job.isProbe && job.kind === 'good') this.#circuits.get(job.queue)!.repeats++;
    if (poison !== undefined) this.#failed(job, poison.number);
  }

  /** poison-messages.md: "A connection holds one suspect at a time". An open circuit isolates no job. */
  checkProcess(held: readonly Job[]): void {
    const suspects = held.filter(({ failures }) => failures.length >= 2 && failures.every(isCrash));
    if (suspects.length > 1 && !this.#scenario.recipes.includes('bank'))
      this.#broken(suspects[1]!, 'is the second suspect of its connection');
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
    if (++job.counted > ATTEMPTS_MAX) this.#broken(job, 'has failed more often than its delivery limit allows');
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
    // circuit-breaker.md: a job can reach the limit if it "meets a broken worker" or "had failed before the outage".
    if (job.failures.length >= ATTEMPTS_MAX && job.failures.at(-1) === 'worker') return true;
    const causes = new Set(job.failures.filter(cause => cause !== 'worker'));
    const shutdowns = job.interruptions - job.failures.filter(isCrash).length;
    // poison-messages.md: "a good job loses at most two attempts to a poison job", but several can cost it more.
    if (!causes.has('outage'))
      return causes.size + shutdowns > 2 || (causes.size > 0 && job.failures.includes('worker'));
    if (causes.size > 1) return true;
    // circuit-breaker.md: a job that "fails alone". reference/queues.md: of two shards, "each counts its own failures".
    const divisions = [...this.#circuits.get(job.queue)!.divisions];
    const isApart = ({ second }: Job): boolean =>
      divisions.some(since => Math.min(second, job.second) <= since && Math.max(second, job.second) >= since - 1);
    return !this.#of(job.queue).some(other => other !== job && other.failures[0] === 'outage' && !isApart(other));
  }

  /** The circuit also opens for workers that acknowledge their failures. Then an outage takes only the jobs that they hold, and the probes. */
  #checkAcknowledged(job: Job): void {
    const { processes, consumers, prefetch } = this.#scenario;
    const circuit = this.#circuits.get(job.queue)!;
    const most = ROW + 2 * processes * consumers * Math.max(1, prefetch) + 30;
    if (++circuit.taken > most) this.#broken(job, `is one of ${circuit.taken} that the outage has taken`);
  }

  /** Called when a circuit has opened in this second; a success may have closed it at once. The failure that opens it dead-letters nothing. */
  circuitOpened(): void {
    for (const job of this.jobs) if (job.failedAt === this.now && job.counted === ATTEMPTS_MAX) job.counted--;
  }

  /** Called each second. */
  check(
    queue: string,
    { hasFreeWorker, isOpen, hasHalfOpen, isDivided, isDisturbed }: QueueView,
    isOutage: boolean,
  ): void {
    const living = this.#of(queue).filter(({ state }) => state !== 'ended');
    const circuit = this.#circuits.get(queue)!;
    // circuit-breaker.md: the failures of probes "do not count", and earlier ones may be forgiven.
    if (isOpen || hasHalfOpen || circuit.wasExcusing) for (const job of living) job.counted = 0;
    circuit.dividedSince = isDivided ? (circuit.dividedSince ?? this.now) : undefined;
    if (circuit.dividedSince !== undefined) circuit.divisions.add(circuit.dividedSince);
    circuit.wasExcusing = isOpen || hasHalfOpen;
    // The delay of a retry begins when a leader has the failure.
    if (isDisturbed) for (const job of living) if (job.failures.length > 0) job.due++;
    const mayDeliver = hasFreeWorker && !isDisturbed && !this.#isLimitUsed();
    this.#checkOpening(queue, isOpen, living);
    this.#checkCircuit(queue, isOpen && !isOutage && mayDeliver, living);
    // While a worker is free, no job waits for a job of another customer, and no retry is late.
    const mayRun = mayDeliver && !isOpen && !hasHalfOpen;
    for (const job of living) {
      const isDue = mayRun && job.state === 'waiting' && job.due <= this.now;
      const isNeglected =
        isDue && !this.#isHeldBack(job, living) && !(isDivided && this.#waitsForOldShard(job, living));
      job.neglectedSince = isNeglected ? (job.neglectedSince ?? this.now) : undefined;
      if (isNeglected && this.now - job.neglectedSince! > SLACK) this.#broken(job, 'waits while a worker is free');
    }
  }

  #isHeldBack(job: Job, living: readonly Job[]): boolean {
    // poison-messages.md: "Suspects wait for each other".
    const isSuspectOut = this.jobs.some(other => other.state === 'held' && maySuspect(other));
    if (maySuspect(job) && isSuspectOut) return true;
    // poison-messages.md: during the last attempt of a suspect, "its consumer gets no further job".
    if (isSuspectOut && living.some(other => maySuspect(other) && mayHaveLastAttempt(other))) return true;
    const { concurrency } = this.#scenario;
    if (concurrency === undefined) return false;
    const own = living.filter(({ customer }) => customer === job.customer);
    if (concurrency === 1) return own[0] !== job;
    return own.filter(other => other.state === 'held' || maySuspect(other)).length >= concurrency;
  }

  /** reference/queues.md: a group waits for its jobs in the old shard, and with a circuit breaker, "new messages then wait until all older ones are done". */
  #waitsForOldShard(job: Job, living: readonly Job[]): boolean {
    const { concurrency, recipes } = this.#scenario;
    return living.some(
      other =>
        other.number < job.number &&
        ((concurrency !== undefined && other.customer === job.customer) ||
          (recipes.includes('bank') && (other.state === 'held' || other.due <= this.now))),
    );
  }

  /** circuit-breaker.md: one job alone does not open the circuit. */
  #checkOpening(queue: string, isOpen: boolean, living: readonly Job[]): void {
    const circuit = this.#circuits.get(queue)!;
    const hasOpened = isOpen && !circuit.isOpen;
    circuit.isOpen = isOpen;
    if (!hasOpened) return;
    const failed = this.#of(queue).filter(({ failures }) => failures.length > 0);
    if (failed.length < 2) this.#broken(failed[0] ?? living[0]!, 'opens the circuit alone');
  }

  /** circuit-breaker.md: the pause between probes is at most a minute. A broken worker wastes some of them. */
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
    // Each bad job may be a probe.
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
    // circuit-breaker.md: invalid jobs hold up "the new jobs of a queue that has moved".
    if (job.second >= (this.#circuits.get(job.queue)!.dividedSince ?? Number.POSITIVE_INFINITY) - 1) return false;
    const isFirst = (): boolean =>
      this.#of(job.queue).find(one => one.customer === job.customer && one.state !== 'ended') === job;
    return this.#scenario.concurrency !== 1 || isFirst();
  }

  /** circuit-breaker.md: invalid jobs "keep the circuit open until a probe finds a good job". */
  #isStuck(queue: string): boolean {
    if (!this.#circuits.get(queue)!.isOpen) return false;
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
