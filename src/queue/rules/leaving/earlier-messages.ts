import { isAside, ReferenceState } from '../../pages/chunk-storage.ts';
import type { QueueState } from '../../state/queue-state.ts';

/** Returns the positions of at most `countMax` messages that arrived up to the log entry `through`, and that no consumer has. */
export function earlierMessages({ messages }: QueueState, through: number, countMax: number): number[] {
  const found: number[] = [];
  for (const chunk of messages.chunks?.values() ?? []) {
    if (chunk.alive === 0 || chunk.generation !== messages.generation) continue;
    const { states, entries } = chunk.storage!;
    for (let slot = 0; slot < chunk.slots; slot++) {
      if (found.length === countMax) return found;
      if (states[slot] !== ReferenceState.ready && !isAside(states[slot]!)) continue;
      if (entries[slot]! <= through) found.push(chunk.positionAt(slot));
      else if (!chunk.isMixed) break;
    }
  }
  return found;
}
