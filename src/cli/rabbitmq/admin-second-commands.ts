import { readFileSync, writeFileSync } from 'node:fs';
import { decodeText } from '../../node/config/text-input.ts';
import { type Flag, type Flags, type Given, NEEDED, OPTIONAL } from './admin-flags.ts';
import { EXIT, Fault } from './tool.ts';

/** A command of version 2 of `rabbitmqadmin`: a request to the HTTP API. The path has names of flags in braces. */
export interface SecondCommand {
  readonly flags: Flags;
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly path: string;
  readonly body?: (given: Given) => unknown;
  /** The columns of the answer, or what to do with it. */
  readonly shown?: readonly string[] | ((text: string, given: Given) => string);
}

const PRIVATE = 0o600;
const BOOLEAN: Flag = { kind: 'boolean' };
const JSON_OBJECT: Flag = { kind: 'json', usual: '{}' };
const IDEMPOTENTLY: Flags = { idempotently: { kind: 'switch' } };
const PAGES: Flags = { page: { kind: 'number' }, 'page-size': { kind: 'number', usual: '100' } };

const list = (path: string, columns: readonly string[], flags: Flags = {}): SecondCommand => ({
  flags: { columns: OPTIONAL, ...flags },
  method: 'GET',
  path,
  shown: columns,
});
const put = (path: string, flags: Flags, body: (given: Given) => unknown = given => given): SecondCommand => ({
  flags,
  method: 'PUT',
  path,
  body,
});
const remove = (path: string, flags: Flags = { name: NEEDED }): SecondCommand => ({
  flags: { ...flags, ...IDEMPOTENTLY },
  method: 'DELETE',
  path,
});

// ---- Objects that can be declared and deleted ----

const QUEUE: Flags = { durable: { ...BOOLEAN, usual: 'true' }, 'auto-delete': { ...BOOLEAN, usual: 'false' } };
const BINDING: Flags = {
  source: NEEDED,
  'destination-type': NEEDED,
  destination: NEEDED,
  'routing-key': NEEDED,
  arguments: JSON_OBJECT,
};
const POLICY: Flags = {
  name: NEEDED,
  pattern: NEEDED,
  'apply-to': NEEDED,
  priority: { kind: 'number', usual: '0' },
  definition: { isRequired: true, kind: 'json' },
};
const policyBody = ({ pattern, apply_to, priority, definition }: Given): Given => ({
  pattern,
  'apply-to': apply_to,
  priority,
  definition,
});
const LIMIT: Flags = { name: NEEDED, value: { isRequired: true, kind: 'number' } };
const valueBody = ({ value }: Given): Given => ({ value });

const DECLARED: Readonly<Record<string, SecondCommand>> = {
  queue: put(
    '/queues/{vhost}/{name}',
    { name: NEEDED, type: { usual: 'classic' }, ...QUEUE, arguments: JSON_OBJECT },
    ({ type, durable, auto_delete, arguments: given }) => ({
      durable,
      auto_delete,
      arguments: { ...(given as object), 'x-queue-type': type },
    }),
  ),
  stream: put(
    '/queues/{vhost}/{name}',
    {
      name: NEEDED,
      expiration: NEEDED,
      'max-length-bytes': { kind: 'number' },
      'stream-max-segment-size-bytes': { kind: 'number' },
      arguments: JSON_OBJECT,
    },
    given => ({
      durable: true,
      arguments: {
        ...(given.arguments as object),
        'x-queue-type': 'stream',
        'x-max-age': given.expiration,
        'x-max-length-bytes': given.max_length_bytes,
        'x-stream-max-segment-size-bytes': given.stream_max_segment_size_bytes,
      },
    }),
  ),
  exchange: put('/exchanges/{vhost}/{name}', {
    name: NEEDED,
    type: { usual: 'direct' },
    ...QUEUE,
    arguments: JSON_OBJECT,
  }),
  binding: {
    flags: BINDING,
    method: 'POST',
    path: '/bindings/{vhost}/e/{source}/{destination_char}/{destination}',
    body: ({ routing_key, arguments: given }) => ({ routing_key, arguments: given }),
  },
  user: put('/users/{name}', {
    name: NEEDED,
    password: OPTIONAL,
    'password-hash': OPTIONAL,
    'hashing-algorithm': OPTIONAL,
    tags: { usual: '' },
  }),
  vhost: put('/vhosts/{name}', {
    name: NEEDED,
    'default-queue-type': OPTIONAL,
    description: OPTIONAL,
    tracing: { kind: 'switch' },
  }),
  permissions: put('/permissions/{vhost}/{user}', { user: NEEDED, configure: NEEDED, read: NEEDED, write: NEEDED }),
  policy: put('/policies/{vhost}/{name}', POLICY, policyBody),
  operator_policy: put('/operator-policies/{vhost}/{name}', POLICY, policyBody),
  parameter: put(
    '/parameters/{component}/{vhost}/{name}',
    { name: NEEDED, component: NEEDED, value: { isRequired: true, kind: 'value' } },
    valueBody,
  ),
  vhost_limit: put('/vhost-limits/{vhost}/{name}', LIMIT, valueBody),
  user_limit: put('/user-limits/{user}/{name}', { user: NEEDED, ...LIMIT }, valueBody),
};

const DELETED: Readonly<Record<string, SecondCommand>> = {
  queue: remove('/queues/{vhost}/{name}'),
  stream: remove('/queues/{vhost}/{name}'),
  exchange: remove('/exchanges/{vhost}/{name}'),
  binding: remove('/bindings/{vhost}/e/{source}/{destination_char}/{destination}/{properties_key}', BINDING),
  user: remove('/users/{name}'),
  vhost: remove('/vhosts/{name}'),
  permissions: remove('/permissions/{vhost}/{user}', { user: NEEDED }),
  policy: remove('/policies/{vhost}/{name}'),
  operator_policy: remove('/operator-policies/{vhost}/{name}'),
  parameter: remove('/parameters/{component}/{vhost}/{name}', { name: NEEDED, component: NEEDED }),
  vhost_limit: remove('/vhost-limits/{vhost}/{name}'),
  user_limit: remove('/user-limits/{user}/{name}', { user: NEEDED, name: NEEDED }),
  shovel: remove('/parameters/shovel/{vhost}/{name}'),
};

// ---- Lists ----

const POLICIES = ['name', 'vhost', 'pattern', 'apply-to', 'priority', 'definition'];
const QUEUES = ['name', 'vhost', 'type', 'durable', 'messages', 'messages_ready', 'consumers', 'node'];
const CONNECTIONS = ['name', 'node', 'state', 'protocol', 'user', 'connected_at'];
const FEATURES = ['name', 'desc', 'state', 'stability'];
const LINKS = ['node', 'vhost', 'upstream', 'type', 'status', 'error'];

const PARAMETERS = ['name', 'vhost', 'component', 'value'];
const DEPRECATED = ['name', 'desc', 'deprecation_phase'];
const SHOVELS = ['node', 'vhost', 'name', 'type', 'state'];

const LISTED: Readonly<Record<string, SecondCommand>> = {
  nodes: list('/nodes', ['name', 'type', 'running', 'uptime', 'mem_used']),
  users: list('/users', ['name', 'tags'], PAGES),
  vhosts: list('/vhosts', ['name', 'description', 'default_queue_type', 'messages']),
  permissions: list('/permissions', ['user', 'vhost', 'configure', 'read', 'write']),
  connections: list('/connections', CONNECTIONS, PAGES),
  user_connections: list('/connections/username/{username}', CONNECTIONS, { username: { ...NEEDED, short: 'u' } }),
  channels: list('/channels', ['name', 'vhost', 'user', 'prefetch_count', 'messages_unacknowledged'], PAGES),
  queues: list('/queues/{vhost}', QUEUES, PAGES),
  exchanges: list('/exchanges/{vhost}', ['name', 'vhost', 'type', 'durable', 'auto_delete'], PAGES),
  bindings: list('/bindings', ['vhost', 'source', 'destination', 'destination_type', 'routing_key', 'arguments']),
  consumers: list('/consumers', ['consumer_tag', 'queue.name', 'queue.vhost', 'ack_required', 'prefetch_count']),
  parameters: list('/parameters/{component}/{vhost}', PARAMETERS, { component: { usual: '' } }),
  policies: list('/policies', POLICIES),
  operator_policies: list('/operator-policies', POLICIES),
  vhost_limits: list('/vhost-limits', ['vhost', 'value']),
  user_limits: list('/user-limits/{user}', ['user', 'value'], { user: { usual: '' } }),
  feature_flags: list('/feature-flags', FEATURES),
  deprecated_features: list('/deprecated-features', DEPRECATED),
  deprecated_features_in_use: list('/deprecated-features/used', DEPRECATED),
};

// ---- Others ----

const FILE: Flags = { file: { usual: '-' }, stdout: { kind: 'switch' } };
const exported = (path: string): SecondCommand => ({
  flags: FILE,
  method: 'GET',
  path,
  shown: (text, { file, stdout }) => {
    if (file === '-' || stdout) return `${text}\n`;
    // The file has hashes of passwords.
    writeFileSync(String(file), text, { mode: PRIVATE });
    return '';
  },
});
const imported = (path: string): SecondCommand => ({
  flags: { file: OPTIONAL, stdin: { kind: 'switch' } },
  method: 'POST',
  path,
  body: ({ file, stdin }) => {
    if (file === undefined && !stdin) throw new Fault(EXIT.usage, '--file or --stdin is required');
    const input = decodeText(readFileSync(stdin ? 0 : String(file)));
    if (!input.ok) throw new Fault(EXIT.data, `${stdin ? 'standard input' : file} ${input.error}`);
    return input.value;
  },
});
const check = (path: string, flags: Flags = {}): SecondCommand => ({
  flags,
  method: 'GET',
  path: `/health/checks/${path}`,
  shown: () => 'health check passed\n',
});
const post = (path: string): SecondCommand => ({ flags: {}, method: 'POST', path, body: () => ({}) });

const CLOSE = remove('/connections/{name}');
const CLOSE_OF_USER = remove('/connections/username/{username}', { username: { ...NEEDED, short: 'u' } });
const PURGE: SecondCommand = { flags: { name: NEEDED }, method: 'DELETE', path: '/queues/{vhost}/{name}/contents' };
const MEMORY: SecondCommand = { ...list('/nodes/{node}/memory', []), flags: { node: NEEDED } };
const UPSTREAM: Flags = {
  name: NEEDED,
  uri: NEEDED,
  'reconnect-delay': { kind: 'number', usual: '5' },
  'trust-user-id': { kind: 'boolean', usual: 'true' },
  'prefetch-count': { kind: 'number', usual: '1000' },
  'ack-mode': { usual: 'on-confirm' },
};
const FOR_QUEUES: Flags = { 'queue-name': OPTIONAL, 'consumer-tag': OPTIONAL };
const FOR_EXCHANGES: Flags = {
  'exchange-name': OPTIONAL,
  'max-hops': { kind: 'number', usual: '1' },
  ttl: { kind: 'number' },
  'message-ttl': { kind: 'number' },
};
const upstream = (flags: Flags): SecondCommand =>
  put('/parameters/federation-upstream/{vhost}/{name}', { ...UPSTREAM, ...flags }, given => ({
    value: {
      ...parameterOf(given, ['uri', 'reconnect_delay', 'trust_user_id', 'prefetch_count', 'ack_mode']),
      ...parameterOf(given, ['consumer_tag', 'max_hops', 'message_ttl']),
      queue: given.queue_name,
      exchange: given.exchange_name,
      expires: given.ttl,
    },
  }));
/** Parameters have hyphens in their keys. */
const parameterOf = (given: Given, names: readonly string[]): Given =>
  Object.fromEntries(names.map(name => [name.replaceAll('_', '-'), given[name]]));

const SHOVEL = put(
  '/parameters/shovel/{vhost}/{name}',
  {
    name: { ...NEEDED, short: 'n' },
    'source-uri': NEEDED,
    'destination-uri': NEEDED,
    'ack-mode': { usual: 'on-confirm' },
    'source-queue': OPTIONAL,
    'source-exchange': OPTIONAL,
    'source-exchange-routing-key': OPTIONAL,
    'destination-queue': OPTIONAL,
    'destination-exchange': OPTIONAL,
    'destination-exchange-routing-key': OPTIONAL,
    'reconnect-delay': { kind: 'number', usual: '5' },
    'publish-properties': JSON_OBJECT,
  },
  given => ({
    value: {
      ...parameterOf(given, ['ack_mode', 'reconnect_delay']),
      'src-uri': given.source_uri,
      'src-queue': given.source_queue,
      'src-exchange': given.source_exchange,
      'src-exchange-key': given.source_exchange_routing_key,
      'dest-uri': given.destination_uri,
      'dest-queue': given.destination_queue,
      'dest-exchange': given.destination_exchange,
      'dest-exchange-key': given.destination_exchange_routing_key,
      'dest-publish-properties': given.publish_properties,
    },
  }),
);
const PUBLISH: SecondCommand = {
  flags: {
    'routing-key': { short: 'k', usual: '' },
    exchange: { short: 'e', usual: '' },
    payload: { short: 'm', usual: 'test' },
    properties: { short: 'p', ...JSON_OBJECT },
  },
  method: 'POST',
  path: '/exchanges/{vhost}/{exchange}/publish',
  body: ({ routing_key, payload, properties }) => ({ routing_key, payload, properties, payload_encoding: 'string' }),
  shown: ['routed'],
};
const GET: SecondCommand = {
  flags: {
    queue: { ...NEEDED, short: 'q' },
    count: { short: 'c', kind: 'number', usual: '1' },
    'ack-mode': { short: 'a', usual: 'ack_requeue_false' },
  },
  method: 'POST',
  path: '/queues/{vhost}/{queue}/get',
  body: ({ count, ack_mode }) => ({ count, ackmode: ack_mode, encoding: 'auto' }),
  shown: ['payload_bytes', 'redelivered', 'exchange', 'routing_key', 'message_count', 'properties', 'payload'],
};
const PARAMETER = { set: DECLARED.parameter!, clear: DELETED.parameter! };
const GLOBAL = {
  set: put('/global-parameters/{name}', { name: NEEDED, value: { isRequired: true, kind: 'value' } }, valueBody),
  clear: remove('/global-parameters/{name}'),
};
const PROTECTION = { name: NEEDED };
const CHURN = ['connection', 'channel', 'queue'].flatMap(kind =>
  [kind === 'queue' ? 'deleted' : 'closed', 'created'].map(what => `churn_rates.${kind}_${what}`),
);
const QUEUE_SHOWN = list('/queues/{vhost}/{name}', QUEUES, { name: NEEDED });

/** Commands of a group that do not follow from `DECLARED`, `DELETED` and `LISTED`. */
const OTHERS: Readonly<Record<string, Readonly<Record<string, SecondCommand>>>> = {
  auth_attempts: { stats: list('/auth/attempts/{node}', [], { node: NEEDED }) },
  close: { connection: CLOSE, user_connections: CLOSE_OF_USER },
  connections: { close: CLOSE, close_of_user: CLOSE_OF_USER, list_of_user: LISTED.user_connections! },
  definitions: {
    export: exported('/definitions'),
    export_from_vhost: exported('/definitions/{vhost}'),
    import: imported('/definitions'),
    import_into_vhost: imported('/definitions/{vhost}'),
  },
  deprecated_features: { list_used: LISTED.deprecated_features_in_use! },
  exchanges: { bind: DECLARED.binding!, unbind: DELETED.binding! },
  export: { definitions: exported('/definitions') },
  feature_flags: {
    enable: put('/feature-flags/{name}/enable', { name: NEEDED }, () => ({})),
    enable_all: put('/feature-flags/all/enable', {}, () => ({})),
  },
  federation: {
    list_all_upstreams: list('/parameters/federation-upstream', PARAMETERS),
    list_all_links: list('/federation-links', LINKS),
    declare_upstream: upstream({ ...FOR_QUEUES, ...FOR_EXCHANGES }),
    declare_upstream_for_queues: upstream(FOR_QUEUES),
    declare_upstream_for_exchanges: upstream(FOR_EXCHANGES),
    delete_upstream: remove('/parameters/federation-upstream/{vhost}/{name}'),
  },
  get: { messages: GET },
  global_parameters: {
    list: list('/global-parameters', ['name', 'value']),
    ...GLOBAL,
    declare: GLOBAL.set,
    delete: GLOBAL.clear,
  },
  health_check: {
    local_alarms: check('local-alarms'),
    cluster_wide_alarms: check('alarms'),
    node_is_quorum_critical: check('node-is-quorum-critical'),
    port_listener: check('port-listener/{port}', { port: { isRequired: true, kind: 'number' } }),
    protocol_listener: check('protocol-listener/{protocol}', { protocol: NEEDED }),
  },
  import: { definitions: imported('/definitions') },
  nodes: { memory_breakdown_in_bytes: MEMORY },
  operator_policies: { set: DECLARED.operator_policy!, update: DECLARED.operator_policy! },
  parameters: { list_all: list('/parameters', PARAMETERS), list_in: LISTED.parameters!, ...PARAMETER },
  policies: {
    set: DECLARED.policy!,
    update: DECLARED.policy!,
    list_in: list('/policies/{vhost}', POLICIES),
  },
  publish: { message: PUBLISH },
  purge: { queue: PURGE },
  queues: { purge: PURGE, rebalance: post('/rebalance/queues'), show: QUEUE_SHOWN },
  rebalance: { queues: post('/rebalance/queues') },
  show: {
    overview: list('/overview', ['product_name', 'product_version', 'rabbitmq_version', 'cluster_name', 'node']),
    churn: list('/overview', CHURN),
    memory_breakdown_in_bytes: MEMORY,
  },
  shovels: {
    list_all: list('/shovels', SHOVELS),
    list: list('/shovels/{vhost}', SHOVELS),
    declare_amqp091: SHOVEL,
  },
  streams: { list: LISTED.queues!, show: QUEUE_SHOWN },
  users: {
    connections: LISTED.user_connections!,
    permissions: LISTED.permissions!,
    limits: LISTED.user_limits!,
  },
  vhosts: {
    enable_deletion_protection: { ...post('/vhosts/{name}/deletion/protection'), flags: PROTECTION },
    disable_deletion_protection: {
      flags: PROTECTION,
      method: 'DELETE',
      path: '/vhosts/{name}/deletion/protection',
    },
  },
};

/** The groups of commands for the objects of `DECLARED` and `DELETED`. */
const GROUP_OF = (object: string): string =>
  object.endsWith('y') ? `${object.slice(0, -1)}ies` : object.endsWith('s') ? object : `${object}s`;

/** All commands, by their two words. */
export const SECOND_COMMANDS: ReadonlyMap<string, SecondCommand> = new Map([
  ...Object.entries(DECLARED).flatMap(([object, command]) => [
    [`declare ${object}`, command] as const,
    [`${GROUP_OF(object)} declare`, command] as const,
  ]),
  ...Object.entries(DELETED).flatMap(([object, command]) => [
    [`delete ${object}`, command] as const,
    [`${GROUP_OF(object)} delete`, command] as const,
  ]),
  ...Object.entries(LISTED).flatMap(([objects, command]) => [
    [`list ${objects}`, command] as const,
    [`${objects} list`, command] as const,
  ]),
  ...Object.entries(OTHERS).flatMap(([group, commands]) =>
    Object.entries(commands).map(([name, command]) => [`${group} ${name}`, command] as const),
  ),
]);
