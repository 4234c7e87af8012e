import { type BindingRow, bindingRowsOfExchange, bindingRowsOfQueue } from '../../../admin/lists/topology-rows.ts';
import type { Management } from '../../../admin/management.ts';
import { QUEUE_TYPE } from '../../../broker/arguments/queue-type.ts';
import type { BrokerSession } from '../../../broker/port/broker.ts';
import type { BrokerError } from '../../../broker/port/broker-error.ts';
import { tableKey } from '../../../broker/records/field-table-codec.ts';
import { declaredArguments } from '../../../broker/records/topology-records.ts';
import { queueKind } from '../../../broker/session/listing/traffic.ts';
import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';
import { crc32 } from '../../../lib/crc32.ts';
import { failed, type Result, succeeded } from '../../../lib/result.ts';
import { EMPTY_TABLE, type FieldTable } from '../../../message/field-table.ts';
import { toAmqpError } from '../../amqp/error-text.ts';
import { array, boolean, type Entry, list, map, string, textOf, uint, ulong, type Value } from '../codec/value.ts';
import { fromTable, toTable } from '../messages/field-values.ts';
import { decoded, type Request, type Response, refusal, response } from './request.ts';

/** The client of a request, and the data for the answer. */
export interface ManagementContext {
  readonly vhost: string;
  readonly session: BrokerSession;
  readonly management: Pick<Management, 'topology' | 'queueRows' | 'state'>;
  /** Sets a new secret for the client's login. */
  readonly renew: (secret: string) => Promise<BrokerError | undefined>;
}

type Handler = (request: Request, context: ManagementContext, ...names: readonly string[]) => Promise<Response>;

const entry = (name: string, value: Value): Entry => [string(name), value];

/** The parts of a binding's address. */
interface BindingAddress {
  readonly source: string;
  readonly destination: string;
  readonly destinationType: 'queue' | 'exchange';
  readonly routingKey: string;
  /** A hash of the arguments; empty without arguments. */
  readonly hash: string;
}

const hashOf = (table: FieldTable): string =>
  table.size === 0
    ? ''
    : crc32(utf8Encode(tableKey(table)))
        .toString(16)
        .padStart(8, '0');

/** The address that clients use to delete a binding. */
function locationOf({ source, destination, destinationType, routingKey, arguments: table }: BindingRow): string {
  const end = destinationType === 'queue' ? 'dstq' : 'dste';
  const [from, to, key] = [source, destination, routingKey].map(encodeURIComponent);
  return `/bindings/src=${from};${end}=${to};key=${key};args=${hashOf(table)}`;
}

/** Reads the last part of a binding's address, which must not be decoded yet. */
function parseBinding(text: string): BindingAddress | undefined {
  const [, source, kind, destination, key, hash] =
    /^src=([^;]+);dst([eq])=([^;]+);key=([^;]*);args=([^;]*)$/.exec(text) ?? [];
  if (source === undefined) return undefined;
  return {
    source: decoded(source),
    destination: decoded(destination!),
    destinationType: kind === 'q' ? 'queue' : 'exchange',
    routingKey: decoded(key!),
    hash: hash!,
  };
}

const isNamed = (row: BindingRow, { routingKey, hash }: BindingAddress): boolean =>
  row.routingKey === routingKey && hashOf(row.arguments) === hash;

/** Fields of a request with their default values. */
type Defaults = Readonly<Record<string, boolean | string | FieldTable>>;
/** The types of these fields. */
type Fields<Known extends Defaults> = {
  readonly [Name in keyof Known]: Known[Name] extends boolean
    ? boolean
    : Known[Name] extends string
      ? string
      : FieldTable;
};

/** Reads the body of a request. */
function readFields<Known extends Defaults>(body: Value, defaults: Known): Result<Fields<Known>, Response> {
  if (body.type !== 'map') return failed(refusal(400, 'the body must be a map'));
  const fields: Record<string, boolean | string | FieldTable> = { ...defaults };
  for (const [key, value] of body.value) {
    const name = textOf(key) ?? '';
    const known = Object.hasOwn(defaults, name) ? defaults[name] : undefined;
    const given = value.type === 'map' ? toTable(value.value) : value.type === 'boolean' ? value.value : textOf(value);
    if (known === undefined) return failed(refusal(400, `there is no field '${name}'`));
    if (given === undefined || typeof given !== typeof known)
      return failed(refusal(400, `the field '${name}' has a wrong type`));
    fields[name] = given;
  }
  return succeeded(fields as Fields<Known>);
}

/** Methods and paths; `*` stands for a name. */
const HANDLERS: Readonly<Record<string, Handler>> = {
  'GET queues *': getQueue,
  'PUT queues *': putQueue,
  'DELETE queues *': deleteQueue,
  'DELETE queues * messages': purgeQueue,
  'PUT exchanges *': putExchange,
  'DELETE exchanges *': deleteExchange,
  'POST bindings': bind,
  'GET bindings': getBindings,
  'DELETE bindings *': unbind,
  'PUT auth tokens': renewLogin,
};

/** Answers a request of RabbitMQ's clients, which manage queues, exchanges and bindings in this way. */
export function answer(request: Request, context: ManagementContext): Promise<Response> {
  const { method, path } = request;
  for (const [pattern, handler] of Object.entries(HANDLERS)) {
    const [wanted, ...parts] = pattern.split(' ');
    if (wanted !== method || parts.length !== path.length) continue;
    if (!parts.every((part, i) => part === '*' || part === path[i])) continue;
    return handler(request, context, ...path.filter((_, i) => parts[i] === '*'));
  }
  return Promise.resolve(refusal(404, `there is no ${method} /${path.join('/')}`));
}

/** As in RabbitMQ, 409 corresponds to a failed precondition in AMQP 0-9-1. */
const STATUS: Partial<Record<BrokerError['code'], number>> = {
  'access-refused': 403,
  'no-exchange': 404,
  'no-queue': 404,
  inequivalent: 409,
  invalid: 409,
  unavailable: 503,
};

/** In RabbitMQ's words, because its client for Java searches for some of them. */
const refused = (error: BrokerError): Response => refusal(STATUS[error.code] ?? 400, toAmqpError(error).text);
const NO_CONTENT = response(204);

// ---- Queues ----

async function getQueue(_: Request, context: ManagementContext, path = ''): Promise<Response> {
  const name = decoded(path);
  const declared = await context.session.declareQueue({ ...PASSIVE, name });
  // Before clients process a request, they check that the exclusive queue for the reply still exists.
  const isThere = declared.ok || declared.error.code === 'locked';
  if (isThere) return described(200, name, context);
  return declared.error.code === 'no-queue' ? missing(name, context) : refused(declared.error);
}

const missing = (name: string, { vhost }: ManagementContext): Response =>
  refusal(404, `queue '${name}' in vhost '${vhost}' not found`);

const PASSIVE = { passive: true, durable: true, exclusive: false, autoDelete: false, arguments: EMPTY_TABLE };

/** Describes a queue. Clients read all of these fields; the one for Go fails if a map or an array is empty. */
async function described(status: number, name: string, context: ManagementContext): Promise<Response> {
  const { vhost, management } = context;
  const record = management.topology.queue(vhost, name);
  if (record === undefined) return missing(name, context);
  const { home } = record;
  const rowOf = await management.queueRows([record]);
  const { counts, leader: known } = rowOf(record);
  const { shards } = await management.state();
  const shard = home.kind === 'shard' ? shards.find(({ id }) => id === home.group) : undefined;
  const leader = known ?? shard?.leader ?? '';
  const type = string(queueKind(record));
  const fields = fromTable(declaredArguments(record), string);
  return response(
    status,
    map([
      entry('name', string(name)),
      entry('vhost', string(vhost)),
      entry('type', type),
      // RabbitMQ's clients declare exclusive queues as durable, and expect to read that.
      entry('durable', boolean(record.durable || record.exclusiveOwner !== undefined)),
      entry('auto_delete', boolean(record.autoDelete)),
      entry('exclusive', boolean(record.exclusiveOwner !== undefined)),
      entry('arguments', map(record.arguments.has(QUEUE_TYPE) ? fields : [...fields, entry(QUEUE_TYPE, type)])),
      entry('message_count', ulong(counts?.ready ?? 0)),
      entry('consumer_count', uint(counts?.consumers ?? 0)),
      entry('replicas', array((shard?.replicas ?? [leader]).map(string))),
      entry('leader', string(leader)),
    ]),
  );
}

const QUEUE_FIELDS = { durable: true, exclusive: false, auto_delete: false, arguments: EMPTY_TABLE } as const;

async function putQueue({ body }: Request, context: ManagementContext, path = ''): Promise<Response> {
  const name = decoded(path);
  if (name === '') return refusal(400, 'a queue must have a name');
  const fields = readFields(body, QUEUE_FIELDS);
  if (!fields.ok) return fields.error;
  const isKnown = context.management.topology.queue(context.vhost, name) !== undefined;
  const { durable, exclusive, auto_delete: autoDelete, arguments: table } = fields.value;
  const request = { name, passive: false, durable, exclusive, autoDelete, arguments: table };
  const declared = await context.session.declareQueue(request);
  return declared.ok ? described(isKnown ? 200 : 201, name, context) : refused(declared.error);
}

const messageCount = (count: number): Response => response(200, map([entry('message_count', ulong(count))]));

async function deleteQueue(_: Request, { session }: ManagementContext, path = ''): Promise<Response> {
  const deleted = await session.deleteQueue({ name: decoded(path), ifUnused: false, ifEmpty: false });
  return deleted.ok ? messageCount(deleted.value.messageCount) : refused(deleted.error);
}

async function purgeQueue(_: Request, { session }: ManagementContext, path = ''): Promise<Response> {
  const purged = await session.purgeQueue(decoded(path));
  return purged.ok ? messageCount(purged.value.messageCount) : refused(purged.error);
}

// ---- Exchanges ----

const EXCHANGE_FIELDS = {
  type: 'direct',
  durable: true,
  auto_delete: false,
  internal: false,
  arguments: EMPTY_TABLE,
} as const;

async function putExchange({ body }: Request, { session }: ManagementContext, path = ''): Promise<Response> {
  const fields = readFields(body, EXCHANGE_FIELDS);
  if (!fields.ok) return fields.error;
  const { type, durable, auto_delete: autoDelete, internal, arguments: table } = fields.value;
  const request = { name: decoded(path), passive: false, type, durable, autoDelete, internal, arguments: table };
  const declared = await session.declareExchange(request);
  return declared.ok ? NO_CONTENT : refused(declared.error);
}

async function deleteExchange(_: Request, { session }: ManagementContext, path = ''): Promise<Response> {
  const deleted = await session.deleteExchange({ name: decoded(path), ifUnused: false });
  return deleted.ok || deleted.error.code === 'no-exchange' ? NO_CONTENT : refused(deleted.error);
}

// ---- Bindings ----

const BINDING_FIELDS = {
  source: '',
  destination_queue: '',
  destination_exchange: '',
  binding_key: '',
  arguments: EMPTY_TABLE,
} as const;

async function bind({ body }: Request, { session }: ManagementContext): Promise<Response> {
  const fields = readFields(body, BINDING_FIELDS);
  if (!fields.ok) return fields.error;
  const { source, destination_queue: queue, destination_exchange: exchange, binding_key: routingKey } = fields.value;
  const key = { routingKey, arguments: fields.value.arguments };
  const bound =
    queue !== ''
      ? await session.bindQueue({ queue, exchange: source, ...key })
      : await session.bindExchange({ destination: exchange, source, ...key });
  if (bound.ok) return NO_CONTENT;
  const { status, body: text } = refused(bound.error);
  // As in RabbitMQ: after a reconnect, its client for Java then declares the missing end again.
  return response(status === 404 ? 400 : status, text);
}

/** Returns the bindings between two ends. */
function rowsBetween(
  { vhost, management: { topology } }: ManagementContext,
  { source, destination, destinationType }: Pick<BindingRow, 'source' | 'destination' | 'destinationType'>,
): readonly BindingRow[] {
  const queue = destinationType === 'queue' ? topology.queue(vhost, destination) : undefined;
  const exchange = destinationType === 'exchange' ? topology.exchange(vhost, destination) : undefined;
  const rows =
    queue !== undefined
      ? bindingRowsOfQueue(topology, queue)
      : exchange !== undefined
        ? bindingRowsOfExchange(topology, exchange.record, 'destination')
        : [];
  return rows.filter(row => row.source === source);
}

async function getBindings({ query }: Request, context: ManagementContext): Promise<Response> {
  const [source, queue] = [query.get('src'), query.get('dstq')];
  const destination = queue ?? query.get('dste');
  if (source === null || destination === null) return refusal(400, "the query needs 'src', and 'dstq' or 'dste'");
  const destinationType = queue === null ? 'exchange' : 'queue';
  const rows = rowsBetween(context, { source, destination, destinationType });
  return response(200, list(rows.filter(row => row.routingKey === (query.get('key') ?? '')).map(bindingValue)));
}

const bindingValue = (row: BindingRow): Value =>
  map([
    entry('source', string(row.source)),
    entry(`destination_${row.destinationType}`, string(row.destination)),
    entry('binding_key', string(row.routingKey)),
    entry('arguments', map(fromTable(row.arguments, string))),
    entry('location', string(locationOf(row))),
  ]);

async function unbind(_: Request, context: ManagementContext, path = ''): Promise<Response> {
  const address = parseBinding(path);
  if (address === undefined) return refusal(400, `'${path}' names no binding`);
  const row = rowsBetween(context, address).find(one => isNamed(one, address));
  if (row === undefined) return NO_CONTENT;
  const { source, destination, destinationType, routingKey, arguments: table } = row;
  const key = { routingKey, arguments: table };
  const unbound =
    destinationType === 'queue'
      ? await context.session.unbindQueue({ queue: destination, exchange: source, ...key })
      : await context.session.unbindExchange({ destination, source, ...key });
  return unbound.ok ? NO_CONTENT : refused(unbound.error);
}

// ---- Logins ----

async function renewLogin({ body }: Request, { renew }: ManagementContext): Promise<Response> {
  if (body.type !== 'binary') return refusal(400, 'the body must be the token as binary');
  const error = await renew(utf8Decode(body.value));
  return error === undefined ? NO_CONTENT : refused(error);
}
