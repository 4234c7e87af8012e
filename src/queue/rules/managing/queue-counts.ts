import { NEVER } from '../../commands/shard-time.ts';
import type { QueueState } from '../../state/queue-state.ts';
import { halfOpenConsumers } from '../failing/circuit-breaker.ts';
import { arrivalMs } from '../remembering/history-copies.ts';
import { withoutRelease } from '../waiting/needed-releases.ts';

export interface MessageCounts {
  readonly ready: number;
  readonly unacked: number;
  /** Delayed messages. */
  readonly resting: number;
}

export interface QueueCounts extends MessageCounts {
  /** The ready messages that cannot be delivered now, because they wait for others of their group. */
  readonly behind: number;
  /** The ready messages that need a release which no consumer has. */
  readonly withoutRelease: number;
  /** The number of delayed messages that wait for a retry. */
  readonly retrying: number;
  /** The number of delayed messages that are on hold. */
  readonly onHold: number;
  /** Groups that have messages. Undefined: the queue has no groups. */
  readonly groups: number | undefined;
  /** Including leases. */
  readonly consumers: number;
  /** The size of all messages, and the parts of it that are unacknowledged or delayed. */
  readonly bytes: number;
  readonly unackedBytes: number;
  readonly restingBytes: number;
  /** When the next delayed message is ready, or expires. */
  readonly restsUntilMs: number | undefined;
  /** When an operator paused the queue. Undefined: it is not paused. */
  readonly pausedSinceMs: number | undefined;
  /** The maximum number of deliveries per second. Undefined: there is no limit. */
  readonly rateLimit: number | undefined;
  /** When the rate allows the next message for which a consumer waits. Undefined: no consumer waits because of the rate. */
  readonly rateHoldsUntilMs: number | undefined;
  /** When the circuit breaker stopped the queue, because all messages failed. Undefined: the circuit is not open. */
  readonly circuitOpenSinceMs: number | undefined;
  /** Consumers that get only probes, because they failed while others succeeded. Undefined: there is no circuit breaker. */
  readonly consumersOnTrial: number | undefined;
  /** Dead letters that wait for their targets. */
  readonly deadLetters: number;
  /** The numbers of `HistoryCounts`. Undefined: the queue keeps no history. */
  readonly historyMessages: number | undefined;
  readonly historyBytes: number | undefined;
  readonly historyMemoryBytes: number | undefined;
  readonly historySinceMs: number | undefined;
  /** How far back the states of ended jobs, and the ids for deduplication reach. Undefined: there are none. */
  readonly statesSinceMs: number | undefined;
  readonly idsSinceMs: number | undefined;
}

/** The counts of a queue that was never used, which its shard does not know (R3). */
export const UNUSED: QueueCounts = {
  ready: 0,
  behind: 0,
  withoutRelease: 0,
  groups: undefined,
  unacked: 0,
  resting: 0,
  retrying: 0,
  onHold: 0,
  consumers: 0,
  bytes: 0,
  unackedBytes: 0,
  restingBytes: 0,
  restsUntilMs: undefined,
  pausedSinceMs: undefined,
  rateLimit: undefined,
  rateHoldsUntilMs: undefined,
  circuitOpenSinceMs: undefined,
  consumersOnTrial: undefined,
  deadLetters: 0,
  historyMessages: undefined,
  historyBytes: undefined,
  historyMemoryBytes: undefined,
  historySinceMs: undefined,
  statesSinceMs: undefined,
  idsSinceMs: undefined,
};

export function queueCounts(queue: QueueState, nowMs: number): QueueCounts {
  const { messages, consumerCount, pausedMs, deadLetters, config, pace, circuit } = queue;
  const history = queue.history && historyCounts(queue.history);
  return {
    ready: messages.waiting,
    behind: messages.behind - messages.reserved,
    withoutRelease: withoutRelease(queue),
    groups: queue.grouped?.groupCount,
    unacked: messages.unacked,
    resting: messages.delayed,
    retrying: messages.retrying,
    onHold: messages.onHold,
    consumers: consumerCount + queue.leaseCount,
    bytes: messages.readyBytes + messages.unackedBytes + messages.delayedBytes,
    unackedBytes: messages.unackedBytes,
    restingBytes: messages.delayedBytes,
    restsUntilMs: messages.delayed === messages.onHold ? undefined : messages.firstDueMs,
    pausedSinceMs: pausedMs,
    rateLimit: config.rate?.perSecond,
    rateHoldsUntilMs: pace === undefined || pace.heldUntilMs === NEVER ? undefined : pace.heldUntilMs,
    circuitOpenSinceMs: circuit?.isOpen ? circuit.openSinceMs : undefined,
    consumersOnTrial: circuit === undefined ? undefined : halfOpenConsumers(queue).length,
    deadLetters: deadLetters?.size ?? 0,
    historyMessages: history?.messages,
    historyBytes: history?.bytes,
    historyMemoryBytes: history?.memoryBytes,
    historySinceMs: history?.sinceMs,
    statesSinceMs: config.track && queue.tracking?.ends.oldestMs(nowMs, config.track),
    idsSinceMs: config.deduplication?.window && queue.idWindow?.oldestMs(nowMs, config.deduplication.window),
  };
}

/** Memory on each replica for one message of a history that is in no bundle. Its body is on disk (R15). */
export const MESSAGE_MEMORY_BYTES = 29;

/** The contents of a queue's history. */
export interface HistoryCounts {
  readonly messages: number;
  /** On the disk of each replica. */
  readonly bytes: number;
  readonly memoryBytes: number;
  /** Shard time at which the first message arrived. Undefined: the history is empty. */
  readonly sinceMs: number | undefined;
}

export const historyCounts = (history: QueueState): HistoryCounts => ({
  messages: history.messages.ready,
  bytes: history.messages.readyBytes,
  memoryBytes:
    (history.messages.ready - history.messages.bundled) * MESSAGE_MEMORY_BYTES +
    (history.messages.bundles?.memoryBytes ?? 0),
  sinceMs: history.messages.ready === 0 ? undefined : arrivalMs(history.messages, history.messages.head),
});
