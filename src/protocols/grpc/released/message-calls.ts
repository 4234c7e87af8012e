import { connectionId } from '../../../admin/lists/connection-id.ts';
import type { Management } from '../../../admin/management.ts';
import type { KeptOrder } from '../../../admin/messages/kept-messages.ts';
import { BROWSED_BODY_BYTES_MAX } from '../../../admin/messages/messages.ts';
import { bodyBytesOf, parseMessagePosition, positionText } from '../../../admin/messages/queued-message.ts';
import type { LongMessageGroupRow } from '../../../broker/operators/long-message-groups.ts';
import type { QueuedMessageRow } from '../../../broker/operators/queued-message.ts';
import type { Result } from '../../../broker/port/broker.ts';
import { invalid } from '../../../broker/port/broker-error.ts';
import type {
  BrowseMessagesRequest,
  CountHistoryRequest,
  FindMessagesRequest,
  HistoryChoice,
  ListGroupsRequest,
  ListHistoryRequest,
  StartReplayRequest,
  TraceRouteRequest,
} from '../../../gen/warren/v1/admin_pb.ts';
import { decodeProperties, encodeProperties } from '../../../message/properties.ts';
import { toFieldTable } from '../field-mapping.ts';
import { PropertyMapping } from '../property-mapping.ts';
import { numberOf, searchOrder } from './task-calls.ts';

const mapping = new PropertyMapping({
  encode: encodeProperties,
  decode: decodeProperties,
  findFault: () => undefined,
});

export async function findMessages(
  { messages }: Management,
  { vhost, queue, count, bodyBytesMax, page, search }: FindMessagesRequest,
) {
  const from = page === '' ? undefined : parseMessagePosition(page);
  if (page !== '' && from === undefined) return invalid(`'${page}' is not a page`);
  const found = await messages.find(
    { vhost, queue, from, count: Math.max(1, count), bodyBytesMax },
    searchOrder(search),
  );
  if (!found.ok) return found;
  const { rows, looked, next } = found.value;
  const nextPage = next === undefined ? '' : positionText(next);
  return { ok: true as const, value: { messages: rows.map(queuedMessage), looked, nextPage } };
}

export async function listGroups({ messages }: Management, { vhost, queue, count }: ListGroupsRequest) {
  const found = await messages.longestGroups(vhost, queue, count);
  if (!found.ok) return found;
  const { groups, rows } = found.value;
  return { ok: true as const, value: { groupCount: BigInt(groups), groups: rows.map(longGroup) } };
}

const longGroup = ({ name, messages, out, first, heldMs, waitsMs, readyMs, holder }: LongMessageGroupRow) => ({
  name,
  messages: BigInt(messages),
  out: BigInt(out),
  first,
  ...(heldMs === undefined ? {} : { heldMs: BigInt(heldMs) }),
  ...(waitsMs === undefined ? {} : { waitsMs: BigInt(waitsMs) }),
  ...(readyMs === undefined ? {} : { readyMs: BigInt(readyMs) }),
  ...(holder && { consumerTag: holder.tag }),
  ...(holder?.connection && { connection: connectionId(holder.connection.owner) }),
});

export async function browseMessages(
  { messages }: Management,
  { vhost, queue, count, bodyBytesMax, page }: BrowseMessagesRequest,
) {
  const from = page === '' ? undefined : parseMessagePosition(page);
  if (page !== '' && from === undefined) return invalid(`'${page}' is not a page`);
  const request = { vhost, queue, from, count, bodyBytesMax: Math.min(bodyBytesMax, BROWSED_BODY_BYTES_MAX) };
  const found = await messages.browse(request);
  if (!found.ok) return found;
  const { rows, next } = found.value;
  const value = { messages: rows.map(queuedMessage), nextPage: next === undefined ? '' : positionText(next) };
  return { ok: true as const, value };
}

const queuedMessage = (row: QueuedMessageRow) => ({
  position: positionText(row),
  ready: row.isReady,
  deliveryCount: row.returns,
  ...(row.expiresMs === undefined ? {} : { expiresAtMs: BigInt(Math.round(row.expiresMs)) }),
  ...(row.restsUntilMs === undefined ? {} : { restsUntilMs: BigInt(Math.ceil(row.restsUntilMs)) }),
  ...(row.cameMs === undefined ? {} : { cameAtMs: BigInt(Math.floor(row.cameMs)) }),
  bodyBytes: BigInt(bodyBytesOf(row)),
  message: mapping.toMessage(row.block, []),
});

export function traceRoute(management: Management, request: TraceRouteRequest) {
  const headers = toFieldTable(request.headers);
  if (!headers.ok) return headers;
  const { vhost, exchange, routingKey } = request;
  const traced = management.traceRoute({ vhost, exchange, routingKey, headers: headers.value });
  if (!traced.ok) return traced;
  const { steps, queues, outcome } = traced.value;
  return { ok: true as const, value: { steps: [...steps], queues: [...queues], outcome } };
}

const orderOf = ({ sinceMs, untilMs, offsets, key, where, text }: Partial<HistoryChoice> = {}): KeptOrder => ({
  sinceMs: numberOf(sinceMs),
  untilMs: numberOf(untilMs),
  offsets: offsets?.length ? offsets.map(rangeOf) : undefined,
  key,
  where,
  text,
});

const rangeOf = ({ first, last }: HistoryChoice['offsets'][number]) => ({
  first: Number(first),
  end: last === undefined ? Number.MAX_SAFE_INTEGER : Number(last) + 1,
});

function placeOf(page: string): Result<number | undefined> {
  if (page === '') return { ok: true, value: undefined };
  return /^\d{1,15}$/.test(page) ? { ok: true, value: Number(page) } : invalid(`'${page}' is not a page`);
}

const pageText = (next: number | undefined): string => (next === undefined ? '' : String(next));

export async function listHistory({ kept }: Management, { choice, page, ...request }: ListHistoryRequest) {
  const from = placeOf(page);
  if (!from.ok) return from;
  const found = await kept.find({ ...request, from: from.value }, orderOf(choice));
  if (!found.ok) return found;
  const { rows, looked, next } = found.value;
  return { ok: true as const, value: { messages: rows.map(queuedMessage), looked, nextPage: pageText(next) } };
}

export async function countHistory({ kept }: Management, { vhost, queue, choice, page }: CountHistoryRequest) {
  const from = placeOf(page);
  if (!from.ok) return from;
  const counted = await kept.count({ vhost, queue, from: from.value }, orderOf(choice));
  if (!counted.ok) return counted;
  const { found, next } = counted.value;
  return { ok: true as const, value: { messageCount: BigInt(found), nextPage: pageText(next) } };
}

export const startReplay = ({ replays }: Management, request: StartReplayRequest, user: string) => {
  const { vhost, queue, to, choice, rate } = request;
  return replays.start({ vhost, queue, to, user, messages: orderOf(choice), rate });
};
