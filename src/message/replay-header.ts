import { PROPERTIES_BYTES_MAX } from './death-headers.ts';
import type { FieldValue } from './field-table.ts';
import { type BasicProperties, encodeProperties } from './properties.ts';

/** The header of a replayed message that names the original one. */
export const REPLAYED_FROM = 'x-replayed-from';

export interface ReplayedFrom {
  /** The stream, or the queue with the history. */
  readonly queue: string;
  readonly offset: number;
  /** The time at which the original message reached the queue. */
  readonly timeMs: number;
}

/** The properties with the header `x-replayed-from`, or without it if clients could not receive them. */
export function replayedProperties(properties: BasicProperties, { queue, offset, timeMs }: ReplayedFrom): Uint8Array {
  const from = new Map<string, FieldValue>([
    ['queue', { type: 'string', value: queue }],
    ['offset', { type: 'int64', value: BigInt(offset) }],
    ['time', { type: 'timestamp', value: BigInt(Math.floor(timeMs / 1_000)) }],
  ]);
  const id = properties.messageId || properties.correlationId;
  if (id) from.set('id', { type: 'string', value: id });
  const headers = new Map(properties.headers).set(REPLAYED_FROM, { type: 'table', value: from });
  const replayed = encodeProperties({ ...properties, headers });
  return replayed.length > PROPERTIES_BYTES_MAX ? encodeProperties(properties) : replayed;
}
