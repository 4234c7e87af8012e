import type { StreamOffset } from '../../../../src/queue/commands/stream-offset.ts';
import { oldestOf } from './model-bundles.ts';
import type { ModelConsumer, ModelMessage, ModelQueue } from './model-state.ts';

export const isStream = ({ config }: ModelQueue): boolean => config.stream !== undefined;

/** The next message for a reader. */
export const unread = ({ ready }: ModelQueue, { cursor }: ModelConsumer): ModelMessage | undefined =>
  ready.find(({ place }) => place >= cursor);

/** The next message that a reader gets through the log. */
export const deliverable = (queue: ModelQueue, reader: ModelConsumer): ModelMessage | undefined =>
  queue.mayBundle ? undefined : unread(queue, reader);

/** Whether the stream drops its oldest messages. */
export function mustDrop(queue: ModelQueue, timeMs: number): boolean {
  const { maxAgeMs, maxBytes, maxMessages } = queue.config.stream!;
  const oldest = oldestOf(queue);
  const last = oldest.at(-1);
  if (last === undefined) return false;
  const left = queue.ready.length - oldest.length;
  if (maxAgeMs !== undefined && Math.max(last.cameMs, queue.totals.restoredMs) + maxAgeMs <= timeMs) return true;
  if (maxMessages !== undefined && left >= maxMessages) return true;
  if (maxBytes === undefined || left === 0) return false;
  // Without its table, the shard knows only that the last message of a bundle is not empty.
  return (
    queue.ready.slice(oldest.length).reduce((sum, { bytes }) => sum + bytes, oldest.length > 1 ? 1 : last.bytes) >
    maxBytes
  );
}

/** The place that the shard tells a reader who begins at `place`. It cannot search a bundle for a time. */
export function toldPlace({ ready }: ModelQueue, offset: StreamOffset | undefined, place: number): number {
  const row =
    offset?.from === 'time' || offset?.from === 'age' ? ready.find(one => one.place === place)?.row : undefined;
  return row === undefined ? place : ready.find(one => one.row === row)!.place;
}

/** Where a reader begins. */
export function placeOf({ ready, places }: ModelQueue, offset: StreamOffset | undefined, timeMs: number): number {
  const since = (fromMs: number): number => ready.find(({ cameMs }) => cameMs >= fromMs)?.place ?? places;
  switch (offset?.from) {
    case 'first':
      return ready[0]?.place ?? places;
    case 'last':
      return ready.at(-1)?.place ?? places;
    case 'offset':
      return ready.find(({ place }) => place >= offset.offset)?.place ?? places;
    case 'time':
      return since(offset.timeMs);
    case 'age':
      return since(timeMs - offset.ageMs);
    default:
      return places;
  }
}
