/**
 * The jobs of one stream of a worker (R41), which outlast that stream.
 *
 * - `pending`: the shard does not know the lease, so the jobs end with their stream.
 * - `granted`: the stream works. The lease only remembers the settlements that the shard may lack.
 * - `kept`: the stream has broken. The lease sends its reports to any node, and is renewed until the last job has ended.
 * - `doubted`: no renewal was answered in time. Renewals go on, because a cluster that was down has kept the lease; an answer makes it `kept`.
 * - `ended`: no further renewal begins.
 *
 * The lease must be doubted before it can expire in the shard.
 */
import { randomBytes } from 'node:crypto';
import { BACKGROUND } from '../../lib/clock.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { droppedResult, LISTED_RESULT_BYTES } from '../../message/dropped-result.ts';
import { CLOSED_LEASE_MS, LEASE_MS, LEASE_SECRET_BYTES } from '../../message/job-lease.ts';
import { refusedProgress } from '../job-state/progress.ts';
import type { Link } from '../link/link.ts';
import { type ErrorCode, lostMessage, WarrenError } from '../values/errors.ts';
import type { Hold } from './hold.ts';
import { bytesOfSettle, GIVEN_BACK, REQUEST_BYTES, type Settled, Settlements } from './settlements.ts';

type LeaseState = 'pending' | 'granted' | 'kept' | 'doubted' | 'ended';

/** Less than `CLOSED_LEASE_MS`, so that a worker learns of an operator's release before its jobs return. */
const RENEW_EVERY_MS = 3_000;
const RETRY_AFTER_MS = 500;
const CHECK_EVERY_MS = 100;
/** The time for which a worker relies on a lease of `CLOSED_LEASE_MS`, and on one of `LEASE_MS`. */
const SURE_MS = { short: CLOSED_LEASE_MS - 1_000, long: LEASE_MS - 5_000 } as const;
/** Other refusals, such as a missing permission, may pass while the lease holds. */
const FINAL: ReadonlySet<ErrorCode> = new Set(['NO_LEASE', 'NO_QUEUE', 'CLOSED']);

/** How a stream has ended. */
export interface Break {
  /** `long`: the node has ended the stream, and has started a lease of `LEASE_MS`. */
  readonly length: keyof typeof SURE_MS;
  /** Set if a delivery has exceeded this acknowledgement timeout. */
  readonly exceededMs?: number;
}

interface Saving {
  readonly value: { readonly progress: string; readonly percent?: number };
  readonly resolve: () => void;
  readonly reject: (error: WarrenError) => void;
}

type Report = { readonly receipt: number } & ({ readonly settled: Settled } | Saving);

export class Lease {
  readonly secret = randomBytes(LEASE_SECRET_BYTES);
  /** The acknowledgement timeout, which no node watches after the stream; 0: none. */
  timeoutMs = 0;
  readonly #link: Link;
  readonly #queue: string;
  #state: LeaseState = 'pending';
  /** The unsettled deliveries that have receipts. */
  readonly #jobs = new Set<Hold>();
  /** In the order of the handlers' calls. */
  #unconfirmed: Report[] = [];
  #begunThrough = 0;
  #sureUntilMs = 0;
  /** The time of the last response on the stream. */
  #heardMs = 0;
  /** The end of the last silence in which a short lease can have begun and expired. */
  #lapsedMs = 0;
  /** Ends the pause between two renewals. */
  #wake: (() => void) | undefined;

  constructor(link: Link, queue: string) {
    this.#link = link;
    this.#queue = queue;
  }

  get isGranted(): boolean {
    return this.#state !== 'pending';
  }

  get isConfirmed(): boolean {
    return this.#unconfirmed.length === 0;
  }

  /** Whether a job can run again if the lease expires. */
  get isAtStake(): boolean {
    return this.isGranted && (this.#jobs.size > 0 || !this.isConfirmed);
  }

  /** Reads the clock, because no timer has run if a handler has just blocked the event loop. */
  get #isSure(): boolean {
    return this.#state === 'pending' || performance.now() < this.#sureUntilMs;
  }

  /** What is read after a block of the event loop may be as old as the block. Only the answer to a later save is certainly new. */
  isSureOf(job: Hold): boolean {
    const isSilent = this.#state === 'granted' && this.#hasLapsed(performance.now());
    return this.#isSure && !isSilent && job.checkedMs >= this.#lapsedMs;
  }

  #hasLapsed(nowMs: number): boolean {
    return this.isGranted && nowMs - this.#heardMs >= SURE_MS.short;
  }

  grant(): void {
    this.#state = 'granted';
  }

  /** Called for each response on the stream, and at its end. */
  heard(nowMs: number, length: Break['length'] = 'long'): void {
    // A short lease may have begun at any time since the last response.
    if (length === 'short' || this.#hasLapsed(nowMs)) this.#lapsedMs = nowMs;
    this.#heardMs = nowMs;
    this.#sureUntilMs = nowMs + SURE_MS[length];
  }

  holds(job: Hold): boolean {
    return this.#jobs.has(job);
  }

  delivered(job: Hold): void {
    if (job.receipt > 0) this.#jobs.add(job);
  }

  /**
   * Returns false if the job is given back instead: a handler that was aborted has neither failed nor done its work. An error during an
   * outage is excused, too, unless the job must not run twice.
   */
  settled(job: Hold, settled: Settled): boolean {
    const isExcused =
      job.state === 'aborted' || (job.state === 'doubted' && settled.how !== 'ack' && !job.isSingleAttempt);
    if (!isExcused) this.#settle(job, job.byLease ?? settled);
    else this.#settle(job, settled.pauseMs > 0 ? { ...settled, how: 'release', safeDefaults: false } : GIVEN_BACK);
    return !isExcused;
  }

  #settle(job: Hold, settled: Settled): void {
    const { receipt } = job;
    this.#jobs.delete(job);
    this.#begunThrough = Math.max(this.#begunThrough, receipt);
    this.#unconfirmed.push({ receipt, settled });
    this.#wake?.();
  }

  confirmed(count: number): void {
    this.#unconfirmed.splice(0, count);
  }

  /** Saves progress after the stream has broken. */
  save(job: Hold, value: Saving['value']): Promise<void> {
    if (!this.holds(job)) return Promise.reject(lostMessage());
    this.#wake?.();
    return new Promise((resolve, reject) => this.#unconfirmed.push({ receipt: job.receipt, value, resolve, reject }));
  }

  /** Takes running jobs from their handlers. */
  giveUp(cause: string, settled?: Settled, jobs = [...this.#jobs]): void {
    for (const job of jobs) {
      job.lose(cause);
      this.#settle(job, settled ?? job.atStop);
    }
  }

  /**
   * Called when the stream has broken. `unbegun`: the deliveries that no handler has got. `renewed` is called after each answer. Resolves when
   * the lease has ended.
   */
  async keep({ length, exceededMs }: Break, unbegun: readonly Hold[], renewed: () => void): Promise<void> {
    const nowMs = performance.now();
    this.#state = 'kept';
    this.heard(nowMs, length);
    this.timeoutMs = exceededMs ?? this.timeoutMs;
    for (const job of unbegun) this.#jobs.delete(job);
    for (const job of this.#jobs) {
      this.#begunThrough = Math.max(this.#begunThrough, job.receipt);
      if (exceededMs === undefined) job.sinceMs = nowMs;
    }
    this.#unconfirmed = this.#unconfirmed.filter(({ receipt }) => receipt > 0);
    // Unconfirmed settlements have usually arrived. The lease has then ended with the stream, unless other jobs were running.
    const sent = new Set(this.#unconfirmed);
    if (this.isAtStake) this.#link.hurry(CLOSED_LEASE_MS);
    this.#check();
    const refusal = await this.#renewUntilEnd(renewed);
    if (this.#unconfirmed.some(one => 'settled' in one && one.settled.how === 'ack' && !sent.has(one))) {
      const text = `a job of queue '${this.#queue}' may have ended after this worker lost it, so it can run again`;
      this.#link.notices.error(new WarrenError('WARNING', text));
    }
    const isGone = refusal === undefined || refusal.code === 'NO_LEASE';
    this.end(isGone ? 'the lease has expired or was released' : `the lease is not renewed (${refusal.message})`);
  }

  end(cause: string): void {
    this.#state = 'ended';
    this.giveUp(cause);
    for (const report of this.#unconfirmed) if ('value' in report) report.reject(lostMessage(cause));
  }

  /** Returns the error that has ended the lease, if any. */
  async #renewUntilEnd(renewed: () => void): Promise<WarrenError | undefined> {
    while (this.#state !== 'ended') {
      const sentMs = performance.now();
      const error = await this.#renew(sentMs);
      if (error === undefined) {
        renewed();
        if (!this.isAtStake) break;
        if (this.isConfirmed) await this.#rest(sentMs + RENEW_EVERY_MS - performance.now());
      } else if (FINAL.has(error.code) || (this.#state === 'doubted' && error.code !== 'UNAVAILABLE')) return error;
      else if (error.code === 'UNAUTHENTICATED') {
        this.#link.notices.warn(
          `the running jobs of queue '${this.#queue}' can run again, because their lease is not renewed: ${error.message}`,
        );
        // A node delays its answers to frequent wrong logins.
        await this.#link.pause(RENEW_EVERY_MS);
      } else await this.#link.pause(RETRY_AFTER_MS);
    }
    return undefined;
  }

  /** Watches the times of the lease and of its jobs. */
  #check(): void {
    if (this.#state === 'ended') return;
    if (this.#state === 'kept' && !this.#isSure) {
      this.#state = 'doubted';
      for (const job of this.#jobs) job.doubt();
    }
    if (this.timeoutMs > 0) this.#failOverdueJobs();
    BACKGROUND.after(CHECK_EVERY_MS, () => this.#check());
  }

  #failOverdueJobs(): void {
    const limitMs = performance.now() - this.timeoutMs;
    const overdue = [...this.#jobs].filter(job => job.sinceMs <= limitMs && !job.isWaiting);
    if (overdue.length === 0) return;
    const reason = `a delivery was not settled for ${this.timeoutMs} ms`;
    this.giveUp(reason, { how: 'retry', pauseMs: 0, reason }, overdue);
    this.#link.notices.error(new WarrenError('ACKNOWLEDGEMENT_TIMEOUT', `queue '${this.#queue}': ${reason}`));
  }

  #rest(delayMs: number): Promise<void> {
    return new Promise(resolve => {
      const cancel = this.#link.after(Math.max(0, delayMs), resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Sends the oldest reports that fit into a request. */
  async #renew(sentMs: number): Promise<WarrenError | undefined> {
    const reports = this.#nextReports();
    const saving = reports.filter(one => 'value' in one);
    const settles = new Settlements();
    for (const one of reports) if ('settled' in one) settles.add(one.receipt, one.settled);
    const request = {
      queue: this.#queue,
      lease: this.secret,
      begunThrough: BigInt(this.#begunThrough),
      progresses: saving.map(({ receipt, value }) => ({ ...value, number: BigInt(receipt) })),
      settles: settles.take(),
    };
    const response = await this.#link.call('renewLease', request).then(succeeded, failed<WarrenError>);
    if (!response.ok)
      return response.error.code === 'TOO_LARGE' && this.#dropLargeResult(reports)
        ? this.#renew(sentMs)
        : response.error;
    this.#sureUntilMs = sentMs + SURE_MS.long;
    if (this.#state === 'doubted' && this.#isSure) {
      this.#state = 'kept';
      for (const job of this.#jobs) job.renewed();
    }
    this.confirmed(reports.length);
    for (const [i, { resolve, reject }] of saving.entries())
      response.value.stored[i] ? resolve() : reject(refusedProgress());
    return undefined;
  }

  /** This node has a lower limit than the one that delivered the job. Returns false if the last report has no large result. */
  #dropLargeResult(reports: readonly Report[]): boolean {
    const last = reports.at(-1);
    if (last === undefined || !('settled' in last)) return false;
    const { result, ...settled } = last.settled;
    if (result === undefined || result.body.length <= LISTED_RESULT_BYTES) return false;
    const reason = droppedResult(`it has ${result.body.length} bytes, which is too large for the node`);
    this.#unconfirmed[this.#unconfirmed.indexOf(last)] = { ...last, settled: { ...settled, reason } };
    return true;
  }

  #nextReports(): Report[] {
    let bytes = 0;
    const last = this.#unconfirmed.findIndex(one => {
      bytes += bytesOfSettle('settled' in one ? one.settled : { reason: one.value.progress });
      return bytes >= REQUEST_BYTES;
    });
    return this.#unconfirmed.slice(0, last < 0 ? undefined : last + 1);
  }
}
