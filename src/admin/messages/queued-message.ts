import type { MessagePosition } from '../../broker/operators/partition-positions.ts';
import type { QueuedMessageRow, QueuePosition } from '../../broker/operators/queued-message.ts';
import type { StreamRange } from '../../broker/operators/stream-search.ts';
import { decodeMessageBlock } from '../../message/message-block.ts';

/**
 * Returns a position in a queue in the form for operators: `17`, or `5.17` for priority 5. Where a newer message can take the position,
 * `17@4711` names the one that arrived with log entry 4711.
 */
export const positionText = ({ priority, position, entry }: QueuePosition & Partial<MessagePosition>): string =>
  `${priority === 0 ? '' : `${priority}.`}${position}${entry === undefined ? '' : `@${entry}`}`;

/** Parses a position. Undefined if it is malformed. */
export function parseMessagePosition(text: string): (QueuePosition & MessagePosition) | undefined {
  const [, priority = '0', position, entry] = /^(?:(\d{1,3})\.)?(\d{1,15})(?:@(\d{1,15}))?$/.exec(text) ?? [];
  if (position === undefined) return undefined;
  return {
    priority: Number(priority),
    position: Number(position),
    entry: entry === undefined ? undefined : Number(entry),
  };
}

/** Returns the length of the whole body. A row may contain only its beginning. */
export const bodyBytesOf = ({ length, block }: QueuedMessageRow): number =>
  length - block.length + decodeMessageBlock(block).body.length;

/** Parses offsets of a stream: `17`, `17-20` or `17-`. Undefined if they are malformed. */
export function parseOffsets(text: string): StreamRange | undefined {
  const [, first, range, last] = /^(\d{1,15})(-(\d{1,15})?)?$/.exec(text) ?? [];
  if (first === undefined) return undefined;
  const end = range === undefined ? Number(first) + 1 : last === undefined ? Number.MAX_SAFE_INTEGER : Number(last) + 1;
  return end > Number(first) ? { first: Number(first), end } : undefined;
}
