import { VERSIONS } from '../../../../src/lib/versions.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { CIRCUIT_OPEN_MAX_MS } from '../../../../src/queue/commands/limits.ts';
import { hasFailed } from '../../../../src/queue/rules/failing/retry-pause.ts';
import { firstSuspect, suspectsFor } from './model-delays.ts';
import { available, membersOf } from './model-message-groups.ts';
import { nextFor, reserved, suits } from './model-needs.ts';
import type { ModelConsumer, ModelMessage, ModelQueue } from './model-state.ts';
import { canTake } from './model-turns.ts';

/** As documented: see docs/reference/retries.md. */
export const pauseAfter = (openMs: number): number => Math.min(60_000, Math.max(5_000, Math.floor(openMs / 10)));

/** What a queue with a circuit breaker knows of its failures. */
export class ModelCircuit {
  /** Undefined: the circuit is not open. */
  openSinceMs: number | undefined;
  /** Messages that have failed their first attempt since the last success, and probes; none once a probe has shown an outage. */
  row: ModelMessage[] = [];
  /** First attempts that each consumer has failed since its last success. */
  readonly failures = new Map<ModelConsumer, number>();
  nextProbeMs = 0;
  lastTried: ModelMessage | undefined;
}

/** The settings of the queue have changed. */
export function changeCircuit(queue: ModelQueue): void {
  queue.circuit = queue.config.circuitBreaker === undefined ? undefined : (queue.circuit ?? new ModelCircuit());
}

export const isOpen = ({ circuit }: ModelQueue): boolean => circuit?.openSinceMs !== undefined;

export const isHalfOpen = ({ circuit, config }: ModelQueue, consumer: ModelConsumer): boolean =>
  circuit !== undefined && (circuit.failures.get(consumer) ?? 0) >= config.circuitBreaker!;

/** Whether circuit breakers ignore the consumer. */
export const isExempt = ({ state }: Pick<ModelConsumer, 'state'>): boolean => state === 'operator';

/** Whether the queue gives the consumer probes only. */
export const isHeldBack = (queue: ModelQueue, consumer: ModelConsumer): boolean =>
  isOpen(queue) || isHalfOpen(queue, consumer);

/** A queue with a single attempt runs no message twice. */
export const excusesNothing = ({ config }: ModelQueue, version: number): boolean =>
  config.deliveryLimit === 0 && version >= VERSIONS.v2_0_0;

/** Whether the consumer is told that its failure would not count. */
export function isMarked(consumer: ModelConsumer, timeMs: number, version: number): boolean {
  const queue = consumer.queue!;
  if (isExempt(consumer) || excusesNothing(queue, version)) return false;
  return isOpen(queue) ? timeMs < queue.circuit!.openSinceMs! + CIRCUIT_OPEN_MAX_MS : isHalfOpen(queue, consumer);
}

const triesOf = ({ attempts, wasDeferred }: ModelMessage): number => attempts + (wasDeferred ? 1 : 0);

/** The least tried messages that the consumer may have. In an open circuit, one may overtake a message of its group that has been tried. */
export function mayBeTried(queue: ModelQueue, consumer: ModelConsumer, timeMs: number): readonly ModelMessage[] {
  const offered = [...available(queue, timeMs), ...reserved(queue, timeMs)];
  const mayPass = ({ messageGroup, place, isBarrier }: ModelMessage): boolean => {
    if (messageGroup === undefined || isBarrier || !offered.some(other => other.messageGroup === messageGroup))
      return false;
    const earlier = membersOf(queue, messageGroup).filter(
      other => other.place < place && (other.attempts > 0 || !queue.delayed.includes(other)),
    );
    return (earlier.sort((a, b) => a.place - b.place).at(-1)?.attempts ?? 0) > 0;
  };
  const isLiving = (one: ModelMessage): boolean => one.expiryMs > timeMs && suits(consumer, one);
  const sure = [...offered, ...suspectsFor(queue, consumer)].filter(isLiving);
  const passing = isOpen(queue) && queue.config.groupConcurrency !== undefined ? queue.ready.filter(mayPass) : [];
  const least = Math.min(...sure.map(triesOf));
  return [...sure, ...passing.filter(isLiving)].filter(one => triesOf(one) <= least);
}

/** The next message of the consumer. There is no probe without one. */
export const probeFor = (
  queue: ModelQueue,
  consumer: ModelConsumer,
  front: ModelMessage | undefined,
  timeMs: number,
): ModelMessage | undefined => front ?? nextFor(queue, consumer, undefined, timeMs) ?? firstSuspect(queue, consumer);

/** Consumers of which one gets a message as a probe now; none: it is not time for a probe. `front`: the first one for any consumer. */
export function trialists(queue: ModelQueue, front: ModelMessage | undefined, timeMs: number): ModelConsumer[] {
  const { circuit, ring, consumers } = queue;
  if (circuit === undefined || queue.isPaused || circuit.nextProbeMs > timeMs) return [];
  // Without an outage, suspects come first.
  if (ring.some(one => canTake(one) && !isHeldBack(queue, one) && firstSuspect(queue, one) !== undefined)) return [];
  const able = consumers.filter(one => canTake(one) && probeFor(queue, one, front, timeMs) !== undefined);
  return able.some(one => isHeldBack(queue, one)) ? able : [];
}

export function probeDelivered(circuit: ModelCircuit, message: ModelMessage, timeMs: number): void {
  const { openSinceMs, row } = circuit;
  if (openSinceMs !== undefined && row.length > 0 && !row.includes(message)) row.push(message);
  circuit.lastTried = message;
  circuit.nextProbeMs = timeMs + pauseAfter(timeMs - (openSinceMs ?? timeMs));
}

/** A consumer has done with the message. Returns how that counts for it; `isLast`: it would be given up. */
export function judge(
  consumer: ModelConsumer,
  message: ModelMessage,
  how: Settlement,
  isLast: boolean,
  isAcknowledged: boolean,
  timeMs: number,
): Settlement {
  const queue = consumer.queue!;
  const { circuit, config } = queue;
  if (circuit === undefined || isExempt(consumer)) return how;
  const isProbe = isOpen(queue) && circuit.row.includes(message);
  const showsOutage = message.attempts === 0 ? hasFailed(how) : how === Settlement.settle;
  if (isProbe && showsOutage) {
    for (const one of circuit.row) one.pardons = one.attempts;
    circuit.row = [];
  }
  if (how === Settlement.settle) succeeded(queue, circuit, consumer, isProbe);
  const isHarmless = how === Settlement.neutral || (how === Settlement.settle && !isOpen(queue));
  if (isHarmless && circuit.lastTried === message) circuit.nextProbeMs = 0;
  if (!hasFailed(how)) return how;
  const isFirst = (isAcknowledged || message.attempts === message.pardons) && !circuit.row.includes(message);
  if (circuit.openSinceMs !== undefined) {
    const joins = isFirst && circuit.row.length > 0;
    if (joins) circuit.row.push(message);
    return (joins && !isLast) || timeMs >= circuit.openSinceMs + CIRCUIT_OPEN_MAX_MS ? how : Settlement.released;
  }
  if (isHalfOpen(queue, consumer)) {
    if (circuit.lastTried === message) circuit.lastTried = undefined;
    circuit.nextProbeMs = timeMs + pauseAfter(0);
    return Settlement.spared;
  }
  if (isFirst) {
    circuit.row.push(message);
    circuit.failures.set(consumer, (circuit.failures.get(consumer) ?? 0) + 1);
  }
  const isOneOfSeveral = circuit.row.length > 1 && circuit.row.includes(message);
  if (circuit.row.length < config.circuitBreaker! && !(isLast && isOneOfSeveral)) return how;
  circuit.openSinceMs = timeMs;
  circuit.nextProbeMs = 0;
  return isLast ? Settlement.released : how;
}

function succeeded(queue: ModelQueue, circuit: ModelCircuit, consumer: ModelConsumer, isProbe: boolean): void {
  const isLate = isOpen(queue) && !isProbe && circuit.row.length > queue.config.circuitBreaker!;
  if (isOpen(queue) && !isLate) circuit.nextProbeMs = 0;
  circuit.failures.delete(consumer);
  circuit.row = isLate ? circuit.row.slice(1) : [];
  if (!isLate) circuit.openSinceMs = undefined;
}
