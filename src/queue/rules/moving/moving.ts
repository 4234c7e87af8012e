import { asserted } from '../../../lib/assert.ts';
import { ByteReader, ByteWriter } from '../../../lib/bytes.ts';
import type { ConsumerId, Incarnation, NodeId } from '../../../lib/ids.ts';
import { added, block, decoded, flag, list, number, record, type ValueOf } from '../../../lib/layout.ts';
import { reached } from '../../../lib/reached.ts';
import { VERSIONS } from '../../../lib/versions.ts';
import { type CommandOf, knownId, type SessionPosition } from '../../commands/command-table.ts';
import type { DepartureRefusal } from '../../commands/effects.ts';
import { historyId, resultsId } from '../../commands/histories.ts';
import { FOLLOW_MS_MAX, MOVED_STATE_BYTES_MAX } from '../../commands/limits.ts';
import type { Outcome } from '../../commands/outcomes.ts';
import { partitionNumbers } from '../../commands/partition-numbers.ts';
import { areUrgentFirst, type QueueConfig } from '../../commands/queue-config.ts';
import type { ClientSession } from '../../state/client-sessions.ts';
import type { QueueConsumer } from '../../state/consumers.ts';
import { DeadLetterBox } from '../../state/dead-letters.ts';
import { Deadline } from '../../state/deadlines.ts';
import { QueueState } from '../../state/queue-state.ts';
import { QueueTotals } from '../../state/queue-totals.ts';
import type { ShardState } from '../../state/shard-state.ts';
import { expectConsumer } from '../delivering/consumer-commands.ts';
import { changeLimit } from '../delivering/permits.ts';
import { raiseVersion } from '../earlier/raise-version.ts';
import { SEALED } from '../managing/change-settings.ts';
import { forgetConsumer, pruneTombstones, remove } from '../managing/deletion.ts';
import { queueCounts } from '../managing/queue-counts.ts';
import { restartIdleTime, scheduleDeadline } from '../next-deadline.ts';
import { reviveQueue } from '../restore.ts';
import { hasManyDelayedGroups } from './delayed-groups.ts';
import { endWaitIfAllFollowed } from './following.ts';
import { groupsLeft, holdMessageGroups } from './held-message-groups.ts';
import { useOwnRepeats } from './partition-changes.ts';
import { allIds, rememberIds, withShiftedTimes } from './remembered-ids.ts';

/**
 * The shards' side of a queue's move (R33). After `depart`, the old shard keeps the state of the queue until the new
 * shard has taken it (`adopt`) and group 0 knows that (`departed`). If the queue has messages, they stay in a sealed
 * partition until `endPartition`, and the new shard gets an empty queue.
 *
 * The state that moves contains:
 *
 * - The consumers, in their order, so the active one of several stays active. Publishes reach the new shard before some
 *   consumers do. Without the list, it would drop messages with a TTL of 0, delete the queue on `if-unused`, or accept
 *   another exclusive consumer. It waits for a node until the node is fenced, and for at most three seconds. Messages
 *   that came meanwhile then have their chance with the consumers that are there, even if their time is over.
 * - A copy of the shard's tables of repeated publishes and dead letters (R23, R29), which the queue keeps as its own. A
 *   repeat that one queue of a shard has received need not have reached another one that was elsewhere at that time.
 * - The number of the move, which group 0 has, too. So a mover that was replaced cannot report an old move after the
 *   queue has returned, and a node that receives a snapshot of group 0 notices that a queue has left and come back.
 * - The next position and the next number of a dead letter, both above all that the old partition can use. So a position
 *   names one message, and lists, searches and tasks go through the old partition first.
 *
 * Some queues cannot leave messages behind, and move only while they are empty:
 *
 * - A queue that compares the ids of new messages with those of its messages: the new shard does not know them.
 * - A queue whose messages expire within 0.2 seconds, or with a small length limit: it would drop or refuse messages
 *   before consumers come to the new shard.
 * - A queue whose rate an operator has set: only the shard knows that rate.
 * - A queue in which more than 5,000 groups have delayed messages: the new shard would deliver nothing until they are due.
 * - A queue with groups and deferred messages: these would join their groups in the old shard, and the new one would not wait for them.
 *
 * Priorities, and a length limit that drops messages, apply to each partition alone. Such a queue leaves messages behind
 * only if its consumers take them within a second, at the rate of the last seconds. A limit that refuses publishes
 * includes the messages in the old shard.
 *
 * An assertion about a command would stop all replicas, so the shard refuses a command that would break one of these invariants:
 *
 * - A queue leaves only when each publish to it has arrived, and all nodes hold further ones.
 * - A queue has messages in at most two shards, so it leaves only when its last old partition is empty.
 * - A partition ends only after its move, and only without messages unless the leader drops it (`drop-part`).
 */

/** Gives a queue up for another shard, when all nodes hold their publishes to it. */
export function depart(state: ShardState, { kind, queue: id, to, senders }: CommandOf<'depart' | 'divide'>): void {
  const queue = state.queues.get(id);
  const mayDivide = kind === 'divide';
  const obstacle = queue === undefined || queue.isSealed ? 'gone' : refusalOf(state, queue, senders, mayDivide);
  if (queue === undefined || obstacle !== undefined) {
    state.effects.departures.push({ queue: id, obstacle });
    return;
  }
  const isEmpty = remainingContent(queue) === undefined;
  const moved = encodeQueue(state, isEmpty ? queue : successorOf(state, queue));
  const isTooMuch = moved.length > MOVED_STATE_BYTES_MAX;
  state.effects.departures.push({ queue: id, obstacle: isTooMuch ? 'marks' : undefined });
  if (isTooMuch) return;
  reached(isEmpty ? 'shard.queue-departed' : 'shard.queue-divided');
  state.tracker.touch(state.departures);
  if (isEmpty) remove(state, queue, 'queue-moved');
  else seal(state, queue);
  state.departures.add({ queue: id, to, state: moved });
  state.hash.mixWide(id);
}

/** The new shard continues the totals, and this one counts what becomes of the messages. */
function seal(state: ShardState, queue: QueueState): void {
  state.tracker.touch(queue);
  queue.isSealed = true;
  const { isKept, waitsUntilMs, lettersBefore, moves } = state.totalsOf(queue);
  state.departures.sealed.set(queue.id, moves + 1);
  queue.totals = Object.assign(new QueueTotals(isKept), { waitsUntilMs, lettersBefore });
  queue.configure({ ...queue.config, ...SEALED });
  scheduleDeadline(state, queue);
}

/** The queue without its messages. Each of these may still become a dead letter, so the new shard uses higher numbers. */
function successorOf(state: ShardState, queue: QueueState): QueueState {
  const { id, config, messages, deadLetters, consumers, singleActive, idWindow, repeats, usedMs, pausedMs, rateSet } =
    queue;
  const totals = state.totalsOf(queue);
  const numbered = Math.max(deadLetters?.lastNumber ?? totals.lettersBefore, state.deadLettersFloor);
  const counts = queueCounts(queue, state.timeMs);
  const published = counts.ready + counts.resting + counts.unacked;
  const retrying = state.version >= VERSIONS.v1_1_0 ? counts.retrying : 0;
  const numbers = { ...counts, retrying, published, entry: state.applied, end: messages.end };
  const left = partitionNumbers(numbers, groupsLeft(queue));
  const successor = Object.assign(new QueueState(id, config), {
    totals: totals.divided(left, numbered + published),
    consumers,
    singleActive,
    idWindow,
    repeats,
    usedMs,
    pausedMs,
    rateSet,
    backoffUntilMs: queue.backoffUntilMs,
    canary: queue.canary,
  });
  // A position names one message of the queue, in whichever shard that is.
  successor.messages.restoreEnd(messages.end + 1);
  return successor;
}

/** Called regularly while the queue has messages in its old shard, and when the last one has left. */
export function storePartitionNumbers(
  state: ShardState,
  { queue: id, move, numbers }: CommandOf<'part-numbers'>,
): void {
  const queue = state.queues.get(id);
  if (queue?.totals === undefined) return;
  const { moves, elsewhere } = queue.totals;
  // An earlier leader of the old shard may tell older numbers later.
  if (moves !== move || elsewhere === undefined || numbers.entry <= elsewhere.entry) return;
  state.tracker.touch(queue);
  queue.totals.elsewhere = numbers;
  holdMessageGroups(state, queue);
  const { pace, config } = queue;
  const given = numbers.delivered + numbers.got - elsewhere.delivered - elsewhere.got;
  // Clients can take from both shards at once, so this one uses only what the old one leaves of the rate.
  if (config.rate !== undefined && given > 0 && state.version >= VERSIONS.v71)
    asserted(pace, 'a queue with a rate limit has a pace').stepElsewhere(state.timeMs, config.rate, given);
  // The client that got it uses the whole queue.
  if (numbers.got > elsewhere.got) restartIdleTime(state, queue);
}

/** Called when the last message of a sealed queue has left, or when the queue was deleted in its new shard. */
export function endPartition(state: ShardState, command: CommandOf<'end-part' | 'drop-part'>): void {
  const { kind, queue: id, topologyIndex } = command;
  const queue = state.queues.get(id);
  if (queue?.isSealed !== true) return;
  const isNeeded = state.departures.isUnderWay(id) || (kind === 'end-part' && remainingContent(queue) === 'messages');
  if (isNeeded && state.version >= VERSIONS.v72) return;
  reached('shard.part-ended');
  remove(state, queue, 'queue-moved');
  state.tracker.touch(state.departures);
  state.departures.unsealed(id, topologyIndex);
  state.hash.mixWide(id);
  pruneTombstones(state);
}

/** What is left in the queue: messages, also those with consumers, or dead letters on their way. */
export function remainingContent({ messages, deadLetters, consumers }: QueueState): 'messages' | 'letters' | undefined {
  if (messages.waiting + messages.delayed + messages.unacked > 0) return 'messages';
  for (const { pendingWork, state: at } of consumers?.values() ?? []) {
    if (pendingWork > 0 || at === 'dismissed') return 'messages';
  }
  return deadLetters !== undefined && deadLetters.size > 0 ? 'letters' : undefined;
}

/** A consumer may need some time until it takes from the new shard. Messages must not expire in the meantime. */
const DIVIDED_TTL_MS_MIN = 200;

/** Why the messages of a queue cannot stay behind. */
function whyIndivisible(queue: QueueState, version: number): DepartureRefusal | undefined {
  const { config, messageTtlMs, consumers } = queue;
  const { deduplication, delays } = config;
  // Tasks identify the messages that they take by their places (R31).
  const isTask = ({ state, isPseudo }: QueueConsumer): boolean =>
    version >= VERSIONS.wholeAgain ? state === 'operator' : isPseudo;
  for (const consumer of consumers?.values() ?? [])
    if (isTask(consumer) && consumer.unsettled.count > 0) return 'taken';
  if (delays === true) return 'messages';
  // The new shard does not know the ids of the messages in the old one.
  if (deduplication !== undefined && deduplication.window === undefined) return 'ids';
  if (version >= VERSIONS.v72 && hasManyDelayedGroups(queue)) return 'delayed';
  if (queue.grouped !== undefined && queue.messages.deferred > 0) return 'deferred';
  return messageTtlMs < DIVIDED_TTL_MS_MIN ? 'ttl' : undefined;
}

/**
 * The price of leaving messages behind. `in-order`: new ones wait until all of them are gone. `surplus`: until consumers have taken them, the
 * priorities and the length limit apply to each partition alone, so this may take only a moment.
 */
export type Division = 'free' | 'in-order' | 'surplus';

/** Until consumers take from the new shard, it must have room for new messages. Otherwise, it would refuse or drop them. */
const DIVIDED_MESSAGES_MIN = 1_000;
const DIVIDED_BYTES_MIN = 1024 * 1024;

function hasSmallLimit({ length }: QueueConfig): boolean {
  if (length === undefined) return false;
  const { maxMessages = DIVIDED_MESSAGES_MIN, maxBytes = DIVIDED_BYTES_MIN } = length;
  return maxMessages < DIVIDED_MESSAGES_MIN || maxBytes < DIVIDED_BYTES_MIN;
}

/** How the queue can leave its messages behind. Otherwise, returns the refusal. */
export function divisionOf(queue: QueueState, version: number): Division | DepartureRefusal {
  const refusal = whyIndivisible(queue, version);
  if (refusal !== undefined) return refusal;
  const { config, exclusiveConsumer, rateSet } = queue;
  if (hasSmallLimit(config)) return 'messages';
  // Nodes do not know this rate, so their consumers would take from both shards, each of which would deliver at it.
  if (rateSet !== undefined) return 'rate';
  if (exclusiveConsumer !== undefined) return 'in-order';
  return areUrgentFirst(config) || config.length?.overflow === 'drop-head' ? 'surplus' : 'free';
}

function refusalOf(
  state: ShardState,
  queue: QueueState,
  sessions: CommandOf<'depart'>['senders'],
  mayDivide: boolean,
): DepartureRefusal | undefined {
  const hasMore = [historyId, resultsId].some(idOf => state.histories.has(idOf(queue.id)));
  const isRemembered = queue.config.track !== undefined || hasMore;
  if (queue.isStream || isRemembered) return 'history';
  if (queue.config.autoDelete) return 'auto-delete';
  const { ready = 0, unacked = 0, resting = 0 } = queue.totals?.elsewhere ?? {};
  if (state.version >= VERSIONS.v72 && ready + unacked + resting > 0) return 'parts';
  const content = remainingContent(queue);
  if (content !== undefined && !mayDivide) return content;
  const kept = content && whyIndivisible(queue, state.version);
  if (kept !== undefined) return kept;
  return hasAllCommands(state, sessions) ? undefined : 'publishes';
}

/** Whether the shard has all commands up to these, and no other node may have published in the meantime. */
export function hasAllCommands(state: ShardState, sessions: readonly SessionPosition[]): boolean {
  // A client session that is not listed may have published in the meantime.
  const areHeld = state.sessions
    .all()
    .every(
      ({ node, incarnation, isEnded }) =>
        isEnded || sessions.some(one => one.node === node && one.incarnation === incarnation),
    );
  const areThere = sessions.every(
    ({ node, incarnation, through }) => (state.sessions.find(node, incarnation)?.lastSequence ?? 0) >= through,
  );
  return areHeld && areThere;
}

const movedConsumers = list(
  'u32',
  record({
    node: number<NodeId>('u32'),
    incarnation: number<Incarnation>('u32'),
    id: number<ConsumerId>('u32'),
    isExclusive: flag,
    priority: number('f64'),
  }),
);

/** The state of a queue apart from its messages. Its known publishes in a compact form and the time of the shard follow. */
const movedQueue = record({
  page: block(),
  /** Empty: it never had dead letters. */
  letterBox: block(),
  ids: list('u32', knownId),
  knownLetters: block(),
  /** Without publishes if the compact form follows. */
  knownPublishes: block(),
  /** The number of moves of the queue, including this one. Missing in earlier versions, like the following fields. */
  moves: added(number('u32')),
  /** The single active consumer comes first, if there is one. */
  consumers: added(movedConsumers),
});

function encodeQueue(state: ShardState, queue: QueueState): Uint8Array {
  const { letters, publishes } = queue.repeats ?? state.repeats;
  const isCompact = state.version >= VERSIONS.lighterMoves;
  const areCounted = state.version >= VERSIONS.movingConsumers;
  const out = new ByteWriter(1_024);
  movedQueue.write(out, {
    page: written(page => queue.encodeAlone(page)),
    letterBox: written(box => queue.deadLetters?.encode(box)),
    ids: allIds(state, queue.id, MOVED_STATE_BYTES_MAX / ID_BYTES),
    knownLetters: written(table => letters.encode(table)),
    knownPublishes: written(table => (isCompact ? table.u32(0) : publishes.encode(table))),
    moves: areCounted ? (queue.totals?.moves ?? 0) + 1 : undefined,
    consumers: areCounted ? consumersOf(queue) : undefined,
  });
  if (isCompact) publishes.encodeCompactly(out);
  if (state.version >= VERSIONS.toldTimes) out.f64(state.timeMs);
  return out.finish();
}

const ID_BYTES = 18;

function written(write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter(1_024);
  write(out);
  return out.view();
}

export const moveNumberOf = (moved: Uint8Array): number | undefined => decoded(movedQueue, moved).moves;

function consumersOf({ consumers, singleActive }: QueueState): ValueOf<typeof movedConsumers> {
  const all = [...(consumers?.values() ?? [])].filter(({ isConsuming }) => isConsuming);
  all.sort((a, b) => Number(b === singleActive) - Number(a === singleActive));
  return all.map(({ address, isExclusive, priority }) => ({ ...address, id: address.consumer, isExclusive, priority }));
}

/** The queue waits until nodes have requested their consumers. Otherwise, it would give up messages that they could take. */
function expectConsumers(state: ShardState, queue: QueueState, moved: ValueOf<typeof movedConsumers>): void {
  const { sessions } = state;
  for (const { node, incarnation, ...kept } of moved) {
    if (sessions.isFenced(node, incarnation)) continue;
    expectConsumer(state, sessions.find(node, incarnation) ?? sessions.open(node, incarnation), queue, kept);
  }
  if (queue.consumerCount === 0) return;
  state.totalsOf(queue).waitsUntilMs = state.timeMs + FOLLOW_MS_MAX;
  queue.deadline ??= new Deadline(queue);
}

/** Removes the consumers that the node has not requested: they have ended during the move. */
export function followed(state: ShardState, session: ClientSession, { queue: id }: CommandOf<'followed'>): void {
  const queue = state.queues.get(id);
  if (queue === undefined) return;
  state.tracker.touch(queue);
  for (const consumer of [...(queue.consumers?.values() ?? [])]) {
    if (consumer.session !== session) continue;
    if (consumer.following === 'expected') forgetConsumer(state, consumer);
    else consumer.following = undefined;
  }
  endWaitIfAllFollowed(state, queue);
}

/** A leader repeats this if it does not know whether an earlier attempt succeeded. The queue may be here, or may have left again. */
export function adopt(state: ShardState, session: ClientSession, command: CommandOf<'adopt'>): Outcome | undefined {
  const { queues, tombstones, departures, tracker } = state;
  const { queue: id } = command;
  const known = queues.get(id);
  // The queue has returned before the shard has forgotten the messages that it once left here.
  if (known !== undefined) return known.isSealed ? { kind: 'moving' } : undefined;
  if (tombstones.has(id)) return { kind: 'no-such-queue' };
  // Otherwise, a late repetition of an earlier move would restore an outdated state.
  if (!departures.isKnownBy(id, session.topologyIndex)) return { kind: 'moving' };
  if (tombstones.mayBeGone(id, session.topologyIndex)) return { kind: 'stale-topology' };
  reached('shard.queue-adopted');
  if (departures.has(id)) {
    tracker.touch(departures);
    departures.returned(id);
  }
  const from = new ByteReader(command.state);
  const { page, letterBox, ids, knownLetters, knownPublishes, moves, consumers } = movedQueue.read(from);
  const queue = reviveQueue(new ByteReader(page));
  tracker.touch(queue);
  queues.set(id, queue);
  if (letterBox.length > 0) {
    const box = DeadLetterBox.decode(new ByteReader(letterBox));
    box.sizeMax = state.deadLettersMax;
    tracker.touch(box);
    state.deadLetterBoxes.set(id, box);
    queue.deadLetters = box;
  }
  const { letters, publishes } = useOwnRepeats(state, queue);
  letters.decode(new ByteReader(knownLetters));
  publishes.decode(new ByteReader(knownPublishes), state.applied);
  if (moves !== undefined) {
    raiseVersion(state, VERSIONS.movingConsumers);
    Object.assign(state.totalsOf(queue), { moves, waitsUntilMs: 0 });
    expectConsumers(state, queue, asserted(consumers, 'a queue that tells its moves also tells its consumers'));
  }
  if (from.remaining > 0) publishes.decodeCompact(from, state.applied);
  const aheadMs = from.remaining > 0 ? state.timeMs - from.f64() : 0;
  queue.shiftTimes(aheadMs);
  if (queue.permits !== undefined) changeLimit(state, queue);
  if (ids.length > 0) rememberIds(state, queue, withShiftedTimes(ids, aheadMs));
  state.effects.queuesCreated.push(id);
  queue.usedMs = state.timeMs;
  scheduleDeadline(state, queue);
  state.hash.mixWide(id);
  return undefined;
}

export function departed(state: ShardState, { queue, topologyIndex }: CommandOf<'departed'>): void {
  state.tracker.touch(state.departures);
  state.departures.arrived(queue, topologyIndex);
  pruneTombstones(state);
}
