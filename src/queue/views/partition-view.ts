import type { QueueId } from '../../lib/ids.ts';
import type { CommandOf, KnownId, SessionPosition } from '../commands/command-table.ts';
import { HELD_GROUPS_MAX } from '../commands/limits.ts';
import type { PartitionNumbers } from '../commands/partition-numbers.ts';
import { hasManyDelayedGroups } from '../rules/moving/delayed-groups.ts';
import { hasAllCommands, remainingContent } from '../rules/moving/moving.ts';
import { encodeRepeats } from '../rules/moving/partition-changes.ts';
import { allIds } from '../rules/moving/remembered-ids.ts';
import type { HeldMessageGroups } from '../state/queue-totals.ts';
import type { ShardState } from '../state/shard-state.ts';

/** A partition of a queue, as far as it matters for a change of the number of partitions (R34). */
export interface PartitionState {
  readonly left: 'messages' | 'letters' | undefined;
  /** What counts for the length limit, which includes delayed messages. Other nodes know these fields by their names. */
  readonly ready: number;
  readonly readyBytes: number;
  /** Whether groups wait here for messages in other partitions. */
  readonly isHolding: boolean;
  readonly hasExclusive: boolean;
  readonly isPaused: boolean;
  /** Whether an operator has set the rate of the partition. */
  readonly hasOwnRate: boolean;
  /** Whether the partition knows repeats apart from other queues of its shard. */
  readonly isApart: boolean;
  /** The numbers of a partition with messages in the past only. */
  readonly totals?: PartitionNumbers | undefined;
}

/** Reads partitions of queues with `x-parts` for the leader of their shard. */
export class PartitionView {
  readonly #state: ShardState;

  constructor(state: ShardState) {
    this.#state = state;
  }

  of(id: QueueId): PartitionState {
    const queue = this.#state.queues.get(id);
    const { messages, totals, exclusiveConsumer, pausedMs, rateSet, repeats } = queue ?? {};
    return {
      left: queue && remainingContent(queue),
      ready: messages === undefined ? 0 : messages.waiting + messages.delayed,
      readyBytes: messages === undefined ? 0 : messages.readyBytes + messages.delayedBytes,
      isHolding: (totals?.heldFrom?.size ?? 0) > 0,
      hasExclusive: exclusiveConsumer !== undefined,
      isPaused: pausedMs !== undefined,
      hasOwnRate: rateSet !== undefined,
      isApart: queue === undefined || repeats !== undefined,
    };
  }

  /** The numbers of the partitions that have left this queue. */
  former(id: QueueId): PartitionNumbers | undefined {
    return this.#state.queues.get(id)?.totals?.former;
  }

  /** Partitions in which groups wait for messages of other partitions. */
  *holders(): Generator<{ readonly queue: QueueId; readonly from: QueueId; readonly held: HeldMessageGroups }> {
    for (const { id, totals } of this.#state.holders) {
      for (const [from, held] of totals?.heldFrom ?? []) yield { queue: id, from, held };
    }
  }

  /** Queues and partitions that deliver nothing because of groups in another shard. A moved queue counts only if delayed messages may be the cause. */
  *shut(): Generator<QueueId> {
    for (const { id, isShut, isSealed, totals } of this.#state.movedHere) {
      const isDraining =
        totals?.elsewhere !== undefined &&
        totals.elsewhere.heldGroups === undefined &&
        totals.elsewhere.resting <= HELD_GROUPS_MAX;
      if (isShut && !isSealed && !isDraining) yield id;
    }
  }

  /** Whether too many of the groups that fulfil the condition have delayed messages to get another partition. */
  hasManyDelayedGroups(id: QueueId, isMeant: (messageGroup: number) => boolean): boolean {
    const queue = this.#state.queues.get(id);
    return queue !== undefined && hasManyDelayedGroups(queue, isMeant);
  }

  haveArrived(sessions: readonly SessionPosition[]): boolean {
    return hasAllCommands(this.#state, sessions);
  }

  /** The message groups in this partition that fulfil the condition. */
  groups(id: QueueId, isMeant: (messageGroup: number) => boolean): Pick<CommandOf<'take-over'>, 'entry' | 'groups'> {
    const { queues, applied: entry } = this.#state;
    const { grouped } = queues.get(id) ?? {};
    return { entry, groups: grouped === undefined ? [] : grouped.groupsThat(isMeant, HELD_GROUPS_MAX) };
  }

  /** See `TakeOver`. */
  repeats(id: QueueId): Uint8Array {
    const queue = this.#state.queues.get(id);
    return queue === undefined ? new Uint8Array(0) : encodeRepeats(queue.repeats ?? this.#state.repeats);
  }

  /** The ids that the partition knows. Undefined: more than `max`. */
  ids(id: QueueId, max: number): readonly KnownId[] | undefined {
    const ids = allIds(this.#state, id, max);
    return ids.length > max ? undefined : ids;
  }
}
