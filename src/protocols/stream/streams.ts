/** Creates and deletes streams. A super stream is a direct exchange with a binding to each of its partitions, which are streams. */

import { QUEUE_TYPE } from '../../broker/arguments/queue-type.ts';
import type { BindingRequest, BrokerSession, Result } from '../../broker/port/broker.ts';
import type { Permission } from '../../broker/port/identity.ts';
import { checkName, checkNameLength, RESERVED_PREFIX, withoutLineBreaks } from '../../broker/port/names.ts';
import { type FieldTable, type FieldValue, text } from '../../message/field-table.ts';
import type { RequestOf } from './requests.ts';
import { Code, codeOf } from './spec.ts';

const PARTITION_ORDER = 'x-stream-partition-order';
/** The number of partitions that one request creates. A request with more is refused. */
const PARTITIONS_MAX = 1_000;
const DURABLE = { passive: false, durable: true, autoDelete: false } as const;

/** The settings that become arguments, with `x-` before their names. As in RabbitMQ, others are ignored. */
const NUMBERS = [
  'max-length-bytes',
  'stream-max-segment-size-bytes',
  'initial-cluster-size',
  'stream-filter-size-bytes',
];
const TEXTS = ['max-age', 'queue-leader-locator'];
const FILTER_BYTES = { min: 16, max: 255 } as const;

const codeFor = (result: Result<unknown>): Code => (result.ok ? Code.ok : codeOf(result.error));

const isValidName = (name: string): boolean =>
  checkName('name', name) === undefined && !name.startsWith(RESERVED_PREFIX) && name === withoutLineBreaks(name);

/** Undefined if a number is invalid. The declaration checks the other values. */
function argumentsOf(settings: ReadonlyMap<string, string>): FieldTable | undefined {
  const table = new Map<string, FieldValue>([[QUEUE_TYPE, text('stream')]]);
  for (const [name, value] of settings) {
    if (TEXTS.includes(name)) table.set(`x-${name}`, text(value));
    if (!NUMBERS.includes(name)) continue;
    if (!/^\d{1,18}$/.test(value)) return undefined;
    table.set(`x-${name}`, { type: 'int64', value: BigInt(value) });
  }
  const filterBytes = Number(settings.get('stream-filter-size-bytes') ?? FILTER_BYTES.min);
  return filterBytes >= FILTER_BYTES.min && filterBytes <= FILTER_BYTES.max ? table : undefined;
}

export async function createStream(
  session: BrokerSession,
  name: string,
  settings: ReadonlyMap<string, string>,
): Promise<Code> {
  const table = argumentsOf(settings);
  if (!isValidName(name) || table === undefined) return Code.preconditionFailed;
  const found = session.stream(name, 'configure');
  if (!found.ok && found.error.code !== 'no-queue') return codeOf(found.error);
  // The declaration also compares the settings of an existing stream.
  const declared = await session.declareQueue({ name, ...DURABLE, exclusive: false, arguments: table });
  return declared.ok && found.ok ? Code.streamAlreadyExists : codeFor(declared);
}

export async function deleteStream(session: BrokerSession, name: string): Promise<Code> {
  const found = session.stream(name, 'configure');
  return codeFor(found.ok ? await session.deleteQueue({ name, ifUnused: false, ifEmpty: false }) : found);
}

/** Clients of the HTTP API write the number as a string. NaN if the binding has none. */
function orderOf(binding: BindingRequest): number {
  const field = binding.arguments.get(PARTITION_ORDER);
  return field !== undefined && 'value' in field ? Number(field.value) : Number.NaN;
}

/** The bindings of a super stream to its partitions, in their order. */
export function partitionsOf(session: BrokerSession, superStream: string): Result<readonly BindingRequest[]> {
  const found = session.streamBindings(superStream);
  return found.ok ? { ok: true, value: found.value.toSorted((a, b) => orderOf(a) - orderOf(b) || 0) } : found;
}

/** Checked before the first change, so that a refusal leaves nothing behind. */
const mayManage = (permission: Permission | undefined, exchange: string, partitions: readonly string[]): boolean =>
  permission?.allows('configure', exchange) === true &&
  permission.allows('read', exchange) &&
  partitions.every(name => permission.allows('configure', name) && permission.allows('write', name));

/** Takes several declarations. The same request finishes a super stream whose creation was interrupted. */
export async function createSuperStream(
  session: BrokerSession,
  permission: Permission | undefined,
  { superStream: exchange, partitions, routingKeys, settings }: RequestOf<'createSuperStream'>,
): Promise<Code> {
  const { length } = partitions;
  const areCounted = length > 0 && length <= PARTITIONS_MAX && length === routingKeys.length;
  const areNamed = [exchange, ...partitions].every(isValidName) && new Set(partitions).size === length;
  const areKeysShort = routingKeys.every(key => checkNameLength('routing key', key) === undefined);
  if (!areCounted || !areNamed || !areKeysShort || argumentsOf(settings) === undefined) return Code.preconditionFailed;
  if (!mayManage(permission, exchange, partitions)) return Code.accessRefused;

  const bound = partitionsOf(session, exchange);
  const isTaken = bound.ok
    ? bound.value.length >= length || bound.value.some(({ queue }, i) => queue !== partitions[i])
    : partitions.some(name => session.stream(name).ok);
  if (isTaken) return Code.streamAlreadyExists;
  if (!bound.ok && bound.error.code !== 'no-exchange') return codeOf(bound.error);

  const marked: FieldTable = new Map([['x-super-stream', { type: 'boolean', value: true }]]);
  const direct = { name: exchange, type: 'direct', ...DURABLE, internal: false, arguments: marked };
  let code = codeFor(await session.declareExchange(direct));
  for (let i = bound.ok ? bound.value.length : 0; i < length && code === Code.ok; i++) {
    const queue = partitions[i]!;
    code = await createStream(session, queue, settings);
    if (!session.stream(queue).ok) continue;
    const order: FieldTable = new Map([[PARTITION_ORDER, { type: 'int32', value: i }]]);
    code = codeFor(await session.bindQueue({ queue, exchange, routingKey: routingKeys[i]!, arguments: order }));
  }
  // A refused setting leaves no exchange behind.
  if (code === Code.preconditionFailed && !bound.ok) await session.deleteExchange({ name: exchange, ifUnused: true });
  return code;
}

/** The exchange is deleted last, so the same request finishes a deletion that was interrupted. */
export async function deleteSuperStream(
  session: BrokerSession,
  permission: Permission | undefined,
  name: string,
): Promise<Code> {
  const bound = partitionsOf(session, name);
  const partitions = new Set(bound.ok ? bound.value.map(({ queue }) => queue) : []);
  if (!mayManage(permission, name, [...partitions])) return Code.accessRefused;
  if (!bound.ok) return codeOf(bound.error);
  for (const partition of partitions) {
    const code = await deleteStream(session, partition);
    if (code !== Code.ok && code !== Code.streamDoesNotExist) return code;
  }
  return codeFor(await session.deleteExchange({ name, ifUnused: false }));
}
