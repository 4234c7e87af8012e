import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { configOfDeadLetters, keepsLast, type QueueConfig } from '../../commands/queue-config.ts';
import { FULL_SHARE } from '../../state/canary-deployment.ts';
import { joinRing } from '../../state/consumers.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { changeDeduplication } from '../arriving/deduplication.ts';
import { changeLimit } from '../delivering/permits.ts';
import { endIsolation } from '../earlier/isolation-deadline.ts';
import { registerRelease } from '../failing/canary.ts';
import { restoreExpiries } from '../leaving/expiry-tracking.ts';
import { useOwnRepeats } from '../moving/partition-changes.ts';
import { restartIdleTime, scheduleDeadline } from '../next-deadline.ts';
import { changeTracking } from '../remembering/change-tracking.ts';
import { changeHistory } from '../remembering/history.ts';
import { endPauses } from '../waiting/delayed-messages.ts';
import { updateAllOffers } from '../waiting/message-group-turns.ts';
import { regroup } from '../waiting/regroup.ts';
import { changeRate, withSetRate } from './set-rate.ts';

/** Settings that the old shard of a queue ignores after the queue has moved. */
export const SEALED = { expiresMs: undefined, history: undefined, track: undefined } as const;

/**
 * Changes the settings of a queue, unless it has newer ones. Its name, owner and kind stay the same. Surplus messages are dropped in steps,
 * after consumers were served (`dropSurplus`). Messages keep their expiry, because their arrival times are not stored. The time without use
 * starts again.
 */
export function changeSettings(state: ShardState, queue: QueueState, settings: QueueConfig): void {
  const { config } = queue;
  const { revision = 0 } = settings;
  if (revision <= (config.revision ?? 0)) return;
  // A queue never becomes a stream, nor a stream a queue.
  if ((settings.stream === undefined) !== (config.stream === undefined)) return;
  reached('shard.settings-changed');
  state.tracker.touch(queue);
  if (queue.isolation !== undefined && settings.deliveryLimit === undefined) endIsolation(state, queue);
  const { vhost, name, autoDelete, exclusive, singleActive, maxPriority, defaultPriority, delays } = config;
  const { groupHeader } = config;
  const mayRegroup = queue.grouped !== undefined && state.version >= VERSIONS.changedGroups;
  const { groupConcurrency, fairTurns = false } = mayRegroup ? settings : config;
  const isRegrouped = groupConcurrency !== config.groupConcurrency || fairTurns !== (config.fairTurns ?? false);
  const order = { singleActive, maxPriority, defaultPriority, groupHeader, groupConcurrency, fairTurns };
  const kept = { vhost, name, autoDelete, exclusive, delays, ...order };
  queue.configure(withSetRate(queue, { ...settings, ...kept, ...(queue.isSealed && SEALED) }));
  if (isRegrouped) regroup(state, queue);
  if (settings.isPart === true) useOwnRepeats(state, queue, state.repeats);
  if (settings.expiresMs !== config.expiresMs) restartIdleTime(state, queue);
  changeDeduplication(state, queue, config.deduplication);
  // Messages may overtake others now, or no longer, so their expiries are listed again.
  if (keepsLast(config) !== keepsLast(queue.config)) restoreExpiries(state, queue);
  changeTracking(state, queue, config.track);
  changeRate(state, queue, config.rate);
  if (config.groupRate !== undefined && config.groupRate !== settings.groupRate) endPauses(state, queue);
  if (config.groupRate !== settings.groupRate) updateAllOffers(state, queue);
  // Half-open consumers may have left the service order.
  if (config.circuitBreaker !== settings.circuitBreaker) {
    for (const consumer of queue.consumers?.values() ?? []) joinRing(queue, consumer);
  }
  if (config.releaseStart === undefined)
    for (const consumer of queue.consumers?.values() ?? []) registerRelease(state, queue, consumer, FULL_SHARE);
  if (config.sharedLimit !== settings.sharedLimit) changeLimit(state, queue);
  redirectDeadLetters(state, queue);
  changeHistory(state, queue);
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
  state.hash.mixWide(revision);
}

/** Waiting dead letters go to the new target. If there is no new target, they still go to the last one. */
function redirectDeadLetters(state: ShardState, { id, config, deadLetters }: QueueState): void {
  const redirected = configOfDeadLetters(config);
  if (deadLetters === undefined || redirected === undefined) return;
  state.tracker.touch(deadLetters);
  deadLetters.config = redirected;
  state.effects.addDeadLetters(id);
}
