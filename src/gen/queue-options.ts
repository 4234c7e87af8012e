// Generated from src/broker/arguments/queue-arguments.ts by `npm run generate`.

/** The options of a queue that stand for its AMQP arguments. */
export interface QueueArgumentOptions {
  /** The type of the queue. A `stream` keeps messages after they are consumed. `quorum` and `classic` queues are both replicated if they are durable. AMQP argument: `x-queue-type`. */
  readonly type?: 'classic' | 'quorum' | 'stream';
  /** The queue is deleted, with its messages, when it has been unused for this time. Publishing does not count as use. The unit is milliseconds. AMQP argument: `x-expires`. */
  readonly expiresMs?: number;
  /** The time to live (TTL) of each message: it expires if it waits in the queue for longer. The unit is milliseconds. AMQP argument: `x-message-ttl`. */
  readonly messageTtlMs?: number;
  /** The exchange that receives dead letters: messages that are rejected, expire, or exceed the length limit or the delivery limit. An empty string is the default exchange. AMQP argument: `x-dead-letter-exchange`. */
  readonly deadLetterExchange?: string;
  /** The routing key with which dead letters are sent. By default, they keep their own. AMQP argument: `x-dead-letter-routing-key`. */
  readonly deadLetterRoutingKey?: string;
  /** With `at-most-once`, a dead letter is dropped if its target queue is missing or full, and so is a message at its delivery limit in a queue without a dead-letter exchange. Otherwise it waits until it can be delivered. AMQP argument: `x-dead-letter-strategy`. */
  readonly deadLetterStrategy?: 'at-most-once' | 'at-least-once';
  /** The maximum number of waiting messages, including delayed ones. Unacknowledged messages do not count. AMQP argument: `x-max-length`. */
  readonly maxMessages?: number;
  /** The maximum total size of the waiting messages, including delayed ones. A stream deletes its oldest messages above this size, but never the newest one. The unit is bytes. AMQP argument: `x-max-length-bytes`. */
  readonly maxBytes?: number;
  /** The highest message priority that the queue distinguishes; higher priorities are delivered first. 0 means no priorities. Default: 31 in quorum queues, otherwise 0. AMQP argument: `x-max-priority`. */
  readonly maxPriority?: number;
  /** The behaviour at the length limit: `drop-head` (default) removes the oldest message, `reject-publish` (default in job queues and their `NAME.failed`) refuses new ones, and `reject-publish-dlx` also dead-letters them. AMQP argument: `x-overflow`. */
  readonly whenFull?: 'drop-head' | 'reject-publish' | 'reject-publish-dlx';
  /** Only one consumer at a time receives messages. When it leaves, the next one takes over. AMQP argument: `x-single-active-consumer`. */
  readonly singleActiveConsumer?: boolean;
  /** The maximum number of retries of a message. If it fails once more, it is dead-lettered. A negative number means no limit. AMQP argument: `x-delivery-limit`. */
  readonly deliveryLimit?: number;
  /** Selects the requeued messages that wait for the retry delay, as in RabbitMQ: `all`, those that have `failed`, those that were `returned` without a failure, or none (`disabled`). If it is set, `basic.nack` does not count as a failure. AMQP argument: `x-delayed-retry-type`. */
  readonly retryType?: 'disabled' | 'all' | 'returned' | 'failed';
  /** The delay before the first retry of a failed message. Without it, messages are retried at once. The unit is milliseconds. AMQP argument: `x-delayed-retry-min`. */
  readonly retryAfterMs?: number;
  /** The maximum delay before a retry. Default: one year; but with `retryType` and no multiplier, the first delay. The unit is milliseconds. AMQP argument: `x-delayed-retry-max`. */
  readonly retryAfterMsMax?: number;
  /** The whole number by which the retry delay is multiplied after each failure. Without it, the delay grows linearly, such as 5, 10 and 15 seconds. AMQP argument: `x-delayed-retry-multiplier`. */
  readonly retryMultiplier?: number;
  /** The maximum percentage by which each retry delay is randomly shortened, so that messages that failed together are not retried together. AMQP argument: `x-delayed-retry-jitter`. */
  readonly retryJitter?: number;
  /** The retention time of a stream, such as `7D` or `12h`. Older messages are deleted. AMQP argument: `x-max-age`. */
  readonly maxAge?: string;
  /** The acknowledgement timeout: if a consumer holds a message for longer, the message is requeued, and the consumer is closed with its channel. 0 means no timeout. The unit is milliseconds. AMQP argument: `x-consumer-timeout`. */
  readonly consumerTimeoutMs?: number;
  /** Enables deduplication: a message with an id that the queue already knows is confirmed, but not stored. AMQP argument: `x-message-deduplication`. */
  readonly messageDeduplication?: boolean;
  /** The name of the message header that holds the id for deduplication. Set it to `message-id` to use that property instead. Default: `deduplicationHeader`. AMQP argument: `x-deduplication-header`. */
  readonly deduplicationHeader?: string;
  /** Selects which of two messages with the same deduplication id is kept. With `first` (default), the new one is dropped. With `last`, it replaces the waiting one. AMQP argument: `x-deduplication-keep`. */
  readonly deduplicationKeep?: 'first' | 'last';
  /** If `deduplicationKeep` is `last`, the maximum time for which replacements can keep postponing a delayed message, up to 7 days. Default: no limit. The unit is milliseconds. AMQP argument: `x-deduplication-delay-max`. */
  readonly deduplicationDelayMaxMs?: number;
  /** The deduplication window: the time for which the queue remembers an id, up to 7 days. Default: as long as its message is in the queue. The unit is milliseconds. AMQP argument: `x-cache-ttl`. */
  readonly cacheTtlMs?: number;
  /** The maximum number of ids that the queue remembers for deduplication with `cacheTtlMs`, up to 500,000,000. The oldest is forgotten first. Default: only the time limits them. AMQP argument: `x-cache-size`. */
  readonly cacheSize?: number;
  /** The name of a header that delays its message until a given time: milliseconds or seconds since 1970, or a string such as `2030-01-31T08:00:00Z`. AMQP argument: `x-delivery-time-header`. */
  readonly deliveryTimeHeader?: string;
  /** The name of the header that assigns messages to groups, such as `x-group`. Messages with the same value are delivered in order, by default one at a time. AMQP argument: `x-group-header`. */
  readonly groupHeader?: string;
  /** The maximum number of unacknowledged messages of each message group, up to 10,000. Default: 1. AMQP argument: `x-group-concurrency`. */
  readonly groupConcurrency?: number;
  /** The order in which message groups are served: `oldest` (default) takes the group with the oldest message, and `fair` takes the groups in round robin. AMQP argument: `x-group-turns`. */
  readonly groupTurns?: 'oldest' | 'fair';
  /** What happens to a message of a group that has failed for good: `dead-letter` (default) lets the group go on, and `hold` keeps the message at its place until it is retried or deleted. AMQP argument: `x-on-failure`. */
  readonly onFailure?: 'dead-letter' | 'hold';
  /** The number of partitions, 1 to 64, which spread the queue over several leaders for more throughput. Only the messages of one group then keep their order. AMQP argument: `x-parts`. */
  readonly parts?: number;
  /** The maximum number of messages that the queue delivers per second, 0.00001 to 1,000,000. AMQP argument: `x-rate-limit`. */
  readonly rateLimit?: number;
  /** With `rateLimit`, the number of messages that the queue may deliver at once after an idle period. Default: 1. AMQP argument: `x-rate-burst`. */
  readonly rateBurst?: number;
  /** The maximum number of messages that the queue delivers per second for each message group, 0.00001 to 1,000,000. AMQP argument: `x-group-rate-limit`. */
  readonly groupRateLimit?: number;
  /** The name of a rate or concurrency limit that several queues share. Create it with `warren shared-limits set`. AMQP argument: `x-shared-limit`. */
  readonly sharedLimit?: string;
  /** Enables a circuit breaker: after this number of failed messages in a row, 2 to 1,000, the queue delivers only one test message at a time until one succeeds. If only one consumer fails, only that consumer is throttled. AMQP argument: `x-circuit-breaker`. */
  readonly circuitBreaker?: number;
  /** Enables canary deployments: the percentage of the messages, 1 to 99, that workers with a new version get at first. The share grows while they fail no more often than the other workers. AMQP argument: `x-release-start`. */
  readonly releaseStart?: number;
  /** The time for which the queue keeps a history, such as `7D` or `12h`: a copy of each message, which can be read and replayed after the message was consumed. AMQP argument: `x-history-max-age`. */
  readonly historyMaxAge?: string;
  /** The maximum size of the queue's history of past messages. The oldest are deleted first. The unit is bytes. AMQP argument: `x-history-max-length-bytes`. */
  readonly historyMaxBytes?: number;
  /** The maximum number of past messages in the queue's history. It needs `historyMaxAge` or `historyMaxBytes`. Default: 20,000,000. AMQP argument: `x-history-max-length`. */
  readonly historyMaxMessages?: number;
  /** Enables job states: the time for which the queue remembers the outcome and the result of each message with an id, such as `7D` or `12h`, up to a year. AMQP argument: `x-track`. */
  readonly track?: string;
  /** The maximum number of ended messages whose outcome the queue remembers with `track`, up to 500,000,000. The oldest is forgotten first. Default: only the time and the budget for records limit them. AMQP argument: `x-track-max`. */
  readonly trackMax?: number;
}

/** The name of the AMQP argument for each option. */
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
  onFailure: 'x-on-failure',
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
