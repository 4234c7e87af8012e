import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { DeliveryRate, QueueConfig } from '../../commands/queue-config.ts';
import { NEVER } from '../../commands/shard-time.ts';
import { stepMsOf } from '../../state/pace.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { scheduleDeadline } from '../next-deadline.ts';

/** Sets the rate of a queue, whatever its settings say, or restores the rate of the settings. */
export function setRate(state: ShardState, queue: QueueState, perSecond: number): undefined {
  reached('shard.rate-set');
  state.tracker.touch(queue);
  // On the queue's page, this field follows the totals, which must exist.
  state.totalsOf(queue);
  const own = queue.rateSet === undefined ? queue.config.rate : queue.rateSet.own;
  queue.rateSet = perSecond === 0 ? undefined : { perSecond, own };
  queue.configure(withSetRate(queue, { ...queue.config, rate: own }));
  const { pace, config } = queue;
  if (pace !== undefined && config.rate !== undefined) {
    // The next message must not wait for the old rate.
    pace.nextMs = Math.min(pace.nextMs, state.timeMs + stepMsOf(config.rate.perSecond));
    pace.heldUntilMs = NEVER;
  }
  scheduleDeadline(state, queue);
  state.pending.touch(queue);
  state.hash.mixWide(queue.id);
}

/**
 * Called when the settings have changed. The next message waits at most one step of the new rate, although a burst at the old rate may have
 * used up hours.
 */
export function changeRate(
  state: ShardState,
  { pace, config: { rate } }: QueueState,
  before: DeliveryRate | undefined,
): void {
  if (pace === undefined || rate === undefined || state.version < VERSIONS.v71) return;
  if (rate.perSecond === before?.perSecond && rate.burst === before.burst) return;
  pace.nextMs = Math.min(pace.nextMs, state.timeMs + rate.burst * stepMsOf(rate.perSecond));
  pace.heldUntilMs = NEVER;
}

/** Settings of the queue with the rate that an operator has set. */
export function withSetRate({ rateSet }: QueueState, settings: QueueConfig): QueueConfig {
  if (rateSet === undefined) return settings;
  const { rate, rateMax = Number.POSITIVE_INFINITY } = settings;
  rateSet.own = rate;
  return { ...settings, rate: { perSecond: Math.min(rateSet.perSecond, rateMax), burst: rate?.burst ?? 1 } };
}
