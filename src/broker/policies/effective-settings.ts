import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { DELIVERY_LIMITS } from '../arguments/asked-settings.ts';
import { intervalMs } from '../arguments/interval.ts';
import type { QueueType } from '../arguments/queue-type.ts';
import type { JsonObject, JsonValue } from './json-value.ts';
import { ADDITIVE_POLICY, OPERATOR_POLICY, POLICY, POLICY_KINDS, type PolicyComponent } from './parameter-records.ts';
import type { Policy } from './policy.ts';
import { argumentField, POLICY_KEYS, type PolicyKey, settingName } from './policy-keys.ts';

/** The settings of a job queue, with the keys of policies. */
export interface JobSettings {
  readonly given: JsonObject;
  /** The defaults for which no argument, policy or given setting has a value. */
  readonly defaults: JsonObject;
}

/** The policies that apply to one queue or exchange. */
export interface Matched {
  readonly policy: Policy | undefined;
  /** In the order of their precedence. Undefined if there are none. */
  readonly additive?: readonly Policy[];
  readonly operatorPolicy: Policy | undefined;
  /** Only for job queues. */
  readonly jobs?: JobSettings | undefined;
  /** Only for `NAME.failed`: the limits that the settings of its job queue give it. */
  readonly keptFailed?: JsonObject;
  /** The queue is a job queue or its `NAME.failed`, so a length limit refuses new messages by default. */
  readonly holdsJobs?: true;
}

/** `operator`: a command has set it for this queue. `queue type`: queues of this type have it without an argument. */
export type SettingSource =
  'argument' | (typeof POLICY_KINDS)[PolicyComponent] | 'operator' | 'queue type' | 'job settings' | 'job defaults';

/** A setting in a policy. The key has no `x-`. */
export interface Setting {
  readonly key: string;
  readonly value: JsonValue;
  readonly source: SettingSource;
  /** The name of the policy. Job settings have none. */
  readonly policy?: string;
}

export const DEAD_LETTER_EXCHANGE = 'dead-letter-exchange';
export const DEAD_LETTER_ROUTING_KEY = 'dead-letter-routing-key';

const settingsIn = (component: PolicyComponent, policy: Policy | undefined): Setting[] =>
  Object.entries(policy?.definition ?? {}).map(([key, value]) => ({
    key,
    value,
    source: POLICY_KINDS[component],
    policy: policy!.name,
  }));

const settingsOfJobs = (source: SettingSource, settings: JsonObject): Setting[] =>
  Object.entries(settings).map(([key, value]) => ({ key, value, source }));

/**
 * The settings of each policy except the operator policy: by priority, and at equal priority those of the ordinary policy first. Given job
 * settings precede the policies with a negative priority.
 */
function rankedSettings({ policy, additive = [], jobs, keptFailed }: Matched): Setting[][] {
  const all = additive.map(one => settingsIn(ADDITIVE_POLICY, one));
  if (policy !== undefined)
    all.splice(additive.filter(one => one.priority > policy.priority).length, 0, settingsIn(POLICY, policy));
  if (keptFailed !== undefined) all.push(settingsOfJobs('job settings', keptFailed));
  if (jobs === undefined) return all;
  const stronger = [policy, ...additive].filter(one => one !== undefined && one.priority >= 0);
  all.splice(stronger.length, 0, settingsOfJobs('job settings', jobs.given));
  // Only one default can meet a value of a policy: the routing key, which belongs to the default's dead-letter exchange.
  return [settingsOfJobs('job defaults', jobs.defaults), ...all];
}

/** The settings in all policies, including those that other policies override. */
export const allSettings = (matched: Matched): Setting[] => [
  ...rankedSettings(matched).flat(),
  ...settingsIn(OPERATOR_POLICY, matched.operatorPolicy),
];

/** Whether the setting is a routing key for another dead-letter exchange than the one that applies. */
const isForOtherExchange = ({ key }: Setting, ofPolicy: readonly Setting[], applied: Setting | undefined): boolean =>
  key === DEAD_LETTER_ROUTING_KEY &&
  applied !== undefined &&
  ofPolicy.some(other => other.key === DEAD_LETTER_EXCHANGE && other.value !== applied.value);

/**
 * Combines the policies. Each setting comes from the first policy that has it, and the routing key of dead letters from the first one that
 * names no other exchange. The operator policy then replaces a setting, unless it is a smaller limit.
 */
export function effectiveDefinition(matched: Matched): ReadonlyMap<string, Setting> {
  const settings = new Map<string, Setting>();
  const taken = new Set<string>();
  for (const ofPolicy of rankedSettings(matched)) {
    const usable = ofPolicy.filter(
      setting => !isForOtherExchange(setting, ofPolicy, settings.get(DEAD_LETTER_EXCHANGE)),
    );
    for (const setting of usable) if (!taken.has(settingName(setting.key))) settings.set(setting.key, setting);
    for (const { key } of usable) taken.add(settingName(key));
  }
  for (const setting of settingsIn(OPERATOR_POLICY, matched.operatorPolicy)) {
    const { key, value } = setting;
    const own = settings.get(key);
    const known = POLICY_KEYS.get(key);
    const isKept = own !== undefined && known?.precedence === 'smaller' && isSmaller(known, own.value, value);
    if (!isKept) settings.set(key, setting);
  }
  return settings;
}

/** The number of partitions that policies ask for (R34). */
export function policyPartitions(matched: Matched): number | undefined {
  const count = Number(effectiveDefinition(matched).get('parts')?.value);
  return count > 0 ? count : undefined;
}

/**
 * The arguments that result from the declaration and the policies. `sources` receives the source of each argument that a policy contains.
 */
export function effectiveArguments(
  type: QueueType,
  declared: FieldTable,
  matched: Matched,
  sources?: Map<string, SettingSource>,
): FieldTable {
  const { policy, additive, operatorPolicy, jobs, holdsJobs } = matched;
  if ((policy ?? additive ?? operatorPolicy ?? jobs ?? holdsJobs) === undefined) return declared;
  const kept = jobs === undefined ? declared : withoutReplaced(declared, jobs);
  const effective = new Map(kept);
  for (const { key, value, source } of effectiveDefinition(matched).values()) {
    const known = POLICY_KEYS.get(key);
    if (known?.argument === undefined || known.precedence === undefined) continue;
    const { name } = known.argument;
    const own = kept.get(name);
    const isOwn = own !== undefined && hasArgumentPrecedence(known, type, own, value);
    if (!isOwn) effective.set(name, argumentField(known.argument, value)!);
    sources?.set(name, isOwn ? 'argument' : source);
  }
  const isLimited = effective.has('x-max-length') || effective.has('x-max-length-bytes');
  if (holdsJobs && isLimited && !effective.has('x-overflow')) {
    effective.set('x-overflow', { type: 'string', value: 'reject-publish' });
    sources?.set('x-overflow', 'job defaults');
  }
  return effective;
}

/** A given job setting replaces the argument, so that an existing queue can become a job queue. */
function withoutReplaced(declared: FieldTable, { given }: JobSettings): FieldTable {
  const replaced = Object.keys(given).flatMap(key => (key === 'delivery-limit' ? DELIVERY_LIMITS : settingName(key)));
  return new Map([...declared].filter(([name]) => !replaced.includes(name)));
}

function hasArgumentPrecedence(key: PolicyKey, type: QueueType, own: FieldValue, value: JsonValue): boolean {
  if (type === 'stream' || key.precedence === 'policy') return false;
  if (key.precedence === 'smaller') {
    const limit = own.type === 'string' ? own.value : Number('value' in own ? own.value : undefined);
    return isSmaller(key, limit, value);
  }
  return key.precedence === 'argument' || type === 'classic';
}

/** Whether the limit `a` is at most `b`. */
const isSmaller = (key: PolicyKey, a: JsonValue, b: JsonValue): boolean => limitOf(key, a) <= limitOf(key, b);

/** Negative numbers mean no limit, as in `delivery-limit`. For some keys, 0 means the same. */
function limitOf({ isZeroUnlimited }: PolicyKey, value: JsonValue): number {
  const limit = typeof value === 'string' ? (intervalMs(value) ?? Number.NaN) : Number(value);
  return limit < 0 || (limit === 0 && isZeroUnlimited) ? Number.POSITIVE_INFINITY : limit;
}
