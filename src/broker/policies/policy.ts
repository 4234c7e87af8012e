import { storedValue } from '../arguments/stored-arguments.ts';
import type { BrokerError } from '../port/broker-error.ts';
import { isJsonObject, type JsonObject, type JsonValue, jsonText, parseJson } from './json-value.ts';
import { OPERATOR_POLICY, type Parameter, type PolicyComponent } from './parameter-records.ts';
import { Pattern } from './pattern.ts';
import { FEDERATION_KEYS, POLICY_KEYS } from './policy-keys.ts';

/** The objects that a policy applies to: queues of all types or of one, exchanges, or both. */
export const APPLY_TO = ['queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges', 'all'] as const;
export type ApplyTo = (typeof APPLY_TO)[number];

export interface Policy {
  readonly name: string;
  /** A regular expression that matches when it is found anywhere in a name, as in RabbitMQ. */
  readonly pattern: string;
  readonly applyTo: ApplyTo;
  /** The policy with the highest priority applies; if several have that priority, the first by name. */
  readonly priority: number;
  readonly definition: JsonObject;
}

/** An empty pattern matches every name in a policy, but only the empty name in a permission. */
export const policyPattern = (text: string) => Pattern.parse(text === '' ? '.*' : text);

/** Parses a parameter that `checkPolicy` has accepted. Undefined if this release does not understand it. */
export function parsePolicy({ name, value }: Parameter): Policy | undefined {
  const fields = parseJson(value);
  if (!isJsonObject(fields)) return undefined;
  const { pattern, priority } = fields;
  const applyTo = applyToOf(fields);
  const { definition } = fields;
  const isWhole = typeof pattern === 'string' && typeof priority === 'number' && applyTo && isJsonObject(definition);
  return isWhole ? { name, pattern, priority, applyTo, definition } : undefined;
}

/** The value of the policy's parameter, from the fields of RabbitMQ's definitions and requests. */
export function policyValue(fields: JsonObject): string {
  const { pattern = null, priority = 0, 'apply-to': applyTo = 'all' } = fields;
  return jsonText({ pattern, priority, 'apply-to': applyTo, definition: storedDefinition(definitionOf(fields)) });
}

/** Converts durations and sizes to their stored format. */
export function storedDefinition(definition: JsonValue = null): JsonValue {
  if (!isJsonObject(definition)) return definition;
  const entries = Object.entries(definition).map(([key, value]): [string, JsonValue] => {
    const argument = POLICY_KEYS.get(key)?.argument;
    return [key, argument !== undefined && typeof value === 'string' ? storedValue(argument, value) : value];
  });
  return Object.fromEntries(entries);
}

/** Returns the first error that RabbitMQ would report. */
export function checkPolicy(component: PolicyComponent, fields: JsonValue): BrokerError | undefined {
  if (!isJsonObject(fields)) return invalid('a policy must be an object');
  const { pattern, priority } = fields;
  if (typeof priority !== 'number') {
    return invalid(`the priority must be a number, not ${jsonText(priority ?? null)}`);
  }
  if (typeof pattern !== 'string') {
    return invalid(`the pattern must be a string, not ${jsonText(pattern ?? null)}`);
  }
  const parsed = policyPattern(pattern);
  if (!parsed.ok) {
    return unknownHere(`the pattern is not a valid regular expression: ${parsed.error}`);
  }
  if (applyToOf(fields) === undefined) {
    const known = APPLY_TO.map(word => `'${word}'`).join(', ');
    return invalid(`apply-to is '${String(fields['apply-to'])}'; it must be one of ${known}`);
  }
  return checkDefinition(component, fields.definition);
}

const isSetting = (component: PolicyComponent, key: string): boolean => {
  const known = POLICY_KEYS.get(key);
  return known !== undefined && (component !== OPERATOR_POLICY || known.ofOperators === true);
};

/**
 * Splits off the settings that this release does not know, and returns their names. A policy without any known setting stays unchanged,
 * because it would become empty.
 */
export function splitSettings(
  component: PolicyComponent,
  value: string,
): { readonly known: string; readonly unknown: readonly string[] } {
  const fields = parseJson(value);
  const definition = isJsonObject(fields) ? fields.definition : undefined;
  const entries = isJsonObject(definition) ? Object.entries(definition) : [];
  const known = entries.filter(([key]) => isSetting(component, key));
  if (known.length === 0 || known.length === entries.length) return { known: value, unknown: [] };
  return {
    known: jsonText({ ...(fields as JsonObject), definition: Object.fromEntries(known) }),
    unknown: entries.filter(([key]) => !isSetting(component, key)).map(([key]) => key),
  };
}

function checkDefinition(component: PolicyComponent, definition: JsonValue | undefined): BrokerError | undefined {
  if (!isJsonObject(definition)) {
    return invalid(`the definition must be an object, not ${jsonText(definition ?? null)}`);
  }
  const entries = Object.entries(definition).sort(([a], [b]) => (a < b ? -1 : 1));
  if (entries.length === 0) return invalid('the definition is empty: it needs a setting, such as max-length');
  if (FEDERATION_KEYS.filter(key => Object.hasOwn(definition, key)).length > 1) {
    return invalid(
      'cannot specify federation-upstream, federation-upstream-set or federation-upstream-pattern together',
    );
  }
  const upstreams = definition['federation-upstream-pattern'];
  const pattern = typeof upstreams === 'string' ? policyPattern(upstreams) : undefined;
  if (pattern?.ok === false) {
    return invalid(`federation-upstream-pattern is not a valid regular expression: ${pattern.error}`);
  }
  const unknown: string[] = [];
  for (const [key, value] of entries) {
    const known = POLICY_KEYS.get(key);
    if (known === undefined || !isSetting(component, key)) {
      unknown.push(key);
    } else if (!known.accepts(value)) return invalid(`${key}: ${jsonText(value)} ${known.refusal}`);
  }
  if (unknown.length === 0) return undefined;
  const what = component === OPERATOR_POLICY ? 'operator policies' : 'policies';
  // Arguments of queues have the prefix, but keys of policies do not.
  const meant = unknown
    .filter(key => key.startsWith('x-') && isSetting(component, key.slice(2)))
    .map(key => key.slice(2));
  const hint = meant.length === 0 ? '' : `; write ${meant.map(quoted).join(' and ')}, without x-`;
  return unknownHere(`${what} have no setting ${unknown.map(quoted).join(' or ')}${hint}`);
}

const quoted = (key: string): string => `'${key}'`;

const applyToOf = (fields: JsonObject): ApplyTo | undefined => APPLY_TO.find(word => word === fields['apply-to']);

/** Before 3.9, RabbitMQ exported the definitions of operator policies as lists of pairs. */
function definitionOf({ definition }: JsonObject): JsonValue | undefined {
  const isPairs = Array.isArray(definition) && definition.every(pair => Array.isArray(pair) && pair.length === 2);
  if (!isPairs) return definition;
  return Object.fromEntries(definition.map(pair => pair as [string, JsonValue]));
}

const invalid = (text: string): BrokerError => ({ code: 'invalid', text });
const unknownHere = (text: string): BrokerError => ({ code: 'invalid', text, isRightElsewhere: true });

export const withoutKeys = (policy: Policy, keys: readonly string[]): Policy => ({
  ...policy,
  definition: Object.fromEntries(Object.entries(policy.definition).filter(([key]) => !keys.includes(key))),
});
