import { NEWEST_VERSION, VERSIONS } from '../../lib/versions.ts';
import { failedQueueOf } from '../../message/failed-queue.ts';
import { shortened } from '../../message/text.ts';
import {
  type DeadLetterTarget,
  type LengthLimit,
  NAME_BYTES_MAX,
  type QueueConfig,
} from '../../queue/commands/queue-config.ts';
import { storedRate } from '../../queue/commands/queue-config-codec.ts';
import type { Scope } from '../arguments/argument.ts';
import {
  argumentSettings,
  consumerTimeoutMs,
  deliveryTimeHeader,
  expiresMs,
  isAtMostOnce,
} from '../arguments/asked-settings.ts';
import { deadLetterArgumentsOf, declaredDeadLetterArguments } from '../arguments/dead-letter-arguments.ts';
import { scopesOf } from '../arguments/partition-arguments.ts';
import { isQuorumQueue, isStream } from '../arguments/queue-type.ts';
import { QUORUM_PRIORITIES } from '../arguments/quorum-priorities.ts';
import type { ParametersView } from '../policies/parameters.ts';
import { Policies, type PolicyParameters } from '../policies/policies.ts';
import { DEFAULT_EXCHANGE } from '../port/names.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { delayQueueConfig, isDelayQueue } from '../topology/delay-queues.ts';
import { historyQueue, historyRefusal } from '../topology/history-queues.ts';
import type { TopologyView } from '../topology/topology.ts';

interface CachedSettings {
  readonly config: QueueConfig;
  readonly scopes: ReadonlySet<Scope>;
  readonly consumerTimeoutMs?: number | undefined;
  readonly deliveryTimeHeader?: string | undefined;
}

type SettingParameters = PolicyParameters & Pick<ParametersView, 'revisionOf'>;

/** Returns the settings of queues, which result from arguments and current policies. */
export class QueueSettings {
  readonly policies: Policies;
  readonly #parameters: SettingParameters;
  #known = new WeakMap<QueueRecord, CachedSettings>();
  #knownVersion = 0;
  readonly #clusterVersion: () => number;

  /** `version` returns the version of the cluster. */
  constructor(parameters: SettingParameters, version = () => NEWEST_VERSION, topology?: () => TopologyView) {
    this.#clusterVersion = version;
    this.#parameters = parameters;
    this.policies = new Policies(parameters, topology);
  }

  /** Changes whenever the settings of a queue may have changed. */
  get version(): number {
    return this.#parameters.version;
  }

  /** Rises whenever the settings of the queue may have changed. */
  revisionOf(queue: Pick<QueueRecord, 'vhost' | 'name'>): number {
    return this.#parameters.revisionOf(queue);
  }

  of(queue: QueueRecord): QueueConfig {
    return this.#find(queue).config;
  }

  /** What the arguments of the queue concern. */
  scopesOf(queue: QueueRecord): ReadonlySet<Scope> {
    return this.#find(queue).scopes;
  }

  /**
   * Whether all messages of the queue are delivered in one order, or with a common limit. After such a queue has moved and left messages
   * behind, new ones are delivered when all earlier ones are gone, are delayed, or wait for a release that no consumer has.
   */
  hasOneOrder(queue: QueueRecord): boolean {
    const { singleActive, groupRate, rate, circuitBreaker } = this.of(queue);
    return singleActive || (groupRate ?? rate ?? circuitBreaker) !== undefined;
  }

  /** The settings of a deleted queue for its dead letters. Policies apply as if it still existed. */
  ofDeleted(config: QueueConfig): QueueConfig {
    const { vhost, name, revision = 0, deadLetter } = config;
    if (deadLetter?.declared === undefined || this.revisionOf(config) === revision) return config;
    const asked = argumentSettings(
      this.policies.argumentsOf({ vhost, name, arguments: deadLetterArgumentsOf(deadLetter) }),
    );
    // Without a new target, dead letters still go to the last one: see `DeadLetterBox.config`.
    return asked.deadLetter === undefined ? config : { ...config, deadLetter: asked.deadLetter };
  }

  /** The maximum messages in a second that operator policies permit. */
  rateMaxOf(queue: QueueRecord): number | undefined {
    const limit = this.policies.ofQueue(queue).operatorPolicy?.definition['rate-limit'];
    return typeof limit === 'number' ? storedRate(limit) : undefined;
  }

  /** The record of the queue's current history. Undefined if it has none. */
  historyOf(queue: QueueRecord): QueueRecord | undefined {
    return this.of(queue).history === undefined ? undefined : historyQueue(queue);
  }

  /** The time for which consumers may keep a message without acknowledging it; 0 is unlimited. Undefined without such a setting. */
  consumerTimeoutMs(queue: QueueRecord): number | undefined {
    return this.#find(queue).consumerTimeoutMs;
  }

  /** The header in which the queue finds the delivery times of its messages, besides `x-opt-delivery-time`. */
  deliveryTimeHeader(queue: QueueRecord): string | undefined {
    return this.#find(queue).deliveryTimeHeader;
  }

  /** Whether clients see the number of failures: in quorum queues, and in queues whose retry delays depend on it. */
  showsCount(queue: QueueRecord): boolean {
    return isQuorumQueue(queue.arguments) || this.of(queue).retries !== undefined;
  }

  /** Whether the queue expires when it is unused. Its home must then know it from the start. */
  endsUnused(queue: QueueRecord): boolean {
    return expiresMs(this.policies.argumentsOf(queue)) !== undefined;
  }

  #find(queue: QueueRecord): CachedSettings {
    if (this.#knownVersion !== this.version) {
      this.#known = new WeakMap();
      this.#knownVersion = this.version;
    }
    let known = this.#known.get(queue);
    if (known === undefined) {
      known = this.#computeSettings(queue);
      this.#known.set(queue, known);
    }
    return known;
  }

  #computeSettings(queue: QueueRecord): CachedSettings {
    if (isDelayQueue(queue.id)) return { config: delayQueueConfig(queue), scopes: new Set() };
    const effective = this.policies.argumentsOf(queue);
    // Streams need no timeout: each consumer gets all messages.
    const timeoutMs = isStream(effective) ? 0 : consumerTimeoutMs(effective);
    return {
      config: this.#configOf(queue, effective),
      scopes: scopesOf(effective),
      consumerTimeoutMs: timeoutMs,
      deliveryTimeHeader: deliveryTimeHeader(effective),
    };
  }

  /** Shards of earlier versions do not know this field. */
  #withDeclared(target: DeadLetterTarget, queue: QueueRecord): DeadLetterTarget {
    if (this.#clusterVersion() < VERSIONS.lettersOfDeleted) return target;
    return { ...target, declared: declaredDeadLetterArguments(queue.arguments) };
  }

  #configOf(queue: QueueRecord, effective: QueueRecord['arguments']): QueueConfig {
    const { vhost, name, autoDelete, exclusiveOwner } = queue;
    const revision = this.revisionOf(queue);
    const { history, deadLetter, length, ...asked } = argumentSettings(effective, this.#clusterVersion());
    // Shards of earlier versions do not know this field.
    const rateMax = this.#clusterVersion() >= VERSIONS.failureReasons ? this.rateMaxOf(queue) : undefined;
    const keepsFailed =
      this.#clusterVersion() >= VERSIONS.v2_0_0 &&
      asked.deliveryLimit !== undefined &&
      deadLetter === undefined &&
      queue.durable &&
      exclusiveOwner === undefined &&
      !isAtMostOnce(effective);
    return {
      vhost,
      name,
      autoDelete,
      exclusive: exclusiveOwner !== undefined,
      ...asked,
      ...(queue.hasPriorities && QUORUM_PRIORITIES),
      deadLetter: deadLetter && this.#withDeclared(deadLetter, queue),
      ...(keepsFailed && { failedTarget: this.#withDeclared(failedTargetOf(name), queue) }),
      length: length && lengthOfPartition(length, queue),
      // A policy can ask for a history for a queue that cannot have one.
      ...(history !== undefined && historyRefusal(queue) === undefined && { history }),
      ...(revision > 0 && { revision }),
      ...(rateMax !== undefined && !isStream(effective) && { rateMax }),
      ...(queue.partCount !== undefined && { isPart: true }),
    };
  }
}

/** The queue `NAME.failed`. A long `NAME` is cut, so that the result is a valid name. */
const failedTargetOf = (name: string): DeadLetterTarget => ({
  exchange: DEFAULT_EXCHANGE,
  routingKey: failedQueueOf(shortened(name, NAME_BYTES_MAX - failedQueueOf('').length)),
  atMostOnce: false,
});

/** Each partition of a queue with `x-parts` has an equal share of the limits (R34). */
export function lengthOfPartition(length: LengthLimit, { partCount }: Pick<QueueRecord, 'partCount'>): LengthLimit {
  if (partCount === undefined) return length;
  const shareOf = (limit: number | undefined): number | undefined => limit && Math.ceil(limit / partCount);
  return { ...length, maxMessages: shareOf(length.maxMessages), maxBytes: shareOf(length.maxBytes) };
}
