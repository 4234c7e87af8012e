import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { isAtLeast, NO_RELEASE, type ReleaseNumber } from '../../../message/worker-release.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { Settlement } from '../../commands/commands.ts';
import { CANARY_ENDS_MIN, CANARY_MS_MIN, CANARY_STEPS } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import {
  type CanaryDeployment,
  type CanaryRelease,
  comesBefore,
  FULL_SHARE,
  WAITED,
} from '../../state/canary-deployment.ts';
import { consumersInOrder } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { legacyRegisterRelease } from '../earlier/earlier-canaries.ts';
import { isHalfOpen } from './circuit-breaker.ts';

/**
 * Canary deployments. In a queue with `x-release-start`, a new release of the workers gets a small share of the messages, which grows while the
 * release fails no more of them than the others. The share applies while a worker of an earlier release could take the message.
 */

/** Called for each new consumer and getter. The first release gets all messages, like workers without a release. */
export function registerRelease(state: ShardState, queue: QueueState, consumer: QueueConsumer, start?: number): void {
  const { canary, config } = queue;
  if (canary === undefined || canary.of(consumer) !== undefined) return;
  if (state.version < VERSIONS.v71)
    legacyRegisterRelease(canary, consumer, start ?? config.releaseStart!, state.timeMs);
  else if (consumer.isWorker) {
    const isFirst = consumer.releaseName === '' || [...canary.known.values()].every(({ share }) => share === 0);
    canary.add(consumer.releaseName, start ?? (isFirst ? FULL_SHARE : config.releaseStart!), state.timeMs);
  }
}

/** Whether an operator has stopped the release of the consumer. */
export const isStopped = ({ canary }: QueueState, consumer: QueueConsumer): boolean =>
  canary !== undefined && canary.of(consumer)?.isStopped === true;

/** Whether the consumer finishes jobs by a lease, and so counts as a busy worker. */
const isBusy = ({ version }: ShardState, consumer: QueueConsumer): boolean =>
  consumer.isLeased && version >= VERSIONS.v76;

/** Whether a worker of an earlier release is connected or has a lease, is not suspended, and could take a message that needs this release. */
function hasEarlierWorker(state: ShardState, queue: QueueState, own: CanaryRelease, need: ReleaseNumber): boolean {
  // Outside an outage, workers that get only probes are broken, and a release that works replaces them.
  const areAllAble = own.share === 0 || queue.circuit?.isOpen !== false;
  for (const other of queue.consumers?.values() ?? []) {
    const isThere = other.state === 'getter' || (other.isConsuming && !other.isSuspended) || isBusy(state, other);
    if (!other.isWorker || !isThere || !comesBefore(queue.canary!.of(other), own) || !isAtLeast(other.release, need))
      continue;
    if (areAllAble || !isHalfOpen(queue, other)) return true;
  }
  return false;
}

/** Whether the consumer must leave a message that needs this release to earlier releases. */
export function isAboveCanaryShare(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  need: ReleaseNumber,
): boolean {
  const canary = queue.canary!;
  const own = canary.of(consumer);
  if (own === undefined || own.share === FULL_SHARE || !consumer.isWorker || canary.hasCapacity(own)) return false;
  if (own.share > 0 && canary.waitsUntilMs === WAITED) return false;
  if (canary.earlierFound === undefined) return hasEarlierWorker(state, queue, own, need);
  const byNeed = canary.earlierFound.getOrInsertComputed(own, () => new Map<ReleaseNumber, boolean>());
  return byNeed.getOrInsertComputed(need, () => hasEarlierWorker(state, queue, own, need));
}

/** Like `find`, but looks for earlier workers once for each release instead of once for each consumer (R21). `mayTake` must change nothing. */
export function findConsumer(
  { canary }: QueueState,
  consumers: readonly QueueConsumer[],
  mayTake: (one: QueueConsumer) => boolean,
): QueueConsumer | undefined {
  if (canary === undefined) return consumers.find(mayTake);
  canary.earlierFound = new Map();
  const consumer = consumers.find(mayTake);
  canary.earlierFound = undefined;
  return consumer;
}

/** The first consumer in the service order that may take a message. */
export const firstInOrder = (queue: QueueState, mayTake: (one: QueueConsumer) => boolean): QueueConsumer | undefined =>
  queue.ringHead === undefined || mayTake(queue.ringHead)
    ? queue.ringHead
    : findConsumer(queue, consumersInOrder(queue), mayTake);

/** Called for each delivery. A release need not make up later for deliveries beyond its share. */
export function countCanaryDelivery(canary: CanaryDeployment, consumer: QueueConsumer): void {
  const own = canary.of(consumer);
  canary.waitsUntilMs = NEVER;
  if (own !== undefined) own[canary.hasCapacity(own) ? 'given' : 'before']++;
  canary.deliveries++;
}

const { failed, postponed, discard, lost, settle, taken } = Settlement;
const FAILURES: ReadonlySet<Settlement> = new Set([failed, postponed, Settlement.return, discard, lost]);

/** Called when a worker has ended its work on a message. Failures during an outage do not count, nor does the loss of its node. */
export function countWork(state: ShardState, queue: QueueState, consumer: QueueConsumer, how: Settlement): void {
  const canary = queue.canary!;
  const own = canary.of(consumer);
  const isFailure = FAILURES.has(how);
  if (own === undefined || (!isFailure && how !== settle && how !== taken)) return;
  const isLost = consumer.session.isEnded && !isBusy(state, consumer);
  if ((isFailure && queue.circuit?.isOpen) || !consumer.isWorker || isLost) return;
  own[isFailure ? 'failed' : 'done']++;
  own.ended++;
  canary.compare(own, isFailure);
  if (own.share === 0 || own.share === FULL_SHARE) return;
  const verdict = canary.verdictOf(own);
  // Without earlier workers beside it, the failures of a release may have any cause.
  if (verdict === 'faulty' && hasEarlierWorker(state, queue, own, NO_RELEASE)) {
    reached('shard.release-stopped');
    canary.set(own, 0, state.timeMs);
  } else if (verdict === 'sound' && own.ended >= CANARY_ENDS_MIN && state.timeMs >= own.sinceMs + CANARY_MS_MIN) {
    reached('shard.release-grows');
    canary.endStep(own);
    canary.set(own, CANARY_STEPS.find(step => step > own.share)!, state.timeMs);
    state.pending.touch(queue);
  }
}

/** An operator gives a release all messages that it can take, or none. */
export function setCanaryShare(state: ShardState, queue: QueueState, command: CommandOf<'share-release'>): undefined {
  const { release, hasAll } = command;
  const { canary } = queue;
  if (canary === undefined) return;
  state.tracker.touch(queue);
  if (!canary.known.has(release)) canary.add(release, FULL_SHARE, state.timeMs);
  canary.set(canary.known.get(release)!, hasAll ? FULL_SHARE : 0, state.timeMs, !hasAll);
  state.pending.touch(queue);
  state.hash.mixWide(queue.id);
}
