import { TABLE_ROW_BYTES } from '../commands/bundle-format.ts';
import { resultsId } from '../commands/histories.ts';
import { BUNDLE_SIZES } from '../commands/limits.ts';
import type { IdWindowLimits } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import { BUNDLE_ROW_BYTES } from '../pages/bundle-rows.ts';
import { refusesIds } from '../rules/arriving/refused-ids.ts';
import { firstExpiryMs } from '../rules/next-deadline.ts';
import { arrivalMs } from '../rules/remembering/history-copies.ts';
import type { IdWindow } from '../state/id-window.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';
import { type MemoryKind, memoryOf, type QueueMemory } from './memory-view.ts';

/** The present rate is the mean of this time. */
const RATE_MS = 60 * 60 * 1_000;
/** A rate needs this number of entries over at least `RATE_MS_MIN`, and one of them within `IDLE_MS`. So a burst that has ended has no rate. */
const RATE_ENTRIES_MIN = 500;
const RATE_MS_MIN = 15_000;
const IDLE_MS = 60_000;

/** Entries of one kind that a queue keeps for a time. */
export interface Kept {
  readonly kind: Exclude<MemoryKind, 'messages'>;
  readonly wantedMs: number;
  readonly count: number;
  /** The number that the other limits of the queue allow. */
  readonly countMax: number;
  /** In streams and histories: the memory for each message that is bundled. */
  readonly bundledBytes?: number;
  /** New entries at the present rate. */
  readonly perMs: number;
  /** How far back the entries reach, if some were dropped for lack of memory within `wantedMs`. */
  readonly cutToMs: number | undefined;
  /** Only for ids: whether the queue refuses new ids for lack of memory, and the time between its first and its last id. */
  readonly isRefused?: boolean;
  readonly keptMs?: number;
}

export interface KeptPast {
  readonly memory: QueueMemory;
  readonly kept: readonly Kept[];
}

/** The entries that each queue keeps of the past, and how fast they grow. */
export function* keptPasts(state: ShardState, nowMs: number): Generator<KeptPast> {
  for (const queue of state.queues.values()) {
    if (!queue.isStream && (queue.tracking ?? queue.history ?? queue.idWindow) === undefined) continue;
    yield { memory: memoryOf(state, queue), kept: [...keptBy(state, queue, nowMs)] };
  }
}

function* keptBy(state: ShardState, queue: QueueState, nowMs: number): Generator<Kept> {
  const { config, tracking, history, idWindow } = queue;
  const kept = (kind: Kept['kind'], entries: Omit<Kept, 'kind' | 'cutToMs'>, cutMs = 0): Kept => {
    const isCut = cutMs > 0 && cutMs + entries.wantedMs > nowMs;
    return { kind, ...entries, cutToMs: isCut ? nowMs - cutMs : undefined };
  };
  const window = config.deduplication?.window;
  if (window && idWindow) {
    const keptMs = Math.max(0, idWindow.lastMs - (idWindow.oldestMs(nowMs, window) ?? nowMs));
    yield kept('ids', { ...ofWindow(idWindow, window, nowMs), isRefused: refusesIds(queue, nowMs), keptMs });
  }
  if (queue.isStream) yield kept('streams', ofStream(queue, nowMs));
  if (history) yield kept('histories', ofStream(history, nowMs), isCutForMemory(queue) ? memoryCutMs(queue) : 0);
  if (config.track === undefined || tracking === undefined) return;
  yield kept('states', ofWindow(tracking.ends, config.track, nowMs), queue.totals?.cutMs);
  const results = state.histories.get(resultsId(queue.id));
  if (results) yield kept('results', ofResults(results, config.track, nowMs), results.totals?.cutMs);
}

/** Whether memory was the cause when the history of the queue last dropped a message before its time. */
export const isCutForMemory = (queue: QueueState): boolean =>
  memoryCutMs(queue) >= (queue.history?.totals?.cutMs || NEVER);

const memoryCutMs = ({ totals, history }: QueueState): number => (history?.messages.bundles ?? totals)?.cutMs ?? 0;

const ofWindow = (ids: IdWindow, { ms, idsMax }: IdWindowLimits, nowMs: number) => ({
  wantedMs: ms,
  count: ids.end - ids.start,
  countMax: idsMax,
  perMs: rateOf(ids.start, ids.end, place => ids.timeAt(place), nowMs),
});

function ofStream({ config, messages }: QueueState, nowMs: number) {
  const { maxAgeMs = NEVER, maxBytes = Number.POSITIVE_INFINITY, maxMessages = maxBytes } = config.stream!;
  const { head, ready, readyBytes } = messages;
  return {
    wantedMs: maxAgeMs,
    count: ready,
    bundledBytes: BUNDLE_ROW_BYTES / messagesPerRow(readyBytes / ready || 1),
    countMax: Math.min(maxMessages, maxBytes / (readyBytes / ready || 1)),
    perMs: rateOf(head, head + ready, offset => arrivalMs(messages, offset), nowMs),
  };
}

function messagesPerRow(bytesEach: number): number {
  const { referencesMax, bytesMax, copiedBytesMax } = BUNDLE_SIZES;
  return bytesEach > copiedBytesMax ? 1 : Math.min(referencesMax / 2, bytesMax / (bytesEach + TABLE_ROW_BYTES));
}

/** Results are replaced and deleted in any order, so their rate is the mean over all of them. */
function ofResults(results: QueueState, { ms, idsMax }: IdWindowLimits, nowMs: number) {
  const { ready, tail } = results.messages;
  const last = results.messages.isReady(tail - 1) ? results.messages.chunkOfHeld(tail - 1) : undefined;
  const lastMs = last === undefined ? 0 : last.storage!.times![last.slotOf(tail - 1)]! - ms;
  const perMs = meanRate(ready, firstExpiryMs(results) - ms, lastMs, nowMs);
  return { wantedMs: ms, count: ready, countMax: idsMax, perMs };
}

/** The times of the entries from `start` to `end` ascend. */
function rateOf(start: number, end: number, timeAt: (place: number) => number, nowMs: number): number {
  if (end - start < RATE_ENTRIES_MIN) return 0;
  let [low, high] = [start, end];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (timeAt(middle) < nowMs - RATE_MS) low = middle + 1;
    else high = middle;
  }
  return meanRate(end - low, Math.max(timeAt(start), nowMs - RATE_MS), timeAt(end - 1), nowMs);
}

function meanRate(count: number, firstMs: number, lastMs: number, nowMs: number): number {
  const isKnown = count >= RATE_ENTRIES_MIN && lastMs - firstMs >= RATE_MS_MIN && nowMs - lastMs <= IDLE_MS;
  return isKnown ? count / (nowMs - firstMs) : 0;
}
