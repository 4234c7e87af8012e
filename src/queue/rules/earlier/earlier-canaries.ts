import { VERSIONS } from '../../../lib/versions.ts';
import { Settlement } from '../../commands/commands.ts';
import {
  CANARY_ENDS_MIN,
  CANARY_FAILURES_MAX,
  CANARY_MS_MIN,
  CANARY_STEPS,
  CANARY_WAIT_MS,
} from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { type CanaryDeployment, type CanaryRelease, FULL_SHARE, WAITED } from '../../state/canary-deployment.ts';
import { consumersInOrder } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/** Canary deployments before version 71. Only logs of earlier releases need these rules. */

/** Workers without a release, and consumers without a name, count as older than all others. */
export function legacyRegisterRelease(
  canary: CanaryDeployment,
  consumer: QueueConsumer,
  start: number,
  nowMs: number,
): void {
  const isFirst = consumer.releaseName === '' || canary.known.size === 0;
  canary.add(consumer.releaseName, isFirst ? FULL_SHARE : start, nowMs);
}

const isActiveWorker = ({ isConsuming, worker, unsettled, lastDelivery, deliverThrough }: QueueConsumer): boolean =>
  isConsuming && worker !== '' && (unsettled.count > 0 || lastDelivery < deliverThrough);

function wasAboveCanaryShare({ canary, consumers }: QueueState, consumer: QueueConsumer): boolean {
  const own = canary!.of(consumer);
  if (own === undefined || own.share === FULL_SHARE) return false;
  if (own.isStopped) return true;
  if (canary!.hasCapacity(own) || (own.share > 0 && canary!.waitsUntilMs === WAITED)) return false;
  for (const other of consumers!.values()) {
    if (isActiveWorker(other) && (canary!.of(other)?.share ?? FULL_SHARE) === FULL_SHARE) return true;
  }
  return false;
}

/** The share concerns neither probes nor messages that need a release. */
export const wasLeftToOthers = (
  queue: QueueState,
  consumer: QueueConsumer,
  isReserved: boolean,
  isProbe: boolean,
): boolean => !isProbe && !isReserved && wasAboveCanaryShare(queue, consumer);

export function legacyStartCanaryWait(state: ShardState, queue: QueueState): void {
  const { canary, messages } = queue;
  if (canary!.waitsUntilMs === WAITED || state.version < VERSIONS.hangingWorkers) return;
  const candidates = consumersInOrder(queue).filter(one => canary!.of(one)?.share !== 0);
  const areWaiting = messages.ready + messages.suspects > 0 && candidates.length > 0;
  const isHeld = areWaiting && candidates.every(one => wasAboveCanaryShare(queue, one));
  if (isHeld === (canary!.waitsUntilMs !== NEVER)) return;
  state.tracker.touch(queue);
  canary!.waitsUntilMs = isHeld ? state.timeMs + CANARY_WAIT_MS : NEVER;
}

export function legacyCountDelivery(
  canary: CanaryDeployment,
  consumer: QueueConsumer,
  isSuspect: boolean,
  isProbe: boolean,
): void {
  if (isProbe || isSuspect) return;
  canary.deliveries++;
  const own = canary.of(consumer);
  if (own !== undefined) own.given++;
  if (own?.share === FULL_SHARE) canary.waitsUntilMs = NEVER;
}

const FAILURES: ReadonlySet<Settlement> = new Set([
  Settlement.failed,
  Settlement.postponed,
  Settlement.return,
  Settlement.discard,
  Settlement.lost,
]);

/** Called when a consumer has ended its work on a message. Failures during an outage do not count. */
export function legacyCountWork(state: ShardState, queue: QueueState, consumer: QueueConsumer, how: Settlement): void {
  const canary = queue.canary!;
  const own = canary.of(consumer);
  const isFailure = FAILURES.has(how);
  if (own === undefined || (isFailure ? queue.circuit?.isOpen : how !== Settlement.settle)) return;
  own[isFailure ? 'failed' : 'done']++;
  own.ended++;
  if (own.share === 0 || own.share === FULL_SHARE) return;
  if (isFaulty(canary, own)) canary.set(own, 0, state.timeMs);
  else if (own.ended >= CANARY_ENDS_MIN && state.timeMs >= own.sinceMs + CANARY_MS_MIN) {
    canary.set(own, CANARY_STEPS.find(step => step > own.share)!, state.timeMs);
    state.pending.touch(queue);
  }
}

function isFaulty({ known }: CanaryDeployment, own: CanaryRelease): boolean {
  let [failed, ended] = [0, 0];
  for (const other of known.values()) {
    if (other.share !== FULL_SHARE) continue;
    failed += other.failed;
    ended += other.done + other.failed;
  }
  const expected = (own.done + own.failed) * (ended === 0 ? 0 : failed / ended);
  return own.failed - expected >= CANARY_FAILURES_MAX;
}

/** Called when the version is reached. More names have a release now, and getters count; these workers were not limited so far. */
export function readNames(state: ShardState, queue: QueueState): void {
  const { consumers, canary } = queue;
  if (consumers === undefined) return;
  state.tracker.touch(queue);
  for (const one of consumers.values()) {
    one.setWorker(one.worker, state.version);
    if (one.isWorker && canary?.known.has(one.releaseName) === false)
      canary.add(one.releaseName, FULL_SHARE, state.timeMs);
  }
  if (canary !== undefined || queue.messages.kept !== undefined) state.pending.touch(queue);
}
