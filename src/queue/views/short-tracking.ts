import { resultsId } from '../commands/histories.ts';
import type { ShortWindow } from '../rules/arriving/deduplication.ts';
import type { ShardState } from '../state/shard-state.ts';

/** The queues that forget ends or results before the time of `x-track`, because they have as many as `x-track-max` allows. */
export function* shortTracking({ queues, histories, timeMs }: ShardState): Generator<ShortWindow> {
  for (const { id, config, tracking } of queues.values()) {
    const { vhost, name, track } = config;
    if (track === undefined || tracking === undefined) continue;
    const results = histories.get(resultsId(id));
    const isFull = results !== undefined && results.messages.ready >= track.idsMax;
    const resultsSinceMs = isFull ? results.messages.headExpiryMs - track.ms : 0;
    const sinceMs = Math.max(resultsSinceMs, tracking.ends.knownSinceMs(timeMs, track) ?? 0);
    if (sinceMs > 0)
      yield { vhost, name, wantedMs: track.ms, idsMax: track.idsMax, knownMs: Math.max(0, timeMs - sinceMs) };
  }
}
