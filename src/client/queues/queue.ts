import { CONSUME, type ConsumeOptions, type Consumer } from '../consuming/consumer.ts';
import type { Asker } from '../job-state/job-questions.ts';
import {
  cancelMessage,
  countUnfinished,
  type MessageState,
  messageResult,
  messageState,
  watchMessage,
} from '../job-state/message-state.ts';
import { mayBeUnawaited } from '../link/unawaited.ts';
import {
  abortSignal,
  checked,
  checkedLimits,
  flag,
  nonEmptyString,
  noOptions,
  record,
  shortString,
  string,
} from '../values/checks.ts';
import { invalid } from '../values/errors.ts';
import { table, toFields, type Value } from '../values/fields.ts';
import { type Body, PUBLISH, type PublishOptions } from '../values/outgoing.ts';
import type { Broker } from './broker.ts';
import { publishAll } from './publish-all.ts';

/** The options of `result` and `watch`, which wait for a job. */
export interface WaitOptions {
  /** A signal that ends the wait, such as `AbortSignal.timeout(5_000)`. The job itself is not affected. */
  readonly signal?: AbortSignal;
}

export const WAIT = { signal: abortSignal };

const idOf = (messageId: unknown): string => nonEmptyString('messageId', messageId);

/** A queue or a stream queue, as `Warren.queue` returns it. */
export class Queue {
  /** The name of the queue. */
  readonly name: string;
  readonly #broker: Broker;
  readonly #questions: Asker;

  constructor(broker: Broker, name: string, questions: Asker = broker.questions) {
    this.#questions = questions;
    this.#broker = broker;
    this.name = name;
  }

  /**
   * Publishes a message to this queue. Resolves when it is stored: in a durable queue, on disk on a majority of the replicas. If the
   * connection breaks, the client sends the message again without creating a duplicate.
   */
  publish(body: Body, options?: PublishOptions): Promise<void> {
    return mayBeUnawaited('publish', this.#broker.publish('', this.name, body, options), this.#broker.link.notices);
  }

  /** Publishes each item as a message, as fast as the cluster accepts them. Resolves with their number when all are stored. */
  publishAll(bodies: Iterable<Body> | AsyncIterable<Body>, options?: PublishOptions): Promise<number> {
    return mayBeUnawaited('publishAll', this.#publishAll(bodies, options), this.#broker.link.notices);
  }

  async #publishAll(bodies: Iterable<Body> | AsyncIterable<Body>, options?: PublishOptions): Promise<number> {
    const common = checked<PublishOptions>('publishAll', options, PUBLISH);
    return publishAll(bodies, (body, _, onSend) => {
      const confirm = this.#broker.publish('', this.name, body, common);
      onSend(confirm);
      return confirm;
    });
  }

  /** Returns a consumer, over which you iterate to receive messages: `for await (const message of queue.consume())`. */
  consume(options?: ConsumeOptions): Consumer {
    return this.#broker.consume(this.name, checked<ConsumeOptions>('consume', options, CONSUME));
  }

  /** Binds the queue to an exchange, so that it receives the messages that match the routing key or the arguments. */
  async bind(
    exchange: string,
    routingKey?: string,
    args?: Readonly<Record<string, Value>>,
    ...none: []
  ): Promise<void> {
    noOptions('bind', none);
    await this.#broker.link.call('bindQueue', this.#binding(exchange, routingKey, args));
  }

  /** Removes the binding that `bind` has created with the same exchange, routing key and arguments. */
  async unbind(
    exchange: string,
    routingKey?: string,
    args?: Readonly<Record<string, Value>>,
    ...none: []
  ): Promise<void> {
    noOptions('unbind', none);
    await this.#broker.link.call('unbindQueue', this.#binding(exchange, routingKey, args));
  }

  #binding(exchange: unknown, routingKey: unknown, args: unknown) {
    return {
      queue: this.name,
      exchange: shortString('exchange', exchange),
      routingKey: shortString('routingKey', routingKey ?? ''),
      arguments: toFields(table('arguments', args ?? {})),
    };
  }

  /** Returns the number of messages that are ready for delivery, and the number of consumers. */
  async count(...none: []): Promise<{ readonly messages: number; readonly consumers: number }> {
    noOptions('count', none);
    const { messageCount, consumerCount } = await this.#broker.link.call('describeQueue', { name: this.name });
    return { messages: Number(messageCount), consumers: consumerCount };
  }

  /** Counts the messages in the queue that have all these header values, including delayed and unacknowledged messages. */
  async countUnfinished(headers: Readonly<Record<string, string>>): Promise<number> {
    const where = record<typeof headers>('headers', headers ?? {});
    for (const [name, value] of Object.entries<unknown>(where)) {
      if (value == null) throw invalid(`the header '${name}' has no value`);
      if (typeof value === 'number') string(`the header '${name}'`, value);
    }
    return countUnfinished(this.#broker.link, this.name, where);
  }

  /** Returns the current state of the message with this id. The queue must record message states (its option `track`). */
  async status(messageId: string, ...none: []): Promise<MessageState> {
    noOptions('status', none);
    return messageState(this.#questions, this.name, idOf(messageId));
  }

  /**
   * Yields the current state of a message, and then each change until the message has left the queue or the signal is aborted. States that
   * last only a few milliseconds can be skipped. The queue must record message states (its option `track`).
   */
  watch(messageId: string, options?: WaitOptions): AsyncGenerator<MessageState, void, undefined> {
    const { signal } = checked<WaitOptions>('watch', options, WAIT);
    return watchMessage(this.#questions, this.name, idOf(messageId), signal);
  }

  /**
   * Waits until the message is acknowledged, and returns the result that its consumer has passed to `ack`. Rejects with `NO_RESULT` if the
   * message is unknown or leaves the queue in another way, or if the result could not be stored, and with `ABORTED` if the signal is aborted.
   * The queue must record message states (its option `track`).
   */
  async result(messageId: string, options?: WaitOptions): Promise<unknown> {
    const { signal } = checked<WaitOptions>('result', options, WAIT);
    return messageResult(this.#questions, this.name, idOf(messageId), signal);
  }

  /**
   * Cancels the message with this id, and returns its new state. A waiting message is deleted, and one that is being processed is not
   * retried. If it has already failed, it is deleted from the dead-letter queue. The queue must record message states (its option `track`).
   */
  cancel(messageId: string, ...none: []): Promise<MessageState> {
    const cancel = async (): Promise<MessageState> => {
      noOptions('cancel', none);
      return cancelMessage(this.#questions, this.name, idOf(messageId));
    };
    return mayBeUnawaited('cancel', cancel(), this.#broker.link.notices);
  }

  /** Deletes all waiting messages, including delayed ones. Unacknowledged messages are not affected. */
  async purge(...none: []): Promise<void> {
    if (none.length > 0) throw invalid('purge takes no arguments: it deletes all waiting messages');
    await this.#broker.link.call('purgeQueue', { name: this.name });
  }

  /**
   * Deletes the queue with its messages. It rejects instead if `ifUnused` is set and the queue has consumers, or if `ifEmpty` is set and
   * it has messages.
   */
  async delete(options?: { readonly ifUnused?: boolean; readonly ifEmpty?: boolean }): Promise<void> {
    const conditions = checkedLimits<{ ifUnused?: boolean; ifEmpty?: boolean }>('delete', options, {
      ifUnused: flag,
      ifEmpty: flag,
    });
    await this.#broker.link.call('deleteQueue', { name: this.name, ...conditions });
  }
}
