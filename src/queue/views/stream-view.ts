import type { QueueId } from '../../lib/ids.ts';
import { VERSIONS } from '../../lib/versions.ts';
import type { BodyPiece } from '../../raft/bodies.ts';
import type { StreamMessage } from '../commands/effects.ts';
import { type BundleRow, COPIED } from '../pages/bundle-rows.ts';
import { LARGE } from '../pages/reference-chunks.ts';
import { streamMessage } from '../rules/delivering/stream-readers.ts';
import { PREPARED } from '../state/bundles.ts';
import type { MessageList } from '../state/message-list.ts';
import type { ShardState } from '../state/shard-state.ts';

/** Tells where the messages of a stream or history are. The view is valid until the next entry is applied. */
export class StreamView {
  readonly #state: ShardState;
  readonly #messages: MessageList;
  /** The offsets of the oldest message, of the oldest one with a reference, and of the next one that arrives. */
  readonly head: number;
  readonly firstReference: number;
  readonly tail: number;

  constructor(state: ShardState, messages: MessageList) {
    this.#state = state;
    this.#messages = messages;
    this.head = messages.head;
    this.firstReference = messages.firstReady;
    this.tail = messages.tail;
  }

  get isPrepared(): boolean {
    return this.#messages.bundles?.preparedTo === PREPARED;
  }

  /** The bundles whose tables the machine needs. */
  get closed(): BundleRow[] {
    const { bundles } = this.#messages;
    return bundles?.closed.map(number => bundles.row(number)) ?? [];
  }

  /** Undefined: the message is in no bundle. */
  bundleAt(offset: number): BundleRow | undefined {
    const row = this.#messages.bundles?.rowOf(offset);
    return row?.shares === COPIED ? row : undefined;
  }

  /** A message of the stream that is in no bundle. A gap has the length 0. */
  messageAt(offset: number): StreamMessage {
    if (offset >= this.firstReference) {
      const chunk = this.#messages.chunkOfHeld(offset);
      return streamMessage(this.#state, chunk, chunk.slotOf(offset));
    }
    const { entry, position, length, shares, lastMs } = this.#messages.bundles!.rowOf(offset)!;
    const body = shares === LARGE ? this.#state.large.get(position) : { entry, position, length, pieces: undefined };
    return { offset, arrivedMs: lastMs, ...body };
  }

  /** Whether a reader has got this message with a reference through the log, and has not settled it. */
  isHeld(offset: number): boolean {
    const chunk = this.#messages.chunkOfHeld(offset);
    return this.#messages.isShared(chunk, chunk.slotOf(offset));
  }
}

/** The streams and histories that have bundles, or more references than this. */
export function* largeStreams(state: ShardState, references: number): Generator<QueueId> {
  if (state.version < VERSIONS.v74) return;
  for (const { id, isStream, messages } of state.allQueues())
    if (isStream && (messages.ready > references || messages.bundled > 0)) yield id;
}

/** The number of messages in a body. */
export function messagesIn(state: ShardState, { entry, position }: BodyPiece): number {
  for (const { messages } of state.allQueues()) {
    const row = [...(messages.bundles?.living(entry, entry) ?? [])].flat().find(one => one.position === position);
    if (row !== undefined) return Math.min(row.count, row.first + row.count - messages.head);
  }
  return 1;
}
