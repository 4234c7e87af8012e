import { isJsonObject, type JsonObject, type JsonValue, jsonTerm } from '../../broker/policies/json-value.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import type { FieldTable } from '../../message/field-table.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { type AmqpAddress, asLocal } from './amqp-address.ts';
import type { DatabaseAddress } from './database-address.ts';
import { isTableName } from './outbox-schema.ts';
import { type DeleteAfter, ParameterFields } from './parameter-fields.ts';
import { isWebhook, readWebhook, type WebhookDestination } from './webhook-destination.ts';

export type AckMode = 'on-confirm' | 'on-publish' | 'no-ack';

/**
 * The direction of the messages between the two queues of a bridge: to the side where consumers wait, always to one side, or, only for
 * federation, to consumers on this side.
 */
export type BridgeMode = 'on-demand' | 'to-here' | 'to-there' | 'to-consumers-here';

/** A table of a database, whose committed rows are messages. */
export interface TableSource {
  readonly name: string;
  /** Tried in this order. */
  readonly addresses: readonly DatabaseAddress[];
}

export interface ShovelSource {
  /** Tried in this order. Empty if the messages come from a table. */
  readonly addresses: readonly AmqpAddress[];
  /** Undefined if the messages come from a queue or an exchange. */
  readonly table?: TableSource | undefined;
  /** Undefined if the messages come from the exchange, through a queue that the shovel declares. */
  readonly queue: string | undefined;
  readonly exchange: string;
  readonly exchangeKey: string;
  readonly queueArguments: FieldTable;
  readonly consumerArguments: FieldTable;
  /** The maximum number of unconfirmed messages. */
  readonly prefetch: number;
  readonly deleteAfter: DeleteAfter;
  /** The shovel ends after this time. Undefined for no limit. */
  readonly deleteAfterMs: number | undefined;
  /** Whether the queue must exist, and is not declared. */
  readonly isPredeclared: boolean;
}

export interface ShovelDestination {
  /** Empty if the messages go to HTTP endpoints. */
  readonly addresses: readonly AmqpAddress[];
  /** Undefined if the messages go to a queue or an exchange. */
  readonly push?: WebhookDestination | undefined;
  readonly queue: string | undefined;
  /** Undefined if each message keeps its own. */
  readonly exchange: string | undefined;
  readonly exchangeKey: string | undefined;
  readonly queueArguments: FieldTable;
  readonly isPredeclared: boolean;
  /** Whether messages that no queue takes are acknowledged, as in RabbitMQ. Otherwise they are sent again. */
  readonly dropsUnroutable: boolean;
  readonly addsForwardHeaders: boolean;
  readonly addsTimestampHeader: boolean;
  /** Properties that replace those of each message. */
  readonly properties: BasicProperties;
}

export interface ShovelDefinition {
  /** Undefined if messages go only from the source to the destination. Otherwise exactly one of the two is in this cluster. */
  readonly bridge: BridgeMode | undefined;
  readonly ackMode: AckMode;
  /** Undefined for delays that grow with each attempt. */
  readonly reconnectDelayMs: number | undefined;
  readonly source: ShovelSource;
  readonly destination: ShovelDestination;
}

export const UNROUTABLE_FIELD = 'dest-unroutable';
const BRIDGE_MODES: readonly BridgeMode[] = ['on-demand', 'to-here', 'to-there'];
const SECOND_MS = 1_000;

/** Reads the value of a parameter of component `shovel`. Errors have RabbitMQ's words. */
export function parseShovel(name: string, value: JsonValue): Result<ShovelDefinition, readonly string[]> {
  if (!isJsonObject(value)) return failed([`${name} not a list ${jsonTerm(value)}`]);
  const fields = new ParameterFields(name, value);
  const sourceProtocol = fields.protocol('src-protocol');
  const destination = readDestination(fields, fields.protocol('dest-protocol'));
  fields.acceptWithoutEffect();
  const ackMode = fields.choice('ack-mode', ['no-ack', 'on-publish', 'on-confirm'], 'on-confirm');
  const delaySeconds = fields.number('reconnect-delay') ?? 0;
  const definition: ShovelDefinition = {
    bridge: fields.has('bridge') ? fields.choice('bridge', BRIDGE_MODES, 'on-demand') : undefined,
    ackMode,
    reconnectDelayMs: delaySeconds > 0 ? delaySeconds * SECOND_MS : undefined,
    source: readSource(fields, sourceProtocol, destination.push !== undefined),
    destination,
  };
  const { source } = definition;
  if (destination.push !== undefined) checkWebhook(fields, definition);
  if (source.table !== undefined) checkTable(fields, definition);
  else if (source.queue === undefined && !fields.has('src-exchange')) {
    // A URI that no AMQP client understands may be that of a database.
    const table = source.addresses.length === 0 ? ", or 'src-table' for a database" : '';
    fields.wrong(`Must specify 'src-exchange' or 'src-queue'${table}`);
  } else if (source.queue !== undefined && fields.has('src-exchange')) {
    fields.wrong("Cannot specify 'src-exchange' and 'src-queue'");
  }
  if (destination.push === undefined && destination.queue !== undefined && destination.exchange !== undefined) {
    fields.wrong("Cannot specify 'dest-exchange' and 'dest-queue'");
  }
  if (ackMode === 'no-ack' && typeof source.deleteAfter === 'number') {
    fields.wrong("Cannot specify 'no-ack' and numerical 'delete-after'");
  }
  if (definition.bridge !== undefined && !joinsHereAndThere(definition)) {
    fields.wrong("'bridge' needs a queue of this cluster (URI without a user) and a queue elsewhere");
  }
  if (definition.bridge !== undefined && fields.has(UNROUTABLE_FIELD)) {
    fields.wrong(`Cannot specify 'bridge' and '${UNROUTABLE_FIELD}'`);
  }
  const problems = fields.end();
  return problems.length === 0 ? succeeded(definition) : failed(problems);
}

/** Fields that cannot be combined with `src-table`. */
const NOT_WITH_TABLE = [
  'src-queue',
  'src-exchange',
  'src-delete-after',
  'delete-after',
  'src-delete-after-duration',
  'delete-after-duration',
  'bridge',
  UNROUTABLE_FIELD,
];

/** Fields that cannot be combined with an HTTP endpoint. */
const NOT_WITH_WEBHOOK = ['src-table', 'bridge', UNROUTABLE_FIELD];

function checkWebhook(fields: ParameterFields, { source, destination }: ShovelDefinition): void {
  const wrong = [
    ...NOT_WITH_WEBHOOK.filter(field => fields.has(field)),
    ...(destination.addsForwardHeaders ? ['dest-add-forward-headers'] : []),
    ...(destination.addsTimestampHeader ? ['dest-add-timestamp-header'] : []),
  ];
  for (const field of wrong) fields.wrong(`Cannot specify '${field}' and an HTTP endpoint as the destination`);
  if (source.addresses.some(({ kind }) => kind !== 'local')) {
    fields.wrong(
      "with an HTTP endpoint, 'src-uri' must be this cluster, such as 'amqp://'; another shovel can bring the messages here",
    );
  }
}

function checkTable(fields: ParameterFields, { ackMode, source, destination }: ShovelDefinition): void {
  const { name } = source.table!;
  if (!isTableName(name)) fields.wrong("src-table must be a name such as 'warren_outbox' or 'shop.warren_outbox'");
  for (const field of NOT_WITH_TABLE) {
    if (fields.has(field)) fields.wrong(`Cannot specify 'src-table' and '${field}'`);
  }
  if (ackMode !== 'on-confirm') fields.wrong(`Cannot specify 'src-table' and ack-mode '${ackMode}'`);
  if (destination.addresses.some(({ kind }) => kind !== 'local')) {
    fields.wrong(
      "with 'src-table', 'dest-uri' must be this cluster, such as 'amqp://'; another shovel can send the rows on",
    );
  }
}

/** Whether the shovel publishes to an exchange, and does not say what becomes of unroutable messages. RabbitMQ drops them, Warren keeps them. */
export function leavesUnroutableOpen(value: JsonValue): value is JsonObject {
  const parsed = parseShovel('', value);
  if (!parsed.ok || !isJsonObject(value) || UNROUTABLE_FIELD in value) return false;
  const { source, destination } = parsed.value;
  return (source.table ?? destination.push ?? destination.queue) === undefined;
}

/** The destination for operators, without logins. */
export const shownDestination = ({ addresses, push }: ShovelDestination): string =>
  (push?.addresses ?? addresses)[0]?.shown ?? `the address in the header ${push?.addressHeader}`;

/** Whether an end is in this cluster without a user, and so has all permissions. */
export const hasLocalEndWithoutUser = ({ source, destination }: ShovelDefinition): boolean =>
  [...source.addresses, ...destination.addresses].some(({ kind, login }) => kind === 'local' && login === undefined);

function joinsHereAndThere({ source, destination }: ShovelDefinition): boolean {
  if (source.queue === undefined || destination.queue === undefined) return false;
  const isHere = ({ addresses }: ShovelSource | ShovelDestination): boolean =>
    addresses.every(({ kind, login }) => kind === 'local' && login === undefined);
  const isThere = ({ addresses }: ShovelSource | ShovelDestination): boolean =>
    addresses.every(({ kind }) => kind === 'remote');
  return isHere(source) ? isThere(destination) : isThere(source) && isHere(destination);
}

/** Whether a definition means the broker itself. Those of LavinMQ reach its queues in this way. */
export const isOwnMachine = (address: AmqpAddress): boolean =>
  address.kind === 'remote' &&
  ['localhost', '127.0.0.1', '::1'].includes(address.host) &&
  address.port === (address.tls === undefined ? 5672 : 5671);

function readSource(fields: ParameterFields, protocol: string, hasWebhook: boolean): ShovelSource {
  const table = fields.text('src-table');
  const addresses = table === undefined ? fields.addresses('src-uri', protocol) : [];
  return {
    addresses: hasWebhook ? addresses.map(one => (isOwnMachine(one) ? asLocal(one) : one)) : addresses,
    table: table === undefined ? undefined : { name: table, addresses: fields.databases('src-uri') },
    queue: fields.text('src-queue'),
    exchange: fields.text('src-exchange') ?? '',
    exchangeKey: fields.text('src-exchange-key') ?? '',
    queueArguments: fields.table('src-queue-args'),
    consumerArguments: fields.table('src-consumer-args'),
    prefetch: fields.prefetch('src-prefetch-count', 'prefetch-count'),
    deleteAfter: fields.deleteAfter('src-delete-after', 'delete-after'),
    deleteAfterMs: fields.seconds('src-delete-after-duration', 'delete-after-duration'),
    isPredeclared: fields.flag('src-predeclared'),
  };
}

function readDestination(fields: ParameterFields, protocol: string): ShovelDestination {
  const push = isWebhook(fields) ? readWebhook(fields) : undefined;
  return {
    addresses: push === undefined ? fields.addresses('dest-uri', protocol) : [],
    push,
    queue: fields.queueName('dest-queue'),
    exchange: fields.text('dest-exchange'),
    exchangeKey: fields.text('dest-exchange-key'),
    queueArguments: fields.table('dest-queue-args'),
    isPredeclared: fields.flag('dest-predeclared'),
    dropsUnroutable: fields.choice(UNROUTABLE_FIELD, ['keep', 'drop'], 'keep') === 'drop',
    addsForwardHeaders: fields.flag('dest-add-forward-headers', 'add-forward-headers'),
    addsTimestampHeader: fields.flag('dest-add-timestamp-header', 'add-timestamp-header'),
    properties: fields.properties('dest-publish-properties', 'publish-properties'),
  };
}
