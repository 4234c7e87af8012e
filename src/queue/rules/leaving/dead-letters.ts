import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { DeadLetterEnd } from '../../commands/commands.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { closeDeadLetterBox } from '../managing/deletion.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { releaseDeadLetter } from './drop-reference.ts';

/** Removes the dead letters whose end the leader has learned. An earlier leader may have reported some of them before. */
export function deadLettersDone(state: ShardState, { queue: id, how, numbers }: CommandOf<'letters-done'>): void {
  const box = state.deadLetterBoxes.get(id);
  if (box === undefined) return;
  state.tracker.touch(box);
  let done = 0;
  for (const number of numbers) {
    const deadLetter = box.take(state.tracker, number);
    if (deadLetter === undefined) {
      reached('shard.letter-done-twice');
      continue;
    }
    releaseDeadLetter(state, deadLetter);
    done++;
    state.counters.dead--;
    if (how === DeadLetterEnd.delivered) state.counters.deadLettered++;
    else if (how === DeadLetterEnd.cycle) state.counters.cycled++;
    else state.counters.discarded++;
    state.hash.mix(number ^ how);
  }
  box.noteMovement(state, done);
  state.effects.addDeadLetters(id);
  const queue = state.queues.get(id);
  if (done > 0) state.effects.deadLettersEnded.push({ id, config: box.config, how, count: done });
  if (queue !== undefined) {
    if (done > 0) countEnds(state, queue, how, done);
    onDeadLettersFreed(state, queue);
  } else closeDeadLetterBox(state, box);
}

/** Called when there is new room for dead letters: expired and surplus messages can leave, and those after them are delivered. */
function onDeadLettersFreed(state: ShardState, queue: QueueState): void {
  scheduleDeadline(state, queue);
  const hasSurplus = state.version >= VERSIONS.liveSettings && queue.config.length !== undefined;
  const { ready, waiting } = queue.messages;
  const mayServe = state.version >= VERSIONS.v74 ? waiting > 0 : ready > 0 && queue.ringHead !== undefined;
  if (mayServe || hasSurplus) state.pending.touch(queue);
}

/** Called when a full box has not moved for a while. Consumers go on, because they can finish other messages, and publishes are refused. */
export function deadLettersStuck(state: ShardState, queue: QueueState): void {
  state.tracker.touch(queue.deadLetters!);
  queue.deadLetters!.movingUntilMs = 0;
  onDeadLettersFreed(state, queue);
}

/** Sets undeliverable dead letters aside, because others need the room. */
export function setDeadLettersAside(
  state: ShardState,
  { queue: id, cause, numbers }: CommandOf<'letters-aside'>,
): void {
  const box = state.deadLetterBoxes.get(id);
  if (box === undefined) return;
  state.tracker.touch(box);
  for (const number of numbers) {
    box.setAside(state.tracker, number, cause);
    state.hash.mix(number ^ cause);
  }
  reached('shard.letters-aside');
  box.noteMovement(state, numbers.length);
  state.effects.addDeadLetters(id);
  const queue = state.queues.get(id);
  if (queue !== undefined) onDeadLettersFreed(state, queue);
}

function countEnds(state: ShardState, queue: QueueState, how: DeadLetterEnd, count: number): void {
  state.tracker.touch(queue);
  const totals = state.totalsOf(queue);
  if (how === DeadLetterEnd.delivered) totals.deadLettered += count;
  else if (how === DeadLetterEnd.cycle) totals.cycled += count;
  else totals.dropped += count;
}

export function forgetDeadLetters(state: ShardState, { source, through }: CommandOf<'letters-over'>): void {
  const moved = [...state.movedHere]
    .map(({ repeats }) => repeats!.letters)
    .filter(deadLetters => deadLetters.knows(source));
  for (const deadLetters of [state.repeats.letters, ...moved]) {
    state.tracker.touch(deadLetters);
    deadLetters.addThrough(source, through);
  }
}
