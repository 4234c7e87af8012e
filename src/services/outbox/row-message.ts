import { brokerErrorText } from '../../broker/port/broker-error.ts';
import { checkNameLength } from '../../broker/port/names.ts';
import { InvalidArgument, tableFromJson } from '../../broker/records/json-arguments.ts';
import { parseExactJson } from '../../lib/exact-json.ts';
import { failed, type Result, succeeded } from '../../lib/result.ts';
import { DELIVERY_TIME, ownTimeIn } from '../../message/delivery-time.ts';
import type { FieldTable, FieldValue } from '../../message/field-table.ts';
import { encodeProperties } from '../../message/properties.ts';
import { producerSequenceOf } from '../../message/publish-numbers.ts';
import type { TakenMessage } from '../pump/ends.ts';
import type { ClaimedRow, OutboxRow } from './row.ts';

/** The header of a message's group, as in gRPC and `warren-client`. */
const GROUP = 'x-group';
const PERSISTENT = 2;

/** The id of a message whose row has none. Rows of a table that was created again have other times, so other ids. */
const messageIdFor = (shovel: string, { id, createdMs }: Pick<OutboxRow, 'id' | 'createdMs'>): string =>
  `${shovel}.${id}.${createdMs}`;

/** Returns the message in a row, or the reason why no broker would accept it. */
export function messageIn(
  row: ClaimedRow,
  body: Uint8Array,
  { shovel, tag, nowMs }: { readonly shovel: string; readonly tag: number; readonly nowMs: () => number },
): Result<TakenMessage, string> {
  const { exchange, routingKey, contentType } = row;
  const messageId = row.messageId ?? messageIdFor(shovel, row);
  const wrong =
    checkNameLength('exchange', exchange) ??
    checkNameLength('routing_key', routingKey) ??
    checkNameLength('message_id', messageId) ??
    checkNameLength('content_type', contentType ?? '');
  if (wrong !== undefined) return failed(brokerErrorText(wrong));
  const headers = headersIn(row);
  if (!headers.ok) return headers;
  const time = ownTimeIn(headers.value, nowMs);
  if (!time.ok) return failed(`deliver_at, or the header ${time.error}, must be at most a year from now`);
  const properties = encodeProperties({
    ...(contentType !== undefined && { contentType }),
    ...(headers.value.size > 0 && { headers: headers.value }),
    deliveryMode: PERSISTENT,
    messageId,
    timestamp: BigInt(Math.floor(row.createdMs / 1_000)),
  });
  const content = { exchange, routingKey, properties, body: [body], bodyBytes: body.length };
  return succeeded({ ...content, tag, isRedelivered: false, producerSequence: producerSequenceOf(row) });
}

function headersIn({ headers: text, group, deliverMs }: OutboxRow): Result<FieldTable, string> {
  let given: FieldTable;
  try {
    given = tableFromJson(parseExactJson(text ?? '{}', value => value));
  } catch (error) {
    if (error instanceof SyntaxError) return failed('headers must be JSON');
    if (error instanceof InvalidArgument) return failed(`headers: ${error.message.replace(/^arguments /, '')}`);
    throw error;
  }
  const headers = new Map<string, FieldValue>(given);
  if (group !== undefined) headers.set(GROUP, { type: 'string', value: group });
  if (deliverMs !== undefined) headers.set(DELIVERY_TIME, { type: 'int64', value: BigInt(deliverMs) });
  return succeeded(headers);
}
