import type {
  BrokerConnection,
  BrokerSession,
  ClientEnd,
  ConsumerHandle,
  Delivery,
  HeldDelivery,
  SessionListener,
} from '../../broker/port/broker.ts';
import { LEASE_MS } from '../../message/job-lease.ts';
import { readU32, readU64, SHORTSTR_BYTES_MAX } from '../../message/primitives.ts';
import type { ReceiptHolder } from '../../message/receipt.ts';
import { shortened } from '../../message/text.ts';
import {
  type AmqpError,
  amqpError,
  clientEnd,
  endsConnection,
  isAmqpError,
  replyCode,
  replyText,
} from './amqp-error.ts';
import type { AmqpPublish } from './amqp-publish.ts';
import { AnnouncedReasons } from './announced-reasons.ts';
import { ChannelConsumers } from './channel-consumers.ts';
import type { ChannelContext, ConnectionFacts, Waiter } from './channel-context.ts';
import { ChannelPublisher } from './channel-publisher.ts';
import { ChannelTopology } from './channel-topology.ts';
import type { ChannelTransaction, TransactionMemory } from './channel-transaction.ts';
import type { ContentMemory } from './content-memory.ts';
import type { Frame } from './frame-parser.ts';
import type { FrameWriter } from './frame-writer.ts';
import type { AmqpLimits } from './limits.ts';
import { decodeMethod, type Method } from './methods.ts';
import { FRAME_METHOD, methodId } from './spec.ts';

const PUBLISH = methodId('basic.publish');
const ACK = methodId('basic.ack');
const NACK = methodId('basic.nack');
const REJECT = methodId('basic.reject');
const TX_COMMIT = methodId('tx.commit');
const CHANNEL_CLOSE = methodId('channel.close');
const CHANNEL_CLOSE_OK = methodId('channel.close-ok');
/** Requests whose effect ends with the connection. */
const PASSING: ReadonlySet<number> = new Set((['basic.get', 'basic.consume', 'basic.cancel'] as const).map(methodId));
/** Octets in the payload of basic.ack, basic.nack and basic.reject: class, method, delivery tag, flags. */
const ANSWER_BYTES = 13;

/** The part of a connection that its channels use. */
export interface ChannelOwner extends ConnectionFacts, Waiter {
  /** Called when the channel number is free again. */
  channelEnded(channel: AmqpChannel): void;
  /** Ends the connection with this error. */
  connectionFailed(error: AmqpError, method: number): void;
  /** Logs the error that ends a channel. */
  report(error: AmqpError, channel: number): void;
  warn(text: string, channel: number): void;
  /** Requests a call of `writeConfirms` before the next flush. */
  scheduleConfirms(channel: AmqpChannel): void;
  /** Requests a call of `endOfInput` at the end of the current input. */
  touched(channel: AmqpChannel): void;
  /** Called when the client publishes while the broker accepts no messages. */
  publishHeld(): void;
  /** Called when the channel is no longer a reason to stop reading from the connection. */
  inputMayGoOn(): void;
  /** Called when `isWorking` may have become false. */
  channelAdvanced(): void;
}

/**
 * One channel: turns frames into calls of the broker's session, and answers into frames. During a request later frames wait,
 * so all methods take effect in the order in which the client sent them.
 *
 * open -> closing (our channel.close is sent; everything but close-ok is dropped) -> ended
 * open -> leaving (the client's channel.close waits for the session) -> ended
 */
export class AmqpChannel implements ChannelContext, SessionListener {
  readonly number: number;
  readonly session: BrokerSession;
  readonly reasons = new AnnouncedReasons();
  readonly #owner: ChannelOwner;
  readonly #publisher: ChannelPublisher;
  readonly #consumers: ChannelConsumers;
  readonly #topology: ChannelTopology;
  readonly #waiting = new WaitingFrames();
  #state: 'open' | 'closing' | 'leaving' | 'ended' = 'open';
  #isBusy = false;
  /** Consumers that the broker has cancelled during the current request. */
  readonly #cancelled: ConsumerHandle[] = [];
  #isTouched = false;
  #owesConfirms = false;
  /** Class and method id of the current method, for the reply that ends the channel. */
  #method = 0;

  constructor(number: number, owner: ChannelOwner) {
    this.number = number;
    this.#owner = owner;
    this.session = owner.broker.openSession(this, number);
    this.#publisher = new ChannelPublisher(this);
    this.#consumers = new ChannelConsumers(this);
    this.#topology = new ChannelTopology(this);
  }

  get broker(): BrokerConnection {
    return this.#owner.broker;
  }

  get writer(): FrameWriter {
    return this.#owner.writer;
  }

  get limits(): AmqpLimits {
    return this.#owner.limits;
  }

  get contentMemory(): ContentMemory {
    return this.#owner.contentMemory;
  }

  get transactionMemory(): TransactionMemory {
    return this.#owner.transactionMemory;
  }

  get transaction(): ChannelTransaction | undefined {
    return this.#publisher.transaction;
  }

  get replyTo(): string | undefined {
    return this.#consumers.replyTo;
  }

  get wantsCancelNotify(): boolean {
    return this.#owner.wantsCancelNotify;
  }

  /** Whether the waiting frames exceed their limit, so that the connection must not be read. */
  get isCongested(): boolean {
    return this.#waiting.bytes > this.limits.waitingBytesMax;
  }

  /** Whether frames have not had their effect yet, so that the end of the connection must wait. */
  get isWorking(): boolean {
    return this.#state === 'open' && (!this.#waiting.isEmpty || (this.#isBusy && !PASSING.has(this.#method)));
  }

  get takesOutcome(): boolean {
    return this.#publisher.takesReason;
  }

  /** Returns false if the frame was not accepted because publishes are held. The caller must pass it again. */
  feed(frame: Frame): boolean {
    if (!this.#isTouched) {
      this.#isTouched = true;
      this.#owner.touched(this);
    }
    if (this.#state === 'open' && (this.#isBusy || !this.#waiting.isEmpty)) {
      this.#waiting.push(frame);
      return true;
    }
    if (this.#process(frame)) return true;
    if (this.contentMemory.wholeBytes === 0 || !this.broker.mayFinish) return false;
    // The rest of another channel's message comes behind this frame.
    this.#waiting.push(frame);
    return true;
  }

  /** Called at the end of the current input: copies what still refers to it, and passes all settlements on to the broker. */
  endOfInput(): void {
    this.#isTouched = false;
    if (this.#state !== 'open') return;
    this.#consumers.flushSettlements();
    this.#publisher.detach();
  }

  /** Processes the waiting frames after publishes were held. */
  resume(): void {
    if (this.#isBusy || this.#waiting.isEmpty) return;
    this.#drain();
    this.#owner.channelAdvanced();
  }

  writeConfirms(): void {
    this.#owesConfirms = false;
    if (this.#isConfirming()) this.#publisher.writeConfirms();
  }

  settlementsWanted(): void {
    this.#consumers.flushSettlements();
  }

  /** Called when the connection has ended. */
  end(): void {
    this.#publisher.end();
    this.#state = 'ended';
  }

  wait<Value>(answer: Promise<Value>, then: (value: Value) => void): void {
    this.#isBusy = true;
    this.#owner.wait(answer, value => {
      if (this.#state === 'ended') return;
      this.#isBusy = false;
      then(value);
      if (!this.#isBusy) for (const consumer of this.#cancelled.splice(0)) this.consumerCancelled(consumer);
      if (!this.#waiting.isEmpty) this.#drain();
      this.#owner.channelAdvanced();
    });
  }

  held(tag: number): HeldDelivery | undefined {
    return this.#consumers.held(tag);
  }

  queueNamed(name: string): string | undefined {
    return this.#topology.queueNamed(name);
  }

  get receiptHolder(): ReceiptHolder {
    return this.#owner.receiptHolder;
  }

  get askApi(): ConnectionFacts['askApi'] {
    return this.#owner.askApi;
  }

  deliverReply(reply: AmqpPublish): void {
    this.#consumers.deliverReply(reply);
  }

  generateName(): string {
    return this.#owner.generateName();
  }

  warn(text: string): void {
    this.#owner.warn(text, this.number);
  }

  scheduleConfirms(): void {
    if (this.#owesConfirms) return;
    this.#owesConfirms = true;
    this.#owner.scheduleConfirms(this);
  }

  fail(error: AmqpError): void {
    if (this.#state !== 'open') return;
    this.#consumers.flushSettlements();
    this.#publisher.writeConfirms();
    if (endsConnection(error)) {
      this.#owner.connectionFailed(error, this.#method);
      return;
    }
    this.#publisher.end();
    this.#state = 'closing';
    this.#owner.report(error, this.number);
    this.writer.method(this.number, {
      name: 'channel.close',
      replyCode: replyCode(error),
      replyText: shortened(replyText(error), SHORTSTR_BYTES_MAX),
      classId: this.#method >>> 16,
      methodId: this.#method & 0xffff,
    });
    this.#owner.wait(this.session.close(), () => {});
  }

  confirmed(first: number, last: number): void {
    if (this.#isConfirming()) this.#publisher.confirmed(first, last);
  }

  queuesGone(first: number, last: number): void {
    this.confirmed(first, last);
  }

  rejected(first: number, last: number): void {
    if (this.#isConfirming()) this.#publisher.rejected(first, last);
  }

  deliver(delivery: Delivery): void {
    if (this.#state === 'open') this.#consumers.deliver(delivery);
  }

  /** Informs the client after the answer to the current request, which may be the one that deletes the queue. */
  consumerCancelled(consumer: ConsumerHandle): void {
    if (this.#isBusy) this.#cancelled.push(consumer);
    else if (this.#state === 'open') this.#consumers.cancelledByBroker(consumer);
  }

  /** Ignored during a request, because the broker repeats the call. */
  timedOut(timeoutMs: number): void {
    if (this.#isBusy) return;
    // The timeout is not caused by a method of the client.
    this.#method = 0;
    // Keep the worker's jobs under a lease of `LEASE_MS` before the channel closes. A busy worker may not read its connection, and so needs
    // time to notice the close.
    if (this.#state === 'open' && this.#consumers.keepsLeasesAtTimeout) {
      this.#consumers.flushSettlements();
      this.session.startLeases(LEASE_MS);
    }
    const text =
      `delivery acknowledgement on channel ${this.number} timed out. Timeout value used: ${timeoutMs} ms. ` +
      'This timeout value can be configured, see consumers doc guide to learn more';
    this.fail(amqpError('precondition-failed', text));
  }

  /** Confirms that arrive before the answer to the client's channel.close are still written. */
  #isConfirming(): boolean {
    return this.#state === 'open' || this.#state === 'leaving';
  }

  #drain(): void {
    const wasCongested = this.isCongested;
    while (!this.#isBusy && this.#state !== 'ended') {
      const frame = this.#waiting.first();
      if (frame === undefined || !this.#process(frame)) break;
      this.#waiting.dropFirst();
    }
    this.endOfInput();
    if (wasCongested && !this.isCongested) this.#owner.inputMayGoOn();
  }

  #process(frame: Frame): boolean {
    if (this.#state !== 'open') {
      this.#processWhenClosing(frame);
      return true;
    }
    if (frame.type === FRAME_METHOD) return this.#processMethod(frame);
    if (!this.broker.mayFinish && !this.#publisher.takesReason) return this.#hold();
    const error = this.#publisher.content(frame);
    if (error !== undefined) this.fail(error);
    return true;
  }

  #processMethod(frame: Frame): boolean {
    const { bytes, start, end } = frame;
    const id = end - start < 4 ? 0 : readU32(bytes, start);
    let error: AmqpError | undefined;
    if (id === PUBLISH) {
      if (!this.broker.mayPublish && !this.#publisher.announcesReason(frame)) return this.#hold();
      this.#method = id;
      error = this.#publisher.begin(frame);
    } else {
      error = this.#publisher.refuseMethod();
      if (id === TX_COMMIT && error === undefined && this.transaction?.publishHeld() === false) {
        this.#owner.publishHeld();
        return false;
      }
      this.#method = id;
      if (error === undefined) error = this.#processOther(frame, id);
    }
    if (error !== undefined) this.fail(error);
    return true;
  }

  /** Publishes are held, so the same frame is processed again later. */
  #hold(): false {
    this.#owner.publishHeld();
    return false;
  }

  #processOther(frame: Frame, id: number): AmqpError | undefined {
    const { bytes, start, end } = frame;
    if ((id === ACK || id === NACK || id === REJECT) && end - start === ANSWER_BYTES) {
      const tag = readU64(bytes, start + 4);
      const flags = bytes[end - 1]!;
      const hasFirst = (flags & 1) !== 0;
      if (id === ACK) return this.#consumers.ack(tag, hasFirst);
      if (id === NACK) return this.#consumers.nack(tag, hasFirst, (flags & 2) !== 0);
      return this.#consumers.reject(tag, hasFirst);
    }
    this.#consumers.flushSettlements();
    const method = decodeMethod(bytes, start, end);
    if (isAmqpError(method)) return method;
    return this.#perform(method);
  }

  #perform(method: Method): AmqpError | undefined {
    switch (method.name) {
      case 'exchange.declare':
        this.#topology.declareExchange(method);
        return undefined;
      case 'exchange.delete':
        this.#topology.deleteExchange(method);
        return undefined;
      case 'queue.declare':
        this.#topology.declareQueue(method);
        return undefined;
      case 'queue.delete':
        this.#topology.deleteQueue(method);
        return undefined;
      case 'queue.purge':
        this.#topology.purgeQueue(method);
        return undefined;
      case 'queue.bind':
        this.#topology.bindQueue(method);
        return undefined;
      case 'queue.unbind':
        this.#topology.unbindQueue(method);
        return undefined;
      case 'exchange.bind':
        this.#topology.bindExchange(method);
        return undefined;
      case 'exchange.unbind':
        this.#topology.unbindExchange(method);
        return undefined;
      case 'basic.qos':
        this.#consumers.qos(method);
        return undefined;
      case 'basic.consume':
        this.#consumers.consume(method);
        return undefined;
      case 'basic.cancel':
        this.#consumers.cancel(method);
        return undefined;
      case 'basic.get':
        this.#consumers.get(method);
        return undefined;
      default:
        return this.#performRest(method);
    }
  }

  #performRest(method: Method): AmqpError | undefined {
    switch (method.name) {
      case 'channel.close':
        this.#leave(clientEnd(method));
        return undefined;
      case 'channel.flow':
        if (!method.active) return amqpError('not-implemented', 'active=false');
        this.writer.method(this.number, { name: 'channel.flow-ok', active: true });
        return undefined;
      case 'confirm.select': {
        const error = this.#publisher.selectConfirms();
        if (error === undefined && !method.noWait) this.writer.method(this.number, { name: 'confirm.select-ok' });
        return error;
      }
      case 'tx.select': {
        const error = this.#publisher.selectTransactions();
        if (error === undefined) this.writer.method(this.number, { name: 'tx.select-ok' });
        return error;
      }
      case 'tx.commit':
      case 'tx.rollback':
        return this.#endTransaction(method.name);
      case 'basic.recover':
      case 'basic.recover-async': {
        if (!method.requeue) return amqpError('not-implemented', 'requeue=false');
        this.#consumers.recover();
        if (method.name === 'basic.recover') this.writer.method(this.number, { name: 'basic.recover-ok' });
        return undefined;
      }
      case 'access.request':
        // A method of AMQP 0-8 that old clients send. The ticket has no meaning.
        this.writer.method(this.number, { name: 'access.request-ok', ticket: 1 });
        return undefined;
      case 'channel.open':
        return amqpError('channel-error', "second 'channel.open' seen");
      case 'channel.close-ok':
      case 'channel.flow-ok':
        return undefined;
      default:
        return amqpError('command-invalid', `unexpected method ${method.name}`);
    }
  }

  #endTransaction(name: 'tx.commit' | 'tx.rollback'): AmqpError | undefined {
    const { transaction } = this;
    if (transaction === undefined) return amqpError('precondition-failed', 'channel is not transactional');
    if (name === 'tx.commit') this.#consumers.commit(transaction);
    else this.#consumers.rollback(transaction);
    return undefined;
  }

  /** Closes the channel after the effects of all earlier methods. */
  #leave(end: ClientEnd): void {
    this.#consumers.flushSettlements();
    this.#state = 'leaving';
    this.#isBusy = true;
    this.#owner.wait(this.session.close(end), () => {
      if (this.#state === 'ended') return;
      this.#publisher.writeConfirms();
      this.writer.method(this.number, { name: 'channel.close-ok' });
      this.#ended();
    });
  }

  #processWhenClosing(frame: Frame): void {
    if (this.#state !== 'closing' || frame.type !== FRAME_METHOD || frame.end - frame.start < 4) return;
    const id = readU32(frame.bytes, frame.start);
    if (id === CHANNEL_CLOSE) this.writer.method(this.number, { name: 'channel.close-ok' });
    else if (id === CHANNEL_CLOSE_OK) this.#ended();
  }

  #ended(): void {
    this.#publisher.end();
    this.#state = 'ended';
    this.#owner.channelEnded(this);
  }
}

/** Memory of a waiting frame in addition to its payload. */
const FRAME_COST_BYTES = 64;

/** Copies of frames that wait for an answer of the broker, in order. The caller limits `bytes`. */
class WaitingFrames {
  #frames: Frame[] = [];
  #first = 0;
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#first === this.#frames.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  push(frame: Frame): void {
    const payload = frame.bytes.slice(frame.start, frame.end);
    this.#frames.push({ type: frame.type, channel: frame.channel, bytes: payload, start: 0, end: payload.length });
    this.#bytes += payload.length + FRAME_COST_BYTES;
  }

  first(): Frame | undefined {
    return this.#frames[this.#first];
  }

  dropFirst(): void {
    this.#bytes -= this.#frames[this.#first]!.end + FRAME_COST_BYTES;
    this.#first++;
    // Processed frames must not stay with an idle channel: 63 of them may have 8 MiB.
    if (!this.isEmpty && (this.#first < 64 || this.#first * 2 < this.#frames.length)) return;
    this.#frames = this.#frames.slice(this.#first);
    this.#first = 0;
  }
}
