import type { LogIndex } from '../../lib/ids.ts';
import { queueOfHistory } from '../commands/histories.ts';
import { STEP_SHARES } from '../commands/limits.ts';
import { messageBytesOf } from '../pages/bundle-rows.ts';
import { TimeHeap } from '../pages/time-heap.ts';
import { type HistoryCounts, historyCounts } from '../rules/managing/queue-counts.ts';
import { historiesIn } from '../rules/remembering/history.ts';
import { entryOf } from '../rules/remembering/history-copies.ts';
import type { MessageList } from '../state/message-list.ts';
import type { ShardState } from '../state/shard-state.ts';
import { isCutForMemory } from './kept-past.ts';

const HOUR_MS = 60 * 60 * 1_000;

/** A history of the shard, with its limits and its growth. */
export interface HistoryView extends HistoryCounts {
  readonly vhost: string;
  /** The name of the queue. */
  readonly name: string;
  /** The maximum age of messages. Undefined: only the size is limited. */
  readonly wantedMs: number | undefined;
  /** Whether the history has dropped messages before their maximum age, because of its limits or of a full disk. */
  readonly isCut: boolean;
  /** Bytes that arrived within the last hour, or since the history began. */
  readonly bytesPerHour: number;
  /** The further growth at this rate, until the history drops as much as arrives. */
  readonly bytesToCome: number;
}

/** The histories that queues keep at present. */
export function* histories({ queues, histories: all, timeMs }: ShardState): Generator<HistoryView> {
  for (const history of all.values()) {
    const queue = queues.get(queueOfHistory(history.id))!;
    if (queue.history !== history) continue;
    const { config } = queue;
    const counts = historyCounts(history);
    const { maxAgeMs, maxBytes = Number.POSITIVE_INFINITY, maxMessages = Number.POSITIVE_INFINITY } = config.history!;
    const { messages, bytes, sinceMs = timeMs } = counts;
    const { cutMs = 0 } = history.totals ?? {};
    const bytesEach = messages === 0 ? 0 : bytes / messages;
    const recent = history.messages.tail - history.messages.cursorFor(timeMs, { from: 'age', ageMs: HOUR_MS });
    const hours = Math.min(HOUR_MS, Math.max(timeMs - sinceMs, 1)) / HOUR_MS;
    const bytesPerHour = (recent * bytesEach) / hours;
    const hoursLeft = maxAgeMs === undefined ? Number.POSITIVE_INFINITY : (maxAgeMs - (timeMs - sinceMs)) / HOUR_MS;
    const bytesToCome = Math.min(bytesPerHour * hoursLeft, maxBytes - bytes, (maxMessages - messages) * bytesEach);
    yield {
      ...counts,
      vhost: config.vhost,
      name: config.name,
      wantedMs: maxAgeMs,
      isCut: maxAgeMs !== undefined && cutMs > 0 && cutMs + maxAgeMs > timeMs && !isCutForMemory(queue),
      bytesPerHour,
      bytesToCome: bytesPerHour === 0 ? 0 : Math.max(0, bytesToCome),
    };
  }
}

/** The size of all histories on each replica. */
export function historyBytes(state: ShardState): number {
  let bytes = 0;
  for (const { messages } of historiesIn(state)) bytes += messages.readyBytes;
  return bytes;
}

/**
 * The entry up to which all histories must be cut to free these bytes, or as much as one `apply` can free. Undefined: the histories are
 * empty.
 */
export function oldestRemembered(state: ShardState, bytes: number): LogIndex | undefined {
  const lists = historiesIn(state)
    .map(({ messages }) => messages)
    .filter(({ ready }) => ready > 0);
  const next = lists.map(({ head }) => head);
  const order = new TimeHeap();
  for (const [i, messages] of lists.entries()) order.push(entryOf(messages, messages.head), i);
  let through: LogIndex | undefined;
  let passedBytes = 0;
  for (let left = STEP_SHARES.expiries; left > 0 && order.size > 0 && passedBytes < bytes; left--) {
    through = order.firstMs;
    const i = order.firstPosition;
    order.pop();
    const messages = lists[i]!;
    const position = next[i]!;
    const row = messages.bundles?.rowOf(position);
    const after = row === undefined ? position + 1 : row.first + row.count;
    passedBytes += row === undefined ? lengthOf(messages, position) : messageBytesOf(row);
    next[i] = after;
    if (after < messages.tail) order.push(entryOf(messages, after), i);
  }
  return through;
}

function lengthOf(messages: MessageList, position: number): number {
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.lengths[chunk.slotOf(position)]!;
}
