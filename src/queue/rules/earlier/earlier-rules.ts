import { offer } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import type { FailureRules } from '../failing/failure-rules.ts';
import { adoptHeldSuspects } from '../failing/isolation.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import {
  beforeJoiningGroup,
  consumerForProbe,
  holdsBack,
  nextProbeMessage,
  probeDelivered,
} from './earlier-circuit-breakers.ts';
import {
  flagsOf,
  hasSuspectOut,
  isFreeForSuspect,
  isolate,
  mayIsolate,
  restoreHolders,
  suspectDelivered,
} from './earlier-isolation.ts';

/** The rules for failing messages before version 73. */
export const EARLIER_RULES: FailureRules = {
  holdsBack,
  consumerForProbe,
  probeMessage: (state, queue, isReady) => (isReady ? nextProbeMessage(state, queue) : undefined),
  probeDelivered,
  mayIsolate,
  isolate,
  isIsolating: ({ isolation }) => isolation !== undefined,
  isFreeForSuspect,
  suspectDelivered,
  restoreHolders,
  flagsOf,
  // An end concerns only the message that the consumer has had longest.
  bearsEndAlone: () => true,
  beforeJoiningGroup,
  hasSuspectOut,
};

/** Called when the version reaches version 73. An open circuit stays open, and suspects stay suspects. The ramp-up and the deadline end. */
export function leaveEarlierRules(state: ShardState, queue: QueueState): void {
  const { circuit, config, consumers, messages, isolation } = queue;
  adoptHeldSuspects(state, queue);
  if (circuit === undefined && isolation === undefined && messages.suspects === 0) return;
  state.tracker.touch(queue);
  queue.isolation = undefined;
  if (circuit !== undefined) {
    circuit.window = 0;
    // The failures of an outage counted for consumers, too.
    for (const [serial, count] of circuit.failures)
      circuit.failures.set(serial, Math.min(count, config.circuitBreaker!));
  }
  for (const consumer of consumers?.values() ?? []) offer(state, consumer);
  state.pending.touch(queue);
  scheduleDeadline(state, queue);
}
