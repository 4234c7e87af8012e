import { ByteReader, ByteWriter } from '../../../lib/bytes.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { CommandOf, KnownId } from '../../commands/command-table.ts';
import { withPartition } from '../../commands/partition-numbers.ts';
import { KnownDeadLetters } from '../../pages/known-dead-letters.ts';
import { KnownPublishes } from '../../pages/known-publishes.ts';
import type { KnownRepeats, QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { windowOf } from '../arriving/deduplication.ts';
import { refillWindow } from '../earlier/earlier-moves.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { holdMessageGroups } from './held-message-groups.ts';
import { allIds, withShiftedTimes } from './remembered-ids.ts';

/**
 * The rules for a partition of a queue with `x-parts` that takes over new messages from another partition, because the number of partitions has
 * changed (R34). Repeats of earlier messages now come here, so this partition must know them. Groups that have messages in the other partition
 * wait here.
 */
export function takeOver(state: ShardState, queue: QueueState, command: CommandOf<'take-over'>): undefined {
  const { from, step, entry, partCount, groups, repeats, ids, timeMs = state.timeMs, ended } = command;
  state.tracker.touch(queue);
  const totals = state.totalsOf(queue);
  const held = totals.heldFrom?.get(from);
  // A former leader of the other partition may tell an older list later, or that of a change that was given up.
  if (held === undefined || step > held.step || (step === held.step && entry >= held.entry)) {
    totals.heldFrom ??= new Map();
    if (groups?.length === 0) totals.heldFrom.delete(from);
    else totals.heldFrom.set(from, { step, entry, partCount, groups });
    updateHolders(state, queue);
    holdMessageGroups(state, queue);
  }
  if (repeats.length > 0) learnRepeats(state, queue, repeats);
  if (ids.length > 0) learnIds(state, queue, withShiftedTimes(ids, state.timeMs - timeMs));
  if (ended !== undefined) totals.former = withPartition(ended, totals.former);
  state.hash.mixWide(entry);
}

/** Called when the list of message groups has changed, or was restored. */
export function updateHolders(state: ShardState, queue: QueueState): void {
  if ((queue.totals?.heldFrom?.size ?? 0) > 0) state.holders.add(queue);
  else state.holders.delete(queue);
}

/**
 * Gives a partition tables of its own. A table of the shard would also know messages that another queue of the shard has had, while the
 * partition of this queue that they were for is elsewhere and has not. `from`: the tables that the queue has used as a whole.
 */
export function useOwnRepeats(state: ShardState, queue: QueueState, from?: KnownRepeats): KnownRepeats {
  if (queue.repeats !== undefined) return queue.repeats;
  const own = { letters: new KnownDeadLetters(queue.id), publishes: new KnownPublishes(queue.id) };
  state.tracker.touch(own.letters);
  state.tracker.touch(own.publishes);
  queue.repeats = own;
  state.movedHere.add(queue);
  if (from !== undefined) learnRepeats(state, queue, encodeRepeats(from));
  return own;
}

/** The messages that a partition would recognise, for another partition. */
export function encodeRepeats({ letters, publishes }: KnownRepeats): Uint8Array {
  const out = new ByteWriter(1_024);
  letters.encode(out);
  publishes.encodeCompactly(out);
  return out.finish();
}

function learnRepeats(state: ShardState, queue: QueueState, bytes: Uint8Array): void {
  reached('shard.repeats-taken-over');
  const { letters, publishes } = useOwnRepeats(state, queue, state.repeats);
  state.tracker.touch(letters);
  state.tracker.touch(publishes);
  const from = new ByteReader(bytes);
  letters.learn(from);
  publishes.learn(from, state.applied);
}

/**
 * Adds the ids in the order of their arrival, which the window requires. Partitions keep the ids that they have handed over, so they may get them
 * back.
 */
function learnIds(state: ShardState, queue: QueueState, ids: readonly KnownId[]): void {
  const { window } = queue.config.deduplication ?? {};
  if (window === undefined) return;
  const known = windowOf(state, queue);
  const unknown = ids.filter(({ digest }) => !known.knows(digest, state.timeMs, window));
  if (state.version >= VERSIONS.v74) known.merge(state.tracker, unknown, state.timeMs, window);
  else refillWindow(state, known, [...unknown, ...allIds(state, queue.id)], window);
  scheduleDeadline(state, queue);
}
