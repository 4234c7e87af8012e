import { VERSIONS } from '../../../lib/versions.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { isHistory, resultsId } from '../../commands/histories.ts';
import { IDS_PER_PAGE } from '../../commands/limits.ts';
import type { IdWindowLimits } from '../../commands/queue-config.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { EndPage } from '../../pages/end-page.ts';
import { type IdWindow, idAt } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { giveUpReady } from '../leaving/give-up.ts';
import { firstExpiryMs, firstToExpire, scheduleDeadline } from '../next-deadline.ts';
import { cutOldest } from './history.ts';
import { arrivalMs } from './history-copies.ts';

/**
 * The records of a queue are the states of its ended jobs, their results, and its history. These rules delete records before their time.
 * `cluster/node-session/record-capacity.ts` decides when memory requires that. A command names a time, so it may be repeated or come late.
 * A history with bundles takes little memory, so it does not go with the states.
 */

/** A window with at most this number of ends is cut at an exact time. A larger one loses whole pages. */
export const FEW_ENDS = 2 * IDS_PER_PAGE;
const UNLIMITED: IdWindowLimits = { ms: NEVER, idsMax: Number.POSITIVE_INFINITY };

/** Drops as many records as one `apply` may. */
export function dropRecords(state: ShardState, { queue: id, areResults, throughMs }: CommandOf<'drop-records'>): void {
  const queue = state.stored(areResults ? resultsId(id) : id);
  if (queue === undefined) return;
  if (queue.isStream) {
    if (isHistory(id)) dropHistory(state, queue, throughMs);
    return;
  }
  state.tracker.touch(queue);
  const totals = state.totalsOf(queue);
  totals.cutMs = Math.max(totals.cutMs, Math.floor(throughMs));
  if (areResults) dropResults(state, queue, throughMs);
  else {
    dropStates(state, queue, throughMs);
    if (queue.history?.messages.bundled === 0) dropHistory(state, queue.history, throughMs);
  }
}

function dropResults(state: ShardState, results: QueueState, throughMs: number): void {
  while (state.expiriesLeft > 0 && firstExpiryMs(results) - results.messageTtlMs <= throughMs)
    expire(state, results, firstToExpire(results));
}

function dropHistory(state: ShardState, history: QueueState, throughMs: number): void {
  const { messages } = history;
  while (state.expiriesLeft > 0 && messages.ready > 0 && arrivalMs(messages, messages.head) <= throughMs) {
    state.expiriesLeft--;
    cutOldest(state, history);
    if (messages.bundles === undefined) continue;
    state.tracker.touch(messages.bundles);
    messages.bundles.cutMs = state.totalsOf(history).cutMs;
  }
}

function expire(state: ShardState, records: QueueState, position: number): void {
  state.expiriesLeft--;
  giveUpReady(state, records, position, 'expired');
  state.counters.expired++;
}

function dropStates(state: ShardState, queue: QueueState, throughMs: number): void {
  const { config, tracking } = queue;
  if (config.track === undefined || tracking === undefined) return;
  tracking.sinceMs = Math.max(tracking.sinceMs, throughMs);
  dropEnds(state, tracking.ends, throughMs);
  if (tracking.attempts !== undefined) dropEnds(state, tracking.attempts, throughMs);
  scheduleDeadline(state, queue);
}

function dropEnds(state: ShardState, ends: IdWindow<EndPage>, throughMs: number): void {
  const isDone = dropOldPages(state, ends, throughMs, { ...UNLIMITED, ms: 0 });
  const count = ends.end - ends.start;
  if (!isDone || count === 0 || count > FEW_ENDS || ends.timeAt(ends.start) > throughMs || state.dropsLeft <= 0) return;
  state.dropsLeft -= count;
  const kept = [...ends.from(0, UNLIMITED)].filter(({ page, slot }) => page.timeAt(slot) > throughMs);
  ends.clear(state.tracker);
  for (const { page, slot } of kept) {
    const to = ends.add(state.tracker, idAt(page, slot), page.timeAt(slot), UNLIMITED);
    to.describe(page.endAt(slot), state.version);
    const offset = page.offsetAt(slot);
    if (offset !== undefined) to.addOffset(offset);
  }
  state.hash.mixWide(ends.end);
}

/** Frees the ends and ids that the settings no longer cover, without waiting for new ones. False: this `apply` has reached its limit. */
export function dropForgotten(state: ShardState, { config, tracking, idWindow }: QueueState): boolean {
  if (state.version < VERSIONS.v74) return true;
  const { timeMs } = state;
  const { track, deduplication } = config;
  return (
    dropOldPages(state, tracking?.ends, timeMs, track) && dropOldPages(state, idWindow, timeMs, deduplication?.window)
  );
}

function dropOldPages(state: ShardState, ids: IdWindow | undefined, nowMs: number, limits?: IdWindowLimits): boolean {
  while (limits !== undefined && ids?.hasOldPage(nowMs, limits)) {
    if (state.dropsLeft <= 0) return false;
    state.dropsLeft -= IDS_PER_PAGE;
    ids.dropFirstPage(state.tracker);
    state.hash.mixWide(ids.start);
  }
  return true;
}
