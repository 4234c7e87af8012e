import type {
  PasswordHash,
  PermissionRecord,
  TopicPermissionRecord,
  UserLimits,
  VhostLimits,
} from '../../broker/access/access-records.ts';
import {
  isPolicyComponent,
  JOB_SETTINGS,
  type Parameter,
  POLICY_KINDS,
} from '../../broker/policies/parameter-records.ts';
import { isProtection, isTraced, VHOST_SETTINGS } from '../../broker/policies/vhost-settings.ts';
import type { FieldTable } from '../../message/field-table.ts';
import type { PolicyChange } from '../parameters/policy-change.ts';

/** One entry of a definitions document. */
export type Definition =
  | {
      readonly kind: 'vhost';
      readonly vhost: string;
      readonly description: string;
      readonly tags: readonly string[];
    }
  | { readonly kind: 'vhost-limits'; readonly vhost: string; readonly limits: VhostLimits }
  | {
      readonly kind: 'user';
      readonly user: string;
      /** Undefined if the document does not mention it. An existing user then keeps its password; a new one has none. */
      readonly password: PasswordHash | { readonly clear: string } | 'none' | undefined;
      readonly tags: readonly string[];
      /** Undefined if the document does not mention limits. */
      readonly limits: UserLimits | undefined;
    }
  | (PermissionRecord & {
      /** The permission is part of the user's entry, and is ignored if the user exists already. */
      readonly isForNewUser?: true;
    })
  | TopicPermissionRecord
  | {
      readonly kind: 'exchange';
      readonly vhost: string;
      readonly name: string;
      readonly type: string;
      readonly durable: boolean;
      readonly autoDelete: boolean;
      readonly internal: boolean;
      readonly arguments: FieldTable;
      /** Tells which arguments in the document a new exchange does not get. */
      readonly leftOut: string;
    }
  | {
      readonly kind: 'queue';
      readonly vhost: string;
      readonly name: string;
      readonly durable: boolean;
      readonly autoDelete: boolean;
      readonly arguments: FieldTable;
      readonly isUnprioritized?: true;
      readonly isClassic?: true;
      /** The entry follows from a preset, so an existing object stays as it is. */
      readonly isImplied?: true;
      /** Without its job settings, the queue would drop failed jobs. */
      readonly isForJobs?: true;
      /** Warnings of the fields of a preset that have no effect. */
      readonly warnings?: readonly string[];
    }
  | {
      readonly kind: 'binding';
      readonly vhost: string;
      readonly source: string;
      readonly destination: { readonly kind: 'queue' | 'exchange'; readonly name: string };
      readonly routingKey: string;
      readonly arguments: FieldTable;
    }
  /** A policy or another parameter. Global ones have no vhost. */
  | ({
      readonly kind: 'parameter';
      readonly isImplied?: true;
      /** The settings of a queue with a preset, which are a declaration: see `declaredSettings`. */
      readonly isDeclared?: true;
      /** What the import has changed in the value. */
      readonly warnings?: readonly string[];
    } & Parameter)
  /** An entry that this broker does not support. It is reported, never silently dropped. */
  | { readonly kind: 'unsupported'; readonly item: string; readonly why: string }
  /** An entry that only applies to the cluster that wrote the document. */
  | { readonly kind: 'ignored'; readonly item: string; readonly why: string };

export type DefinitionOf<Kind extends Definition['kind']> = Extract<Definition, { readonly kind: Kind }>;

/** The policies among the entries. */
export const policiesIn = (definitions: readonly Definition[]): PolicyChange[] =>
  definitions.flatMap(definition => {
    if (definition.kind !== 'parameter') return [];
    const { vhost, component, name, value } = definition;
    return vhost !== undefined && isPolicyComponent(component) ? { vhost, component, name, value } : [];
  });

export const isJobSettings = (one: Definition): one is DefinitionOf<'parameter'> & { readonly vhost: string } =>
  one.kind === 'parameter' && one.component === JOB_SETTINGS && one.vhost !== undefined;

/** Returns a filter that leaves out the entries of presets for objects that have an entry of their own. */
export function notOverriddenBy(all: readonly Definition[]): (one: Definition) => boolean {
  const own = new Set(all.filter(one => !('isImplied' in one)).map(itemName));
  return one => !('isImplied' in one) || !own.has(itemName(one));
}

/** The fields that identify an object. */
type Identity =
  | Pick<DefinitionOf<'vhost'>, 'kind' | 'vhost'>
  | Pick<DefinitionOf<'user'>, 'kind' | 'user'>
  | Pick<DefinitionOf<'permission'>, 'kind' | 'user' | 'vhost'>
  | Pick<DefinitionOf<'exchange' | 'queue'>, 'kind' | 'vhost' | 'name'>;

export function itemName(definition: Definition | Identity): string {
  switch (definition.kind) {
    case 'vhost':
      return `vhost '${definition.vhost}'`;
    case 'vhost-limits':
      return `limits of vhost '${definition.vhost}'`;
    case 'user':
      return `user '${definition.user}'`;
    case 'permission':
      return `permission of user '${definition.user}' in vhost '${definition.vhost}'`;
    case 'topic-permission':
      return `topic permission of user '${definition.user}' for exchange '${definition.exchange}' in vhost '${definition.vhost}'`;
    case 'exchange':
    case 'queue':
      return `${definition.kind} '${definition.name}' in vhost '${definition.vhost}'`;
    case 'binding': {
      const { source, destination, routingKey, vhost } = definition;
      return `binding of exchange '${source}' to ${destination.kind} '${destination.name}' with key '${routingKey}' in vhost '${vhost}'`;
    }
    case 'parameter':
      return parameterName(definition);
    case 'unsupported':
    case 'ignored':
      return definition.item;
  }
}

function parameterName(parameter: Parameter): string {
  const { vhost, component, name } = parameter;
  if (vhost === undefined) return `global parameter '${name}'`;
  if (isTraced(parameter)) return `tracing of vhost '${vhost}'`;
  if (isProtection(parameter)) return `protection of vhost '${vhost}' from deletion`;
  if (component === VHOST_SETTINGS) return `default queue type of vhost '${vhost}'`;
  if (isPolicyComponent(component)) return `${POLICY_KINDS[component]} '${name}' in vhost '${vhost}'`;
  return `parameter '${name}' of ${component} in vhost '${vhost}'`;
}
