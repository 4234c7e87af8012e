import { hasUsedOwnAttempts } from '../../../message/own-retries.ts';
import { keepsAtLimit } from '../../commands/queue-config.ts';
import type { SettleTerms } from '../../commands/settle-terms.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { ShardState } from '../../state/shard-state.ts';
import type { HeldMessage } from './circuit-breaker.ts';

/** Whether a job that has failed for good stays in its queue until an operator retries or removes it. An expired job never stays. */
export function staysOnHold(state: ShardState, held: HeldMessage, isRejected: boolean, terms: SettleTerms): boolean {
  const isExpired = (held.chunk.storage!.times?.[held.i] ?? NEVER) <= state.timeMs;
  return !isExpired && (holdsItsGroup(held, isRejected) || wouldBeLost(held, isRejected, terms));
}

/** Whether the queue wants the job's group to wait for it. An operator who rejects a job wants it removed. */
function holdsItsGroup({ consumer, chunk, i }: HeldMessage, isRejected: boolean): boolean {
  if (!consumer.queue!.config.holdsFailed || (isRejected && consumer.state === 'operator')) return false;
  return chunk.storage!.messageGroupOf(i) !== 0;
}

/** Whether the queue has no target for a job that must not be dropped: its worker says so, or it has used attempts of its own. */
function wouldBeLost(
  { consumer, chunk, i }: HeldMessage,
  isRejected: boolean,
  { keepsJob = false }: SettleTerms,
): boolean {
  const { config } = consumer.queue!;
  if (isRejected) return keepsJob && config.deadLetter === undefined;
  const isUsedUp = hasUsedOwnAttempts(chunk.storage!.ownRetriesAt(i), chunk.storage!.countedFailuresAt(i) + 1);
  return (keepsJob || isUsedUp) && !keepsAtLimit(config);
}
