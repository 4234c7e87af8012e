import { VERSIONS } from '../../../../src/lib/versions.ts';
import { Settlement } from '../../../../src/queue/commands/commands.ts';
import { CIRCUIT_OPEN_MAX_MS, CIRCUIT_PAUSE_MAX_MS, CIRCUIT_PAUSE_MS } from '../../../../src/queue/commands/limits.ts';
import { hasFailed } from '../../../../src/queue/rules/failing/retry-pause.ts';
import { firstSuspect } from './model-delays.ts';
import { available } from './model-message-groups.ts';
import { nextFor, reserved } from './model-needs.ts';
import type { ModelConsumer, ModelMessage, ModelQueue } from './model-state.ts';
import { canTake } from './model-turns.ts';

/** What a queue with a circuit breaker knows of its failures. */
export class ModelCircuit {
  /** Undefined: the circuit is not open. */
  openSinceMs: number | undefined;
  /** New messages that have failed since the last success; none once it is certain that there is an outage. */
  row: ModelMessage[] = [];
  /** Those of the row that failed while theirs was the only group. */
  readonly ofOnlyGroup = new Set<ModelMessage>();
  /** New messages that each consumer has failed since its last success. */
  readonly failures = new Map<ModelConsumer, number>();
  /** How many messages consumers may hold after an outage; 0: as many as they can. */
  window = 0;
  steadyUntilMs = 0;
  probes = 0;
  nextProbeMs = 0;
  lastTried: ModelMessage | undefined;

  get isLimiting(): boolean {
    return this.openSinceMs !== undefined || this.window > 0;
  }
}

/** The settings of the queue have changed. */
export function changeCircuit(queue: ModelQueue): void {
  queue.circuit = queue.config.circuitBreaker === undefined ? undefined : (queue.circuit ?? new ModelCircuit());
}

export const isHalfOpen = ({ circuit, config }: ModelQueue, consumer: ModelConsumer): boolean =>
  circuit !== undefined && (circuit.failures.get(consumer) ?? 0) >= config.circuitBreaker!;

/** Whether circuit breakers ignore the consumer. */
export const isExempt = ({ state }: Pick<ModelConsumer, 'state'>, version: number): boolean =>
  state === 'taker' || (state === 'getter' && version < VERSIONS.v0_4_0);

/** Whether the consumer may get a suspect outside a probe. */
export const mayBeAlone = (queue: ModelQueue, consumer: ModelConsumer, version: number): boolean =>
  queue.circuit?.isLimiting !== true &&
  consumer.held.size === 0 &&
  (version < VERSIONS.v0_4_0 || !isHalfOpen(queue, consumer));

const heldOf = ({ consumers }: ModelQueue): number => consumers.reduce((sum, one) => sum + one.held.size, 0);

/** Whether the queue gives the consumer probes only. */
export function isHeldBack(queue: ModelQueue, consumer: ModelConsumer): boolean {
  const { circuit } = queue;
  if (circuit === undefined) return false;
  const isFull = circuit.window > 0 && heldOf(queue) >= circuit.window;
  return circuit.openSinceMs !== undefined || isFull || isHalfOpen(queue, consumer);
}

/** The messages of which any may be a probe. In an open circuit, one may overtake those of its group if it has been tried, or they all have. */
export function mayBeTried(queue: ModelQueue, timeMs: number, version: number): readonly ModelMessage[] {
  const ready = available(queue, timeMs);
  const isOpen = queue.circuit?.openSinceMs !== undefined;
  if (!isOpen || queue.config.groupConcurrency === undefined || version < VERSIONS.v0_5_0) return ready;
  const isNext = ({ messageGroup, place, attempts, needs, isBarrier }: ModelMessage): boolean =>
    needs === '' &&
    !isBarrier &&
    ready.some(other => other.messageGroup === messageGroup) &&
    (attempts > 0 ||
      queue.ready.every(other => other.messageGroup !== messageGroup || other.place >= place || other.attempts > 0));
  return [...ready, ...queue.ready.filter(isNext)];
}

/** What the consumer gets as a probe. */
export const probeFor = (
  queue: ModelQueue,
  consumer: ModelConsumer,
  front: ModelMessage | undefined,
  timeMs: number,
): ModelMessage | undefined =>
  front ??
  nextFor(queue, consumer, undefined, timeMs) ??
  (consumer.held.size === 0 ? firstSuspect(queue, consumer) : undefined);

/** Consumers of which one gets a message as a probe now; none: it is not time for a probe. `front`: the first one for any consumer. */
export function trialists(
  queue: ModelQueue,
  front: ModelMessage | undefined,
  timeMs: number,
  version: number,
): ModelConsumer[] {
  const { circuit, ring, consumers } = queue;
  if (circuit === undefined || queue.isPaused || circuit.nextProbeMs > timeMs) return [];
  const mayTake = (one: ModelConsumer): boolean => canTake(one) && probeFor(queue, one, front, timeMs) !== undefined;
  // Without an outage, suspects come first.
  const isFree = (one: ModelConsumer): boolean =>
    canTake(one) && mayBeAlone(queue, one, version) && firstSuspect(queue, one) !== undefined;
  if (ring.some(isFree)) return [];
  if (circuit.openSinceMs !== undefined && version >= VERSIONS.v0_4_0) return consumers.filter(mayTake);
  const others = circuit.isLimiting ? ring.filter(one => mayTake(one) && !isHalfOpen(queue, one)) : [];
  return others.length > 0 ? others : consumers.filter(one => mayTake(one) && isHalfOpen(queue, one));
}

export function noteProbe(circuit: ModelCircuit, message: ModelMessage, timeMs: number): void {
  circuit.lastTried = message;
  circuit.nextProbeMs = timeMs + Math.min(CIRCUIT_PAUSE_MS * 2 ** circuit.probes, CIRCUIT_PAUSE_MAX_MS);
  circuit.probes++;
}

/** A consumer has done with the message. Returns how that counts for it; `isLast`: it would be given up. */
export function judge(
  consumer: ModelConsumer,
  message: ModelMessage,
  how: Settlement,
  isLast: boolean,
  isAcknowledged: boolean,
  timeMs: number,
  version: number,
): Settlement {
  const queue = consumer.queue!;
  const { circuit, config } = queue;
  if (circuit === undefined || isExempt(consumer, version)) return how;
  if (how === Settlement.settle) succeeded(queue, circuit, consumer, timeMs, version);
  const hasEnded = how === Settlement.lost || how === Settlement.ended || how === Settlement.spared;
  if (hasEnded && circuit.window > 1 && version >= VERSIONS.longJobs) circuit.window--;
  if (how === Settlement.neutral && circuit.lastTried === message) circuit.nextProbeMs = 0;
  if (!hasFailed(how)) return how;
  if (circuit.openSinceMs !== undefined) {
    if (circuit.probes >= 2 && circuit.lastTried === message) confirmOutage(circuit);
    if (circuit.row.length === 0) {
      return timeMs < circuit.openSinceMs + CIRCUIT_OPEN_MAX_MS ? Settlement.released : how;
    }
  }
  if (circuit.window > 1) {
    circuit.window--;
    circuit.steadyUntilMs = timeMs + CIRCUIT_PAUSE_MS;
    return Settlement.released;
  }
  const most = config.circuitBreaker!;
  const isOnly = version >= VERSIONS.v0_5_0 && isOnlyGroup(queue, message, timeMs);
  const ofGroup = (): number =>
    message.messageGroup === undefined || isOnly
      ? 0
      : circuit.row.filter(one => one.messageGroup === message.messageGroup && !circuit.ofOnlyGroup.has(one)).length;
  const mayJoin = message.attempts === message.pardons || (isAcknowledged && !circuit.row.includes(message));
  if (mayJoin && !message.hasOpened && ofGroup() < most / 2) {
    if (!circuit.row.includes(message)) circuit.row.push(message);
    if (isOnly) circuit.ofOnlyGroup.add(message);
    else circuit.ofOnlyGroup.delete(message);
    const count = (circuit.failures.get(consumer) ?? 0) + 1;
    circuit.failures.set(consumer, count);
    if (count === most) beginPauses(circuit, timeMs + CIRCUIT_PAUSE_MS);
  }
  const isTooEarly = isLast && circuit.row.includes(message) && circuit.row.length > Math.max(1, ofGroup());
  if (circuit.openSinceMs === undefined && (isTooEarly || circuit.row.length >= most)) {
    circuit.openSinceMs = timeMs;
    beginPauses(circuit, timeMs);
  }
  if (circuit.openSinceMs === undefined || version < VERSIONS.v0_5_0) return isTooEarly ? Settlement.released : how;
  for (const one of circuit.row) one.hasOpened = true;
  return isLast ? Settlement.released : how;
}

/** Whether the group of the message may have several out, and no other message is out or could be handed out. */
function isOnlyGroup(queue: ModelQueue, { messageGroup }: ModelMessage, timeMs: number): boolean {
  const held = queue.consumers.flatMap(one => [...one.held.values()]);
  const work = [...available(queue, timeMs), ...reserved(queue, timeMs), ...queue.suspects, ...held];
  return queue.config.groupConcurrency !== undefined && work.every(one => one.messageGroup === messageGroup);
}

function succeeded(
  queue: ModelQueue,
  circuit: ModelCircuit,
  consumer: ModelConsumer,
  timeMs: number,
  version: number,
): void {
  const wasOutage = circuit.openSinceMs !== undefined && circuit.row.length === 0;
  circuit.failures.delete(consumer);
  circuit.row = [];
  if (!circuit.isLimiting) return;
  const getters = queue.consumers.filter(one => one.state === 'getter' && !isExempt(one, version));
  const isWanted = queue.ring.length > 0 || getters.length > circuit.window;
  if (!isWanted || available(queue, timeMs).length + reserved(queue, timeMs).length === 0) circuit.window = 0;
  else if (wasOutage && version >= VERSIONS.longJobs) circuit.window = heldOf(queue) + 1;
  else if (wasOutage || (circuit.window > 0 && circuit.steadyUntilMs <= timeMs)) circuit.window++;
  circuit.openSinceMs = undefined;
  beginPauses(circuit, timeMs + CIRCUIT_PAUSE_MS);
}

function confirmOutage(circuit: ModelCircuit): void {
  for (const message of circuit.row) message.pardons = message.attempts;
  circuit.row = [];
  circuit.window = 0;
}

function beginPauses(circuit: ModelCircuit, nextProbeMs: number): void {
  circuit.probes = 0;
  circuit.nextProbeMs = nextProbeMs;
}
