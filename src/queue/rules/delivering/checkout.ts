import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { CANARY_WAIT_MS } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { appendToRing, leaveRing } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { WAIT_OVER } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { dropSurplus } from '../arriving/length-limit.ts';
import { legacyStartCanaryWait } from '../earlier/earlier-canaries.ts';
import { serveReaders } from '../earlier/earlier-stream-readers.ts';
import { firstInOrder, isStopped } from '../failing/canary.ts';
import { failureRulesOf } from '../failing/failure-rules.ts';
import { expireDue, hasReady } from '../leaving/expiry.ts';
import { mayExpire, scheduleDeadline } from '../next-deadline.ts';
import { dropForgotten } from '../remembering/drop-records.ts';
import {
  admit,
  awaitsUnseen,
  blockedReasonOf,
  consumerWait,
  deliverAdmitted,
  isLeftToOthers,
  KINDS,
  kindFor,
} from './gate.ts';
import { isLeftOver, updatePermitWish } from './permits.ts';

/**
 * Checkout gives messages to consumers. A command that may allow a delivery only notes its queue as touched, and
 * `serveThenExpire` serves the touched queues after each batch. The first ready message goes to the next consumer that may take
 * it.
 *
 * - Consumers with credit stand in a ring for each priority (`queue/state/consumer-rings.ts`). Higher priorities
 *   (`x-priority`) come first; consumers with the same priority take turns.
 * - `gate.ts` has all reasons for which a consumer gets nothing.
 * - In a queue with `x-group-header`, only the first message of each message group is ready
 *   (`queue/state/grouped-list.ts`). If message groups have several messages out or take turns,
 *   `queue/state/turn-list.ts` counts these, and `queue/state/ready-by-turn.ts` sorts the ready messages by when their
 *   message groups were served.
 * - A suspect is a possible poison message. It goes only to a consumer that holds no other suspect (`failing/isolation.ts`).
 *
 * Consumers are served before messages expire or exceed a length limit. One `apply` makes a bounded number of
 * deliveries; a queue that has used them up comes last with the next entry (R21).
 */

/** All deliveries to consumers happen here: by priority, then round-robin among the consumers with credit. */
function checkoutTouched(state: ShardState): void {
  const { touched } = state.pending;
  /**
   * Queues with a length limit, or with old ids or unseen messages left over. Surplus messages are dropped after consumers have taken those
   * that they can take.
   */
  const limited: QueueState[] = [];
  for (let done = 0; done < touched.length; done++) {
    const queue = touched[done]!;
    const before = state.deliveriesLeft;
    if (queue.isRegrouping) {
      scheduleDeadline(state, queue);
      queue.isTouched = false;
      continue;
    }
    let isDone = queue.isDeleted || serve(state, queue);
    // Deliveries to the others make room for a release with a small share, which may take a suspect.
    if (isDone && !queue.isDeleted && queue.canary !== undefined && queue.messages.suspects > 0)
      isDone = serve(state, queue);
    if (isDone && !queue.isDeleted && queue.canary !== undefined) startCanaryWait(state, queue);
    if (queue.waitsUntilMs === WAIT_OVER && isDone && !queue.isDeleted) {
      state.tracker.touch(queue);
      queue.totals!.waitsUntilMs = 0;
    }
    scheduleDeadline(state, queue);
    if (!isDone) {
      // A queue that has used its share comes after the others the next time.
      const others = touched.slice(done + 1);
      state.pending.touched = state.deliveriesLeft < before ? [...others, queue] : [queue, ...others];
      for (const one of limited) state.pending.touch(one);
      return;
    }
    queue.isTouched = false;
    if (queue.isDeleted) continue;
    if (queue.config.length !== undefined || awaitsUnseen(state, queue) || !dropForgotten(state, queue))
      limited.push(queue);
  }
  if (touched.length > 0) state.pending.touched = [];
  for (const queue of limited) {
    const before = state.expiriesLeft;
    // An expired message without room among the dead letters blocks the messages after it.
    const isHeldUp = state.version >= VERSIONS.overflowWhileBlocked && !mayExpire(queue);
    const isDone = !awaitsUnseen(state, queue) && dropSurplus(state, queue) && dropForgotten(state, queue);
    if (!isDone || (isHeldUp && state.expiriesLeft < before)) state.pending.touch(queue);
    scheduleDeadline(state, queue);
  }
}

/** Returns false if this `apply` reaches its limit before the queue has run out of messages or credit. */
const serve = (state: ShardState, queue: QueueState): boolean =>
  queue.permits === undefined ? checkout(state, queue) : updatePermitWish(state, queue, () => checkout(state, queue));

function checkout(state: ShardState, queue: QueueState): boolean {
  const standstill = blockedReasonOf(state, queue);
  if (standstill === 'moving') return true;
  const { circuit } = queue;
  const isPaused =
    standstill === 'paused' || standstill === 'backoff' || standstill === 'dead-letters' || awaitsUnseen(state, queue);
  if (queue.isStream) return isPaused || serveReaders(state, queue);
  if (!isPaused && queue.messages.suspects > 0 && !serveSuspects(state, queue)) return false;
  if (circuit !== undefined && !isPaused && !serveProbe(state, queue, hasReady(state, queue))) return false;
  // Expired messages leave before surplus ones, also while the queue is paused.
  for (;;) {
    const isReady = hasReady(state, queue);
    const consumer = (isReady ? nextInOrder(state, queue) : undefined) ?? consumerForReserved(state, queue);
    if (!isReady && !consumer) break;
    if (!consumer || isPaused) return true;
    const kind = queue.messages.reserved === 0 ? 'ready' : kindFor(state, queue, consumer, isReady);
    const wait = admit(state, queue, consumer, kind);
    if (wait === undefined) {
      deliverAdmitted(state, queue, consumer, kind, state.effects.deliveries);
      if (consumer === queue.ringHead) queue.ringHead = consumer.ringNext;
      else moveToBack(queue, consumer);
    } else if (wait === 'trials' || !consumer.canTake) leaveRing(queue, consumer);
    else {
      if (wait === 'left-over') reached('shard.deliveries-left-over');
      return wait !== 'left-over';
    }
  }
  // Without capacity for dead letters, an expired message at the head must wait.
  return queue.messages.ready === 0 || !mayExpire(queue);
}

/** The first consumer in order whose release may have another message, while one is ready. */
function nextInOrder(state: ShardState, queue: QueueState): QueueConsumer | undefined {
  if (queue.canary === undefined) return queue.ringHead;
  const hasNone = (one: QueueConsumer): boolean =>
    state.version >= VERSIONS.v71
      ? kindFor(state, queue, one, true) === 'suspects'
      : isLeftToOthers(state, queue, one, 'ready');
  return firstInOrder(queue, one => !isStopped(queue, one) && !hasNone(one));
}

function consumerForReserved(state: ShardState, queue: QueueState): QueueConsumer | undefined {
  if (queue.messages.reserved === 0) return undefined;
  return firstInOrder(queue, one => consumerWait(state, queue, one, 'reserved') === undefined);
}

function moveToBack(queue: QueueState, consumer: QueueConsumer): void {
  leaveRing(queue, consumer);
  appendToRing(queue, consumer);
}

/** Delivers suspects to consumers that hold none. Returns false if this `apply` reaches its limit. */
function serveSuspects(state: ShardState, queue: QueueState): boolean {
  if (failureRulesOf(state).holdsBack(queue, true)) return true;
  while (queue.messages.suspects > 0) {
    const consumer = firstInOrder(queue, one => consumerWait(state, queue, one, 'suspects') === undefined);
    if (consumer === undefined) return true;
    if (isLeftOver(state, queue)) return false;
    if (admit(state, queue, consumer, 'suspects') !== undefined) return true;
    deliverAdmitted(state, queue, consumer, 'suspects', state.effects.deliveries);
    moveToBack(queue, consumer);
  }
  return true;
}

/** Delivers one message as a probe, if it is time for one. Returns false if this `apply` reaches its limit. */
function serveProbe(state: ShardState, queue: QueueState, isReady: boolean): boolean {
  const circuit = queue.circuit!;
  state.tracker.touch(queue);
  circuit.heldUntilMs = NEVER;
  if (!isReady && queue.messages.kept === undefined) return true;
  const kindOf = (one: QueueConsumer) => kindFor(state, queue, one, isReady, true);
  const mayTake = (one: QueueConsumer): boolean => one.canTake && !consumerWait(state, queue, one, kindOf(one), true);
  const consumer = failureRulesOf(state).consumerForProbe(state, queue, mayTake);
  if (consumer === undefined) return true;
  const wait = admit(state, queue, consumer, kindOf(consumer), true);
  if (wait === undefined) deliverAdmitted(state, queue, consumer, kindOf(consumer), state.effects.deliveries, true);
  else if (wait === 'outage' || wait === 'recovering') circuit.heldUntilMs = circuit.nextProbeMs;
  return wait !== 'left-over';
}

/** Called when the consumers of a queue with a canary deployment have taken what they can, or a getter has got nothing. */
export function startCanaryWait(state: ShardState, queue: QueueState, getter?: QueueConsumer): void {
  const { canary, messages } = queue;
  if (state.version < VERSIONS.v71) legacyStartCanaryWait(state, queue);
  else if (canary!.waitsUntilMs === NEVER && messages.waiting > 0) {
    const isHeld = (one: QueueConsumer): boolean =>
      canary!.of(one)?.share !== 0 &&
      KINDS.some(kind => messages[kind] > 0 && consumerWait(state, queue, one, kind) === 'share');
    if (getter === undefined ? firstInOrder(queue, isHeld) === undefined : !isHeld(getter)) return;
    state.tracker.touch(queue);
    canary!.waitsUntilMs = state.timeMs + CANARY_WAIT_MS;
  }
}

/** Consumers are served before messages expire, so a waiting consumer gets a message that expires at once. */
export function serveThenExpire(state: ShardState): void {
  checkoutTouched(state);
  expireDue(state);
}
