import { assert } from '../../lib/assert.ts';
import type { Digest } from '../../lib/digest.ts';
import { UUID_WORDS } from '../../lib/uuid.ts';
import type { OwnRetries } from '../../message/own-retries.ts';
import { CHUNK_REFERENCES, CHUNK_STORAGES_KEPT, SMALL_STORAGES_KEPT, SUSPECT_CRASHES } from '../commands/limits.ts';
import { NEVER, ON_HOLD_MS } from '../commands/shard-time.ts';
import type { ArrivingMessage } from './arriving-message.ts';
import { MessageGroupColumns } from './message-group-columns.ts';
import type { Notes } from './notes.ts';
import { StackTraceColumns } from './stack-trace-columns.ts';

/**
 * The state of a message. `gone`: it has left the queue. `checkedOut`: a consumer has it. `delayed`: it waits for its time. `suspect`: it waits for
 * a consumer that holds no other suspect. `behind`: it waits for earlier messages of its group. `paced`: it waits because of its group's
 * rate. `reserved`: it waits for a consumer with the release that it needs. In a stream, a message is `ready` while the stream keeps it, and then `checkedOut` while readers hold it.
 */
export const ReferenceState = {
  gone: 0,
  ready: 1,
  checkedOut: 2,
  delayed: 3,
  suspect: 4,
  behind: 5,
  paced: 6,
  reserved: 7,
} as const;

/** Whether a message waits, but is not ready. */
export const isAside = (state: number): boolean => state >= ReferenceState.delayed;

/** Whether a message waits aside until a certain time. */
export const hasDueTime = (state: number): boolean =>
  isAside(state) && state !== ReferenceState.behind && state !== ReferenceState.reserved;

/** In `ChunkStorage.deferrals`: the deferred message has no group. */
export const NO_GROUP = -1;
/** In `ChunkStorage.deferrals`: the message was deferred, and is due. */
export const WAS_DEFERRED = -2;

/** Flag in `ChunkStorage.retries`: a worker has published the message as a retry with a delay. */
export const IS_DELAYED_RETRY = 0x8000;

/** The columns with ids: for deduplication, for the state of messages, and the keys of jobs. */
export type IdColumn = 'ids' | 'tracked' | 'keys';

/** The sizes of storages, in references. */
export const CAPACITIES = [16, 64, 256, 1_024, CHUNK_REFERENCES] as const;

/**
 * The bits of `ChunkStorage.flags`. They are on disk.
 *
 * | bits | fact | accessor |
 * | --- | --- | --- |
 * | 0, 1 | the crashes that the message was in: 0, 1, `SUSPECT_CRASHES` or `LAST_ATTEMPT` | `crashesAt` |
 * | 2 | a later message has the same tracked id | `earlierIdOf` |
 * | 3 | the message was in a queue before | `hasComeBack` |
 * | 4, 5 | both set: its present consumer has saved progress | `hasProgressed` |
 * | 4, 5 | otherwise, before version 73: the graceful shutdowns that did not count | `freeEndsAt` |
 * | 6, 7 | only bit 6 set, before version 73: it has helped to open a circuit; otherwise, both follow `hasProgressed` | `hasOpenedCircuit` |
 */
const CRASHES = 0x03;
const EARLIER = 0x04;
const COME_BACK = 0x08;
const FREE_ENDS_SHIFT = 4;
const FREE_ENDS = 0x30;
const PROGRESSED = 3;
const CIRCUIT = 0xc0;
const OPENED = 0x40;

/** The bytes per reference in `MessageGroupColumns` and `FailureColumns`. */
const GROUP_BYTES = 20;
const FAILURE_BYTES = 8;

/** The columns of a chunk: 21 bytes per reference (R15), and 8 more in streams and where messages expire. */
export class ChunkStorage {
  readonly capacity: number;
  readonly entries: Float64Array;
  readonly positions: Uint32Array;
  readonly lengths: Uint32Array;
  /** How often the message was returned; in a stream, the number of readers that hold it. */
  readonly counts: Uint16Array;
  /** The number of queues that the message entered with one command. Each reference accounts for its part of the bytes. */
  readonly shares: Uint16Array;
  readonly states: Uint8Array;
  /** The bytes that do not count towards the size of the queue: see `sizeAt`. Absent while all are 0. */
  uncounted: Uint32Array | undefined = undefined;
  /** Shard time at which the message expires, or `NEVER`; in a stream, when it arrived. Absent while no message has one. */
  times: Float64Array | undefined = undefined;
  /**
   * A shard time whose meaning follows from the state of the message. Absent while no message has one.
   *
   * | state | above 0 | below 0 |
   * | --- | --- | --- |
   * | one with `hasDueTime` | `dueMs` | |
   * | `checkedOut` | `heldSinceMs` | `delayedAgainUntilMs` |
   * | `ready`, in a group | | `readySinceMs` |
   */
  stateTimes: Float64Array | undefined = undefined;
  /** How many returns of a message were not failed attempts; at most its count. Absent while all are 0. */
  pardons: Uint16Array | undefined = undefined;
  /** Small facts about a message: see the table of their bits. Absent while all are 0. */
  flags: Uint8Array | undefined = undefined;
  /** Three words for each message: its id for deduplication, or zeros. Absent while no message has one. */
  ids: Uint32Array | undefined = undefined;
  /** Like `ids`: the ids by which clients ask for the state of messages. Absent while no message has one. */
  tracked: Uint32Array | undefined = undefined;
  /** Like `ids`: the keys that jobs hold. Absent while no job has one. */
  keys: Uint32Array | undefined = undefined;
  /** The ids of those jobs, as the words of a UUID. Present with `keys`. */
  keyedIds: Uint32Array | undefined = undefined;
  /** 1: the message was cancelled while a consumer had it, and is not delivered again. Absent while there is none. */
  cancelled: Uint8Array | undefined = undefined;
  /** Shard time after which newer messages with the same id do not delay this one any longer; 0: none. Absent while there is none. */
  delayEnds: Float64Array | undefined = undefined;
  /** Shard time at which the last delay of the message has ended; 0: none has. Absent while there is none, and before version 78. */
  dueSince: Float64Array | undefined = undefined;
  /** The group that a deferred message joins when it is due, `NO_GROUP` or `WAS_DEFERRED`; 0: it never was. Absent while there is none. */
  deferrals: Float64Array | undefined = undefined;
  /** The number of a retry that a worker has published; 0: the message counts as a first attempt. Absent while there is none. */
  retries: Uint16Array | undefined = undefined;
  /**
   * The offset after the message's copy in the history. Below 0: the message has no copy, and came before the negated offset. 0: not noted.
   * Absent while there is none.
   */
  copies: Float64Array | undefined = undefined;
  /** Absent while no message has a group. */
  messageGroups: MessageGroupColumns | undefined = undefined;
  /**
   * In a queue with fair turns: the turn of a message without a group, and, at the first message of each group, the turn of the group. In a
   * queue that keeps the last message with each id, which has no groups: `publishedMs`.
   */
  turns: Float64Array | undefined = undefined;
  /** 1: the message is a barrier (`MoreEnqueueFlag`). Absent while there is none. */
  barriers: Uint8Array | undefined = undefined;
  /** The release that a worker must have for the message; empty: any. Absent while no message needs one. */
  needs: string[] | undefined = undefined;
  /** Three numbers for each message: the values of `OwnRetries` plus 1, or 0 for none. Absent until a message with some is delivered. */
  ownRetries: Float64Array | undefined = undefined;
  /** Absent while no attempt has failed. */
  failures: FailureColumns | undefined = undefined;
  /** The stack traces of the messages' last failures. Undefined until a failure in this chunk has one. */
  stackTraces: StackTraceColumns | undefined = undefined;
  /** By slot. Absent while no message has one. */
  notes: Map<number, Notes> | undefined = undefined;
  /** A copy reads the same columns, so no other chunk may reuse them. */
  isShared = false;

  /** A copy of `original` has its own columns only for values that may still change. */
  constructor(capacity: number, original?: ChunkStorage) {
    this.capacity = capacity;
    this.entries = original?.entries ?? new Float64Array(capacity);
    this.positions = original?.positions ?? new Uint32Array(capacity);
    this.lengths = original?.lengths ?? new Uint32Array(capacity);
    this.counts = original?.counts.slice() ?? new Uint16Array(capacity);
    this.shares = original?.shares ?? new Uint16Array(capacity);
    this.states = original?.states.slice() ?? new Uint8Array(capacity);
    if (original === undefined) return;
    this.times = original.times;
    this.uncounted = original.uncounted;
    this.ids = original.ids;
    this.messageGroups = original.messageGroups;
    this.barriers = original.barriers;
    this.needs = original.needs;
    this.turns = original.turns?.slice();
    this.stateTimes = original.stateTimes?.slice();
    this.pardons = original.pardons?.slice();
    this.flags = original.flags?.slice();
    this.tracked = original.tracked?.slice();
    this.keys = original.keys?.slice();
    this.keyedIds = original.keyedIds?.slice();
    this.cancelled = original.cancelled?.slice();
    this.delayEnds = original.delayEnds?.slice();
    this.dueSince = original.dueSince?.slice();
    this.retries = original.retries?.slice();
    this.copies = original.copies?.slice();
    this.ownRetries = original.ownRetries?.slice();
    this.deferrals = original.deferrals?.slice();
    if (original.failures !== undefined) this.failureColumns().copyFrom(original.failures);
    if (original.stackTraces !== undefined) this.stackTraceColumns().copyFrom(original.stackTraces);
    if (original.notes !== undefined) this.notes = new Map(original.notes);
    original.isShared = true;
  }

  /** The size of the columns. */
  get memoryBytes(): number {
    let bytes = this.capacity * ((this.messageGroups ? GROUP_BYTES : 0) + (this.failures ? FAILURE_BYTES : 0));
    bytes += this.stackTraces?.memoryBytes ?? 0;
    for (const column of Object.values(this)) if (ArrayBuffer.isView(column)) bytes += column.byteLength;
    return bytes;
  }

  /** Stores a new, ready message. The optional columns of the slot must be empty. */
  put(slot: number, message: ArrivingMessage): void {
    this.entries[slot] = message.entry;
    this.positions[slot] = message.position;
    this.lengths[slot] = message.length;
    this.counts[slot] = 0;
    this.shares[slot] = message.shares;
    this.states[slot] = ReferenceState.ready;
    if (message.timeMs !== NEVER) this.timeColumn()[slot] = message.timeMs;
    if (message.uncountedBytes !== 0) this.uncountedColumn()[slot] = message.uncountedBytes;
    if (message.neededRelease !== '') this.setNeed(slot, message.neededRelease);
  }

  /** Empties the slot of a message that is replaced, except for its deduplication id and the end of its delay. */
  clear(slot: number): void {
    if (this.times !== undefined) this.times[slot] = NEVER;
    if (this.uncounted !== undefined) this.uncounted[slot] = 0;
    if (this.pardons !== undefined) this.pardons[slot] = 0;
    if (this.flags !== undefined) this.flags[slot] = 0;
    if (this.needs !== undefined) this.needs[slot] = '';
    if (this.dueSince !== undefined) this.dueSince[slot] = 0;
    if (this.deferrals !== undefined) this.deferrals[slot] = 0;
    if (this.retries !== undefined) this.retries[slot] = 0;
    if (this.copies !== undefined) this.copies[slot] = 0;
    this.tracked?.fill(0, slot * 3, slot * 3 + 3);
    this.ownRetries?.fill(0, slot * 3, slot * 3 + 3);
  }

  copyFrom(other: ChunkStorage): void {
    this.entries.set(other.entries);
    this.positions.set(other.positions);
    this.lengths.set(other.lengths);
    this.counts.set(other.counts);
    this.shares.set(other.shares);
    this.states.set(other.states);
    if (other.times !== undefined) this.timeColumn().set(other.times);
    if (other.uncounted !== undefined) this.uncountedColumn().set(other.uncounted);
    if (other.stateTimes !== undefined) this.stateTimeColumn().set(other.stateTimes);
    if (other.pardons !== undefined) this.pardonColumn().set(other.pardons);
    if (other.flags !== undefined) this.flagColumn().set(other.flags);
    if (other.ids !== undefined) this.idColumn().set(other.ids);
    if (other.tracked !== undefined) this.idColumn('tracked').set(other.tracked);
    if (other.keys !== undefined) this.idColumn('keys').set(other.keys);
    if (other.keyedIds !== undefined) this.keyedIdColumn().set(other.keyedIds);
    if (other.cancelled !== undefined) this.cancelledColumn().set(other.cancelled);
    if (other.delayEnds !== undefined) this.delayEndColumn().set(other.delayEnds);
    if (other.dueSince !== undefined) this.dueSinceColumn().set(other.dueSince);
    if (other.deferrals !== undefined) this.deferralColumn().set(other.deferrals);
    if (other.retries !== undefined) this.retryColumn().set(other.retries);
    if (other.copies !== undefined) this.copyColumn().set(other.copies);
    if (other.ownRetries !== undefined) this.#ownRetryColumn().set(other.ownRetries);
    if (other.messageGroups !== undefined) this.messageGroupColumns().copyFrom(other.messageGroups);
    if (other.turns !== undefined) this.turnColumn().set(other.turns);
    if (other.barriers !== undefined) this.barrierColumn().set(other.barriers);
    for (const [slot, release] of other.needs?.entries() ?? []) this.needColumn()[slot] = release;
    if (other.failures !== undefined) this.failureColumns().copyFrom(other.failures);
    if (other.stackTraces !== undefined) this.stackTraceColumns().copyFrom(other.stackTraces);
    if (other.notes !== undefined) this.notes = new Map(other.notes);
  }

  copySlot(to: number, other: ChunkStorage, from: number): void {
    this.entries[to] = other.entries[from]!;
    this.positions[to] = other.positions[from]!;
    this.lengths[to] = other.lengths[from]!;
    this.counts[to] = other.counts[from]!;
    this.shares[to] = other.shares[from]!;
    this.states[to] = other.states[from]!;
    if (other.times !== undefined) this.timeColumn()[to] = other.times[from]!;
    if (other.uncounted !== undefined) this.uncountedColumn()[to] = other.uncounted[from]!;
    if (other.stateTimes !== undefined) this.stateTimeColumn()[to] = other.stateTimes[from]!;
    if (other.pardons !== undefined) this.pardonColumn()[to] = other.pardons[from]!;
    if (other.flags !== undefined) this.flagColumn()[to] = other.flags[from]!;
    if (other.ids !== undefined) this.idColumn().set(other.ids.subarray(from * 3, from * 3 + 3), to * 3);
    if (other.tracked !== undefined)
      this.idColumn('tracked').set(other.tracked.subarray(from * 3, from * 3 + 3), to * 3);
    if (other.keys !== undefined) this.idColumn('keys').set(other.keys.subarray(from * 3, from * 3 + 3), to * 3);
    if (other.keyedIds !== undefined)
      this.keyedIdColumn().set(other.keyedIds.subarray(from * UUID_WORDS, (from + 1) * UUID_WORDS), to * UUID_WORDS);
    if (other.cancelled !== undefined) this.cancelledColumn()[to] = other.cancelled[from]!;
    if (other.delayEnds !== undefined) this.delayEndColumn()[to] = other.delayEnds[from]!;
    if (other.dueSince !== undefined) this.dueSinceColumn()[to] = other.dueSince[from]!;
    if (other.deferrals !== undefined) this.deferralColumn()[to] = other.deferrals[from]!;
    if (other.retries !== undefined) this.retryColumn()[to] = other.retries[from]!;
    if (other.copies !== undefined) this.copyColumn()[to] = other.copies[from]!;
    if (other.ownRetries !== undefined)
      this.#ownRetryColumn().set(other.ownRetries.subarray(from * 3, from * 3 + 3), to * 3);
    if (other.messageGroups !== undefined) this.messageGroupColumns().copySlot(to, other.messageGroups, from);
    if (other.turns !== undefined) this.turnColumn()[to] = other.turns[from]!;
    if (other.barriers !== undefined) this.barrierColumn()[to] = other.barriers[from]!;
    if (other.needs !== undefined) this.needColumn()[to] = other.needs[from]!;
    if (other.failures !== undefined) this.failureColumns().copySlot(to, other.failures, from);
    if (other.stackTraces !== undefined) this.stackTraceColumns().copySlot(to, other.stackTraces, from);
    const notes = other.notes?.get(from);
    if (notes !== undefined) this.tableOfNotes().set(to, notes);
  }

  /** The bytes that a message adds to the size of its queue: its body if it arrived under a limit of bytes, and otherwise all of it. */
  sizeAt(slot: number): number {
    return this.uncounted === undefined ? this.lengths[slot]! : this.lengths[slot]! - this.uncounted[slot]!;
  }

  /** The number of failures that consumers are told. `neverFailed`: the result for a message that was returned, but has never failed. */
  failuresAt(slot: number, neverFailed: number): number {
    const count = this.counts[slot]!;
    return this.pardons === undefined || count === 0 ? count : count - this.pardons[slot]! || neverFailed;
  }

  /** The number of failures that count towards the delivery limit. */
  countedFailuresAt(slot: number): number {
    return this.counts[slot]! - (this.pardons?.[slot] ?? 0);
  }

  isSuspect(slot: number): boolean {
    return this.crashesAt(slot) >= SUSPECT_CRASHES;
  }

  crashesAt(slot: number): number {
    return (this.flags?.[slot] ?? 0) & CRASHES;
  }

  setCrashes(slot: number, crashes: number): void {
    const column = this.flagColumn();
    column[slot] = (column[slot]! & ~CRASHES) | crashes;
  }

  /** Whether the message was in a queue before. Known in queues that keep the last message with each id. */
  hasComeBack(slot: number): boolean {
    return ((this.flags?.[slot] ?? 0) & COME_BACK) !== 0;
  }

  markComeBack(slot: number, publishedMs: number): void {
    this.flagColumn()[slot]! |= COME_BACK;
    this.turnColumn()[slot] = publishedMs;
  }

  /** When a message that has come back was published; 0: not known. */
  publishedMs(slot: number): number {
    return this.turns?.[slot] ?? 0;
  }

  /** Called when a message with the same tracked id arrives. `idOf` then finds this id only in the later message. */
  markEarlier(slot: number): void {
    this.flagColumn()[slot]! |= EARLIER;
  }

  /** The tracked id of a message if a later one has it, too. */
  earlierIdOf(slot: number): Digest | undefined {
    return ((this.flags?.[slot] ?? 0) & EARLIER) === 0 ? undefined : this.#storedId(slot, 'tracked');
  }

  freeEndsAt(slot: number): number {
    return ((this.flags?.[slot] ?? 0) & FREE_ENDS) >>> FREE_ENDS_SHIFT;
  }

  countFreeEnd(slot: number): void {
    this.flagColumn()[slot]! += 1 << FREE_ENDS_SHIFT;
  }

  /** Whether the present consumer of the message has saved progress. */
  hasProgressed(slot: number): boolean {
    return this.freeEndsAt(slot) === PROGRESSED;
  }

  markProgress(slot: number): void {
    this.flagColumn()[slot]! |= this.#progressBits(slot);
  }

  /** Called when a message returns: its next consumer has not saved progress yet, and the free ends begin at 0 again. */
  endProgress(slot: number): void {
    if (this.hasProgressed(slot)) this.flags![slot]! &= ~this.#progressBits(slot);
  }

  #progressBits(slot: number): number {
    return this.hasOpenedCircuit(slot) ? FREE_ENDS : FREE_ENDS | CIRCUIT;
  }

  hasOpenedCircuit(slot: number): boolean {
    return ((this.flags?.[slot] ?? 0) & CIRCUIT) === OPENED;
  }

  markOpenedCircuit(slot: number): void {
    const column = this.flagColumn();
    column[slot] = (column[slot]! & ~CIRCUIT) | OPENED;
  }

  /** When a message that waits aside must be checked. */
  waitEndMs(slot: number): number {
    const dueMs = hasDueTime(this.states[slot]!) ? this.dueMs(slot) : NEVER;
    return Math.min(dueMs, this.times?.[slot] ?? NEVER);
  }

  /** 0: the message has no group. */
  messageGroupOf(slot: number): number {
    return this.messageGroups === undefined ? 0 : this.messageGroups.messageGroups[slot]!;
  }

  timeColumn(): Float64Array {
    this.times ??= new Float64Array(this.capacity).fill(NEVER);
    return this.times;
  }

  uncountedColumn(): Uint32Array {
    this.uncounted ??= new Uint32Array(this.capacity);
    return this.uncounted;
  }

  stateTimeColumn(): Float64Array {
    this.stateTimes ??= new Float64Array(this.capacity);
    return this.stateTimes;
  }

  pardonColumn(): Uint16Array {
    this.pardons ??= new Uint16Array(this.capacity);
    return this.pardons;
  }

  flagColumn(): Uint8Array {
    this.flags ??= new Uint8Array(this.capacity);
    return this.flags;
  }

  idColumn(column: IdColumn = 'ids'): Uint32Array {
    this[column] ??= new Uint32Array(this.capacity * 3);
    return this[column];
  }

  keyedIdColumn(): Uint32Array {
    this.keyedIds ??= new Uint32Array(this.capacity * UUID_WORDS);
    return this.keyedIds;
  }

  cancelledColumn(): Uint8Array {
    this.cancelled ??= new Uint8Array(this.capacity);
    return this.cancelled;
  }

  delayEndColumn(): Float64Array {
    this.delayEnds ??= new Float64Array(this.capacity);
    return this.delayEnds;
  }

  dueSinceColumn(): Float64Array {
    this.dueSince ??= new Float64Array(this.capacity);
    return this.dueSince;
  }

  deferralColumn(): Float64Array {
    this.deferrals ??= new Float64Array(this.capacity);
    return this.deferrals;
  }

  retryColumn(): Uint16Array {
    this.retries ??= new Uint16Array(this.capacity);
    return this.retries;
  }

  copyColumn(): Float64Array {
    this.copies ??= new Float64Array(this.capacity);
    return this.copies;
  }

  #ownRetryColumn(): Float64Array {
    this.ownRetries ??= new Float64Array(this.capacity * 3);
    return this.ownRetries;
  }

  setOwnRetries(slot: number, { attempts = -1, retryAfterMs = -1, retryMultiplier = -1 }: OwnRetries): void {
    this.#ownRetryColumn().set([attempts + 1, retryAfterMs + 1, retryMultiplier + 1], slot * 3);
  }

  /** Undefined: the message has no attempts or delays of its own. */
  ownRetriesAt(slot: number): OwnRetries | undefined {
    const stored = this.ownRetries?.subarray(slot * 3, slot * 3 + 3);
    if (stored === undefined || stored.every(value => value === 0)) return undefined;
    const [attempts, retryAfterMs, retryMultiplier] = Array.from(stored, value =>
      value === 0 ? undefined : value - 1,
    );
    return { attempts, retryAfterMs, retryMultiplier };
  }

  retriesAt(slot: number): number {
    return (this.retries?.[slot] ?? 0) & ~IS_DELAYED_RETRY;
  }

  /** Whether the message was delivered before, or is a retry that a worker has published. */
  isRetry(slot: number): boolean {
    return this.counts[slot]! > 0 || (this.retries?.[slot] ?? 0) > 0;
  }

  isDeferred(slot: number): boolean {
    return this.deferrals !== undefined && this.deferrals[slot] !== 0 && this.deferrals[slot] !== WAS_DEFERRED;
  }

  /** Whether the job has failed for good, and keeps its position until an operator retries or removes it. */
  isOnHold(slot: number): boolean {
    return this.states[slot] === ReferenceState.delayed && this.dueMs(slot) === ON_HOLD_MS;
  }

  /** Gives the message all its attempts back. It still counts as delivered before. */
  forgetAttempts(slot: number): void {
    this.counts[slot] = 1;
    this.pardonColumn()[slot] = 1;
    if (this.flags !== undefined) this.setCrashes(slot, 0);
  }

  /** Shard time until which a message waits aside. Its state must have a due time. */
  dueMs(slot: number): number {
    return this.stateTimes![slot]!;
  }

  setDueMs(slot: number, untilMs: number): void {
    this.stateTimeColumn()[slot] = untilMs;
  }

  /** Shard time since which a message of a group is ready; 0: since it arrived. */
  readySinceMs(slot: number): number {
    return this.states[slot] === ReferenceState.ready && this.messageGroupOf(slot) !== 0
      ? Math.max(0, -(this.stateTimes?.[slot] ?? 0))
      : 0;
  }

  setReadySinceMs(slot: number, sinceMs: number): void {
    this.stateTimeColumn()[slot] = -sinceMs;
  }

  /** Shard time since which a consumer has the message; 0: not known. It is known for messages with a group or a tracked id. */
  heldSinceMs(slot: number): number {
    return Math.max(0, this.stateTimes?.[slot] ?? 0);
  }

  setHeldSinceMs(slot: number, sinceMs: number): void {
    this.stateTimeColumn()[slot] = sinceMs;
  }

  /** Shard time until which a message is delayed again if its consumer returns it; 0: it was not delayed. */
  delayedAgainUntilMs(slot: number): number {
    return this.states[slot] === ReferenceState.checkedOut ? Math.max(0, -(this.stateTimes?.[slot] ?? 0)) : 0;
  }

  setDelayedAgainUntilMs(slot: number, untilMs: number): void {
    this.stateTimeColumn()[slot] = 0 - untilMs;
  }

  turnColumn(): Float64Array {
    this.turns ??= new Float64Array(this.capacity);
    return this.turns;
  }

  barrierColumn(): Uint8Array {
    this.barriers ??= new Uint8Array(this.capacity);
    return this.barriers;
  }

  needColumn(): string[] {
    this.needs ??= new Array<string>(this.capacity).fill('');
    return this.needs;
  }

  /** Neighbours that need the same release share one text. */
  setNeed(slot: number, release: string): void {
    const needs = this.needColumn();
    const last = needs[slot - 1];
    needs[slot] = release === last ? last : release;
  }

  /** The release that a worker must have for the message; empty: any. */
  needAt(slot: number): string {
    return this.needs === undefined ? '' : this.needs[slot]!;
  }

  failureColumns(): FailureColumns {
    this.failures ??= new FailureColumns(this.capacity);
    return this.failures;
  }

  stackTraceColumns(): StackTraceColumns {
    this.stackTraces ??= new StackTraceColumns(this.capacity);
    return this.stackTraces;
  }

  /** Returns the notes of a message (progress and annotations) together with its stack trace, which is stored separately. */
  allNotesAt(slot: number): Notes | undefined {
    const [notes, stackTrace] = [this.notes?.get(slot), this.stackTraces?.at(slot)];
    return stackTrace === undefined ? notes : { ...notes, stackTrace };
  }

  tableOfNotes(): Map<number, Notes> {
    this.notes ??= new Map();
    return this.notes;
  }

  messageGroupColumns(): MessageGroupColumns {
    this.messageGroups ??= new MessageGroupColumns(this.capacity);
    return this.messageGroups;
  }

  /** Undefined: the message has no id in this column. */
  idOf(slot: number, column: IdColumn = 'ids'): Digest | undefined {
    return column === 'tracked' && this.earlierIdOf(slot) !== undefined ? undefined : this.#storedId(slot, column);
  }

  #storedId(slot: number, column: IdColumn): Digest | undefined {
    const ids = this[column];
    if (ids === undefined) return undefined;
    const id: Digest = [ids[slot * 3]!, ids[slot * 3 + 1]!, ids[slot * 3 + 2]!];
    return id.every(word => word === 0) ? undefined : id;
  }
}

/** Keeps the storages of freed chunks for reuse, because queues are filled and emptied all the time. */
export class ChunkPool {
  readonly #free: ChunkStorage[][] = CAPACITIES.map(() => []);

  take(capacityMin: number): ChunkStorage {
    const size = CAPACITIES.findIndex(capacity => capacity >= capacityMin);
    assert(size >= 0, () => `a chunk of ${capacityMin} references`);
    return this.#free[size]!.pop() ?? new ChunkStorage(CAPACITIES[size]!);
  }

  give(storage: ChunkStorage): void {
    if (storage.isShared) return;
    storage.times = undefined;
    storage.uncounted = undefined;
    storage.stateTimes = undefined;
    storage.pardons = undefined;
    storage.flags = undefined;
    storage.ids = undefined;
    storage.tracked = undefined;
    storage.keys = undefined;
    storage.keyedIds = undefined;
    storage.cancelled = undefined;
    storage.delayEnds = undefined;
    storage.dueSince = undefined;
    storage.deferrals = undefined;
    storage.retries = undefined;
    storage.copies = undefined;
    storage.ownRetries = undefined;
    storage.messageGroups = undefined;
    storage.turns = undefined;
    storage.barriers = undefined;
    storage.needs = undefined;
    storage.failures = undefined;
    storage.stackTraces = undefined;
    storage.notes = undefined;
    const free = this.#free[CAPACITIES.indexOf(storage.capacity as (typeof CAPACITIES)[number])]!;
    const kept = storage.capacity === CAPACITIES[0] ? SMALL_STORAGES_KEPT : CHUNK_STORAGES_KEPT;
    if (free.length < kept) free.push(storage);
  }
}

/** The last failed attempt at each message of a chunk: 8 bytes per message. */
class FailureColumns {
  /** Shard time in seconds; 0: no failed attempt is known. */
  readonly seconds: Uint32Array;
  /** Numbers of texts in `QueueFailures`. */
  readonly reasons: Uint16Array;
  readonly workers: Uint16Array;

  constructor(capacity: number) {
    this.seconds = new Uint32Array(capacity);
    this.reasons = new Uint16Array(capacity);
    this.workers = new Uint16Array(capacity);
  }

  copyFrom(other: FailureColumns): void {
    this.seconds.set(other.seconds);
    this.reasons.set(other.reasons);
    this.workers.set(other.workers);
  }

  copySlot(to: number, other: FailureColumns, from: number): void {
    this.set(to, other.seconds[from]!, other.reasons[from]!, other.workers[from]!);
  }

  set(slot: number, seconds: number, reason: number, worker: number): void {
    this.seconds[slot] = seconds;
    this.reasons[slot] = reason;
    this.workers[slot] = worker;
  }
}
