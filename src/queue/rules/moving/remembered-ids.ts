import type { QueueId } from '../../../lib/ids.ts';
import type { KnownId } from '../../commands/command-table.ts';
import type { KnownIdPage } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { windowOf } from '../arriving/deduplication.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** For a backup: the ids that a queue remembers, from a place on. */
export function knownIds(state: ShardState, id: QueueId, from: number): KnownIdPage {
  const { idWindow, config } = state.queues.get(id) ?? {};
  const { window } = config?.deduplication ?? {};
  return window === undefined || idWindow === undefined
    ? { ids: [], next: undefined }
    : idWindow.page(from, state.timeMs, window);
}

/** All ids that the queue remembers. It stops soon after `max` of them. */
export function allIds(state: ShardState, id: QueueId, max = Number.POSITIVE_INFINITY): KnownId[] {
  const ids: KnownId[] = [];
  for (let from: number | undefined = 0; from !== undefined && ids.length <= max;) {
    const page = knownIds(state, id, from);
    ids.push(...page.ids);
    from = page.next;
  }
  return ids;
}

/** Returns ids from another shard with times of this one, which is ahead of it by `aheadMs` (R28). */
export const withShiftedTimes = (ids: readonly KnownId[], aheadMs: number): KnownId[] =>
  ids.map(({ digest, cameMs }) => ({ digest, cameMs: Math.max(0, cameMs + aheadMs) }));

/** Restores the ids that a queue knew when a backup was made. */
export function rememberIds(state: ShardState, queue: QueueState, ids: readonly KnownId[]): undefined {
  const { window } = queue.config.deduplication ?? {};
  if (window === undefined) return;
  const known = windowOf(state, queue);
  for (const { digest, cameMs } of ids) {
    if (cameMs + window.ms <= state.timeMs || known.knows(digest, state.timeMs, window)) continue;
    // Ids are in the order of their arrival.
    known.add(state.tracker, digest, Math.min(state.timeMs, Math.max(known.lastMs, cameMs)), window);
  }
  scheduleDeadline(state, queue);
  state.hash.mixWide(known.end);
}
