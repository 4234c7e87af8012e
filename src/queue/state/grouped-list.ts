import type { Digest } from '../../lib/digest.ts';
import { narrowGroup } from '../commands/group-number.ts';
import type { ArrivingMessage } from '../pages/arriving-message.ts';
import type { PageTracker } from '../pages/checkpoint-pages.ts';
import type { ChunkPool } from '../pages/chunk-storage.ts';
import { type IdStore, IdTable, NOT_FOUND } from '../pages/id-table.ts';
import { NO_NEIGHBOUR } from '../pages/message-group-columns.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { MessageList } from './message-list.ts';

const NO_GROUPS: ReadonlySet<number> = new Set();

/** The number of a message group, as an id for `IdTable`. Only its last word differs from that of the narrow number. */
const idOf = (messageGroup: number): Digest => [
  narrowGroup(messageGroup),
  narrowGroup(messageGroup),
  Math.floor(messageGroup / 256),
];

/**
 * The messages of a queue that delivers the messages of a group one after the other. Each group is a line in the order of positions,
 * whatever the states of its messages, and only the first one may be ready. A message without a group does not wait.
 */
export class GroupedList extends MessageList implements IdStore {
  /** The position of the first message of each group. */
  readonly #heads = new IdTable(this, count => new Float64Array(count));
  /**
   * Groups with earlier messages in another shard, for which those here wait (R33). Undefined: there may be any number, and the queue
   * delivers nothing.
   */
  heldGroups: ReadonlySet<number> | undefined = NO_GROUPS;

  override get memoryBytes(): number {
    return super.memoryBytes + this.#heads.memoryBytes;
  }

  /** Messages may be ready before earlier ones, so all of them are listed like returned ones. */
  override append(tracker: PageTracker, pool: ChunkPool, message: ArrivingMessage): number {
    const position = super.append(tracker, pool, message);
    this.listOf(0).standAside();
    return position;
  }

  /** Adds the message at `position`, which has just arrived, to the end of its group. */
  join(position: number, messageGroup: number): void {
    const chunk = this.chunkOfHeld(position);
    const slot = chunk.slotOf(position);
    const columns = chunk.storage!.messageGroupColumns();
    columns.messageGroups[slot] = messageGroup;
    const head = this.#heads.find(idOf(messageGroup));
    const last = head === NOT_FOUND ? position : this.previousOf(head);
    columns.previous.set(slot, last);
    columns.next.set(slot, head === NOT_FOUND ? position : head);
    if (head === NOT_FOUND) this.#heads.set(idOf(messageGroup), position);
    else {
      this.#setNext(last, position);
      this.#setPrevious(head, position);
    }
  }

  /** Removes the message from its line. If it was the first one of its group, returns the position of the new first one. */
  leave(chunk: ReferenceChunk, slot: number): number | undefined {
    const { messageGroups } = chunk.storage!;
    const next = messageGroups?.next.at(slot) ?? NO_NEIGHBOUR;
    if (next === NO_NEIGHBOUR) return undefined;
    const position = chunk.positionAt(slot);
    const id = idOf(messageGroups!.messageGroups[slot]!);
    const isHead = this.#heads.find(id) === position;
    if (next === position) this.#heads.remove(id, position);
    else {
      const previous = messageGroups!.previous.at(slot);
      this.#setNext(previous, next);
      this.#setPrevious(next, previous);
      if (isHead) this.#heads.set(id, next);
    }
    messageGroups!.leave(slot);
    return isHead && next !== position ? next : undefined;
  }

  /**
   * The number under which an arriving message joins its group. A group keeps its order over an upgrade: it stays narrow until it is empty, and
   * a node that does not know the new version yet finds the wide one.
   */
  numberFor(messageGroup: number, mayBeWide: boolean): number {
    if (!mayBeWide || this.headOf(messageGroup) !== undefined) return messageGroup;
    const narrow = narrowGroup(messageGroup);
    if (narrow !== messageGroup) return this.headOf(narrow) === undefined ? messageGroup : narrow;
    const held = [...(this.heldGroups ?? [])].find(other => narrowGroup(other) === narrow);
    return this.groupsOf(narrow)[0] ?? held ?? narrow;
  }

  /** The groups with messages for which this number stands, ascending. */
  groupsOf(messageGroup: number): number[] {
    const alike = Array.from(this.#heads.alike(idOf(messageGroup)), position => this.#groupAt(position));
    return alike.filter(other => other === messageGroup || narrowGroup(other) === messageGroup).sort((a, b) => a - b);
  }

  /** The number of groups that have messages. */
  get groupCount(): number {
    return this.#heads.size;
  }

  /** The groups that have messages, ascending, because the order in the table may differ between replicas. Undefined: more than `max`. */
  groupsUpTo(max: number): readonly number[] | undefined {
    if (this.groupCount > max) return undefined;
    return Array.from(this.#heads.positions(), position => this.#groupAt(position)).sort((a, b) => a - b);
  }

  /** The groups that have messages and fulfil this condition, like `groupsUpTo`. */
  groupsThat(isMeant: (messageGroup: number) => boolean, max: number): readonly number[] | undefined {
    const found: number[] = [];
    for (const position of this.#heads.positions()) {
      const messageGroup = this.#groupAt(position);
      if (isMeant(messageGroup) && found.push(messageGroup) > max) return undefined;
    }
    return found.sort((a, b) => a - b);
  }

  /** Position of the first message of a group. Undefined: the group has no messages. */
  headOf(messageGroup: number): number | undefined {
    const position = this.#heads.find(idOf(messageGroup));
    return position === NOT_FOUND ? undefined : position;
  }

  /** Whether no earlier message of the same group exists. */
  isHead(chunk: ReferenceChunk, slot: number): boolean {
    const messageGroup = chunk.storage!.messageGroupOf(slot);
    return messageGroup === 0 || this.#heads.find(idOf(messageGroup)) === chunk.positionAt(slot);
  }

  /** Only messages that consumers hold are left. `join` adds them to their lines again. */
  override startGeneration(): void {
    super.startGeneration();
    this.#heads.clear();
  }

  /** Messages leave in any order, so those that are left of any full chunk may stay for long. */
  override isWholeBehindHead(chunk: ReferenceChunk): boolean {
    return chunk.isFull;
  }

  idWordAt(position: number, word: number): number {
    return idOf(this.#groupAt(position))[word]!;
  }

  #groupAt(position: number): number {
    const chunk = this.chunkOfHeld(position);
    return chunk.storage!.messageGroupOf(chunk.slotOf(position));
  }

  /** The message before this one in its group. The last one precedes the first one. */
  previousOf(position: number): number {
    const chunk = this.chunkOfHeld(position);
    return chunk.storage!.messageGroups!.previous.at(chunk.slotOf(position));
  }

  #setNext(position: number, next: number): void {
    const chunk = this.chunkOfHeld(position);
    chunk.storage!.messageGroups!.next.set(chunk.slotOf(position), next);
  }

  #setPrevious(position: number, previous: number): void {
    const chunk = this.chunkOfHeld(position);
    chunk.storage!.messageGroups!.previous.set(chunk.slotOf(position), previous);
  }
}
