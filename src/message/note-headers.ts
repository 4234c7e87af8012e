import { ByteWriter, utf8Decode } from '../lib/bytes.ts';
import { isDeadLetter, PROGRESS_AT_FAILURE, PROPERTIES_BYTES_MAX } from './death-headers.ts';
import { queueOfFailed } from './failed-queue.ts';
import { type FieldTable, text, textOf } from './field-table.ts';
import { decodeMessageBlock, messageBlockBytes, writeMessageBlock } from './message-block.ts';
import { type BasicProperties, decodeProperties, encodeProperties } from './properties.ts';

/** The header with the progress that an earlier consumer has stored. */
export const PROGRESS = 'x-progress';

/** The header of a progress message that tells how much of the job is done. */
export const PERCENT = 'percent';
export const isPercent = (value: number): boolean => value >= 0 && value <= 100;

/** The blocks of the notes of a message. */
export interface NoteBlocks {
  readonly progress?: Uint8Array | undefined;
  readonly annotations?: Uint8Array | undefined;
  readonly stackTrace?: Uint8Array | undefined;
}

/** The header of a delivery that is a probe of a circuit breaker. Its failure does not count. */
export const PROBE_HEADER = 'x-probe';

/** Returns the text of an encoded note that holds progress or a stack trace. */
export const textOfNote = (block: Uint8Array): string => utf8Decode(decodeMessageBlock(block).body);

/** Returns the encoded message with its progress and annotations added as headers, or unchanged if the headers would get too large. */
export function withNotes(block: Uint8Array, { progress, annotations }: NoteBlocks): Uint8Array {
  if (progress === undefined && annotations === undefined) return block;
  const headers = new Map(annotations && decodeProperties(decodeMessageBlock(annotations).properties)!.headers);
  if (progress !== undefined) {
    headers.set(PROGRESS, text(textOfNote(progress)));
    const ofJob = progressOfFailedJob(block);
    if (ofJob !== undefined) headers.set(PROGRESS_AT_FAILURE, text(ofJob));
  }
  return withHeaders(block, headers);
}

/** The progress with which a dead letter has come into `NAME.failed`; empty: none. Undefined for other messages. */
function progressOfFailedJob(block: Uint8Array): string | undefined {
  const { routingKey, properties } = decodeMessageBlock(block);
  if (queueOfFailed(utf8Decode(routingKey)) === undefined) return undefined;
  const headers = decodeProperties(properties)?.headers;
  if (!isDeadLetter(headers)) return undefined;
  return textOf(headers!.get(PROGRESS_AT_FAILURE)) ?? textOf(headers!.get(PROGRESS)) ?? '';
}

/**
 * The properties of a dead letter that runs again. What a consumer of `NAME.failed` has saved is dropped, because its steps have cleaned up
 * after one failure, and must run again after the next one. Returns the same object if there is nothing to drop.
 */
export function withProgressOfJob(properties: BasicProperties): BasicProperties {
  const ofJob = textOf(properties.headers?.get(PROGRESS_AT_FAILURE));
  if (ofJob === undefined) return properties;
  const headers = new Map(properties.headers);
  headers.delete(PROGRESS_AT_FAILURE);
  if (ofJob === '') headers.delete(PROGRESS);
  else headers.set(PROGRESS, text(ofJob));
  return { ...properties, headers };
}

export const withProbeHeader = (block: Uint8Array): Uint8Array =>
  withHeaders(block, new Map([[PROBE_HEADER, { type: 'boolean', value: true }]]));

/** The message block with further headers, or unchanged if that makes them too large. */
const withHeaders = (block: Uint8Array, added: FieldTable): Uint8Array =>
  withChangedHeaders(block, headers => new Map([...headers, ...added]), PROPERTIES_BYTES_MAX);

/** The message block with other headers, or unchanged if its properties would have more than `bytesMax`. */
export function withChangedHeaders(
  block: Uint8Array,
  change: (headers: FieldTable) => FieldTable,
  bytesMax = Number.POSITIVE_INFINITY,
): Uint8Array {
  const { exchange, routingKey, properties: encoded, body } = decodeMessageBlock(block);
  const properties = decodeProperties(encoded) ?? {};
  const changed = encodeProperties({ ...properties, headers: change(properties.headers ?? new Map()) });
  if (changed.length > bytesMax) return block;
  const message = { exchange, routingKey, properties: changed, body: [body] };
  const out = new ByteWriter(messageBlockBytes(message));
  writeMessageBlock(out, message);
  return out.finish();
}
