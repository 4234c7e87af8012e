import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { Settlement } from '../../commands/commands.ts';
import { narrowGroup } from '../../commands/group-number.ts';
import { CIRCUIT_OPEN_MAX_MS, CIRCUIT_PAUSE_MAX_MS, CIRCUIT_PAUSE_MS, CIRCUIT_ROW_MAX } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { type ChunkStorage, ReferenceState, WAS_DEFERRED } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import type { Circuit } from '../../state/circuit.ts';
import { consumersInOrder } from '../../state/consumer-rings.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { findConsumer, firstInOrder } from '../failing/canary.ts';
import { isHalfOpen } from '../failing/circuit-breaker.ts';
import { hasFailed } from '../failing/retry-pause.ts';

/** The maximum number of positions at which a probe looks for a new message, and then for another one. */
const SEARCH_MAX = 1_000;

/** An outage is confirmed when this many probes have failed. */
const FAILED_PROBES = 2;

/** The ways in which the messages of a consumer return that has ended. */
const ENDS: ReadonlySet<Settlement> = new Set([Settlement.lost, Settlement.ended, Settlement.spared]);

/**
 * Circuit breakers before version 73. Only logs of earlier releases need these rules.
 *
 * The circuit breaker of a queue tells three causes of failures apart. A message is new until one of its failures has counted, or it has
 * helped to open the circuit.
 *
 * - The message: others succeed. Its failures count.
 * - The consumer: it has failed N new messages in a row, while others succeed. It gets only probes.
 * - The outside, for example a provider: N new messages have failed in a row, at any consumers. The circuit opens, and the queue delivers one
 *   message at a time as a probe. If the first probes fail as well, there is an outage, and none of these failures counts.
 *
 * While other groups have work, the messages of one group are at most half of a row, so the failures of one customer do not stop the queue
 * for others.
 *
 * After an outage, the window limits the number of unacknowledged messages. It begins with those that consumers have had since before, and
 * one more: long jobs leave room for others. Each success widens it by one, and each failure narrows it by one and then keeps it from
 * growing for a while. These failures do not count, so each success spares at most one. The end of a consumer narrows the window by its
 * messages, so that they are not replaced all at once.
 */

/** Whether consumers get fewer messages than they can take. */
const isLimiting = ({ isOpen, window }: Circuit): boolean => isOpen || window > 0;

export function holdsBack({ circuit, messages }: QueueState, areSuspects: boolean): boolean {
  if (circuit === undefined) return false;
  return areSuspects
    ? isLimiting(circuit)
    : circuit.isOpen || (circuit.window > 0 && messages.unacked >= circuit.window);
}

/**
 * Notes the end of a delivery, and returns how it counts for the message. `isLast`: the queue would give the message up. `isAcknowledged`: the
 * message leaves the queue; this can be a failure only from version 72 on.
 */
export function classifyOutcome(
  state: ShardState,
  consumer: QueueConsumer,
  chunk: ReferenceChunk,
  i: number,
  how: Settlement,
  isLast: boolean,
  isAcknowledged: boolean,
): Settlement {
  const queue = consumer.queue!;
  const circuit = queue.circuit!;
  if (how === Settlement.settle) countSuccess(state, queue, consumer);
  // A probe without a result tells nothing, so the next one follows at once.
  if (how === Settlement.neutral && chunk.positionAt(i) === circuit.lastTried) circuit.nextProbeMs = 0;
  if (!hasFailed(how)) {
    if (state.version >= VERSIONS.longJobs && circuit.window > 1 && ENDS.has(how)) circuit.window--;
    return how;
  }
  const { row, failures } = circuit;
  const position = chunk.positionAt(i);
  if (circuit.isOpen && circuit.probes >= FAILED_PROBES && position === circuit.lastTried) confirmOutage(state, queue);
  if (circuit.isOpen && row.size === 0) {
    return state.timeMs < circuit.openSinceMs + CIRCUIT_OPEN_MAX_MS ? Settlement.released : how;
  }
  if (circuit.window > 1) {
    circuit.window--;
    circuit.steadyUntilMs = state.timeMs + CIRCUIT_PAUSE_MS;
    return Settlement.released;
  }
  const { counts, pardons } = chunk.storage!;
  const most = queue.config.circuitBreaker!;
  const messageGroup = narrowGroup(chunk.storage!.messageGroupOf(i));
  // An acknowledged failure cannot repeat, so it joins the row even if an earlier attempt has counted, for example in a crash.
  const mayJoin = counts[i] === (pardons?.[i] ?? 0) || (isAcknowledged && !row.has(position));
  const isNew = mayJoin && !chunk.storage!.hasOpenedCircuit(i);
  const limitedGroup = state.version >= VERSIONS.v72 && isOnlyGroup(queue, chunk, i) ? 0 : messageGroup;
  if (isNew && row.size < CIRCUIT_ROW_MAX && countOf(row, limitedGroup) < most / 2) {
    // A failure of the only group keeps its full weight when a second group arrives.
    row.set(position, limitedGroup);
    const count = (failures.get(consumer.serial) ?? 0) + 1;
    failures.set(consumer.serial, count);
    if (count === most) resetProbes(circuit, state.timeMs + CIRCUIT_PAUSE_MS);
  }
  // In a queue with few messages, they would be given up before enough of them have failed.
  const isTooEarly = isLast && row.has(position) && row.size > Math.max(1, countOf(row, limitedGroup));
  if (!circuit.isOpen && (isTooEarly || row.size >= most)) {
    reached('shard.circuit-opened');
    circuit.openSinceMs = state.timeMs;
    resetProbes(circuit, state.timeMs);
  }
  if (!circuit.isOpen || state.version < VERSIONS.v72) return isTooEarly ? Settlement.released : how;
  changeRow(state, queue, (storage, slot) => storage.markOpenedCircuit(slot));
  // The probes may still confirm an outage, so no message is given up meanwhile, also if it is not in the row.
  return isLast ? Settlement.released : how;
}

/**
 * Whether only the group of this failed message has messages that are out or could be delivered. A group with a concurrency of 1 never counts
 * as the only one: no probe could pass its invalid message, so the circuit would stay open.
 */
function isOnlyGroup({ turns, messages, config }: QueueState, chunk: ReferenceChunk, i: number): boolean {
  const turn = config.groupConcurrency === undefined ? undefined : turns?.turnWith(chunk, i);
  if (turn === undefined) return false;
  // A group with a rate offers one message, which is not ready during its pause.
  const isPaced = (position: number): boolean => {
    const other = messages.chunkOfHeld(position);
    return other.storage!.states[other.slotOf(position)] === ReferenceState.paced;
  };
  const offered = turn.offered.length === 1 && isPaced(turn.offered[0]!) ? 0 : turn.offered.length;
  // The group still counts this message as out, but the queue does not.
  return messages.ready + messages.reserved + messages.suspects + messages.unacked < offered + turn.out;
}

/**
 * Called before a message joins its group. The failures of the only group may be its own, so the message of a second one is tried at once.
 * If the last probe has left the queue, the only group may never have failed.
 */
export function beforeJoiningGroup(
  { version }: ShardState,
  { circuit, grouped }: QueueState,
  messageGroup: number,
): void {
  const isSecond = grouped!.groupCount === 1 && grouped!.headOf(messageGroup) === undefined;
  if (!circuit!.isOpen || !isSecond || !grouped!.has(circuit!.lastTried) || version < VERSIONS.v72) return;
  circuit!.nextProbeMs = 0;
  // A probe with an even number takes the newest message.
  circuit!.probes += circuit!.probes % 2;
}

/** The number of messages of one group. Those without a group have nothing in common. */
const countOf = (row: Circuit['row'], messageGroup: number): number =>
  messageGroup === 0 ? 0 : [...row.values()].filter(other => other === messageGroup).length;

function resetProbes(circuit: Circuit, nextProbeMs: number): void {
  circuit.probes = 0;
  circuit.nextProbeMs = nextProbeMs;
}

function countSuccess({ version, timeMs }: ShardState, queue: QueueState, { serial }: QueueConsumer): void {
  const circuit = queue.circuit!;
  const wasOutage = circuit.isOpen && circuit.row.size === 0;
  circuit.failures.delete(serial);
  circuit.row.clear();
  if (!isLimiting(circuit)) return;
  // If no consumer waits for a message, and every getter has room, the window is no longer needed.
  const getters = version < VERSIONS.v71 ? [] : [...queue.consumers!.values()].filter(one => one.state === 'getter');
  const isWanted = queue.ringHead !== undefined || getters.length > circuit.window;
  if (!isWanted || queue.messages.ready + queue.messages.reserved === 0) circuit.window = 0;
  else if (wasOutage && version >= VERSIONS.longJobs) circuit.window = queue.messages.unacked + 1;
  else if (wasOutage || (circuit.window > 0 && circuit.steadyUntilMs <= timeMs)) circuit.window++;
  circuit.openSinceMs = 0;
  resetProbes(circuit, timeMs + CIRCUIT_PAUSE_MS);
}

/** Called when probes have failed as well, so the failures before them do not count either. */
function confirmOutage(state: ShardState, queue: QueueState): void {
  changeRow(state, queue, (storage, slot) => {
    storage.pardonColumn()[slot] = storage.counts[slot]!;
  });
  queue.circuit!.row.clear();
  queue.circuit!.window = 0;
}

/** Changes the messages of the row that are still in the queue. */
function changeRow(
  { tracker }: ShardState,
  { circuit, messages }: QueueState,
  change: (storage: ChunkStorage, slot: number) => void,
): void {
  for (const position of circuit!.row.keys()) {
    if (!messages.has(position)) continue;
    const chunk = messages.chunkOfHeld(position);
    tracker.touch(chunk);
    change(chunk.storage!, chunk.slotOf(position));
  }
}

/** Called when the message at `position` was delivered as a probe. */
export function probeDelivered(
  { timeMs, version }: ShardState,
  queue: QueueState,
  consumer: QueueConsumer,
  position: number,
): void {
  const circuit = queue.circuit!;
  circuit.lastTried = position;
  circuit.nextProbeMs = timeMs + Math.min(CIRCUIT_PAUSE_MS * 2 ** circuit.probes, CIRCUIT_PAUSE_MAX_MS);
  circuit.probes++;
  // The next probe may already have its message and consumer.
  circuit.heldUntilMs = circuit.nextProbeMs;
  if (version === VERSIONS.v71 && !consumer.isPseudo) moveToBackForProbes(queue, consumer);
}

/**
 * Called in logs of version 71 when the consumer has got a probe. All others come before its next one. A busy consumer keeps its position,
 * and one that connects again joins at the end.
 */
function moveToBackForProbes(queue: QueueState, consumer: QueueConsumer): void {
  const { failures, isOpen } = queue.circuit!;
  if (isOpen) for (const { serial } of consumersInOrder(queue)) if (!failures.has(serial)) failures.set(serial, 0);
  const count = failures.get(consumer.serial);
  failures.delete(consumer.serial);
  if (count !== undefined) failures.set(consumer.serial, count);
}

/**
 * The oldest new message or, while the circuit is open, in turns the newest and the oldest one, because invalid messages often stand together.
 * If there is none: the next one after the last probe, or else the first one. A deferred message may be a retry that a worker has
 * published, and probes would use up the attempts of its job. So it is new here only if the last probe was requeued.
 */
export function nextProbeMessage({ timeMs, version }: ShardState, queue: QueueState): number {
  const { messages, circuit, grouped } = queue;
  const { isOpen, probes, lastTried } = circuit!;
  // The list of a queue with groups does not tell where its new messages begin.
  const isGrouped = grouped !== undefined && version >= VERSIONS.v72;
  const [head, tail] = [isGrouped ? messages.leastWanted : messages.head, messages.tail];
  const isNewest = isOpen && probes % 2 === 0;
  const sparesDeferred = !messages.has(lastTried) || !wasTried(queue, lastTried);
  const mayTry = (position: number, isNew: boolean): boolean => {
    if (!messages.isReady(position) && !(isGrouped && isOpen && followsFailed(queue, position))) return false;
    const chunk = messages.chunkOfHeld(position);
    const { times, counts, deferrals } = chunk.storage!;
    const i = chunk.slotOf(position);
    // Expired messages are still there if there is no room for dead letters.
    if ((times?.[i] ?? NEVER) <= timeMs) return false;
    return !isNew || (counts[i] === 0 && !(sparesDeferred && deferrals?.[i] === WAS_DEFERRED));
  };
  for (let i = 0; i < Math.min(tail - head, SEARCH_MAX); i++) {
    const position = isNewest ? tail - 1 - i : head + i;
    if (mayTry(position, true)) return position;
  }
  // The message after one that has left may be its retry.
  if (version >= VERSIONS.v72 && !messages.has(lastTried)) return messages.firstReady;
  // Messages and consumers both take turns, so a good message could meet the same broken consumer in each round. A repeated probe shifts
  // the rounds. Square numbers have no period that a round could share.
  const isRepeated = version >= VERSIONS.v72 && isOpen && probes > FAILED_PROBES && Number.isInteger(Math.sqrt(probes));
  if (isRepeated && mayTry(lastTried, false)) return lastTried;
  const end = Math.min(tail, lastTried + SEARCH_MAX);
  for (let position = lastTried + 1; position < end; position++) if (mayTry(position, false)) return position;
  return messages.firstReady;
}

/**
 * Whether the message waits only because earlier ones of its group, which have all been tried, take the free places. If these are invalid, no
 * other probe could close the circuit.
 */
function followsFailed(queue: QueueState, position: number): boolean {
  const { turns, messages, config, queuedIds } = queue;
  if (config.groupConcurrency === undefined || !messages.isBehind(position)) return false;
  const chunk = messages.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  const turn = turns!.turnWith(chunk, i);
  if (turn === undefined || chunk.storage!.needAt(i) !== '' || queuedIds?.isFollower(position)) return false;
  if (!turn.offered.some(other => messages.isReady(other)) || !turns!.isOpen(turn, position)) return false;
  for (let previous = position, step = 0; step < SEARCH_MAX; step++) {
    const later = messages.chunkOfHeld(previous);
    previous = later.storage!.messageGroups!.previous.at(later.slotOf(previous));
    if (wasTried(queue, previous)) return true;
    // A delayed message takes no place in its group, so later ones pass it.
    if (!messages.isDelayed(previous)) break;
  }
  return false;
}

/** Whether a consumer has returned the message. */
function wasTried({ messages }: QueueState, position: number): boolean {
  const chunk = messages.chunkOfHeld(position);
  return chunk.storage!.counts[chunk.slotOf(position)]! > 0;
}

/** A consumer that has not failed too often comes first. If the probes that confirm an outage have not helped, all consumers take turns. */
export function consumerForProbe(state: ShardState, queue: QueueState, mayTake: (one: QueueConsumer) => boolean) {
  const { isOpen, failures, probes } = queue.circuit!;
  const isForAll = isOpen && probes >= FAILED_PROBES && state.version >= VERSIONS.v71;
  const sound = isLimiting(queue.circuit!)
    ? firstInOrder(queue, one => mayTake(one) && !isHalfOpen(queue, one))
    : undefined;
  if (sound !== undefined && !isForAll) return sound;
  const hasTurn = (one: QueueConsumer): boolean => isForAll || isHalfOpen(queue, one);
  if (state.version >= VERSIONS.v72 && (isForAll || failures.size > 0)) {
    // The number of the probe selects the consumer, so one that connects again loses no turn. A busy one leaves it to the next.
    const able = [...(queue.consumers?.values() ?? [])].filter(one => one.isConsuming && hasTurn(one));
    const at = probes % Math.max(1, able.length);
    return findConsumer(queue, [...able.slice(at), ...able.slice(0, at)], mayTake);
  }
  if (failures.size === 0) return sound;
  const line = Array.from(failures.keys(), serial => queue.consumers!.get(serial)!);
  return findConsumer(queue, line, one => hasTurn(one) && mayTake(one)) ?? sound;
}
