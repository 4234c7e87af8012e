import { asserted } from '../../lib/assert.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { FieldValue } from '../../message/field-table.ts';
import type { QueueArgument } from './argument.ts';

/**
 * How earlier versions of the cluster treated the arguments of queues. A replay of group 0's log must accept and refuse the same
 * declarations as before: queues get their ids from a counter, so one more queue would change the ids of all later ones.
 */

interface EarlierArgument {
  /** The version from which on queues accept the argument. */
  readonly since: number;
  /** The version from which on policies can contain it, if that is a later one. */
  readonly policySince?: number;
  /**
   * What the first release did with it, even if it then refused it. `named`: it knew which queues have the argument, and compared it in
   * redeclarations. `checked`: it also checked the value. Undefined: the argument was unknown before its version.
   */
  readonly before?: 'named' | 'checked';
}

/** All arguments of release 1.1.0. Do not change this table: a later argument has `since` in its own entry. */
const EARLIER_ARGUMENTS: Readonly<Record<QueueArgument['name'], EarlierArgument>> = {
  'x-queue-type': { since: VERSIONS.first, before: 'checked' },
  'x-expires': { since: VERSIONS.first, before: 'checked' },
  'x-message-ttl': { since: VERSIONS.first, before: 'checked' },
  'x-dead-letter-exchange': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-dead-letter-routing-key': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-dead-letter-strategy': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-max-length': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-max-length-bytes': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-max-in-memory-length': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-max-in-memory-bytes': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-max-priority': { since: VERSIONS.liveSettings, before: 'checked' },
  'x-overflow': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-queue-mode': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-queue-version': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-internal-purpose': { since: VERSIONS.argumentsWithoutEffect },
  'x-single-active-consumer': { since: VERSIONS.first, before: 'checked' },
  'x-delivery-limit': { since: VERSIONS.deadLetters, before: 'checked' },
  'x-delayed-retry-type': { since: VERSIONS.delayedMessages },
  'x-delayed-retry-min': { since: VERSIONS.delayedMessages },
  'x-delayed-retry-max': { since: VERSIONS.delayedMessages },
  'x-delayed-retry-multiplier': { since: VERSIONS.delayedMessages },
  'x-delayed-retry-jitter': { since: VERSIONS.delayedMessages },
  'x-quorum-initial-group-size': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-max-age': { since: VERSIONS.first, before: 'checked' },
  'x-stream-max-segment-size-bytes': { since: VERSIONS.first, before: 'checked' },
  'x-initial-cluster-size': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-queue-leader-locator': { since: VERSIONS.argumentsWithoutEffect, before: 'checked' },
  'x-queue-master-locator': { since: VERSIONS.argumentsWithoutEffect, before: 'named' },
  'x-ha-policy': { since: VERSIONS.argumentsWithoutEffect },
  'x-consumer-timeout': { since: VERSIONS.liveSettings },
  'x-consumer-disconnected-timeout': { since: VERSIONS.disconnectedTimeout },
  'x-quorum-target-group-size': { since: VERSIONS.newerArguments },
  'x-stream-filter-size-bytes': { since: VERSIONS.newerArguments },
  'x-message-deduplication': { since: VERSIONS.deduplication },
  'x-deduplication-header': { since: VERSIONS.deduplication },
  'x-deduplication-keep': { since: VERSIONS.lastMessages },
  'x-deduplication-delay-max': { since: VERSIONS.lastMessages },
  'x-cache-ttl': { since: VERSIONS.deduplication },
  'x-cache-size': { since: VERSIONS.deduplication },
  'x-delivery-time-header': { since: VERSIONS.deliveryTimeHeader },
  'x-group-header': { since: VERSIONS.groups },
  'x-group-concurrency': { since: VERSIONS.groupTurns, policySince: VERSIONS.changedGroups },
  'x-group-turns': { since: VERSIONS.groupTurns, policySince: VERSIONS.changedGroups },
  'x-parts': { since: VERSIONS.parts },
  'x-rate-limit': { since: VERSIONS.groups },
  'x-rate-burst': { since: VERSIONS.groups },
  'x-group-rate-limit': { since: VERSIONS.groups },
  'x-shared-limit': { since: VERSIONS.sharedLimits },
  'x-circuit-breaker': { since: VERSIONS.circuitBreaker },
  'x-release-start': { since: VERSIONS.releaseStart },
  'x-history-max-age': { since: VERSIONS.history },
  'x-history-max-length-bytes': { since: VERSIONS.history },
  'x-history-max-length': { since: VERSIONS.history },
  'x-track': { since: VERSIONS.tracking },
  'x-track-max': { since: VERSIONS.tracking },
  'x-deliver-limit': { since: VERSIONS.misspeltArguments },
  'x-max-delivery-limit': { since: VERSIONS.misspeltArguments },
  'x-initial-group-size': { since: VERSIONS.misspeltArguments },
  'x-stream-initial-cluster-size': { since: VERSIONS.misspeltArguments },
  'x-stream-file-size-per-chunk': { since: VERSIONS.misspeltArguments },
};

/** The version of the cluster from which on queues accept the argument. */
export const acceptedSince = ({ name, since }: QueueArgument): number =>
  asserted(since ?? EARLIER_ARGUMENTS[name]?.since, 'a new argument has `since`');

/** The version of the cluster from which on policies can contain the argument. */
export const inPoliciesSince = (argument: QueueArgument): number =>
  argument.policy?.since ?? EARLIER_ARGUMENTS[argument.name]?.policySince ?? acceptedSince(argument);

/** Whether clusters of every version check the argument's value. */
export const isCheckedAlways = ({ name }: QueueArgument): boolean => EARLIER_ARGUMENTS[name]?.before === 'checked';

/** Whether a cluster of this version knows for which queues the argument is, and compares it when a queue is redeclared. */
export const isKnownIn = (version: number, argument: QueueArgument): boolean =>
  version >= acceptedSince(argument) || EARLIER_ARGUMENTS[argument.name]?.before !== undefined;

/** Whether queues accept the argument in a cluster of this version, if their kind has it. */
export function isAcceptedIn(
  version: number,
  argument: QueueArgument,
  field: FieldValue,
  kind: 'queues' | 'streams',
): boolean {
  const { name } = argument;
  if (version >= acceptedSince(argument) || (name === 'x-max-length-bytes' && kind === 'streams')) return true;
  return name === 'x-queue-mode' && field.type === 'string' && field.value === 'default';
}
