import { AmqpReader, AmqpWriter } from '../../../message/primitives.ts';

/** A message whose exchange is not complete. */
export interface UnfinishedMessage {
  readonly id: number;
  readonly qos: 1 | 2;
  /**
   * Distinguishes the message from its neighbours when the session's queue delivers it again. Undefined: it belonged to a group. If the
   * client lacks it, the session delivers it with its identifier.
   */
  readonly mark: number | undefined;
  /** The client has sent PUBREC, and only needs PUBREL. */
  readonly isReceived: boolean;
}

/**
 * The exchanges with QoS 1 and 2 that the end of a connection interrupts. The client continues them [MQTT-4.4.0-1], so its next connection,
 * on any node, must know them.
 */
export interface UnfinishedExchanges {
  /** Messages to the client, in the order of the queue. */
  readonly sent: readonly UnfinishedMessage[];
  /** Identifiers of the client's messages with QoS 2 without PUBREL. */
  readonly received: readonly number[];
}

export const NOTHING_UNFINISHED: UnfinishedExchanges = { sent: [], received: [] };

const Flag = { received: 1, unmarked: 2, qos1: 4 } as const;
/** The maximum number of stored identifiers, so that they fit into a binding. The latest ones are kept. */
const RECEIVED_MAX = 10_000;

export function encodeExchanges({ sent, received }: UnfinishedExchanges): Uint8Array {
  const out = new AmqpWriter();
  out.u16(sent.length);
  for (const { id, qos, mark, isReceived } of sent) {
    out.u16(id);
    out.u32(mark ?? 0);
    out.u8((isReceived ? Flag.received : 0) | (mark === undefined ? Flag.unmarked : 0) | (qos === 1 ? Flag.qos1 : 0));
  }
  for (const id of received.slice(-RECEIVED_MAX)) out.u16(id);
  return out.finish();
}

export function decodeExchanges(bytes: Uint8Array): UnfinishedExchanges {
  const reader = new AmqpReader();
  reader.reset(bytes, 0, bytes.length);
  const sent: UnfinishedMessage[] = [];
  for (let left = reader.u16(); left > 0; left--) {
    const [id, mark, flags] = [reader.u16(), reader.u32(), reader.u8()];
    sent.push({
      id,
      qos: flags & Flag.qos1 ? 1 : 2,
      mark: flags & Flag.unmarked ? undefined : mark,
      isReceived: (flags & Flag.received) !== 0,
    });
  }
  const received: number[] = [];
  while (reader.remaining > 0) received.push(reader.u16());
  return reader.failed ? NOTHING_UNFINISHED : { sent, received };
}

/**
 * The number of bytes at the end of a message that its mark depends on. With QoS 1 a wrong match does no harm, and there are more messages.
 */
const MARKED_BYTES = { 1: 8, 2: 64 } as const;

/** A hash (FNV-1a) of a message's length and end. */
export function fingerprintOf(content: Uint8Array, qos: 1 | 2): number {
  let hash = (0x811c9dc5 ^ content.length) >>> 0;
  for (let at = Math.max(0, content.length - MARKED_BYTES[qos]); at < content.length; at++) {
    hash = Math.imul(hash ^ content[at]!, 0x01000193);
  }
  return hash >>> 0;
}
