import type { Digest } from '../../../lib/digest.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { REMEMBERED_MAX } from '../../commands/limits.ts';
import type { Cancellation, KnownCancellation } from '../../commands/message-status.ts';
import { cancellationsMsOf, type IdWindowLimits, type QueueConfig } from '../../commands/queue-config.ts';
import { CancellationPage } from '../../pages/cancellation-page.ts';
import { IdWindow, idAt } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** The marks that a queue with `x-track` keeps of cancelled jobs. `queue/rules/settling/cancellation.ts` has their meaning. */

/** A queue also has the marks of the jobs of other queues, so it keeps this many even with a lower `x-track-max`. */
const CANCELLATIONS_MIN = 100_000;
/** The search for a cancellation ends after this number of later marks of its job (R21). It then counts as lifted. */
const SEARCH_MAX = 10_000;

const limitsOf = (config: QueueConfig): IdWindowLimits => ({
  ms: cancellationsMsOf(config),
  idsMax: Math.max(config.track!.idsMax, CANCELLATIONS_MIN),
});

/** The marks of a queue, which are created when the first one needs them. `pages`: those of a checkpoint. */
export function openCancellations(
  { id, tracking }: QueueState,
  pages?: readonly CancellationPage[],
): IdWindow<CancellationPage> {
  tracking!.cancels ??= new IdWindow(number => new CancellationPage(id, number), pages);
  return tracking!.cancels;
}

export function lastCancellation(
  state: ShardState,
  { config, tracking }: QueueState,
  id: Digest,
): KnownCancellation | undefined {
  const found = config.track && tracking?.cancels?.find(id, state.timeMs, limitsOf(config));
  return found && { digest: id, atMs: found.page.timeAt(found.slot), ...found.page.cancellationAt(found.slot) };
}

export const isInForce = (mark: Cancellation | undefined): boolean => mark !== undefined && mark.how !== 'lifted';

export function addCancellation(
  state: ShardState,
  queue: QueueState,
  id: Digest,
  mark: Cancellation,
  atMs = state.timeMs,
): void {
  const { config } = queue;
  if (config.track === undefined || atMs + cancellationsMsOf(config) <= state.timeMs) return;
  const marks = openCancellations(queue);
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
  for (const { page, slot } of tracking.cancels.entriesOf(id, state.timeMs, limitsOf(config))) {
    const mark = page.cancellationAt(slot);
    wasLifted ||= mark.how === 'lifted';
    if (mark.number === number || ++seen === SEARCH_MAX) return wasLifted;
  }
  return undefined;
}

export interface KnownCancellationPage {
  readonly marks: readonly KnownCancellation[];
  /** The start of the next page. Undefined: this is the last page. */
  readonly next: number | undefined;
}

/** For a backup: the marks from a place on, the oldest first. */
export function knownCancellations(state: ShardState, id: QueueId, from: number): KnownCancellationPage {
  const { config, tracking } = state.queues.get(id) ?? {};
  const marks: KnownCancellation[] = [];
  if (config?.track === undefined || tracking?.cancels === undefined) return { marks, next: undefined };
  for (const { at, page, slot } of tracking.cancels.from(from, limitsOf(config))) {
    if (marks.length === REMEMBERED_MAX) return { marks, next: at };
    const { how, number } = page.cancellationAt(slot);
    // No job runs after a restore, and a cluster that is being upgraded knows no mark `spared`.
    marks.push({ digest: idAt(page, slot), atMs: page.timeAt(slot), how: how === 'spared' ? 'revoked' : how, number });
  }
  return { marks, next: undefined };
}
