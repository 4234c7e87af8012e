import { ReferenceState } from '../pages/chunk-storage.ts';
import type { QueueState } from '../state/queue-state.ts';

/** The search ends after this number of messages. */
const SEARCH_MAX = 65_536;

/**
 * The positions of the failed messages that hold up a barrier, or the next message of an ordered group, while the circuit is open. In the old
 * shard of a moved queue, each of them holds up the new shard. If they are invalid, only an operator or the success of another message ends
 * that. Empty while a probe could still try a new message.
 */
export function blockingPositions({ circuit, messages, config, isSealed }: QueueState): number[] {
  if (circuit?.isOpen !== true || (messages.behind === messages.reserved && !isSealed)) return [];
  const failed = new Map<number, number[]>();
  const heldUp = new Set<number>();
  let searched = 0;
  for (const chunk of messages.chunks!.values()) {
    if (chunk.generation !== messages.generation || chunk.alive === 0) continue;
    if (searched >= SEARCH_MAX) break;
    searched += chunk.alive;
    const storage = chunk.storage!;
    for (let i = 0; i < chunk.slots; i++) {
      const [state, messageGroup] = [storage.states[i], storage.messageGroupOf(i)];
      if (state === ReferenceState.ready && storage.counts[i] === 0) return [];
      if (state === ReferenceState.gone || (messageGroup === 0 && !isSealed) || heldUp.has(messageGroup)) continue;
      const isInOrder = config.groupConcurrency === undefined || storage.barriers?.[i] === 1;
      if (state === ReferenceState.behind && isInOrder) heldUp.add(messageGroup);
      else if (storage.counts[i]! > 0) failed.getOrInsertComputed(messageGroup, () => []).push(chunk.positionAt(i));
    }
  }
  return [...(isSealed ? failed.keys() : heldUp)].flatMap(messageGroup => failed.get(messageGroup) ?? []);
}
