import type { QueueId } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { EARLIER_PERMIT_KEPT_MS } from '../../commands/limits.ts';
import { Wish } from '../../state/permits.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** The part of its shared limit that a queue uses (R36). */
export interface LimitUse {
  readonly queue: QueueId;
  readonly vhost: string;
  readonly limit: string;
  /** The messages that clients have, without those that operators have taken. */
  readonly running: number;
  /** The number of consumers that have these messages. */
  readonly workers: number;
  /** See `Permits`. */
  readonly since: number;
  readonly given: number;
  readonly used: number;
  readonly returned: number;
  readonly left: number;
  readonly wish: Wish;
}

/** Undefined: there is no such queue, or it shares no limit. */
export function limitUse({ queues }: ShardState, id: QueueId): LimitUse | undefined {
  const { permits, config, consumers } = queues.get(id) ?? {};
  if (permits === undefined) return undefined;
  let [running, workers] = [0, 0];
  for (const { state, unsettled } of consumers?.values() ?? []) {
    if (state === 'operator' || unsettled.count === 0) continue;
    running += unsettled.count;
    workers++;
  }
  const { since, given, used, returned, left, wish } = permits;
  const [vhost, limit] = [config!.vhost, config!.sharedLimit!];
  return { queue: id, vhost, limit, running, workers, since, given, used, returned, left, wish };
}

/** Called when the queue has come to a limit or to this shard, or has left its limit. Permits of before do not count any more. */
export function changeLimit({ version, applied, effects }: ShardState, { id, permits }: QueueState): void {
  effects.addLimited(id);
  if (permits !== undefined && version >= VERSIONS.limitedSince) permits.since = applied;
}

/**
 * Uses a permit for a delivery that nothing else prevents. Returns false if the queue has none: it waits for one now. Its page must have been
 * touched.
 */
export function takePermit({ effects }: ShardState, { id, permits }: QueueState): boolean {
  if (permits === undefined) return true;
  if (permits.left === 0) {
    permits.wish = Wish.permit;
    return false;
  }
  effects.addLimited(id);
  permits.use();
  return true;
}

/** Whether the next delivery is left to a later entry. A queue without a permit waits for one, and not for another entry. */
export const isLeftOver = ({ deliveriesLeft }: ShardState, { permits }: QueueState): boolean =>
  deliveriesLeft === 0 && permits?.left !== 0;

/** Like `takePermit`. The client tries again soon, so the queue keeps unused permits for a moment. */
export function takePermitForGet(state: ShardState, queue: QueueState): boolean {
  const { permits } = queue;
  if (permits === undefined) return true;
  state.tracker.touch(queue);
  if (state.version < VERSIONS.v71) permits.keptUntilMs = state.timeMs + EARLIER_PERMIT_KEPT_MS;
  else if (permits.left === 0) permits.missed(state.timeMs);
  state.effects.addLimited(queue.id);
  return takePermit(state, queue);
}

/** Checks a queue with a shared limit, which shows whether it waits for a permit. */
export function updatePermitWish<Result>(state: ShardState, queue: QueueState, check: () => Result): Result {
  const { id } = queue;
  const permits = queue.permits!;
  const before = permits.wish;
  if (before !== Wish.none && !permits.isMissed(state.timeMs)) {
    state.tracker.touch(queue);
    permits.wish = Wish.none;
  }
  const result = check();
  if (permits.wish !== before) state.effects.addLimited(id);
  return result;
}

/** Drops unused permits, except those for clients that have missed one. The page of the queue must have been touched. */
export function dropPermits(state: ShardState, queue: QueueState): void {
  const { id, permits } = queue;
  if (permits === undefined) return;
  const kept = permits.keptAt(state.timeMs);
  if (permits.left <= kept) return;
  reached('shard.unused-permits-dropped');
  permits.left = kept;
  state.effects.addLimited(id);
  scheduleDeadline(state, queue);
}

/** Returns whether the queue has got permits. Then it must be checked, and `dropPermits` follows. */
export function givePermits(state: ShardState, { term, to, count }: CommandOf<'give-permits'>): boolean {
  if (term < state.permitTerm) {
    reached('shard.old-permits-refused');
    return false;
  }
  state.permitTerm = term;
  // A node can begin to give permits twice in its term, and has forgotten everything then.
  if (count === 0) {
    state.effects.hasNewLimiter = true;
    return false;
  }
  const queue = state.queues.get(to);
  if (queue?.permits === undefined) {
    state.effects.addLimited(to);
    return false;
  }
  state.tracker.touch(queue);
  queue.permits.given += count;
  queue.permits.left += count;
  state.pending.touch(queue);
  state.hash.mixWide(queue.permits.given);
  return true;
}
