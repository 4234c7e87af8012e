/**
 * The sidecar behind `warren work`: it consumes jobs, posts each job to the application's HTTP handler, and renews the leases meanwhile.
 *
 * The sidecar consumes only while the handler can take jobs. It stops its consumers when the handler refuses a connection or asks for a
 * pause, and at shutdown. The running jobs of a stopped consumer go on, and still count towards `--concurrency`.
 *
 * The sidecar must never read `job.signal`, the job's `AbortSignal`. Once that property is read, the client library gives up the job if the
 * lease cannot be renewed in time. The handler would not notice and would go on, so the job would run twice.
 */

import { Consumer } from '../../client/consuming/consumer.ts';
import { Message } from '../../client/consuming/message.ts';
import { GIVEN_BACK, type Settled } from '../../client/consuming/settlements.ts';
import { pathOf } from '../../client/link/link.ts';
import type { Broker } from '../../client/queues/broker.ts';
import { WarrenError } from '../../client/values/errors.ts';
import { pause, SystemClock } from '../../lib/clock.ts';
import type { HttpAddress } from '../../service-definitions/shovel/http-address.ts';
import { BACKOFF_MS_MAX, SLOW_DOWN_MS_MIN } from '../../services/webhooks/endpoints.ts';
import { RESPONSE_TEXT_BYTES, verdictOf } from '../../services/webhooks/responses.ts';
import { inform } from '../lib/command.ts';
import { connectTo, type HandlerResponse, post, whyNotListening } from './handler-call.ts';
import { acknowledgementWith, failureOf, headersOf, idOf, withOwnDefaults } from './job-mapping.ts';

export interface SidecarOptions {
  readonly queue: string;
  readonly address: HttpAddress;
  readonly concurrency: number;
  readonly timeoutMs: number | undefined;
}

/** The interval at which a sidecar with free slots checks whether the handler is listening. */
const CHECK_EVERY_MS = 200;
/** The time for which a shutdown waits silently for its last outcomes. A signal in this time is ignored, because `npx` repeats signals. */
const QUIET_MS = 1_000;

const clock = new SystemClock();
const say = (text: string): void => inform(`warren: ${text}`);

export class Sidecar {
  readonly #broker: Broker;
  readonly #options: SidecarOptions;
  /** The consumers that take jobs, with their numbers of slots. */
  readonly #consumers = new Map<Consumer, number>();
  /** A slot is a loop that runs one job at a time. It ends when its consumer is stopped and its job has ended. */
  readonly #slots = new Set<Promise<void>>();
  /** The consumers that have stopped or failed, and whose last outcomes the cluster may lack. */
  #unconfirmed: Consumer[] = [];
  /** Whether the queue was checked. The sidecar takes no jobs before that. */
  #isReady = false;
  #pausedUntilMs = 0;
  /** The length of the last pause after a 429 response without `Retry-After`. It doubles with each such pause; a success resets it to 0. */
  #slowDownMs = 0;
  /** The last status line, such as why no jobs are taken. It is kept so that the same line is not printed twice in a row. */
  #status = '';
  #isStopping = false;
  /** `awaited`: the sidecar has said that it only waits for the cluster to store outcomes. A signal then makes them `given-up`. */
  #outcomes: 'awaited' | 'given-up' | undefined;
  /** The error that has stopped the sidecar, for example because the queue was deleted. */
  #error: unknown;

  constructor(broker: Broker, options: SidecarOptions) {
    this.#broker = broker;
    this.#options = options;
  }

  /** Resolves after `interrupt`, when all jobs have ended and their outcomes are stored. Rejects if the cluster refuses the login or the queue. */
  async run(): Promise<void> {
    void this.#checkQueue().catch(error => this.#fail(error));
    for (; !this.#isStopping; await pause(clock, CHECK_EVERY_MS)) {
      if (!this.#wantsConsumer) continue;
      const reason = await whyNotListening(this.#options.address);
      if (reason !== undefined) this.#notListening(reason);
      else if (this.#wantsConsumer) this.#consume();
    }
    await Promise.all(this.#slots);
    const areStored = await this.#awaitOutcomes();
    await this.#broker.stop(areStored ? {} : { timeoutMs: 0 });
    if (this.#error !== undefined) throw this.#error;
    if (!areStored)
      throw new WarrenError('UNAVAILABLE', 'no node has stored the last outcomes, so their jobs can run again');
  }

  /** Waits however long an outage lasts, because the cluster keeps the leases meanwhile. Returns false if a signal has ended the wait. */
  async #awaitOutcomes(): Promise<boolean> {
    const endQuiet = clock.after(QUIET_MS, () => {
      this.#outcomes = 'awaited';
      say('stopping: waiting for a node to store the last outcomes; after another signal, their jobs can run again');
    });
    const areStored = (): boolean => this.#unconfirmed.every(Consumer.isConfirmed);
    while (!areStored() && this.#outcomes !== 'given-up') await pause(clock, CHECK_EVERY_MS);
    endQuiet();
    return areStored();
  }

  /** Called for each `SIGTERM` and `SIGINT`. */
  interrupt(): void {
    if (this.#outcomes === 'awaited') this.#outcomes = 'given-up';
    this.#stop();
  }

  #stop(): void {
    if (this.#slots.size > 0) this.#withdraw('stopping: waiting for the running jobs');
    this.#isStopping = true;
  }

  // ---- Taking jobs ----

  /**
   * Refuses a missing queue or a stream at the start, if the user may ask the HTTP API. Otherwise the first consumer or job reveals it. It
   * waits for the cluster without a timeout, so that the sidecar can start during an outage.
   */
  async #checkQueue(): Promise<void> {
    const { link } = this.#broker;
    const { queue } = this.#options;
    await link.connection();
    while (!this.#isStopping && !this.#isReady) {
      const rows = await link
        .api('GET', pathOf('warren/queues/:vhost/:queue/settings', link.vhost, queue))
        .catch((error: WarrenError) => {
          if (error.code === 'NO_QUEUE')
            throw new WarrenError(error.code, `no queue '${queue}' in vhost '${link.vhost}'`);
          if (error.code === 'ACCESS_REFUSED') return [];
          if (error.code !== 'UNAVAILABLE') throw error;
          return undefined;
        });
      if (rows?.some(({ setting, value }) => setting === 'x-queue-type' && value === 'stream'))
        throw this.#streamRefusal();
      if (rows === undefined) await link.pause(CHECK_EVERY_MS);
      else this.#isReady = true;
    }
  }

  #streamRefusal(): WarrenError {
    return new WarrenError('INVALID', `'${this.#options.queue}' is a stream, which takes no job back`);
  }

  /**
   * Whether to open a new consumer for the unused part of `--concurrency`. If a consumer is already active, the answer is no until all jobs
   * of stopped consumers have ended. That keeps the number of consumers small.
   */
  get #wantsConsumer(): boolean {
    const free = this.#options.concurrency - this.#slots.size;
    if (this.#isStopping || !this.#isReady || free === 0 || clock.monotonicMs() < this.#pausedUntilMs) return false;
    const taking = [...this.#consumers.values()].reduce((sum, slots) => sum + slots, 0);
    return taking === 0 || taking === this.#slots.size;
  }

  #consume(): void {
    const { queue, address, concurrency } = this.#options;
    const prefetch = concurrency - this.#slots.size;
    const consumer = this.#broker.consume(queue, { prefetch }, error => error && this.#fail(error));
    this.#consumers.set(consumer, prefetch);
    for (let i = 0; i < prefetch; i++) {
      const slot: Promise<void> = this.#loop(consumer)
        .catch(error => this.#fail(error))
        .then(() => {
          this.#slots.delete(slot);
          this.#unconfirmed = [...new Set([...this.#unconfirmed, consumer])].filter(one => !Consumer.isConfirmed(one));
        });
      this.#slots.add(slot);
    }
    this.#announce(`sending the jobs of queue '${queue}' to ${address.shown}`);
  }

  #withdraw(status: string): void {
    for (const consumer of this.#consumers.keys()) Consumer.retire(consumer);
    this.#consumers.clear();
    this.#announce(status);
  }

  #notListening(reason: string): void {
    this.#withdraw(`taking no jobs, because ${this.#options.address.shown} is not listening: ${reason}`);
  }

  #fail(error: unknown): void {
    // An error after the client was closed is ignored, because closing makes all pending calls fail.
    if (!this.#broker.link.isClosed) this.#error ??= error;
    this.#stop();
  }

  #announce(status: string): void {
    if (status !== this.#status && !this.#isStopping) say(status);
    this.#status = status;
  }

  // ---- Running a job ----

  async #loop(consumer: Consumer): Promise<void> {
    for await (const job of consumer) {
      if (job.offset !== undefined) throw this.#streamRefusal();
      const hold = Message.hold(job);
      if (hold.receipt === 0)
        this.#broker.link.notices.warn(
          `queue '${this.#options.queue}' gives no leases, so its running jobs are repeated when a node fails`,
        );
      const end = await this.#attempt(job);
      const rules = Consumer.failureRules(consumer);
      hold.byLease = withOwnDefaults(job, end, { rules, maxAttempts: Consumer.maxAttempts(consumer) });
      const settled = Consumer.decidesRetries(consumer) ? end : hold.byLease;
      const isHeld = Message.settle(job, settled);
      if (settled === GIVEN_BACK) continue;
      const isKept = end.how === 'reject' && rules?.hasDeadLetterExchange === false;
      if (!isHeld) this.#report(job, 'has ended after it had returned to its queue, so it can run again');
      else if (settled.how !== 'ack')
        this.#report(job, `${OUTCOMES[settled.how]}: ${settled.reason}${isKept ? KEPT : ''}`);
      else if (settled.reason !== '') this.#report(job, `is done, but ${settled.reason}`);
    }
  }

  async #attempt(job: Message): Promise<Settled> {
    const { address, timeoutMs } = this.#options;
    const opened = await connectTo(address);
    if (!opened.ok) return this.#giveBack(opened.error);
    const socket = opened.value;
    const close = (reason: string) => (): void => void socket.destroy(new Error(reason));
    const [id, { holder, number }] = [idOf(job), Message.hold(job)];
    const endWatch = id && holder.cancellations.watch(number, id, close('the job was cancelled'));
    const endLimit = timeoutMs && clock.after(timeoutMs, close(`no answer within ${timeoutMs / 1_000} s`));
    const response = await post(socket, address, headersOf(job), job.body, holder.resultBytesMax);
    if (endWatch) endWatch();
    if (endLimit) endLimit();
    if (response.ok) return this.#endOf(response.value);
    // If the connection was reset and the handler no longer listens, the handler has probably shut down before it accepted the connection,
    // so the job is requeued without a failure. A crash can look the same, so the attempt counts if the job is redelivered, or must not
    // run twice.
    const mayBeUnread = response.error.isReset && !job.redelivered && !Message.hold(job).isSingleAttempt;
    const refusal = mayBeUnread ? await whyNotListening(address) : undefined;
    return refusal === undefined ? failureOf('retry', response.error.reason) : this.#giveBack(refusal);
  }

  /**
   * Requeues a job that has not reached the handler, without counting a failure. The consumers are stopped first, so that the job is not
   * delivered to this sidecar again at once.
   */
  #giveBack(reason: string): Settled {
    this.#notListening(reason);
    return GIVEN_BACK;
  }

  #endOf(response: HandlerResponse): Settled {
    const { status, body, headers } = response;
    const value = {
      status,
      text: body.start.toString('utf8', 0, RESPONSE_TEXT_BYTES),
      retryAfter: headers['retry-after'],
    };
    const verdict = verdictOf({ ok: true, value }, { address: this.#options.address }, clock.wallMs());
    if (verdict.how === 'settle') {
      this.#slowDownMs = 0;
      return acknowledgementWith(response);
    }
    const { how, reason } = verdict;
    if (how === 'later') return { how: 'release', pauseMs: this.#pause(verdict.pauseMs), reason };
    return failureOf(how === 'discard' ? 'reject' : 'retry', reason);
  }

  /**
   * Stops taking jobs for a while, because the handler has asked for a pause. `askedMs` is the time from its `Retry-After` header, if any.
   * Returns the delay in milliseconds with which the refused job is requeued.
   */
  #pause(askedMs: number | undefined): number {
    const nowMs = clock.monotonicMs();
    if (askedMs === undefined && nowMs >= this.#pausedUntilMs)
      this.#slowDownMs = Math.min(Math.max(2 * this.#slowDownMs, SLOW_DOWN_MS_MIN), BACKOFF_MS_MAX);
    const pauseMs = askedMs ?? Math.max(this.#slowDownMs, SLOW_DOWN_MS_MIN);
    this.#pausedUntilMs = Math.max(this.#pausedUntilMs, nowMs + Math.min(pauseMs, BACKOFF_MS_MAX));
    this.#withdraw(`taking no jobs, because ${this.#options.address.shown} has asked for a pause`);
    return pauseMs;
  }

  #report(job: Message, text: string): void {
    const id = idOf(job);
    say(`${id === undefined ? 'a job' : `job '${id}'`} (attempt ${job.failures + 1}) ${text}`);
  }
}

const OUTCOMES = { retry: 'has failed', reject: 'has failed for good', release: 'is delayed', giveBack: 'is requeued' };
const KEPT = '; it stays in its queue, which has no dead-letter exchange';
