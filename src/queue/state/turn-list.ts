import type { QueueId } from '../../lib/ids.ts';
import { hasGroup } from '../commands/group-number.ts';
import type { QueueConfig } from '../commands/queue-config.ts';
import { NEVER } from '../commands/shard-time.ts';
import { ReferenceState } from '../pages/chunk-storage.ts';
import { NO_NEIGHBOUR } from '../pages/message-group-columns.ts';
import type { ReferenceChunk } from '../pages/reference-chunks.ts';
import { ReturnedPositions } from '../pages/returned-positions.ts';
import { TimeHeap } from '../pages/time-heap.ts';
import { GroupedList } from './grouped-list.ts';
import type { SortedPositions } from './kept-messages.ts';
import { ReadyByTurn } from './ready-by-turn.ts';

/** Shared by message groups without offers. An array that can grow reserves memory: too much for hundreds of thousands of groups. */
const NONE: number[] = [];
/** Longer lists of offers are changed in place, because a batch has 1,000 offers, and changes two for each part. */
const COPIED_MAX = 16;

/** The position of a message that does not exist, after all others. */
const NO_MESSAGE = Number.POSITIVE_INFINITY;

/** A group that has messages. Its waiting messages are `ready`, `reserved`, `behind` or `paced`. */
export interface MessageGroupTurn {
  readonly messageGroup: number;
  /** The number of messages that consumers have, and of suspects. */
  out: number;
  /** Positions of the messages that may be delivered, ascending. They are the first ones that wait. */
  offered: number[];
  /** The first position that was never offered; `NO_NEIGHBOUR`: all were. */
  next: number;
  /** Positions before `next` of messages that wait again. Some may have left. */
  returned: ReturnedPositions | undefined;
  /** Positions of barriers. Some may have left. */
  barriers: ReturnedPositions | undefined;
}

const hasTurns = ({ groupConcurrency, fairTurns }: QueueConfig): boolean =>
  groupConcurrency !== undefined || fairTurns === true;

/** The messages of a queue with groups. With `hasTurns`, groups have several unacknowledged messages, or take turns. */
export class TurnList extends GroupedList {
  hasTurns: boolean;
  isFair: boolean;
  /** The last turn that was given. */
  lastTurn = 0;
  /**
   * The first position that still has the place which earlier settings of the groups gave it; `NO_MESSAGE`: there is none. Messages from here
   * on are in the lines of their groups, but in no `MessageGroupTurn`, and in no order of ready or reserved messages.
   */
  regroupFrom = NO_MESSAGE;
  #turns = new Map<number, MessageGroupTurn>();

  /** A job that waits for a running one with its key is passed over, as a delayed one is. */
  readonly #isFollower: (position: number) => boolean;

  constructor(queue: QueueId, config: QueueConfig, isFollower: (position: number) => boolean) {
    const places = { isReady: (at: number) => this.isReady(at), turnAt: (at: number) => this.turnAt(at) };
    super(queue, config, config.fairTurns ? new ReadyByTurn(places) : undefined);
    this.#isFollower = isFollower;
    this.hasTurns = hasTurns(config);
    this.isFair = config.fairTurns === true;
  }

  get isRegrouping(): boolean {
    return this.regroupFrom !== NO_MESSAGE;
  }

  /** Forgets all turns and orders in constant time, because the settings have changed. `adopt` must follow for each message. */
  beginRegrouping(): void {
    this.hasTurns = hasTurns(this.config);
    this.isFair = this.config.fairTurns === true;
    this.lastTurn = 0;
    this.regroupFrom = 0;
    this.#turns = new Map();
    this.replaceOrder(new ReadyByTurn({ isReady: at => this.isReady(at), turnAt: at => this.turnAt(at) }, this.ready));
    this.kept?.reserved.renewPositions();
    this.expiries = new TimeHeap();
    this.latestExpiryMs = NEVER;
  }

  /** Adds the next message to its turn and its order, in the state that it has. */
  adopt(chunk: ReferenceChunk, slot: number): void {
    const position = chunk.positionAt(slot);
    const storage = chunk.storage!;
    this.regroupFrom = position + 1;
    if (storage.turns !== undefined) storage.turns[slot] = 0;
    const isCurrent = chunk.generation === this.generation;
    const messageGroup = storage.messageGroupOf(slot);
    if (this.hasTurns && messageGroup !== 0 && (isCurrent || storage.states[slot] === ReferenceState.checkedOut))
      this.#addToGroup(position, messageGroup);
    if (isCurrent && storage.states[slot] === ReferenceState.ready) this.listOf(0).relist(position);
    if (!isCurrent || storage.states[slot] !== ReferenceState.reserved) return;
    this.leaveAside(chunk, slot);
    this.countAside(chunk, slot);
  }

  endRegrouping(): void {
    this.regroupFrom = NO_MESSAGE;
  }

  get messageGroups(): IterableIterator<MessageGroupTurn> {
    return this.#turns.values();
  }

  turnOf(messageGroup: number): MessageGroupTurn | undefined {
    return this.#turns.get(messageGroup);
  }

  /** The turn that counts this message. Undefined: it has no group, or is not regrouped yet. */
  turnWith(chunk: ReferenceChunk, slot: number): MessageGroupTurn | undefined {
    return chunk.positionAt(slot) < this.regroupFrom ? this.#turns.get(chunk.storage!.messageGroupOf(slot)) : undefined;
  }

  override join(position: number, messageGroup: number): void {
    super.join(position, messageGroup);
    if (this.hasTurns && position < this.regroupFrom) this.#addToGroup(position, messageGroup);
  }

  #addToGroup(position: number, messageGroup: number): void {
    const { storage, slot } = this.#slotOf(position);
    let turn = this.#turns.get(messageGroup);
    if (turn === undefined) {
      turn = { messageGroup, out: 0, offered: NONE, next: position, returned: undefined, barriers: undefined };
      this.#turns.set(messageGroup, turn);
    } else if (turn.next === NO_NEIGHBOUR) turn.next = position;
    if (isOut(storage.states[slot]!)) turn.out++;
    if (!storage.barriers?.[slot]) return;
    turn.barriers ??= new ReturnedPositions();
    turn.barriers.push(position);
  }

  override leave(chunk: ReferenceChunk, slot: number): number | undefined {
    const position = chunk.positionAt(slot);
    if (!this.hasTurns || position >= this.regroupFrom) return super.leave(chunk, slot);
    if (!this.#isInLine(position)) return undefined;
    const turn = this.#turns.get(chunk.storage!.messageGroupOf(slot))!;
    if (turn.next === position) turn.next = this.#nextInGroup(turn, position);
    if (isOut(chunk.storage!.states[slot]!)) turn.out--;
    else withdraw(turn, position);
    const next = super.leave(chunk, slot);
    if ((this.headOf(turn.messageGroup) ?? NO_MESSAGE) >= this.regroupFrom) this.#turns.delete(turn.messageGroup);
    return next;
  }

  /** Called when a consumer has got the message at `position`. */
  handedOut(turn: MessageGroupTurn, position: number): void {
    withdraw(turn, position);
    turn.out++;
  }

  /** Called when the message at `position` waits again, and is not offered yet. */
  putBehind(turn: MessageGroupTurn, position: number): void {
    if (turn.next !== NO_NEIGHBOUR && position >= turn.next) return;
    turn.returned ??= new ReturnedPositions();
    turn.returned.push(position);
  }

  /** The first message that waits and is not offered; `NO_MESSAGE`: there is none. */
  nextOf(turn: MessageGroupTurn): number {
    while (turn.next !== NO_NEIGHBOUR && !this.#isWaiting(turn.next)) turn.next = this.#nextInGroup(turn, turn.next);
    const { returned } = turn;
    while (returned !== undefined && returned.size > 0 && !this.#isWaiting(returned.first)) returned.pop();
    const next = turn.next === NO_NEIGHBOUR ? NO_MESSAGE : turn.next;
    return returned === undefined || returned.size === 0 ? next : Math.min(next, returned.first);
  }

  /** Offers the message that `nextOf` has found. */
  offer(turn: MessageGroupTurn, position: number): void {
    const { offered, returned } = turn;
    if (position === turn.next) turn.next = this.#nextInGroup(turn, position);
    // A message that an operator took and returned is listed twice.
    else while (returned!.size > 0 && returned!.first === position) returned!.pop();
    if (returned?.size === 0) turn.returned = undefined;
    const before = offered.findLastIndex(other => other < position) + 1;
    if (offered.length <= COPIED_MAX)
      turn.offered = offered.length === 0 ? [position] : offered.toSpliced(before, 0, position);
    else if (before === offered.length) offered.push(position);
    else offered.splice(before, 0, position);
  }

  /** Restores the offers of each group, when all messages have their states. */
  restoreOffers(): void {
    for (const turn of this.messageGroups) {
      for (let next = this.nextOf(turn); turn.offered.length < this.freeSlotsOf(turn) && this.isOpen(turn, next);) {
        this.offer(turn, next);
        next = this.nextOf(turn);
      }
    }
  }

  /** The number of messages of the group that may be offered. */
  freeSlotsOf({ out, messageGroup }: MessageGroupTurn): number {
    if (hasGroup(this.heldGroups, messageGroup)) return 0;
    const { groupConcurrency, groupRate } = this.config;
    if (groupConcurrency === undefined) return 1;
    return Math.min(Math.max(0, groupConcurrency - out), groupRate === undefined ? NO_MESSAGE : 1);
  }

  /** Whether no earlier message of the group keeps this one back. */
  isOpen(turn: MessageGroupTurn, position: number): boolean {
    const { barriers, messageGroup } = turn;
    while (barriers !== undefined && barriers.size > 0 && !this.#isInLine(barriers.first)) barriers.pop();
    const barrier = barriers === undefined || barriers.size === 0 ? NO_MESSAGE : barriers.first;
    if (position < barrier && this.config.groupConcurrency !== undefined) return position !== NO_MESSAGE;
    return this.headOf(messageGroup) === position;
  }

  /** The turn of a message in a queue with fair turns. The lowest one is next. */
  turnAt(position: number): number {
    if (!this.isFair) return 0;
    const { storage, slot } = this.#slotOf(position);
    const messageGroup = storage.messageGroupOf(slot);
    if (messageGroup === 0) return storage.turns?.[slot] ?? 0;
    const head = this.headOf(messageGroup);
    // The last message of its group is about to leave.
    if (head === undefined) return 0;
    const { storage: first, slot: at } = this.#slotOf(head);
    return first.turns?.[at] ?? 0;
  }

  override precedes(position: number, other: number): boolean {
    const difference = this.isFair ? this.turnAt(position) - this.turnAt(other) : 0;
    return difference === 0 ? position < other : difference < 0;
  }

  override newReservedOrder(isReady: (position: number) => boolean): SortedPositions {
    return this.isFair ? new ReadyByTurn({ isReady, turnAt: at => this.turnAt(at) }) : super.newReservedOrder(isReady);
  }

  override get headExpiryMs(): number {
    return this.isRegrouping || this.ready === 0 || this.firstReady < 0 ? NEVER : super.headExpiryMs;
  }

  override get overtakes(): boolean {
    return this.isFair;
  }

  /** The oldest ready message, even if it is not its turn. */
  override get leastWanted(): number {
    if (!this.isFair && !this.isRegrouping) return super.leastWanted;
    for (const chunk of this.chunks!.values()) {
      const slot =
        chunk.generation === this.generation ? (chunk.storage?.states.indexOf(ReferenceState.ready) ?? -1) : -1;
      if (slot >= 0 && slot < chunk.slots) return chunk.positionAt(slot);
    }
    return super.leastWanted;
  }

  override oldestIn(): number {
    return this.leastWanted;
  }

  override startGeneration(): void {
    super.startGeneration();
    this.#turns.clear();
  }

  #isWaiting(position: number): boolean {
    if (!this.#isInLine(position) || this.#isFollower(position)) return false;
    const { storage, slot } = this.#slotOf(position);
    const state = storage.states[slot];
    return state === ReferenceState.ready || state! >= ReferenceState.behind;
  }

  #isInLine(position: number): boolean {
    const chunk = this.findChunk(position);
    const slot = chunk?.storage === undefined ? -1 : chunk.slotOf(position);
    return slot >= 0 && (chunk!.storage!.messageGroups?.next.at(slot) ?? NO_NEIGHBOUR) !== NO_NEIGHBOUR;
  }

  /** The next message of the group; `NO_NEIGHBOUR`: there is none. */
  #nextInGroup({ messageGroup }: MessageGroupTurn, position: number): number {
    const { storage, slot } = this.#slotOf(position);
    const next = storage.messageGroups!.next.at(slot);
    return next === this.headOf(messageGroup) || next >= this.regroupFrom ? NO_NEIGHBOUR : next;
  }

  #slotOf(position: number): { readonly storage: NonNullable<ReferenceChunk['storage']>; readonly slot: number } {
    const chunk = this.chunkOfHeld(position);
    return { storage: chunk.storage!, slot: chunk.slotOf(position) };
  }
}

const isOut = (state: number): boolean => state === ReferenceState.checkedOut || state === ReferenceState.suspect;

/** Ends the offer of the message at `position`, if there is one. */
export function withdraw(turn: MessageGroupTurn, position: number): void {
  const { offered } = turn;
  const at = offered.indexOf(position);
  if (at < 0) return;
  if (offered.length <= COPIED_MAX) turn.offered = offered.length === 1 ? NONE : offered.toSpliced(at, 1);
  else if (at === 0) offered.shift();
  else offered.splice(at, 1);
}
