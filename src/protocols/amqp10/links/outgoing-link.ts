import {
  type ClientEnd,
  type ConsumerHandle,
  type Delivery,
  type HeldDelivery,
  isRefusal,
  NOTES_BYTES_MAX,
} from '../../../broker/port/broker.ts';
import { ReusedPublish } from '../../../broker/port/reused-publish.ts';
import { encodeProperties } from '../../../message/properties.ts';
import { Settlements } from '../../socket/settlements.ts';
import { type Fault, fault } from '../codec/errors.ts';
import type { Flow } from '../codec/performatives.ts';
import type { Entry } from '../codec/value.ts';
import { toPayload } from '../messages/delivered-message.ts';
import type { MessageFilter } from '../messages/message-filter.ts';
import { type DeliveredNotes, noteHeaders, notesOf } from '../messages/noted-annotations.ts';
import { fromBrokerError } from './broker-faults.ts';
import type { Link, LinkHost } from './link.ts';
import type { Settling } from './outcomes.ts';
import type { OutgoingTransfers } from './outgoing-transfers.ts';
import { next, remaining } from './serial.ts';
import type { UnsettledDeliveries, UnsettledDelivery } from './unsettled-deliveries.ts';

/**
 * The failure reason with which messages are requeued when their link ends with an error. Without a reason, the requeue would count as a
 * graceful shutdown, because the consumer is cancelled first.
 */
const LINK_FAILED = { reason: 'the link ended with an error' };
const NO_CAPACITY = fault(
  'amqp:resource-limit-exceeded',
  'the annotations of a message are not stored: too many messages of its shard have annotations or progress',
);

export interface OutgoingLinkOptions {
  readonly handle: number;
  readonly consumer: ConsumerHandle;
  readonly queue: string;
  /** Whether deliveries are sent as settled. */
  readonly isSettled: boolean;
  /** The largest message that the client accepts; 0 for any. */
  readonly messageBytesMax: number;
  /** Selects the messages of a stream. */
  readonly filter: MessageFilter | undefined;
}

/** A link on which a client consumes. */
export class OutgoingLink implements Link {
  readonly #options: OutgoingLinkOptions;
  readonly #host: LinkHost;
  readonly #transfers: OutgoingTransfers;
  readonly #unsettled: UnsettledDeliveries;
  readonly #settlements: Settlements;
  /** The number of sent messages, plus the credit that ended with a drain. */
  #deliveryCount = 0;
  /** The number of messages that the client still accepts. */
  #credit = 0;
  #isClosing = false;

  constructor(
    options: OutgoingLinkOptions,
    host: LinkHost,
    transfers: OutgoingTransfers,
    unsettled: UnsettledDeliveries,
  ) {
    this.#options = options;
    this.#host = host;
    this.#transfers = transfers;
    this.#unsettled = unsettled;
    this.#settlements = new Settlements(host.broker);
  }

  get queue(): string {
    return this.#options.queue;
  }

  flow({ deliveryCount = 0, linkCredit, drain, echo }: Flow): void {
    if (linkCredit === undefined) {
      if (echo) this.#tell(false);
      return;
    }
    this.#credit = Math.max(0, remaining(linkCredit, deliveryCount, this.#deliveryCount));
    const { consumer } = this.#options;
    if (!drain) {
      this.#host.broker.setCredit(consumer, this.#credit);
      if (echo) this.#tell(false);
    } else if (this.#credit === 0) this.#tell(true);
    else this.#host.broker.setCredit(consumer, this.#credit, () => this.#drained());
  }

  /** The queue has no more messages, so the remaining credit ends. */
  #drained(): void {
    this.#deliveryCount = next(this.#deliveryCount, this.#credit);
    this.#credit = 0;
    this.#tell(true);
  }

  #tell(drain: boolean): void {
    const state = { handle: this.#options.handle, deliveryCount: this.#deliveryCount, credit: this.#credit, drain };
    this.#transfers.afterwards(() => {
      if (!this.#isClosing) this.#host.flow(state);
    });
  }

  deliver(delivery: Delivery): void {
    const { handle, consumer, isSettled, messageBytesMax, filter } = this.#options;
    if (this.#isClosing) {
      this.#host.broker.refuse(consumer, delivery.number);
      return;
    }
    if (filter?.accepts(delivery) === false) {
      this.#host.broker.refuse(consumer, delivery.number);
      this.#host.skipped();
      return;
    }
    const payload = toPayload(delivery);
    if (messageBytesMax > 0 && payload.length > messageBytesMax) {
      if (this.#host.broker.refuse(consumer, delivery.number)) return;
      const text = `too many messages of queue '${this.queue}' have more than ${messageBytesMax} bytes`;
      this.#host.detach(handle, fault('amqp:link:message-size-exceeded', text));
      return;
    }
    this.#deliveryCount = next(this.#deliveryCount);
    this.#credit = Math.max(0, this.#credit - 1);
    // A message without an earlier consumer has no notes.
    const notes = delivery.redelivered && !isSettled ? notesOf(delivery) : undefined;
    this.#transfers.send(handle, isSettled ? undefined : { link: this, number: delivery.number, notes }, payload);
  }

  settle({ number, notes }: UnsettledDelivery, { how, failure, annotations }: Settling): void {
    const { consumer } = this.#options;
    // Streams keep their messages with any outcome.
    const isKept = how !== 'settle' && this.#host.broker.checkReturn(consumer, how) !== undefined;
    if (annotations !== undefined && !isKept) this.#annotate(annotate({ consumer, number }, annotations, notes));
    this.#settlements.add(consumer, number, isKept ? 'settle' : how, isKept ? undefined : failure);
  }

  /** If the message cannot get its annotations, the link ends with the reason. */
  #annotate(publish: ReusedPublish | Fault): void {
    const { handle } = this.#options;
    if ('condition' in publish) {
      this.#host.detach(handle, publish);
      return;
    }
    const result = this.#host.broker.publish(publish, end => {
      if (isRefusal(end) && !this.#isClosing) this.#host.detach(handle, NO_CAPACITY);
    });
    if (typeof result !== 'string') this.#host.detach(handle, fromBrokerError(result));
  }

  flushSettlements(): void {
    this.#settlements.flush();
  }

  /** Called when the broker has cancelled the consumer and taken back its messages. */
  cancelled(): void {
    this.#settlements.forget(this.#options.consumer);
    this.#transfers.withdraw(this.#options.handle);
    this.#unsettled.take(this);
    this.#isClosing = true;
  }

  async close(end: ClientEnd): Promise<void> {
    const { consumer, handle } = this.#options;
    if (this.#isClosing) return;
    this.#isClosing = true;
    const unseen = this.#transfers.withdraw(handle).map(({ number }) => number);
    this.#settlements.flush();
    await this.#host.broker.cancel(consumer);
    for (const number of unseen) this.#settlements.add(consumer, number, 'spare');
    for (const number of this.#unsettled.take(this)) {
      if (end === 'orderly') this.#settlements.add(consumer, number, 'end');
      else this.#settlements.add(consumer, number, 'return', LINK_FAILED);
    }
    this.#settlements.flush();
  }
}

/** Attaches annotations to a delivered message. */
class Annotations extends ReusedPublish {
  readonly headers = () => undefined;
  readonly property = () => undefined;
}

/**
 * Returns what to publish so that the next consumer of a message receives these annotations, together with earlier ones. All annotations
 * share a limit with the progress of the message.
 */
function annotate(
  { consumer, number }: HeldDelivery,
  annotations: readonly Entry[],
  { annotations: earlier, progressBytes }: DeliveredNotes = { annotations: [], progressBytes: 0 },
): ReusedPublish | Fault {
  const { headers, bytes } = noteHeaders(annotations, earlier);
  if (bytes + progressBytes > NOTES_BYTES_MAX) {
    const text = `the annotations and the progress of a message have ${bytes + progressBytes} bytes together`;
    return fault('amqp:resource-limit-exceeded', `${text}; at most ${NOTES_BYTES_MAX}`);
  }
  const publish = new Annotations();
  publish.properties = encodeProperties({ headers });
  publish.resultOf = { consumer, number, note: 'annotations' };
  return publish;
}
