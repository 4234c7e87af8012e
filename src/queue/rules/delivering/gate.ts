import { VERSIONS } from '../../../lib/versions.ts';
import { isAtLeast, NO_RELEASE, numberOf, type ReleaseNumber } from '../../../message/worker-release.ts';
import type { DeliveryList } from '../../commands/effects.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { ConsumerWait, QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { WAIT_OVER } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { legacyCountDelivery, wasLeftToOthers } from '../earlier/earlier-canaries.ts';
import { awaitsFormerShard } from '../earlier/earlier-moves.ts';
import { countCanaryDelivery, isAboveCanaryShare, isStopped } from '../failing/canary.ts';
import { isHalfOpen } from '../failing/circuit-breaker.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { awaitsDeadLetters } from '../leaving/give-up.ts';
import { wake } from '../waiting/delayed-messages.ts';
import { deliver, deliverChosen, deliverKept } from './delivery.ts';
import { countForRate, holdForRate, rateAllows } from './pace.ts';
import { isLeftOver, takePermit, takePermitForGet } from './permits.ts';

/**
 * The gate of a queue. `waitFor` decides whether a consumer, or the pseudo consumer of `get`, may have a message, and
 * `deliverAdmitted` records that it got one. `warren queues explain` shows the same reasons. Only operators who name a message do not pass
 * here.
 */

/** Ready messages, and those that only certain consumers may have. */
export const KINDS = ['ready', 'reserved', 'suspects'] as const;
export type Kind = (typeof KINDS)[number];

/** `OF_QUEUE` and `OF_CONSUMER` in `admin/rows/queue-reasons.ts` describe the reasons. */
export type QueueWait =
  'moving' | 'regrouping' | 'paused' | 'backoff' | 'dead-letters' | 'rate' | 'outage' | 'recovering';
export type Wait = ConsumerWait | 'trials' | 'stopped-release' | 'share' | 'busy' | 'release' | QueueWait;

/** Why the consumer may not have a message of this kind now. `isProbe`: it would be a probe of the circuit breaker. */
export const waitFor = (state: ShardState, queue: QueueState, consumer: QueueConsumer, kind: Kind, isProbe = false) =>
  consumerWait(state, queue, consumer, kind, isProbe) ??
  blockedReasonOf(state, queue, consumer) ??
  (rateAllows(state, queue) ? undefined : 'rate') ??
  (queue.circuit === undefined || isExempt(state, consumer) ? undefined : breakerWait(state, queue, kind, isProbe));

/** The reasons that concern this consumer alone. */
export function consumerWait(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  kind: Kind,
  isProbe = false,
): Wait | undefined {
  if (!isExempt(state, consumer)) {
    const wait = consumer.isPseudo ? (consumer.isAlone ? 'alone' : undefined) : consumer.wait;
    if (wait !== undefined) return wait;
    const isFree = isProbe || (kind === 'suspects' && state.version < VERSIONS.v71);
    if (!isFree && isHalfOpen(queue, consumer)) return 'trials';
    if (isStopped(queue, consumer)) return 'stopped-release';
    if (kind === 'suspects' && failureRulesOf(state).hasSuspectOut?.(queue)) return 'busy';
  }
  if (kind === 'ready') return isLeftToOthers(state, queue, consumer, kind, isProbe) ? 'share' : undefined;
  if (kind === 'suspects' && !failureRulesOf(state).isFreeForSuspect(consumer)) return 'busy';
  if (firstPositionFor(state, queue, consumer, kind, isProbe) !== undefined) return undefined;
  return queue.messages.kept?.[kind].firstFor(consumer.release) === undefined ? 'release' : 'share';
}

/** Why the queue delivers nothing until something changes from outside. A `get` does not wait for the consumers of a moved queue. */
export function blockedReasonOf(state: ShardState, queue: QueueState, consumer?: QueueConsumer) {
  if (queue.isShut || (queue.waitsUntilMs > WAIT_OVER && !consumer?.isPseudo)) return 'moving';
  if (queue.isRegrouping) return 'regrouping';
  if (queue.pausedMs !== undefined) return 'paused';
  if (queue.backoffUntilMs !== NEVER) return 'backoff';
  // A `get` cannot wait, and must not report an empty queue.
  if (awaitsDeadLetters(state, queue) && !consumer?.isPseudo) return 'dead-letters';
  return awaitsFormerShard(state, queue, consumer) ? 'moving' : undefined;
}

/**
 * Whether the queue waits for unseen messages whose return is left to a later entry. They are not `redelivered`, so later messages must not
 * overtake them. A queue with a TTL of 0 does not wait, because its new messages would expire.
 */
export const awaitsUnseen = ({ pending: { unseen }, version }: ShardState, queue: QueueState): boolean =>
  unseen.size > 0 && unseen.has(queue) && version >= VERSIONS.v74 && queue.config.messageTtlMs !== 0;

export function breakerWait(state: ShardState, queue: QueueState, kind: Kind, isProbe = false) {
  const { circuit } = queue;
  if (circuit === undefined) return undefined;
  const isHeld = isProbe
    ? circuit.nextProbeMs > state.timeMs
    : failureRulesOf(state).holdsBack(queue, kind === 'suspects');
  return isHeld ? (circuit.isOpen ? 'outage' : 'recovering') : undefined;
}

/** Whether circuit breakers and canary deployments ignore the consumer, because it works for an operator. */
export const isExempt = ({ version }: ShardState, { state }: QueueConsumer): boolean =>
  state === 'operator' || (state === 'getter' && version < VERSIONS.v71);

/** Whether the consumer must leave a message that needs this release to other workers. */
export function isLeftToOthers(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  kind: Kind,
  isProbe = false,
  need: ReleaseNumber = NO_RELEASE,
): boolean {
  if (queue.canary === undefined || isExempt(state, consumer)) return false;
  if (state.version < VERSIONS.v71) return wasLeftToOthers(queue, consumer, kind === 'reserved', isProbe);
  return isAboveCanaryShare(state, queue, consumer, need);
}

/** The position of the first message of this kind that the release of the consumer may have. */
const firstPositionFor = (
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  kind: Kind,
  isProbe: boolean,
) =>
  queue.messages.kept?.[kind === 'suspects' ? kind : 'reserved'].firstFor(consumer.release, need =>
    isLeftToOthers(state, queue, consumer, kind, isProbe, need),
  );

/** The kind of the consumer's next message, or `suspects` if there is no other. `isReady`: the first ready message has not expired. */
export function kindFor(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  isReady: boolean,
  isProbe = false,
) {
  const { messages } = queue;
  const mayBeReady = isReady && !isLeftToOthers(state, queue, consumer, 'ready', isProbe);
  const reserved = messages.reserved === 0 ? undefined : firstPositionFor(state, queue, consumer, 'reserved', isProbe);
  if (reserved === undefined) return mayBeReady ? 'ready' : 'suspects';
  return mayBeReady && (isProbe || messages.precedes(messages.firstReady, reserved)) ? 'ready' : 'reserved';
}

/**
 * Like `waitFor`, and uses a permit of the shared limit. If the answer is undefined, `deliverAdmitted` must follow. `left-over`: this
 * `apply` has reached its limit.
 */
export function admit(state: ShardState, queue: QueueState, consumer: QueueConsumer, kind: Kind, isProbe = false) {
  const isUngated = !queue.isGated && kind === 'ready' && consumer.canTake;
  const wait = isUngated ? blockedReasonOf(state, queue, consumer) : waitFor(state, queue, consumer, kind, isProbe);
  if (consumer.isPseudo) return wait ?? (takePermitForGet(state, queue) ? undefined : 'shared-limit');
  state.tracker.touch(queue);
  if (wait === 'rate') holdForRate(queue);
  if (wait !== undefined) return wait;
  if (isLeftOver(state, queue)) return 'left-over';
  return takePermit(state, queue) ? undefined : 'shared-limit';
}

/** Delivers the message for which the consumer was admitted, and counts it for every limit. The queue's page must have been touched. */
export function deliverAdmitted(
  state: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  kind: Kind,
  list: DeliveryList,
  isProbe = false,
): void {
  if (kind === 'ready' && !isProbe) deliver(state, queue, consumer, list);
  else {
    const position =
      (isProbe ? probeFor(state, queue, consumer, kind) : undefined) ??
      (kind === 'ready' ? queue.messages.firstReady : firstPositionFor(state, queue, consumer, kind, isProbe)!);
    if (queue.messages.isBehind(position)) wake(state, queue, position);
    const chunk = queue.messages.chunkOfHeld(position);
    if (queue.pace !== undefined) countForRate(state, queue, chunk, chunk.slotOf(position));
    (queue.messages.isReady(position) ? deliverChosen : deliverKept)(state, queue, consumer, position, list);
    if (isProbe) failureRulesOf(state).probeDelivered(state, queue, consumer, position);
  }
  if (consumer.isPseudo) state.totalsOf(queue).got++;
  else {
    state.totalsOf(queue).delivered++;
    state.deliveriesLeft--;
  }
  if (queue.canary === undefined || isExempt(state, consumer)) return;
  if (state.version >= VERSIONS.v71) countCanaryDelivery(queue.canary, consumer);
  else legacyCountDelivery(queue.canary, consumer, kind === 'suspects', isProbe);
}

/** The position of the probe for the consumer. Undefined: its next message. */
function probeFor(state: ShardState, queue: QueueState, consumer: QueueConsumer, kind: Kind): number | undefined {
  const rules = failureRulesOf(state);
  const mayHaveNeeding = (need: ReleaseNumber): boolean =>
    isAtLeast(consumer.release, need) && !isLeftToOthers(state, queue, consumer, kind, true, need);
  // The search asks for many messages, which need few releases.
  const known = new Map<string, boolean>();
  return rules.probeMessage(
    state,
    queue,
    kind === 'ready',
    (need, isSuspect) =>
      (!isSuspect || rules.isFreeForSuspect(consumer)) &&
      known.getOrInsertComputed(need, () => mayHaveNeeding(numberOf(need))),
  );
}
