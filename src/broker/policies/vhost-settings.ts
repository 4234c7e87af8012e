import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import type { QueueDeclareRequest } from '../port/broker.ts';
import { isJsonObject, parseJson } from './json-value.ts';
import type { Parameter } from './parameter-records.ts';
import type { ParametersView } from './parameters.ts';

/** The component of parameters that are settings of a virtual host, except description, tags and limits. */
export const VHOST_SETTINGS = 'vhost-settings';
const NAME = 'settings';
const QUEUE_TYPE = 'x-queue-type';

/** Streams must be declared explicitly, because protocols that declare queues for their clients cannot use them. */
export const DEFAULT_QUEUE_TYPES = ['classic', 'quorum'] as const;
export type DefaultQueueType = (typeof DEFAULT_QUEUE_TYPES)[number];

type Settings = Pick<ParametersView, 'get'>;

/** The default type of new queues. Undefined if none is set. */
export function defaultQueueType(parameters: Settings, vhost: string): DefaultQueueType | undefined {
  const value = parseJson(parameters.get({ vhost, component: VHOST_SETTINGS, name: NAME })?.value ?? '');
  const type = isJsonObject(value) ? value.default_queue_type : undefined;
  return DEFAULT_QUEUE_TYPES.find(known => known === type);
}

export const defaultQueueTypeSetting = (vhost: string, type: DefaultQueueType): Parameter => ({
  vhost,
  component: VHOST_SETTINGS,
  name: NAME,
  value: JSON.stringify({ default_queue_type: type }),
});

const TRACING = 'tracing';

/** The parameter of a traced virtual host. Others do not have it. */
export const tracingSetting = (vhost: string): Parameter => ({
  vhost,
  component: VHOST_SETTINGS,
  name: TRACING,
  value: 'true',
});

export const isTraced = ({ component, name }: Parameter): boolean => component === VHOST_SETTINGS && name === TRACING;

const PROTECTION = 'protection';

/** The parameter of a vhost that cannot be deleted. Other vhosts do not have it. */
export const protectionSetting = (vhost: string): Parameter => ({
  vhost,
  component: VHOST_SETTINGS,
  name: PROTECTION,
  value: 'true',
});

export const isProtection = ({ component, name }: Parameter): boolean =>
  component === VHOST_SETTINGS && name === PROTECTION;

/** Where default types come from. */
export interface TypeDefaults {
  readonly parameters: Settings;
  /** The type for virtual hosts without one of their own. Undefined: classic, without the argument. */
  readonly defaultQueueType?: 'quorum' | undefined;
}

/** The default type of the virtual host, or else that of the node. */
export const usualQueueType = (defaults: TypeDefaults, vhost: string): DefaultQueueType | undefined =>
  defaultQueueType(defaults.parameters, vhost) ?? defaults.defaultQueueType;

/** Adds the default type, like RabbitMQ, unless the queue has a type or is transient, exclusive or auto-delete. */
export function withDefaultType(
  defaults: TypeDefaults,
  vhost: string,
  { arguments: table, durable, exclusive, autoDelete }: Omit<QueueDeclareRequest, 'name' | 'passive'>,
): FieldTable {
  if (table.has(QUEUE_TYPE) || !durable || exclusive || autoDelete) return table;
  const type = usualQueueType(defaults, vhost);
  return type === undefined
    ? table
    : new Map<string, FieldValue>([...table, [QUEUE_TYPE, { type: 'string', value: type }]]);
}
