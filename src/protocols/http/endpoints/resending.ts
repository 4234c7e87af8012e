import { randomUUID } from 'node:crypto';
import { bodyBytesOf, parseMessagePosition } from '../../../admin/messages/queued-message.ts';
import { isOnHold } from '../../../broker/operators/queued-jobs.ts';
import type { QueuedMessageRow } from '../../../broker/operators/queued-message.ts';
import type { QueueRecord } from '../../../broker/records/topology-records.ts';
import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';
import { BATCH_HEADER } from '../../../message/batch.ts';
import type { FieldTable, FieldValue } from '../../../message/field-table.ts';
import { failureReasonIn, firstLifeOf, lastDeathOf } from '../../../message/first-life.ts';
import { decodeMessageBlock, type MessageOrigin } from '../../../message/message-block.ts';
import { withProgressOfJob } from '../../../message/note-headers.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from '../../../message/properties.ts';
import { restartedProperties, withoutTaskHeaders } from '../../../message/restarted-tasks.ts';
import { encodeSentBack } from '../../../message/sent-back.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import {
  exactObject,
  type FieldValues,
  fields,
  flag,
  integer,
  optional,
  string,
  withDefault,
} from '../requests/fields.ts';
import { fieldJson, toJsonText } from '../requests/json.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { exchangeNamed } from '../requests/vhost-scope.ts';
import { payloadJson, propertiesJson, propertiesOf } from '../rows/message-row.ts';
import { readableQueue } from './browsing.ts';
import { publishMessage } from './messages.ts';

interface Published {
  readonly row: QueuedMessageRow;
  /** The present properties of the message. */
  readonly known: BasicProperties;
  readonly exchange: string;
  readonly routingKey: string;
  readonly properties: BasicProperties;
}

/** Returns the message in the path as it was before it was first dead-lettered. */
async function publishedAt({ management, path }: Call, queue: QueueRecord): Promise<Published> {
  const place = parseMessagePosition(path.position!);
  const row = place && orRefuse(await management.messages.one(queue, place));
  if (row === undefined) throw notFound(`message at '${path.position}'`);
  const block = decodeMessageBlock(row.block);
  const known = withProgressOfJob(decodeProperties(block.properties)!);
  const [exchange, routingKey] = [utf8Decode(block.exchange), utf8Decode(block.routingKey)];
  const first = firstLifeOf(known, exchange, routingKey, name => management.messages.isPermanent(queue.vhost, name));
  return { row, known, ...(first ?? { exchange, routingKey, properties: known }) };
}

/** Returns a message for editing. Large and binary bodies are left out. */
async function draftOf(call: Call, queue: QueueRecord) {
  const { row, exchange, routingKey, properties } = await publishedAt(call, queue);
  const { body } = decodeMessageBlock(row.block);
  const { payload, payload_encoding: encoding } = payloadJson(Buffer.from(body), false);
  const isWhole = body.length === bodyBytesOf(row) && encoding === 'string';
  // The user id is kept only if it is the caller's own.
  const { userId, ...others } = properties;
  const own = userId === call.caller.user ? properties : others;
  return {
    exchange,
    routing_key: routingKey,
    properties: propertiesJson(own),
    payload_bytes: bodyBytesOf(row),
    ...(isWhole && { payload }),
  };
}

const CHANGED = {
  exchange: string,
  routing_key: string,
  properties: exactObject,
  /** Undefined keeps the body. */
  payload: optional(string),
  /** The response to a `GET` is a valid body, too. */
  payload_bytes: optional(integer(0)),
} as const;

type Changed = FieldValues<typeof CHANGED>;

/** `replayed`: the queue whose history has the message. The copy then gets a new id, unless the operator has given it one. */
async function sendAgain(
  call: Call<Changed>,
  queue: QueueRecord,
  { replaces, replayed }: { readonly replaces?: MessageOrigin; readonly replayed?: QueueRecord } = {},
): Promise<boolean> {
  const { exchange, routing_key: routingKey, properties: given, payload } = call.body;
  const { row, known, properties: before } = await publishedAt(call, queue);
  const body = payload === undefined ? await wholeBody(call, queue, row) : Buffer.from(payload);
  const isChanged = payload !== undefined && !body.equals(decodeMessageBlock(row.block).body);
  const address = {
    exchange: exchangeNamed(exchange),
    routingKey,
    again: { deliveryCount: 0, replaces, isRestart: true },
  };
  const isRouted = await publishMessage(call, { ...address, body }, author => {
    const properties = propertiesOf(given, author);
    const headers = properties.headers && typedAs(before.headers, properties.headers);
    // `argsrepr` and `kwargsrepr` of a Celery task show the arguments of the old body, unless the operator has changed them, too.
    const isKept = (name: string): boolean => headers?.get(name) === before.headers?.get(name);
    const outdated = isChanged ? ['argsrepr', 'kwargsrepr'].filter(isKept) : [];
    const edited = withoutTaskHeaders(headers === undefined ? properties : { ...properties, headers }, outdated);
    const copy = randomUUID();
    const restarted = restartedProperties(encodeProperties(withReturn(call, known, edited)), copy);
    const needsId = replayed !== undefined && edited.messageId === before.messageId;
    const own = needsId ? call.management.replays.editedCopy(replayed, restarted, copy) : undefined;
    return { ...decodeProperties(own?.properties ?? restarted)!, replayOf: own?.replayOf };
  });
  const event = { event: 'messages.returned', vhost: queue.vhost, object: call.path.queue } as const;
  if (isRouted) call.management.operator?.did({ ...event, messages: 1 });
  return isRouted;
}

/** Notes in the properties of a corrected dead letter how it had failed, as when it is sent back without a change. */
function withReturn({ clock, caller }: Call, known: BasicProperties, properties: BasicProperties): BasicProperties {
  const death = lastDeathOf(known.headers, undefined);
  if (death === undefined) return properties;
  const past = { timeMs: clock.wallMs(), user: caller.user, death, failure: failureReasonIn(known.headers) };
  return decodeProperties(encodeSentBack(properties, past))!;
}

async function wholeBody(call: Call, queue: QueueRecord, row: QueuedMessageRow): Promise<Buffer> {
  const body = orRefuse(await call.management.messages.body(queue, row));
  if (body === undefined) throw notFound(`message at '${call.path.position}'`);
  const pieces: Uint8Array[] = [];
  for await (const piece of body.pieces) pieces.push(piece);
  return Buffer.concat(pieces);
}

/** JSON has fewer types than headers, so values get the types of the original headers back. */
const typedAs = (before: FieldTable | undefined, headers: FieldTable): FieldTable =>
  new Map(Array.from(headers, ([name, value]) => [name, typedLike(before?.get(name), value)]));

function typedLike(before: FieldValue | undefined, value: FieldValue): FieldValue {
  if (before === undefined) return value;
  if (toJsonText(fieldJson(before)) === toJsonText(fieldJson(value))) return before;
  if (before.type === 'timestamp' && value.type === 'int64' && value.value >= 0n)
    return { ...value, type: 'timestamp' };
  if (before.type === 'bytes' && value.type === 'string') return { type: 'bytes', value: utf8Encode(value.value) };
  return value;
}

/**
 * Replaces a message by a changed one. No consumer gets the original meanwhile. It returns to its place if the changed one is not stored.
 */
async function replaceMessage(call: Call<Changed>, queue: QueueRecord): Promise<boolean> {
  const held = await call.management.messages.hold(queue, parseMessagePosition(call.path.position!) ?? NO_POSITION);
  if (held === undefined) {
    // Throws if the message has left the queue.
    await publishedAt(call, queue);
    throw badRequest('a consumer has the message');
  }
  let isRouted = false;
  try {
    isRouted = await sendAgain(call, queue, { replaces: held.origin });
  } finally {
    await (isRouted ? held.moved() : held.release());
  }
  const event = { event: 'messages.deleted', vhost: queue.vhost, object: queue.name } as const;
  if (isRouted) call.management.operator?.did({ ...event, messages: 1 });
  return isRouted;
}

/** No message ever has this place. */
const NO_POSITION = { position: Number.MAX_SAFE_INTEGER };

/** A copy joins the end of its group, so the later jobs of the group, or the final job of a batch, would run before it. */
async function refuseIfAwaited(call: Call, queue: QueueRecord): Promise<void> {
  const { row, known } = await publishedAt(call, queue);
  if (isOnHold(row))
    throw badRequest('the job is on hold, and a copy would run after the jobs that wait for it: redrive or delete it');
  if (known.headers?.has(BATCH_HEADER) && lastDeathOf(known.headers, undefined) === undefined)
    throw badRequest('the job belongs to a batch, in which a copy would not keep its place');
}

/** Publishes a changed copy of a message. With `remove`, the copy replaces the original. */
const resend = {
  ...action(
    'management',
    async (call: Call<Changed & { readonly remove: boolean }>) => {
      const queue = readableQueue(call);
      await refuseIfAwaited(call, queue);
      const routed = await (call.body.remove ? replaceMessage(call, queue) : sendAgain(call, queue));
      return ok({ routed, removed: routed && call.body.remove });
    },
    fields({ ...CHANGED, remove: withDefault(false, flag) }),
  ),
  bodyKind: 'message' as const,
};

const keptStream = (call: Call): QueueRecord => {
  const { vhost, name } = readableQueue(call);
  return orRefuse(call.management.kept.streamOf(vhost, name));
};

const resendKept = {
  ...action(
    'management',
    async (call: Call<Changed>) =>
      ok({ routed: await sendAgain(call, keptStream(call), { replayed: readableQueue(call) }), removed: false }),
    fields(CHANGED),
  ),
  bodyKind: 'message' as const,
};

export const RESENDING = declared({
  '/warren/queues/:vhost/:queue/messages/:position/resend': {
    about:
      '`GET` returns a message as it was first published; `POST` publishes an edited copy, and with `remove` deletes the original',
    GET: action('management', async (call: Call) => ok(await draftOf(call, readableQueue(call)))),
    POST: resend,
  },
  '/warren/queues/:vhost/:queue/history/:position/resend': {
    about:
      '`GET` returns a message from the history of a queue as it was first published; `POST` publishes an edited copy',
    GET: action('management', async (call: Call) => ok(await draftOf(call, keptStream(call)))),
    POST: resendKept,
  },
});
