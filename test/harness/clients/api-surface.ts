import { create } from '@bufbuild/protobuf';
import { QUEUE_NUMBERS } from '../../../src/admin/rows/queue-numbers.ts';
import { CONSUMER_ARGUMENTS, checkConsumerArguments } from '../../../src/broker/arguments/consumer-arguments.ts';
import { checkQueueArguments } from '../../../src/broker/arguments/queue-argument-checks.ts';
import { QUEUE_ARGUMENTS } from '../../../src/broker/arguments/queue-arguments.ts';
import { exchangeType } from '../../../src/broker/exchange-types/exchange-type.ts';
import { allCommands } from '../../../src/cli/command-table.ts';
import { toJson } from '../../../src/cli/commands/status.ts';
import { parseArguments } from '../../../src/cli/lib/arguments.ts';
import type { Command } from '../../../src/cli/lib/command.ts';
import { GetStatusResponseSchema, QueueSchema } from '../../../src/gen/warren/v1/admin_pb.ts';
import type { FieldTable, FieldValue } from '../../../src/message/field-table.ts';
import { PropertyFlag } from '../../../src/message/properties.ts';
import { OPTIONS, parseConfig } from '../../../src/node/config/config.ts';
import { environmentName } from '../../../src/node/config/environment.ts';
import type { Option } from '../../../src/node/config/option-kinds.ts';
import { connectionStart } from '../../../src/protocols/amqp/handshake.ts';
import { mechanismsFor } from '../../../src/protocols/amqp/mechanisms.ts';
import { METHODS, REPLIES } from '../../../src/protocols/amqp/spec.ts';

/** The records of releases have the configuration under `config`. */
const asRecorded = (read: ReturnType<typeof parseConfig>) => (read.ok ? { ok: true, config: read.value } : read);

/** The promises to programs, as names with their meanings. Further offers are not checked. */
export interface Surface {
  readonly [name: string]: Surface | string | number | boolean;
}

const COMMANDS = await allCommands();

const named = <Item>(items: Iterable<Item>, entry: (item: Item) => readonly [string, Surface[string]]): Surface =>
  Object.fromEntries([...items].map(entry));

/**
 * The command line, the configuration, the numbers of queues, and AMQP 0-9-1, as this build offers them. The gRPC API stands in proto/.
 */
export const surface = (): Surface => ({
  commands: named(COMMANDS, command => [command.name, describeCommand(command)]),
  configuration: named(OPTIONS, ({ path, fallback, parse }) => [
    path,
    { environment: environmentName(path), default: fallback, accepts: accepted(SETTINGS, parse) },
  ]),
  document: plain(asRecorded(parseConfig(DOCUMENT, VARIABLES))),
  status: plain(toJson(create(GetStatusResponseSchema, STATUS), [create(QueueSchema, { vhost: '/', name: 'q' })])),
  queueNumbers: named(Object.values(QUEUE_NUMBERS), ({ json, metric }) => [
    json,
    { metric: named(metric?.families ?? [], family => [family, metric!.name]) },
  ]),
  amqp: {
    methods: named(Object.entries(METHODS), ([name, [classId, id, fields]]) => [
      name,
      { id: `${classId}.${id}`, fields: Object.entries(fields).flat().join(' ') },
    ]),
    properties: PropertyFlag,
    replies: named(Object.entries(REPLIES), ([name, { code, scope }]) => [name, `${code} ends the ${scope}`]),
    server: serverProperties(),
    exchangeTypes: named(
      EXCHANGE_TYPES.filter(name => exchangeType(name) !== undefined),
      name => [name, true],
    ),
    queueArguments: acceptedArguments(OF_QUEUES, received => checkQueueArguments(QUEUE, received)),
    streamArguments: acceptedArguments(OF_QUEUES, received => checkQueueArguments(QUEUE, asStream(received))),
    consumerArguments: acceptedArguments(OF_CONSUMERS, received => checkConsumerArguments(QUEUE, received, new Map())),
    readerArguments: acceptedArguments(OF_CONSUMERS, received =>
      checkConsumerArguments(QUEUE, received, asStream(new Map())),
    ),
  },
});

const WORDS_MAX = 5;

/** Columns of lists are the fields of their JSON. */
function describeCommand(command: Command): Surface {
  const counts = Array.from({ length: WORDS_MAX + 1 }, (_, count) => count);
  const takes = counts.filter(count => parseArguments(command, Array(count).fill('word')).ok);
  const lists = (command.details ?? '').matchAll(/^(?:Columns|With --columns also): (.+)\.$/gm);
  const columns = [...lists].flatMap(([, names]) => names!.split(', '));
  return {
    words: named(takes, count => [String(count), true]),
    flags: named(command.flags, ({ name, value }) => [name, value === undefined ? 'switch' : 'value']),
    columns: named(columns, name => [name, true]),
  };
}

/** Tried on each setting; what it accepts, and as what, stays so. */
const SETTINGS: readonly (string | number | readonly string[])[] = [
  ...['', 'a.name-with_all.0', '::1', '/a/directory', 'one, two', '100'],
  ...['debug', 'info', 'warn', 'error', 'json', 'text', 'auto'],
  ...[0, 1, 2, 16, 100, 1_024, 8_192, 65_535, 1_000_000, 1_048_576, 134_217_728, 2 ** 50],
  ['one', 'two'],
];

function accepted(values: typeof SETTINGS, parse: Option['parse']): Surface {
  const found = values.map(value => [JSON.stringify(value), parse(value)] as const);
  return Object.fromEntries(found.flatMap(([given, value]) => (value === undefined ? [] : [[given, value]])));
}

/** A complete file with settings that belong together, and the variables next to it. */
const DOCUMENT = {
  nodeName: 'a',
  secret: 'sixteen characters',
  peers: [
    { name: 'a', address: 'a.example:25672' },
    { name: 'b', address: '[::1]:25672' },
  ],
  listen: { host: '0.0.0.0', amqpHosts: ['127.0.0.1', '::1'] },
  log: { level: 'warn' },
};
const VARIABLES = {
  WARREN_ADDRESS: 'a:7672',
  WARREN_USER: 'u',
  WARREN_PASSWORD: 'p',
  WARREN_LISTEN_AMQP_PORT: '5673',
  WARREN_SERVICE_HOST: '10.0.0.1',
};
const STATUS = { nodes: [{ name: 'a' }], shards: [{ id: 1 }] };

/** Lists become objects with numbers as names; what is absent or null is known by its name only. */
function plain(value: object): Surface {
  return named(Object.entries(value), ([name, inner]) => [
    name,
    typeof inner === 'object' && inner !== null ? plain(inner) : (inner ?? 'null'),
  ]);
}

const EXCHANGE_TYPES = [
  ...['direct', 'fanout', 'topic', 'headers', 'x-consistent-hash', 'x-modulus-hash', 'x-random', 'x-local-random'],
  ...['x-delayed-message', 'x-recent-history'],
];

const QUEUE = { kind: 'queue', vhost: '/', name: 'q' } as const;
const text = (value: string): FieldValue => ({ type: 'string', value });
const asStream = (received: FieldTable): FieldTable => new Map([['x-queue-type', text('stream')], ...received]);

const OF_QUEUES = [...QUEUE_ARGUMENTS.map(({ name }) => name), 'mine'];
const OF_CONSUMERS = [...CONSUMER_ARGUMENTS.map(({ name }) => name), 'mine'];
const VALUES: readonly FieldValue[] = [
  ...['classic', 'quorum', 'default', 'lazy', 'first', 'last', 'next', '7D', '12h', 'any'].map(text),
  { type: 'boolean', value: true },
  { type: 'int32', value: -1 },
  { type: 'int32', value: 0 },
  { type: 'int32', value: 1 },
  { type: 'int64', value: 315_360_000_000n },
  { type: 'timestamp', value: 1_700_000_000n },
];

/** Each argument alone. */
function acceptedArguments(names: readonly string[], check: (received: FieldTable) => unknown): Surface {
  const all = names.flatMap(name => VALUES.map(value => ({ name, value })));
  return named(
    all.filter(({ name, value }) => check(new Map([[name, value]])) === undefined),
    ({ name, value }) => [`${name}: ${value.type} ${'value' in value ? value.value : ''}`, true],
  );
}

function serverProperties(): Surface {
  const { serverProperties, mechanisms } = connectionStart(
    { clusterName: 'c', uniqueName: 'c', clusterId: 'i', nodeName: 'n', version: '0' },
    mechanismsFor(undefined),
  );
  const property = ([name, value]: readonly [string, FieldValue]): readonly [string, Surface[string]] => {
    if (value.type === 'table') return [name, named(value.value, property)];
    return [name, value.type === 'string' || value.type === 'boolean' ? value.value : value.type];
  };
  const offered = new TextDecoder().decode(mechanisms).split(' ');
  return { properties: named(serverProperties, property), mechanisms: named(offered, name => [name, true]) };
}
