import { reached } from '../../../lib/reached.ts';
import { Bundle } from '../../commands/bundle-format.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { isHistory, queueOfHistory } from '../../commands/histories.ts';
import { COPIED } from '../../pages/bundle-rows.ts';
import { ReferenceState } from '../../pages/chunk-storage.ts';
import type { ReferenceChunk } from '../../pages/reference-chunks.ts';
import { Bundles, PREPARED } from '../../state/bundles.ts';
import type { MessageList } from '../../state/message-list.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { dropReference } from '../leaving/drop-reference.ts';
import { scheduleDeadline } from '../next-deadline.ts';
import { entryOf, noteCopy } from './history-copies.ts';

/**
 * A reference for each message would limit streams and histories to the size of the memory. So the leader copies their old
 * messages into bundles, through the log (`cluster/shard/bundler.ts`), and the machine keeps one row for each bundle (R40).
 * To the journal, snapshots and standbys, a bundle is an ordinary body.
 *
 * 1. `prepare-bundles` ends the deliveries through the log. In a history, it also notes for each waiting job where its copy is.
 * 2. `bundle` replaces the oldest references.
 * 3. `open-bundle` brings the table of a bundle that retention reaches next, so that its messages are dropped one by one.
 *    Without the table, the bundle is dropped when its last message would be.
 *
 * This must hold:
 *
 * - The rows, and then the references, cover each offset from the head to the tail once. At least one reference follows the rows.
 * - Bundling changes no offset, time, byte or count.
 * - One entry adds a bundle and releases its originals.
 * - A command that is lost, repeated or late does no harm.
 */

/** The leader repeats this command until the stream is prepared. */
export function prepareBundles(state: ShardState, { queue: id }: CommandOf<'prepare-bundles'>): void {
  state.effects.addBundling(0);
  const stream = state.stored(id);
  if (stream?.isStream !== true) return;
  stream.messages.bundles ??= new Bundles(id);
  const { bundles } = stream.messages;
  state.tracker.touch(bundles);
  const queue = isHistory(id) ? state.queues.get(queueOfHistory(id)) : undefined;
  for (const chunk of (queue?.config.track && queue.messages.chunks?.values()) ?? []) {
    if (chunk.number < bundles.preparedTo) continue;
    if (state.regroupsLeft <= 0) return;
    state.regroupsLeft -= chunk.alive;
    for (let slot = 0; slot < chunk.slots; slot++) noteCopy(state, queue!, chunk, slot);
    bundles.preparedTo = chunk.number + 1;
  }
  bundles.preparedTo = PREPARED;
}

/** `commandEnd`: the position after the command in its entry. */
export function addBundle(state: ShardState, command: CommandOf<'bundle'>, commandEnd: number): void {
  const { first, count, bytes } = command;
  state.effects.addBundling(bytes.length);
  const stream = state.stored(command.queue);
  const bundles = stream?.messages.bundles;
  if (stream === undefined || bundles?.preparedTo !== PREPARED) return;
  const { messages } = stream;
  const [from, end] = [messages.firstReady, first + count];
  const bundle = bytes.length === 0 ? undefined : new Bundle(command, bytes);
  // A stream at its limit has dropped some of the messages while its first bundle was on its way.
  const isNext = first === from || (first < from && from < end && bundles.count === 0);
  if (!isNext || end >= messages.tail || !areReplaceable(messages, from, end, bundle)) {
    reached('shard.bundle-ignored');
    return;
  }
  state.tracker.touch(stream);
  state.hash.mixWide(end);
  if (bundle !== undefined) {
    const body = { entry: state.applied, position: commandEnd - bytes.length, length: bytes.length, shares: COPIED };
    const times = { firstMs: bundle.timeAt(first), lastMs: bundle.timeAt(end - 1) };
    bundles.add(state.tracker, { ...body, first, count, ...times, lastEntry: entryOf(messages, end - 1) }, from);
    bundles.open(state.tracker, body.entry, body.position, bundle.table);
    state.effects.bodiesAdded.add(body.entry, body.length);
  }
  for (let offset = from; offset < end; offset++) {
    const chunk = messages.chunkOfTaken(messages.takeReady());
    if (bundle === undefined) moveToRow(state, bundles, chunk, offset);
    else dropReference(state, chunk, chunk.slotOf(offset));
    if (chunk.alive === 0) messages.chunkEmptied(state.tracker, state.pool, chunk);
  }
  messages.ready += end - from;
}

/** No reader may hold the messages. Their times and lengths differ from the bundle's if a damaged log is replayed without some entries. */
function areReplaceable(messages: MessageList, from: number, end: number, bundle: Bundle | undefined): boolean {
  for (let offset = from; offset < end; offset++) {
    const chunk = messages.chunkOfHeld(offset);
    const slot = chunk.slotOf(offset);
    const { times, lengths } = chunk.storage!;
    if (messages.isShared(chunk, slot)) return false;
    if (bundle && (bundle.timeAt(offset) !== times![slot] || bundle.lengthAt(offset) !== lengths[slot])) return false;
  }
  return true;
}

/** The row takes over the reference's share of the body. */
function moveToRow({ tracker }: ShardState, bundles: Bundles, chunk: ReferenceChunk, offset: number): void {
  reached('shard.message-not-copied');
  const { entries, positions, lengths, shares, times, states } = chunk.storage!;
  const i = chunk.slotOf(offset);
  const body = { entry: entries[i]!, position: positions[i]!, length: lengths[i]!, shares: shares[i]! };
  const arrival = { firstMs: times![i]!, lastMs: times![i]!, lastEntry: body.entry };
  bundles.add(tracker, { ...body, first: offset, count: 1, ...arrival }, offset);
  tracker.touch(chunk);
  states[i] = ReferenceState.gone;
  chunk.alive--;
}

export function openBundle(state: ShardState, { queue, entry, position, table }: CommandOf<'open-bundle'>): void {
  state.effects.addBundling(0);
  const stream = state.stored(queue);
  if (stream === undefined) return;
  reached('shard.bundle-opened');
  stream.messages.bundles?.open(state.tracker, entry, position, table);
  scheduleDeadline(state, stream);
}
