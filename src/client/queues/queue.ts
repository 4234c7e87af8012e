import { CONSUME, type ConsumeOptions, type Consumer } from '../consuming/consumer.ts';
import {
  cancelMessage,
  countUnfinished,
  type MessageState,
  messageResult,
  messageState,
  watchMessage,
} from '../job-state/message-state.ts';
import { abortSignal, flag, nonEmptyText, record, shortText } from '../values/checks.ts';
import { table, toFields, type Value } from '../values/fields.ts';
import { type Body, PUBLISH, type PublishOptions } from '../values/outgoing.ts';
import type { Broker } from './broker.ts';
import { publishAll } from './publish-all.ts';

/** The options of a call that waits. */
export interface WaitOptions {
  /** Ends the wait, for example `AbortSignal.timeout(5_000)`. */
  readonly signal?: AbortSignal;
}

export const WAIT = { signal: abortSignal };

const idOf = (messageId: unknown): string => nonEmptyText('messageId', messageId);

/** A queue or a stream of the cluster. */
export class Queue {
  readonly name: string;
  readonly #broker: Broker;

  constructor(broker: Broker, name: string) {
    this.#broker = broker;
    this.name = name;
  }

  /** Resolves when the message is on disk on a majority of the queue's replicas, also after broken connections. */
  publish(body: Body, options?: PublishOptions): Promise<void> {
    return this.#broker.publish('', this.name, body, options);
  }

  /** Publishes all messages as fast as the cluster stores them. Resolves with their number when all are stored. */
  async publishAll(bodies: Iterable<Body> | AsyncIterable<Body>, options?: PublishOptions): Promise<number> {
    const common = this.#broker.options('publishAll', options, PUBLISH);
    return publishAll(bodies, body => this.publish(body, common));
  }

  /** `for await (const message of queue.consume())` */
  consume(options?: ConsumeOptions): Consumer {
    return this.#broker.consume(this.name, this.#broker.options('consume', options, CONSUME));
  }

  /** Binds the queue: it receives messages of the exchange with a matching routing key. */
  async bind(exchange: string, routingKey?: string, args?: Readonly<Record<string, Value>>): Promise<void> {
    await this.#broker.link.call('bindQueue', this.#binding(exchange, routingKey, args));
  }

  /** Removes the binding with these values. */
  async unbind(exchange: string, routingKey?: string, args?: Readonly<Record<string, Value>>): Promise<void> {
    await this.#broker.link.call('unbindQueue', this.#binding(exchange, routingKey, args));
  }

  #binding(exchange: unknown, routingKey: unknown, args: unknown) {
    return {
      queue: this.name,
      exchange: shortText('exchange', exchange),
      routingKey: shortText('routingKey', routingKey ?? ''),
      arguments: toFields(table('arguments', args ?? {}, this.#broker.link.notices.warn) ?? {}),
    };
  }

  /** The numbers of ready messages and of consumers. */
  async count(): Promise<{ readonly messages: number; readonly consumers: number }> {
    const { messageCount, consumerCount } = await this.#broker.link.call('describeQueue', { name: this.name });
    return { messages: Number(messageCount), consumers: consumerCount };
  }

  /** The number of messages with these headers in the queue, including those that wait for a retry or are with a consumer. */
  async countUnfinished(headers: Readonly<Record<string, string>>): Promise<number> {
    return countUnfinished(this.#broker.link, this.name, record('headers', headers ?? {}));
  }

  /** The state of a message by its id. The queue needs the option `track`. */
  async status(messageId: string): Promise<MessageState> {
    return messageState(this.#broker.questions, this.name, idOf(messageId));
  }

  /**
   * `for await (const state of queue.watch(id))`: the present state of a message, and each further one until it has ended. Continues on another
   * node after a failure. States of a few milliseconds may be missing. The signal ends the loop.
   */
  watch(messageId: string, options?: WaitOptions): AsyncGenerator<MessageState, void, undefined> {
    const { signal } = this.#broker.options('watch', options, WAIT);
    return watchMessage(this.#broker.questions, this.name, idOf(messageId), signal);
  }

  /**
   * Waits until the message is done, and returns the result that its consumer has given with `ack`. Rejects with `NO_RESULT` if it has ended
   * in another way, and with `ABORTED` when the signal ends the wait.
   */
  async result(messageId: string, options?: WaitOptions): Promise<unknown> {
    const { signal } = this.#broker.options('result', options, WAIT);
    return messageResult(this.#broker, this.name, idOf(messageId), signal);
  }

  /**
   * Cancels a message by its id, and returns its state. A waiting message is deleted; one that a consumer has is not delivered again. The
   * dead letter of a failed one is deleted, too, and counted in `deletedDeadLetters`.
   */
  async cancel(messageId: string): Promise<MessageState> {
    return cancelMessage(this.#broker.questions, this.name, idOf(messageId));
  }

  /** Deletes all ready messages. */
  async purge(): Promise<void> {
    await this.#broker.link.call('purgeQueue', { name: this.name });
  }

  /** Deletes the queue with its messages. */
  async delete(options?: { readonly ifUnused?: boolean; readonly ifEmpty?: boolean }): Promise<void> {
    const conditions = this.#broker.options('delete', options, { ifUnused: flag, ifEmpty: flag });
    await this.#broker.link.call('deleteQueue', { name: this.name, ...conditions });
  }
}
