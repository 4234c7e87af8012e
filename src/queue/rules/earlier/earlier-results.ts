import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';

/**
 * The age of a result follows from its expiry and `x-track`. Before version 74, a change of `x-track` left the expiries as they were. Such
 * results get the latest time at which their entries can have arrived.
 */
export function dateResults(state: ShardState, { messages, messageTtlMs }: QueueState): void {
  for (const chunk of messages.chunks?.values() ?? []) {
    const { storage } = chunk;
    if (storage?.times === undefined) continue;
    const before = storage.times;
    for (let slot = 0; slot < chunk.slots; slot++) {
      if (!messages.isReady(chunk.positionAt(slot))) continue;
      const [fromMs, toMs] = state.entryTimes.spanOf(storage.entries[slot]!, state.timeMs);
      if (before[slot]! >= fromMs + messageTtlMs && before[slot]! <= toMs + messageTtlMs) continue;
      state.tracker.touch(chunk);
      // A checkpoint may still contain the former column.
      if (storage.times === before) storage.times = before.slice();
      storage.times[slot] = toMs + messageTtlMs;
    }
  }
}
