import { assert } from '../../lib/assert.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { FlaggedFields, isNameValid } from './flagged-fields.ts';
import {
  BURST_MAX,
  CIRCUIT_BREAKER_MAX,
  CIRCUIT_BREAKER_MIN,
  EARLIER_IDS_MAX,
  GROUP_CONCURRENCY_MAX,
  ID_WINDOW_IDS_MAX,
  ID_WINDOW_MS_MAX,
  RATE_MAX,
  RATE_MIN,
  SLOW_RATE_MIN,
  TRACK_MS_MAX,
} from './limits.ts';
import {
  DeadLetterArgument,
  type Deduplication,
  type DeliveryRate,
  type IdWindowLimits,
  OVERFLOWS,
  type QueueConfig,
  RETRY_TYPES,
  type Retention,
  type Retries,
} from './queue-config.ts';

/** A configuration without nested objects: one value for each field of the format. */
interface Fields
  extends Required<
    Omit<
      QueueConfig,
      | 'vhost'
      | 'name'
      | 'stream'
      | 'deadLetter'
      | 'failedTarget'
      | 'length'
      | 'retries'
      | 'deduplication'
      | 'rate'
      | 'rateMax'
      | 'groupRate'
      | 'history'
      | 'track'
    >
  > {
  readonly stream: boolean;
  readonly maxAgeMs: number | undefined;
  readonly maxBytes: number | undefined;
  readonly deadLetterExchange: string | undefined;
  readonly deadLetterKey: string | undefined;
  readonly atMostOnce: boolean | undefined;
  /** The fields of dead letters describe `failedTarget`. */
  readonly isFailedTarget: boolean;
  /** Index in `OVERFLOWS`. Undefined: the queue has no length limit. */
  readonly overflow: number | undefined;
  readonly maxMessages: number | undefined;
  readonly maxReadyBytes: number | undefined;
  /** Index in `RETRY_TYPES`. */
  readonly retryType: number | undefined;
  readonly retryMinMs: number | undefined;
  readonly retryMaxMs: number | undefined;
  readonly retryMultiplier: number | undefined;
  readonly retryJitter: number | undefined;
  /** Undefined: the queue does not deduplicate. */
  readonly idHeader: string | undefined;
  readonly idsMs: number | undefined;
  readonly idsMax: number | undefined;
  /** Messages per 1,000 seconds. */
  readonly rateThousandths: number | undefined;
  readonly burst: number | undefined;
  readonly groupRateThousandths: number | undefined;
  readonly rateMaxThousandths: number | undefined;
  /**
   * The time between two messages, for a rate below `RATE_MIN`. Other rates are stored in thousandths, which is too coarse for such a rate.
   */
  readonly rateStepMs: number | undefined;
  readonly groupRateStepMs: number | undefined;
  readonly rateMaxStepMs: number | undefined;
  /** The maximum number of messages that a stream keeps. */
  readonly keptMessages: number | undefined;
  readonly history: boolean;
  readonly historyAgeMs: number | undefined;
  readonly historyBytes: number | undefined;
  readonly historyMessages: number | undefined;
  readonly letterArguments: number | undefined;
  readonly trackMs: number | undefined;
  readonly trackMax: number | undefined;
  readonly isLastKept: boolean | undefined;
  readonly delayMaxMs: number | undefined;
}

const DEAD_LETTER_ARGUMENTS = Object.values(DeadLetterArgument).reduce((all: number, one) => all | one, 0);

const STEPS_MS = [1_000 / RATE_MIN, Math.round(1_000 / SLOW_RATE_MIN)] as const;

/** All fields, in the order of their flags, which never changes: new fields are appended, with a version that is not released yet. */
const FIELDS = new FlaggedFields<keyof Fields>({
  autoDelete: { since: 1, as: 'nothing' },
  exclusive: { since: 1, as: 'nothing' },
  singleActive: { since: 1, as: 'nothing', of: 'queues' },
  messageTtlMs: { since: 1, as: 'u48', of: 'queues' },
  expiresMs: { since: 1, as: 'u48', range: [1, Number.POSITIVE_INFINITY] },
  stream: { since: 1, as: 'nothing' },
  maxAgeMs: { since: 1, as: 'u48', of: 'streams' },
  maxBytes: { since: 1, as: 'u48', of: 'streams' },
  deadLetterExchange: { since: 2, as: 'text', of: 'queues' },
  deadLetterKey: { since: 2, as: 'text', of: 'queues', needs: 'deadLetterExchange' },
  atMostOnce: { since: 2, as: 'nothing', of: 'queues', needs: 'deadLetterExchange' },
  overflow: { since: 2, as: 'u8', of: 'queues', range: [0, OVERFLOWS.length - 1] },
  maxMessages: { since: 2, as: 'u48', of: 'queues', needs: 'overflow' },
  maxReadyBytes: { since: 2, as: 'u48', of: 'queues', needs: 'overflow' },
  deliveryLimit: { since: 2, as: 'u48', of: 'queues' },
  revision: { since: 3, as: 'u48' },
  maxPriority: { since: 3, as: 'u8', of: 'queues', range: [1, 255] },
  delays: { since: 3, as: 'nothing', of: 'queues' },
  retryType: { since: 4, as: 'u8', of: 'queues', range: [0, RETRY_TYPES.length - 1] },
  retryMinMs: { since: 4, as: 'u48', of: 'queues', range: [1, Number.POSITIVE_INFINITY] },
  retryMaxMs: { since: 4, as: 'u48', of: 'queues', range: [1, Number.POSITIVE_INFINITY] },
  retryMultiplier: { since: 4, as: 'u48', of: 'queues', range: [1, Number.POSITIVE_INFINITY] },
  retryJitter: { since: 4, as: 'u8', of: 'queues', range: [1, 100] },
  idHeader: { since: 5, as: 'text', of: 'queues' },
  idsMs: { since: 5, as: 'u48', of: 'queues', needs: 'idHeader', range: [1, ID_WINDOW_MS_MAX] },
  idsMax: { since: 5, as: 'u48', of: 'queues', needs: 'idsMs', range: [1, ID_WINDOW_IDS_MAX] },
  groupHeader: { since: 6, as: 'text', of: 'queues' },
  rateThousandths: { since: 6, as: 'u48', of: 'queues', range: [1, RATE_MAX * 1_000] },
  burst: { since: 6, as: 'u48', of: 'queues', needs: 'rateThousandths', range: [1, BURST_MAX] },
  groupRateThousandths: { since: 6, as: 'u48', of: 'queues', range: [1, RATE_MAX * 1_000] },
  keptMessages: { since: 7, as: 'u48', of: 'streams' },
  history: { since: 7, as: 'nothing', of: 'queues' },
  historyAgeMs: { since: 7, as: 'u48', of: 'queues', needs: 'history' },
  historyBytes: { since: 7, as: 'u48', of: 'queues', needs: 'history' },
  historyMessages: { since: 7, as: 'u48', of: 'queues', needs: 'history' },
  groupConcurrency: { since: 8, as: 'u48', of: 'queues', needs: 'groupHeader', range: [2, GROUP_CONCURRENCY_MAX] },
  fairTurns: { since: 8, as: 'nothing', of: 'queues', needs: 'groupHeader' },
  rateMaxThousandths: { since: 9, as: 'u48', of: 'queues', range: [1, RATE_MAX * 1_000] },
  letterArguments: { since: 10, as: 'u8', of: 'queues', range: [0, DEAD_LETTER_ARGUMENTS] },
  trackMs: { since: 11, as: 'u48', of: 'queues', range: [1, TRACK_MS_MAX] },
  trackMax: { since: 11, as: 'u48', of: 'queues', needs: 'trackMs', range: [1, ID_WINDOW_IDS_MAX] },
  circuitBreaker: { since: 12, as: 'u48', of: 'queues', range: [CIRCUIT_BREAKER_MIN, CIRCUIT_BREAKER_MAX] },
  isLastKept: { since: 13, as: 'nothing', of: 'queues', needs: 'idHeader' },
  delayMaxMs: { since: 13, as: 'u48', of: 'queues', needs: 'idHeader', range: [1, ID_WINDOW_MS_MAX] },
  isPart: { since: 13, as: 'nothing', of: 'queues' },
  defaultPriority: { since: 14, as: 'u8', of: 'queues', range: [1, 255] },
  releaseStart: { since: 15, as: 'u8', of: 'queues', range: [1, 99] },
  sharedLimit: { since: 15, as: 'text', of: 'queues' },
  rateStepMs: { since: 17, as: 'u48', of: 'queues', needs: 'rateThousandths', range: STEPS_MS },
  groupRateStepMs: { since: 17, as: 'u48', of: 'queues', needs: 'groupRateThousandths', range: STEPS_MS },
  rateMaxStepMs: { since: 17, as: 'u48', of: 'queues', needs: 'rateMaxThousandths', range: STEPS_MS },
  isFailedTarget: { since: 18, as: 'nothing', of: 'queues', needs: 'deadLetterExchange' },
  holdsFailed: { since: 18, as: 'nothing', of: 'queues', needs: 'groupHeader' },
});

/** The latest version of the format. A configuration is written in the lowest version that has all fields that it needs. */
export const QUEUE_CONFIG_VERSION = FIELDS.version;

const EMPTY: QueueConfig = { vhost: '', name: '', autoDelete: false, exclusive: false, singleActive: false };

/** The format begins with a version byte and a length, so that fields can be added. */
export function writeQueueConfig(out: ByteWriter, config: QueueConfig): void {
  const fields = fieldsOf(config);
  const version = FIELDS.versionOf(fields);
  out.u8(version);
  const start = out.length;
  out.u32(0);
  out.string(config.vhost);
  out.string(config.name);
  FIELDS.write(out, version, fields);
  out.patchU32(start, out.length - start - 4);
}

/** Written out, because composing the object from others takes ten times as long. */
const fieldsOf = (config: QueueConfig, target = config.deadLetter ?? config.failedTarget): Fields => ({
  autoDelete: config.autoDelete,
  exclusive: config.exclusive,
  singleActive: config.singleActive,
  messageTtlMs: config.messageTtlMs,
  expiresMs: config.expiresMs,
  stream: config.stream !== undefined,
  maxAgeMs: config.stream?.maxAgeMs,
  maxBytes: config.stream?.maxBytes,
  deadLetterExchange: target?.exchange,
  deadLetterKey: target?.routingKey,
  atMostOnce: target?.atMostOnce,
  isFailedTarget: target !== config.deadLetter,
  overflow: config.length && OVERFLOWS.indexOf(config.length.overflow),
  maxMessages: config.length?.maxMessages,
  maxReadyBytes: config.length?.maxBytes,
  deliveryLimit: config.deliveryLimit,
  revision: config.revision,
  maxPriority: config.maxPriority,
  delays: config.delays,
  retryType: config.retries?.type && RETRY_TYPES.indexOf(config.retries.type),
  retryMinMs: config.retries?.minMs,
  retryMaxMs: config.retries?.maxMs,
  retryMultiplier: config.retries?.multiplier,
  retryJitter: config.retries?.jitter,
  idHeader: config.deduplication?.header,
  idsMs: config.deduplication?.window?.ms,
  idsMax: config.deduplication?.window?.idsMax,
  groupHeader: config.groupHeader,
  rateThousandths: config.rate && thousandthsOf(config.rate.perSecond),
  burst: config.rate?.burst,
  groupRateThousandths: config.groupRate && thousandthsOf(config.groupRate),
  keptMessages: config.stream?.maxMessages,
  history: config.history !== undefined,
  historyAgeMs: config.history?.maxAgeMs,
  historyBytes: config.history?.maxBytes,
  historyMessages: config.history?.maxMessages,
  groupConcurrency: config.groupConcurrency,
  fairTurns: config.fairTurns,
  holdsFailed: config.holdsFailed,
  rateMaxThousandths: config.rateMax && thousandthsOf(config.rateMax),
  letterArguments: target?.declared,
  trackMs: config.track?.ms,
  trackMax: config.track?.idsMax,
  circuitBreaker: config.circuitBreaker,
  isLastKept: config.deduplication?.isLastKept,
  delayMaxMs: config.deduplication?.delayMaxMs,
  isPart: config.isPart,
  defaultPriority: config.defaultPriority,
  releaseStart: config.releaseStart,
  sharedLimit: config.sharedLimit,
  rateStepMs: slowStepMs(config.rate?.perSecond),
  groupRateStepMs: slowStepMs(config.groupRate),
  rateMaxStepMs: slowStepMs(config.rateMax),
});

const thousandthsOf = (perSecond: number): number => Math.max(1, Math.round(perSecond * 1_000));

const slowStepMs = (perSecond: number | undefined): number | undefined =>
  perSecond !== undefined && perSecond < RATE_MIN ? Math.round(1_000 / perSecond) : undefined;

const perSecondOf = (thousandths: number, stepMs: number | undefined): number =>
  stepMs === undefined ? thousandths / 1_000 : 1_000 / stepMs;

/** Returns the rate as it reads after being encoded and decoded, which rounds it. */
export const storedRate = (perSecond: number): number => perSecondOf(thousandthsOf(perSecond), slowStepMs(perSecond));

export function readQueueConfig(from: ByteReader): QueueConfig {
  const version = from.u8();
  assert(isKnownVersion(version), () => `queue configuration of version ${version}`);
  const end = from.u32() + from.position;
  const vhost = from.string();
  const name = from.string();
  const fields = fieldsOf(EMPTY);
  FIELDS.read(from, version, fields);
  assert(from.position === end, 'queue configuration of another length');
  return configOf(vhost, name, fields);
}

function configOf(vhost: string, name: string, fields: Fields): Required<QueueConfig> {
  const { maxAgeMs, maxBytes, deadLetterExchange: exchange, deadLetterKey: routingKey, atMostOnce, overflow } = fields;
  const length = { maxMessages: fields.maxMessages, maxBytes: fields.maxReadyBytes };
  const target =
    exchange === undefined
      ? undefined
      : { exchange, routingKey, atMostOnce: atMostOnce === true, declared: fields.letterArguments };
  return {
    vhost,
    name,
    autoDelete: fields.autoDelete,
    exclusive: fields.exclusive,
    singleActive: fields.singleActive,
    messageTtlMs: fields.messageTtlMs,
    expiresMs: fields.expiresMs,
    stream: fields.stream ? { maxAgeMs, maxBytes, maxMessages: fields.keptMessages } : undefined,
    deadLetter: fields.isFailedTarget ? undefined : target,
    failedTarget: fields.isFailedTarget ? target : undefined,
    length: overflow === undefined ? undefined : { ...length, overflow: OVERFLOWS[overflow]! },
    deliveryLimit: fields.deliveryLimit,
    revision: fields.revision,
    maxPriority: fields.maxPriority,
    delays: fields.delays === true,
    retries: retriesOf(fields),
    deduplication: deduplicationOf(fields),
    groupHeader: fields.groupHeader,
    groupConcurrency: fields.groupConcurrency,
    fairTurns: fields.fairTurns === true,
    holdsFailed: fields.holdsFailed || undefined,
    rate: rateOf(fields),
    groupRate: fields.groupRateThousandths && perSecondOf(fields.groupRateThousandths, fields.groupRateStepMs),
    rateMax: fields.rateMaxThousandths && perSecondOf(fields.rateMaxThousandths, fields.rateMaxStepMs),
    history: historyOf(fields),
    track: trackOf(fields),
    circuitBreaker: fields.circuitBreaker,
    isPart: fields.isPart === true,
    defaultPriority: fields.defaultPriority,
    releaseStart: fields.releaseStart,
    sharedLimit: fields.sharedLimit,
  };
}

function historyOf({ history, historyAgeMs, historyBytes, historyMessages }: Fields): Retention | undefined {
  return history ? { maxAgeMs: historyAgeMs, maxBytes: historyBytes, maxMessages: historyMessages } : undefined;
}

function trackOf({ trackMs, trackMax = EARLIER_IDS_MAX }: Fields): IdWindowLimits | undefined {
  return trackMs === undefined ? undefined : { ms: trackMs, idsMax: trackMax };
}

function rateOf({ rateThousandths, rateStepMs, burst = 1 }: Fields): DeliveryRate | undefined {
  return rateThousandths === undefined ? undefined : { perSecond: perSecondOf(rateThousandths, rateStepMs), burst };
}

function deduplicationOf(fields: Fields): Deduplication | undefined {
  const { idHeader: header, idsMs: ms, idsMax = EARLIER_IDS_MAX, isLastKept, delayMaxMs } = fields;
  if (header === undefined) return undefined;
  return { header, window: ms === undefined ? undefined : { ms, idsMax }, isLastKept, delayMaxMs };
}

function retriesOf({ retryType, retryMinMs, retryMaxMs, retryMultiplier, retryJitter }: Fields): Retries | undefined {
  const values = [retryType, retryMinMs, retryMaxMs, retryMultiplier, retryJitter];
  if (values.every(value => value === undefined)) return undefined;
  const type = retryType === undefined ? undefined : RETRY_TYPES[retryType];
  return { type, minMs: retryMinMs, maxMs: retryMaxMs, multiplier: retryMultiplier, jitter: retryJitter };
}

const isKnownVersion = (version: number): boolean => version >= 1 && version <= QUEUE_CONFIG_VERSION;

/** Whether a configuration from another node is well-formed. Reads the configuration to its end. */
export function isQueueConfigValid(reader: ByteReader): boolean {
  const version = reader.u8();
  if (!isKnownVersion(version)) return false;
  const end = reader.u32() + reader.position;
  return isNameValid(reader) && isNameValid(reader) && FIELDS.isSound(reader, version) && reader.position === end;
}
