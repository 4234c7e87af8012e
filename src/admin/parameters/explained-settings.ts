import { whyIneffective } from '../../broker/arguments/idle-arguments.ts';
import { whyIgnored } from '../../broker/arguments/ignored-arguments.ts';
import { declaredPartitions, PARTITIONS, refusalOfPartitions } from '../../broker/arguments/partition-arguments.ts';
import { QUORUM_PRIORITIES } from '../../broker/arguments/quorum-priorities.ts';
import type { QueueSettings } from '../../broker/gateway/queue-settings.ts';
import { allSettings, effectiveDefinition, type SettingSource } from '../../broker/policies/effective-settings.ts';
import { argumentField, POLICY_KEYS } from '../../broker/policies/policy-keys.ts';
import type { QueueRecord } from '../../broker/records/topology-records.ts';
import { historyRefusal } from '../../broker/topology/history-queues.ts';
import { onePartitionRefusal, partitionsRefusal } from '../../broker/topology/partition-refusals.ts';
import type { FieldValue } from '../../message/field-table.ts';

/** A value for a setting, and its origin. */
export interface GivenValue {
  readonly value: FieldValue;
  readonly source: SettingSource;
  /** The name of the policy with the value. */
  readonly policy?: string;
}

/** A setting of a queue, with the name of its argument. */
export interface QueueSetting extends GivenValue {
  readonly name: string;
  /** Why the setting has no effect on this queue. */
  readonly obstacle?: string;
  /** Other values, in the declaration or in policies, that do not apply. Undefined if there are none. */
  readonly overrides?: readonly GivenValue[];
}

/** Integers of different sizes are equal if their values are. */
export function isSameValue(a: FieldValue | undefined, b: FieldValue | undefined): boolean {
  const textOf = (field: FieldValue | undefined) =>
    field !== undefined && 'value' in field ? String(field.value) : '';
  return (a === undefined) === (b === undefined) && textOf(a) === textOf(b);
}

/** Returns all settings of a queue by name, including those without effect. */
export function explainSettings(settings: QueueSettings, queue: QueueRecord): Map<string, QueueSetting> {
  const { policies } = settings;
  const sources = new Map<string, SettingSource>();
  const effective = policies.argumentsOf(queue, sources);
  const matched = policies.ofQueue(queue);
  const winners = new Map<string, GivenValue>();
  for (const setting of effectiveDefinition(matched).values()) {
    const given = asArgument(setting);
    if (given !== undefined) winners.set(...given);
  }
  const offered = [
    ...Array.from(queue.arguments, ([name, value]): [string, GivenValue] => [name, { value, source: 'argument' }]),
    ...allSettings(matched)
      .map(asArgument)
      .filter(given => given !== undefined),
  ];
  const found = new Map<string, QueueSetting>();
  const add = (name: string, given: GivenValue, obstacle: string | undefined): void => {
    const overrides = offered.flatMap(([of, other]) =>
      of !== name || isSameValue(other.value, given.value) ? [] : other,
    );
    found.set(name, { name, ...given, ...(obstacle && { obstacle }), ...(overrides.length > 0 && { overrides }) });
  };
  for (const [name, value] of effective) {
    const source = sources.get(name) ?? 'argument';
    const winner = winners.get(name);
    const refusal = refusalIn(settings, queue, name, source) ?? whyIneffective(effective, name);
    add(name, winner?.source === source ? winner : { value, source }, refusal);
  }
  for (const [name, winner] of winners) {
    if (!effective.has(name)) add(name, winner, refusalOfPartitions(queue.arguments, name));
  }
  for (const [name, value] of queue.ignoredArguments ?? []) {
    if (!found.has(name)) add(name, { value, source: 'argument' }, whyIgnored(queue, name));
  }
  if (queue.hasPriorities) {
    const value = { type: 'int64', value: BigInt(QUORUM_PRIORITIES.maxPriority ?? 0) } as const;
    add('x-max-priority', { value, source: 'queue type' }, undefined);
  }
  return found;
}

/** Undefined for a key that sets no argument of queues. */
function asArgument({ key, value, source, policy }: ReturnType<typeof allSettings>[number]) {
  const { argument, precedence } = POLICY_KEYS.get(key) ?? {};
  const field = argument && precedence && argumentField(argument, value);
  return field && ([argument!.name, { value: field, source, policy }] as [string, GivenValue]);
}

/** Why this queue cannot have a setting, for a reason that its arguments alone do not show. */
function refusalIn(settings: QueueSettings, queue: QueueRecord, name: string, source: SettingSource) {
  if (name.startsWith('x-history-')) {
    const refusal = historyRefusal(queue);
    return refusal && `the queue can have no history: ${refusal}`;
  }
  if (name !== PARTITIONS) return undefined;
  if (declaredPartitions(queue.arguments) > 1) return onePartitionRefusal(queue, settings.of(queue));
  return source === 'argument' ? undefined : partitionsRefusal(queue, settings);
}
