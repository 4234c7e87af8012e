import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { INTEGERS } from '../../message/erlang-term.ts';
import { type FieldTable, quantityOf } from '../../message/field-table.ts';
import { ID_WINDOW_IDS_MAX, TRACK_MS_MAX } from '../../queue/commands/limits.ts';
import {
  type DeadLetterTarget,
  type Deduplication,
  type DeliveryRate,
  type LengthLimit,
  OVERFLOWS,
  type QueueConfig,
  RETRY_TYPES,
  type Retention,
  type Retries,
} from '../../queue/commands/queue-config.ts';
import { storedRate } from '../../queue/commands/queue-config-codec.ts';
import { intervalMs } from './interval.ts';
import { isStream } from './queue-type.ts';

/** The highest limit that commands for shards can contain: 2^48 - 1. Higher ones mean no limit. */
const LIMIT_MAX = 2 ** 48 - 1;

/** A header with the id of a message, or with the name of the header that contains it. */
const ID_HEADER = 'x-deduplication-header';

/** The numbers of ids and of ended messages that a queue remembers by default in a cluster of this version. */
const defaultCounts = (version: number) =>
  version < VERSIONS.v2_0_0 ? { ids: 100_000, ends: 1_000_000 } : { ids: ID_WINDOW_IDS_MAX, ends: ID_WINDOW_IDS_MAX };

/** Fields of `QueueConfig` that do not follow from the arguments. */
type NonArgumentField = 'vhost' | 'name' | 'autoDelete' | 'exclusive' | 'revision' | 'delays';

/** The settings that result from the arguments of a queue. They were checked when the queue was declared or the policy was set. */
export function argumentSettings(
  queueArguments: FieldTable,
  version = NEWEST_VERSION,
): Omit<QueueConfig, NonArgumentField> {
  const singleActive = isSingleActive(queueArguments);
  if (isStream(queueArguments)) return { singleActive, stream: retentionOf(queueArguments) };
  return {
    singleActive,
    messageTtlMs: numberOf(queueArguments, 'x-message-ttl'),
    expiresMs: expiresMs(queueArguments),
    deadLetter: deadLetterOf(queueArguments),
    length: lengthOf(queueArguments),
    deliveryLimit: deliveryLimitOf(queueArguments),
    retries: retriesOf(queueArguments),
    // With 0 all messages have the same priority.
    maxPriority: numberOf(queueArguments, 'x-max-priority') || undefined,
    deduplication: deduplicationOf(queueArguments, version),
    history: historyOf(queueArguments),
    track: trackOf(queueArguments, version),
    groupHeader: textOf(queueArguments, 'x-group-header'),
    groupConcurrency: groupConcurrencyOf(queueArguments),
    fairTurns: (hasMessageGroups(queueArguments) && textOf(queueArguments, 'x-group-turns') === 'fair') || undefined,
    holdsFailed: holdsFailed(queueArguments, version) || undefined,
    rate: rateOf(queueArguments),
    groupRate: perSecondOf(queueArguments, 'x-group-rate-limit'),
    sharedLimit: textOf(queueArguments, 'x-shared-limit'),
    circuitBreaker: singleActive ? undefined : numberOf(queueArguments, 'x-circuit-breaker'),
    releaseStart: singleActive ? undefined : numberOf(queueArguments, 'x-release-start'),
  };
}

const holdsFailed = (queueArguments: FieldTable, version: number): boolean =>
  version >= VERSIONS.v2_0_0 && hasMessageGroups(queueArguments) && textOf(queueArguments, 'x-on-failure') === 'hold';

/** Whether the consumers of the queue take turns, one at a time. */
export const isSingleActive = (queueArguments: FieldTable): boolean =>
  flagOf(queueArguments, 'x-single-active-consumer');

/** The time without use after which the queue is deleted. */
export const expiresMs = (queueArguments: FieldTable): number | undefined => numberOf(queueArguments, 'x-expires');

/** The time for which a consumer may keep a message without acknowledging it; 0 is unlimited. Consumers have this argument, too. */
export function consumerTimeoutMs(table: FieldTable): number | undefined {
  const field = table.get('x-consumer-timeout');
  return field !== undefined && INTEGERS.has(field.type) ? limitOf(table, 'x-consumer-timeout') : undefined;
}

/** The header in which the queue finds the delivery times of its messages. */
export const deliveryTimeHeader = (table: FieldTable): string | undefined => textOf(table, 'x-delivery-time-header');

function retentionOf(queueArguments: FieldTable): Retention {
  const age = textOf(queueArguments, 'x-max-age');
  const bytes = numberOf(queueArguments, 'x-max-length-bytes');
  return {
    maxAgeMs: age === undefined ? undefined : intervalMs(age),
    maxBytes: bytes === undefined ? undefined : Math.min(bytes, LIMIT_MAX),
  };
}

/** Whether the queue may lose messages that it gives up. */
export const isAtMostOnce = (queueArguments: FieldTable): boolean =>
  textOf(queueArguments, 'x-dead-letter-strategy') === 'at-most-once';

function deadLetterOf(queueArguments: FieldTable): DeadLetterTarget | undefined {
  const exchange = textOf(queueArguments, 'x-dead-letter-exchange');
  if (exchange === undefined) return undefined;
  const atMostOnce = isAtMostOnce(queueArguments);
  return { exchange, routingKey: textOf(queueArguments, 'x-dead-letter-routing-key'), atMostOnce };
}

function deduplicationOf(queueArguments: FieldTable, version: number): Deduplication | undefined {
  if (!flagOf(queueArguments, 'x-message-deduplication')) return undefined;
  const header = textOf(queueArguments, ID_HEADER) ?? ID_HEADER;
  const ms = numberOf(queueArguments, 'x-cache-ttl');
  const idsMax = numberOf(queueArguments, 'x-cache-size') ?? defaultCounts(version).ids;
  return {
    header,
    window: ms === undefined ? undefined : { ms, idsMax },
    isLastKept: textOf(queueArguments, 'x-deduplication-keep') === 'last' || undefined,
    delayMaxMs: numberOf(queueArguments, 'x-deduplication-delay-max'),
  };
}

/** The default limit of a history. Each message needs about 30 bytes of memory on each replica. */
const HISTORY_MESSAGES = 20_000_000;

function historyOf(queueArguments: FieldTable): Retention | undefined {
  const age = textOf(queueArguments, 'x-history-max-age');
  const maxBytes = limitOf(queueArguments, 'x-history-max-length-bytes');
  if (age === undefined && maxBytes === undefined) return undefined;
  const maxMessages = limitOf(queueArguments, 'x-history-max-length') ?? HISTORY_MESSAGES;
  return { maxAgeMs: age === undefined ? undefined : intervalMs(age), maxBytes, maxMessages };
}

function trackOf(queueArguments: FieldTable, version: number): QueueConfig['track'] {
  const time = textOf(queueArguments, 'x-track');
  const ms = time === undefined ? undefined : intervalMs(time);
  if (ms === undefined || ms < 1) return undefined;
  return {
    ms: Math.min(ms, TRACK_MS_MAX),
    idsMax: numberOf(queueArguments, 'x-track-max') ?? defaultCounts(version).ends,
  };
}

/** 1 is the default, so it is not stored. */
function groupConcurrencyOf(queueArguments: FieldTable): number | undefined {
  const concurrency = numberOf(queueArguments, 'x-group-concurrency');
  return concurrency === 1 || !hasMessageGroups(queueArguments) ? undefined : concurrency;
}

/** Policies can set the concurrency and the turns of groups for queues without groups, too. */
const hasMessageGroups = (queueArguments: FieldTable): boolean => queueArguments.has('x-group-header');

function rateOf(queueArguments: FieldTable): DeliveryRate | undefined {
  const perSecond = perSecondOf(queueArguments, 'x-rate-limit');
  return perSecond === undefined ? undefined : { perSecond, burst: numberOf(queueArguments, 'x-rate-burst') ?? 1 };
}

function perSecondOf(queueArguments: FieldTable, name: string): number | undefined {
  const perSecond = quantityOf(queueArguments.get(name));
  return perSecond === undefined ? undefined : storedRate(perSecond);
}

function lengthOf(queueArguments: FieldTable): LengthLimit | undefined {
  const maxMessages = limitOf(queueArguments, 'x-max-length');
  const maxBytes = limitOf(queueArguments, 'x-max-length-bytes');
  if (maxMessages === undefined && maxBytes === undefined) return undefined;
  const overflow = OVERFLOWS.find(name => name === textOf(queueArguments, 'x-overflow')) ?? 'drop-head';
  return { maxMessages, maxBytes, overflow };
}

/** The default number of attempts of a queue with retry delays and a dead-letter exchange. */
const ATTEMPTS = 20;

/** The right name, which may also come from a policy, and two misspelt ones. The smallest limit applies. */
export const DELIVERY_LIMITS = ['x-delivery-limit', 'x-deliver-limit', 'x-max-delivery-limit'];

/** A negative limit means no limit, as in RabbitMQ 4.x. */
function deliveryLimitOf(queueArguments: FieldTable): number | undefined {
  const given = DELIVERY_LIMITS.filter(name => queueArguments.has(name));
  if (given.length > 0) {
    const limits = given.flatMap(name => limitOf(queueArguments, name) ?? []);
    return limits.length === 0 ? undefined : Math.min(...limits);
  }
  const hasPauses = queueArguments.has('x-delayed-retry-min') || queueArguments.has('x-delayed-retry-type');
  return hasPauses && queueArguments.has('x-dead-letter-exchange') ? ATTEMPTS : undefined;
}

function retriesOf(queueArguments: FieldTable): Retries | undefined {
  if (![...queueArguments.keys()].some(name => name.startsWith('x-delayed-retry-'))) return undefined;
  const type = textOf(queueArguments, 'x-delayed-retry-type');
  return {
    type: RETRY_TYPES.find(name => name === type),
    minMs: numberOf(queueArguments, 'x-delayed-retry-min'),
    maxMs: numberOf(queueArguments, 'x-delayed-retry-max'),
    multiplier: limitOf(queueArguments, 'x-delayed-retry-multiplier'),
    jitter: numberOf(queueArguments, 'x-delayed-retry-jitter') || undefined,
  };
}

function flagOf(table: FieldTable, name: string): boolean {
  const field = table.get(name);
  return field?.type === 'boolean' && field.value;
}

function textOf(table: FieldTable, name: string): string | undefined {
  const field = table.get(name);
  return field?.type === 'string' ? field.value : undefined;
}

function numberOf(table: FieldTable, name: string): number | undefined {
  const field = table.get(name);
  return field !== undefined && 'value' in field ? Number(field.value) : undefined;
}

function limitOf(table: FieldTable, name: string): number | undefined {
  const value = numberOf(table, name);
  return value !== undefined && value >= 0 && value <= LIMIT_MAX ? value : undefined;
}
