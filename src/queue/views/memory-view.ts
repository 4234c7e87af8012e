import type { QueueId } from '../../lib/ids.ts';
import { resultsId } from '../commands/histories.ts';
import { IDS_PER_PAGE, PIECE_BYTES_MAX } from '../commands/limits.ts';
import { NEVER } from '../commands/shard-time.ts';
import { firstExpiryMs } from '../rules/next-deadline.ts';
import { FEW_ENDS } from '../rules/remembering/drop-records.ts';
import { arrivalMs } from '../rules/remembering/history-copies.ts';
import type { IdWindow } from '../state/id-window.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';

/** The things that queues keep in the memory of each replica. `ids` are those that a queue remembers for `x-cache-ttl`, and the records of cancelled jobs. */
export const MEMORY_KINDS = ['messages', 'streams', 'histories', 'states', 'results', 'ids'] as const;
export type MemoryKind = (typeof MEMORY_KINDS)[number];
/** In bytes. */
export type MemoryUse = Readonly<Record<MemoryKind, number>>;

export interface QueueMemory extends MemoryUse {
  readonly id: QueueId;
  readonly vhost: string;
  readonly name: string;
}

export const recordBytesOf = ({ histories, states, results, ids }: MemoryUse): number =>
  histories + states + results + ids;
export const bytesOf = (use: MemoryUse): number => use.messages + use.streams + recordBytesOf(use);

/** The memory of each queue that keeps something. It is the size of the columns and tables, which grow with the number of messages. */
export function* queueMemories(state: ShardState): Generator<QueueMemory> {
  for (const queue of state.queues.values()) {
    const memory = memoryOf(state, queue);
    if (bytesOf(memory) > 0) yield memory;
  }
}

export function memoryOf(state: ShardState, queue: QueueState): QueueMemory {
  const { id, config, messages, isStream, history, tracking, idWindow, queuedIds } = queue;
  const results = tracking && state.histories.get(resultsId(id));
  return {
    id,
    vhost: config.vhost,
    name: config.name,
    messages: isStream
      ? 0
      : messages.memoryBytes +
        (tracking?.living.memoryBytes ?? 0) +
        (tracking?.keys.memoryBytes ?? 0) +
        (queuedIds?.memoryBytes ?? 0),
    streams: isStream ? messages.memoryBytes : 0,
    histories: listBytes(history),
    states: windowBytes(tracking?.ends) + windowBytes(tracking?.attempts),
    results: listBytes(results) + piecesBytes(results),
    ids: windowBytes(idWindow) + windowBytes(tracking?.cancels),
  };
}

/** Empty lists and windows count as 0, because nothing can be dropped from them. */
const listBytes = (list: QueueState | undefined): number =>
  list?.messages.ready ? list.messages.memoryBytes + (list.queuedIds?.memoryBytes ?? 0) : 0;
/** Memory has the address of each piece of a large body. This estimate includes a share of the list of these addresses. */
const PIECE_MEMORY_BYTES = 128;
const piecesBytes = (list: QueueState | undefined): number =>
  Math.floor((list?.messages.readyBytes ?? 0) / PIECE_BYTES_MAX) * PIECE_MEMORY_BYTES;
const windowBytes = (ids: IdWindow | undefined): number => (ids && ids.end > ids.start ? ids.memoryBytes : 0);

/** The number of records after the first one that a cut drops: up to a page, and up to a quarter of them. */
const stepOf = (count: number): number => Math.min(IDS_PER_PAGE - 1, Math.floor(count / 4));

/** The share of a history with bundles that a cut drops. */
const BUNDLED_STEP = 1 / 20;

/** The time for the next `drop-records`, which drops at least one record. `NEVER`: the queue has none. */
export function nextCutMs(state: ShardState, id: QueueId, areResults = false): number {
  const queue = state.stored(id);
  if (queue === undefined) return NEVER;
  const { tracking, history, messages } = queue;
  if (queue.isStream)
    return messages.ready === 0
      ? NEVER
      : arrivalMs(messages, messages.head + Math.floor(messages.ready * BUNDLED_STEP));
  const kept = history?.messages;
  const historyMs = kept?.ready && kept.bundled === 0 ? arrivalMs(kept, kept.head + stepOf(kept.ready)) : NEVER;
  const [ends, results] = [tracking?.ends, state.histories.get(resultsId(id))];
  const othersMs = Math.min(historyMs, windowCutMs(tracking?.attempts), results ? resultsCutMs(results) : NEVER);
  // A large window loses only whole pages, so a time within a page would part results from their states.
  const isInPage = ends !== undefined && ends.end - ends.start > FEW_ENDS && ends.timeAt(ends.start) <= othersMs;
  if (!isInPage) return Math.min(windowCutMs(ends), othersMs);
  // The next page may begin at the same time, and its jobs keep their results.
  return areResults ? Math.min(windowCutMs(ends), ends.timeAt(ends.start + IDS_PER_PAGE) - 1) : windowCutMs(ends);
}

function windowCutMs(ends: IdWindow | undefined): number {
  if (ends === undefined || ends.end === ends.start) return NEVER;
  const count = ends.end - ends.start;
  return ends.timeAt(ends.start + (count > FEW_ENDS ? IDS_PER_PAGE - 1 : stepOf(count)));
}

/** A result that has replaced another one is newer than its neighbours, so the median of the first results counts. */
function resultsCutMs(results: QueueState): number {
  const { messages, messageTtlMs } = results;
  const times: number[] = [];
  const wanted = 2 * stepOf(messages.ready);
  for (const chunk of messages.chunks?.values() ?? []) {
    for (let slot = 0; slot < chunk.slots && times.length < wanted; slot++)
      if (messages.isReady(chunk.positionAt(slot))) times.push(chunk.storage!.times![slot]!);
    if (times.length === wanted) break;
  }
  return (Float64Array.from(times).sort()[wanted / 2] ?? firstExpiryMs(results)) - messageTtlMs;
}
