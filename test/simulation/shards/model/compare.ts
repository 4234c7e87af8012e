import { type FailedAttempt, withoutNumbers } from '../../../../src/message/failure-reason.ts';
import type { ShardEffects } from '../../../../src/queue/commands/effects.ts';
import { historyId } from '../../../../src/queue/commands/histories.ts';
import type { Outcome } from '../../../../src/queue/commands/outcomes.ts';
import { piecesOf } from '../../../../src/queue/pages/notes.ts';
import { accountedBytes } from '../../../../src/queue/pages/reference-chunks.ts';
import type { PastAttempt } from '../../../../src/queue/rules/failing/failures.ts';
import type { ShardMachine } from '../../../../src/queue/shard-machine.ts';
import { Wish } from '../../../../src/queue/state/permits.ts';
import type { QueuedMessage, QueuePosition } from '../../../../src/queue/views/browse.ts';
import {
  consumerViews,
  pendingNameRemovals,
  type QueueOverview,
  shardOverview,
} from '../../../harness/queue/shard-views.ts';
import { isMarked } from './model-circuits.ts';
import { countFor } from './model-delays.ts';
import { placesOf } from './model-notes.ts';
import { type ModelConsumer, type ModelMessage, type ModelQueue, nameOf } from './model-state.ts';
import { isStream } from './model-streams.ts';
import { compareTotals } from './model-totals.ts';
import { answersOf } from './model-tracking.ts';
import type { Expected, ShardModel } from './shard-model.ts';

/** Where the effects of an entry are not what the model expects; undefined: nowhere. */
export function compareEffects(expected: Expected, effects: ShardEffects): string | undefined {
  const { answers, refusals, cancelled, deleted } = expected;
  return (
    compareAnswers(answers, effects.answers) ??
    compareFew('refusals', effects.refusals, refusals) ??
    compareFew('cancelled consumers', effects.consumersCancelled, cancelled) ??
    compareFew(
      'deleted queues',
      effects.queuesDeleted.map(({ id }) => id),
      deleted,
    ) ??
    (effects.divergence === undefined ? undefined : `it takes its own state at ${effects.divergence.index} for wrong`)
  );
}

/** Outcomes are rare: what has none is compared number by number. */
function compareAnswers(expected: Expected['answers'], found: Expected['answers']): string | undefined {
  const isPlainlySame =
    expected.length === found.length &&
    expected.every(({ node, incarnation, throughSequence, outcomes }, i) => {
      const other = found[i]!;
      return (
        node === other.node &&
        incarnation === other.incarnation &&
        throughSequence === other.throughSequence &&
        outcomes.length + other.outcomes.length === 0
      );
    });
  return isPlainlySame ? undefined : differs('answers', found.map(plainAnswer), expected.map(plainAnswer));
}

const compareFew = (what: string, found: readonly unknown[], expected: readonly unknown[]): string | undefined =>
  found.length + expected.length === 0 ? undefined : differs(what, found, expected);

/** Counts of the whole shard and of each queue. Cheap: for every entry. */
export function compareCounts(model: ShardModel, machine: ShardMachine): string | undefined {
  const { messages, queues, tombstones, sessions } = shardOverview(machine);
  for (const name of Object.keys(messages) as (keyof typeof messages)[]) {
    if (messages[name] !== model.counters[name])
      return `${messages[name]} ${name}, but should be ${model.counters[name]}`;
  }
  if (queues.length !== model.queues.size) return `${queues.length} queues, but should be ${model.queues.size}`;
  for (const found of queues) {
    const queue = model.queues.get(found.id);
    if (queue === undefined) return `queue ${found.id} should not be there`;
    const wrong = compareQueue(found, queue) ?? compareTotals(machine, queue) ?? comparePermits(model, machine, queue);
    if (wrong !== undefined) return `queue ${found.id}: ${wrong}`;
  }
  if (tombstones !== model.tombstones.size) return `${tombstones} tombstones, but should be ${model.tombstones.size}`;
  return sessions === model.sessions ? undefined : `${sessions} sessions, but should be ${model.sessions}`;
}

function compareQueue(found: QueueOverview, queue: ModelQueue): string | undefined {
  const { config, delayed, consumers } = queue;
  const ready = [...queue.ready, ...queue.suspects];
  let unacked = 0;
  let consuming = 0;
  let bytes = 0;
  for (const message of [...ready, ...delayed]) bytes += message.bytes - (message.uncounted ?? 0);
  for (const { held, state } of consumers) {
    if (state === 'active' || state === 'waiting') consuming++;
    // The messages that readers of a stream hold are still in the stream.
    if (isStream(queue)) continue;
    unacked += held.size;
    for (const message of held.values()) bytes += message.bytes - (message.uncounted ?? 0);
  }
  if (found.name !== config.name || found.vhost !== config.vhost) return `its name is ${found.name}`;
  if (found.ready !== ready.length) return `${found.ready} messages ready, but should be ${ready.length}`;
  if (found.resting !== delayed.length) return `${found.resting} messages are delayed, but should be ${delayed.length}`;
  if (found.unacked !== unacked) return `${found.unacked} messages held, but should be ${unacked}`;
  if (found.consumers !== consuming) return `${found.consumers} consumers, but should be ${consuming}`;
  return found.bytes === bytes ? undefined : `${found.bytes} bytes, but should be ${bytes}`;
}

function comparePermits(model: ShardModel, machine: ShardMachine, queue: ModelQueue): string | undefined {
  const use = machine.browser.limitUse(queue.id);
  const { given, used, left } = queue.permits ?? {};
  if (use?.wish === Wish.none && model.needsPermit(queue)) return 'it waits for a permit and does not ask for one';
  return differs('permits', [use?.given, use?.used, use?.left], [given, used, left]);
}

/** Everything that can be asked of the machine. */
export function compareState(model: ShardModel, machine: ShardMachine): string | undefined {
  const names = pendingNameRemovals(machine).map(({ id }) => id);
  const different =
    compareCounts(model, machine) ??
    differs('version', machine.version, model.version) ??
    differs(
      'names to be removed',
      names,
      [...model.tombstones.named].sort((a, b) => a - b),
    );
  if (different !== undefined) return different;
  for (const session of model.members.all()) {
    const { node, incarnation, lastSequence, seenThrough } = session;
    const name = `session of node ${node}.${incarnation}`;
    const outcomes = machine.outcomesAfter(node, incarnation, seenThrough);
    const wrong =
      differs(`last sequence of the ${name}`, machine.lastSequenceOf(node, incarnation), lastSequence) ??
      differs(`outcomes of the ${name}`, outcomes.map(plainOutcome), session.outcomes.map(plainOutcome)) ??
      differs(
        `consumers of the ${name}`,
        consumerViews(machine, node, incarnation),
        [...session.consumers.values()].map(viewOf).sort((a, b) => a.consumer - b.consumer),
      );
    if (wrong !== undefined) return wrong;
    for (const consumer of session.consumers.values()) {
      const held = compareHeld(machine, consumer, model.timeMs);
      if (held !== undefined) return held;
    }
  }
  for (const [node, through] of model.members.fenced()) {
    if (!machine.isFenced(node, through as never)) return `node ${node} was fenced through ${through}, and is not`;
    if (machine.isFenced(node, (through + 1) as never)) return `node ${node} is fenced above ${through}`;
  }
  return (
    compareTracking(model, machine) ??
    compareFailures(model, machine) ??
    compareDeadLetters(model, machine) ??
    compareHistories(model, machine) ??
    compareLiving(model, machine)
  );
}

/** The state of messages by their ids. */
function compareTracking(model: ShardModel, machine: ShardMachine): string | undefined {
  for (const queue of model.queues.values()) {
    for (const [found, expected] of answersOf(queue, machine, model.timeMs)) {
      // A purge may take several entries. Its messages end, and are forgotten, later than in the model.
      const isPurged = expected?.state === 'purged' || expected?.state === 'unknown';
      if (isPurged && found?.state === 'purged' && found.atMs > expected.atMs) continue;
      const wrong = differs(`state of a message in queue ${queue.id}`, found, expected);
      if (wrong !== undefined) return wrong;
    }
  }
  return undefined;
}

/** Compares the histories that operators see. */
function compareHistories(model: ShardModel, machine: ShardMachine): string | undefined {
  const found = [...machine.histories()].map(({ name, messages, sinceMs, isCut }) => [name, messages, sinceMs, isCut]);
  const expected = [...model.queues.values()].flatMap(({ id, config: { name, history }, totals: own }) => {
    if (history === undefined) return [];
    const { ready, totals } = model.queues.get(historyId(id))!;
    // A cut for memory is reported with the other records of the queue, not as a limit of the history.
    const isAtLimit = totals.cutMs > own.cutMs;
    const isCut = isAtLimit && history.maxAgeMs !== undefined && totals.cutMs + history.maxAgeMs > model.timeMs;
    return [[name, ready.length, ready[0]?.cameMs, isCut]];
  });
  return differs('histories (queue, messages, since, cut)', found.sort(), expected.sort());
}

function compareDeadLetters(model: ShardModel, machine: ShardMachine): string | undefined {
  const found = [...machine.deadLetterBoxes()].flatMap(box =>
    [...box.all()].map(({ number, reason, timeMs, length, failure, notes }) => {
      const isAside = box.aside.get(number) !== undefined;
      const fields = [box.queue, number, reason, timeMs, length, Number(isAside), ...placesOf(notes)];
      return [...fields, ...textsOf(failure, isAside)];
    }),
  );
  const expected = [...model.letters.boxes].flatMap(([queue, { letters }]) =>
    [...letters].map(([number, { message, reason, timeMs, isAside }]) => {
      const fields = [queue, number, reason, timeMs, message.bytes, Number(isAside), ...placesOf(message.notes)];
      return [...fields, ...textsOf(message.failure, isAside)];
    }),
  );
  const inOrder = (rows: (string | number)[][]) =>
    rows.sort((a, b) => Number(a[0]) - Number(b[0]) || Number(a[1]) - Number(b[1]));
  return differs(
    'dead letters (queue, number, reason, time, bytes, set aside, notes, worker, why)',
    inOrder(found),
    inOrder(expected),
  );
}

const textsOf = (failure: FailedAttempt | undefined, isAside: boolean): readonly string[] =>
  failure === undefined ? [] : [failure.worker, isAside ? withoutNumbers(failure.reason) : failure.reason];

/** Compares the failed attempts that operators see for each queue. */
function compareFailures(model: ShardModel, machine: ShardMachine): string | undefined {
  for (const queue of model.queues.values()) {
    if (isStream(queue)) continue;
    const messages: QueuedMessage[] = [];
    let from: QueuePosition | undefined;
    do {
      const page = machine.browser.messages(queue.id, from, { countMax: 1_000, bytesMax: 1_000_000 });
      messages.push(...page.messages);
      from = page.next;
    } while (from !== undefined);
    const held = queue.consumers.flatMap(consumer => [...consumer.held.values()]);
    const expected = [...queue.ready, ...queue.suspects, ...queue.delayed, ...held];
    const rowsOf = (all: readonly { readonly failure: PastAttempt | undefined }[]) =>
      all.flatMap(({ failure }) => (failure ? [[failure.timeMs, failure.worker, failure.reason]] : [])).sort();
    const wrong = differs(`failures in queue ${queue.id}`, rowsOf(messages), rowsOf(expected));
    if (wrong !== undefined) return wrong;
  }
  return undefined;
}

/** Bodies of a purge or a deletion exist until they are released; no living body is missing. */
function compareLiving(model: ShardModel, machine: ShardMachine): string | undefined {
  const [found, expected] = [livingOf(machine), livingIn(model)];
  if (!machine.continuationWanted) return differs('living bytes by entry', found, expected);
  const bytesIn = new Map(found);
  const missing = expected.find(([entry, bytes]) => (bytesIn.get(entry) ?? 0) < bytes);
  return missing && `${bytesIn.get(missing[0]) ?? 0} living bytes in entry ${missing[0]}, but should be ${missing[1]}`;
}

/** The position of a body in its entry. A gap in a stream has no body, and so no position. */
const positionOf = (position: number, bytes: number): number | 'gap' => (bytes === 0 ? 'gap' : position);

function compareHeld(machine: ShardMachine, consumer: ModelConsumer, timeMs: number): string | undefined {
  const { node, incarnation } = consumer.session;
  const list = machine.unsettledAfter(node, incarnation, consumer.id, 0);
  if (list === undefined) return `${nameOf(consumer)} is unknown`;
  const found = list.numbers.map((number, i) => [
    ...[number, list.entries[i], positionOf(list.positions[i]!, list.lengths[i]!), list.deliveryCounts[i]],
    ...placesOf(machine.notesOf(node, incarnation, consumer.id, number)),
  ]);
  const held = [...consumer.held].map(([number, message]) => {
    const { entry, position } = message.pieces[0]!;
    return [
      number,
      entry,
      positionOf(position, message.bytes),
      countFor(consumer, message, machine.version, isMarked(consumer, timeMs, machine.version)),
      ...placesOf(message.notes),
    ];
  });
  return differs(`what ${nameOf(consumer)} holds (number, entry, position, delivery count, notes)`, found, held);
}

function viewOf(consumer: ModelConsumer) {
  const { id, queueId, tag, state, isExclusive, priority, credit, last, bytes, held, cursor } = consumer;
  const { prefetch, deliverThrough, bytesThrough } = credit;
  return {
    consumer: id,
    queue: queueId,
    tag,
    state,
    isExclusive,
    priority,
    prefetch,
    deliverThrough,
    bytesThrough,
    lastDelivery: last,
    bytesDelivered: bytes,
    unsettled: held.size,
    cursor: cursor === -1 ? undefined : cursor,
  };
}

/** Bytes by entry that messages which are alive refer to, as the machine says. */
function livingOf(machine: ShardMachine): [number, number][] {
  const living = new Map<number, number>();
  for (const { entries, accounted } of machine.liveReferences(0, Number.MAX_SAFE_INTEGER)) {
    for (const [i, entry] of entries.entries()) living.set(entry, (living.get(entry) ?? 0) + accounted[i]!);
  }
  return [...living].sort(([a], [b]) => a - b);
}

function livingIn(model: ShardModel): [number, number][] {
  const living = new Map<number, number>();
  const add = (entry: number, bytes: number): void => void living.set(entry, (living.get(entry) ?? 0) + bytes);
  const large = new Set<object>();
  const addMessage = ({ pieces, shares, bytes, isAssembled, notes, row }: ModelMessage): void => {
    // A gap in a stream has no body.
    if (bytes === 0) return;
    if (row?.body !== undefined) {
      if (!large.has(row)) add(row.body.entry, row.body.length);
      large.add(row);
      return;
    }
    for (const { entry, length } of piecesOf(notes)) add(entry, length);
    if (!isAssembled) add(pieces[0]!.entry, accountedBytes(bytes, shares));
    else if (!large.has(pieces)) for (const piece of pieces) add(piece.entry, piece.length);
    large.add(pieces);
  };
  for (const queue of model.queues.values()) {
    // Several readers of a stream can hold the same message, which may still be in the stream.
    const held = queue.consumers.flatMap(consumer => [...consumer.held.values()]);
    for (const message of new Set([...queue.ready, ...queue.suspects, ...queue.delayed, ...held])) addMessage(message);
  }
  for (const { letters } of model.letters.boxes.values())
    for (const { message } of letters.values()) addMessage(message);
  for (const { uploads } of model.members.all()) {
    for (const { pieces } of uploads.values()) for (const piece of pieces) add(piece.entry, piece.length);
  }
  return [...living].sort(([a], [b]) => a - b);
}

const plainAnswer = ({ node, incarnation, throughSequence, outcomes }: ShardEffects['answers'][number]) => ({
  node,
  incarnation,
  throughSequence,
  outcomes: outcomes.map(plainOutcome),
});

const plainOutcome = ({ sequence, outcome }: { readonly sequence: number; readonly outcome: Outcome }) => ({
  sequence,
  outcome,
});

/** Compares plain data; fields that are undefined do not count. */
function differs(what: string, found: unknown, expected: unknown): string | undefined {
  const [one, other] = [canonical(found), canonical(expected)];
  return one === other ? undefined : `${what}: ${one}, but should be ${other}`;
}

const canonical = (value: unknown): string =>
  JSON.stringify(value, (_key, part: unknown) =>
    part !== null && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
