import { getOrCreate } from '../../lib/maps.ts';
import { reached } from '../../lib/reached.ts';
import { VERSIONS } from '../../lib/versions.ts';
import { isAtLeast, NO_RELEASE, type ReleaseNumber } from '../../message/worker-release.ts';
import type { CommandOf } from '../commands/command-table.ts';
import { Settlement } from '../commands/commands.ts';
import { SHARE_ENDS_MIN, SHARE_MS_MIN, SHARE_STEPS } from '../commands/limits.ts';
import { NEVER } from '../commands/shard-time.ts';
import type { QueueConsumer } from '../state/consumers.ts';
import type { QueueState } from '../state/queue-state.ts';
import { comesBefore, type ReleaseShare, type ReleaseShares, WAITED, WHOLE } from '../state/release-shares.ts';
import type { ShardState } from '../state/shard-state.ts';
import { isHalfOpen } from './circuit-breaker.ts';
import { noteReleaseBefore, verdictBefore } from './earlier-shares.ts';

/**
 * In a queue with `x-release-start`, a new release of the workers gets a small share of the messages, which grows while the release fails no
 * more of them than the others. The share applies while a worker of an earlier release could take the message.
 */

/** Called for each new consumer and getter. The first release gets all messages, like workers without a release. */
export function noteRelease(state: ShardState, queue: QueueState, taker: QueueConsumer, start?: number): void {
  const { shares, config } = queue;
  if (shares === undefined || shares.of(taker) !== undefined) return;
  if (state.version < VERSIONS.v0_4_0) noteReleaseBefore(shares, taker, start ?? config.releaseStart!, state.timeMs);
  else if (taker.isWorker) {
    const isFirst = taker.releaseName === '' || [...shares.known.values()].every(({ share }) => share === 0);
    shares.add(taker.releaseName, start ?? (isFirst ? WHOLE : config.releaseStart!), state.timeMs);
  }
}

/** Whether an operator has stopped the release of the taker. */
export const isStopped = ({ shares }: QueueState, taker: QueueConsumer): boolean =>
  shares !== undefined && shares.of(taker)?.isStopped === true;

/** Whether a worker of an earlier release is connected, is not suspended, and could take a message that needs this release. */
function hasEarlier(queue: QueueState, own: ReleaseShare, need: ReleaseNumber): boolean {
  // Outside an outage, workers that get only probes are broken, and a release that works replaces them.
  const areAllAble = own.share === 0 || queue.circuit?.isOpen !== false;
  for (const other of queue.consumers?.values() ?? []) {
    const isThere = other.isWorker && (other.state === 'getter' || (other.isConsuming && !other.isSuspended));
    if (!isThere || !comesBefore(queue.shares!.of(other), own) || !isAtLeast(other.release, need)) continue;
    if (areAllAble || !isHalfOpen(queue, other)) return true;
  }
  return false;
}

/** Whether the taker must leave a message that needs this release to earlier releases. */
export function isAboveShare(queue: QueueState, taker: QueueConsumer, need: ReleaseNumber): boolean {
  const shares = queue.shares!;
  const own = shares.of(taker);
  if (own === undefined || own.share === WHOLE || !taker.isWorker || shares.hasRoom(own)) return false;
  if (own.share > 0 && shares.waitsUntilMs === WAITED) return false;
  if (shares.earlierFound === undefined) return hasEarlier(queue, own, need);
  const byNeed = getOrCreate(shares.earlierFound, own, () => new Map<ReleaseNumber, boolean>());
  return getOrCreate(byNeed, need, () => hasEarlier(queue, own, need));
}

/** Like `find`, but looks for earlier workers once for each release instead of once for each consumer (R21). `mayTake` must change nothing. */
export function findTaker(
  { shares }: QueueState,
  consumers: readonly QueueConsumer[],
  mayTake: (one: QueueConsumer) => boolean,
): QueueConsumer | undefined {
  if (shares === undefined) return consumers.find(mayTake);
  shares.earlierFound = new Map();
  const taker = consumers.find(mayTake);
  shares.earlierFound = undefined;
  return taker;
}

/** Called for each delivery. A release need not make up later for deliveries beyond its share. */
export function noteGiven(shares: ReleaseShares, taker: QueueConsumer): void {
  const own = shares.of(taker);
  shares.waitsUntilMs = NEVER;
  if (own !== undefined) own[shares.hasRoom(own) ? 'given' : 'before']++;
  shares.deliveries++;
}

const { failed, postponed, discard, lost, settle, taken } = Settlement;
const FAILURES: ReadonlySet<Settlement> = new Set([failed, postponed, Settlement.return, discard, lost]);

/** Called when a worker has ended its work on a message. Failures during an outage do not count, nor does the loss of its node. */
export function noteWork(state: ShardState, queue: QueueState, taker: QueueConsumer, how: Settlement): void {
  const shares = queue.shares!;
  const own = shares.of(taker);
  const isNew = state.version >= VERSIONS.v0_4_0;
  const isFailure = FAILURES.has(how);
  if (own === undefined || (!isFailure && how !== settle && !(isNew && how === taken))) return;
  if ((isFailure && queue.circuit?.isOpen) || (isNew && (!taker.isWorker || taker.session.isEnded))) return;
  own[isFailure ? 'failed' : 'done']++;
  own.ended++;
  if (isNew) shares.compare(own, isFailure);
  if (own.share === 0 || own.share === WHOLE) return;
  const verdict = isNew ? shares.verdictOf(own) : verdictBefore(shares, own);
  // Without earlier workers beside it, the failures of a release may have any cause.
  if (verdict === 'faulty' && (!isNew || hasEarlier(queue, own, NO_RELEASE))) {
    reached('shard.release-stopped');
    shares.set(own, 0, state.timeMs);
  } else if (verdict === 'sound' && own.ended >= SHARE_ENDS_MIN && state.timeMs >= own.sinceMs + SHARE_MS_MIN) {
    reached('shard.release-grows');
    if (isNew) shares.endStep(own);
    shares.set(own, SHARE_STEPS.find(step => step > own.share)!, state.timeMs);
    state.pending.touch(queue);
  }
}

/** An operator gives a release all messages that it can take, or none. */
export function shareRelease(state: ShardState, queue: QueueState, command: CommandOf<'share-release'>): undefined {
  const { release, hasAll } = command;
  const { shares } = queue;
  if (shares === undefined) return;
  state.tracker.touch(queue);
  if (!shares.known.has(release)) shares.add(release, WHOLE, state.timeMs);
  shares.set(shares.known.get(release)!, hasAll ? WHOLE : 0, state.timeMs, !hasAll);
  state.pending.touch(queue);
  state.hash.mixWide(queue.id);
}
