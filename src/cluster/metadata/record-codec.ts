import { readTable, writeTable } from '../../broker/records/field-table-codec.ts';
import {
  type BindingRecord,
  type ConnectionOwner,
  destinationExchange,
  type ExchangeRecord,
  exchangeDestination,
  type QueueArguments,
  type QueueHome,
  type QueueRecord,
  queueDestination,
  shardOf,
  withSiblings,
} from '../../broker/records/topology-records.ts';
import type { ByteReader, ByteWriter } from '../../lib/bytes.ts';
import { type GroupId, groupId, incarnation, nodeId, type QueueId, queueId } from '../../lib/ids.ts';
import { flags, type Layout, layout, list, number, record, text } from '../../lib/layout.ts';

/** The bytes of group 0's records in pages, replies and commands. Bits and orders must never change. */
const Flag = {
  durable: 1,
  autoDelete: 2,
  prioritized: 4,
  exclusive: 8,
  volatile: 16,
  moved: 32,
  parted: 64,
  divided: 128,
} as const;

/** In place of the shard of `previous`: only dead letters are left there. */
const ONLY_DEAD_LETTERS = 0;

const partitionHomes = list('u8', record({ id: number<QueueId>('u48'), group: number<GroupId>('u32') }));

function readSiblings(reader: ByteReader, queue: QueueRecord): QueueRecord {
  const places = partitionHomes.read(reader);
  const partCount = reader.u8();
  const step = reader.u32();
  const change = step === 0 ? undefined : { step, wanted: reader.u8(), isHeld: reader.u8() === 1 };
  return withSiblings(queue, places, partCount, change);
}

/** An entry of a queue's arguments that says that a second table follows, with the ignored ones. No known argument has this name. */
const HAS_IGNORED = 'x-';

function writeArguments(out: ByteWriter, { arguments: used, ignoredArguments }: QueueRecord): void {
  writeTable(out, ignoredArguments === undefined ? used : new Map(used).set(HAS_IGNORED, { type: 'void' }));
  if (ignoredArguments !== undefined) writeTable(out, ignoredArguments);
}

function readArguments(reader: ByteReader): QueueArguments {
  const table = readTable(reader);
  if (!table.has(HAS_IGNORED)) return { arguments: table };
  return {
    arguments: new Map([...table].filter(([name]) => name !== HAS_IGNORED)),
    ignoredArguments: readTable(reader),
  };
}

/** Marks a binding's destination as an exchange; the rest is its id. Queue ids never reach this value. */
const EXCHANGE_BIT = 2 ** 47;

export function writeQueue(out: ByteWriter, queue: QueueRecord): void {
  const { home, exclusiveOwner } = queue;
  out.u48(queue.id);
  out.string(queue.vhost);
  out.string(queue.name);
  out.u8(
    (queue.durable ? Flag.durable : 0) |
      (queue.autoDelete ? Flag.autoDelete : 0) |
      (exclusiveOwner ? Flag.exclusive : 0) |
      (home.kind === 'volatile' ? Flag.volatile : 0) |
      (queue.hasPriorities ? Flag.prioritized : 0) |
      (queue.moves === undefined ? 0 : Flag.moved) |
      (queue.previous === undefined && !queue.leftLetters ? 0 : Flag.parted) |
      (queue.siblings === undefined ? 0 : Flag.divided),
  );
  if (exclusiveOwner) writeOwner(out, exclusiveOwner);
  writeArguments(out, queue);
  if (home.kind === 'volatile') {
    out.u32(home.node);
    out.u32(home.incarnation);
  } else out.u32(home.group);
  if (queue.moves !== undefined) out.u32(queue.moves);
  if (queue.previous?.home.kind === 'shard') out.u32(queue.previous.home.group);
  else if (queue.leftLetters) out.u32(ONLY_DEAD_LETTERS);
  if (queue.siblings === undefined) return;
  const { siblings, partCount, partsChange } = queue;
  partitionHomes.write(
    out,
    siblings.map(partition => ({ id: partition.id, group: shardOf(partition)! })),
  );
  out.u8(partCount!);
  out.u32(partsChange?.step ?? 0);
  if (partsChange === undefined) return;
  out.u8(partsChange.wanted);
  out.u8(partsChange.isHeld ? 1 : 0);
}

export function readQueue(reader: ByteReader): QueueRecord {
  const id = queueId(reader.u48());
  const vhost = reader.string();
  const name = reader.string();
  const flags = reader.u8();
  const exclusiveOwner = (flags & Flag.exclusive) !== 0 ? readOwner(reader) : undefined;
  const queueArguments = readArguments(reader);
  const home: QueueHome =
    (flags & Flag.volatile) !== 0
      ? { kind: 'volatile', node: nodeId(reader.u32()), incarnation: incarnation(reader.u32()) }
      : { kind: 'shard', group: groupId(reader.u32()) };
  const queue: QueueRecord = {
    id,
    vhost,
    name,
    durable: (flags & Flag.durable) !== 0,
    autoDelete: (flags & Flag.autoDelete) !== 0,
    exclusiveOwner,
    ...queueArguments,
    home,
    ...((flags & Flag.prioritized) !== 0 && { hasPriorities: true }),
    ...((flags & Flag.moved) !== 0 && { moves: reader.u32() }),
  };
  const moved = (flags & Flag.parted) === 0 ? queue : readFormerShard(reader, queue);
  return (flags & Flag.divided) === 0 ? moved : readSiblings(reader, moved);
}

function readFormerShard(reader: ByteReader, queue: QueueRecord): QueueRecord {
  const group = reader.u32();
  if (group === ONLY_DEAD_LETTERS) return { ...queue, leftLetters: true };
  const { moves = 1 } = queue;
  const from: QueueHome = { kind: 'shard', group: groupId(group) };
  return { ...queue, previous: { ...queue, home: from, moves: moves === 1 ? undefined : moves - 1, state: 'closing' } };
}

export const exchangeFields = {
  vhost: text(),
  name: text(),
  type: text(),
  flags: flags('durable', 'autoDelete', 'internal'),
  arguments: layout(writeTable, readTable),
};
export const exchangeLayout: Layout<ExchangeRecord> = record({ id: number('u48'), ...exchangeFields });

export function writeBinding(out: ByteWriter, binding: BindingRecord): void {
  out.u48(binding.id);
  const exchange = destinationExchange(binding.destination);
  out.u48(binding.source);
  out.u48(exchange === undefined ? binding.destination : EXCHANGE_BIT + exchange);
  out.string(binding.routingKey);
  writeTable(out, binding.arguments);
}

export function readBinding(reader: ByteReader): BindingRecord {
  const id = reader.u48();
  const source = reader.u48();
  const end = reader.u48();
  const destination = end >= EXCHANGE_BIT ? exchangeDestination(end - EXCHANGE_BIT) : queueDestination(queueId(end));
  return { id, source, destination, routingKey: reader.string(), arguments: readTable(reader) };
}

export function writeOwner(out: ByteWriter, owner: ConnectionOwner): void {
  out.u32(owner.node);
  out.u32(owner.incarnation);
  out.u48(owner.connection);
}

export function readOwner(reader: ByteReader): ConnectionOwner {
  return { node: nodeId(reader.u32()), incarnation: incarnation(reader.u32()), connection: reader.u48() };
}
