import { EMPTY_TABLE, type FieldValue } from '../../message/field-table.ts';
import type { PolicyRole, QueueArgument } from '../arguments/argument.ts';
import { isName } from '../arguments/argument-values.ts';
import { inPoliciesSince } from '../arguments/earlier-arguments.ts';
import { keyWithLaterValue } from '../arguments/own-queue-arguments.ts';
import { QUEUE_ARGUMENTS } from '../arguments/queue-arguments.ts';
import type { QueueType } from '../arguments/queue-type.ts';
import { type JsonObject, type JsonValue, jsonText } from './json-value.ts';

export interface PolicyKey extends Pick<PolicyRole, 'precedence' | 'ofOperators' | 'isZeroUnlimited'> {
  readonly accepts: (value: JsonValue) => boolean;
  /** The end of RabbitMQ's error for an invalid value. */
  readonly refusal: string;
  /** Types of queues to which a policy with this key does not apply. */
  readonly notOf: readonly QueueType[];
  /** The argument of queues that the key sets. */
  readonly argument?: QueueArgument;
}

type Check = PolicyKey['accepts'];

const isAnything: Check = () => true;
const isOneOf =
  (...values: readonly JsonValue[]): Check =>
  value =>
    values.includes(value);
const isPositive: Check = value => typeof value === 'number' && Number.isInteger(value) && value > 0;

/** A key that RabbitMQ has, but that has no effect here. */
const withoutEffect = (key: string, accepts: Check, notOf: readonly QueueType[] = []): [string, PolicyKey] => [
  key,
  { accepts, refusal: `is not a valid ${key} value`, notOf, ofOperators: true },
];

/** A policy can contain only one of these keys. */
export const FEDERATION_KEYS = [
  'federation-upstream-set',
  'federation-upstream',
  'federation-upstream-pattern',
] as const;
const federationKey = (key: string): [string, PolicyKey] => [
  key,
  { accepts: isName, refusal: `is not a valid ${key} name`, notOf: [], ofOperators: true },
];

const CLASSIC_ONLY = ['quorum', 'stream'] as const;

/** Keys that are not arguments of queues: those of exchanges, mirrored queues, federation, and the plugin for deduplication. */
const OTHER_KEYS: readonly [string, PolicyKey][] = [
  ['alternate-exchange', { accepts: isName, refusal: 'is not a valid alternate exchange name', notOf: [] }],
  withoutEffect('ha-mode', isOneOf('all', 'exactly', 'nodes'), CLASSIC_ONLY),
  withoutEffect('ha-params', isAnything, CLASSIC_ONLY),
  withoutEffect('ha-sync-mode', isOneOf('manual', 'automatic'), CLASSIC_ONLY),
  withoutEffect('ha-sync-batch-size', isPositive, CLASSIC_ONLY),
  withoutEffect('ha-promote-on-shutdown', isOneOf('always', 'when-synced'), CLASSIC_ONLY),
  withoutEffect('ha-promote-on-failure', isOneOf('always', 'when-synced'), CLASSIC_ONLY),
  ...FEDERATION_KEYS.map(key => federationKey(key)),
  withoutEffect('x-cache-ttl', isPositive),
  withoutEffect('x-cache-size', isPositive),
  withoutEffect('x-cache-persistence', isOneOf('disk', 'memory')),
];

/** All keys that a policy can contain. */
export const POLICY_KEYS: ReadonlyMap<string, PolicyKey> = new Map([
  ...QUEUE_ARGUMENTS.flatMap(argument => (argument.policy === undefined ? [] : keysOf(argument, argument.policy))),
  ...OTHER_KEYS,
]);

/** The setting that each of `FEDERATION_KEYS` stands for. */
export const FEDERATION_SETTING = 'federation-upstream';

/** The setting that a key stands for: an argument, or else the key. Of several keys for one setting, only one applies. */
export const settingName = (key: string): string =>
  POLICY_KEYS.get(key)?.argument?.name ?? (FEDERATION_KEYS.some(one => one === key) ? FEDERATION_SETTING : key);

/** Returns a key that needs a later version of the cluster, because some nodes do not understand it yet. */
export const unsupportedKey = (definition: JsonObject, version: number): string | undefined =>
  Object.keys(definition).find(key => {
    const { precedence, argument } = POLICY_KEYS.get(key) ?? {};
    return precedence !== undefined && argument !== undefined && inPoliciesSince(argument) > version;
  }) ?? keyWithLaterValue(key => definition[key], version);

/** The key of an argument in policies. Undefined if policies cannot contain it. */
export function policyKeyOf({ name, policy }: QueueArgument): string | undefined {
  return policy && (policy.key ?? name.slice('x-'.length));
}

function keysOf(argument: QueueArgument, role: PolicyRole): [string, PolicyKey][] {
  const { label, value, queues, streams } = argument;
  const { key: _, alias, accepts, notOf, ...rest } = role;
  const others: QueueType[] = [
    ...(queues === 'of-others' ? (['classic', 'quorum'] as const) : []),
    ...(streams === 'of-others' ? (['stream'] as const) : []),
  ];
  const isArgument: Check = json => {
    const field = argumentField(argument, json);
    return field !== undefined && value.check(field, EMPTY_TABLE) === undefined;
  };
  const example = value.example === undefined ? '' : `; a valid one is ${jsonText(value.example)}`;
  const max = value.max === undefined || value.highest !== undefined ? '' : `; the maximum is ${value.max}`;
  const refusal = `is not a valid ${label}${example}${max}${value.rule === undefined ? '' : `; ${value.rule}`}`;
  const key = { ...rest, accepts: accepts ?? isArgument, refusal, notOf: notOf ?? others, argument };
  const names = [policyKeyOf(argument)!, ...(alias === undefined ? [] : [alias])];
  return names.map(name => [name, key]);
}

/** Converts a value in a policy to a value of the argument. Undefined for null, lists and objects. */
export function argumentField({ value }: QueueArgument, said: JsonValue): FieldValue | undefined {
  switch (typeof said) {
    case 'string':
      return { type: 'string', value: said };
    case 'boolean':
      return { type: 'boolean', value: said };
    case 'number': {
      const number = Math.min(said, value.highest ?? said);
      return Number.isInteger(number) ? { type: 'int64', value: BigInt(number) } : { type: 'double', value: number };
    }
    default:
      return undefined;
  }
}
