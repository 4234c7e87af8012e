import { ByteWriter } from '../../lib/bytes.ts';
import { FAILURE_TRACE } from '../../message/death-headers.ts';
import { DELAY_MAX_MS, numberIn } from '../../message/delay-header.ts';
import { failureReason, REASON_BYTES_MAX } from '../../message/failure-reason.ts';
import { textOf } from '../../message/field-table.ts';
import { decodeProperties } from '../../message/properties.ts';
import { stackTraceOf } from '../../message/stack-trace.ts';
import { decodeText } from '../../message/text.ts';

/**
 * A client gives the reason of a failure, or the result or progress of a message, in a message to the default exchange. The routing key is
 * one of these prefixes and the delivery tag.
 */
const PREFIX = 'amq.reason.';
const RESULT_PREFIX = 'amq.result.';
const PROGRESS_PREFIX = 'amq.progress.';
/** The maximum number of reasons that a channel keeps for deliveries that are not settled yet. Beyond it the oldest is dropped. */
const REASONS_MAX = 100;
/** The maximum number of bytes that are read of a reason, including white space around it. */
const READ_BYTES_MAX = 2 * REASON_BYTES_MAX;

function announcedTag(prefix: string, exchange: string, routingKey: string): number {
  if (exchange !== '' || !routingKey.startsWith(prefix)) return 0;
  const tag = routingKey.slice(prefix.length);
  return /^[1-9]\d{0,15}$/.test(tag) ? Number(tag) : 0;
}

/** The delivery tag in the routing key of a reason; 0 for other messages. */
export const reasonTag = (exchange: string, routingKey: string): number => announcedTag(PREFIX, exchange, routingKey);

/** The delivery tag in the routing key of a result or of progress. Undefined for other messages. */
export function resultTag(
  exchange: string,
  routingKey: string,
): { readonly tag: number; readonly note: 'progress' | undefined } | undefined {
  const isProgress = routingKey.startsWith(PROGRESS_PREFIX);
  const tag = announcedTag(isProgress ? PROGRESS_PREFIX : RESULT_PREFIX, exchange, routingKey);
  return tag === 0 ? undefined : { tag, note: isProgress ? 'progress' : undefined };
}

/**
 * Stands for the reason of an acknowledgement that is neither a success nor a failure. A client announces it as an empty reason with the
 * type `neutral`.
 */
export const NEUTRAL = '';
/** With this header in a neutral reason, a requeued message waits for this time, and uses no attempt. */
const RETRY_AFTER = 'x-retry-after-ms';

export interface Announced {
  readonly reason: string;
  /** The stack trace that the client has published with the failure reason, in the header `x-failure-trace`. */
  readonly stackTrace?: string | undefined;
  readonly pauseMs?: number;
}

/** Reasons of failures. AMQP 0-9-1 has no field for them, so clients publish a reason right before they settle the delivery. */
export class AnnouncedReasons {
  #byTag: Map<number, Announced> | undefined;

  add(tag: number, properties: Uint8Array, body: readonly Uint8Array[]): void {
    const bytes = new ByteWriter();
    for (const piece of body) bytes.bytes(piece.subarray(0, READ_BYTES_MAX - bytes.length));
    const { type, headers } = decodeProperties(properties) ?? {};
    const isNeutral = bytes.length === 0 && type === 'neutral';
    const reason = isNeutral ? NEUTRAL : failureReason(decodeText(bytes.view(), 0, bytes.length));
    if (reason === undefined) return;
    this.#byTag ??= new Map();
    const pause = isNeutral ? headers?.get(RETRY_AFTER) : undefined;
    const pauseMs = Math.min(Math.ceil(pause === undefined ? 0 : numberIn(pause)), DELAY_MAX_MS);
    const stackTrace = stackTraceOf(textOf(headers?.get(FAILURE_TRACE)));
    this.#byTag.set(tag, pauseMs > 0 ? { reason, pauseMs } : { reason, stackTrace });
    if (this.#byTag.size > REASONS_MAX) this.#byTag.delete(this.#byTag.keys().next().value!);
  }

  /** Removes and returns the reason for a delivery that is being settled. */
  take(tag: number): Announced | undefined {
    const reason = this.#byTag?.get(tag);
    if (reason !== undefined) this.#byTag!.delete(tag);
    return reason;
  }
}
