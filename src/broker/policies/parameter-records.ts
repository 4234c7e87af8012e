import { type Layout, optional, type RecordOf, record, text } from '../../lib/layout.ts';
import { bucketOf } from '../records/buckets.ts';

/** Policies are parameters of these components, as in RabbitMQ, whose definitions list operator policies among the parameters. */
export const POLICY = 'policy';
export const OPERATOR_POLICY = 'operator_policy';
/** Policies that apply in addition to the ordinary policy and to each other. RabbitMQ has none. */
export const ADDITIVE_POLICY = 'additive_policy';
/** Settings that an operator has given to one queue, with the keys of policies. They precede its arguments and policies. */
export const QUEUE_SETTINGS = 'queue-settings';
/** The settings that an application has given to its job queue. */
export const JOB_SETTINGS = 'job-settings';
/** The limits of a virtual host, which are part of its record here. */
export const VHOST_LIMITS = 'vhost-limits';
/** Exists while a new cluster waits for its first definitions. */
export const AWAITED_DEFINITIONS: Parameter = {
  vhost: '/',
  component: 'awaited-definitions',
  name: 'first',
  value: 'true',
};
/** Records the users and permissions that were removed because a definitions file had lost them. */
export const REMOVED_ACCESS: ParameterKey = { vhost: undefined, component: '', name: 'internal_removed_access' };

/** Whether this is a global parameter that operators see and set. */
export const isOperatorsGlobal = ({ vhost, name }: ParameterKey): boolean =>
  vhost === undefined && name !== REMOVED_ACCESS.name;

/** The components of policies, and their names in texts. */
export const POLICY_KINDS = {
  [POLICY]: 'policy',
  [ADDITIVE_POLICY]: 'additive policy',
  [OPERATOR_POLICY]: 'operator policy',
} as const;
export type PolicyComponent = typeof POLICY | typeof ADDITIVE_POLICY | typeof OPERATOR_POLICY;

export const isPolicyComponent = (component: string): component is PolicyComponent =>
  Object.hasOwn(POLICY_KINDS, component);

export const parameterKeyFields = {
  /** Undefined for global parameters, which have no component. */
  vhost: optional(text()),
  /** The owner of the parameter, such as `policy`, `shovel` or `federation-upstream`. */
  component: text(),
  name: text(),
};
export type ParameterKey = RecordOf<typeof parameterKeyFields>;

/** `value` is JSON. */
export const parameterFields = { ...parameterKeyFields, value: text() };
/** A setting of the cluster or of a virtual host that can be changed at run time. */
export type Parameter = RecordOf<typeof parameterFields>;

export const parameterLayout: Layout<Parameter> = record(parameterFields);

/** Names can contain any character, so each part except the last begins with its length. */
export const parameterKey = ({ vhost, component, name }: ParameterKey): string =>
  vhost === undefined ? `global/${name}` : `${vhost.length}/${vhost}/${component.length}/${component}/${name}`;

/** The bucket determines which page of a checkpoint contains the parameter. */
export const parameterBucket = (parameter: ParameterKey): number => bucketOf(parameterKey(parameter));

export const isPolicy = ({ vhost, component }: ParameterKey): boolean =>
  vhost !== undefined && isPolicyComponent(component);
