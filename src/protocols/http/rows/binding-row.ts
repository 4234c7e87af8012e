import { createHash } from 'node:crypto';
import { unescape as percentDecoded } from 'node:querystring';
import type { BindingRow } from '../../../admin/lists/topology-rows.ts';
import { tableKey } from '../../../broker/records/field-table-codec.ts';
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

/** Encodes a text like web forms, and also encodes the tilde. */
const formQuoted = (text: string): string =>
  encodeURIComponent(text)
    .replace(/[!'()*~]/g, character => `%${character.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll('%20', '+');

/**
 * Returns the binding with this `key` in the path. Some tools do not encode all characters of the routing key, so the decoded keys are
 * compared.
 */
export function bindingNamed(rows: readonly BindingRow[], key: string): BindingRow | undefined {
  const [quoted = '', hash = '', ...more] = key.split('~');
  if (more.length > 0) return undefined;
  const routingKey = percentDecoded(quoted.replaceAll('+', ' '));
  return rows.find(row => row.routingKey === routingKey && hashOf(row.arguments) === hash);
}
