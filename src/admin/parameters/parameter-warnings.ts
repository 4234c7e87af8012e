import type { QueueType } from '../../broker/arguments/queue-type.ts';
import { isJsonObject, type JsonValue, parseJson } from '../../broker/policies/json-value.ts';
import { isPolicy, JOB_SETTINGS, type Parameter, QUEUE_SETTINGS } from '../../broker/policies/parameter-records.ts';
import { ALTERNATE_EXCHANGE, isForQueues } from '../../broker/policies/policies.ts';
import { type ApplyTo, parsePolicy } from '../../broker/policies/policy.ts';
import { POLICY_KEYS } from '../../broker/policies/policy-keys.ts';
import { SHARED_LIMIT } from '../../broker/policies/shared-limits.ts';
import { VHOST_SETTINGS } from '../../broker/policies/vhost-settings.ts';
import { KEEPS_ARGUMENTS } from '../../service-definitions/federation/links.ts';
import { idleFields, UPSTREAM, UPSTREAM_SET } from '../../service-definitions/federation/upstream.ts';
import { SCHEDULE } from '../../service-definitions/schedule/definition.ts';
import { scheduleWarnings } from '../../service-definitions/schedule/schedule-warnings.ts';
import { SHOVEL } from '../../service-definitions/shovel/consent.ts';
import { leavesUnroutableOpen, UNROUTABLE_FIELD } from '../../service-definitions/shovel/definition.ts';
import { isOfMove } from '../../service-definitions/shovel/move.ts';

const KEPT_ONLY = 'stored, listed and exported, without an effect';
const OF_EXCHANGES = "in RabbitMQ it applies to exchanges only; Warren's queues have 'cache-ttl' and 'cache-size'";
/** Setting a single shovel implies consent to it. Imported ones stay paused. */
const PAUSED = 'it is paused: resume it with warren shovels resume';
const KEEPS_UNROUTABLE = `it keeps unroutable messages, and stops when they fill its prefetch: to drop them as RabbitMQ does, set "${UNROUTABLE_FIELD}": "drop"`;
const UPSTREAM_PAUSED = 'its links are paused: resume it with warren federation resume';
const SCHEDULE_PAUSED = 'it is paused: resume it with warren schedules resume';

/** Returns warnings about a parameter that has no effect yet, or only in part. */
export function warningsOn(parameter: Parameter): string[] {
  const { vhost, component, name } = parameter;
  if (component === VHOST_SETTINGS || (vhost === undefined && isOfMove(name))) return [];
  if ([SHARED_LIMIT, QUEUE_SETTINGS, JOB_SETTINGS].includes(component) && vhost !== undefined) return [];
  if (component === SHOVEL && vhost !== undefined) {
    return leavesUnroutableOpen(parseJson(parameter.value) ?? null) ? [PAUSED, KEEPS_UNROUTABLE] : [PAUSED];
  }
  if ((component === UPSTREAM || component === UPSTREAM_SET) && vhost !== undefined) {
    const idle = idleWarnings(component, parseJson(parameter.value));
    return component === UPSTREAM ? [UPSTREAM_PAUSED, ...idle] : idle;
  }
  if (component === SCHEDULE && vhost !== undefined)
    return [SCHEDULE_PAUSED, ...timeWarnings(component, parseJson(parameter.value))];
  if (!isPolicy(parameter)) {
    const what = vhost === undefined ? `global parameter '${name}' is` : `parameters of '${component}' are`;
    return [`${what} not used by Warren: ${KEPT_ONLY}`];
  }
  const { definition = {}, applyTo = 'all' } = parsePolicy(parameter) ?? {};
  const keys = Object.keys(definition);
  const idle = keys.filter(hasNoEffect);
  const warnings = idle.map(key => {
    const reason = key.startsWith('x-cache-') ? OF_EXCHANGES : undefined;
    return `'${key}' has no effect here${reason === undefined ? '' : `: ${reason}`}`;
  });
  const effective = keys.filter(key => key !== ALTERNATE_EXCHANGE && !idle.includes(key));
  return effective.length === 0 ? warnings : [...warnings, ...leftOut(applyTo, effective, idle)];
}

const QUEUES: Readonly<Record<QueueType, string>> = {
  classic: 'classic queues',
  quorum: 'quorum queues',
  stream: 'streams',
};

const isNotOf = (key: string, type: QueueType): boolean => POLICY_KEYS.get(key)?.notOf.includes(type) === true;

/**
 * As in RabbitMQ, a policy with a key for mirrored queues does not apply to queues that cannot be mirrored, even if its other keys could.
 * Few authors of policies expect that.
 */
function leftOut(applyTo: ApplyTo, effective: readonly string[], idle: readonly string[]): string[] {
  const types = (Object.keys(QUEUES) as QueueType[]).filter(
    type => isForQueues(applyTo, type) && !effective.some(key => isNotOf(key, type)),
  );
  const missing = types.filter(type => idle.some(key => isNotOf(key, type)));
  if (missing.length === 0) return [];
  const causes = idle.filter(key => missing.some(type => isNotOf(key, type))).map(key => `'${key}'`);
  const remedy = causes.length === 1 ? 'remove it to include them' : 'remove them to include these queues';
  const queues = missing.map(type => QUEUES[type]);
  return [`because of ${causes.join(' and ')}, this policy does not apply to ${queues.join(' and ')}; ${remedy}`];
}

/** Returns warnings about the fields of an upstream or a set that have no effect. */
export const idleWarnings = (component: string, value: JsonValue | undefined): string[] =>
  idleFields(component, value ?? null).map(field => `'${field}' has no effect here`);

/** Returns warnings about a schedule that may run at other times than its author means. */
export const timeWarnings = (component: string, value: JsonValue | undefined): string[] =>
  component === SCHEDULE && isJsonObject(value) ? scheduleWarnings(value) : [];

export function changeWarnings(before: Parameter | undefined, value: JsonValue): string[] {
  const old = before?.component === UPSTREAM ? parseJson(before.value) : undefined;
  if (!isJsonObject(old) || !isJsonObject(value)) return [];
  return ['expires', 'message-ttl', 'queue-type'].some(field => old[field] !== value[field]) ? [KEEPS_ARGUMENTS] : [];
}

const hasNoEffect = (key: string): boolean =>
  key !== ALTERNATE_EXCHANGE && !key.startsWith(UPSTREAM) && POLICY_KEYS.get(key)?.precedence === undefined;
