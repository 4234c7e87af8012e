import { VERSIONS } from '../../lib/versions.ts';
import { queueOfFailed } from '../../message/failed-queue.ts';
import { argumentsOfPartitions } from '../arguments/partition-arguments.ts';
import { type QueueType, queueType } from '../arguments/queue-type.ts';
import { isClaim } from '../internal/claim-names.ts';
import { LONG_RETAINED_PREFIX, RETAINED_PREFIX, WILLS_PREFIX } from '../internal/mqtt-queues.ts';
import type { ExchangeRecord, QueueRecord } from '../records/topology-records.ts';
import type { TopologyView } from '../topology/topology.ts';
import { ofBatchQueue } from './batch-queue-policies.ts';
import {
  DEAD_LETTER_EXCHANGE,
  DEAD_LETTER_ROUTING_KEY,
  effectiveArguments,
  effectiveDefinition,
  type Matched,
  type SettingSource,
} from './effective-settings.ts';
import { FailedJobTargets } from './failed-job-targets.ts';
import { ofFailedQueue } from './failed-queue-policies.ts';
import { isForBatches, jobSettingsFault, jobSettingsOf } from './job-settings.ts';
import { type JsonObject, parseJson } from './json-value.ts';
import { withKeptFailed } from './kept-failed-jobs.ts';
import {
  ADDITIVE_POLICY,
  OPERATOR_POLICY,
  type Parameter,
  POLICY,
  type PolicyComponent,
  QUEUE_SETTINGS,
} from './parameter-records.ts';
import type { ParametersView } from './parameters.ts';
import type { Pattern } from './pattern.ts';
import { type ApplyTo, checkPolicy, type Policy, parsePolicy, policyPattern } from './policy.ts';
import { POLICY_KEYS } from './policy-keys.ts';
import { failedJobsOf, withQueueSettings } from './queue-settings.ts';

interface Compiled extends Policy {
  readonly matcher: Pattern;
  /** Types of queues to which the policy does not apply, because they cannot have its settings. */
  readonly notOf: ReadonlySet<QueueType>;
}

/** The policies of a virtual host in the order of their precedence. */
interface VhostPolicies {
  readonly policies: readonly Compiled[];
  readonly additive: readonly Compiled[];
  readonly operatorPolicies: readonly Compiled[];
  readonly hasDeadLetters: boolean;
}

/** The parameters, as far as they concern policies. */
export type PolicyParameters = Pick<
  ParametersView,
  'version' | 'clusterVersion' | 'hasPolicies' | 'policiesOf' | 'get' | 'list' | 'jobSettings'
>;

/** The properties that policies depend on, which are also known of deleted queues. */
type PolicyTarget = Pick<QueueRecord, 'vhost' | 'name' | 'arguments'> & Partial<Pick<QueueRecord, 'exclusiveOwner'>>;

const QUEUES_OF: Readonly<Record<QueueType, ApplyTo>> = {
  classic: 'classic_queues',
  quorum: 'quorum_queues',
  stream: 'streams',
};
/** Whether a policy with this `apply-to` can apply to queues of this type. Its keys can still exclude them. */
export const isForQueues = (applyTo: ApplyTo, type: QueueType): boolean =>
  applyTo === 'all' || applyTo === 'queues' || applyTo === QUEUES_OF[type];

export const ALTERNATE_EXCHANGE = 'alternate-exchange';
const NONE: Matched = { policy: undefined, operatorPolicy: undefined };

const isForExchanges = (applyTo: ApplyTo): boolean => applyTo === 'all' || applyTo === 'exchanges';

const OF_MQTT = [WILLS_PREFIX, RETAINED_PREFIX, LONG_RETAINED_PREFIX];

/**
 * Whether the queue holds state of the broker itself, so that no policy applies to it. If a claim expired, a second node would begin the same
 * work, and a TTL or a length limit would delete wills and retained messages.
 */
const isExempt = (queue: PolicyTarget): boolean =>
  isClaim(queue) || OF_MQTT.some(prefix => queue.name.startsWith(prefix));

/** One policy, and the objects that it matches regardless of other policies. */
export interface Selection {
  readonly component: PolicyComponent;
  readonly policy: Policy;
  hasQueue(queue: PolicyTarget): boolean;
  hasExchange(exchange: Pick<ExchangeRecord, 'name'>): boolean;
  /** Whether the type of the queue supports all keys of the policy. */
  isForTypeOf(queue: PolicyTarget): boolean;
}

/** Undefined for a policy that applies to nothing. */
export function selectionOf(parameter: Parameter): Selection | undefined {
  const policy = isChecked(parameter) ? compile(parsePolicy(parameter)) : undefined;
  if (policy === undefined) return undefined;
  const { applyTo, matcher, notOf } = policy;
  return {
    component: parameter.component as PolicyComponent,
    policy,
    hasQueue: queue =>
      !isExempt(queue) && isForQueues(applyTo, queueType(queue.arguments)) && matcher.matches(queue.name),
    hasExchange: ({ name }) => isForExchanges(applyTo) && matcher.matches(name),
    isForTypeOf: queue => !notOf.has(queueType(queue.arguments)),
  };
}

type NamedPolicy = { readonly component: PolicyComponent; readonly policy: Pick<Policy, 'name'> };

/** The policy with those of its keys that it gives to the object. Undefined: it is none of those that apply. */
export function asApplied(matched: Matched, { component, policy }: NamedPolicy): Policy | undefined {
  const ofKind =
    component === ADDITIVE_POLICY ? matched.additive : [component === POLICY ? matched.policy : matched.operatorPolicy];
  return ofKind?.find(one => one?.name === policy.name);
}

/** Whether this policy is one of those that apply. */
export const isAmong = (matched: Matched, named: NamedPolicy): boolean => asApplied(matched, named) !== undefined;

/** Finds the policies for each queue and exchange. The result always reflects the current parameters. */
export class Policies {
  readonly failedJobTargets: FailedJobTargets;
  readonly #parameters: PolicyParameters;
  readonly #compiled = new Map<string, VhostPolicies>();
  /** The version of the parameters that `#compiled` reflects. */
  #version = 0;

  /** Without `topology`, only `NAME.failed` counts as a target of failed jobs. */
  constructor(parameters: PolicyParameters, topology: () => TopologyView | undefined = () => undefined) {
    this.#parameters = parameters;
    this.failedJobTargets = new FailedJobTargets({
      parameters,
      topology,
      argumentsOf: queue => this.argumentsOf(queue),
      hasDeadLetterPolicy: vhost => parameters.hasPolicies(vhost) && this.#compile(vhost).hasDeadLetters,
    });
  }

  ofQueue(queue: PolicyTarget): Matched {
    if (isExempt(queue)) return NONE;
    const { vhost, name, arguments: table } = queue;
    const type = queueType(table);
    const found = this.#match(vhost, name, ({ applyTo, notOf }) => isForQueues(applyTo, type) && !notOf.has(type));
    const matched = type === 'stream' ? found : this.#sparingJobs(queue, found);
    const stored = type === 'stream' ? undefined : this.#jobSettings(queue);
    if (stored === undefined) return matched;
    return { ...matched, jobs: jobSettingsOf(queue, stored, matched, this.#parameters.clusterVersion) };
  }

  #jobSettings(queue: Pick<PolicyTarget, 'vhost' | 'name'>): JsonObject | undefined {
    const parameter = this.#parameters.jobSettings(queue);
    const stored = parameter && parseJson(parameter.value);
    // Earlier releases stored any value in this component.
    return stored === undefined || jobSettingsFault(stored) !== undefined ? undefined : (stored as JsonObject);
  }

  /** Keeps the policies from deleting jobs, if the queue is a job queue or has the failed jobs of one. */
  #sparingJobs({ vhost, name, arguments: declared }: PolicyTarget, matched: Matched): Matched {
    const parameters = this.#parameters;
    if (parameters.clusterVersion < VERSIONS.v2_0_0) return matched;
    const isJobQueue = (queue: string): boolean => parameters.jobSettings({ vhost, name: queue }) !== undefined;
    const source = queueOfFailed(name);
    const sources = [
      source !== undefined && isJobQueue(source) ? source : [],
      failedJobsOf(parameters.get({ vhost, component: QUEUE_SETTINGS, name })),
      isJobQueue(name) ? [] : this.failedJobTargets.sendersTo(vhost, name),
    ].flat();
    if (sources.length > 0) {
      const spared = ofFailedQueue(matched, declared, policy =>
        sources.some(one => (policy as Compiled).matcher.matches(one)),
      );
      const hasOwnLength = declared.has('x-max-length') || declared.has('x-max-length-bytes');
      const settings = source === undefined ? undefined : this.#jobSettings({ vhost, name: source });
      return withKeptFailed(spared, settings ?? {}, hasOwnLength);
    }
    if (!isJobQueue(name)) return matched;
    return { ...(isForBatches(declared) ? ofBatchQueue(matched) : matched), holdsJobs: true };
  }

  ofExchange({ vhost, name }: Pick<ExchangeRecord, 'vhost' | 'name'>): Matched {
    return this.#match(vhost, name, ({ applyTo }) => isForExchanges(applyTo));
  }

  /** The arguments that result from the declaration and the current policies; see `effectiveArguments`. */
  argumentsOf(queue: PolicyTarget, sources?: Map<string, SettingSource>): QueueRecord['arguments'] {
    const { vhost, name, arguments: declared } = queue;
    const found = argumentsOfPartitions(
      declared,
      effectiveArguments(queueType(declared), declared, this.ofQueue(queue), sources),
    );
    const own = this.#parameters.get({ vhost, component: QUEUE_SETTINGS, name });
    return own === undefined ? found : withQueueSettings(found, own, sources);
  }

  /** The alternate exchange in the exchange's policies. */
  alternateExchange(exchange: Pick<ExchangeRecord, 'vhost' | 'name'>): string | undefined {
    const name = effectiveDefinition(this.ofExchange(exchange)).get(ALTERNATE_EXCHANGE)?.value;
    return typeof name === 'string' ? name : undefined;
  }

  #match(vhost: string, name: string, mayApply: (policy: Compiled) => boolean): Matched {
    if (!this.#parameters.hasPolicies(vhost)) return NONE;
    const { policies, additive, operatorPolicies } = this.#compile(vhost);
    const isMatch = (policy: Compiled): boolean => mayApply(policy) && policy.matcher.matches(name);
    const matched = { policy: policies.find(isMatch), operatorPolicy: operatorPolicies.find(isMatch) };
    const added = additive.filter(isMatch);
    return added.length === 0 ? matched : { ...matched, additive: added };
  }

  #compile(vhost: string): VhostPolicies {
    const { version } = this.#parameters;
    // Policies of deleted virtual hosts must not stay.
    if (this.#version !== version) this.#compiled.clear();
    this.#version = version;
    const known = this.#compiled.get(vhost);
    if (known !== undefined) return known;
    const all = this.#parameters.policiesOf(vhost).filter(isChecked);
    const compiled = (component: string): Compiled[] =>
      all
        .filter(parameter => parameter.component === component)
        .flatMap(parameter => compile(parsePolicy(parameter)) ?? [])
        .sort((a, b) => b.priority - a.priority || (a.name < b.name ? -1 : 1));
    const [policies, additive] = [compiled(POLICY), compiled(ADDITIVE_POLICY)];
    const operatorPolicies = compiled(OPERATOR_POLICY);
    const hasDeadLetters = [...policies, ...additive, ...operatorPolicies].some(({ definition }) =>
      Object.keys(definition).some(key => key === DEAD_LETTER_EXCHANGE || key === DEAD_LETTER_ROUTING_KEY),
    );
    const found = { policies, additive, operatorPolicies, hasDeadLetters };
    this.#compiled.set(vhost, found);
    return found;
  }
}

/** Earlier releases stored any value in the component of additive policies. */
const isChecked = ({ component, value }: Parameter): boolean =>
  component !== ADDITIVE_POLICY || checkPolicy(component, parseJson(value) ?? null) === undefined;

/** Undefined for a pattern that only an earlier release accepted. Such a policy applies to nothing. */
function compile(policy: Policy | undefined): Compiled | undefined {
  const matcher = policy && policyPattern(policy.pattern);
  if (policy === undefined || !matcher?.ok) return undefined;
  const notOf = new Set(Object.keys(policy.definition).flatMap(key => POLICY_KEYS.get(key)?.notOf ?? []));
  return { ...policy, matcher: matcher.value, notOf };
}
