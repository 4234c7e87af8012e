/**
 * A stream keeps two numbers under names that clients of the stream protocol choose:
 *
 * - The offset that a reader has stored. The last one counts, also if it is lower.
 * - The highest publishing id of a publisher. A message with this id or a lower one is confirmed, and not stored. The messages of a sub-entry
 *   batch share an id, which counts when the last of them is stored. So the repeat of an incomplete batch loses no message.
 *
 * Clients read both with a command, because a replica that has lost its leadership would answer a question with earlier numbers.
 */

import { VERSIONS } from '../../../lib/versions.ts';
import type { ProducerSequence } from '../../../message/message-block.ts';
import { isLastOfId, isNamed, isWide, publisherOf, publishingIdOf } from '../../../message/named-publishers.ts';
import type { CommandOf } from '../../commands/command-table.ts';
import { STREAM_NAMES_MAX } from '../../commands/limits.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import type { QueueState } from '../../state/queue-state.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { StreamNames } from '../../state/stream-names.ts';

export function namesToChange(state: ShardState, queue: QueueState): StreamNames {
  queue.names ??= new StreamNames(queue.id);
  state.tracker.touch(queue.names);
  return queue.names;
}

export function storeOffset(
  state: ShardState,
  queue: QueueState,
  { name, offset, isRestored }: CommandOf<'store-offset'>,
): Outcome | undefined {
  if (!queue.isStream) return { kind: 'no-such-queue' };
  const { offsets } = namesToChange(state, queue);
  if (offsets.size >= STREAM_NAMES_MAX && !offsets.has(name) && !forgetPassed(state, queue, offsets))
    return { kind: 'refused' };
  if (isRestored && queue.messages.tail === 0) {
    // The offset 0 is before all restored messages. The unused position counts as no publish.
    state.tracker.touch(queue);
    queue.messages.beginAtOne(state.tracker);
    state.totalsOf(queue).repositioned++;
  }
  offsets.set(name, offset);
  state.hash.mix(offset | 0);
  return undefined;
}

/** Forgets the lowest offset if retention has deleted the message after it. A reader that can continue without a gap keeps its name. */
function forgetPassed({ version }: ShardState, { messages }: QueueState, offsets: Map<string, number>): boolean {
  if (version < VERSIONS.v74) return false;
  const [name, offset] = [...offsets].reduce((lowest, each) => (each[1] < lowest[1] ? each : lowest));
  return offset + 1 < messages.head && offsets.delete(name);
}

export function deleteOffset(state: ShardState, queue: QueueState, name: string): undefined {
  if (queue.names?.offsets.has(name)) namesToChange(state, queue).offsets.delete(name);
  return undefined;
}

export function streamState({ isStream, messages, names }: QueueState, name: string): Outcome {
  if (!isStream) return { kind: 'no-such-queue' };
  return {
    kind: 'stream-state',
    first: messages.head,
    end: messages.tail,
    storedOffset: names?.offsets.get(name),
    publishingId: names?.sequences.get(publisherOf(name)),
  };
}

/** Whether a named publisher sends the message to a stream. */
export const isNamedPublish = (
  { version }: ShardState,
  queues: readonly QueueState[],
  publish: ProducerSequence,
): boolean =>
  isNamed(publish.publisher[1]) &&
  version >= (isWide(publish) ? VERSIONS.v74 : VERSIONS.v73) &&
  queues.length === 1 &&
  queues[0]!.isStream;

export const hasPublishingId = ({ names }: QueueState, publish: ProducerSequence): boolean =>
  publishingIdOf(publish) <= (names?.sequences.get(publish.publisher[0]) ?? -1n);

/** Called when the stream has stored the message. Beyond the limit, it forgets the publisher that was silent longest. */
export function rememberPublishingId(state: ShardState, queue: QueueState, publish: ProducerSequence): void {
  if (!isLastOfId(publish)) return;
  const { sequences } = namesToChange(state, queue);
  const [publisher] = publish.publisher;
  if (!sequences.delete(publisher) && sequences.size >= STREAM_NAMES_MAX)
    sequences.delete(sequences.keys().next().value!);
  sequences.set(publisher, publishingIdOf(publish));
}
