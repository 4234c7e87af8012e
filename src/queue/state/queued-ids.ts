import type { Digest } from '../../lib/digest.ts';
import { type IdColumn, ReferenceState } from '../pages/chunk-storage.ts';
import { type IdStore, IdTable, NOT_FOUND } from '../pages/id-table.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import type { MessageList } from './message-list.ts';

/** The ids of the messages in a queue. They are stored with the references, which checkpoints contain. */
export class QueuedIds implements IdStore {
  readonly #messages: MessageList;
  readonly #column: IdColumn;
  readonly #table = new IdTable(this, count => new Float64Array(count));
  /**
   * By position of a waiting message: the position of an earlier one with the same id, which a consumer has. `#table` contains the later
   * one. There is at most one of each for an id.
   */
  readonly #followed = new Map<number, number>();

  constructor(messages: MessageList, column: IdColumn = 'ids') {
    this.#messages = messages;
    this.#column = column;
    for (const chunk of messages.chunks?.values() ?? []) {
      for (let slot = 0; slot < chunk.slots; slot++) {
        const id = chunk.storage!.states[slot] === ReferenceState.gone ? undefined : chunk.storage!.idOf(slot, column);
        if (id !== undefined) this.#restore(id, chunk.positionAt(slot), chunk.storage!.states[slot]!);
      }
    }
  }

  #restore(id: Digest, position: number, state: number): void {
    const other = this.#table.find(id);
    const isFollowed = other !== NOT_FOUND && state === ReferenceState.checkedOut;
    if (other !== NOT_FOUND) this.#followed.set(isFollowed ? other : position, isFollowed ? position : other);
    if (!isFollowed) this.#table.set(id, position);
  }

  get size(): number {
    return this.#table.size + this.#followed.size;
  }

  /** Without the ids themselves, which are in the chunks. */
  get memoryBytes(): number {
    return this.#table.memoryBytes;
  }

  idWordAt(position: number, word: number): number {
    const chunk = this.#messages.chunkOfHeld(position);
    return chunk.storage![this.#column]![chunk.slotOf(position) * 3 + word]!;
  }

  knows(id: Digest): boolean {
    return this.#table.find(id) !== NOT_FOUND;
  }

  /** The position of the message; `NOT_FOUND`: the id is unknown. */
  find(id: Digest): number {
    return this.#table.find(id);
  }

  /**
   * Records the id of the message that has just arrived at `position`. Until then, at most one message has this id, and a consumer has that
   * message.
   */
  add(id: Digest, position: number): void {
    const earlier = this.#table.find(id);
    if (earlier !== NOT_FOUND) this.#followed.set(position, earlier);
    const chunk = this.#messages.chunkOfHeld(position);
    chunk.storage!.idColumn(this.#column).set(id, chunk.slotOf(position) * 3);
    this.#table.set(id, position);
  }

  /** Gives the id of a message to the one that has just arrived at `to`, and replaces it. The old one must not have a follower. */
  pass(id: Digest, from: ReferenceChunk, slot: number, to: number): void {
    this.#table.remove(id, from.positionAt(slot));
    // A checkpoint may still contain the former column.
    const column = from.storage!.idColumn(this.#column).slice();
    column.fill(0, slot * 3, slot * 3 + 3);
    from.storage![this.#column] = column;
    this.add(id, to);
  }

  /** Called when a message has been copied to the position `to`. It must not have a follower. */
  move(from: ReferenceChunk, slot: number, to: number): void {
    const id = from.storage!.idOf(slot, this.#column);
    if (id === undefined) return;
    this.#table.set(id, to);
    const earlier = this.#followed.get(from.positionAt(slot));
    if (this.#followed.delete(from.positionAt(slot))) this.#followed.set(to, earlier!);
  }

  /** Whether a consumer has an earlier message with the same id. */
  isFollower(position: number): boolean {
    return this.#followed.has(position);
  }

  /** Positions of the messages that wait for an earlier one with the same id. */
  get followers(): IterableIterator<number> {
    return this.#followed.keys();
  }

  /** The position of the message that waits for this one, because it has the same id. */
  followerOf(chunk: ReferenceChunk, slot: number): number | undefined {
    if (this.#followed.size === 0) return undefined;
    const id = chunk.storage!.idOf(slot, this.#column);
    const last = id === undefined ? NOT_FOUND : this.#table.find(id);
    return this.#followed.get(last) === chunk.positionAt(slot) ? last : undefined;
  }

  /** Called when the message leaves the queue. Its reference must still exist. Returns the position of the message that waited for it. */
  remove(chunk: ReferenceChunk, slot: number): number | undefined {
    const id = chunk.storage!.idOf(slot, this.#column);
    if (id === undefined) return undefined;
    const follower = this.followerOf(chunk, slot);
    if (follower !== undefined) {
      this.#followed.delete(follower);
      return follower;
    }
    const position = chunk.positionAt(slot);
    const earlier = this.#followed.get(position);
    if (earlier === undefined) this.#table.remove(id, position);
    else {
      this.#followed.delete(position);
      this.#table.set(id, earlier);
    }
    return undefined;
  }
}
