import { HELD_GROUPS_MAX } from '../../commands/limits.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { QueueState } from '../../state/queue-state.ts';

/**
 * Whether more than `HELD_GROUPS_MAX` of the groups that fulfil the condition have delayed messages. If these groups got another shard or
 * partition, that one would deliver nothing until the messages are due (R33, R34).
 */
export function hasManyDelayedGroups({ grouped }: QueueState, isMeant = (_messageGroup: number) => true): boolean {
  if (grouped === undefined || Math.min(grouped.groupCount, grouped.delayed) <= HELD_GROUPS_MAX) return false;
  const found = new Set<number>();
  for (const chunk of grouped.chunks!.values()) {
    // The messages of earlier generations were purged.
    if (chunk.generation !== grouped.generation) continue;
    const storage = chunk.storage!;
    for (let slot = 0; slot < chunk.slots; slot++) {
      const messageGroup = storage.states[slot] === ReferenceState.delayed ? storage.messageGroupOf(slot) : 0;
      if (messageGroup !== 0 && isMeant(messageGroup) && found.add(messageGroup).size > HELD_GROUPS_MAX) return true;
    }
  }
  return false;
}
