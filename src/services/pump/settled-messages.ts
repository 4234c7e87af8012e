import { bytesEqual } from '../../lib/bytes.ts';
import { crc32 } from '../../lib/crc32.ts';
import { decodeProperties, encodeProperties, messageIdOf } from '../../message/properties.ts';
import { isAlike } from './alike.ts';
import type { PumpedMessage, TakenMessage } from './ends.ts';

/**
 * Messages that the target has, but that may not be acknowledged to the source, because the connection broke. The source delivers them
 * again, and they must not be sent twice. Only a message with an id is recognised with certainty. In doubt, a message is sent: a duplicate
 * is better than a loss.
 */
export class SettledMessages {
  /** The maximum number of messages that the source keeps without an acknowledgement. */
  readonly #countMax: number;
  /** The last messages that were acknowledged over the current connection, the oldest first. */
  #told: string[] = [];
  /** How many messages with this fingerprint the source may deliver again. */
  readonly #doubtful = new Map<string, number>();
  /** Messages without an id that became safe after the source was closed. They are the first that are delivered again. */
  #copied: PumpedMessage[] = [];

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  /** Called when the message is acknowledged to the source. */
  settled(message: PumpedMessage): void {
    const fingerprint = fingerprintOf(message);
    if (fingerprint === undefined) return;
    this.#told.push(fingerprint);
    // Shortened from time to time, not with each message.
    if (this.#told.length >= 2 * this.#countMax) this.#told = this.#told.slice(-this.#countMax);
  }

  /** Called when a message became safe, but could not be acknowledged. */
  untold(message: PumpedMessage): void {
    const fingerprint = fingerprintOf(message);
    if (fingerprint !== undefined) this.#doubt(fingerprint);
    else if (this.#copied.length < this.#countMax) this.#copied.push(message);
  }

  lineLost(): void {
    for (const fingerprint of this.#told.slice(-this.#countMax)) this.#doubt(fingerprint);
    this.#told = [];
  }

  /** Whether the target certainly has this message. Returns true only once for each message. */
  has(message: TakenMessage): boolean {
    if (!message.isRedelivered && this.#copied.length > 0) this.#copied = [];
    const at = this.#copied.findIndex(copied => isSame(copied, message));
    if (at >= 0) {
      this.#copied.splice(at, 1);
      return true;
    }
    if (!message.isRedelivered || this.#doubtful.size === 0) return false;
    const fingerprint = fingerprintOf(message);
    return fingerprint !== undefined && this.#doubtful.get(fingerprint) === 1 && this.#doubtful.delete(fingerprint);
  }

  #doubt(fingerprint: string): void {
    this.#doubtful.set(fingerprint, (this.#doubtful.get(fingerprint) ?? 0) + 1);
    if (this.#doubtful.size <= 2 * this.#countMax) return;
    for (const oldest of this.#doubtful.keys()) {
      this.#doubtful.delete(oldest);
      break;
    }
  }
}

/** A fingerprint of the message, without its headers: brokers add to them when they deliver a message again. */
export function fingerprintOf({ exchange, routingKey, properties, body }: PumpedMessage): string | undefined {
  const id = messageIdOf(properties);
  if (id === undefined || id === '') return undefined;
  let sum = 0;
  for (const piece of body) sum = crc32(piece, sum);
  return JSON.stringify([id, exchange, routingKey, sum]);
}

/** The headers that brokers change when they deliver a message again. The second one is that of RabbitMQ 4.3. */
const COUNTS = ['x-delivery-count', 'x-acquired-count'] as const;

const isSame = (one: PumpedMessage, other: PumpedMessage): boolean =>
  isAlike(one, other) && bytesEqual(withoutCounts(one), withoutCounts(other));

function withoutCounts({ properties }: PumpedMessage): Uint8Array {
  const { headers = [], ...others } = decodeProperties(properties) ?? {};
  const kept = [...headers].filter(([name]) => !COUNTS.some(count => count === name));
  return encodeProperties({ ...others, headers: new Map(kept) });
}

/** How often the message was returned to its queue. 0 if the queue does not report that. */
export function returnsOf({ isRedelivered, properties }: TakenMessage): number {
  const count = isRedelivered ? decodeProperties(properties)?.headers?.get(COUNTS[0]) : undefined;
  return count !== undefined && 'value' in count ? Number(count.value) : 0;
}
