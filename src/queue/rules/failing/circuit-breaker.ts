import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { isSingleAttempt } from '../../../message/own-retries.ts';
import { Settlement } from '../../commands/commands.ts';
import {
  CIRCUIT_OPEN_MAX_MS,
  CIRCUIT_PAUSE_MAX_MS,
  CIRCUIT_PAUSE_MS,
  CIRCUIT_PAUSE_SHARE,
  CIRCUIT_ROW_MAX,
} from '../../commands/limits.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { type Circuit, NO_PROBE } from '../../state/circuit.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { hasFailed } from './retry-pause.ts';

/**
 * The circuit breaker of a queue (`docs/reference/retries.md`). Invalid messages fail again, and other messages succeed; anything else is an
 * outage. The row has the messages that have failed their first attempt since the last success. N is the number in the settings.
 *
 * 1. The circuit opens when the row has N messages, or when one of several in the row would reach the delivery limit.
 * 2. An open circuit delivers only probes (`probes.ts`). Their failures do not count, and no failure takes a message to the limit. A probe joins
 *    the row, which tells it from the messages that consumers had before.
 * 3. A successful probe closes the circuit. Another success removes one message from the row, and closes the circuit if fewer than N are left.
 * 4. A new probe that fails, or a failed one that succeeds, shows an outage: the failures of the row are forgiven, and it stays empty.
 * 5. A consumer that has added N messages to rows without a success of its own is half-open: it gets only probes.
 * 6. A job with a single attempt, by its own limit or the queue's, counts like any other, but its failure is never excused.
 */

/** A message that a consumer holds, in slot `i` of its chunk. */
export interface HeldMessage {
  readonly consumer: QueueConsumer;
  readonly chunk: ReferenceChunk;
  readonly i: number;
}

/** An attempt that a worker has ended. */
export interface Attempt extends HeldMessage {
  /** `settle` is a success. */
  readonly outcome: Settlement;
  /** The message leaves the queue, although the attempt may have failed. */
  readonly isAcknowledged: boolean;
  /** The message reaches the delivery limit if the attempt counts. */
  readonly isLast: boolean;
}

/** The failures of one endpoint among many say nothing about the others. */
export const isOfOneEndpoint = ({ consumer, outcome }: Attempt): boolean =>
  hasFailed(outcome) && consumer.role.hasManyEndpoints;

/** Operators do not process the messages that they take. */
export const isWatchedByCircuit = (attempt: Attempt): boolean =>
  attempt.consumer.queue!.circuit !== undefined && attempt.consumer.state !== 'operator' && !isOfOneEndpoint(attempt);

/** Whether the consumer gets only probes. */
export const isHalfOpen = ({ circuit, config }: QueueState, { serial }: QueueConsumer): boolean =>
  circuit !== undefined && (circuit.failures.get(serial) ?? 0) >= config.circuitBreaker!;

/** While the circuit is open, all consumers get probes, so none of them is listed. */
export const halfOpenConsumers = (queue: QueueState): QueueConsumer[] =>
  queue.circuit === undefined || queue.circuit.isOpen
    ? []
    : [...(queue.consumers?.values() ?? [])].filter(consumer => isHalfOpen(queue, consumer));

/** The half-open consumers that have also failed a probe. The others may only have been the first to meet an outage. */
export const failingConsumers = (queue: QueueState): QueueConsumer[] =>
  halfOpenConsumers(queue).filter(({ serial }) => queue.circuit!.failures.get(serial)! > queue.config.circuitBreaker!);

/** After a day, failures count again, so that invalid messages leave in the end. */
const hasPatience = ({ timeMs }: ShardState, { openSinceMs }: Circuit): boolean =>
  timeMs < openSinceMs + CIRCUIT_OPEN_MAX_MS;

const allowsOneAttempt = ({ version }: ShardState, { config }: QueueState): boolean =>
  config.deliveryLimit === 0 && version >= VERSIONS.v2_0_0;

/** Whether the consumer is notified that its failures do not count. A shovel would pass the header on with the message. */
export function isFreeProbe(state: ShardState, consumer: QueueConsumer): boolean {
  const queue = consumer.queue!;
  if (queue.circuit === undefined || consumer.state === 'operator' || consumer.role.isInNode) return false;
  if (allowsOneAttempt(state, queue)) return false;
  return queue.circuit.isOpen ? hasPatience(state, queue.circuit) : isHalfOpen(queue, consumer);
}

/**
 * Whether this failure adds its message to the row. An acknowledged one cannot repeat, so it is the first even after a crash. Published
 * retries never reach the delivery limit, so they fill a row that has several jobs instead.
 */
function joinsRow({ row, isOpen }: Circuit, { chunk, i, isAcknowledged }: Attempt): boolean {
  const storage = chunk.storage!;
  if (storage.retriesAt(i) > 0 && row.size < 2) return false;
  const isFirst = isAcknowledged || storage.countedFailuresAt(i) === 0;
  return isFirst && !row.has(chunk.positionAt(i)) && (!isOpen || hasCapacity(row));
}

/** The row of an open circuit grows until it is forgiven, or full. */
const hasCapacity = ({ size }: Circuit['row']): boolean => size > 0 && size < CIRCUIT_ROW_MAX;

/** Whether this failure opens the closed circuit. */
function opens({ circuit, config }: QueueState, attempt: Attempt): boolean {
  const joins = joinsRow(circuit!, attempt);
  const size = circuit!.row.size + (joins ? 1 : 0);
  const isInRow = joins || circuit!.row.has(attempt.chunk.positionAt(attempt.i));
  return size >= config.circuitBreaker! || (attempt.isLast && isInRow && size > 1);
}

/** How the attempt counts for its message. Changes nothing. */
export function excused(state: ShardState, attempt: Attempt): Settlement {
  const { consumer, chunk, i, outcome, isLast } = attempt;
  const queue = consumer.queue!;
  const circuit = queue.circuit!;
  const isSingle = allowsOneAttempt(state, queue) || isSingleAttempt(chunk.storage!.ownRetriesAt(i));
  if (!hasFailed(outcome) || isSingle) return outcome;
  if (circuit.isOpen) {
    const counts = !hasPatience(state, circuit) || (joinsRow(circuit, attempt) && !isLast);
    return counts ? outcome : Settlement.released;
  }
  // The message returns without a delay, so another consumer can take it.
  if (isHalfOpen(queue, consumer)) return Settlement.spared;
  return isLast && opens(queue, attempt) ? Settlement.released : outcome;
}

/** Lets the circuit learn from the attempt. The queue's page must have been touched. */
export function learnForCircuit(state: ShardState, attempt: Attempt): void {
  const { consumer, chunk, i, outcome } = attempt;
  const queue = consumer.queue!;
  const circuit = queue.circuit!;
  const position = chunk.positionAt(i);
  const isProbe = circuit.isOpen && circuit.row.has(position);
  const isNew = chunk.storage!.counts[i] === 0 && chunk.storage!.retriesAt(i) === 0;
  const { nextProbeMs } = circuit;
  if (isProbe && (isNew ? hasFailed(outcome) : outcome === Settlement.settle)) forgiveRow(state, queue);
  if (outcome === Settlement.settle && circuit.isOpen && circuit.row.size === 0) forgiveRetries(state, queue);
  if (outcome === Settlement.settle) succeeded(queue, consumer, isProbe);
  else if (hasFailed(outcome)) failed(state, queue, attempt);
  // Only a probe that may have failed needs a pause after it.
  const isHarmless = outcome === Settlement.neutral || (outcome === Settlement.settle && !circuit.isOpen);
  if (isHarmless && position === circuit.lastTried) circuit.nextProbeMs = 0;
  // Another consumer may wait for the probe, and a settlement serves the queue only if its own consumer can take a message.
  if (circuit.nextProbeMs < nextProbeMs) state.pending.touch(queue);
}

function succeeded(queue: QueueState, consumer: QueueConsumer, isProbe: boolean): void {
  const circuit = queue.circuit!;
  const { row } = circuit;
  circuit.failures.delete(consumer.serial);
  // The service may have accepted this call before the outage.
  if (circuit.isOpen && !isProbe && row.size > queue.config.circuitBreaker!) row.delete(row.keys().next().value!);
  else {
    if (circuit.isOpen) circuit.nextProbeMs = 0;
    if (row.size > 0) row.clear();
    circuit.openSinceMs = 0;
  }
}

function failed({ timeMs }: ShardState, queue: QueueState, attempt: Attempt): void {
  const circuit = queue.circuit!;
  const { row, failures } = circuit;
  const { serial } = attempt.consumer;
  const position = attempt.chunk.positionAt(attempt.i);
  if (circuit.isOpen) {
    if (joinsRow(circuit, attempt)) row.set(position, 0);
    return;
  }
  if (isHalfOpen(queue, attempt.consumer)) {
    if (position === circuit.lastTried) {
      failures.set(serial, queue.config.circuitBreaker! + 1);
      circuit.lastTried = NO_PROBE;
    }
    // Other consumers can take the message before the next probe.
    circuit.nextProbeMs = timeMs + CIRCUIT_PAUSE_MS;
    return;
  }
  const isOpening = opens(queue, attempt);
  if (joinsRow(circuit, attempt)) {
    row.set(position, 0);
    if (attempt.chunk.storage!.retriesAt(attempt.i) === 0) failures.set(serial, (failures.get(serial) ?? 0) + 1);
  }
  if (!isOpening) return;
  reached('shard.circuit-opened');
  // Probes that half-open consumers have failed may have met the outage.
  for (const [other, count] of failures) failures.set(other, Math.min(count, queue.config.circuitBreaker!));
  circuit.openSinceMs = timeMs;
  circuit.nextProbeMs = 0;
  // The first probe is the newest message.
  circuit.probes += circuit.probes % 2;
}

function forgiveRow({ tracker }: ShardState, { circuit, messages }: QueueState): void {
  for (const position of circuit!.row.keys()) {
    if (!messages.has(position)) continue;
    const chunk = messages.chunkOfHeld(position);
    tracker.touch(chunk);
    const i = chunk.slotOf(position);
    chunk.storage!.pardonColumn()[i] = chunk.storage!.counts[i]!;
  }
  circuit!.row.clear();
}

/** Called when an outage ends. The jobs of the row and the probes may have new messages by now, whose attempts are first ones again. */
function forgiveRetries({ tracker }: ShardState, { messages }: QueueState): void {
  for (const chunk of messages.chunks!.values()) {
    if (chunk.storage?.retries === undefined) continue;
    tracker.touch(chunk);
    messages.forgetRetries(chunk);
  }
}

/** Called when the message at `position` was delivered as a probe. */
export function probeDelivered({ timeMs }: ShardState, queue: QueueState, position: number): void {
  const circuit = queue.circuit!;
  if (circuit.isOpen && hasCapacity(circuit.row)) circuit.row.set(position, 0);
  circuit.lastTried = position;
  circuit.probes++;
  const shareMs = circuit.isOpen ? Math.floor((timeMs - circuit.openSinceMs) * CIRCUIT_PAUSE_SHARE) : 0;
  circuit.nextProbeMs = timeMs + Math.min(Math.max(shareMs, CIRCUIT_PAUSE_MS), CIRCUIT_PAUSE_MAX_MS);
  // The next probe may already have its message and consumer.
  circuit.heldUntilMs = circuit.nextProbeMs;
}
