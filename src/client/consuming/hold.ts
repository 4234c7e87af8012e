/**
 * A client's right to work on one delivery. The signal, the steps and the outcome of an attempt all follow from it.
 *
 * - `held`: the queue keeps the message for this client.
 * - `doubted`: the lease may have expired, and the handler has not been told. A renewal makes the message `held` again.
 * - `aborted`: the handler has been told of the doubt, and may leave its work undone. The job goes back when the handler ends.
 * - `settled`: the application has ended the attempt.
 * - `lost`: the message has returned to its queue, or is on its way there.
 *
 * No step begins in the last three states. A timeout or a cancellation aborts the signal, but changes no state.
 */
import type { Delivery } from '../../gen/warren/v1/broker_pb.ts';
import { isSingleAttempt, readOwnRetries } from '../../message/own-retries.ts';
import { lostMessage, WarrenError } from '../values/errors.ts';
import { fromFields } from '../values/fields.ts';
import type { Cancellations } from './cancellations.ts';
import { GIVEN_BACK, type Settled } from './settlements.ts';

type HoldState = 'held' | 'doubted' | 'aborted' | 'settled' | 'lost';

type Delivered = Pick<Delivery, 'number' | 'receipt'> & Partial<Pick<Delivery, 'requeueCount' | 'message'>>;

const NOT_RENEWED = 'no node has renewed the lease in time';
const SETTLED = 'the attempt is over: its message is settled';

/** The stream of a delivery, or the lease that has outlasted it. */
export interface Holder {
  readonly cancellations: Cancellations;
  /** The size of the largest result that the node accepts. */
  readonly resultBytesMax: number;
  /** The number of attempts that the queue allows, if the node has reported it. */
  readonly maxAttempts?: number | undefined;
  /** Whether the client has heard from a node so recently that the queue cannot have given the message to another. */
  isSure(hold: Hold): boolean;
  /** Returns false if the settlement has no effect, because the message is settled, or is delivered again. */
  settle(hold: Hold, settled: Settled): boolean;
  save(hold: Hold, progress: string, percent: number | undefined): Promise<void>;
}

export class Hold {
  readonly holder: Holder;
  readonly number: number;
  /** 0 for a delivery without a lease. */
  readonly receipt: number;
  /** How often the message has returned to its queue without a failure. */
  readonly requeues: number;
  /** The start of the acknowledgement timeout. */
  sinceMs: number;
  /** The time of the delivery, or the start of the last save that has ended. */
  checkedMs: number;
  /** Called when the message is taken from its handler, or cancelled. */
  onAbort: ((reason: WarrenError) => void) | undefined;
  /** How the message is settled if its consumer stops before the handler has ended. */
  atStop = GIVEN_BACK;
  /** What a renewal of the lease reports instead of the settlement that the stream gets; undefined: the same. */
  byLease: Settled | undefined;
  readonly #headers: NonNullable<Delivery['message']>['headers'] | undefined;
  #state: HoldState = 'held';
  /** The first cause for which the signal is aborted. */
  #reason: WarrenError | undefined;
  /** Most handlers never read their signal, which costs a watch. */
  #controller: AbortController | undefined;
  #endWatch: (() => void) | undefined;
  /** The number of saves without an answer. */
  #saves = 0;
  #savingSinceMs = 0;
  #waitedMs = 0;

  constructor(holder: Holder, { number, receipt, requeueCount = 0, message }: Delivered, nowMs: number) {
    this.holder = holder;
    this.number = Number(number);
    this.receipt = Number(receipt);
    this.requeues = requeueCount;
    this.#headers = message?.headers;
    this.sinceMs = nowMs;
    this.checkedMs = nowMs;
  }

  get state(): HoldState {
    return this.#state;
  }

  get isOver(): boolean {
    return this.#state !== 'held' && this.#state !== 'doubted';
  }

  /** Whether the job or its queue allows only a single attempt. */
  get isSingleAttempt(): boolean {
    const headers = fromFields(this.#headers ?? {});
    return this.holder.maxAttempts === 1 || isSingleAttempt(readOwnRetries(name => headers[name]));
  }

  /** The reason of the signal, if it is aborted and the handler has read it. */
  get knownReason(): WarrenError | undefined {
    return this.#controller && this.#reason;
  }

  /** Whether a save waits for the broker. */
  get isWaiting(): boolean {
    return this.#saves > 0;
  }

  /** The total time for which saves have waited for the broker. */
  get waitedMs(): number {
    return this.#waitedMs + (this.isWaiting ? performance.now() - this.#savingSinceMs : 0);
  }

  /** Only a message with an `id` can be cancelled. */
  signal(id: string | undefined): AbortSignal {
    if (this.#controller !== undefined) return this.#controller.signal;
    this.#controller = new AbortController();
    if (this.#state === 'doubted') this.doubt();
    if (this.#reason !== undefined) this.#controller.abort(this.#reason);
    else if (id && this.#state === 'held')
      this.#endWatch = this.holder.cancellations.watch(this.number, id, () => this.#cancelled(id));
    return this.#controller.signal;
  }

  async save(progress: string, percent: number | undefined): Promise<void> {
    const beganMs = performance.now();
    if (this.#saves++ === 0) this.#savingSinceMs = beganMs;
    try {
      await this.holder.save(this, progress, percent);
    } catch (error) {
      if (this.#state !== 'settled' || (error as WarrenError).code !== 'CANCELLED') throw error;
      throw new WarrenError('CANCELLED', `${SETTLED}, and the progress may not be saved`);
    } finally {
      this.checkedMs = beganMs;
      this.sinceMs = performance.now();
      if (--this.#saves === 0) this.#waitedMs += this.sinceMs - this.#savingSinceMs;
    }
  }

  throwIfOver(): void {
    if (this.#state === 'settled') throw new WarrenError('REJECTED', SETTLED);
    if (this.isOver) throw this.#reason;
  }

  /** Aborts the signal, unless it has an earlier cause. */
  abort(reason: WarrenError): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#endWatch?.();
    const controller = this.#controller;
    // The application's listeners must not run in the middle of a change of the consumer.
    if (controller !== undefined) queueMicrotask(() => controller.abort(reason));
  }

  doubt(): void {
    if (this.isOver) return;
    if (this.#controller === undefined || this.#reason !== undefined) this.#state = 'doubted';
    else this.#take('aborted', NOT_RENEWED);
  }

  renewed(): void {
    if (this.#state === 'doubted') this.#state = 'held';
  }

  settled(): void {
    this.#state = 'settled';
    this.#endWatch?.();
  }

  lose(cause: string): void {
    if (this.#state === 'aborted') this.#state = 'lost';
    else if (!this.isOver) this.#take('lost', cause);
  }

  #take(state: 'aborted' | 'lost', cause: string): void {
    const reason = lostMessage(cause);
    this.#state = state;
    this.abort(reason);
    this.onAbort?.(reason);
  }

  #cancelled(id: string): void {
    if (this.isOver || this.#reason !== undefined) return;
    const reason = new WarrenError('CANCELLED', `message '${id}' was cancelled`);
    this.abort(reason);
    this.onAbort?.(reason);
  }
}
