import { isJsonObject, parseJson } from '../../broker/policies/json-value.ts';
import {
  isPolicyComponent,
  JOB_SETTINGS,
  type ParameterKey,
  POLICY,
  type PolicyComponent,
} from '../../broker/policies/parameter-records.ts';
import { policyValue } from '../../broker/policies/policy.ts';
import { boundedJson } from '../../lib/relaxed-json.ts';

/** The new value of a policy, in the form of its parameter. Without a value, the policy is removed. */
export interface PolicyChange {
  readonly vhost: string;
  readonly component: PolicyComponent;
  readonly name: string;
  readonly value?: string | undefined;
}

/** The new settings of the job queue `name`, as JSON. Without a value, it is no job queue any more. */
export interface JobSettingsChange extends Omit<PolicyChange, 'component'> {
  readonly component: typeof JOB_SETTINGS;
  /** Whether the value is a declaration, which keeps some settings that it omits. */
  readonly isDeclared?: boolean | undefined;
}

export type SettingsChange = PolicyChange | JobSettingsChange;

/** The change of a policy or of job settings that are set or cleared as a parameter. Undefined for other parameters, and for requests that are refused. */
export function policyChangeOf({ vhost, component, name }: ParameterKey, value?: string): SettingsChange | undefined {
  if (vhost !== undefined && component === JOB_SETTINGS) return { vhost, component, name, value };
  if (vhost === undefined || !isPolicyComponent(component) || component === POLICY) return undefined;
  if (value === undefined) return { vhost, component, name };
  const fields = boundedJson(value).ok ? parseJson(value) : undefined;
  return isJsonObject(fields) ? { vhost, component, name, value: policyValue(fields) } : undefined;
}
