import { createHash } from 'node:crypto';
import type { BindingRow } from '../../../admin/lists/topology-rows.ts';
import { tableKey } from '../../../broker/records/field-table-codec.ts';
import { utf8Decode, utf8Encode } from '../../../lib/bytes.ts';
import type { FieldTable } from '../../../message/field-table.ts';
import { tableJson } from '../requests/json.ts';

/**
 * Characters of the hash of a binding's arguments. It can be short, because few bindings of an exchange have the same destination and key.
 */
const HASH_LENGTH = 22;

export const bindingJson = (row: BindingRow) => ({
  source: row.source,
  vhost: row.vhost,
  destination: row.destination,
  destination_type: row.destinationType,
  routing_key: row.routingKey,
  arguments: tableJson(row.arguments),
  properties_key: propertiesKey(row),
});

/**
 * The part of a binding's address that distinguishes bindings between the same ends: the routing key, and after a tilde a hash of the
 * arguments.
 */
export function propertiesKey({ routingKey, arguments: table }: BindingRow): string {
  if (table.size === 0) return routingKey === '' ? '~' : formQuoted(routingKey);
  return `${formQuoted(routingKey)}~${hashOf(table)}`;
}

const hashOf = (table: FieldTable): string =>
  table.size === 0 ? '' : createHash('sha256').update(tableKey(table)).digest('base64url').slice(0, HASH_LENGTH);

/** One character for each byte of a text. An AMQP client can bind with a key that is not UTF-8. */
const bytesOf = (text: string): string => Buffer.from(utf8Encode(text)).toString('latin1');

/** Encodes a text like web forms, and also encodes the tilde. */
const formQuoted = (text: string): string =>
  bytesOf(text).replace(/[^\w.-]/g, byte =>
    byte === ' ' ? '+' : `%${byte.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
  );

function formUnquoted(quoted: string): string {
  const bytes = bytesOf(quoted)
    .replaceAll('+', ' ')
    .replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)));
  return utf8Decode(Buffer.from(bytes, 'latin1'));
}

/**
 * Returns the binding with this `key` in the path. Some tools do not encode all characters of the routing key, so the decoded keys are
 * compared.
 */
export function bindingNamed(rows: readonly BindingRow[], key: string): BindingRow | undefined {
  const [quoted = '', hash = '', ...more] = key.split('~');
  if (more.length > 0) return undefined;
  const routingKey = formUnquoted(quoted);
  return rows.find(row => row.routingKey === routingKey && hashOf(row.arguments) === hash);
}
