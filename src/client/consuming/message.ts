import type { Delivery } from '../../gen/warren/v1/broker_pb.ts';
import type { Message as WireMessage } from '../../gen/warren/v1/message_pb.ts';
import { droppedResult, oversizedResult } from '../../message/dropped-result.ts';
import { RUN_HEADER } from '../../message/job-way.ts';
import { PROGRESS, Progress } from '../job-state/progress.ts';
import { nullForNaN } from '../values/bodies.ts';
import { reasonOf } from '../values/causes.ts';
import { anything, between, type Checks, callback, checked, flag, text, type Warn } from '../values/checks.ts';
import { invalid, messageOf, WarrenError } from '../values/errors.ts';
import { fromFields, type Value } from '../values/fields.ts';
import { type Body, delay, messageWith } from '../values/outgoing.ts';
import type { Hold } from './hold.ts';
import type { Settled } from './settlements.ts';

/** The reason of a failure. */
export interface Failure {
  /** A text, or a thrown value, to which its innermost cause is added. The first 1,024 bytes are kept. */
  readonly reason?: unknown;
}

/** The options of a retry. */
export interface RetryOptions extends Failure {
  /** The delay before the next attempt, at most a year. Default: the queue's delay. */
  readonly afterMs?: number;
  /** `false`: the message is not at fault, and the attempt does not count as a failure. */
  readonly counts?: boolean;
}

const ACKNOWLEDGED: Settled = { how: 'ack', pauseMs: 0, reason: '' };
const ACK = { result: anything };
const REJECT: Checks<Failure> = { reason: anything };
export const RETRY: Checks<RetryOptions> = { ...REJECT, afterMs: delay, counts: flag };
const SAVE = { percent: between(0, 100) };

/** A delivered message. It belongs to this consumer until it is settled. */
export class Message {
  readonly #message: WireMessage;
  readonly #hold: Hold;
  readonly #warn: Warn;
  #progress: Progress | undefined;
  /** Whether the message may have been delivered before. */
  readonly redelivered: boolean;
  /** The number of earlier deliveries that failed. */
  readonly failures: number;
  /** The position of the message in its stream; undefined in queues. */
  readonly offset: number | undefined;

  constructor({ message, redelivered, deliveryCount, streamOffset }: Delivery, hold: Hold, warn: Warn) {
    this.#warn = warn;
    this.#message = message!;
    this.#hold = hold;
    this.redelivered = redelivered;
    this.failures = deliveryCount;
    this.offset = streamOffset === undefined ? undefined : Number(streamOffset);
  }

  /** For workers, which report a dropped result with its job. Applications have only the type of this class. */
  static settle(message: Message, settled: Settled): boolean {
    return message.#settle(settled);
  }

  /** For workers. */
  static hold(message: Message): Hold {
    return message.#hold;
  }

  /** For workers: a step that another attempt would repeat. */
  static unsavedStep(message: Message): string | undefined {
    return message.#progress?.unsavedStep;
  }

  get body(): Uint8Array {
    return this.#message.body;
  }

  text(): string {
    const { buffer, byteOffset, length } = this.#message.body;
    return Buffer.from(buffer, byteOffset, length).toString();
  }

  /** Parses the body as JSON; throws a `SyntaxError` if it is invalid. */
  json<Value = unknown>(): Value {
    return JSON.parse(this.text()) as Value;
  }

  /**
   * Acknowledges the message, which leaves its queue. In a queue with `track`, `Queue.result` returns the result. A result above 64 KiB,
   * or one that JSON cannot hold, is dropped with a warning.
   */
  ack(options?: { readonly result?: Body }): boolean {
    if (options === undefined) return this.#settle(ACKNOWLEDGED);
    checked('ack', options, ACK, this.#warn);
    // Unlike other options, a result can be null.
    const settled = acknowledgement(options?.result, this.#warn);
    if (settled.reason !== '') this.#warn(`ack: ${settled.reason}`);
    return this.#settle(settled);
  }

  /**
   * Returns the message to its queue as failed. It is delivered again after `afterMs`, or after the delay in the queue's arguments, or at
   * once. With `counts: false`, the message is not at fault: the attempt does not count as a failure, and no reason is stored.
   */
  retry(options?: RetryOptions): boolean {
    const { afterMs = 0, counts = true, reason } = checked<RetryOptions>('retry', options, RETRY, this.#warn);
    this.#checkInQueue('retry');
    return this.#settle({ how: counts ? 'retry' : 'release', pauseMs: afterMs, reason: reasonOf(reason) });
  }

  /** Rejects the message. It leaves its queue for the queue's dead-letter exchange, or is deleted if there is none. */
  reject(options?: Failure): boolean {
    const { reason } = checked<Failure>('reject', options, REJECT, this.#warn);
    this.#checkInQueue('reject');
    return this.#settle({ how: 'reject', pauseMs: 0, reason: reasonOf(reason) });
  }

  #settle(settled: Settled): boolean {
    return this.#hold.holder.settle(this.#hold, settled);
  }

  #checkInQueue(call: string): void {
    if (this.offset !== undefined)
      throw invalid(`${call} is not possible in a stream, which keeps its messages: use ack`);
  }

  /** The last progress that this or an earlier attempt has saved with `saveProgress`. */
  get progress(): unknown {
    return this.#progressed.value;
  }

  /**
   * Saves how far the job has come. Resolves when this is stored: if the attempt fails, the next one receives it as `progress`. The
   * acknowledgement timeout of the consumer begins again. Operators see `percent`, a number from 0 to 100. A value that cannot be saved
   * gives a warning.
   */
  saveProgress(progress: unknown, options?: { readonly percent?: number }): Promise<void> {
    const { percent } = checked<{ percent?: number }>('saveProgress', options, SAVE, this.#warn);
    return this.#progressed.save(progress, percent);
  }

  /**
   * Runs a part of the job once: if an earlier attempt has completed this step, returns its result. A step that was interrupted is run again, so
   * what it does must be repeatable: `stepKey` is an idempotency key for it. Throws a `PermanentError` if the earlier result was dropped,
   * or if the job has no room for another step. No step begins after the message was settled or lost.
   */
  async step<Result>(name: string, run: () => Result | Promise<Result>): Promise<Result> {
    const [given, begin] = [text('the name of a step', name), callback<typeof run>('run', run)];
    return this.#progressed.step(given, async () => {
      // Another attempt may be running this step. Only the queue knows, and it accepts progress only from the job's holder.
      while (!this.#hold.isOver && !this.#hold.holder.isSure(this.#hold)) await this.#progressed.write(undefined);
      this.#hold.throwIfOver();
      return begin();
    });
  }

  /** A text that is the same in all attempts of this step. The message must have an id. */
  stepKey(name: string): string {
    const id = this.messageId ?? this.correlationId;
    if (id === undefined) throw new WarrenError('INVALID', 'a message without an id has no step keys');
    const run = this.headers[RUN_HEADER];
    return `${id}/${typeof run === 'string' ? `${run}/` : ''}${text('the name of a step', name)}`;
  }

  get #progressed(): Progress {
    const saved = this.headers[PROGRESS];
    this.#progress ??= new Progress(typeof saved === 'string' ? saved : undefined, this.#store.bind(this), this.#warn);
    return this.#progress;
  }

  /** A refusal ends the attempt only if the consumer no longer has the message. */
  async #store(progress: string, percent: number | undefined): Promise<boolean> {
    try {
      await this.#hold.save(progress, percent);
      return true;
    } catch (error) {
      const isRefused = (error as WarrenError).code === 'REJECTED' && this.offset === undefined;
      if (!isRefused || this.#hold.isOver) throw error;
      return false;
    }
  }

  /**
   * Aborted within seconds when the message was cancelled in a queue with `track`, or is delivered again because the connection has broken.
   */
  get signal(): AbortSignal {
    return this.#hold.signal(this.messageId ?? this.correlationId);
  }

  get exchange(): string {
    return this.#message.exchange;
  }

  get routingKey(): string {
    return this.#message.routingKey;
  }

  get headers(): Readonly<Record<string, Value>> {
    return fromFields(this.#message.headers);
  }

  get priority(): number {
    return this.#message.priority ?? 0;
  }

  get timestamp(): Date | undefined {
    const { timestampSeconds } = this.#message;
    return timestampSeconds === undefined ? undefined : new Date(Number(timestampSeconds) * 1_000);
  }

  get messageId(): string | undefined {
    return this.#message.messageId;
  }

  /** The group of the message. Queues with groups deliver messages of one group one after the other. */
  get group(): string | undefined {
    return this.#message.group;
  }

  get correlationId(): string | undefined {
    return this.#message.correlationId;
  }

  get replyTo(): string | undefined {
    return this.#message.replyTo;
  }

  get type(): string | undefined {
    return this.#message.type;
  }

  get appId(): string | undefined {
    return this.#message.appId;
  }

  get contentType(): string | undefined {
    return this.#message.contentType;
  }

  get contentEncoding(): string | undefined {
    return this.#message.contentEncoding;
  }
}

/** An acknowledgement without the result, which tells why. */
export const withoutResult = (why: string): Settled => ({ ...ACKNOWLEDGED, reason: reasonOf(droppedResult(why)) });

/** An acknowledgement with the result, if that can be stored. An error would repeat a job that has done its work. */
export function acknowledgement(value: unknown, warn: Warn): Settled {
  if (value === undefined) return ACKNOWLEDGED;
  try {
    const result = messageWith('the result', nullForNaN('the result', value as Body, warn), warn);
    const reason = oversizedResult(result.body.length);
    return reason === undefined ? { how: 'ack', pauseMs: 0, reason: '', result } : { ...ACKNOWLEDGED, reason };
  } catch (error) {
    return withoutResult(messageOf(error).replace(/^the result/, 'it'));
  }
}
