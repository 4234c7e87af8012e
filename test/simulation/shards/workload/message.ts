import { ByteReader, ByteWriter, utf8Encode } from '../../../../src/lib/bytes.ts';
import type { QueueId } from '../../../../src/lib/ids.ts';
import { decodeMessageBlock, type MessageFields } from '../../../../src/message/message-block.ts';
import { groupOf, isBarrier } from './accounts.ts';
import { idsOf } from './duplicates.ts';

/** One publish of one publisher's connection. A repeat after an unknown outcome is another message with another id. */
export interface Message {
  /** Unique in the run, ascending in the order of publishing. */
  readonly id: number;
  /** The publisher's connection: the order of its messages is kept. */
  readonly connection: number;
  readonly queues: readonly QueueId[];
  readonly bodyBytes: number;
  /** How long it may wait in a queue. */
  readonly ttlMs: number | undefined;
  /** For queues that have some. */
  readonly priority: number | undefined;
  /** The message whose id it has; undefined: it has none. */
  readonly source?: number | undefined;
  /** The one to whose group it belongs; 0 or undefined: none. */
  readonly account?: number | undefined;
  /** The shard time before which it must not be delivered. */
  readonly notBeforeMs?: number | undefined;
  /** Whether the bytes of this message can be read separately. */
  readonly isChecked?: boolean | undefined;
  /** A queue gave up another message, and this is what became of it. */
  readonly isLetter?: boolean | undefined;
}

const EXCHANGE = utf8Encode('simulated');
const EMPTY = new Uint8Array(0);

/** The body says which message it is, in every byte. */
export function fieldsOf(message: Message): MessageFields {
  const { id, bodyBytes, ttlMs, priority, source, account, isChecked, notBeforeMs, isLetter: isMoved } = message;
  const body = new ByteWriter(bodyBytes + 12);
  body.u48(id);
  body.u32(bodyBytes);
  for (let i = 0; i < bodyBytes; i++) body.u8((id + i) & 0xff);
  const names = { exchange: EXCHANGE, routingKey: utf8Encode(`message ${id}`) };
  const ids = source === undefined ? undefined : idsOf(source);
  const messageGroups = groupOf(account);
  const times = { ttlMs, notBeforeMs };
  const asked = { priority, ids, isMoved, messageGroups, isBarrier: isBarrier(account, id), isChecked };
  return { ...names, properties: EMPTY, body: [body.view()], ...times, ...asked };
}

/** The id in a message block; undefined if the bytes are not those of a message as it was published. */
export function readMessage(block: Uint8Array): { readonly id: number; readonly bodyBytes: number } | undefined {
  const { body } = decodeMessageBlock(block);
  if (body.length < 10) return undefined;
  const reader = new ByteReader(body);
  const id = reader.u48();
  const bodyBytes = reader.u32();
  if (reader.remaining !== bodyBytes) return undefined;
  for (let i = 0; i < bodyBytes; i++) if (reader.u8() !== ((id + i) & 0xff)) return undefined;
  return { id, bodyBytes };
}
