import type { PublishEnd, PublishResult } from '../../broker/port/broker.ts';
import { NO_PROPERTIES } from '../../broker/port/reused-publish.ts';
import { utf8Encode } from '../../lib/bytes.ts';
import { numberIn } from '../../message/delay-header.ts';
import { oversizedResult } from '../../message/dropped-result.ts';
import { isPercent, PERCENT } from '../../message/note-headers.ts';
import { NOTES_BYTES_MAX, PROGRESS_REFUSAL } from '../../message/note-limits.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../message/properties.ts';
import { originIn, publishNumberIn } from '../../message/publish-header.ts';
import { decodeText } from '../../message/text.ts';
import { type AmqpError, amqpError, isAmqpError } from './amqp-error.ts';
import { AmqpPublish } from './amqp-publish.ts';
import { reasonTag, resultTag } from './announced-reasons.ts';
import type { ChannelContext } from './channel-context.ts';
import { hasRenewalType, replyToRequest, takesRequest } from './channel-requests.ts';
import { ChannelTransaction } from './channel-transaction.ts';
import { ConfirmLedger } from './confirm-ledger.ts';
import { ContentAssembler } from './content-assembler.ts';
import { toAmqpError } from './error-text.ts';
import type { Frame } from './frame-parser.ts';
import { copyKeys, PublishedProperties, storedProperties } from './published-properties.ts';
import { REPLIES } from './spec.ts';

const NOTHING: Uint8Array = new Uint8Array(0);
/** The offset of the exchange in basic.publish, after class, method and a reserved short. */
const TARGET_OFFSET = 6;
const MANDATORY = 1;
const IMMEDIATE = 2;

/** The percentage in the headers; `NaN` if it is not a number. */
function percentIn(properties: Uint8Array): number | undefined {
  const field = decodeProperties(properties)?.headers?.get(PERCENT);
  return field && numberIn(field);
}

/** The publishing side of a channel: basic.publish with its content, basic.return, publisher confirms, transactions. */
export class ChannelPublisher {
  readonly #context: ChannelContext;
  readonly #assembler: ContentAssembler;
  readonly #publish: AmqpPublish;
  readonly #published = new PublishedProperties();
  #confirms: ConfirmLedger | undefined;
  #transaction: ChannelTransaction | undefined;
  /** The last exchange and routing key, encoded and decoded, because most publishers repeat them. */
  #target = NOTHING;
  #exchange = '';
  #routingKey = '';
  /** The delivery tag, if the client publishes the reason of a failure; 0 for messages. */
  #reasonTag = 0;
  /** The delivery tag, if the client publishes the result or the progress of a message. */
  #result: ReturnType<typeof resultTag>;
  #mayBeRequest = false;
  /** Whether the publish that is being received is a request to the HTTP API. */
  #isRequest = false;
  #isMandatory = false;
  #hasEnded = false;
  #hasDroppedProgress = false;

  constructor(context: ChannelContext) {
    this.#context = context;
    this.#assembler = new ContentAssembler(context.limits.messageBytesMax, context.contentMemory);
    this.#publish = new AmqpPublish(this.#assembler.pieces);
  }

  /** Undefined before tx.select. */
  get transaction(): ChannelTransaction | undefined {
    return this.#transaction;
  }

  /** Returns an error if no method but basic.publish is allowed now. */
  refuseMethod(): AmqpError | undefined {
    return this.#assembler.refuseMethod();
  }

  /** Numbers and confirms all later messages. */
  selectConfirms(): AmqpError | undefined {
    if (this.#transaction) return amqpError('precondition-failed', 'cannot switch from tx to confirm mode');
    this.#confirms ??= new ConfirmLedger();
    return undefined;
  }

  /** Holds all later messages and settlements until tx.commit. */
  selectTransactions(): AmqpError | undefined {
    if (this.#confirms) return amqpError('precondition-failed', 'cannot switch from confirm to tx mode');
    this.#transaction ??= new ChannelTransaction(this.#context, publish => {
      if (!this.#hasEnded) this.#writeReturn(publish);
    });
    return undefined;
  }

  confirmed(first: number, last: number): void {
    if (this.#confirms === undefined) return;
    this.#confirms.confirm(first, last);
    this.#context.scheduleConfirms();
  }

  rejected(first: number, last: number): void {
    this.#transaction?.rejected();
    if (this.#confirms === undefined) return;
    this.#confirms.reject(first, last);
    this.#context.scheduleConfirms();
  }

  writeConfirms(): void {
    this.#confirms?.flush(this.#context.number, this.#context.writer);
  }

  /** Copies the parts of an incomplete message out of the current input. */
  detach(): void {
    this.#assembler.detach();
  }

  /** Called when the channel has ended. */
  end(): void {
    this.#hasEnded = true;
    this.#assembler.reset();
    this.#transaction?.drop();
  }

  /**
   * Whether the publish that is being received is a failure reason, a job's result, progress or a request. These are accepted even
   * while other publishes are blocked, because the acknowledgement that follows them frees disk space.
   */
  get takesReason(): boolean {
    return (this.#reasonTag > 0 || this.#result !== undefined || this.#isRequest) && !this.#assembler.isIdle;
  }

  /** Whether this `basic.publish` frame begins a failure reason, a job's result, progress or a request. */
  announcesReason({ bytes, start, end }: Frame): boolean {
    const targetAt = start + TARGET_OFFSET;
    if (bytes[targetAt] !== 0) return false;
    const keyAt = targetAt + 2;
    const key = decodeText(bytes, keyAt, Math.min(keyAt + bytes[targetAt + 1]!, end));
    return takesRequest(this.#context, key) || reasonTag('', key) > 0 || resultTag('', key) !== undefined;
  }

  /** Begins a message with basic.publish. */
  begin(frame: Frame): AmqpError | undefined {
    const { bytes, end } = frame;
    const targetAt = frame.start + TARGET_OFFSET;
    const routingKeyAt = targetAt + 1 + (bytes[targetAt] ?? 0);
    const flagsAt = routingKeyAt + 1 + (bytes[routingKeyAt] ?? 0);
    if (flagsAt !== end - 1) return amqpError('syntax-error', 'malformed fields of basic.publish');
    const error = this.#assembler.begin();
    if (error !== undefined) return error;
    const flags = bytes[flagsAt]!;
    if (flags & IMMEDIATE) return amqpError('not-implemented', 'immediate=true');
    this.#isMandatory = (flags & MANDATORY) !== 0;
    if (!this.#isSameTarget(bytes, targetAt, flagsAt)) {
      this.#target = bytes.slice(targetAt, flagsAt);
      this.#exchange = decodeText(bytes, targetAt + 1, routingKeyAt);
      this.#routingKey = decodeText(bytes, routingKeyAt + 1, flagsAt);
      this.#reasonTag = reasonTag(this.#exchange, this.#routingKey);
      this.#result = resultTag(this.#exchange, this.#routingKey);
      this.#mayBeRequest = this.#exchange === '' && this.#routingKey.startsWith('amq.');
    }
    this.#isRequest = this.#mayBeRequest && takesRequest(this.#context, this.#routingKey);
    return undefined;
  }

  /** Adds a content header or body frame to the message. */
  content(frame: Frame): AmqpError | undefined {
    const assembled = this.#assembler.feed(frame);
    if (assembled === 'incomplete') return undefined;
    if (assembled !== 'complete') {
      this.#assembler.reset();
      return assembled;
    }
    const error = this.#reasonTag > 0 ? this.#takeReason(this.#reasonTag, this.#assembler.pieces) : this.#complete();
    this.#publish.release();
    this.#assembler.reset();
    return error;
  }

  #isSameTarget(bytes: Uint8Array, start: number, end: number): boolean {
    const target = this.#target;
    if (target.length !== end - start) return false;
    for (let i = 0; i < target.length; i++) if (target[i] !== bytes[start + i]) return false;
    return true;
  }

  #takeReason(tag: number, text: readonly Uint8Array[]): undefined {
    this.#context.reasons.add(tag, this.#assembler.properties, text);
    if (this.#confirms !== undefined) this.#confirmNow(this.#confirms.take());
  }

  /** A request takes effect at once, even inside a transaction. */
  #request(request: AmqpPublish): AmqpError | undefined {
    return replyToRequest(this.#context, request, isAccepted => {
      // The channel reads no frames during a request, so the next confirm sequence number still belongs to this publish.
      const sequence = this.#confirms?.take();
      if (sequence === undefined) return;
      if (isAccepted) this.confirmed(sequence, sequence);
      else this.rejected(sequence, sequence);
    });
  }

  /** An error would close the channel, and so repeat all of its jobs. */
  #dropProgress(bytes: number): undefined {
    this.#warnOfProgress(`it has ${bytes} bytes; at most ${NOTES_BYTES_MAX}`);
    const sequence = this.#confirms?.take();
    if (sequence !== undefined) this.rejected(sequence, sequence);
  }

  #progressEnded(end: PublishEnd): void {
    if (end === 'refused') this.#warnOfProgress(PROGRESS_REFUSAL);
  }

  /** `basic.nack` has no text. */
  #warnOfProgress(why: string): void {
    if (!this.#hasDroppedProgress) this.#context.warn(`the progress of a job is dropped: ${why}`);
    this.#hasDroppedProgress = true;
  }

  #complete(): AmqpError | undefined {
    const properties = this.#assembler.properties;
    const publish = this.#publish;
    publish.exchange = this.#exchange;
    publish.routingKey = this.#routingKey;
    publish.properties = properties;
    publish.bodyBytes = this.#assembler.bodyBytes;
    const wrong = this.#published.check(properties, 0, properties.length, this.#context.broker);
    if (wrong !== undefined) return this.#refusal(wrong);
    if (this.#isRequest || (this.#mayBeRequest && hasRenewalType(this.#context, publish)))
      return this.#request(publish);
    publish.expirationMs = this.#published.expirationMs;
    const about = this.#result;
    const held = about && this.#context.held(about.tag);
    const percent = about?.note === undefined ? undefined : percentIn(properties);
    if (percent !== undefined && !isPercent(percent)) {
      return amqpError('precondition-failed', `the header '${PERCENT}' must be a number from 0 to 100`);
    }
    publish.resultOf = held && { consumer: held.consumer, number: held.number, note: about.note, percent };
    if (about !== undefined && held === undefined) {
      return amqpError('precondition-failed', `unknown delivery tag ${about.tag}`);
    }
    if (about !== undefined && about.note === undefined) {
      const dropped = oversizedResult(publish.bodyBytes, this.#context.session.resultLimit());
      if (dropped !== undefined) return this.#takeReason(about.tag, [utf8Encode(dropped)]);
    }
    if (about?.note !== undefined && publish.bodyBytes > NOTES_BYTES_MAX) return this.#dropProgress(publish.bodyBytes);
    if (this.#published.hasBrokerHeaders || this.#published.wantsReplies) {
      const refused = this.#rewrite(properties);
      if (refused !== undefined) return this.#refusal(refused);
    }
    const ended = about?.note && this.#progressEnded.bind(this);
    if (this.#transaction !== undefined) return this.#hold(this.#transaction, ended);
    publish.sequence = this.#confirms === undefined ? 0 : this.#confirms.take();
    if (this.#isMandatory) this.#keep(publish);
    const result = this.#context.session.publish(publish, ended);
    return result === 'routed' ? undefined : this.#notRouted(publish, this.#isMandatory, result);
  }

  /** Keeps a copy of a mandatory message. If its queues are deleted before they store it, it is routed again. */
  #keep(publish: AmqpPublish): void {
    const kept = publish.copy();
    kept.sequence = publish.sequence;
    kept.gone = () => {
      if (this.#hasEnded) return;
      const result = this.#context.session.publish(kept);
      if (result === 'routed') return;
      // If the exchange was deleted meanwhile, the message is unroutable, too.
      if (result === 'unroutable' || result.code === 'no-exchange') this.#notRouted(kept, true, 'unroutable');
      else if (kept.sequence > 0) this.rejected(kept.sequence, kept.sequence);
    };
    publish.gone = kept.gone;
  }

  /** A missing exchange, or one that the client may not publish to, is reported before errors in the properties. */
  #refusal(wrong: AmqpError): AmqpError {
    // The check reads the properties, so it must not get malformed ones.
    if (decodeProperties(this.#publish.properties) === undefined) this.#publish.properties = NO_PROPERTIES;
    const earlier = this.#context.session.checkPublish(this.#publish);
    return earlier ? toAmqpError(earlier) : wrong;
  }

  /** Applies the properties that the broker interprets: the reply queue, and the headers CC and BCC. */
  #rewrite(bytes: Uint8Array): AmqpError | undefined {
    let properties: BasicProperties = decodeProperties(bytes)!;
    if (this.#published.wantsReplies) {
      const { replyTo } = this.#context;
      if (replyTo === undefined) return amqpError('precondition-failed', 'fast reply consumer does not exist');
      properties = { ...properties, replyTo };
    }
    const keys = copyKeys(properties.headers);
    if (isAmqpError(keys)) return keys;
    this.#publish.moreRoutingKeys = keys;
    this.#publish.producerSequence = publishNumberIn(properties.headers);
    this.#publish.origin = originIn(properties.headers);
    this.#publish.properties = encodeProperties(storedProperties(properties));
    return undefined;
  }

  /** Checks the message now, as without a transaction, and holds it until tx.commit. */
  #hold(transaction: ChannelTransaction, ended?: (end: PublishEnd) => void): AmqpError | undefined {
    const refused = this.#context.session.checkPublish(this.#publish);
    return refused ? toAmqpError(refused) : transaction.hold(this.#publish, this.#isMandatory, ended);
  }

  #notRouted(
    publish: AmqpPublish,
    isMandatory: boolean,
    result: Exclude<PublishResult, 'routed'>,
  ): AmqpError | undefined {
    const { sequence } = publish;
    if (result === 'unroutable') {
      if (isMandatory) this.#writeReturn(publish);
      if (sequence > 0) this.#confirmNow(sequence);
      return undefined;
    }
    if (result.code !== 'unavailable' || sequence === 0) return toAmqpError(result);
    this.rejected(sequence, sequence);
    return undefined;
  }

  /** Confirms an unroutable message at once, as RabbitMQ does: clients expect a confirm after each returned message. */
  #confirmNow(sequence: number): void {
    this.#confirms!.confirm(sequence, sequence);
    this.writeConfirms();
  }

  /** The return must come before the confirm of the same message. */
  #writeReturn({ exchange, routingKey, properties, body, bodyBytes }: AmqpPublish): void {
    const replyCode = REPLIES['no-route'].code;
    const method = { name: 'basic.return', replyCode, replyText: 'NO_ROUTE', exchange, routingKey } as const;
    this.#context.writer.content(this.#context.number, method, properties, body, bodyBytes);
  }
}
