import { isAside, ReferenceState } from '../../pages/chunk-storage.ts';
import type { QueueState } from '../../state/queue-state.ts';

/**
 * Returns the positions of at most `countMax` messages that arrived up to the log entry `through`, and that no consumer has. In a queue with
 * groups, they are the last ones: removing the first ones would let consumers have the others, such as the final job of a batch.
 */
export function earlierMessages({ messages, grouped }: QueueState, through: number, countMax: number): number[] {
  const found: number[] = [];
  const inOrder = <Item>(items: Item[]): Item[] => (grouped === undefined ? items : items.reverse());
  for (const chunk of inOrder([...(messages.chunks?.values() ?? [])])) {
    if (chunk.alive === 0 || chunk.generation !== messages.generation) continue;
    const { states, entries } = chunk.storage!;
    const positions: number[] = [];
    for (let slot = 0; slot < chunk.slots; slot++) {
      if (states[slot] !== ReferenceState.ready && !isAside(states[slot]!)) continue;
      if (entries[slot]! <= through) positions.push(chunk.positionAt(slot));
      else if (!chunk.isMixed) break;
    }
    found.push(...inOrder(positions).slice(0, countMax - found.length));
    if (found.length === countMax) break;
  }
  return found;
}
