import type { AccessView } from '../../broker/access/access-control.ts';
import type {
  PermissionRecord,
  TopicPermissionRecord,
  UserRecord,
  VhostRecord,
} from '../../broker/access/access-records.ts';
import { QUEUE_TYPE } from '../../broker/arguments/queue-type.ts';
import { hasQuorumPriorities } from '../../broker/arguments/quorum-priorities.ts';
import { CLUSTER_ID, CLUSTER_NAME } from '../../broker/policies/cluster-name.ts';
import { ADDITIVE_POLICY, isOperatorsGlobal, type Parameter, POLICY } from '../../broker/policies/parameter-records.ts';
import type { ParametersView } from '../../broker/policies/parameters.ts';
import { parsePolicy } from '../../broker/policies/policy.ts';
import {
  defaultQueueType,
  protectionSetting,
  type TypeDefaults,
  usualQueueType,
} from '../../broker/policies/vhost-settings.ts';
import { DEFAULT_EXCHANGE, RESERVED_PREFIX } from '../../broker/port/names.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { tableToJson } from '../../broker/records/json-arguments.ts';
import { declaredArguments, type ExchangeRecord, type QueueRecord } from '../../broker/records/topology-records.ts';
import type { TopologyView } from '../../broker/topology/topology.ts';
import { accessRecords } from '../lists/access-rows.ts';
import { type BindingRow, bindingRows } from '../lists/topology-rows.ts';
import { NOT_SHOWN } from '../parameters/parameter-administration.ts';

interface ExportSource {
  readonly access: AccessView;
  readonly topology: TopologyView;
  readonly parameters: ParametersView;
  readonly defaultQueueType?: TypeDefaults['defaultQueueType'];
  readonly clusterName: string;
  /** Written as a global parameter, as in RabbitMQ. Undefined to leave it out. */
  readonly clusterId?: string | undefined;
  /** The version of Warren that writes the document. */
  readonly version: string;
}

/**
 * Returns a definitions document in short pieces. Changes during the export may be missing. As in RabbitMQ, the document of one vhost has
 * no users or permissions, and its entries do not name the vhost.
 */
export function* exportDefinitions(source: ExportSource, vhost: string | undefined): Generator<string> {
  const { access, topology, parameters } = source;
  const isWhole = vhost === undefined;
  yield heading(source, vhost);
  if (isWhole) {
    yield* list('users', entries(accessRecords(access, 'user'), userJson));
    yield* list(
      'vhosts',
      entries(accessRecords(access, 'vhost'), vhost => vhostJson(vhost, parameters)),
    );
    yield* list('permissions', entries(accessRecords(access, 'permission'), permissionJson));
    yield* list('topic_permissions', entries(accessRecords(access, 'topic-permission'), permissionJson));
  }
  const own = parameters.list().filter(parameter => isWhole || parameter.vhost === vhost);
  const others = own.filter(
    ({ vhost: place, component }) =>
      place !== undefined && component !== POLICY && component !== ADDITIVE_POLICY && !NOT_SHOWN.has(component),
  );
  yield* list(
    'parameters',
    inTurn(
      limitParameters(access, vhost),
      map(others, parameter => parameterJson(parameter, isWhole)),
    ),
  );
  if (isWhole) {
    const ofCluster = own.filter(isOperatorsGlobal);
    yield* list('global_parameters', map([...ofCluster, ...clusterParameters(source, ofCluster)], globalParameterJson));
  }
  const policies = own.filter(({ component }) => component === POLICY);
  yield* list(
    'policies',
    map(policies, policy => policyJson(policy, isWhole)),
  );
  // RabbitMQ ignores an unknown section, but refuses a document with a parameter of an unknown component.
  const additive = own.filter(one => one.component === ADDITIVE_POLICY && parsePolicy(one) !== undefined);
  if (additive.length > 0)
    yield* list(
      'additive_policies',
      map(additive, policy => policyJson(policy, isWhole)),
    );
  const queues = topology.queues(vhost).filter(({ exclusiveOwner }) => exclusiveOwner === undefined);
  yield* list(
    'queues',
    map(queues, queue => queueJson(queue, isWhole, source)),
  );
  const exchanges = topology.exchanges(vhost).filter(({ name }) => !isPredeclared(name));
  yield* list(
    'exchanges',
    map(exchanges, exchange => exchangeJson(exchange, isWhole)),
  );
  yield* list(
    'bindings',
    map(exportedBindings(topology, vhost), binding => bindingJson(binding, isWhole)),
  );
  yield '\n}\n';
}

/** Returns the global parameters that identify the cluster for tools. Imports ignore them. */
export function clusterParameters(
  { clusterId, clusterName }: Pick<ExportSource, 'clusterId' | 'clusterName'>,
  given: readonly Parameter[],
): Parameter[] {
  if (clusterId === undefined) return [];
  return Object.entries({ [CLUSTER_NAME.name]: clusterName, [CLUSTER_ID]: clusterId })
    .filter(([name]) => given.every(parameter => parameter.name !== name))
    .map(([name, value]) => ({ vhost: undefined, component: '', name, value: JSON.stringify(value) }));
}

const isPredeclared = (exchange: string): boolean =>
  exchange === DEFAULT_EXCHANGE || exchange.startsWith(RESERVED_PREFIX);

function heading({ clusterName, version }: ExportSource, vhost: string | undefined): string {
  const about = {
    rabbit_version: RABBITMQ_VERSION,
    rabbitmq_version: RABBITMQ_VERSION,
    product_name: 'Warren',
    product_version: version,
    rabbitmq_definition_format: vhost === undefined ? 'cluster' : 'single_virtual_host',
    ...(vhost === undefined ? { original_cluster_name: clusterName } : { original_vhost_name: vhost }),
  };
  return `{\n${Object.entries(about)
    .map(([name, value]) => `"${name}":${JSON.stringify(value)}`)
    .join(',\n')}`;
}

/** Returns a section with its list. An empty text among the entries is a pause, and is passed on. */
function* list(section: string, texts: Iterable<string>): Generator<string> {
  let isFirst = true;
  yield `,\n"${section}":[`;
  for (const entry of texts) {
    if (entry !== '') yield isFirst ? `\n${entry}` : `,\n${entry}`;
    else yield '';
    isFirst &&= entry === '';
  }
  yield ']';
}

/** Returns the records of all groups as JSON. An empty text follows each group, because groups without records take time, too. */
function* entries<From>(groups: Iterable<readonly From[]>, toJson: (item: From) => string): Generator<string> {
  for (const group of groups) {
    yield* map(group, toJson);
    yield '';
  }
}

function* map<From>(items: Iterable<From>, toJson: (item: From) => string): Generator<string> {
  for (const item of items) yield toJson(item);
}

const permissionJson = ({ kind, ...permission }: PermissionRecord | TopicPermissionRecord): string =>
  JSON.stringify(permission);

function userJson({ user, password, tags, limits }: UserRecord): string {
  return JSON.stringify({
    name: user,
    password_hash: password?.hash ?? '',
    hashing_algorithm: password?.hashing ?? 'rabbit_password_hashing_sha256',
    tags,
    limits: { 'max-connections': limits.connectionsMax, 'max-channels': limits.channelsMax },
  });
}

function vhostJson(record: VhostRecord, parameters: ParametersView): string {
  const { vhost, description, tags } = record;
  const limits = Object.entries(limitsOf(record)).filter(([, limit]) => limit !== undefined);
  const default_queue_type = defaultQueueType(parameters, vhost);
  // Like `default_queue_type`, the field is left out if it is undefined.
  const protected_from_deletion = parameters.get(protectionSetting(vhost)) === undefined ? undefined : true;
  const metadata = { description, tags, default_queue_type, protected_from_deletion };
  return JSON.stringify({ name: vhost, description, tags, default_queue_type, limits, metadata });
}

const limitsOf = ({ limits }: VhostRecord) => ({
  'max-connections': limits.connectionsMax,
  'max-queues': limits.queuesMax,
});

/** Returns the limits of vhosts as parameters, the form that RabbitMQ reads. */
function* limitParameters(access: AccessView, only: string | undefined): Generator<string> {
  for (const records of accessRecords(access, 'vhost')) {
    for (const record of records) {
      const { vhost } = record;
      const value = limitsOf(record);
      const hasLimits = Object.values(value).some(limit => limit !== undefined);
      if (!hasLimits || (only !== undefined && vhost !== only)) continue;
      const place = only === undefined ? { vhost } : {};
      yield JSON.stringify({ ...place, component: 'vhost-limits', name: 'limits', value });
    }
    yield '';
  }
}

const parameterJson = ({ vhost, component, name, value }: Parameter, isWhole: boolean): string =>
  withValue({ ...(isWhole && { vhost }), component, name }, value);

const globalParameterJson = ({ name, value }: Parameter): string => withValue({ name }, value);

const withValue = (fields: object, value: string): string => `${JSON.stringify(fields).slice(0, -1)},"value":${value}}`;

/** Returns a policy as JSON. Unlike other parameters, it has fields instead of a value. */
const policyJson = ({ vhost, name, value }: Parameter, isWhole: boolean): string =>
  `${JSON.stringify({ ...(isWhole && { vhost }), name }).slice(0, -1)},${value.slice(1)}`;

function* inTurn(...lists: readonly Iterable<string>[]): Generator<string> {
  for (const texts of lists) yield* texts;
}

/** Returns an object and its arguments as JSON, with all digits of long integers. */
function entryJson(fields: object, table: QueueRecord['arguments']): string {
  return `${JSON.stringify(fields).slice(0, -1)},"arguments":${tableToJson(table)}}`;
}

function queueJson(
  { vhost, name, durable, autoDelete, ...queue }: QueueRecord,
  isWhole: boolean,
  defaults: TypeDefaults,
): string {
  const place = isWhole ? { vhost } : {};
  // A stored quorum queue can be older than their priorities, and its arguments do not show that it has none.
  const order = hasQuorumPriorities(queue.arguments) && !queue.hasPriorities ? { quorum_priorities: false } : {};
  // The queue may be older than the default type of its vhost, which an import would give it.
  const isOlder = !queue.arguments.has(QUEUE_TYPE) && usualQueueType(defaults, vhost) === 'quorum';
  const type = isOlder ? 'classic' : undefined;
  return entryJson({ name, ...place, type, durable, auto_delete: autoDelete, ...order }, declaredArguments(queue));
}

function exchangeJson(exchange: ExchangeRecord, isWhole: boolean): string {
  const { vhost, name, type, durable, autoDelete, internal } = exchange;
  const place = isWhole ? { vhost } : {};
  return entryJson({ name, ...place, type, durable, auto_delete: autoDelete, internal }, exchange.arguments);
}

function bindingJson(binding: BindingRow, isWhole: boolean): string {
  const { vhost, source, destination, destinationType, routingKey } = binding;
  const place = isWhole ? { vhost } : {};
  const ends = { source, ...place, destination, destination_type: destinationType, routing_key: routingKey };
  return entryJson(ends, binding.arguments);
}

/** Returns the bindings without those to exclusive queues, which end with their connections. */
function* exportedBindings(topology: TopologyView, vhost: string | undefined): Iterable<BindingRow> {
  for (const row of bindingRows(topology, vhost)) if (row.queue?.exclusiveOwner === undefined) yield row;
}
