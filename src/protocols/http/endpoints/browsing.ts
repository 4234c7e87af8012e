import { connectionId } from '../../../admin/lists/connection-id.ts';
import { BROWSED_BODY_BYTES_MAX } from '../../../admin/messages/messages.ts';
import { bodyBytesOf, parseMessagePosition, positionText } from '../../../admin/messages/queued-message.ts';
import { decodedResult } from '../../../admin/messages/result-pieces.ts';
import type { SessionAccess } from '../../../broker/access/session-access.ts';
import { isOnHold } from '../../../broker/operators/queued-jobs.ts';
import { type QueuedMessageRow, queuedStateOf } from '../../../broker/operators/queued-message.ts';
import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import { doubtCount } from '../../../http-api/doubts.ts';
import { isQueuedState } from '../../../http-api/job-states.ts';
import { utf8Decode } from '../../../lib/bytes.ts';
import { lastDeathOf } from '../../../message/first-life.ts';
import { jobNameOf, NAME_WITHIN_BYTES } from '../../../message/job-name.ts';
import { decodeMessageBlock } from '../../../message/message-block.ts';
import { decodeProperties, trackedIdOf } from '../../../message/properties.ts';
import { withoutStackTrace } from '../../../message/stack-trace.ts';
import { orRefuse } from '../requests/broker-session.ts';
import type { Caller } from '../requests/caller.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, ok } from '../requests/endpoint.ts';
import { condition, fields, flag, integer, optional, string, withDefault } from '../requests/fields.ts';
import { badRequest, notAuthorised, notFound, type Refusal, refusalOf } from '../requests/refusal.ts';
import { SEARCH_FIELDS, searchOrder, stateFilter } from '../requests/search-fields.ts';
import { deathJson, payloadJson, progressJson, propertiesJson } from '../rows/message-row.ts';
import { stateJson } from '../rows/message-state.ts';
import { findQueue } from './queues.ts';

/** The default number of messages in the answer. */
export const SHOWN_COUNT = 50;
const COUNT_MAX = 1_000;
const GROUP_COUNT = 20;
const BODY_BYTES = 64 * 1024;
/** The default number of bytes of each body in the answer. */
export const SHOWN_BYTES = 1_024;

/** The queue in the path, if the caller can read it. */
export function readableQueue(call: Call): QueueRecord {
  const queue = shownQueue(call);
  const refused = call.management.accessOf(call.caller.identity, queue.vhost).queue('read', queue.name);
  if (refused !== undefined) throw refusalOf(refused);
  return queue;
}

/** The queue in the path, if the caller can see its messages. */
export function shownQueue(call: Call): QueueRecord {
  const { caller, management } = call;
  const queue = findQueue(call);
  const refused = refusalToSee(caller, management.accessOf(caller.identity, queue.vhost), 'queue', queue);
  if (refused !== undefined) throw refused;
  return queue;
}

/** Returns a refusal if the caller cannot see the messages of a queue, or those that an exchange delays. */
export function refusalToSee(
  caller: Caller,
  access: SessionAccess,
  kind: 'queue' | 'exchange',
  { name, exclusiveOwner }: QueueRecord,
): Refusal | undefined {
  const refused = caller.isViewer ? undefined : access[kind]('read', name);
  if (refused !== undefined) return refusalOf(refused);
  if (exclusiveOwner === undefined || caller.has('administrator')) return undefined;
  return notAuthorised(`only administrators can see the messages of the exclusive queue '${name}'`);
}

const browse = action('management', async (call: Call) => {
  const { management, query } = call;
  const { vhost, name } = shownQueue(call);
  const from = cursorIn(query.after, parseMessagePosition);
  const count = numberOf(query, 'count', SHOWN_COUNT, COUNT_MAX);
  const truncate = numberOf(query, 'truncate', BODY_BYTES, BROWSED_BODY_BYTES_MAX);
  const bodyBytesMax = bytesToRead(truncate);
  const page = orRefuse(await management.messages.browse({ vhost, queue: name, from, count, bodyBytesMax }));
  return ok({
    messages: page.rows.map(row => messageJson(row, truncate)),
    next: page.next && positionText(page.next),
  });
});

/**
 * Adds the field `job` with the job's state to a message's JSON. It does so only if the message has been delivered before, its queue tracks
 * jobs, and the caller may read that queue.
 */
async function withState(call: Call<unknown>, message: ReturnType<typeof messageJson>) {
  const { management, caller, path } = call;
  const { job_id: id, died, state, redelivered, last_failure: failure } = message;
  if (id === undefined || !(died || state === 'unacked' || redelivered || failure)) return message;
  const request = { vhost: path.vhost!, queue: died?.queue ?? path.queue!, id, withAttempts: died === undefined };
  const access = management.accessOf(caller.identity, request.vhost);
  const states = await management.states.read(access, { ...request, withoutResult: true });
  // If the state cannot be read, for example while the queue has no leader, return the message without it instead of failing the search.
  const [status] = states.ok ? states.value.found : [];
  return { ...message, job: status && stateJson(status) };
}

/** Returns the matches among the next thousands of messages. A client that needs more continues with `after`. */
const find = action(
  'user',
  async call => {
    const { vhost, name: queue } = shownQueue(call);
    const { after, from_id: fromId, state: named, count, truncate } = call.body;
    const [state, jobState] = named === undefined || isQueuedState(named) ? [named] : [undefined, named];
    const from = cursorIn(after, parseMessagePosition);
    const request = { vhost, queue, from, fromId, state, count, bodyBytesMax: bytesToRead(truncate) };
    const order = { ...searchOrder(call.body), isCertain: call.body.certain, also: jobState && [{ jobState }] };
    const page = orRefuse(await call.management.messages.find(request, order));
    const { rows, free, held, looked, doubts, next } = page;
    const messages = rows.map(row => messageJson(row, truncate));
    return ok({
      messages: call.body.with_states ? await Promise.all(messages.map(one => withState(call, one))) : messages,
      free,
      held,
      looked,
      doubts: doubts && doubtCount(doubts) > 0 ? { ...doubts, delayed: doubts.delayed || undefined } : undefined,
      next: next && positionText(next),
    });
  },
  fields({
    ...SEARCH_FIELDS,
    after: optional(string),
    from_id: optional(string),
    certain: optional(flag),
    with_states: optional(flag),
    state: optional(stateFilter),
    count: withDefault(SHOWN_COUNT, integer(0)),
    truncate: withDefault(SHOWN_BYTES, integer(0)),
  }),
);

/** Groups the next thousands of messages by the reason of their failure. A client continues with `after`, and adds the groups up. */
const listFailures = action('management', async (call: Call) => {
  const { vhost, name } = shownQueue(call);
  const from = cursorIn(call.query.after, parseMessagePosition);
  const areRetrying = condition(call.query, 'retrying');
  const { groups, looked, next } = orRefuse(
    await call.management.messages.failures(vhost, name, from, { areRetrying }),
  );
  return ok({
    groups: groups.map(({ queue, reason, messages, firstMs, lastMs, isRetried, exact }) => ({
      failed_in: queue,
      failure: reason,
      messages,
      first: firstMs && Math.round(firstMs),
      last: lastMs && Math.round(lastMs),
      retried: isRetried,
      reasons: exact?.map(([failure, count]) => ({ failure, messages: count })),
    })),
    looked,
    next: next && positionText(next),
  });
});

/** Lists the longest groups of a queue, each with the consumer that holds its first message. */
const listGroups = action('management', async (call: Call) => {
  const { vhost, name } = shownQueue(call);
  const count = numberOf(call.query, 'count', GROUP_COUNT, COUNT_MAX);
  const { groups, rows } = orRefuse(await call.management.messages.longestGroups(vhost, name, count));
  return ok({
    group_count: groups,
    groups: rows.map(({ heldMs, waitsMs, readyMs, holder, ...row }) => ({
      ...row,
      held_ms: heldMs,
      waits_ms: waitsMs,
      ready_ms: readyMs,
      consumer_tag: holder?.tag,
      connection_name: holder?.connection?.name,
      client_name: holder?.connection?.clientName,
      connection: holder?.connection && connectionId(holder.connection.owner),
    })),
  });
});

const showStackTrace = action('management', async (call: Call) => {
  const [queue, place] = [shownQueue(call), parseMessagePosition(call.path.position!)];
  const found = place && orRefuse(await call.management.messages.stackTrace(queue, place));
  if (found === undefined) throw notFound(`message at '${call.path.position}'`);
  return ok({ stack_trace: found.text });
});

const downloadBody = action('management', (call: Call) => bodyOf(call, shownQueue(call)));

/** Returns the original body of the message in the path as a file. */
export async function bodyOf(
  { management, path }: Call,
  queue: QueueRecord,
  place = parseMessagePosition(path.position!),
): Promise<HttpResponse> {
  const body = place === undefined ? undefined : orRefuse(await management.messages.body(queue, place));
  if (body === undefined) throw notFound(`message at '${path.position}'`);
  const headers = {
    'content-type': 'application/octet-stream',
    'content-length': String(body.bytes),
    'content-disposition': 'attachment; filename=message',
    'x-content-type-options': 'nosniff',
  };
  return { status: 200, body: body.pieces, headers };
}

/** Reads `after`, the position at which a client continues a list. */
export function cursorIn<Cursor>(
  after: string | undefined,
  parse: (text: string) => Cursor | undefined,
): Cursor | undefined {
  if (after === undefined) return undefined;
  const cursor = parse(after);
  if (cursor === undefined) throw badRequest(`after is '${after}', which is not a 'next' value`);
  return cursor;
}

export function numberOf(query: Call['query'], name: string, usual: number, max: number): number {
  const text = query[name] ?? String(usual);
  if (!/^\d{1,9}$/.test(text)) throw badRequest(`${name} is '${text}'; it must be a whole number`);
  return Math.min(Number(text), max);
}

/** The name of a job may stand behind the part of its body that is shown. With `truncate` 0, no body is read. */
export const bytesToRead = (truncate: number): number => (truncate === 0 ? 0 : Math.max(truncate, NAME_WITHIN_BYTES));

export function messageJson(row: QueuedMessageRow, truncate: number) {
  const { restsUntilMs, returns, failure, progress, expiresMs, cameMs, status, result, block } = row;
  const { exchange, routingKey, properties, body } = decodeMessageBlock(block);
  const bodyBytes = bodyBytesOf(row);
  const known = decodeProperties(properties) ?? {};
  const death = lastDeathOf(known.headers, cameMs);
  const named = jobNameOf(known, body);
  const shown = body.subarray(0, truncate);
  // A request without bodies leaves no audit event, so it gets no stack traces, either.
  if (truncate === 0 && known.headers !== undefined) known.headers = withoutStackTrace(known.headers);
  return {
    position: positionText(row),
    state: queuedStateOf(row),
    ...(isOnHold(row) ? { on_hold: true } : { rests_until: restsUntilMs && Math.ceil(restsUntilMs) }),
    redelivered: returns > 0,
    delivery_count: returns,
    last_failure: failure && { at: failure.timeMs, worker: failure.worker, reason: failure.reason },
    ...(progress && progressJson(progress)),
    ...(named && { job_name: named.name, job_arguments: named.arguments }),
    job_id: named?.id ?? trackedIdOf(properties),
    exchange: utf8Decode(exchange),
    routing_key: utf8Decode(routingKey),
    properties: propertiesJson(known),
    died: death && deathJson(death),
    payload_bytes: bodyBytes,
    ...payloadJson(Buffer.from(shown), shown.length < bodyBytes),
    expires_at: expiresMs && Math.round(expiresMs),
    stored_at: cameMs && Math.round(cameMs),
    job: status && stateJson({ ...status, result: result && decodedResult(result) }, truncate),
  } as const;
}

export const BROWSING = declared({
  '/warren/queues/:vhost/:queue/messages': {
    about: 'Lists the messages of a queue in order, including unacknowledged ones, without removing them',
    GET: browse,
  },
  '/warren/queues/:vhost/:queue/find': {
    about:
      'Searches the next few thousand messages of a queue; with `count: 0`, only counts the matches, as `free` (waiting) and `held` (unacknowledged); with `certain`, leaves out doubtful matches, as a deletion does; with `with_states`, adds the states of jobs that have been attempted',
    POST: find,
  },
  '/warren/queues/:vhost/:queue/failures': {
    about:
      'Groups the next few thousand messages of a queue by [why they failed](use/dead-letters.md#why-they-failed); add up the groups of all pages; with `?retrying=true`, only the jobs that wait for a retry',
    GET: listFailures,
  },
  '/warren/queues/:vhost/:queue/groups': {
    about:
      'Lists the [message groups](use/groups.md) with the most messages in a queue, and the consumer that each waits for',
    GET: listGroups,
  },
  '/warren/queues/:vhost/:queue/messages/:position/body': {
    about: 'Downloads the whole body of a message, which stays in its queue',
    GET: downloadBody,
  },
  '/warren/queues/:vhost/:queue/messages/:position/stack-trace': {
    about: "Returns the [stack trace](reference/retries.md#stack-traces) of a message's last failure",
    GET: showStackTrace,
  },
});
