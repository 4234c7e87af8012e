import { assert } from '../../lib/assert.ts';
import type { ByteWriter } from '../../lib/bytes.ts';
import type { QueueId } from '../../lib/ids.ts';
import { CHUNK_REFERENCES } from '../commands/limits.ts';
import { keepsLast, type QueueConfig } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import type { StreamOffset } from '../commands/stream-offset.ts';
import { type ArrivingMessage, NO_PRIORITY } from '../pages/arriving-message.ts';
import type { PageTracker } from '../pages/checkpoint-pages.ts';
import { type ChunkPool, hasDueTime, IS_DELAYED_RETRY, isAside, ReferenceState } from '../pages/chunk-storage.ts';
import { ReferenceChunk } from '../pages/reference-chunks.ts';
import { TimeHeap } from '../pages/time-heap.ts';
import { BehindCursor } from './behind-cursor.ts';
import type { Bundles } from './bundles.ts';
import { NO_CURSOR } from './consumers.ts';
import { AscendingPositions, type KeptMessages, type SortedPositions, withKept } from './kept-messages.ts';
import { ReadyList } from './ready-list.ts';

const chunkNumberOf = (position: number): number => Math.floor(position / CHUNK_REFERENCES);

type Aside = Exclude<(typeof ReferenceState)[keyof typeof ReferenceState], 0 | 1 | 2>;

/**
 * The messages of one queue, which leave when consumers settle them; `StreamList` describes the differences of streams. Positions count
 * from 0 in the order of arrival. With priorities, each priority has its own chunks of positions.
 */
export class MessageList {
  readonly #queue: QueueId;
  /** The settings of the queue. */
  config: QueueConfig;
  /** Ascending by number. */
  chunks: Map<number, ReferenceChunk> | undefined = undefined;
  /** Only in a stream that is, or was, large. `ready` and `readyBytes` include these messages. */
  bundles: Bundles | undefined = undefined;
  /** The only list, or that of the highest priority with a ready message. */
  #list: ReadyList;
  /** The lists by priority. Undefined without priorities. */
  #lists: (ReadyList | undefined)[] | undefined = undefined;
  /** The first position of the next chunk. */
  #end = 0;
  /** Messages that expire before an earlier one. If `overtakes`: all that expire. */
  expiries: TimeHeap | undefined = undefined;
  /** The latest expiry since the queue was last empty. New messages that expire earlier are listed in `expiries`. */
  latestExpiryMs = 0;
  /** Whether a job has taken the position of another one, and one of them expires. Not stored: a restore orders the expiries anew. */
  hasReplaced = false;
  /** Counts purges. A chunk of an older generation still contains purged references (R21). */
  generation = 0;

  ready = 0;
  readyBytes = 0;
  unacked = 0;
  unackedBytes = 0;
  /** Messages that wait for a retry or their delivery time. */
  delayed = 0;
  delayedBytes = 0;
  /** The number of delayed messages that wait for a retry. */
  retrying = 0;
  /** The number of delayed messages that are on hold. They do not count as `retrying`. */
  onHold = 0;
  /** The number of delayed messages that are deferred: they count as arriving only when they are due (`deferred-messages.ts`). */
  deferred = 0;
  deferredBytes = 0;
  /** Messages that wait for a consumer that holds no other suspect. `readyBytes` includes them. */
  suspects = 0;
  /** Messages that wait for earlier ones of their group, for its rate limit, or for a release. `readyBytes` includes them. */
  behind = 0;
  /** Those of them that wait for a consumer with the release that they need. */
  reserved = 0;
  /** Present since the first search. */
  #behindCursor: BehindCursor | undefined = undefined;
  /** The order of `suspects` and `reserved` messages. Undefined: there are none. */
  kept: KeptMessages | undefined = undefined;
  /** When messages that wait aside must be checked: their delay ends, or they expire. */
  dueOrder: TimeHeap | undefined = undefined;
  /** The same for deferred messages, which are not in `dueOrder`. */
  deferredOrder: TimeHeap | undefined = undefined;

  #headChunk: ReferenceChunk | undefined = undefined;
  #lastChunk: ReferenceChunk | undefined = undefined;

  constructor(queue: QueueId, config: QueueConfig, list = new ReadyList(0)) {
    this.#list = list;
    this.#queue = queue;
    this.config = config;
    if (config.maxPriority !== undefined) this.#lists = [this.#list];
  }

  get hasPriorities(): boolean {
    return this.#lists !== undefined;
  }

  /** Whether messages may be delivered before earlier ones. Then the next one in order is not always the next one to expire. */
  get overtakes(): boolean {
    return this.hasPriorities || keepsLast(this.config) || this.hasReplaced;
  }

  get memoryBytes(): number {
    const { expiries, dueOrder, deferredOrder } = this;
    let bytes = (expiries?.memoryBytes ?? 0) + (dueOrder?.memoryBytes ?? 0) + (deferredOrder?.memoryBytes ?? 0);
    for (const { storage } of this.chunks?.values() ?? []) bytes += storage?.memoryBytes ?? 0;
    return bytes + (this.bundles?.memoryBytes ?? 0);
  }

  /** The number of messages that have no references. They come before `firstReady`. */
  get bundled(): number {
    return this.bundles === undefined ? 0 : this.bundles.count;
  }

  /** Messages that no consumer has, except delayed ones. */
  get waiting(): number {
    return this.ready + this.suspects + this.behind;
  }

  /** The head of the list with the highest priority that has a ready message. */
  get head(): number {
    return this.#list.head;
  }

  get tail(): number {
    return this.#list.tail;
  }

  /** Returns the time that is stored with an arriving message: its expiry, or `NEVER`. */
  timeOf(nowMs: number, ttlMs: number): number {
    return nowMs + ttlMs;
  }

  /** Returns the position of the message. */
  append(tracker: PageTracker, pool: ChunkPool, message: ArrivingMessage): number {
    const list = this.listOf(message.priority);
    const chunk = list.tailChunk?.isFull === false ? list.tailChunk : this.#addChunk(list);
    tracker.touch(chunk);
    chunk.append(pool, message);
    this.ready++;
    this.readyBytes += message.length - message.uncountedBytes;
    const place = list.tail++;
    if (list !== this.#list) this.compete(list);
    return place;
  }

  /** Leaves the position 0 unused. No message may have arrived yet. */
  beginAtOne(tracker: PageTracker): void {
    const chunk = this.#addChunk(this.#list);
    tracker.touch(chunk);
    this.#list.goOnAt(++chunk.origin);
  }

  /** Position of the first ready message. Requires `ready` above 0. */
  get firstReady(): number {
    return this.#list.first;
  }

  /** Position of the first ready message of the lowest priority. Requires `ready` above 0. */
  get leastWanted(): number {
    return (this.#lists?.find(list => list?.isEmpty === false) ?? this.#list).first;
  }

  /** Position of the oldest message in a list, which must not be empty. */
  oldestIn(list: ReadyList): number {
    return list.first;
  }

  /** When the first ready message expires. */
  get headExpiryMs(): number {
    if (this.ready === 0) return NEVER;
    const position = this.firstReady;
    const chunk = this.chunkOfTaken(position);
    return chunk.storage!.times?.[chunk.slotOf(position)] ?? NEVER;
  }

  /** Removes the first ready message from the ready ones, and returns its position. Requires `ready` above 0. */
  takeReady(): number {
    assert(!this.#list.isEmpty, () => `queue ${this.#queue} counts more ready messages than it has`);
    this.ready--;
    const position = this.#list.take(this);
    if (this.#lists !== undefined) this.#findFirst(this.#lists);
    return position;
  }

  /** Removes a message at any position from the ready ones. Its state must be changed first. */
  passOver(position: number, priority: number): void {
    this.ready--;
    this.listOf(priority).passOver(this, position);
    if (this.#lists !== undefined) this.#findFirst(this.#lists);
  }

  putBack(position: number): void {
    const list = this.#lists === undefined ? this.#list : this.listOf(this.chunkOfHeld(position).priority);
    list.wake(position);
    this.ready++;
    if (list !== this.#list) this.compete(list);
  }

  /** When the first message that waits aside must be checked. */
  get firstDueMs(): number {
    if (this.dueOrder === undefined && this.deferredOrder === undefined) return NEVER;
    return Math.min(this.firstMsIn('dueOrder'), this.firstMsIn('deferredOrder'));
  }

  /** The first time in this order, after the entries of messages that no longer wait were removed. */
  firstMsIn(name: 'dueOrder' | 'deferredOrder'): number {
    const order = this[name];
    if (order === undefined) return NEVER;
    while (order.size > 0 && this.#dueMsOf(order.firstPosition, name === 'deferredOrder') !== order.firstMs)
      order.pop();
    if (order.size > 0) return order.firstMs;
    this[name] = undefined;
    return NEVER;
  }

  #dueMsOf(position: number, isDeferred: boolean): number {
    if (!this.isAside(position)) return NEVER;
    const chunk = this.#chunkAt(position);
    const slot = chunk.slotOf(position);
    return chunk.storage!.isDeferred(slot) === isDeferred ? chunk.storage!.waitEndMs(slot) : NEVER;
  }

  /** Makes a message wait aside. The caller removes it from its earlier counts. `untilMs` does not apply to `behind`. */
  setAside(chunk: ReferenceChunk, slot: number, untilMs: number, state: Aside = ReferenceState.delayed): void {
    const { storage } = chunk;
    storage!.states[slot] = state;
    if (hasDueTime(state)) storage!.setDueMs(slot, untilMs);
    this.countAside(chunk, slot);
  }

  /** Counts a message that waits aside, and records when it must be checked. */
  countAside(chunk: ReferenceChunk, slot: number): void {
    const { states } = chunk.storage!;
    const position = chunk.positionAt(slot);
    if (states[slot] === ReferenceState.delayed) {
      this.delayed++;
      if (chunk.storage!.isOnHold(slot)) this.onHold++;
      else if (chunk.storage!.isRetry(slot)) this.retrying++;
      this.delayedBytes += chunk.storage!.sizeAt(slot);
    } else this.readyBytes += chunk.storage!.sizeAt(slot);
    if (states[slot] !== ReferenceState.delayed) this.#behindCursor?.add(chunk.priority, position);
    if (states[slot] === ReferenceState.suspect) this.suspects++;
    else if (states[slot] !== ReferenceState.delayed) {
      this.behind++;
      if (states[slot] === ReferenceState.reserved) this.reserved++;
    }
    this.kept = withKept(this.kept, this, chunk, slot);
    const endMs = chunk.storage!.waitEndMs(slot);
    if (endMs === NEVER) return;
    const isDeferred = chunk.storage!.isDeferred(slot);
    const name = isDeferred ? 'deferredOrder' : 'dueOrder';
    this[name] ??= new TimeHeap();
    this[name].push(endMs, position);
    if (!isDeferred) return;
    this.deferred++;
    this.deferredBytes += chunk.storage!.sizeAt(slot);
  }

  /** Whether the message at `position` is delivered before the other one if both can be. */
  precedes(position: number, other: number): boolean {
    if (!this.hasPriorities) return position < other;
    const difference = this.#chunkAt(position).priority - this.#chunkAt(other).priority;
    return difference === 0 ? position < other : difference > 0;
  }

  /** An order for messages that wait for the same release. `isReserved` tells whether a message still does. */
  newReservedOrder(isReserved: (position: number) => boolean): SortedPositions {
    return new AscendingPositions(isReserved);
  }

  /** Position of the first message of the lowest priority that waits for others, or is a suspect if these count. There must be one. */
  firstBehind(withSuspects: boolean): number {
    const lowest = withSuspects ? ReferenceState.suspect : ReferenceState.behind;
    if (this.#behindCursor?.lowest !== lowest) this.#behindCursor = new BehindCursor(lowest);
    return this.#behindCursor.find(this.chunks!, this.generation);
  }

  /** Removes a message from the counts of those that wait aside. */
  leaveAside({ storage, priority }: ReferenceChunk, slot: number): void {
    const size = storage!.sizeAt(slot);
    const state = storage!.states[slot];
    if (state === ReferenceState.delayed) {
      this.delayed--;
      if (storage!.isOnHold(slot)) this.onHold--;
      else if (storage!.isRetry(slot)) this.retrying--;
      this.delayedBytes -= size;
      if (!storage!.isDeferred(slot)) return;
      this.deferred--;
      this.deferredBytes -= size;
      return;
    }
    this.readyBytes -= size;
    if (state === ReferenceState.suspect) {
      this.suspects--;
      this.kept!.suspects.left(storage!.needAt(slot), 0);
    } else this.behind--;
    if (state === ReferenceState.reserved) {
      this.reserved--;
      this.kept!.reserved.left(storage!.needAt(slot), priority);
    }
    if (this.suspects + this.reserved === 0) this.kept = undefined;
  }

  /** Clears the retry numbers of the chunk's messages that workers have published as retries. The flag `IS_DELAYED_RETRY` stays. */
  forgetRetries(chunk: ReferenceChunk): void {
    const storage = chunk.storage!;
    const retries = storage.retries!;
    for (let slot = 0; slot < chunk.slots; slot++) {
      const isWaiting = chunk.generation === this.generation && storage.states[slot] === ReferenceState.delayed;
      const wasCounted = isWaiting && storage.isRetry(slot) && !storage.isOnHold(slot);
      retries[slot]! &= IS_DELAYED_RETRY;
      if (wasCounted && !storage.isRetry(slot)) this.retrying--;
    }
    if (!retries.some(Boolean)) storage.retries = undefined;
  }

  /** Makes a message ready that waited aside. */
  wake(chunk: ReferenceChunk, slot: number): void {
    this.leaveAside(chunk, slot);
    chunk.storage!.states[slot] = ReferenceState.ready;
    this.ready++;
    this.readyBytes += chunk.storage!.sizeAt(slot);
    const list = this.listOf(chunk.priority);
    list.wake(chunk.positionAt(slot));
    if (list !== this.#list) this.compete(list);
  }

  /** If the first list is empty, the next lower one with a ready message takes its place. Higher lists have none. */
  #findFirst(lists: readonly (ReadyList | undefined)[]): void {
    if (!this.#list.isEmpty) return;
    let priority = this.#list.priority - 1;
    while (priority >= 0 && lists[priority]?.isEmpty !== false) priority--;
    this.#list = lists[priority] ?? this.#list;
  }

  /** Called when a message in `list` has become ready. */
  compete(list: ReadyList): void {
    if (list.priority > this.#list.priority || this.#list.isEmpty) this.#list = list;
  }

  /** The list of the messages with this priority, which may be `NO_PRIORITY`. */
  listOf(priority: number): ReadyList {
    const lists = this.#lists;
    if (lists === undefined) return this.#list;
    const { maxPriority, defaultPriority = 0 } = this.config;
    const own = priority === NO_PRIORITY ? defaultPriority : Math.min(priority, maxPriority!);
    lists[own] ??= new ReadyList(own);
    return lists[own];
  }

  /** By ascending priority. */
  allLists(): ReadyList[] {
    return this.#lists?.filter(list => list !== undefined) ?? [this.#list];
  }

  /** Whether the message is still in the queue. */
  has(position: number): boolean {
    return !this.#isIn(position, ReferenceState.gone);
  }

  isReady(position: number): boolean {
    return this.#isIn(position, ReferenceState.ready);
  }

  /** The log entry of the message. Undefined: there is none at this position. */
  entryAt(position: number): number | undefined {
    if (this.#isIn(position, ReferenceState.gone)) return undefined;
    const chunk = this.chunkOfHeld(position);
    return chunk.storage!.entries[chunk.slotOf(position)];
  }

  /** Whether the message is ready, and expires at this time. */
  isReadyUntil(position: number, timeMs: number): boolean {
    if (!this.isReady(position)) return false;
    const chunk = this.chunkOfHeld(position);
    return chunk.storage!.times?.[chunk.slotOf(position)] === timeMs;
  }

  isKept(position: number, state: number, release: string): boolean {
    if (!this.#isIn(position, state)) return false;
    const chunk = this.#chunkAt(position);
    return chunk.storage!.needAt(chunk.slotOf(position)) === release;
  }

  isDelayed(position: number): boolean {
    return this.#isIn(position, ReferenceState.delayed);
  }

  /** Whether the message waits for others. */
  isBehind(position: number): boolean {
    return this.#isIn(position, ReferenceState.behind);
  }

  /** Whether the message waits aside. */
  /** Whether the message waits or a consumer has it. Its reference must exist, as that of a purged message still may. */
  isInQueue(position: number): boolean {
    const chunk = this.chunkOfHeld(position);
    const isHeld = chunk.storage!.states[chunk.slotOf(position)] === ReferenceState.checkedOut;
    return isHeld || chunk.generation === this.generation;
  }

  isAside(position: number): boolean {
    return isAside(this.#stateOf(position));
  }

  #isIn(position: number, state: number): boolean {
    return this.#stateOf(position) === state;
  }

  /** A purged message is gone, even while its reference still exists. */
  #stateOf(position: number): number {
    const chunk = this.chunks?.get(chunkNumberOf(position));
    if (chunk === undefined || !isWithin(chunk, position) || chunk.generation !== this.generation)
      return ReferenceState.gone;
    return chunk.storage!.states[chunk.slotOf(position)] ?? ReferenceState.gone;
  }

  /** Whether readers of a stream hold the message. */
  isShared(_chunk: ReferenceChunk, _slot: number): boolean {
    return false;
  }

  /** The first position of a reader in a stream; `NO_CURSOR` in other queues. */
  cursorFor(_nowMs: number, _offset: StreamOffset | undefined): number {
    return NO_CURSOR;
  }

  /** Whether the chunk is full, and none of its messages was ever delivered. `pack` then saves memory. */
  isWholeBehindHead(chunk: ReferenceChunk): boolean {
    return chunk.isFull && chunk.number * CHUNK_REFERENCES > this.listOf(chunk.priority).head;
  }

  /** The number of messages that have arrived since the queue is in this shard. */
  get published(): number {
    const free = ({ origin, count, number }: ReferenceChunk): number =>
      (number + 1) * CHUNK_REFERENCES - origin - count;
    return this.tailChunks.reduce((places, chunk) => places - free(chunk), this.#end);
  }

  /** `ready`, counted again for a check. */
  get readyByPosition(): number {
    return this.allLists().reduce((sum, { readyByPosition }) => sum + readyByPosition, this.bundled);
  }

  /** The chunk of a message that is ready, or was ready until now. */
  chunkOfTaken(position: number): ReferenceChunk {
    const cached = this.#headChunk;
    if (cached !== undefined && isWithin(cached, position)) return cached;
    const chunk = this.#chunkAt(position);
    this.#headChunk = chunk;
    return chunk;
  }

  /** The chunk of a position that a consumer holds, or reads next in a stream. */
  chunkOfHeld(position: number): ReferenceChunk {
    const cached = this.#lastChunk;
    if (cached !== undefined && isWithin(cached, position)) return cached;
    const chunk = this.#chunkAt(position);
    this.#lastChunk = chunk;
    return chunk;
  }

  /** Called when all references of the chunk are gone. Frees its memory, and removes the chunk unless messages are still added to it. */
  chunkEmptied(tracker: PageTracker, pool: ChunkPool, chunk: ReferenceChunk): void {
    tracker.touch(chunk);
    chunk.empty(pool);
    if (!chunk.isFull) return;
    tracker.remove(chunk);
    this.chunks!.delete(chunk.number);
    if (this.#headChunk === chunk) this.#headChunk = undefined;
    const list = this.listOf(chunk.priority);
    if (list.tailChunk === chunk) list.tailChunk = undefined;
    list.chunkGone(chunk.number * CHUNK_REFERENCES, (chunk.number + 1) * CHUNK_REFERENCES);
    if (this.#lastChunk === chunk) this.#lastChunk = undefined;
    if (this.chunks!.size === 0) this.chunks = undefined;
  }

  /** Removes all waiting messages in constant time. The caller counts them, and drops the references in steps. */
  startGeneration(): void {
    this.generation++;
    for (const list of this.allLists()) list.clear();
    // Messages that consumers hold may expire out of order when they are returned.
    if (this.expiries !== undefined) this.expiries = this.unacked === 0 ? undefined : new TimeHeap();
    this.ready = 0;
    this.readyBytes = 0;
    this.delayed = 0;
    this.retrying = 0;
    this.onHold = 0;
    this.delayedBytes = 0;
    this.deferred = 0;
    this.deferredBytes = 0;
    this.suspects = 0;
    this.behind = 0;
    this.reserved = 0;
    this.#behindCursor = undefined;
    this.kept = undefined;
    this.dueOrder = undefined;
    this.deferredOrder = undefined;
  }

  /** A position after all messages that have arrived. */
  get end(): number {
    return this.hasPriorities ? this.#end : this.tail;
  }

  /** The chunks to which the next messages are added. */
  get tailChunks(): ReferenceChunk[] {
    return this.allLists().flatMap(({ tailChunk }) => tailChunk ?? []);
  }

  /** Sets the position after the last message, when all chunks were restored. */
  restoreEnd(end: number): void {
    if (!this.hasPriorities) this.#list.goOnAt(end);
    this.#end = Math.ceil(end / CHUNK_REFERENCES) * CHUNK_REFERENCES;
  }

  /** Chunks must be restored in ascending order. */
  restoreChunk(chunk: ReferenceChunk): void {
    this.chunks ??= new Map();
    this.chunks.set(chunk.number, chunk);
  }

  /** A part of the queue's page. With priorities, each has its own head: see `encodeHeads`. */
  encode(out: ByteWriter): void {
    out.u48(this.hasPriorities ? 0 : this.#list.head);
    out.u48(this.end);
    out.u32(this.generation);
    out.u48(this.ready);
    out.u48(this.readyBytes);
    out.u48(this.unacked);
    out.u48(this.unackedBytes);
  }

  /** The first undelivered position of each priority. The rest follows from the chunks. */
  encodeHeads(out: ByteWriter): void {
    if (!this.hasPriorities) return;
    const waiting = this.allLists().filter(({ head, tail }) => head < tail);
    out.u16(waiting.length);
    for (const { priority, head } of waiting) {
      out.u8(priority);
      out.u48(head);
    }
  }

  #addChunk(list: ReadyList): ReferenceChunk {
    list.goOnAt(this.#end);
    this.#end += CHUNK_REFERENCES;
    const chunk = new ReferenceChunk(this.#queue, chunkNumberOf(list.tail), this.generation, list.priority);
    this.restoreChunk(chunk);
    list.tailChunk = chunk;
    return chunk;
  }

  /** Continues with another list, in a queue without priorities. */
  protected replaceOrder(list: ReadyList): void {
    const { head, tail, tailChunk } = this.#list;
    this.#list = Object.assign(list, { head, tail, tailChunk });
  }

  /** Undefined: the message is gone. */
  protected findChunk(position: number): ReferenceChunk | undefined {
    const cached = this.#lastChunk;
    if (cached !== undefined && isWithin(cached, position)) return cached;
    const chunk = this.chunks?.get(chunkNumberOf(position));
    return chunk !== undefined && isWithin(chunk, position) ? chunk : undefined;
  }

  #chunkAt(position: number): ReferenceChunk {
    const chunk = this.chunks?.get(chunkNumberOf(position));
    assert(chunk !== undefined, () => `queue ${this.#queue} has no chunk for position ${position}`);
    return chunk;
  }
}

const isWithin = (chunk: ReferenceChunk, position: number): boolean =>
  position >= chunk.origin && position < chunk.origin + chunk.count;
