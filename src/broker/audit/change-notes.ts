import { unreachable } from '../../lib/assert.ts';
import { isSame } from '../../lib/same.ts';
import type { AccessRecord, UserRecord } from '../access/access-records.ts';
import type { AccessChange, OnChange, ParameterChange, StateChange } from '../access/state-change.ts';
import { isJsonObject, parseJson } from '../policies/json-value.ts';
import { isPolicy, type Parameter } from '../policies/parameter-records.ts';
import { VHOST_SETTINGS } from '../policies/vhost-settings.ts';
import { tableToJson } from '../records/json-arguments.ts';
import { declaredArguments, type ExchangeRecord, type QueueRecord } from '../records/topology-records.ts';
import type { BindRequest, TopologyView } from '../topology/topology.ts';
import type { Actor } from './audit-trail.ts';
import type { AuditEntry } from './events.ts';

/** Writes the events of `bind` and `unbind`, except for queues that are `isTemporary`. */
export function auditBindings(
  by: Actor | undefined,
  request: BindRequest,
  topology: Pick<TopologyView, 'queue'>,
): OnChange | undefined {
  const { vhost, destination } = request;
  const queue = by && destination.kind === 'queue' ? topology.queue(vhost, destination.name) : undefined;
  return queue !== undefined && isTemporary(queue) ? undefined : auditChanges(by, request);
}

/** For changes of users, virtual hosts and permissions. A new virtual host comes with exchanges of its own, which leave no events. */
export const accessNotes =
  (by: Actor): OnChange =>
  changes =>
    auditChanges(by)!(changes.filter(({ kind }) => kind === 'access-changed'));

/** Writes an event for each object that a request to group 0 has changed. Undefined without an actor. */
export const auditChanges = (by: Actor | undefined, binding?: BindRequest): OnChange | undefined =>
  by &&
  (changes => {
    for (const change of changes) {
      const entry = entryOf(change, binding);
      if (entry !== undefined) by.did(entry);
    }
  });

function entryOf(change: StateChange, binding: BindRequest | undefined): AuditEntry | undefined {
  switch (change.kind) {
    case 'access-changed':
      return accessEntry(change);
    case 'parameter-changed':
      return parameterEntry(change);
    case 'queue-declared':
      return isTemporary(change.queue) ? undefined : queueEntry('queue.created', change.queue);
    case 'exchange-declared':
      return exchangeEntry('exchange.created', change.exchange);
    case 'exchange-removed':
      return exchangeEntry('exchange.deleted', change.exchange);
    case 'bound':
      return binding && bindingEntry('binding.created', binding);
    case 'unbound':
      return binding && bindingEntry('binding.deleted', binding);
    // The session that deletes a queue writes the event. Virtual hosts also cause `access-changed`.
    case 'queue-removed':
    // The cluster moves queues between shards, also without an operator.
    case 'queue-changed':
    case 'vhost-declared':
    case 'vhost-removed':
      return undefined;
    default:
      return unreachable(change);
  }
}

/** Queues that end with their connection or their last consumer leave no events. */
export const isTemporary = ({ exclusiveOwner, autoDelete }: QueueRecord): boolean =>
  exclusiveOwner !== undefined || autoDelete;

/** With the settings of the queue before or after the change. */
export function queueEntry(event: 'queue.created' | 'queue.deleted', queue: QueueRecord): AuditEntry {
  const { vhost, name: object, durable } = queue;
  const table = declaredArguments(queue);
  const settings = { durable, arguments: JSON.parse(tableToJson(table)) as object };
  return { event, vhost, object, ...(event === 'queue.created' ? { after: settings } : { before: settings }) };
}

function exchangeEntry(event: 'exchange.created' | 'exchange.deleted', exchange: ExchangeRecord): AuditEntry {
  const { vhost, name: object, type, durable, autoDelete, internal, arguments: table } = exchange;
  const settings = { type, durable, autoDelete, internal, arguments: JSON.parse(tableToJson(table)) as object };
  return { event, vhost, object, ...(event === 'exchange.created' ? { after: settings } : { before: settings }) };
}

function bindingEntry(
  event: 'binding.created' | 'binding.deleted',
  { vhost, source, destination, routingKey, arguments: table }: BindRequest,
): AuditEntry {
  const settings = { kind: destination.kind, arguments: JSON.parse(tableToJson(table)) as object };
  const settled = event === 'binding.created' ? { after: settings } : { before: settings };
  return { event, vhost, object: destination.name, source, routingKey, ...settled };
}

type Change = 'created' | 'changed' | 'deleted';
const changeOf = (before: unknown, after: unknown): Change =>
  before === undefined ? 'created' : after === undefined ? 'deleted' : 'changed';

function accessEntry({ before, after }: AccessChange): AuditEntry | undefined {
  const record = (after ?? before)!;
  const change = changeOf(before, after);
  const settings = { before: before && settingsOf(before), after: after && settingsOf(after, before) };
  // Only internal fields have changed.
  if (isSame(settings.before, settings.after)) return undefined;
  switch (record.kind) {
    case 'user':
      return { event: `user.${change}`, object: record.user, ...settings };
    case 'vhost':
      // A virtual host that is being deleted has a record until its queues and exchanges are deleted.
      if (record.isLeaving) return { event: 'vhost.deleted', object: record.vhost, before: settings.before };
      return { event: `vhost.${change}`, object: record.vhost, ...settings };
    case 'permission':
      return { event: `permission.${change}`, vhost: record.vhost, object: record.user, ...settings };
    case 'topic-permission': {
      const { vhost, user: object, exchange } = record;
      return { event: `topic.permission.${change}`, vhost, object, exchange, ...settings };
    }
  }
}

/** `none`, `set`, or `changed` since the earlier record: the hash is no business of an auditor. */
function passwordOf({ password }: UserRecord, earlier: AccessRecord | undefined): string {
  if (password === undefined) return 'none';
  const isOther = earlier?.kind === 'user' && earlier.password !== undefined && !isSame(earlier.password, password);
  return isOther ? 'changed' : 'set';
}

function settingsOf(record: AccessRecord, earlier?: AccessRecord): object {
  switch (record.kind) {
    case 'user':
      return { password: passwordOf(record, earlier), tags: record.tags, limits: record.limits };
    case 'vhost':
      return {
        description: record.description,
        tags: record.tags,
        limits: record.limits,
        ...(record.isLeaving && { isLeaving: true }),
      };
    case 'permission':
      return { configure: record.configure, write: record.write, read: record.read };
    case 'topic-permission':
      return { write: record.write, read: record.read };
  }
}

function parameterEntry({ before, after }: ParameterChange): AuditEntry {
  const { vhost, component, name: object } = (after ?? before)!;
  const settings = { before: before && auditedValueOf(before), after: after && auditedValueOf(after) };
  return { event: `parameter.${changeOf(before, after)}`, vhost, component, object, ...settings };
}

/** Components whose values hold no passwords and no messages. Of the others, only the names of the fields are told. */
const hasNoSecrets = (parameter: Parameter): boolean => isPolicy(parameter) || parameter.component === VHOST_SETTINGS;

function auditedValueOf(parameter: Parameter): object | string {
  const value = parseJson(parameter.value);
  if (hasNoSecrets(parameter)) return (value ?? {}) as object | string;
  return isJsonObject(value) ? { fields: Object.keys(value) } : 'not shown';
}
