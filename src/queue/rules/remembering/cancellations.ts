import type { Digest } from '../../../lib/digest.ts';
import type { QueueId } from '../../../lib/ids.ts';
import { REMEMBERED_MAX } from '../../commands/limits.ts';
import type { Cancellation, KnownCancellation } from '../../commands/message-status.ts';
import { cancellationsMsOf, type IdWindowLimits, type QueueConfig } from '../../commands/queue-config.ts';
import { CancellationPage } from '../../pages/cancellation-page.ts';
import { IdWindow, idAt } from '../../state/id-window.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import type { HeldMessage } from '../failing/circuit-breaker.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** The records that a queue with `x-track` keeps of cancelled jobs. `queue/rules/settling/cancellation.ts` has their meaning. */

/** A queue also has the records of the jobs of other queues, so it keeps this many even with a lower `x-track-max`. */
const CANCELLATIONS_MIN = 100_000;
/** The search for a cancellation ends after this number of later records of its job (R21). It then counts as lifted. */
const SEARCH_MAX = 10_000;

const limitsOf = (config: QueueConfig): IdWindowLimits => ({
  ms: cancellationsMsOf(config),
  idsMax: Math.max(config.track!.idsMax, CANCELLATIONS_MIN),
});

/** The records of a queue, which are created when the first one needs them. `pages`: those of a checkpoint. */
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

/** Whether the job's cancellation only prevents further attempts, as Celery's `revoke` does, and so leaves its dead letter for operators. */
export function keepsDeadLetter(state: ShardState, { consumer, chunk: { storage }, i }: HeldMessage): boolean {
  const id = storage!.idOf(i, 'tracked') ?? storage!.earlierIdOf(i);
  return id !== undefined && lastCancellation(state, consumer.queue!, id)?.how === 'spared';
}

export const isInForce = (cancellation: Cancellation | undefined): boolean =>
  cancellation !== undefined && cancellation.how !== 'lifted';

export function addCancellation(
  state: ShardState,
  queue: QueueState,
  id: Digest,
  cancellation: Cancellation,
  atMs = state.timeMs,
): void {
  const { config } = queue;
  if (config.track === undefined || atMs + cancellationsMsOf(config) <= state.timeMs) return;
  const cancellations = openCancellations(queue);
  // Records are in the order of their times.
  cancellations
    .add(state.tracker, id, Math.min(state.timeMs, Math.max(cancellations.lastMs, atMs)), limitsOf(config))
    .describe(cancellation);
  state.hash.mixWide(cancellations.end);
  scheduleDeadline(state, queue);
}

/** Whether the queue has lifted the cancellation with this number, or a later one of the same job. Undefined: it has no such record. */
export function hasLifted(
  state: ShardState,
  { config, tracking }: QueueState,
  id: Digest,
  number: number,
): boolean | undefined {
  if (config.track === undefined || tracking?.cancels === undefined) return undefined;
  let [wasLifted, seen] = [false, 0];
  for (const { page, slot } of tracking.cancels.entriesOf(id, state.timeMs, limitsOf(config))) {
    const cancellation = page.cancellationAt(slot);
    wasLifted ||= cancellation.how === 'lifted';
    if (cancellation.number === number || ++seen === SEARCH_MAX) return wasLifted;
  }
  return undefined;
}

export interface KnownCancellationPage {
  readonly marks: readonly KnownCancellation[];
  /** The start of the next page. Undefined: this is the last page. */
  readonly next: number | undefined;
}

/** For a backup: the records from a position on, the oldest first. */
export function knownCancellations(state: ShardState, id: QueueId, from: number): KnownCancellationPage {
  const { config, tracking } = state.queues.get(id) ?? {};
  const cancellations: KnownCancellation[] = [];
  if (config?.track === undefined || tracking?.cancels === undefined) return { marks: cancellations, next: undefined };
  for (const { at, page, slot } of tracking.cancels.from(from, limitsOf(config))) {
    if (cancellations.length === REMEMBERED_MAX) return { marks: cancellations, next: at };
    const { how, number } = page.cancellationAt(slot);
    // No job runs after a restore, and a cluster that is being upgraded knows no cancellation `spared`.
    cancellations.push({
      digest: idAt(page, slot),
      atMs: page.timeAt(slot),
      how: how === 'spared' ? 'revoked' : how,
      number,
    });
  }
  return { marks: cancellations, next: undefined };
}
