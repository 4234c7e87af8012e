import type { Digest } from '../../../lib/digest.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { Settlement } from '../../commands/commands.ts';
import type { SettleTerms } from '../../commands/settle-terms.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { replacedByFollower } from '../arriving/last-messages.ts';
import { countWork } from '../failing/canary.ts';
import { isOfOneEndpoint, isWatchedByCircuit, learnForCircuit } from '../failing/circuit-breaker.ts';
import { suspectSettled } from '../failing/isolation.ts';
import { trackDeparture, trackEnd, trackFailedAttempt } from '../remembering/tracking.ts';
import type { Fate } from './fate.ts';

/** Reports the end of an attempt to the isolation, the limits, the circuit breaker, the canary and the job's state. The message has not changed yet. */
export function reportFate(state: ShardState, fate: Fate, terms: SettleTerms): void {
  const { consumer, chunk, i, outcome } = fate;
  const queue = consumer.queue!;
  const isSuspect = consumer.suspects > 0 && chunk.storage!.isSuspect(i);
  if (isSuspect) suspectSettled(state, consumer, chunk, i);
  // A connection that holds a suspect returns the others unseen, once for each of its consumers.
  const isUnseenSuspect = isSuspect && outcome === Settlement.unseen && state.version >= VERSIONS.v1_1_0;
  const isUncalled = outcome === Settlement.released && terms.attempt === undefined && consumer.role.isWebhook;
  if (isUnseenSuspect || isUncalled) {
    // A message that no worker has run uses neither the rate nor the shared limit.
    if (isUnseenSuspect || isOfOneEndpoint(fate)) queue.pace?.stepBack(queue.config.rate);
    if (queue.permits !== undefined) queue.permits.returned++;
  }
  if (isWatchedByCircuit(fate)) learnForCircuit(state, fate);
  if (queue.canary !== undefined && consumer.state !== 'operator') countWork(state, queue, consumer, outcome);
  if (chunk.storage!.tracked !== undefined) trackFate(state, fate);
}

/** The tracked id of the job, if its worker has published a retry to the same queue. */
export const retriedIdOf = ({ isRetried, chunk, i }: Fate): Digest | undefined =>
  isRetried ? chunk.storage!.earlierIdOf(i) : undefined;

/** Records the fate for clients that ask for the state of the message. `giveUp` records dead letters, whatever their cause. */
export function trackFate(state: ShardState, fate: Fate): void {
  const { kind, consumer, chunk, i, countsAs, failure, explanation } = fate;
  const queue = consumer.queue!;
  const retried = retriedIdOf(fate);
  const keepsReason = kind === 'cancelled' && !fate.isAcknowledged && state.version >= VERSIONS.v2_0_0;
  if (retried !== undefined) trackFailedAttempt(state, queue, chunk, i, failure!, retried);
  if (kind === 'cancelled') trackDeparture(state, consumer, chunk, i, kind, keepsReason ? failure?.reason : undefined);
  else if (kind === 'replaced') trackDeparture(state, consumer, chunk, i, kind, replacedByFollower(queue, chunk, i));
  else if ((kind === 'requeued' || kind === 'on-hold') && failure !== undefined)
    trackFailedAttempt(state, queue, chunk, i, failure);
  else if (kind === 'acknowledged' && failure !== undefined) trackEnd(state, queue, chunk, i, 'rejected', failure);
  else if (kind === 'acknowledged') trackDeparture(state, consumer, chunk, i, countsAs, explanation);
}
