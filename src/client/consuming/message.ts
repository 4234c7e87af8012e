import type { Delivery } from '../../gen/warren/v1/broker_pb.ts';
import type { Message as WireMessage } from '../../gen/warren/v1/message_pb.ts';
import { printable } from '../../lib/printable.ts';
import { NO_VALUE_TYPE } from '../../message/batch.ts';
import { droppedResult, oversizedResult } from '../../message/dropped-result.ts';
import { RUN_HEADER } from '../../message/job-key.ts';
import { PROGRESS, Progress } from '../job-state/progress.ts';
import { withoutHandOuts } from '../link/event-loop.ts';
import { mayBeUnawaited } from '../link/unawaited.ts';
import type { AsSaved } from '../values/arriving-types.ts';
import { reasonOf, stacksOf } from '../values/causes.ts';
import {
  anything,
  between,
  type Checks,
  callback,
  checked,
  flag,
  noOptions,
  string,
  type Warn,
} from '../values/checks.ts';
import { invalid, messageOf, WarrenError } from '../values/errors.ts';
import { fromFields, type Value } from '../values/fields.ts';
import { jsonOf, parseJson } from '../values/json.ts';
import { type Body, delay, JSON_TYPE, messageWith } from '../values/outgoing.ts';
import type { Hold } from './hold.ts';
import type { Settled } from './settlements.ts';

/** The reason for a failure, which you can pass to `Message.retry` and `Message.reject`. */
export interface Failure {
  /**
   * Why the message has failed, as a string or a caught error; operators see it. For an error, its innermost `cause` is appended. The
   * first 1,024 bytes are kept. The error's stack trace is stored apart from the reason, unless `connect` has `stackTraces: false`.
   */
  readonly reason?: unknown;
}

/** The delay and the reason of a retry, and whether the attempt counts as failed; for `Message.retry` and `RetryError`. */
export interface RetryOptions extends Failure {
  /** The delay before the next attempt in milliseconds, at most a year. If it is absent or 0, the queue's retry delay applies. */
  readonly afterMs?: number;
  /**
   * Whether the attempt counts towards the queue's delivery limit. Set false if the message is not at fault, for example because a
   * service is down. Default: true.
   */
  readonly counts?: boolean;
}

const ACKNOWLEDGED: Settled = { how: 'ack', pauseMs: 0, reason: '' };
const ACK = { result: anything };
const REJECT: Checks<Failure> = { reason: anything };
export const RETRY: Checks<RetryOptions> = { ...REJECT, afterMs: delay, counts: flag };
const SAVE = { percent: between(0, 100) };

/**
 * A message that was delivered to a consumer. Settle it with `ack`, `retry` or `reject`. These return false if they have no effect,
 * because the message is already settled, or was requeued when the connection broke.
 */
export class Message {
  readonly #message: WireMessage;
  readonly #hold: Hold;
  readonly #warn: Warn;
  readonly #arrivalMs: bigint;
  readonly #sendsStacks: boolean;
  #progress: Progress | undefined;
  /** True if the message may have been delivered before, to this or another consumer. */
  readonly redelivered: boolean;
  /** The number of earlier deliveries of this message that have failed. It is 0 in the first attempt. */
  readonly failures: number;
  /** The position of the message in a stream queue. It is undefined for other queues. */
  readonly offset: number | undefined;

  constructor(
    { message, redelivered, deliveryCount, streamOffset, arrivalMs = 0n }: Delivery,
    hold: Hold,
    warn: Warn,
    sendsStacks = true,
  ) {
    this.#sendsStacks = sendsStacks;
    this.#warn = warn;
    this.#message = message!;
    this.#hold = hold;
    this.#arrivalMs = arrivalMs;
    this.redelivered = redelivered;
    this.failures = deliveryCount;
    this.offset = streamOffset === undefined ? undefined : Number(streamOffset);
  }

  /** Internal to the client: when the message arrived in its stream, in milliseconds since 1970. It is 0 if the node does not say. */
  static arrivalMs(message: Message): bigint {
    return message.#arrivalMs;
  }

  /** Internal to the client: lets a worker settle the message. */
  static settle(message: Message, settled: Settled): boolean {
    return message.#settle(settled);
  }

  /** Internal to the client: like `retry`, and the whole queue waits for `afterMs`. */
  static retryAndPause(message: Message, { afterMs, counts, reason }: Required<RetryOptions>): boolean {
    return message.#settle({ ...message.#retried(afterMs, counts, reason), pausesQueue: true });
  }

  /** Internal to the client: returns the state of the delivery to a worker. */
  static hold(message: Message): Hold {
    return message.#hold;
  }

  /** Internal to the client: returns the name of a completed step that could not be saved, if there is one. */
  static progress(message: Message): Progress {
    return message.#progressed;
  }

  static unsavedStep(message: Message): string | undefined {
    return message.#progress?.unsavedStep;
  }

  /** The body of the message, as bytes. */
  get body(): Uint8Array {
    return this.#message.body;
  }

  /** Returns the body, decoded as UTF-8. */
  text(): string {
    const { buffer, byteOffset, length } = this.#message.body;
    return Buffer.from(buffer, byteOffset, length).toString();
  }

  /** Parses the body as JSON, in which an integer that a `number` cannot hold becomes a `bigint`. Throws a `SyntaxError` if it is invalid. */
  json<Value = unknown>(): Value {
    return parseJson(this.text()) as Value;
  }

  /**
   * Acknowledges the message, which removes it from its queue. If the queue records job states (its option `track`), it stores `result`,
   * which `Queue.result` returns. A result that is larger than a message, or that JSON would destroy, is dropped with a warning, and
   * `Queue.result` rejects.
   */
  ack(options?: { readonly result?: Body }): boolean {
    if (options === undefined) return this.#settle(ACKNOWLEDGED);
    checked('ack', options, ACK, this.#warn);
    // Unlike other options, a result can be null.
    const settled = acknowledgement(options?.result, this.#hold);
    if (settled.reason !== '') this.#warn(`ack: ${settled.reason}`);
    return this.#settle(settled);
  }

  /**
   * Requeues the message as failed. It is delivered again after `afterMs`, or else after the queue's retry delay, if there is one. With
   * `counts: false`, the attempt does not count as a failure, and no reason is stored.
   */
  retry(options?: RetryOptions): boolean {
    const { afterMs = 0, counts = true, reason } = checked<RetryOptions>('retry', options, RETRY, this.#warn);
    this.#checkInQueue('retry');
    return this.#settle(this.#retried(afterMs, counts, reason));
  }

  /** Rejects the message without requeueing it. It goes to the queue's dead-letter exchange, or is deleted if there is none. */
  reject(options?: Failure): boolean {
    const { reason } = checked<Failure>('reject', options, REJECT, this.#warn);
    this.#checkInQueue('reject');
    return this.#settle(this.#failed('reject', 0, reason));
  }

  #retried(pauseMs: number, counts: boolean, reason: unknown): Settled {
    return counts ? this.#failed('retry', pauseMs, reason) : { how: 'release', pauseMs, reason: reasonOf(reason) };
  }

  #failed(how: 'retry' | 'reject', pauseMs: number, reason: unknown): Settled {
    const stackTrace = this.#sendsStacks ? stacksOf(reason) : undefined;
    return { how, pauseMs, reason: reasonOf(reason), stackTrace };
  }

  #settle(settled: Settled): boolean {
    return this.#hold.holder.settle(this.#hold, settled);
  }

  #checkInQueue(call: string): void {
    if (this.offset !== undefined)
      throw invalid(`${call} is not possible in a stream, which keeps its messages: use ack`);
  }

  /** The value that this or an earlier attempt has last saved with `saveProgress`. It is undefined if there is none. */
  get progress(): unknown {
    return this.#progressed.value;
  }

  /**
   * Saves a checkpoint of at most 4 KiB, and restarts the acknowledgement timeout. If this attempt fails, the next one finds the
   * value in `progress`. `percent`, from 0 to 100, is shown to operators. A value that cannot be saved causes a warning, not an error.
   */
  saveProgress(progress: unknown, options?: { readonly percent?: number }): Promise<void> {
    // If an unawaited save fails, a warning is printed. The warning omits the job's id, so that a lost connection causes one warning for
    // all running jobs, not one for each.
    const error = ({ message }: WarrenError): void => this.#warn(message);
    return mayBeUnawaited('saveProgress', this.#saveProgress(progress, options), { error });
  }

  async #saveProgress(progress: unknown, options: unknown): Promise<void> {
    const { percent } = checked<{ percent?: number }>('saveProgress', options, SAVE);
    return this.#progressed.save(progress, percent);
  }

  /**
   * Runs a named part of the job and saves its result, so that a later attempt skips that part and gets the saved result. An interrupted
   * step runs again, so make it idempotent, for example with `stepKey`. Each attempt gets the same copy of the result (see `AsSaved`).
   * If the result cannot be saved, a later attempt gets a value that throws a `PermanentError` when it is read. Throws if the message is
   * already settled or requeued, and a `PermanentError` if the saved steps and progress have reached their limit of 4 KiB.
   */
  step<Result>(name: string, run: () => Result | Promise<Result>, ...none: []): Promise<AsSaved<Result>> {
    // If an unawaited step fails, a warning is printed. The warning includes the job's id, because the job may still be acknowledged as
    // done.
    const error = ({ message }: WarrenError): void => {
      const id = this.messageId ?? this.correlationId;
      this.#warn(`${id === undefined ? `delivery ${this.#hold.number}` : `job '${printable(id)}'`}: ${message}`);
    };
    return mayBeUnawaited('step', this.#step(name, run, none), { error }) as Promise<AsSaved<Result>>;
  }

  async #step(name: string, run: () => unknown, none: []): Promise<unknown> {
    noOptions('step', none);
    const [given, begin] = [string('the name of a step', name), callback<typeof run>('run', run)];
    return this.#progressed.step(given, async () => {
      // Another attempt may be running this step. Only the queue knows, and it accepts progress only from the job's holder.
      while (!this.#hold.isOver && !this.#hold.holder.isSure(this.#hold))
        await withoutHandOuts(this.#progressed.write(undefined));
      this.#hold.throwIfOver();
      return begin();
    });
  }

  /**
   * Returns an idempotency key for the step with this name (see `step`): a string that is the same in every attempt at this message. Throws
   * if the message has neither a `messageId` nor a `correlationId`.
   */
  stepKey(name: string): string {
    const id = this.messageId ?? this.correlationId;
    if (id === undefined) throw new WarrenError('INVALID', 'a message without an id has no step keys');
    const run = this.headers[RUN_HEADER];
    return `${id}/${typeof run === 'string' ? `${run}/` : ''}${string('the name of a step', name)}`;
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
   * A signal to stop processing the message. It is aborted when the message is cancelled by its id (`Queue.cancel`), or when it is requeued
   * because the connection has broken.
   */
  get signal(): AbortSignal {
    return this.#hold.signal(this.messageId ?? this.correlationId);
  }

  /** The exchange that the message was published to. It is empty for the default exchange. */
  get exchange(): string {
    return this.#message.exchange;
  }

  /** The routing key that the message was published with. */
  get routingKey(): string {
    return this.#message.routingKey;
  }

  /** The headers of the message, by name. */
  get headers(): Readonly<Record<string, Value>> {
    return fromFields(this.#message.headers);
  }

  /** The priority that the publisher has set, from 0 to 255. It is 0 if none was set. */
  get priority(): number {
    return this.#message.priority ?? 0;
  }

  /** The timestamp that the publisher has set, with a precision of one second. It is undefined if none was set. */
  get timestamp(): Date | undefined {
    const { timestampSeconds } = this.#message;
    return timestampSeconds === undefined ? undefined : new Date(Number(timestampSeconds) * 1_000);
  }

  /** The id that the publisher has given the message, if any. */
  get messageId(): string | undefined {
    return this.#message.messageId;
  }

  /**
   * The name of the message's group, such as a customer's id, if the publisher has set one. A queue with the option `groupHeader` delivers
   * the messages of each group in order.
   */
  get group(): string | undefined {
    return this.#message.group;
  }

  /** The id that links a reply to its request, if the publisher has set one. */
  get correlationId(): string | undefined {
    return this.#message.correlationId;
  }

  /** The name of the queue that a reply should be sent to, if the publisher has set one. */
  get replyTo(): string | undefined {
    return this.#message.replyTo;
  }

  /** The application's name for the kind of message, if the publisher has set one. */
  get type(): string | undefined {
    return this.#message.type;
  }

  /** The name of the publishing application, if the publisher has set one. */
  get appId(): string | undefined {
    return this.#message.appId;
  }

  /** The MIME type of the body, such as `application/json`, if the publisher has set one. */
  get contentType(): string | undefined {
    return this.#message.contentType;
  }

  /** The encoding of the body, such as `gzip`, if the publisher has set one. The client does not decode the body. */
  get contentEncoding(): string | undefined {
    return this.#message.contentEncoding;
  }
}

/** An acknowledgement without the result, which tells why. */
export const withoutResult = (why: string): Settled => ({ ...ACKNOWLEDGED, reason: reasonOf(droppedResult(why)) });

/** The acknowledgement of a part of a batch that has no result. */
export const withoutValue = (): Settled => ({
  ...ACKNOWLEDGED,
  result: Object.assign(messageWith('the result', ''), { contentType: NO_VALUE_TYPE }),
});

/** An acknowledgement with the result, if that can be stored. An error would repeat a job that has done its work. */
export function acknowledgement(value: unknown, { holder }: Hold): Settled {
  if (value === undefined) return ACKNOWLEDGED;
  try {
    // UTF-8 cannot hold half of a surrogate pair, but JSON can.
    const isIllFormed = typeof value === 'string' && !value.isWellFormed();
    const result = messageWith('the result', isIllFormed ? jsonOf('the result', value) : (value as Body));
    if (isIllFormed) result.contentType = JSON_TYPE;
    const reason = oversizedResult(result.body.length, { bytesMax: holder.resultBytesMax });
    return reason === undefined ? { how: 'ack', pauseMs: 0, reason: '', result } : { ...ACKNOWLEDGED, reason };
  } catch (error) {
    return withoutResult(messageOf(error).replace(/^the result/, 'it'));
  }
}
