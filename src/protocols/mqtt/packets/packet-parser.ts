import { InputBuffer } from '../../socket/input-buffer.ts';
import type { Unfinished } from '../../socket/upload-budget.ts';
import { type MqttError, malformed, mqttError, PacketType, Reason } from './spec.ts';

/** A control packet with its content in `bytes[start, end)`. The object is reused for each packet. */
export interface RawPacket {
  type: number;
  flags: number;
  bytes: Uint8Array;
  start: number;
  end: number;
  /** Whether a publish was too large, so that only its topic and identifier are present. */
  isCut: boolean;
}

const NOTHING: Uint8Array = new Uint8Array(0);
const LENGTH_BYTES_MAX = 4;
/** The first byte of CONNECT, which is the first packet [MQTT-3.1.0-1]. */
const CONNECT = 0x10;

/**
 * Splits bytes into packets: `push` a chunk, call `next` until it returns undefined, then `retain`. Packets are views that are valid until
 * `retain`.
 */
export class PacketParser {
  /** Larger packets are refused by their length, before their content arrives. */
  packetBytesMax: number;
  /** Whether the payload of a larger publish is skipped instead. */
  cutsPublishes = false;
  readonly #input = new InputBuffer();
  readonly #packet: RawPacket = { type: 0, flags: 0, bytes: NOTHING, start: 0, end: 0, isCut: false };
  /** The remaining bytes of a cut packet. */
  #skipping = 0;
  #lastStart = 0;
  #isStarted = false;
  #error: MqttError | undefined;

  constructor(packetBytesMax: number) {
    this.packetBytesMax = packetBytesMax;
  }

  /** Set if no further packet can be read. */
  get error(): MqttError | undefined {
    return this.#error;
  }

  get unfinished(): Unfinished {
    return this.#input.unfinished;
  }

  push(chunk: Uint8Array): void {
    this.#input.push(chunk);
  }

  next(): RawPacket | undefined {
    this.#skip();
    const { bytes, start: at, end } = this.#input;
    if (this.#error !== undefined || at === end) return undefined;
    if (!this.#isStarted && bytes[at] !== CONNECT) {
      this.#error = mqttError(Reason.protocolError, 'the first packet must be CONNECT');
      return undefined;
    }
    let length = 0;
    let start = at + 1;
    for (let shift = 0; ; shift += 7) {
      if (start === end) return undefined;
      const byte = bytes[start++]!;
      length += (byte & 0x7f) * 2 ** shift;
      if (byte < 0x80) break;
      if (start - at > LENGTH_BYTES_MAX) {
        this.#error = malformed('the remaining length has more than four bytes');
        return undefined;
      }
    }
    const packetBytes = start - at + length;
    const isTooLarge = packetBytes > this.packetBytesMax;
    const isCut = isTooLarge && this.cutsPublishes && bytes[at]! >> 4 === PacketType.publish;
    if (isTooLarge && !isCut) {
      const text = `packet of ${packetBytes} bytes; at most ${this.packetBytesMax}`;
      this.#error = mqttError(Reason.packetTooLarge, text);
      return undefined;
    }
    const packetEnd = start + length;
    if (isCut) length = Math.min(length, headLength(bytes, start, end, bytes[at]!));
    if (start + length > end) {
      this.#input.expectedBytes = start + length - at;
      return undefined;
    }
    this.#isStarted = true;
    const packet = this.#packet;
    packet.type = bytes[at]! >> 4;
    packet.flags = bytes[at]! & 0x0f;
    packet.bytes = bytes;
    packet.start = start;
    packet.end = start + length;
    packet.isCut = isCut;
    this.#skipping = packetEnd - packet.end;
    this.#lastStart = at;
    this.#input.takeTo(packet.end);
    return packet;
  }

  /** Makes `next` return the last packet again, also after `retain`. */
  unread(): void {
    this.#input.takeTo(this.#lastStart);
    this.#skipping = 0;
  }

  retain(): void {
    this.#packet.bytes = NOTHING;
    this.#input.retain();
  }

  #skip(): void {
    const { start, end } = this.#input;
    const count = Math.min(this.#skipping, end - start);
    this.#skipping -= count;
    this.#input.takeTo(start + count);
  }
}

/** The length of topic and identifier of a publish without properties; larger than the available bytes if it is not known yet. */
function headLength(bytes: Uint8Array, start: number, end: number, firstByte: number): number {
  if (start + 2 > end) return end - start + 1;
  const hasId = (firstByte & 6) !== 0;
  return 2 + ((bytes[start]! << 8) | bytes[start + 1]!) + (hasId ? 2 : 0);
}
