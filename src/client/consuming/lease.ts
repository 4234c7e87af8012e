import { randomBytes } from 'node:crypto';
import { BACKGROUND, DELAY_MAX_MS } from '../../lib/clock.ts';
import { failed, succeeded } from '../../lib/result.ts';
import { CLOSED_LEASE_MS, LEASE_MS, LEASE_SECRET_BYTES } from '../../message/job-lease.ts';
import { refusedProgress } from '../job-state/progress.ts';
import type { Link } from '../link/link.ts';
import { type ErrorCode, lostMessage, WarrenError } from '../values/errors.ts';
import type { MessageSignals } from './message-signals.ts';
import { bytesOfSettle, GIVEN_BACK, REQUEST_BYTES, type Settled, Settlements } from './settlements.ts';

/** Less than `CLOSED_LEASE_MS`, so that a worker learns of an operator's release before its jobs return. */
const RENEW_EVERY_MS = 3_000;
const RETRY_AFTER_MS = 500;
/** Signals abort after these times from the break of the stream, and from the start of the last renewal that was answered. */
const SURE_AFTER_BREAK_MS = CLOSED_LEASE_MS - 1_000;
const SURE_AFTER_RENEWAL_MS = LEASE_MS - 5_000;
/** Other refusals, such as a missing permission, may pass while the lease holds. */
const FINAL: ReadonlySet<ErrorCode> = new Set(['NO_LEASE', 'NO_QUEUE', 'CLOSED']);

interface Saving {
  readonly value: { readonly progress: string; readonly percent?: number };
  readonly resolve: () => void;
  readonly reject: (error: WarrenError) => void;
}

/** The receipt is 0 for a delivery without a lease. */
type Report = { readonly receipt: number } & ({ readonly settled: Settled } | Saving);

/**
 * The jobs of one stream of a worker (R41). While the stream works, this only remembers the settlements that the shard may lack. After it
 * has broken, `keep` sends them to any node, and renews the lease until the last job has ended.
 *
 * The signals of the jobs abort before the lease can end in the shard. The lease is then in doubt, but still renewed, because a cluster that
 * was down has kept it.
 */
export class Lease {
  readonly secret = randomBytes(LEASE_SECRET_BYTES);
  /** Whether the shard knows the lease. */
  isGranted = false;
  /** The acknowledgement timeout, which no node watches after the stream; 0: none. */
  timeoutMs = 0;
  /** Called when a lease that was kept has ended. */
  onEnd = (): void => {};
  readonly #link: Link;
  readonly #queue: string;
  readonly #signals: MessageSignals;
  /** The receipts of unsettled deliveries, by their numbers. */
  readonly #receipts = new Map<number, number>();
  /** In the order of the handlers' calls. */
  #unconfirmed: Report[] = [];
  #begunThrough = 0;
  #isInDoubt = false;
  #isOver = false;
  #cancelDoubt = (): void => {};
  #cancelTimeout = (): void => {};
  #wake = (): void => {};

  constructor(link: Link, queue: string, signals: MessageSignals) {
    this.#link = link;
    this.#queue = queue;
    this.#signals = signals;
  }

  get isConfirmed(): boolean {
    return this.#unconfirmed.length === 0;
  }

  /** Whether a job can run again if the lease expires. */
  get isAtStake(): boolean {
    return this.isGranted && (this.#receipts.size > 0 || !this.isConfirmed);
  }

  holds(number: number): boolean {
    return this.#receipts.has(number);
  }

  isSureOf(number: number): boolean {
    return this.holds(number) && !this.#isInDoubt;
  }

  delivered(number: number, receipt: number): void {
    if (receipt > 0) this.#receipts.set(number, receipt);
  }

  /** Returns false if the job is given back instead: a handler that throws after its signal was aborted has not failed. */
  settled(number: number, settled: Settled): boolean {
    const isExcused = this.#isInDoubt && settled.how !== 'ack';
    if (!isExcused) this.#settle(number, settled);
    else this.#settle(number, settled.pauseMs > 0 ? { ...settled, how: 'release' } : GIVEN_BACK);
    return !isExcused;
  }

  #settle(number: number, settled: Settled): void {
    const receipt = this.#receipts.get(number) ?? 0;
    this.#receipts.delete(number);
    this.#begunThrough = Math.max(this.#begunThrough, receipt);
    this.#unconfirmed.push({ receipt, settled });
    this.#wake();
  }

  confirmed(count: number): void {
    this.#unconfirmed.splice(0, count);
  }

  /** Saves progress after the stream has broken. */
  save(number: number, value: Saving['value']): Promise<void> {
    const receipt = this.#receipts.get(number);
    if (receipt === undefined) return Promise.reject(lostMessage());
    this.#restartTimeout();
    this.#wake();
    return new Promise((resolve, reject) => this.#unconfirmed.push({ receipt, value, resolve, reject }));
  }

  /** Takes the running jobs from their handlers. */
  giveUp(settled = GIVEN_BACK): void {
    for (const number of [...this.#receipts.keys()]) {
      this.#signals.lose(number);
      this.#settle(number, settled);
    }
  }

  /**
   * Called when the stream has broken. `unbegun`: the deliveries that no handler has got. `renewed` is called after each answer. Resolves when
   * the lease has ended.
   */
  async keep(unbegun: readonly number[], renewed: () => void): Promise<void> {
    for (const number of unbegun) this.#receipts.delete(number);
    for (const receipt of this.#receipts.values()) this.#begunThrough = Math.max(this.#begunThrough, receipt);
    this.#unconfirmed = this.#unconfirmed.filter(({ receipt }) => receipt > 0);
    // Unconfirmed settlements have usually arrived. The lease has then ended with the stream, unless other jobs were running.
    const sent = new Set(this.#unconfirmed);
    if (this.isAtStake) this.#link.hurry(CLOSED_LEASE_MS);
    this.#doubtAfter(SURE_AFTER_BREAK_MS);
    this.#restartTimeout();
    while (!this.#isOver) {
      const error = await this.#renew();
      if (error === undefined) {
        renewed();
        if (!this.isAtStake) break;
        if (this.isConfirmed) await this.#rest();
      } else if (FINAL.has(error.code) || (this.#isInDoubt && error.code !== 'UNAVAILABLE')) break;
      else if (error.code === 'UNAUTHENTICATED') {
        this.#link.notices.warn(
          `the running jobs of queue '${this.#queue}' can run again, because their lease is not renewed: ${error.message}`,
        );
        // A node delays its answers to frequent wrong logins.
        await this.#link.pause(RENEW_EVERY_MS);
      } else await this.#link.pause(RETRY_AFTER_MS);
    }
    if (this.#unconfirmed.some(one => 'settled' in one && one.settled.how === 'ack' && !sent.has(one))) {
      const text = `a job of queue '${this.#queue}' may have ended after this worker lost it, so it can run again`;
      this.#link.notices.error(new WarrenError('WARNING', text));
    }
    this.end();
  }

  /** Begins no further renewal. */
  end(): void {
    this.#isOver = true;
    this.onEnd();
    this.#cancelDoubt();
    this.#cancelTimeout();
    this.giveUp();
    for (const report of this.#unconfirmed) if ('value' in report) report.reject(lostMessage());
  }

  #doubtAfter(delayMs: number): void {
    this.#cancelDoubt();
    this.#cancelDoubt = BACKGROUND.after(Math.max(0, delayMs), () => {
      this.#isInDoubt = true;
      for (const number of this.#receipts.keys()) this.#signals.lose(number);
    });
  }

  #restartTimeout(leftMs = this.timeoutMs): void {
    this.#cancelTimeout();
    if (leftMs === 0) return;
    this.#cancelTimeout = BACKGROUND.after(Math.min(leftMs, DELAY_MAX_MS), () => {
      if (leftMs > DELAY_MAX_MS) return this.#restartTimeout(leftMs - DELAY_MAX_MS);
      if (this.#receipts.size === 0) return;
      const reason = `a delivery was not settled for ${this.timeoutMs} ms`;
      this.giveUp({ how: 'retry', pauseMs: 0, reason });
      this.#link.notices.error(new WarrenError('ACKNOWLEDGEMENT_TIMEOUT', `queue '${this.#queue}': ${reason}`));
    });
  }

  #rest(): Promise<void> {
    return new Promise(resolve => {
      const cancel = this.#link.after(RENEW_EVERY_MS, resolve);
      this.#wake = () => {
        cancel();
        resolve();
      };
    });
  }

  /** Sends the oldest reports that fit into a request. */
  async #renew(): Promise<WarrenError | undefined> {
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
    const sentMs = performance.now();
    const answer = await this.#link.call('renewLease', request).then(succeeded, failed<WarrenError>);
    if (!answer.ok) return answer.error;
    this.#doubtAfter(sentMs + SURE_AFTER_RENEWAL_MS - performance.now());
    this.confirmed(reports.length);
    for (const [i, { resolve, reject }] of saving.entries())
      answer.value.stored[i] ? resolve() : reject(refusedProgress());
    return undefined;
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
