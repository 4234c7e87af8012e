import { assert } from '../lib/assert.ts';
import { splitBlindKeys } from './blind-keys.ts';
import { QUEUE_DELAYS } from './delivery-time.ts';
import { INTEGERS } from './erlang-term.ts';
import type { FailedAttempt } from './failure-reason.ts';
import { EMPTY_TABLE, type FieldTable, type FieldValue, text, textOf, textsOf } from './field-table.ts';
import { decodeProperties, encodeProperties } from './properties.ts';

/** The reasons for dead letters, with RabbitMQ's names. Their positions are stored on disk: append new ones at the end. */
export const DEATH_REASONS = ['rejected', 'expired', 'maxlen', 'delivery_limit'] as const;
export type DeathReason = (typeof DEATH_REASONS)[number];

export interface Death {
  readonly queue: string;
  readonly reason: DeathReason;
  /** The exchange and the key with which the message reached the queue, from a client or as a dead letter. */
  readonly exchange: string;
  readonly routingKey: string;
  readonly timeMs: number;
  /** `x-dead-letter-routing-key` of the queue. */
  readonly deadLetterRoutingKey: string | undefined;
  readonly deadLetterExchange: string;
  /** The last failed attempt, if one is known. */
  readonly failure?: FailedAttempt | undefined;
  readonly stackTrace?: string | undefined;
}

/** A message for the dead-letter exchange, without its body. */
export interface DeadLetter {
  readonly properties: Uint8Array;
  readonly routingKey: string;
  /** The keys of the headers CC and BCC, which the exchange uses in the same way as `routingKey`. */
  readonly moreRoutingKeys: readonly string[];
  /** The headers in `properties`, for headers exchanges and `isCycle`. */
  readonly headers: FieldTable;
}

/** The header with a table for each pair of queue and reason. */
export const DEATHS = 'x-death';
/** The headers that describe a message's last failed attempt: the reason, the worker, and the stack trace. */
export const FAILURE_REASON = 'x-failure-reason';
export const FAILURE_WORKER = 'x-failure-worker';
export const FAILURE_TRACE = 'x-failure-trace';
/** The job's own progress in a dead letter, once a consumer of the dead letter has saved other progress; empty if the job had none. */
export const PROGRESS_AT_FAILURE = 'x-progress-at-failure';
const COUNT = 'count';
/** The position of the count among the fields of a death: see `withPastDeaths`. */
type CountPosition = 'first' | 'last';
const COPIES = 'CC';
/** The maximum number of pairs of queue and reason in `x-death`; the oldest are removed. */
export const DEATHS_MAX = 100;
/**
 * The maximum size of properties with `x-death`. Properties must fit into one frame, which is 128 KiB with most clients, and deliveries add
 * headers. Larger properties keep only the last death, or none, so that clients can receive the message.
 */
export const PROPERTIES_BYTES_MAX = 130_000;
const COUNT_MAX = 2n ** 63n - 1n;
const SORTED_MAX = 100;

/**
 * The properties and keys of a dead letter as in RabbitMQ 3.10 (`rabbit_dead_letter:make_msg`), with the headers `x-last-death-*` of 4.x.
 * Earlier deaths are read from the headers, so they still count when a client publishes the message again. Malformed ones are dropped.
 */
export function deadLetterOf(bytes: Uint8Array, death: Death): DeadLetter {
  const properties = decodeProperties(bytes);
  assert(properties !== undefined, 'properties are checked before they are stored');
  const { expiration, headers: published = EMPTY_TABLE } = properties;
  delete properties.expiration;
  const copies = textsOf(published.get(COPIES));
  const isRerouted = death.deadLetterRoutingKey !== undefined;
  const blind = splitBlindKeys(properties.sections);
  if (isRerouted) delete properties.sections;
  if (isRerouted && blind.rest !== undefined) properties.sections = blind.rest;

  const deadLetterWith = (deaths: readonly FieldTable[]): Uint8Array => {
    const headers = new Map(published);
    if (isRerouted) headers.delete(COPIES);
    if (deaths.length > 0) setDeaths(headers, death, deaths);
    else headers.delete(DEATHS);
    setFailure(headers, death);
    // A job that a shovel has brought back may have saved further steps since.
    headers.delete(PROGRESS_AT_FAILURE);
    // `QUEUE_DELAYS` tells a worker that the queue has delayed this retry, so that the worker need not wait for its `eta`. A retry that
    // is dead-lettered by a TTL or a length limit may not be due yet, so it loses that header.
    if (!OF_CLIENTS.has(death.reason)) headers.delete(QUEUE_DELAYS);
    properties.headers = sorted(headers);
    return encodeProperties(properties);
  };
  const last = newEntry(death, [death.routingKey, ...copies], expiration);
  const hasRoom = bytes.length < PROPERTIES_BYTES_MAX;
  let deadLetter = deadLetterWith(hasRoom ? withEarlierDeaths(last, death, published.get(DEATHS)) : []);
  if (death.stackTrace !== undefined && deadLetter.length > PROPERTIES_BYTES_MAX)
    return deadLetterOf(bytes, { ...death, stackTrace: undefined });
  if (hasRoom && deadLetter.length > PROPERTIES_BYTES_MAX) deadLetter = deadLetterWith([last]);
  if (hasRoom && deadLetter.length > PROPERTIES_BYTES_MAX) deadLetter = deadLetterWith([]);
  return {
    properties: deadLetter,
    routingKey: death.deadLetterRoutingKey ?? death.routingKey,
    moreRoutingKeys: isRerouted ? [] : [...copies, ...blind.keys],
    headers: properties.headers!,
  };
}

/** The reasons that clients cause. A message that returns to a queue through clients is in no automatic cycle. */
const OF_CLIENTS: ReadonlySet<string | undefined> = new Set<DeathReason>(['rejected', 'delivery_limit']);

/** Whether a dead letter with these headers would return to `queue` without a client in between, and so for ever. */
export function isCycle(headers: FieldTable | undefined, queue: string): boolean {
  const deaths = headers?.get(DEATHS);
  if (deaths?.type !== 'array') return false;
  for (const entry of deaths.value) {
    if (entry.type !== 'table' || isPast(entry.value) || OF_CLIENTS.has(textOf(entry.value.get('reason'))))
      return false;
    if (textOf(entry.value.get('queue')) === queue) return true;
  }
  return false;
}

/**
 * The headers of a message that is published or moved. Its earlier deaths still count, but no longer as parts of a cycle. The place of
 * the count marks them: it is the last field of a past death, and the first field of a death that a queue has written. This changes neither
 * the size nor the meaning for receivers.
 */
export function withPastDeaths(headers: FieldTable): FieldTable {
  const deaths = headers.get(DEATHS);
  if (deaths?.type !== 'array') return headers;
  const value = deaths.value.map(item =>
    item.type === 'table' ? { ...item, value: withCount(item.value, 'last') } : item,
  );
  return new Map(headers).set(DEATHS, { type: 'array', value });
}

const isPast = (entry: FieldTable): boolean => entry.keys().next().value !== COUNT;

/** Whether a queue has dead-lettered the message since it was last published or moved. */
export function isDeadLetter(headers: FieldTable | undefined): boolean {
  const deaths = headers?.get(DEATHS);
  return deaths?.type === 'array' && deaths.value.some(entry => entry.type === 'table' && !isPast(entry.value));
}

/** How often consumers have given the message up, since it was published last. */
export function deathsByClients(headers: FieldTable | undefined): number {
  const deaths = headers?.get(DEATHS);
  if (deaths?.type !== 'array') return 0;
  let times = 0;
  for (const entry of deaths.value) {
    if (entry.type !== 'table' || isPast(entry.value) || !OF_CLIENTS.has(textOf(entry.value.get('reason')))) continue;
    const count = entry.value.get(COUNT);
    if (count?.type === 'int64') times += Number(count.value);
  }
  return times;
}

/** The queues whose consumers have given the message up. */
export function failedIn(headers: FieldTable | undefined): string[] {
  const deaths = headers?.get(DEATHS);
  return (deaths?.type === 'array' ? deaths.value : []).flatMap(entry =>
    entry.type === 'table' && OF_CLIENTS.has(textOf(entry.value.get('reason')))
      ? (textOf(entry.value.get('queue')) ?? [])
      : [],
  );
}

function withCount(entry: FieldTable, place: CountPosition, count = entry.get(COUNT)): FieldTable {
  if (count === undefined) return entry;
  const others = [...entry].filter(([name]) => name !== COUNT);
  return new Map(place === 'first' ? [[COUNT, count], ...others] : [...others, [COUNT, count]]);
}

/** Puts the last death first, as RabbitMQ 4.x does. RabbitMQ 3.10 reverses the others each time, which breaks its search for cycles. */
function withEarlierDeaths(last: FieldTable, death: Death, earlier: FieldValue | undefined): readonly FieldTable[] {
  if (earlier?.type !== 'array') return [last];
  const known = new Map<string, FieldTable>();
  for (const item of earlier.value.slice(0, DEATHS_MAX)) {
    if (item.type !== 'table') continue;
    const queue = textOf(item.value.get('queue'));
    const reason = textOf(item.value.get('reason'));
    if (queue === undefined || reason === undefined) continue;
    const pair = deathKey(queue, reason);
    const before = known.get(pair);
    // Old versions of RabbitMQ write a table without a count for each death.
    if (before === undefined) known.set(pair, item.value);
    else if (!item.value.has(COUNT)) known.set(pair, incremented(before.has(COUNT) ? before : incremented(before)));
  }
  const own = deathKey(death.queue, death.reason);
  const same = known.get(own);
  known.delete(own);
  return [same === undefined ? sorted(last) : incremented(same, 'first'), ...known.values()].slice(0, DEATHS_MAX);
}

const deathKey = (queue: string, reason: string): string => `${queue.length} ${queue} ${reason}`;

function setDeaths(headers: Map<string, FieldValue>, death: Death, deaths: readonly FieldTable[]): void {
  const isFirst = !headers.has(DEATHS);
  headers.set(DEATHS, { type: 'array', value: deaths.map(value => ({ type: 'table', value })) });
  if (isFirst) setNames(headers, 'first', death);
  setNames(headers, 'last', death);
}

function setNames(headers: Map<string, FieldValue>, which: 'first' | 'last', death: Death): void {
  headers.set(`x-${which}-death-exchange`, text(death.exchange));
  headers.set(`x-${which}-death-queue`, text(death.queue));
  headers.set(`x-${which}-death-reason`, text(death.reason));
}

/**
 * Sets the headers about the last failed attempt. If the message expires, it keeps the earlier headers. If a consumer rejects it
 * without a reason, they are removed.
 */
function setFailure(headers: Map<string, FieldValue>, { failure, stackTrace, reason }: Death): void {
  if (failure === undefined && !OF_CLIENTS.has(reason)) return;
  for (const [name, value] of [
    [FAILURE_REASON, failure?.reason],
    [FAILURE_WORKER, failure?.worker],
    [FAILURE_TRACE, stackTrace],
  ] as const) {
    if (value) headers.set(name, text(value));
    else headers.delete(name);
  }
}

function newEntry(death: Death, routingKeys: readonly string[], expiration: string | undefined): FieldTable {
  const entry = new Map<string, FieldValue>([
    [COUNT, { type: 'int64', value: 1n }],
    ['reason', text(death.reason)],
    ['queue', text(death.queue)],
    ['time', { type: 'timestamp', value: BigInt(Math.floor(death.timeMs / 1000)) }],
    ['exchange', text(death.exchange)],
    ['routing-keys', { type: 'array', value: routingKeys.map(text) }],
  ]);
  if (expiration !== undefined) entry.set('original-expiration', text(expiration));
  return entry;
}

/** The entry of a queue in which the message has died again: only the count changes. */
function incremented(entry: FieldTable, place: CountPosition = isPast(entry) ? 'last' : 'first'): FieldTable {
  const field = entry.get(COUNT);
  const count =
    field !== undefined && INTEGERS.has(field.type) && 'value' in field ? BigInt(field.value as number | bigint) : 0n;
  const value = count >= 0n && count < COUNT_MAX ? count + 1n : 1n;
  return withCount(sorted(entry), place, { type: 'int64', value });
}

/** Sorts by name, as RabbitMQ does when it changes a table. Large tables keep their order, because no client needs this. */
function sorted(table: FieldTable): FieldTable {
  if (table.size > SORTED_MAX) return table;
  let before = '';
  for (const name of table.keys()) {
    if (name < before) return new Map([...table].sort(([a], [b]) => (a < b ? -1 : 1)));
    before = name;
  }
  return table;
}
