import type { QueueId } from '../../lib/ids.ts';
import type { BodyReference, ConsumerAddress } from '../commands/effects.ts';
import { ReferenceState } from '../pages/chunk-storage.ts';
import { isInMessageGroup } from '../rules/waiting/message-groups.ts';
import type { GroupedList } from '../state/grouped-list.ts';
import type { QueueState } from '../state/queue-state.ts';
import type { ShardState } from '../state/shard-state.ts';
import { bodyAt } from '../state/shard-state.ts';

/** Why the first message of a group is not ready, while the others wait for it. */
const STATES: ReadonlyMap<number, 'held' | 'resting' | 'paced'> = new Map([
  [ReferenceState.checkedOut, 'held'],
  [ReferenceState.delayed, 'resting'],
  [ReferenceState.paced, 'paced'],
]);

export interface LongMessageGroup {
  readonly messages: number;
  /** The number of messages that consumers have. */
  readonly out: number;
  /** Shard time since which the next message of the group is ready. Undefined: none is ready. */
  readonly readySinceMs: number | undefined;
  /** The first message is with a consumer (`held`), delayed (`resting`), waits for the rate (`paced`), or is `ready`. */
  readonly first: 'held' | 'resting' | 'paced' | 'ready' | 'failed';
  /** Shard time since which a consumer has the first message, or until which it waits. */
  readonly atMs: number | undefined;
  readonly holder: Holder | undefined;
  readonly body: BodyReference;
}

interface Holder extends ConsumerAddress {
  readonly tag: string;
}

export interface MessageGroupLengths {
  /** The number of groups that have messages. */
  readonly groups: number;
  /** In descending order of their messages. */
  readonly longest: readonly LongMessageGroup[];
}

/** Message groups are counted in at most 2^20 buckets, which take four megabytes. */
const BUCKET_BITS_MAX = 20;
/** Up to the maximum, there are at least four times as many buckets as message groups, so that only few groups share one. */
const SPARE_BITS = 2;
/** The number of fullest buckets whose message groups are counted one by one. */
const FULLEST_BUCKETS = 1_000;

/**
 * Finds the longest groups of a queue, in steps of a fraction of a millisecond, between which entries may be applied. There may be as many
 * groups as messages, so they are not counted all the time: first buckets of groups are counted, and then the groups in the fullest
 * buckets. Among millions of groups, one with only a few messages more than others may be missed. Undefined: the queue has no groups.
 */
export function* longestMessageGroups(
  state: ShardState,
  id: QueueId,
  max: number,
): Generator<void, MessageGroupLengths | undefined> {
  const queue = state.queues.get(id);
  if (queue?.grouped === undefined) return undefined;
  const { grouped } = queue;
  const messageGroups = grouped.groupCount;
  const shift = 32 - Math.min(BUCKET_BITS_MAX, Math.ceil(Math.log2(messageGroups + 1)) + SPARE_BITS);
  const buckets = new Uint32Array(2 ** (32 - shift));
  yield* eachMessage(grouped, messageGroup => {
    buckets[messageGroup >>> shift]!++;
  });
  const fewMessages = yield* findThreshold(buckets);
  const lengths = new Map<number, { messages: number; out: number }>();
  yield* eachMessage(grouped, (messageGroup, isOut) => {
    if (buckets[messageGroup >>> shift]! <= fewMessages) return;
    const length = lengths.getOrInsertComputed(messageGroup, () => ({ messages: 0, out: 0 }));
    length.messages++;
    if (isOut) length.out++;
  });
  const longest = [...lengths].sort(([, a], [, b]) => b.messages - a.messages).slice(0, max);
  const heads = longest.map(([messageGroup]) => grouped.headOf(messageGroup));
  const holders = yield* findHolders(queue, new Set(heads));
  const rows = heads.flatMap((position, i) => {
    // The last message of the group has left in the meantime.
    if (position === undefined) return [];
    const [messageGroup, { messages, out }] = longest[i]!;
    // A ready message may follow those that consumers have.
    const next = queue.turns?.turnOf(messageGroup)?.offered[0] ?? position;
    const readySinceMs = readySince(state, grouped, next);
    return [{ messages, out, readySinceMs, holder: holders.get(position), ...firstAt(state, grouped, position) }];
  });
  return { groups: messageGroups, longest: rows };
}

/** Visits the groups of all messages, one chunk per step. */
function* eachMessage(
  { chunks, generation }: GroupedList,
  visit: (messageGroup: number, isOut: boolean) => void,
): Generator<void> {
  for (const chunk of chunks?.values() ?? []) {
    for (let i = 0; i < chunk.slots; i++) {
      if (!isInMessageGroup(chunk, i, generation)) continue;
      visit(chunk.storage!.messageGroupOf(i), chunk.storage!.states[i] === ReferenceState.checkedOut);
    }
    yield;
  }
}

/** The smallest number of messages that no more than `FULLEST_BUCKETS` buckets exceed. */
function* findThreshold(buckets: Uint32Array): Generator<void, number> {
  let low = 0;
  let high = buckets.reduce((most, count) => Math.max(most, count), 0);
  while (low < high) {
    yield;
    const middle = Math.floor((low + high) / 2);
    let fuller = 0;
    for (const count of buckets) if (count > middle) fuller++;
    if (fuller <= FULLEST_BUCKETS) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** The consumers that hold the wanted positions, by position. */
function* findHolders(
  { consumers }: QueueState,
  wanted: ReadonlySet<number | undefined>,
): Generator<void, ReadonlyMap<number, Holder>> {
  const holders = new Map<number, Holder>();
  for (const { address, tag, unsettled } of consumers?.values() ?? []) {
    for (const { positions } of unsettled.pages()) {
      for (const slot of positions) if (slot > 0 && wanted.has(slot - 1)) holders.set(slot - 1, { ...address, tag });
    }
    yield;
  }
  return holders;
}

function readySince(state: ShardState, grouped: GroupedList, position: number): number | undefined {
  const chunk = grouped.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  const storage = chunk.storage!;
  if (storage.states[i] !== ReferenceState.ready) return undefined;
  return storage.readySinceMs(i) || state.entryTimes.timeOf(storage.entries[i]!);
}

function firstAt(
  state: ShardState,
  grouped: GroupedList,
  position: number,
): Pick<LongMessageGroup, 'first' | 'atMs' | 'body'> {
  const chunk = grouped.chunkOfHeld(position);
  const i = chunk.slotOf(position);
  const storage = chunk.storage!;
  if (storage.isOnHold(i)) return { first: 'failed', atMs: undefined, body: bodyAt(state, chunk, i) };
  const name = STATES.get(storage.states[i]!);
  const atMs = name === 'held' ? storage.heldSinceMs(i) || undefined : name && storage.dueMs(i);
  return { first: name ?? 'ready', atMs, body: bodyAt(state, chunk, i) };
}
