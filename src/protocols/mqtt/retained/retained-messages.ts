import { InternalClient } from '../../../broker/internal/internal-client.ts';
import { LONG_RETAINED_PREFIX, RETAINED_PREFIX } from '../../../broker/internal/mqtt-queues.ts';
import type { BrokerSession, Delivery, InternalBroker, Result } from '../../../broker/port/broker.ts';
import { concatBytes } from '../../../lib/bytes.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';
import { decodeMessageBlock } from '../../../message/message-block.ts';
import { decodeProperties } from '../../../message/properties.ts';
import { fromBrokerError } from '../messages/broker-errors.ts';
import { textHeader, withHeaders } from '../messages/delivered-message.ts';
import { beginningIn, nameFor } from '../messages/long-names.ts';
import { Header } from '../messages/message-mapping.ts';
import { copyFor } from '../messages/session-copies.ts';
import { type MqttError, mqttError, Reason } from '../packets/spec.ts';
import { hasWildcard, matches, mayMatch } from '../packets/topics.ts';

/** The smallest limit, because a stream always keeps its last message. */
const ARGUMENTS: FieldTable = new Map<string, FieldValue>([
  ['x-queue-type', { type: 'string', value: 'stream' }],
  ['x-max-length-bytes', { type: 'int32', value: 1 }],
]);
const FROM_LAST: FieldTable = new Map<string, FieldValue>([['x-stream-offset', { type: 'string', value: 'last' }]]);
/** The maximum number of streams that are read at the same time for one subscription. */
const READ_TOGETHER = 50;
/** The number of new topics between two checks of the limit. */
const COUNT_EVERY = 100;

/** A request for the retained messages of a new subscription. */
export interface RetainedRequest {
  readonly filter: string;
  /** The queue of the client's session. */
  readonly queue: string;
  /** Excludes the messages of this client [MQTT-3.8.3-3]. */
  readonly notFrom: string | undefined;
}

/** A retained message. Its properties name the publisher. */
export interface RetainedMessage {
  /** The encoded properties of AMQP. */
  readonly properties: Uint8Array;
  readonly payload: Uint8Array;
}

export interface RetainedMessagesOptions {
  readonly vhost: string;
  readonly topicsMax: number;
}

export interface RetainedMessagesDependencies {
  readonly broker: InternalBroker;
  readonly nowSeconds: () => number;
}

/**
 * The retained messages of a virtual host. Each topic has a stream that keeps one message, so it is replicated, available on all nodes, and
 * as fast to replace as any publish.
 */
export class RetainedMessages {
  readonly #options: RetainedMessagesOptions;
  readonly #deps: RetainedMessagesDependencies;
  #opening: Promise<Result<InternalClient>> | undefined;
  readonly #changes = new Map<string, Change>();
  #newTopics = 0;

  constructor(options: RetainedMessagesOptions, deps: RetainedMessagesDependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  /**
   * Resolves when the message, or a later one of its topic, is stored. An empty message removes the retained one [MQTT-3.3.1-6]. Each topic
   * has one change in progress; of the waiting ones only the last is stored.
   */
  set(topic: string, message: RetainedMessage): Promise<MqttError | undefined> {
    return new Promise(resolve => {
      const change = this.#changes.get(topic);
      if (change !== undefined) {
        change.message = message;
        change.waiting.push(resolve);
        return;
      }
      const first: Change = { message, waiting: [resolve] };
      this.#changes.set(topic, first);
      void this.#change(topic, first);
    });
  }

  /**
   * Publishes copies of all matching messages to a client's queue, including those that were set before this call. Returns the number of
   * copies.
   */
  async send(request: RetainedRequest): Promise<number> {
    const { filter } = request;
    const coming = [...this.#changes].filter(([topic]) => matches(filter, topic));
    await Promise.all(coming.map(([, { waiting }]) => new Promise(resolve => waiting.push(resolve))));
    const opened = await this.#open();
    if (!opened.ok) return 0;
    const streams = findStreams(opened.value.session, filter);
    let sent = 0;
    for (let at = 0; at < streams.length; at += READ_TOGETHER) {
      const some = streams.slice(at, at + READ_TOGETHER).map(stream => this.#copy(opened.value, stream, request));
      sent += (await Promise.all(some)).filter(isSent => isSent).length;
    }
    return sent;
  }

  async #change(topic: string, change: Change): Promise<void> {
    while (change.message !== undefined) {
      const { message, waiting } = change;
      change.message = undefined;
      change.waiting = [];
      const opened = await this.#open();
      const error = opened.ok ? await this.#store(opened.value, topic, message) : fromBrokerError(opened.error);
      for (const resolve of waiting) resolve(error);
    }
    this.#changes.delete(topic);
    for (const resolve of change.waiting) resolve(undefined);
  }

  async #store(
    opened: InternalClient,
    topic: string,
    { properties, payload }: RetainedMessage,
  ): Promise<MqttError | undefined> {
    const { session } = opened;
    const name = streamOf(topic);
    if (payload.length === 0) {
      const deleted = await session.deleteQueue({ name, ifUnused: false, ifEmpty: false });
      return deleted.ok ? undefined : fromBrokerError(deleted.error);
    }
    const stored = topicIn(name) === undefined ? withHeaders(properties, { [Header.copyTopic]: topic }) : properties;
    for (;;) {
      if (!session.bindings(name).ok) {
        const error = this.#checkCount(opened) ?? (await declare(session, name));
        if (error !== undefined) return error;
      }
      const message = {
        exchange: '',
        routingKey: name,
        properties: stored,
        body: [payload],
        bodyBytes: payload.length,
      };
      const published = await opened.publish(message);
      // Another node has deleted the stream.
      if (published !== 'gone') return published === 'safe' ? undefined : fromBrokerError(published);
    }
  }

  #checkCount({ session }: InternalClient): MqttError | undefined {
    if (this.#newTopics++ % COUNT_EVERY > 0) return undefined;
    const { vhost, topicsMax } = this.#options;
    if (countStreams(session) < topicsMax) return undefined;
    this.#newTopics = 0;
    const text = `vhost '${vhost}' has retained messages of ${topicsMax} topics, the maximum`;
    return mqttError(Reason.quotaExceeded, text);
  }

  async #copy(opened: InternalClient, stream: string, { filter, queue, notFrom }: RetainedRequest): Promise<boolean> {
    const message = await readLast(opened, stream);
    if (message === undefined) return false;
    const { properties, payload } = message;
    const basic = decodeProperties(properties)!;
    const topic = topicIn(stream) ?? textHeader(basic, Header.copyTopic);
    if (topic === undefined || !matches(filter, topic)) return false;
    if (notFrom !== undefined && textHeader(basic, Header.publisher) === notFrom) return false;
    const copy = copyFor(queue, { topic, filter }, { properties, body: [payload] }, this.#deps.nowSeconds);
    return copy !== undefined && (await opened.publish(copy)) === 'safe';
  }

  async #open(): Promise<Result<InternalClient>> {
    this.#opening ??= InternalClient.open(this.#deps.broker, { vhost: this.#options.vhost }, () => {
      this.#opening = undefined;
    }).then(opened => {
      if (!opened.ok) this.#opening = undefined;
      return opened;
    });
    return this.#opening;
  }
}

interface Change {
  /** Undefined while the message is being stored. */
  message: RetainedMessage | undefined;
  /** Callers that wait until all earlier messages are stored. */
  waiting: ((error: MqttError | undefined) => void)[];
}

async function declare(session: BrokerSession, name: string): Promise<MqttError | undefined> {
  const flags = { passive: false, durable: true, exclusive: false, autoDelete: false };
  const declared = await session.declareQueue({ name, ...flags, arguments: ARGUMENTS });
  return declared.ok ? undefined : fromBrokerError(declared.error);
}

/** Reads the last message of a stream, if there is one. */
async function readLast(opened: InternalClient, queue: string): Promise<RetainedMessage | undefined> {
  const flags = { passive: true, durable: true, exclusive: false, autoDelete: false };
  const counted = await opened.session.declareQueue({ name: queue, ...flags, arguments: ARGUMENTS });
  if (!counted.ok || counted.value.messageCount === 0) return undefined;
  return new Promise(resolve => {
    const take = ({ consumer, number, content, more }: Delivery): void => {
      const { properties, body } = decodeMessageBlock(content);
      resolve({ properties: properties.slice(), payload: concatBytes([body, ...more]) });
      opened.session.settle(consumer, number, number, 'settle');
      void opened.cancel(consumer);
    };
    void opened.consume({ queue, arguments: FROM_LAST, window: 1 }, take).then(consumed => {
      if (!consumed.ok) resolve(undefined);
    });
  });
}

const streamOf = (topic: string): string => nameFor(topic, RETAINED_PREFIX, LONG_RETAINED_PREFIX);

/** The topic in a stream's name. Undefined if it did not fit. */
const topicIn = (stream: string): string | undefined =>
  stream.startsWith(RETAINED_PREFIX) ? stream.slice(RETAINED_PREFIX.length) : undefined;

const countStreams = (session: BrokerSession): number =>
  session.queuesNamed(RETAINED_PREFIX).length + session.queuesNamed(LONG_RETAINED_PREFIX).length;

/** The streams that may have a message for this filter. */
function findStreams(session: BrokerSession, filter: string): readonly string[] {
  if (!hasWildcard(filter)) {
    const stream = streamOf(filter);
    return session.bindings(stream).ok ? [stream] : [];
  }
  return [
    ...session.queuesNamed(RETAINED_PREFIX).filter(name => matches(filter, topicIn(name)!)),
    ...session
      .queuesNamed(LONG_RETAINED_PREFIX)
      .filter(name => mayMatch(filter, beginningIn(name, LONG_RETAINED_PREFIX))),
  ];
}
