import type { Digest } from '../../../lib/digest.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { REMEMBERED_MAX } from '../../commands/limits.ts';
import type { CancelMark, KnownMark } from '../../commands/message-status.ts';
import { type IdWindowLimits, marksMsOf, type QueueConfig } from '../../commands/queue-config.ts';
import { MarkPage } from '../../pages/mark-page.ts';
import { IdWindow, idAt } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** The marks that a queue with `x-track` keeps of cancelled jobs. `queue/rules/settling/cancellation.ts` has their meaning. */

/** A queue also has the marks of the jobs of other queues, so it keeps this many even with a lower `x-track-max`. */
const MARKS_MIN = 100_000;
/** The search for a cancellation ends after this number of later marks of its job (R21). It then counts as lifted. */
const SEARCH_MAX = 10_000;

const limitsOf = (config: QueueConfig): IdWindowLimits => ({
  ms: marksMsOf(config),
  idsMax: Math.max(config.track!.idsMax, MARKS_MIN),
});

/** The marks of a queue, which are created when the first one needs them. `pages`: those of a checkpoint. */
export function openMarks({ id, tracking }: QueueState, pages?: readonly MarkPage[]): IdWindow<MarkPage> {
  tracking!.cancels ??= new IdWindow(number => new MarkPage(id, number), pages);
  return tracking!.cancels;
}

export function lastMark(state: ShardState, { config, tracking }: QueueState, id: Digest): KnownMark | undefined {
  const found = config.track && tracking?.cancels?.find(id, state.timeMs, limitsOf(config));
  return found && { digest: id, atMs: found.page.timeAt(found.slot), ...found.page.markAt(found.slot) };
}

export const isInForce = (mark: CancelMark | undefined): boolean => mark !== undefined && mark.how !== 'lifted';

export function addMark(state: ShardState, queue: QueueState, id: Digest, mark: CancelMark, atMs = state.timeMs): void {
  const { config } = queue;
  if (config.track === undefined || atMs + marksMsOf(config) <= state.timeMs) return;
  const marks = openMarks(queue);
  // Marks are in the order of their times.
  marks.add(state.tracker, id, Math.min(state.timeMs, Math.max(marks.lastMs, atMs)), limitsOf(config)).describe(mark);
  state.hash.mixWide(marks.end);
  scheduleDeadline(state, queue);
}

/** Whether the queue has lifted the cancellation with this number, or a later one of the same job. Undefined: it has no such mark. */
export function hasLifted(
  state: ShardState,
  { config, tracking }: QueueState,
  id: Digest,
  number: number,
): boolean | undefined {
  if (config.track === undefined || tracking?.cancels === undefined) return undefined;
  let [wasLifted, seen] = [false, 0];
  for (const { page, slot } of tracking.cancels.places(id, state.timeMs, limitsOf(config))) {
    const mark = page.markAt(slot);
    wasLifted ||= mark.how === 'lifted';
    if (mark.number === number || ++seen === SEARCH_MAX) return wasLifted;
  }
  return undefined;
}

export interface KnownMarkPage {
  readonly marks: readonly KnownMark[];
  /** The start of the next page. Undefined: this is the last page. */
  readonly next: number | undefined;
}

/** For a backup: the marks from a place on, the oldest first. */
export function knownMarks(state: ShardState, id: QueueId, from: number): KnownMarkPage {
  const { config, tracking } = state.queues.get(id) ?? {};
  const marks: KnownMark[] = [];
  if (config?.track === undefined || tracking?.cancels === undefined) return { marks, next: undefined };
  for (const { at, page, slot } of tracking.cancels.from(from, limitsOf(config))) {
    if (marks.length === REMEMBERED_MAX) return { marks, next: at };
    const { how, number } = page.markAt(slot);
    // No job runs after a restore, and a cluster that is being upgraded knows no mark `spared`.
    marks.push({ digest: idAt(page, slot), atMs: page.timeAt(slot), how: how === 'spared' ? 'revoked' : how, number });
  }
  return { marks, next: undefined };
}
