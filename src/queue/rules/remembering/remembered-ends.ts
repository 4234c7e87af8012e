import type { QueueId } from '../../../lib/ids.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { ATTEMPTS_MAX, END_TEXT_CHARS_MAX, REMEMBERED_MAX } from '../../commands/limits.ts';
import { type KnownEnd, textLengthOf } from '../../commands/message-status.ts';
import type { IdWindowLimits } from '../../commands/queue-config.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import { idAt } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { HAD_RESULT, resultsSinceMs } from './result-positions.ts';
import { openAttempts } from './tracking.ts';

/** The ends and the failed attempts that a queue with `x-track` remembers, on their way into a backup and out of it. */

export interface KnownEndPage {
  readonly ends: readonly KnownEnd[];
  /** The start of the next page. Undefined: this is the last page. */
  readonly next: number | undefined;
}

const limitsOf = (track: IdWindowLimits, areAttempts: boolean): IdWindowLimits =>
  areAttempts ? { ms: track.ms, idsMax: ATTEMPTS_MAX } : track;

/** The ends or the failed attempts from a place on, the oldest first. */
export function knownEnds(state: ShardState, id: QueueId, areAttempts: boolean, from: number): KnownEndPage {
  const { config, tracking } = state.queues.get(id) ?? {};
  const known = areAttempts ? tracking?.attempts : tracking?.ends;
  const ends: KnownEnd[] = [];
  if (config?.track === undefined || known === undefined) return { ends, next: undefined };
  const wholeSinceMs = areAttempts ? 0 : Math.max(tracking!.sinceMs, resultsSinceMs(state, id));
  let [seen, chars] = [0, 0];
  for (const { at, page, slot } of known.from(from, limitsOf(config.track, areAttempts))) {
    if (seen++ === REMEMBERED_MAX || chars >= END_TEXT_CHARS_MAX) return { ends, next: at };
    const atMs = page.timeAt(slot);
    if (atMs + config.track.ms <= state.timeMs) continue;
    const { how, attempts, tookMs, worker, reason: stored, exchange, routingKey } = page.endAt(slot);
    // A backup lacks the time up to which results were deleted, and ends before version 75 do not record whether they had one.
    const reason = stored ?? (how === 'done' && atMs < wholeSinceMs ? HAD_RESULT : undefined);
    const end = { digest: idAt(page, slot), atMs, how, attempts, tookMs, worker, reason, exchange, routingKey };
    chars += textLengthOf(end);
    ends.push(end);
  }
  return { ends, next: undefined };
}

const NO_DETAILS = {
  tookMs: undefined,
  worker: undefined,
  reason: undefined,
  exchange: undefined,
  routingKey: undefined,
};

/** The ends of jobs that were cancelled, and that consumers still have. A backup has these instead of the jobs. */
export function cancelledJobs(state: ShardState, id: QueueId): KnownEnd[] {
  const ends: KnownEnd[] = [];
  for (const { storage, slots } of state.queues.get(id)?.messages.chunks?.values() ?? []) {
    if (storage?.cancelled === undefined) continue;
    for (let slot = 0; slot < slots && ends.length < REMEMBERED_MAX; slot++) {
      const isHeld = storage.cancelled[slot] === 1 && storage.states[slot] === ReferenceState.checkedOut;
      const digest = isHeld ? storage.idOf(slot, 'tracked') : undefined;
      if (digest !== undefined) ends.push({ digest, atMs: state.timeMs, how: 'cancelled', attempts: 1, ...NO_DETAILS });
    }
  }
  return ends;
}

/** Restores ends or failed attempts with their times, so that they are forgotten as if there had been no restore. */
export function rememberEnds(
  state: ShardState,
  queue: QueueState,
  { areAttempts, ends }: CommandOf<'remember-ends'>,
): undefined {
  const { config, tracking } = queue;
  if (config.track === undefined || tracking === undefined) return;
  const limits = limitsOf(config.track, areAttempts);
  state.tracker.touch(queue);
  for (const end of ends) {
    if (end.atMs + limits.ms <= state.timeMs) continue;
    const known = areAttempts ? openAttempts(queue) : tracking.ends;
    // Ends are in the order of their times.
    const atMs = Math.min(state.timeMs, Math.max(known.lastMs, end.atMs));
    known.add(state.tracker, end.digest, atMs, limits).describe(end, state.version);
    if (!areAttempts) tracking.sinceMs = Math.min(tracking.sinceMs, atMs);
    state.hash.mixWide(known.end);
  }
  scheduleDeadline(state, queue);
}
