// Generated from src/broker/arguments/queue-arguments.ts by `npm run generate`.

/** The arguments of a queue. */
export interface QueueArgumentOptions {
  /** `stream` keeps messages after they are consumed. `quorum` and `classic` are the same type; it is replicated if the queue is durable. */
  readonly type?: 'classic' | 'quorum' | 'stream';
  /** The queue is deleted when it has been unused for this time. */
  readonly expiresMs?: number;
  /** Maximum time for which a message stays in the queue. */
  readonly messageTtlMs?: number;
  /** The exchange to which dead letters are sent: messages that are rejected, expired, above the length limit, or delivered too often. An empty string is the default exchange. */
  readonly deadLetterExchange?: string;
  /** The routing key of dead letters, instead of their own. */
  readonly deadLetterRoutingKey?: string;
  /** With `at-most-once`, a dead letter that has no route or no room is dropped; otherwise it stays in the queue until it can be sent. */
  readonly deadLetterStrategy?: 'at-most-once' | 'at-least-once';
  /** The maximum number of messages that no consumer has, including those that wait for a retry. */
  readonly maxMessages?: number;
  /** The maximum size of the messages that no consumer has, including those that wait for a retry. Streams delete their oldest messages above it, but never the newest one. */
  readonly maxBytes?: number;
  /** Messages with a higher priority, up to this one, are delivered first. 0 means no priorities. Default: 31 in quorum queues, otherwise 0. */
  readonly maxPriority?: number;
  /** The behaviour of a full queue: drop its oldest message (default) or refuse new ones. */
  readonly whenFull?: 'drop-head' | 'reject-publish' | 'reject-publish-dlx';
  /** Only one consumer receives messages; the next one takes over when it ends. */
  readonly singleActiveConsumer?: boolean;
  /** The maximum number of retries; the message is then dead-lettered. A negative number means no limit. */
  readonly deliveryLimit?: number;
  /** The requeued messages that are delayed: `all`, those that were `returned`, those that have `failed`, or none (`disabled`). With a type, failures are counted as in RabbitMQ. */
  readonly retryType?: 'disabled' | 'all' | 'returned' | 'failed';
  /** The delay before the first retry. Without it, messages are retried at once. */
  readonly retryAfterMs?: number;
  /** The maximum delay before a retry. Default: one year, or the first delay if there is a type and no multiplier. */
  readonly retryAfterMsMax?: number;
  /** The factor between one delay and the next, a whole number. Without it, the first delay is added each time: 5, 10, 15 seconds. */
  readonly retryMultiplier?: number;
  /** The random part of each delay in percent, so that messages that failed together are not retried together. */
  readonly retryJitter?: number;
  /** Older messages are deleted from the stream: `7D`, `12h`. */
  readonly maxAge?: string;
  /** If a message is not acknowledged within this time, it is requeued and its channel is closed. 0 means no timeout. */
  readonly consumerTimeoutMs?: number;
  /** The queue confirms a message whose id it knows already, but does not store it. */
  readonly messageDeduplication?: boolean;
  /** The header that holds the id; `message-id` stands for the property. Default: the header `x-deduplication-header`. */
  readonly deduplicationHeader?: string;
  /** With `last`, a new message replaces the waiting one with the same id. With `first`, it is not stored. Default: `first`. */
  readonly deduplicationKeep?: 'first' | 'last';
  /** The maximum time for which newer messages can delay a waiting one, up to 7 days, with `x-deduplication-keep`. Default: no limit. */
  readonly deduplicationDelayMaxMs?: number;
  /** The time for which an id is remembered, up to 7 days. Default: while its message is in the queue. */
  readonly cacheTtlMs?: number;
  /** The maximum number of ids that are remembered with `x-cache-ttl`, up to 10,000,000. Default: 100,000. The oldest id is deleted first. */
  readonly cacheSize?: number;
  /** The header with the time before which a message is not delivered: milliseconds or seconds since 1970, or a string such as `2030-01-31T08:00:00Z`. */
  readonly deliveryTimeHeader?: string;
  /** Messages with the same value in this header are a group. They are delivered in their order. */
  readonly groupHeader?: string;
  /** The maximum number of messages of one group that consumers have at a time, up to 10,000. Default: 1. */
  readonly groupConcurrency?: number;
  /** With `fair`, groups are served in round robin; with `oldest`, the group with the oldest message is next. Default: `oldest`. */
  readonly groupTurns?: 'oldest' | 'fair';
  /** The number of partitions, 1 to 64. Each is in another shard, so the throughput can exceed that of one node. Only messages of one group keep their order. */
  readonly parts?: number;
  /** The maximum number of messages delivered per second, 0.01 to 1,000,000. */
  readonly rateLimit?: number;
  /** The maximum number of messages delivered at once after a pause, with `x-rate-limit`. Default: 1. */
  readonly rateBurst?: number;
  /** The maximum number of messages delivered per second for each group, 0.01 to 1,000,000. */
  readonly groupRateLimit?: number;
  /** The name of a limit that the queue shares with others, set by `warren shared-limits set`. */
  readonly sharedLimit?: string;
  /** After failures of this many messages in a row, 2 to 1,000, the circuit opens, and the queue delivers one message at a time as a probe. If only one consumer fails, only its circuit opens. */
  readonly circuitBreaker?: number;
  /** The percentage of the messages, 1 to 99, that a new release of the workers (the canary) gets at first. It grows while the release fails no more messages than the others. */
  readonly releaseStart?: number;
  /** Messages that entered the queue can be read and replayed for this time: `7D`, `12h`. */
  readonly historyMaxAge?: string;
  /** The maximum size of the history. The oldest messages are deleted first. */
  readonly historyMaxBytes?: number;
  /** The maximum number of messages in the history, with one of the other two limits. Default: 20,000,000. */
  readonly historyMaxMessages?: number;
  /** The time for which the queue remembers how each message with an id ended: `7D`, `12h`, up to a year. */
  readonly track?: string;
  /** The maximum number of ended messages that the queue remembers with `x-track`, up to 10,000,000. Default: 1,000,000. The oldest end is deleted first. */
  readonly trackMax?: number;
}

/** Option and what AMQP calls it. */
export const ARGUMENT_OF_OPTION: Readonly<Record<keyof QueueArgumentOptions, string>> = {
  type: 'x-queue-type',
  expiresMs: 'x-expires',
  messageTtlMs: 'x-message-ttl',
  deadLetterExchange: 'x-dead-letter-exchange',
  deadLetterRoutingKey: 'x-dead-letter-routing-key',
  deadLetterStrategy: 'x-dead-letter-strategy',
  maxMessages: 'x-max-length',
  maxBytes: 'x-max-length-bytes',
  maxPriority: 'x-max-priority',
  whenFull: 'x-overflow',
  singleActiveConsumer: 'x-single-active-consumer',
  deliveryLimit: 'x-delivery-limit',
  retryType: 'x-delayed-retry-type',
  retryAfterMs: 'x-delayed-retry-min',
  retryAfterMsMax: 'x-delayed-retry-max',
  retryMultiplier: 'x-delayed-retry-multiplier',
  retryJitter: 'x-delayed-retry-jitter',
  maxAge: 'x-max-age',
  consumerTimeoutMs: 'x-consumer-timeout',
  messageDeduplication: 'x-message-deduplication',
  deduplicationHeader: 'x-deduplication-header',
  deduplicationKeep: 'x-deduplication-keep',
  deduplicationDelayMaxMs: 'x-deduplication-delay-max',
  cacheTtlMs: 'x-cache-ttl',
  cacheSize: 'x-cache-size',
  deliveryTimeHeader: 'x-delivery-time-header',
  groupHeader: 'x-group-header',
  groupConcurrency: 'x-group-concurrency',
  groupTurns: 'x-group-turns',
  parts: 'x-parts',
  rateLimit: 'x-rate-limit',
  rateBurst: 'x-rate-burst',
  groupRateLimit: 'x-group-rate-limit',
  sharedLimit: 'x-shared-limit',
  circuitBreaker: 'x-circuit-breaker',
  releaseStart: 'x-release-start',
  historyMaxAge: 'x-history-max-age',
  historyMaxBytes: 'x-history-max-length-bytes',
  historyMaxMessages: 'x-history-max-length',
  track: 'x-track',
  trackMax: 'x-track-max',
};
