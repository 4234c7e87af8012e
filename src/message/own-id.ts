import { PROPERTIES_BYTES_MAX } from './death-headers.ts';
import { type FieldTable, text, textOf } from './field-table.ts';
import { KEY_HEADER, keyOf, RUN_HEADER } from './job-key.ts';
import { type BasicProperties, encodeProperties } from './properties.ts';

/** The key of a job with these properties. See `keyOf`. */
export const keyIn = (messageId: string | undefined, headers: FieldTable | undefined): string | undefined =>
  headers && keyOf(messageId, name => textOf(headers.get(name)));

/**
 * Gives a job an id of its own. Those of the `idHeaders` that repeat its former id get the new one. Undefined: clients could not receive
 * these properties.
 */
export function withOwnId(
  properties: BasicProperties,
  id: string,
  key: string | undefined,
  idHeaders: readonly string[] = [],
): Uint8Array | undefined {
  const headers = new Map(properties.headers);
  for (const name of idHeaders) if (textOf(headers.get(name)) === properties.messageId) headers.set(name, text(id));
  if (key !== undefined) headers.set(KEY_HEADER, text(key)).set(RUN_HEADER, text(id));
  const encoded = encodeProperties({ ...properties, messageId: id, headers });
  return encoded.length > PROPERTIES_BYTES_MAX ? undefined : encoded;
}
