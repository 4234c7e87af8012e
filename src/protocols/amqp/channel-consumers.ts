import { asksForLease, consumerFilter, keepsLeaseAtTimeout } from '../../broker/arguments/consumer-arguments.ts';
import {
  type ConsumerHandle,
  type Delivery,
  type GetResult,
  type HeldDelivery,
  NO_OFFSET,
  type Result,
  type SettleHow,
} from '../../broker/port/broker.ts';
import { REPLY_QUEUE } from '../../broker/port/names.ts';
import { assert } from '../../lib/assert.ts';
import type { FieldTable } from '../../message/field-table.ts';
import { withChangedHeaders } from '../../message/note-headers.ts';
import { RECEIPT_HEADER, Receipts } from '../../message/receipt.ts';
import { withoutStackTrace } from '../../message/stack-trace.ts';
import type { StreamFilter } from '../../message/stream-filter.ts';
import { type AmqpError, amqpError } from './amqp-error.ts';
import type { AmqpPublish } from './amqp-publish.ts';
import { type Announced, NEUTRAL } from './announced-reasons.ts';
import type { ChannelContext } from './channel-context.ts';
import type { ChannelTransaction } from './channel-transaction.ts';
import { DeliveryLedger, GONE_CONSUMER, type Settled } from './delivery-ledger.ts';
import { toAmqpError } from './error-text.ts';
import { deliverHead } from './frame-writer.ts';
import type { MethodOf } from './methods.ts';
import { SettleRanges } from './settle-ranges.ts';

interface ChannelConsumer {
  readonly tag: string;
  readonly queue: string;
  readonly handle: ConsumerHandle;
  readonly isAutoAck: boolean;
  readonly deliverHead: Uint8Array;
  readonly filter: StreamFilter | undefined;
  /** Undefined unless the client has asked for a lease. */
  readonly receipts: Receipts | undefined;
  /** Whether basic.consume-ok has not been sent yet. */
  owesConsumeOk: boolean;
  /** Whether the log has a line about a message that does not fit into the client's frames. */
  hasRefused: boolean;
}

/** The maximum number of queues whose handle for basic.get is kept. Beyond it all handles are dropped, and each queue gets a new one. */
const GET_HANDLES_MAX = 256;

/** The consuming side of a channel: consumers, basic.get, prefetch, deliveries and their acknowledgement. */
export class ChannelConsumers {
  /**
   * Whether any consumer of this channel was started with `x-lease-at-timeout`. It is never reset, because deliveries can stay
   * unacknowledged after their consumer is cancelled.
   */
  keepsLeasesAtTimeout = false;
  readonly #context: ChannelContext;
  readonly #ledger = new DeliveryLedger();
  readonly #ranges: SettleRanges;
  readonly #byTag = new Map<string, ChannelConsumer>();
  readonly #byHandle = new Map<ConsumerHandle, ChannelConsumer>();
  readonly #getHandles = new Map<string, ConsumerHandle>();
  #lastConsumer: ChannelConsumer | undefined;
  #nextHandle = 1;
  #replies: { readonly consumer: ChannelConsumer; readonly queue: string } | undefined;
  /** The client's reason for refusing the deliveries that are being settled. */
  #reason: Announced | undefined;
  readonly #byHow: Readonly<Record<'settle' | 'return' | 'fail' | 'discard', Settled>> = {
    settle: (consumer, number, tag) => this.#settled(consumer, number, tag, 'settle'),
    return: (consumer, number, tag) => this.#refused(consumer, number, tag, 'return'),
    fail: (consumer, number, tag) => this.#refused(consumer, number, tag, 'fail'),
    discard: (consumer, number, tag) => this.#refused(consumer, number, tag, 'discard'),
  };
  readonly #recover: Settled = (consumer, number) =>
    this.#ranges.add(consumer, number, this.#isOfStream(consumer) ? 'settle' : 'return');

  constructor(context: ChannelContext) {
    this.#context = context;
    this.#ranges = new SettleRanges(context.session);
  }

  /** The queue that receives replies to this channel. */
  get replyTo(): string | undefined {
    return this.#replies?.queue;
  }

  /** Passes the collected settlements on to the broker. */
  flushSettlements(): void {
    this.#ranges.flush();
  }

  deliver(delivery: Delivery): void {
    const consumer =
      this.#lastConsumer?.handle === delivery.consumer ? this.#lastConsumer : this.#byHandle.get(delivery.consumer);
    if (consumer === undefined) {
      // The cancellation of the consumer has been answered, so the client does not expect this delivery.
      this.#context.session.settle(delivery.consumer, delivery.number, delivery.number, 'return');
      return;
    }
    this.#lastConsumer = consumer;
    if (consumer.filter !== undefined && delivery.offset !== NO_OFFSET && !consumer.filter(delivery.content)) {
      this.#context.session.refuse(consumer.handle, delivery.number);
      // The broker sends further messages only after a flush, which nothing else would request.
      this.#context.scheduleConfirms();
      return;
    }
    const sent =
      consumer.receipts === undefined ? this.#fitted(delivery) : this.#withReceipt(delivery, consumer.receipts);
    const frameBytes = this.#context.writer.frameBytesMissing(sent);
    if (frameBytes !== undefined) {
      this.#refuse(consumer, delivery, frameBytes);
      return;
    }
    if (consumer.owesConsumeOk) this.#writeConsumeOk(consumer);
    const tag = consumer.isAutoAck ? this.#ledger.skip() : this.#ledger.add(consumer.handle, delivery.number);
    this.#context.writer.deliver(consumer.deliverHead, tag, sent);
  }

  /** Delivers a reply from the broker itself to this channel's direct reply-to consumer. It needs no permission, and no alarm blocks it. */
  deliverReply({ exchange, properties, body, bodyBytes }: AmqpPublish): void {
    if (this.#replies === undefined) return;
    const { consumer, queue: routingKey } = this.#replies;
    const delivery = { consumerTag: consumer.tag, deliveryTag: BigInt(this.#ledger.skip()), redelivered: false };
    const method = { name: 'basic.deliver', ...delivery, exchange, routingKey } as const;
    this.#context.writer.content(this.#context.number, method, properties, body, bodyBytes);
  }

  /**
   * The publisher may have copied the header of another delivery, so its value never reaches the client. Without a lease the header is
   * empty, and without room in the client's frame it is missing.
   */
  #withReceipt(delivery: Delivery, receipts: Receipts): Delivery {
    const value = delivery.receipt ? receipts.textOf(delivery.receipt) : '';
    const changed = (change: (headers: FieldTable) => FieldTable): Delivery => ({
      ...delivery,
      content: withChangedHeaders(delivery.content, change),
    });
    const named = this.#fitted(changed(headers => new Map([...headers, [RECEIPT_HEADER, { type: 'string', value }]])));
    if (this.#context.writer.frameBytesMissing(named) === undefined) return named;
    return this.#fitted(changed(headers => new Map([...headers].filter(([name]) => name !== RECEIPT_HEADER))));
  }

  /** Returns the delivery without its stack trace header if the headers exceed the client's frame size, which is often only 4 KiB. */
  #fitted(delivery: Delivery): Delivery {
    if (this.#context.writer.frameBytesMissing(delivery) === undefined) return delivery;
    return { ...delivery, content: withChangedHeaders(delivery.content, withoutStackTrace) };
  }

  #refuse(consumer: ChannelConsumer, delivery: Delivery, frameBytes: number): void {
    const text = this.#tooLarge(`a message of queue '${consumer.queue}' is not delivered`, frameBytes);
    if (!consumer.hasRefused) this.#context.warn(text);
    consumer.hasRefused = true;
    if (!this.#context.session.refuse(consumer.handle, delivery.number)) {
      this.#context.fail(amqpError('precondition-failed', `too many such messages: ${text}`));
    }
  }

  #tooLarge(what: string, frameBytes: number): string {
    const { frameBytesMax } = this.#context.writer;
    return `${what}: its header needs a frame of ${frameBytes} bytes, and the client's frame_max is ${frameBytesMax}`;
  }

  /** Called when the broker has cancelled the consumer. */
  cancelledByBroker(handle: ConsumerHandle): void {
    this.#ranges.forget(handle);
    this.#ledger.forget(handle);
    this.#context.transaction?.forget(handle);
    const consumer = this.#byHandle.get(handle);
    if (consumer === undefined) return;
    if (consumer.owesConsumeOk) this.#writeConsumeOk(consumer);
    this.#remove(consumer);
    if (!this.#context.wantsCancelNotify) return;
    const method = { name: 'basic.cancel', consumerTag: consumer.tag, noWait: true } as const;
    this.#context.writer.method(this.#context.number, method);
  }

  qos(method: MethodOf<'basic.qos'>): void {
    if (method.prefetchSize !== 0) {
      this.#context.fail(amqpError('not-implemented', `prefetch_size!=0 (${method.prefetchSize})`));
      return;
    }
    this.#context.session.setPrefetch(method.global ? 'session' : 'consumer', method.prefetchCount);
    this.#context.writer.method(this.#context.number, { name: 'basic.qos-ok' });
  }

  consume(method: MethodOf<'basic.consume'>): void {
    const queue = this.#context.queueNamed(method.queue);
    if (queue === undefined) return;
    if (this.#byTag.has(method.consumerTag)) {
      this.#context.fail(amqpError('not-allowed', `attempt to reuse consumer tag '${method.consumerTag}'`));
      return;
    }
    if (queue === REPLY_QUEUE && (!method.noAck || this.#replies !== undefined)) {
      const text = method.noAck ? 'reply consumer already set' : 'reply consumer cannot acknowledge';
      this.#context.fail(amqpError('precondition-failed', text));
      return;
    }
    if (queue === REPLY_QUEUE) {
      this.#consumeReplies(method);
      return;
    }
    const consumer = this.#add(method, queue);
    const answer = this.#context.session.consume({
      queue,
      consumer: consumer.handle,
      tag: consumer.tag,
      autoAck: method.noAck,
      exclusive: method.exclusive,
      arguments: method.arguments,
      window: undefined,
      ...(consumer.receipts && { leaseKey: consumer.receipts.key, renewsByHttp: true }),
    });
    this.#context.wait(answer, result => {
      if (!result.ok) {
        this.#remove(consumer);
        this.#context.fail(toAmqpError(result.error));
      } else if (consumer.owesConsumeOk) {
        this.#writeConsumeOk(consumer);
      }
    });
  }

  #consumeReplies(method: MethodOf<'basic.consume'>): void {
    const consumer = this.#add(method, REPLY_QUEUE);
    const { handle, tag } = consumer;
    this.#context.wait(this.#context.session.consumeReplies({ consumer: handle, tag }), result => {
      if (!result.ok) {
        this.#remove(consumer);
        this.#context.fail(toAmqpError(result.error));
        return;
      }
      this.#replies = { consumer, queue: result.value.queue };
      if (consumer.owesConsumeOk) this.#writeConsumeOk(consumer);
    });
  }

  #add(method: MethodOf<'basic.consume'>, queue: string): ChannelConsumer {
    const tag = method.consumerTag === '' ? `amq.ctag-${this.#context.generateName()}` : method.consumerTag;
    const wantsLease = asksForLease(method.arguments);
    this.keepsLeasesAtTimeout ||= keepsLeaseAtTimeout(method.arguments);
    const consumer: ChannelConsumer = {
      tag,
      queue,
      handle: this.#newHandle(),
      isAutoAck: method.noAck,
      deliverHead: deliverHead(this.#context.number, tag),
      filter: consumerFilter(method.arguments),
      receipts: wantsLease ? new Receipts(this.#context.receiptHolder, queue, this.#context.generateName()) : undefined,
      owesConsumeOk: !method.noWait,
      hasRefused: false,
    };
    // As in RabbitMQ, another consumer may have the tag of the consumer of replies.
    if (queue !== REPLY_QUEUE) this.#byTag.set(tag, consumer);
    this.#byHandle.set(consumer.handle, consumer);
    return consumer;
  }

  /** An unknown tag is answered, too, as in RabbitMQ. */
  cancel(method: MethodOf<'basic.cancel'>): void {
    const ofReplies = this.#replies?.consumer;
    const consumer = ofReplies?.tag === method.consumerTag ? ofReplies : this.#byTag.get(method.consumerTag);
    if (consumer === undefined) {
      this.#writeCancelOk(method);
      return;
    }
    this.#context.wait(this.#context.session.cancel(consumer.handle), () => {
      this.#remove(consumer);
      this.#writeCancelOk(method);
    });
  }

  get(method: MethodOf<'basic.get'>): void {
    const queue = this.#context.queueNamed(method.queue);
    if (queue === undefined) return;
    const consumer = this.#getHandle(queue);
    // With `noAck`, the message is settled only after it is known to fit into the client's frames.
    const answer = this.#context.session.get({ queue, autoAck: false, consumer });
    this.#context.wait(answer, result => this.#gotten(result, method.noAck));
  }

  held(tag: number): HeldDelivery | undefined {
    return this.#ledger.find(tag);
  }

  ack(tag: number, multiple: boolean): AmqpError | undefined {
    return this.#settleTag(tag, multiple, 'settle');
  }

  nack(tag: number, multiple: boolean, requeue: boolean): AmqpError | undefined {
    return this.#refuseTag(tag, multiple, requeue ? 'return' : 'discard');
  }

  /** Unlike basic.nack, basic.reject counts as a failure, as in RabbitMQ. */
  reject(tag: number, requeue: boolean): AmqpError | undefined {
    return this.#refuseTag(tag, false, requeue ? 'fail' : 'discard');
  }

  /** Returns all unsettled deliveries to their queues. */
  recover(): void {
    this.#ledger.settleAll(this.#recover);
    this.#ranges.flush();
  }

  commit(transaction: ChannelTransaction): void {
    transaction.commit(this.#ranges);
  }

  rollback(transaction: ChannelTransaction): void {
    transaction.rollback(this.#ledger);
  }

  /** A stream keeps its messages with any outcome, so each outcome counts as an acknowledgement, as in RabbitMQ. */
  #isOfStream(consumer: ConsumerHandle): boolean {
    return this.#context.session.checkReturn(consumer, 'a return') !== undefined;
  }

  #refused(consumer: ConsumerHandle, number: number, tag: number, how: SettleHow): void {
    this.#settled(consumer, number, tag, this.#isOfStream(consumer) ? 'settle' : how);
  }

  #settled(consumer: ConsumerHandle, number: number, tag: number, asked: SettleHow): void {
    const { transaction } = this.#context;
    const reported = asked === 'settle' ? this.#context.reasons.take(tag) : this.#reason;
    const isPostponed = reported?.pauseMs !== undefined && (asked === 'return' || asked === 'fail');
    const how = isPostponed ? 'spare' : asked === 'settle' && reported?.reason === NEUTRAL ? 'neutral' : asked;
    const failure = reported?.reason === NEUTRAL && !isPostponed ? undefined : reported;
    if (transaction === undefined) this.#ranges.add(consumer, number, how, failure);
    else transaction.holdSettlement({ tag, consumer, number, how, failure });
  }

  #refuseTag(tag: number, multiple: boolean, how: 'return' | 'fail' | 'discard'): AmqpError | undefined {
    const reported = this.#context.reasons.take(tag);
    this.#reason = multiple && reported !== undefined ? { reason: reported.reason } : reported;
    const error = this.#settleTag(tag, multiple, how);
    this.#reason = undefined;
    return error;
  }

  #settleTag(tag: number, multiple: boolean, how: 'settle' | 'return' | 'fail' | 'discard'): AmqpError | undefined {
    const settled = this.#byHow[how];
    if (!multiple) {
      if (this.#ledger.settle(tag, settled)) return undefined;
    } else if (tag === 0) {
      this.#ledger.settleAll(settled);
      return undefined;
    } else if (this.#ledger.has(tag)) {
      this.#ledger.settleUpTo(tag, settled);
      return undefined;
    }
    return amqpError('precondition-failed', `unknown delivery tag ${tag}`);
  }

  #gotten(result: Result<GetResult>, isAutoAck: boolean): void {
    const { number, writer } = this.#context;
    if (!result.ok) {
      this.#context.fail(toAmqpError(result.error));
    } else if (result.value.empty) {
      writer.method(number, { name: 'basic.get-empty' });
    } else {
      const { messagesLeft } = result.value;
      const delivery = this.#fitted(result.value.delivery);
      const frameBytes = writer.frameBytesMissing(delivery);
      if (frameBytes !== undefined) {
        this.#context.session.refuse(delivery.consumer, delivery.number);
        this.#context.fail(
          amqpError('precondition-failed', this.#tooLarge('the next message does not fit', frameBytes)),
        );
        return;
      }
      if (isAutoAck) this.#context.session.settle(delivery.consumer, delivery.number, delivery.number, 'take');
      const tag = isAutoAck ? this.#ledger.skip() : this.#ledger.add(delivery.consumer, delivery.number);
      writer.getOk(number, tag, delivery, messagesLeft);
    }
  }

  #writeConsumeOk(consumer: ChannelConsumer): void {
    consumer.owesConsumeOk = false;
    this.#context.writer.method(this.#context.number, { name: 'basic.consume-ok', consumerTag: consumer.tag });
  }

  #writeCancelOk(method: MethodOf<'basic.cancel'>): void {
    if (method.noWait) return;
    const answer = { name: 'basic.cancel-ok', consumerTag: method.consumerTag } as const;
    this.#context.writer.method(this.#context.number, answer);
  }

  #remove(consumer: ChannelConsumer): void {
    if (consumer.queue !== REPLY_QUEUE) this.#byTag.delete(consumer.tag);
    this.#byHandle.delete(consumer.handle);
    if (this.#lastConsumer === consumer) this.#lastConsumer = undefined;
    if (this.#replies?.consumer === consumer) this.#replies = undefined;
  }

  /** One handle per queue, because a handle's delivery numbers are counted by that queue. */
  #getHandle(queue: string): ConsumerHandle {
    let handle = this.#getHandles.get(queue);
    if (handle === undefined) {
      if (this.#getHandles.size === GET_HANDLES_MAX) this.#getHandles.clear();
      handle = this.#newHandle();
      this.#getHandles.set(queue, handle);
    }
    return handle;
  }

  #newHandle(): ConsumerHandle {
    assert(this.#nextHandle < GONE_CONSUMER, 'consumer handles of a channel are used up');
    return this.#nextHandle++;
  }
}
