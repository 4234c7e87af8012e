import type { QueueId } from '../../../lib/ids.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { hasGroup } from '../../commands/group-number.ts';
import { HELD_GROUPS_MAX } from '../../commands/limits.ts';
import { NEVER } from '../../commands/shard-time.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { HeldMessageGroups } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { pauseOffered, updateOffersAt } from '../waiting/message-group-turns.ts';
import { takeTurnOf } from '../waiting/waiting.ts';

/**
 * The rules for groups of a queue that has moved and left messages behind (R33). A group with messages in the old shard waits in the new one
 * until these are gone. The old shard takes no new messages, so the list of these groups only shrinks. The same applies to groups whose new
 * messages go to another partition of a queue with `x-parts` (R34).
 */

/** The message groups that the queue would leave behind. Undefined: more than the maximum. */
export const groupsLeft = ({ grouped }: QueueState): readonly number[] | undefined =>
  grouped === undefined ? [] : grouped.groupsUpTo(HELD_GROUPS_MAX);

/** Called when the queue has come here, or was restored. */
export function restoreHeldMessageGroups({ grouped, totals }: QueueState): void {
  if (grouped === undefined || totals === undefined) return;
  const { elsewhere, heldFrom = new Map<QueueId, HeldMessageGroups>() } = totals;
  const lists = [...heldFrom.values()].map(({ groups }) => groups);
  if (elsewhere !== undefined) lists.push(elsewhere.heldGroups);
  const known = lists.filter(list => list !== undefined);
  grouped.heldGroups = known.length < lists.length ? undefined : new Set(known.flat());
}

/** Called when the old shard has reported its numbers. */
export function holdMessageGroups(state: ShardState, queue: QueueState): void {
  const { grouped } = queue;
  const before = grouped?.heldGroups;
  restoreHeldMessageGroups(queue);
  const now = grouped?.heldGroups;
  if (now === undefined) return;
  reached(before === undefined ? 'shard.groups-held' : 'shard.held-groups-told');
  // Until now, nothing was delivered, and the first message of each group was ready.
  // The list of another partition grows when a deferred message joins its group there.
  const reported = state.version >= VERSIONS.v72 ? new Set([...(before ?? []), ...now]) : (before ?? now);
  for (const messageGroup of [...reported].flatMap(held => grouped!.groupsOf(held))) {
    const isHeld = hasGroup(now, messageGroup);
    if (isHeld && hasGroup(before, messageGroup)) continue;
    const head = grouped!.headOf(messageGroup)!;
    if (queue.turns !== undefined) updateOffersAt(state, queue, head);
    else if (isHeld) pauseOffered(state, queue, messageGroup, NEVER);
    else takeTurnOf(state, queue, head);
  }
  state.pending.touch(queue);
}
