/** Fields of events that not every event has. */
export type AuditField =
  | 'vhost'
  | 'object'
  | 'exchange'
  | 'source'
  | 'to'
  | 'routingKey'
  | 'component'
  | 'before'
  | 'after'
  | 'messages'
  | 'reason';

interface AuditEventKind {
  readonly about: string;
  readonly fields: readonly AuditField[];
  /** Equal events within a second become one event with a count. */
  readonly isGathered?: true;
  /** Equal events within a minute of the first become one, so that a client that repeats a refused operation does not hide other events. */
  readonly isRefusal?: true;
  /** Stored only if the configuration asks for more than changes. */
  readonly changesNothing?: true;
}

const SETTINGS = ['object', 'before', 'after'] as const;

/** Every event of the audit trail. Names that RabbitMQ's event exchange has mean the same here. */
export const AUDIT_EVENTS = {
  'user.authentication.success': { about: 'a client logged in', fields: [], isGathered: true, changesNothing: true },
  'user.authentication.failure': {
    about: 'a login was refused',
    fields: ['reason'],
    isGathered: true,
    isRefusal: true,
    changesNothing: true,
  },
  'access.refused': {
    about: 'a user lacked the permission for an operation',
    fields: ['vhost', 'reason'],
    isGathered: true,
    isRefusal: true,
    changesNothing: true,
  },
  'user.created': { about: 'a user was added', fields: ['object', 'after'] },
  'user.changed': { about: 'password, tags or limits of a user changed', fields: SETTINGS },
  'user.login.tested': {
    about: 'an operator tested the password of a user',
    fields: ['object'],
    changesNothing: true,
  },
  'user.deleted': { about: 'a user was deleted', fields: ['object', 'before'] },
  'vhost.created': { about: 'a virtual host was added', fields: ['object', 'after'] },
  'vhost.changed': { about: 'description, tags or limits of a virtual host changed', fields: SETTINGS },
  'vhost.deleted': { about: 'a virtual host was deleted with everything in it', fields: ['object', 'before'] },
  'permission.created': { about: 'a user got permissions in a virtual host', fields: ['vhost', 'object', 'after'] },
  'permission.changed': { about: 'permissions of a user changed', fields: ['vhost', ...SETTINGS] },
  'permission.deleted': { about: 'a user lost the permissions', fields: ['vhost', 'object', 'before'] },
  'topic.permission.created': {
    about: 'a user got permissions for the routing keys of an exchange',
    fields: ['vhost', 'object', 'exchange', 'after'],
  },
  'topic.permission.changed': { about: 'routing key permissions changed', fields: ['vhost', 'exchange', ...SETTINGS] },
  'topic.permission.deleted': {
    about: 'routing key permissions were removed',
    fields: ['vhost', 'object', 'exchange', 'before'],
  },
  'parameter.created': {
    about: 'a policy, a shovel, an upstream, a schedule or another parameter was added',
    fields: ['vhost', 'component', 'object', 'after'],
  },
  'parameter.changed': { about: 'a parameter changed', fields: ['vhost', 'component', ...SETTINGS] },
  'parameter.deleted': { about: 'a parameter was deleted', fields: ['vhost', 'component', 'object', 'before'] },
  'parameter.paused': {
    about: 'a shovel, an upstream or a schedule was paused',
    fields: ['vhost', 'component', 'object'],
  },
  'parameter.resumed': { about: 'a parameter was resumed or restarted', fields: ['vhost', 'component', 'object'] },
  'queue.created': { about: 'a queue was declared', fields: ['vhost', 'object', 'after'] },
  'queue.deleted': { about: 'a queue was deleted', fields: ['vhost', 'object', 'before', 'messages'] },
  'queue.purged': {
    about: 'all messages of a queue were deleted, except unacknowledged ones',
    fields: ['vhost', 'object', 'messages'],
  },
  'queue.paused': { about: 'a queue was paused', fields: ['vhost', 'object'] },
  'queue.resumed': { about: 'a queue was resumed', fields: ['vhost', 'object'] },
  'queue.rate.changed': {
    about: 'an operator set the rate of a queue in messages per second, or removed it',
    fields: ['vhost', 'object', 'after'],
  },
  'queue.release.shared': {
    about: 'an operator gave a release of the workers all messages of a queue, or none',
    fields: ['vhost', 'object', 'after'],
  },
  'queue.release.forgotten': {
    about: 'an operator let all workers have the messages that need a release',
    fields: ['vhost', 'object', 'after'],
  },
  'queue.lease.released': {
    about: 'an operator released the lease of a worker',
    fields: ['vhost', 'object', 'before'],
  },
  'queue.offset.deleted': {
    about: 'an operator deleted a stored offset of a stream',
    fields: ['vhost', 'object', 'before'],
  },
  'queue.relocated': { about: 'an operator had a queue moved to another shard', fields: ['vhost', 'object'] },
  'queue.parts.changed': {
    about: 'an operator changed the number of partitions of a queue',
    fields: ['vhost', 'object', 'after'],
  },
  'exchange.created': { about: 'an exchange was declared', fields: ['vhost', 'object', 'after'] },
  'exchange.deleted': { about: 'an exchange was deleted', fields: ['vhost', 'object', 'before'] },
  'binding.created': {
    about: 'a queue or an exchange was bound',
    fields: ['vhost', 'object', 'source', 'routingKey', 'after'],
  },
  'binding.deleted': {
    about: 'a binding was deleted',
    fields: ['vhost', 'object', 'source', 'routingKey', 'before'],
  },
  'messages.read': {
    about: 'messages were shown or exported with their bodies or stack traces',
    fields: ['vhost', 'object', 'messages'],
    isGathered: true,
    changesNothing: true,
  },
  'messages.moved': { about: 'messages were moved to another queue', fields: ['vhost', 'object', 'to', 'messages'] },
  'messages.returned': {
    about: 'failed messages were sent back',
    fields: ['vhost', 'object', 'to', 'messages'],
  },
  'messages.replayed': { about: 'past messages were replayed', fields: ['vhost', 'object', 'to', 'messages'] },
  'messages.retried': { about: 'the delays of retries were ended', fields: ['vhost', 'object', 'messages'] },
  'messages.rejected': { about: 'single messages were dead-lettered', fields: ['vhost', 'object', 'messages'] },
  'messages.deleted': { about: 'single messages were deleted', fields: ['vhost', 'object', 'messages'] },
  'letters.dropped': {
    about: 'dead letters of a deleted queue were dropped; without `object`, those of all deleted queues',
    fields: ['vhost', 'object', 'messages'],
  },
  'messages.restored': {
    about: 'messages of a backup were stored in a queue',
    fields: ['vhost', 'object', 'messages'],
    isGathered: true,
  },
  'job.stopped': { about: 'a bulk operation was stopped', fields: ['vhost', 'object'] },
  'connection.closed': { about: 'an operator closed the connection of a client', fields: ['object', 'reason'] },
  'member.joined': { about: 'a node or a standby joined the cluster', fields: ['object', 'after'] },
  'member.changed': { about: 'a node was drained, removed, or kept after all', fields: SETTINGS },
  'shard.recovered': { about: 'a shard without a majority was recovered on a node', fields: ['object', 'after'] },
  'cluster.handed-over': { about: 'a switchover to a standby was decided', fields: ['object'] },
  'cluster.hand-over.cancelled': { about: 'an operator cancelled a switchover', fields: ['object'] },
  'cluster.taken-over': { about: 'a standby became the primary', fields: ['object'] },
  'cluster.upgraded': { about: 'an upgrade was finished', fields: ['before', 'after'] },
  'audit.lost': { about: 'events were lost; `count` is their number', fields: [] },
} as const satisfies Readonly<Record<string, AuditEventKind>>;

export type AuditEventName = keyof typeof AUDIT_EVENTS;

/** The fields of an event. Values are texts and numbers, or objects of them; never a password, a token or a body. */
export type AuditEntry = { readonly event: AuditEventName } & {
  readonly [Field in AuditField]?: (Field extends 'before' | 'after' ? object | string : string | number) | undefined;
};

/** The origin of an operation. */
export interface AuditOrigin {
  /** Undefined for the cluster itself, and for a client without a user name. */
  readonly user?: string | undefined;
  readonly address?: string | undefined;
  readonly protocol?: string | undefined;
}

/** An event as it is stored. */
export interface AuditEvent extends AuditOrigin, AuditEntry {
  /** ISO 8601, in UTC. */
  readonly time: string;
  readonly node: string;
  /** The number of equal events that this one represents. Undefined: one. */
  readonly count?: number | undefined;
}

export const isGathered = (event: AuditEventName): boolean => 'isGathered' in AUDIT_EVENTS[event];
export const isChange = (event: AuditEventName): boolean => !('changesNothing' in AUDIT_EVENTS[event]);
export const isRefusal = (event: AuditEventName): boolean => 'isRefusal' in AUDIT_EVENTS[event];
