import { ByteReader } from '../../../../src/lib/bytes.ts';
import { consumerId, type LogIndex, type QueueId, queueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { JobFields } from '../../../../src/message/message-block.ts';
import { decodeMessageBlock } from '../../../../src/message/message-block.ts';
import { type Command, type CommandOf, readCommand } from '../../../../src/queue/commands/command-table.ts';
import { InPlaceKind, Settlement } from '../../../../src/queue/commands/commands.ts';
import type { ConsumerAddress, ShardEffects } from '../../../../src/queue/commands/effects.ts';
import {
  EnqueueFlag,
  EnqueueTerm,
  MoreEnqueueFlag,
  readEnqueueTerms,
  readMessageGroups,
  readMoreFlags,
  readNeeds,
  readProducerSequence,
  readPublishedMs,
  readResultOf,
  readStoredAgain,
} from '../../../../src/queue/commands/enqueue-fields.ts';
import { type BatchHeader, readBatchHeader, readPayloadHeader } from '../../../../src/queue/commands/entry-codec.ts';
import { readJobFields } from '../../../../src/queue/commands/job-fields-codec.ts';
import { STEP_SHARES, type StepShares } from '../../../../src/queue/commands/limits.ts';
import type { Outcome } from '../../../../src/queue/commands/outcomes.ts';
import { readTerms, settlementOf } from '../../../../src/queue/commands/settle-terms.ts';
import type { MessageCounters } from '../../../../src/queue/state/shard-state.ts';
import type { BodyPiece } from '../../../../src/raft/bodies.ts';
import { DeliveryReader, type ListedDelivery } from './delivery-reader.ts';
import { addBundle, openBundle } from './model-bundles.ts';
import { isMarked, mayBeTried, probeDelivered, probeFor } from './model-circuits.ts';
import type { ModelDeadLetters } from './model-dead-letters.ts';
import { countFor, wakeDue } from './model-delays.ts';
import { named } from './model-histories.ts';
import { dropLost } from './model-losses.ts';
import { ModelMembers } from './model-members.ts';
import { available, postpone } from './model-message-groups.ts';
import { addNote } from './model-notes.ts';
import { dropPermits, hasPermit, keepPermit } from './model-permits.ts';
import { ModelQueues } from './model-queues.ts';
import { addResult } from './model-results.ts';
import type { ModelReturns } from './model-returns.ts';
import {
  bytesOf,
  consumerOf,
  type ModelConsumer,
  type ModelListener,
  type ModelMessage,
  type ModelQueue,
  type ModelSession,
} from './model-state.ts';
import type { ModelTombstones } from './model-tombstones.ts';
import { canTake } from './model-turns.ts';

/** What is expected of the effects of one entry. */
export interface Expected {
  readonly answers: ShardEffects['answers'][number][];
  readonly refusals: ShardEffects['refusals'][number][];
  readonly cancelled: ConsumerAddress[];
  readonly deleted: QueueId[];
}

/** Consumers that wait for messages come before these. */
const LOOK_AT_READY: ReadonlySet<Command['kind']> = new Set([
  'consume',
  'get',
  'purge',
  'remove-messages',
  'message-status',
  'count',
  'delete-queue',
  'cancel',
]);

/**
 * The promises of a shard, written with arrays and maps, one message at a time. The model follows a log and predicts the result of each
 * entry. It leaves open only the order in which several queues are processed, and, once a queue was left to the next entry, the order of
 * consumers with one priority. Automatic ends are always complete: fewer must be due at once than one step of the machine processes.
 */
export class ShardModel {
  readonly members = new ModelMembers();
  readonly #all: ModelQueues;
  readonly #listener: ModelListener;
  readonly #fail: (message: string) => never;
  readonly #shares: StepShares;
  /** Queues were left to the next entry. */
  #isOrderKnown = true;
  #handedOut = 0;
  /** The last entry reached its share of deliveries. */
  isLeftOver = false;
  /** The entry that is being followed. */
  #index: LogIndex = 0;
  #expected: Expected = { answers: [], refusals: [], cancelled: [], deleted: [] };
  /** The machine's answers to this entry. */
  #answers: ShardEffects['answers'] = [];

  constructor(
    listener: ModelListener,
    fail: (message: string) => never,
    shares = STEP_SHARES,
    version: number = VERSIONS.first,
  ) {
    this.#listener = listener;
    this.#fail = fail;
    this.#shares = shares;
    this.#all = new ModelQueues(listener, shares.letters, version);
  }

  /** How the shard behaves: see `VERSIONS`. */
  get version(): number {
    return this.#all.version;
  }

  get applied(): LogIndex {
    return this.#index;
  }
  dayMs(timeMs: number): number {
    return this.#all.dayTimes.dayMs(timeMs);
  }
  get queues(): ReadonlyMap<QueueId, ModelQueue> {
    return this.#all.all;
  }
  get tombstones(): ModelTombstones {
    return this.#all.tombstones;
  }
  get letters(): ModelDeadLetters {
    return this.#all.deadLetters;
  }
  get counters(): Readonly<MessageCounters> {
    return this.#all.counters;
  }

  /** Sessions that the shard knows, also those that end. */
  get sessions(): number {
    return this.members.all().length + this.#all.returns.ending;
  }

  /** The latest time of day that an entry has had, unless clocks were set back. */
  reachedDayMs = 0;

  /** As of the entry that was followed last. */
  get timeMs(): number {
    return this.#all.timeMs;
  }

  /** The work that was left to the next entry. */
  get returns(): ModelReturns {
    return this.#all.returns;
  }

  /** Whether a piece of a message that is alive, or is being uploaded, lies there. */
  hasLiving(entry: LogIndex, position: number): boolean {
    const lies = ({ pieces, row }: Pick<ModelMessage, 'pieces' | 'row'>): boolean =>
      (row?.body ? [row.body] : pieces).some(piece => piece.entry === entry && piece.position === position);
    for (const { ready, delayed, suspects, consumers } of this.queues.values()) {
      if (
        ready.some(lies) ||
        delayed.some(lies) ||
        suspects.some(lies) ||
        consumers.some(({ held }) => [...held.values()].some(lies))
      )
        return true;
    }
    for (const { letters } of this.#all.deadLetters.boxes.values()) {
      if ([...letters.values()].some(({ message }) => lies(message))) return true;
    }
    return this.members.all().some(({ uploads }) => [...uploads.values()].some(lies));
  }

  /** Follows one entry; `effects` is what the machine made of it. */
  follow(index: LogIndex, payload: Uint8Array, effects: ShardEffects): Expected {
    this.#index = index;
    this.#answers = effects.answers;
    this.#all.index = index;
    this.#all.cancelled = [];
    this.#all.deleted = [];
    this.#expected = { answers: [], refusals: [], cancelled: this.#all.cancelled, deleted: this.#all.deleted };
    const deliveries = new DeliveryReader(effects.deliveries);
    if (payload.length > 0) {
      const reader = new ByteReader(payload);
      const { timeMs, isBehindLate, offset } = readPayloadHeader(reader);
      if (offset !== undefined) this.#all.dayTimes.add({ touch() {} }, this.#all.timeMs, timeMs, offset);
      this.reachedDayMs = Math.max(this.reachedDayMs, timeMs + (offset?.lagMs ?? 0));
      this.#all.isBehindLate = isBehindLate;
      this.#all.timeMs = Math.max(this.#all.timeMs, timeMs);
      this.#handedOut = 0;
      this.#all.returns.left = this.#shares.settlements;
      this.#all.returns.continue();
      this.#all.returns.left = this.#shares.settlements;
      for (const queue of this.queues.values()) {
        wakeDue(queue, this.#all.timeMs, this.#all.counters);
        dropPermits(queue, this.#all.timeMs);
      }
      this.#all.endings.expire();
      while (reader.remaining > 0) {
        const end = reader.u32() + reader.position;
        this.#batch(reader, readBatchHeader(reader), end, deliveries);
        this.#handOutAll(deliveries);
      }
      this.#handOutAll(deliveries);
    }
    if (!deliveries.isDone) this.#fail(`entry ${index} hands out more than it may: ${deliveries.describe()}`);
    return this.#expected;
  }

  #unserved(): ReturnType<ModelQueues['unserved']> {
    this.#all.endings.expireUndeliverable();
    return this.#all.unserved();
  }

  #handOutAll(deliveries: DeliveryReader): void {
    let isLeftOver = false;
    for (let unserved = this.#unserved(); unserved !== undefined; unserved = this.#unserved()) {
      const next = deliveries.take();
      if (next === undefined) {
        if (this.#handedOut === this.#shares.deliveries) {
          this.#isOrderKnown = false;
          isLeftOver = true;
          break;
        }
        const { queue, consumer } = unserved;
        this.#fail(
          `queue ${queue.id} has ${queue.ready.length} messages ready and consumer ${consumer.id} of node ` +
            `${consumer.session.node} has credit; entry ${this.#index} hands out nothing`,
        );
      }
      const { address } = next;
      const consumer = this.members.find(address.node, address.incarnation)?.consumers.get(address.consumer);
      const name = `delivery ${next.number} to consumer ${address.consumer} of node ${address.node}.${address.incarnation}`;
      if (consumer?.queue === undefined) this.#fail(`${name}: there is no such consumer`);
      const { queue } = consumer;
      if (!canTake(consumer)) {
        const { prefetch, deliverThrough } = consumer.credit;
        this.#fail(
          `${name}: it is ${consumer.state}, holds ${consumer.held.size} with a prefetch of ${prefetch} and has had ` +
            `${consumer.last} of ${deliverThrough}`,
        );
      }
      const halfOpen = this.#all.trialists(queue);
      const isProbe = halfOpen.length > 0;
      const message = isProbe ? this.#tried(queue, consumer, next, deliveries) : this.#all.offered(queue, consumer);
      if (message === undefined) this.#fail(`${name}: queue ${queue.id} has no message ready`);
      const served = isProbe ? halfOpen.find(one => one === consumer) : this.#all.next(queue);
      const isTurn = served === consumer || (!this.#isOrderKnown && served?.priority === consumer.priority);
      if (!isTurn) this.#fail(`${name}: it is the turn of consumer ${served?.id}`);
      if (address.queue !== queue.id) this.#fail(`${name} comes from queue ${address.queue}, not ${queue.id}`);
      message.wasChosen ||= isProbe;
      const number = this.#all.handOut(queue, consumer, message);
      if (isProbe) probeDelivered(queue.circuit!, message, this.timeMs);
      else this.#all.rotate(queue, consumer);
      this.#handedOut++;
      const problem = deliveries.compare(next, number, message, {
        isOfStream: queue.config.stream !== undefined,
        count: countFor(consumer, message, this.version, isMarked(consumer, this.timeMs, this.version)),
      });
      if (problem !== undefined) this.#fail(`${name}: ${problem}`);
    }
    for (const queue of this.queues.values())
      if (available(queue, this.timeMs).length > 0 && !queue.isPaused && !this.#all.holdsBack(queue))
        this.#all.next(queue);
    // Who is still to be served comes first.
    this.isLeftOver = isLeftOver;
    if (!isLeftOver) this.#all.endings.dropSurplus();
    // A command can end a delay.
    for (const queue of this.queues.values()) wakeDue(queue, this.timeMs, this.#all.counters);
    this.#all.endings.expire();
  }

  /** Any of the least tried messages may be the probe. */
  #tried(
    queue: ModelQueue,
    consumer: ModelConsumer,
    next: ListedDelivery,
    deliveries: DeliveryReader,
  ): ModelMessage | undefined {
    const probe = probeFor(queue, consumer, this.#all.front(queue), this.timeMs);
    return probe && (deliveries.find(next, mayBeTried(queue, consumer, this.timeMs)) ?? probe);
  }

  #batch(reader: ByteReader, header: BatchHeader, end: number, deliveries: DeliveryReader): void {
    if (header.node === 0) {
      for (let i = 0; i < header.commandCount; i++) {
        reader.u32();
        this.#lead(readCommand(reader, reader.u8()), reader.position);
      }
      return;
    }
    const session = this.#admit(header);
    if (session !== undefined) {
      this.#seen(session, header.seenThrough);
      if (this.members.heard(session, header.topologyIndex)) this.#prune();
      for (let i = 0; i < header.commandCount; i++) {
        const commandEnd = reader.u32() + reader.position;
        if (header.firstSequence + i === session.lastSequence + 1) {
          this.#executeNext(session, reader, commandEnd, deliveries);
        }
        reader.skip(commandEnd - reader.position);
      }
      const { node, incarnation, lastSequence: throughSequence } = session;
      const outcomes = session.outcomes.filter(({ sequence }) => sequence >= header.firstSequence);
      this.#expected.answers.push({ node, incarnation, throughSequence, outcomes });
    }
    reader.skip(end - reader.position);
  }

  #admit({ node, incarnation, firstSequence }: BatchHeader): ModelSession | undefined {
    const { members } = this;
    if (members.isFenced(node, incarnation)) {
      this.#expected.refusals.push({ reason: 'fenced', node, incarnation });
      return undefined;
    }
    const known = members.find(node, incarnation);
    const expectedSequence = (known?.lastSequence ?? 0) + 1;
    if (firstSequence > expectedSequence) {
      this.#expected.refusals.push({ reason: 'gap', node, incarnation, expectedSequence });
      return undefined;
    }
    return known ?? members.open(node, incarnation);
  }

  /** The sender has these answers: they are forgotten, and messages got with automatic settlement are settled. */
  #seen(session: ModelSession, through: number): void {
    session.seenThrough = Math.max(session.seenThrough, through);
    const seen = session.outcomes.filter(({ sequence }) => sequence <= through);
    session.outcomes = session.outcomes.filter(({ sequence }) => sequence > through);
    for (const { outcome } of seen) {
      if (outcome.kind !== 'message' || !outcome.autoSettle) continue;
      const getter = consumerOf(session, outcome.consumer);
      if (getter !== undefined) this.#all.settleRange(getter, Settlement.settle, outcome.number, outcome.number);
    }
  }

  #executeNext(session: ModelSession, reader: ByteReader, end: number, deliveries: DeliveryReader): void {
    const sequence = ++session.lastSequence;
    const kind = reader.u8();
    if (kind === InPlaceKind.enqueue || kind === InPlaceKind.piece) {
      this.#executePublish(session, sequence, kind, reader, end, deliveries);
      return;
    }
    if (kind === InPlaceKind.settle) {
      this.#settle(session, reader, end);
      return;
    }
    const command = readCommand(reader, kind);
    if (LOOK_AT_READY.has(command.kind)) this.#handOutAll(deliveries);
    const done = this.#all.commands.execute(session, command, messages => this.#gotAs(session, sequence, messages));
    if (command.kind === 'give-permits') this.#usePermits(command, deliveries);
    const isGrant = command.kind === 'grant' || command.kind === 'drain';
    const outcome = isGrant ? this.#creditLeft(session, command, deliveries) : done;
    if (outcome !== undefined) session.outcomes.push({ sequence, outcome });
    const queues = 'queue' in command ? [command.queue] : [];
    this.#listener.executed(session, sequence, { kind: command.kind, queues, outcome, body: undefined }, this.#index);
  }

  /** Any of the least tried messages may be the probe. */
  #gotAs(session: ModelSession, sequence: number, messages: readonly ModelMessage[]): ModelMessage | undefined {
    const got = this.#answers
      .filter(({ node, incarnation }) => node === session.node && incarnation === session.incarnation)
      .flatMap(({ outcomes }) => outcomes)
      .find(one => one.sequence === sequence)?.outcome;
    if (got?.kind !== 'message') return undefined;
    const { entry, position } = got.body;
    return messages.find(
      ({ pieces: [first], expiryMs }) =>
        first!.entry === entry && first!.position === position && expiryMs > this.timeMs,
    );
  }

  /** Permits are used at once. */
  #usePermits({ term, to }: CommandOf<'give-permits'>, deliveries: DeliveryReader): void {
    const queue = this.queues.get(to);
    if (queue?.permits === undefined || term < this.#all.permitTerm) return;
    this.#handOutAll(deliveries);
    dropPermits(queue, this.timeMs);
  }

  /** Whether the queue would deliver a message if it had a permit. */
  needsPermit(queue: ModelQueue): boolean {
    return !this.isLeftOver && this.#all.needsPermit(queue);
  }

  /** Everybody is served first. */
  #creditLeft(
    session: ModelSession,
    { kind, consumer: id, deliverThrough }: CommandOf<'grant' | 'drain'>,
    deliveries: DeliveryReader,
  ): Outcome | undefined {
    this.#handOutAll(deliveries);
    const consumer = consumerOf(session, id);
    if (consumer === undefined || consumer.last >= deliverThrough) return undefined;
    if (kind === 'drain' && this.#isLate(session, consumer)) return { kind: 'late' };
    if (consumer.queue !== undefined && consumer.credit.bytesThrough > 0 && this.#all.returns.holdsBack(consumer.queue))
      return { kind: 'late' };
    return { kind: 'credit-left', last: consumer.last };
  }

  /** A drain must wait if only a permit is missing. It may also wait for one that another client has asked for. */
  #isLate({ node, incarnation, lastSequence }: ModelSession, consumer: ModelConsumer): boolean {
    const { queue } = consumer;
    if (queue === undefined || hasPermit(queue) || !canTake(consumer)) return false;
    const isSaid = this.#answers
      .filter(answer => answer.node === node && answer.incarnation === incarnation)
      .some(({ outcomes }) => outcomes.some(one => one.sequence === lastSequence && one.outcome.kind === 'late'));
    if (!isSaid && !this.needsPermit(queue)) return false;
    keepPermit(queue, this.timeMs, this.version);
    return true;
  }

  #executePublish(
    session: ModelSession,
    sequence: number,
    kind: number,
    reader: ByteReader,
    end: number,
    deliveries: DeliveryReader,
  ): void {
    if (kind === InPlaceKind.piece) {
      const upload = reader.u32();
      const known = session.uploads.get(upload) ?? { pieces: [] };
      session.uploads.set(upload, known);
      known.pieces.push(this.#pieceHere(reader, end));
      return;
    }
    const flags = reader.u8();
    const more = readMoreFlags(reader, flags);
    const terms = readEnqueueTerms(reader, flags);
    const upload = (flags & EnqueueFlag.assembled) !== 0 ? reader.u32() : undefined;
    const ttlMs = (flags & EnqueueFlag.expires) !== 0 ? reader.u48() : Number.POSITIVE_INFINITY;
    const letter = (flags & EnqueueFlag.letter) !== 0 ? `${reader.u48()}/${reader.u48()}` : undefined;
    const priority = (flags & EnqueueFlag.priority) !== 0 ? reader.u8() : undefined;
    const producerSequence = (flags & EnqueueFlag.sequenced) !== 0 ? readProducerSequence(reader) : undefined;
    const notBeforeMs = (more & MoreEnqueueFlag.delayed) !== 0 ? reader.u48() : 0;
    const ids = (more & MoreEnqueueFlag.identified) !== 0 ? readJobFields<JobFields>(reader, {}).ids! : [];
    const messageGroups = (more & MoreEnqueueFlag.grouped) !== 0 ? readMessageGroups(reader) : [];
    const resultOf = (more & MoreEnqueueFlag.result) !== 0 ? readResultOf(reader) : undefined;
    const again = readStoredAgain(reader, terms);
    const needs = readNeeds(reader, terms);
    const publishedMs = readPublishedMs(reader, terms);
    const isWhole = (terms & EnqueueTerm.whole) !== 0;
    const delayedEach = (more & MoreEnqueueFlag.delayedEach) !== 0;
    const notBeforeIn = new Map(
      Array.from({ length: reader.u16() }, () => [queueId(reader.u48()), delayedEach ? reader.u48() : notBeforeMs]),
    );
    const queues = [...notBeforeIn.keys()];
    if ((flags & EnqueueFlag.checked) !== 0) reader.u32();
    const body = this.#pieceHere(reader, end);
    if (resultOf !== undefined) {
      // A consumer that is closed in steps still has the messages that are not returned yet.
      const consumer = session.consumers.get(consumerId(resultOf.consumer));
      const queue = this.queues.get(queues[0]!);
      const outcome: Outcome | undefined = this.#all.publishes.hasUnknown(queues)
        ? { kind: 'moving' }
        : resultOf.note === undefined
          ? addResult(this.#all, queue, consumer, resultOf, body)
          : addNote(queue, consumer, resultOf, body, this.timeMs, this.version);
      if (outcome !== undefined) session.outcomes.push({ sequence, outcome });
      this.#listener.executed(session, sequence, { kind: 'publish', queues, outcome, body: undefined }, this.#index);
      return;
    }
    const headBytes = body.length - decodeMessageBlock(reader.bytes(body.length)).body.length;
    const pieces = upload === undefined ? [] : session.uploads.get(upload)?.pieces;
    const isKnown =
      letter !== undefined ? this.letters.known.has(letter) : this.#all.known.find(producerSequence) !== undefined;
    const isNews = pieces !== undefined && !isKnown && !this.#all.publishes.hasUnknown(queues);
    const { publishes } = this.#all;
    const mustLook = (): boolean =>
      publishes.hasDuplicate(queues, ids) ||
      publishes.isCrowded(queues, bytesOf([body, ...pieces!]), { again, headBytes });
    if (isNews && mustLook()) this.#handOutAll(deliveries);
    const isReplayed = (more & MoreEnqueueFlag.replayed) !== 0;
    const isMoved = (more & MoreEnqueueFlag.moved) !== 0;
    const isBarrier = (more & MoreEnqueueFlag.barrier) !== 0;
    const past = { isReplayed, isMoved, isWhole, again, publishedMs };
    const about = {
      ttlMs,
      letter,
      priority,
      producerSequence,
      notBeforeIn,
      isDeferred: (terms & EnqueueTerm.deferred) !== 0,
      ids,
      messageGroups,
      isBarrier,
      needs,
      headBytes,
      ...past,
    };
    const outcome = this.#all.publishes.enqueue(session, queues, body, upload, about);
    if (outcome !== undefined) session.outcomes.push({ sequence, outcome });
    this.#listener.executed(session, sequence, { kind: 'publish', queues, outcome, body }, this.#index);
  }

  #pieceHere(reader: ByteReader, end: number): BodyPiece {
    return { entry: this.#index, position: reader.position, length: end - reader.position };
  }

  #settle(session: ModelSession, reader: ByteReader, end: number): void {
    const flagged = reader.u8();
    const how = settlementOf(flagged);
    const consumer = consumerOf(session, consumerId(reader.u32()));
    const terms = readTerms(reader, flagged);
    while (reader.position < end) {
      const [first, last] = [reader.u48(), reader.u48()];
      if (consumer === undefined) this.#all.counters.ignoredSettlements++;
      else this.#all.settleRange(consumer, how, first, last, terms);
    }
  }

  #lead(command: Command, end: number): void {
    const stream = 'queue' in command ? this.queues.get(command.queue) : undefined;
    if (command.kind === 'fence') {
      for (const session of this.members.fence(command.node, command.incarnation)) {
        session.isEnded = true;
        session.outcomes = [];
        session.uploads.clear();
        this.#all.returns.fence(session);
      }
      this.#prune();
    } else if (command.kind === 'letters-done') {
      const totals = this.queues.get(command.queue)?.totals;
      this.#all.deadLetters.done(command, this.#all.counters, totals, this.#listener);
      if (!this.queues.has(command.queue)) this.#all.deadLetters.queueDeleted(command.queue);
    } else if (command.kind === 'delivered-late') {
      const queue = this.queues.get(command.queue);
      if (queue !== undefined) postpone(queue, command);
    } else if (command.kind === 'letters-aside') {
      this.#all.deadLetters.setAside(command);
    } else if (command.kind === 'name-removed') {
      this.#all.tombstones.nameRemoved(command.queue, command.topologyIndex);
      this.#prune();
    } else if (command.kind === 'cut-histories') {
      this.#all.endings.cutHistories(command.through);
    } else if (command.kind === 'prepare-bundles' && stream !== undefined) {
      stream.mayBundle = true;
    } else if (command.kind === 'bundle' && stream?.mayBundle) {
      const { length } = command.bytes;
      addBundle(stream, command, { entry: this.#index, position: end - length, length }, this.#listener);
    } else if (command.kind === 'open-bundle' && stream !== undefined) {
      openBundle(stream, command);
    } else if (command.kind === 'drop-records') {
      this.#all.endings.dropRecords(command);
    } else if (command.kind === 'drop-lost') {
      dropLost(this.#all, command);
    } else if (command.kind === 'set-version') {
      this.#all.raiseVersion(command.version);
    } else if (command.kind === 'ensure-queue') {
      const queue = named(this.#all, command.queue);
      if (queue !== undefined) this.#all.commands.changeSettings(queue, command.config);
    }
  }

  #prune(): void {
    this.#all.tombstones.prune(this.members.topologyIndexMin, this.version);
  }
}
