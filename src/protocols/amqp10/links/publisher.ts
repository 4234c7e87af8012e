import { isName } from '../../../broker/arguments/argument-values.ts';
import { type Fault, fault } from '../codec/errors.ts';
import { PublishedMessage } from '../messages/published-message.ts';
import { type Address, aim, parseAddress } from './addresses.ts';
import { fromBrokerError, queueDeleted } from './broker-faults.ts';
import type { MessageReceiver } from './incoming-link.ts';
import type { LinkHost } from './link.ts';
import { RELEASED, rejected } from './outcomes.ts';
import type { PublishOutcomes } from './publish-outcomes.ts';

/** Publishes the messages of a link. */
export class Publisher implements MessageReceiver {
  readonly #handle: number;
  /** Undefined if each message has its own address. */
  readonly #target: Address | undefined;
  readonly #host: LinkHost;
  readonly #outcomes: PublishOutcomes;
  readonly #message = new PublishedMessage();
  /** The address in the last message, and its parsed form. */
  #to = '';
  #parsedTo: Address | Fault = fault('amqp:invalid-field', 'the message has no address');

  constructor(handle: number, target: Address | undefined, host: LinkHost, outcomes: PublishOutcomes) {
    this.#handle = handle;
    this.#target = target;
    this.#host = host;
    this.#outcomes = outcomes;
  }

  receive(delivery: number, isSettled: boolean, bytes: Uint8Array): undefined {
    const message = this.#message;
    const { connection, limits } = this.#host;
    const wrong = message.read(bytes, limits.headBytesMax, connection) ?? this.#address(message);
    if (wrong !== undefined) this.#refuse(delivery, isSettled, wrong);
    else this.#publish(delivery, isSettled);
    message.release();
    return undefined;
  }

  /** Sets the exchange and the key of a message. */
  #address(message: PublishedMessage): Fault | undefined {
    let address = this.#target;
    if (address === undefined) {
      const { to } = message;
      if (to === undefined) return fault('amqp:invalid-field', "the message has no address: set 'to'");
      if (to !== this.#to) {
        this.#to = to;
        this.#parsedTo = parseAddress(to);
      }
      if ('condition' in this.#parsedTo) return this.#parsedTo;
      address = this.#parsedTo;
    }
    aim(message, address);
    const isLong = address.kind === 'exchange' && address.key === undefined && !isName(message.subject);
    return isLong ? fault('amqp:invalid-field', 'the subject is too long for a routing key') : undefined;
  }

  #publish(delivery: number, isSettled: boolean): void {
    const message = this.#message;
    const sequence = isSettled ? 0 : this.#outcomes.add(delivery);
    message.sequence = sequence;
    const result = this.#host.broker.publish(message);
    if (result === 'routed') return;
    const target = this.#target;
    if (result === 'unroutable') {
      if (!isSettled) this.#outcomes.decided(sequence, sequence, RELEASED);
      if (target?.kind === 'queue') this.#detach(queueDeleted(target.name));
      return;
    }
    const error = fromBrokerError(result);
    const isGone = target !== undefined && result.code === 'no-exchange';
    if (!isSettled) this.#outcomes.decided(sequence, sequence, isGone ? RELEASED : rejected(error));
    if (isSettled || isGone || (target !== undefined && result.code === 'access-refused')) this.#detach(error);
  }

  /** If the message was sent as settled, the client can only learn of the error when the link ends. */
  #refuse(delivery: number, isSettled: boolean, error: Fault): void {
    if (isSettled) {
      this.#detach(error);
      return;
    }
    const sequence = this.#outcomes.add(delivery);
    this.#outcomes.decided(sequence, sequence, rejected(error));
  }

  #detach(error: Fault): void {
    this.#host.detach(this.#handle, error);
  }
}
