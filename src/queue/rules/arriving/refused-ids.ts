import type { CommandOf } from '../../commands/command-table.ts';
import { ID_WINDOW_IDS_MAX } from '../../commands/limits.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { continuesWork } from './continued-work.ts';
import { idOf, isKeyed } from './deduplication.ts';

/**
 * A queue forgets no id to free memory. It refuses new ones while a replica lacks the memory (`cluster/node-session/id-capacity.ts`), or while it
 * has as many as a window can hold. A refusal ends by itself, so a node that is gone holds up nothing.
 */

export function refuseIds(state: ShardState, { queue: id, forMs }: CommandOf<'refuse-ids'>): void {
  const queue = state.queues.get(id);
  if (queue?.idWindow === undefined) return;
  state.tracker.touch(queue);
  // On the queue's page, the time follows the totals.
  state.totalsOf(queue);
  queue.idsRefusedUntilMs = Math.ceil(state.timeMs + forMs);
  state.hash.mixWide(queue.idsRefusedUntilMs);
  // Usually new ids make the old ones go.
  state.pending.touch(queue);
}

export function refusesIds({ config, idWindow, idsRefusedUntilMs }: QueueState, nowMs: number): boolean {
  const window = config.deduplication?.window;
  if (window === undefined || idWindow === undefined) return false;
  if (nowMs < idsRefusedUntilMs) return true;
  return window.idsMax === ID_WINDOW_IDS_MAX && idWindow.knownSinceMs(nowMs, window) !== undefined;
}

/** Whether the queue refuses the arriving message, which is no duplicate, because of its id. Work that was accepted before goes on. */
export function refusesId(state: ShardState, queue: QueueState): boolean {
  if (!refusesIds(queue, state.timeMs) || idOf(state, queue.config.deduplication!) === undefined) return false;
  return !state.arriving.isMoved && !isKeyed(state, queue) && !continuesWork(state, queue);
}
