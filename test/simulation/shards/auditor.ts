import type { Decision, HomeDelivery } from '../../../src/broker/gateway/gateway.ts';
import { assert } from '../../../src/lib/assert.ts';
import type { GroupId, LogIndex, QueueId } from '../../../src/lib/ids.ts';
import { NO_OFFSET, type ShardEffects } from '../../../src/queue/commands/effects.ts';
import { isHistory } from '../../../src/queue/commands/histories.ts';
import { CREDIT_WAIT_MS, ISOLATED, STEP_SHARES } from '../../../src/queue/commands/limits.ts';
import { keepsLast } from '../../../src/queue/commands/queue-config.ts';
import type { ShardMachine } from '../../../src/queue/shard-machine.ts';
import type { BodyPiece } from '../../../src/raft/bodies.ts';
import type { ApplyMeta } from '../../../src/raft/state-machine.ts';
import { Checker } from './checkers/checker.ts';
import { sortedJson } from './checkers/effects.ts';
import { CircuitAuditor } from './circuit-auditor.ts';
import { compareCounts, compareEffects, compareState } from './model/compare.ts';
import {
  type Departure,
  type ExecutedCommand,
  failuresOf,
  type ModelConsumer,
  type ModelMessage,
  type ModelQueue,
  type ModelSession,
} from './model/model-state.ts';
import { ShardModel } from './model/shard-model.ts';
import type { SimReplica } from './sim-replica.ts';
import { DeadLetterWorkload } from './workload/dead-letters.ts';
import { keeperOf } from './workload/histories.ts';
import { type Message, readMessage } from './workload/message.ts';
import type { Gone } from './workload/part.ts';
import { Progress } from './workload/progress.ts';

/** Commands whose outcomes must be the same for the client and in the log. */
const ASKED: ReadonlySet<ExecutedCommand['kind']> = new Set(['get', 'count', 'purge', 'delete-queue', 'consume']);

interface PublishRecord {
  readonly message: Message;
  /** By group: what the log made of it. */
  readonly logged: Map<GroupId, Decision | 'accepted'>;
  /** By group: what the publisher was told. */
  readonly told: Map<GroupId, Decision | 'accepted'>;
}

/** The history of a message in one queue. */
interface Fate {
  readonly group: GroupId;
  /** Shard time at which its wait is over, by what its publisher and its queue's owner asked for; and the entry it came with. */
  readonly expiryMs: number;
  readonly entry: LogIndex;
  /** `double`: it never was in the queue, which had another message with its id. */
  how: 'ready' | 'held' | 'double' | Departure;
  /** It was never handed out. */
  isNew: boolean;
  arrivals: number;
  /** The delivery by which it arrived last, for people. */
  arrivedBy: string | undefined;
  /** The delivery that was settled, discarded or purged. */
  endedBy: string | undefined;
}

/** One delivery, as the log has it. */
export interface LoggedDelivery {
  readonly consumer: ModelConsumer;
  readonly number: number;
  readonly id: number;
  readonly queue: QueueId;
  readonly deliveryCount: number;
  /** In a stream; -1 in other queues. */
  readonly offset: number;
  hasArrived: boolean;
  /** How it ended; undefined: the consumer holds the message. */
  end: Departure | 'returned' | undefined;
}

interface GroupBook {
  readonly name: string;
  readonly group: GroupId;
  readonly model: ShardModel;
  /** The payload of the current entry. */
  payload: Uint8Array;
  followed: number;
}

/** Names one delivery for ever. */
export const deliveryKey = (node: number, incarnation: number, consumer: number, number: number): string =>
  `${node}/${incarnation}/${consumer}/${number}`;

const fateKey = (queue: QueueId, id: number): string => `${queue}/${id}`;
const keyOf = ({ session, id }: ModelConsumer, number: number): string =>
  deliveryKey(session.node, session.incarnation, id, number);

/**
 * The promises to clients (docs/use/guarantees.md). A naive model follows each shard's log and predicts the result of every entry; it is compared
 * with the actions of clients and the answers to them. So a confirmed message is delivered, still stored, or removed intentionally; a
 * refused one is in no queue; a settled one never comes again; a message enters a queue once, whatever the broker repeated; an expired one
 * is not handed out, and nothing expires early; first deliveries keep the order of the publisher's connection; `redelivered` and the
 * delivery count are right; a returned message is back in its place, with the last confirmed progress; gets, counts, purges and deletions get right answers.
 */
export class Auditor extends Checker {
  readonly title = 'auditor';
  readonly rests = new CircuitAuditor(message => this.fail(message));
  readonly #records = new Map<number, PublishRecord>();
  readonly #fates = new Map<string, Fate>();
  readonly #ids = new WeakMap<ModelMessage, number>();
  /** All messages that streams have had, by stream and offset. */
  readonly #streamed = new Map<string, ModelMessage>();
  readonly #deliveries = new Map<string, LoggedDelivery>();
  /** By connection, priority and queue, of a stream also by reader: the last message that was handed out for the first time. */
  readonly #order = new Map<string, number>();
  /** By session: executed commands whose sender was not told yet. */
  readonly #executed = new Map<string, ExecutedCommand[]>();
  readonly #books = new Map<GroupId, GroupBook>();
  readonly #deleted = new Set<QueueId>();
  /** Deliveries that settle by themselves, to clients that were gone. */
  readonly #forgone = new Set<string>();
  /** Volatile homes that went with their node. */
  readonly #lost = new Set<GroupId>();

  // Events of clients.

  published(message: Message): void {
    this.#records.set(message.id, { message, logged: new Map(), told: new Map() });
    this.cluster.statistics.published++;
  }

  /** The publisher heard of a shard what became of its message there. */
  decided({ id }: Message, group: GroupId, told: Decision | undefined): void {
    if (this.#lost.has(group)) return;
    const record = this.#records.get(id)!;
    const logged = record.logged.get(group);
    const name = `message ${id} in group ${group}`;
    const earlier = record.told.get(group);
    if (earlier !== undefined) this.fail(`${name} was decided before: ${plain(earlier)}, now ${plain(told)}`);
    record.told.set(group, told ?? 'accepted');
    if (isUncertain(told)) return;
    if (plain(told) !== plain(logged))
      this.fail(`${name} was answered ${plain(told)}; in the log it is ${plain(logged)}`);
    if (told !== undefined) return;
    for (const queue of record.message.queues) {
      if (this.cluster.workload.homeOf(queue) !== group || this.#fates.has(fateKey(queue, id))) continue;
      if (!this.#deleted.has(queue)) this.fail(`message ${id} is confirmed and is not in queue ${queue}`);
    }
  }

  /** A delivery arrived at a client. Returns the message's id. */
  arrived(key: string, queue: QueueId, deliveryCount: number, offset: number, content: Uint8Array): number {
    const { statistics } = this.cluster;
    statistics.delivered++;
    if (deliveryCount > 0) statistics.redelivered++;
    const { id } = this.#identify(content, queue);
    const logged = this.#deliveries.get(key);
    if (logged?.id !== id) this.fail(`delivery ${key} brought message ${id}; in the log it is message ${logged?.id}`);
    if (logged.deliveryCount !== deliveryCount % ISOLATED) {
      this.fail(`delivery ${key} of message ${id} came with count ${deliveryCount}, not ${logged.deliveryCount}`);
    }
    const wrong = this.cluster.workload.part(Progress).wrongIn(queue, id, content);
    // A queue that is deleted at that moment no longer has the progress.
    if (wrong !== undefined && !this.#deleted.has(queue)) this.fail(`delivery ${key} of message ${id} ${wrong}`);
    if (logged.offset !== offset) this.fail(`delivery ${key} came with offset ${offset}, not ${logged.offset}`);
    const fate = this.#fates.get(fateKey(queue, id))!;
    if (logged.hasArrived) this.fail(`delivery ${key} of message ${id} arrived twice`);
    logged.hasArrived = true;
    if (fate.arrivals > 0 && deliveryCount === 0 && !this.#isStream(queue)) {
      this.fail(`message ${id} of queue ${queue} was seen before, by ${fate.arrivedBy}; ${key} is not flagged`);
    }
    fate.arrivals++;
    fate.arrivedBy = key;
    return id;
  }

  /** A message arrived that a reader has fetched, who expects the offset `next`. Returns the message's id. */
  fetched(
    key: string,
    queue: QueueId,
    next: number,
    { offset, arrivedMs, streamEnd = 0, content }: HomeDelivery,
  ): number {
    this.cluster.statistics.delivered++;
    const { id } = this.#identify(content, queue);
    const message = this.#streamed.get(`${queue}/${offset}`);
    const model = this.model(this.cluster.workload.homeOf(queue))!;
    if (message === undefined || this.idOf(message) !== id || model.dayMs(message.cameMs) !== arrivedMs)
      this.fail(`delivery ${key} brought message ${id} of time ${arrivedMs}, which is not the one at offset ${offset}`);
    if (offset < next) this.fail(`delivery ${key} goes back from offset ${next} to ${offset}`);
    const stream = model.queues.get(queue);
    if (offset > next && (stream?.ready[0]?.place ?? offset) < offset)
      this.fail(`delivery ${key} skips offset ${offset - 1}, which the stream still has`);
    if (streamEnd <= offset || !this.#streamed.has(`${queue}/${streamEnd - 1}`))
      this.fail(`delivery ${key} of offset ${offset} names ${streamEnd} as the end of its stream`);
    return id;
  }

  /** Until the message has waited for as long as it may, by the time of the entry that is being followed. */
  timeLeft(queue: QueueId, id: number): number {
    const { expiryMs, group } = this.#fates.get(fateKey(queue, id))!;
    return expiryMs - this.model(group)!.timeMs;
  }

  /** The time of day before which the publisher wants no delivery; 0 if it named none. */
  deliveryTimeOf(message: ModelMessage): number {
    return this.#records.get(this.idOf(message))!.message.notBeforeMs ?? 0;
  }

  delivery(key: string): LoggedDelivery | undefined {
    return this.#deliveries.get(key);
  }

  /** A get that settles by itself was answered to a client that had closed its channel before the message came. */
  forgone(key: string): void {
    this.#forgone.add(key);
  }

  /** The settlement of a delivery was answered: it is done, or comes before all that is asked for later. */
  settlementAnswered(group: GroupId, key: string, wanted: Departure | 'returned'): void {
    if (this.#lost.has(group)) return;
    const delivery = this.#deliveries.get(key)!;
    const { consumer, number, id } = delivery;
    const end = delivery.end ?? this.model(group)?.returns.endOf(consumer, number);
    const isReplaced = end === 'replaced' && wanted === 'returned';
    const isGivenUp = end === 'discarded' && wanted === 'returned';
    if (end === wanted || end === 'deleted' || isReplaced || isGivenUp) return;
    this.fail(`${key} was answered as ${wanted}; message ${id} is ${end ?? 'still held'}`);
  }

  /** The answer to a get, count, purge, deletion or consume reached its client; answers come in the order of asking. */
  told(group: GroupId, node: number, incarnation: number, queue: QueueId, told: Decision | undefined): void {
    if (told?.kind === 'abandoned' || this.#lost.has(group)) return;
    const name = `${group}/${node}/${incarnation}`;
    const command = this.#executed.get(name)?.shift();
    if (command === undefined) this.fail(`an answer about queue ${queue} reached ${name}, but the log has no command`);
    if (command.queues[0] !== queue) this.fail(`an answer about queue ${queue} is one about ${command.queues[0]}`);
    if (told?.kind === 'no-such-queue' && !isHistory(queue) && !this.isDeleted(queue))
      this.fail(`${name} heard that queue ${queue} is gone, and it was never deleted`);
    const isStale = told?.kind === 'stale-topology' && command.outcome?.kind === 'no-such-queue';
    if (isStale || plain(told) === plain(command.outcome)) return;
    this.fail(
      `command ${command.kind} to queue ${queue} came to ${plain(command.outcome)}; ${name} heard ${plain(told)}`,
    );
  }

  isDeleted(queue: QueueId): boolean {
    return this.#deleted.has(queue);
  }

  /** The shard has dropped a dead letter, because its target has it. */
  #deadLetterDelivered(queue: QueueId, number: number): void {
    const messages = this.cluster.workload.part(DeadLetterWorkload).messagesOf(queue, number);
    const arrived = messages.filter(({ id, queues }) => this.#fates.has(fateKey(queues[0]!, id)));
    if (arrived.length === 0) this.fail(`letter ${number} of queue ${queue} is dropped, but no queue has taken it`);
    for (const { id, queues } of arrived) {
      this.#records.get(id)!.told.set(this.cluster.workload.homeOf(queues[0]!), 'accepted');
    }
  }

  /** A volatile home ended with its node's incarnation, with everything in it (R4). */
  homeLost(group: GroupId): void {
    this.#lost.add(group);
    this.#books.delete(group);
  }

  model(group: GroupId): ShardModel | undefined {
    return this.#books.get(group)?.model;
  }

  idOf(message: ModelMessage): number {
    return this.#ids.get(message)!;
  }

  // Events of the logs.

  override onApply(replica: SimReplica, { index }: ApplyMeta, payload: Uint8Array, effects: ShardEffects): void {
    if (index > (this.model(replica.group)?.applied ?? 0)) {
      this.follow(replica.group, index, payload, effects, replica.machine);
    }
  }

  /** The first application of an entry. */
  follow(group: GroupId, index: LogIndex, payload: Uint8Array, effects: ShardEffects, machine: ShardMachine): void {
    const book = this.#book(group);
    book.payload = payload;
    const expected = book.model.follow(index, payload, effects);
    const isWhole = book.followed++ % this.cluster.swarm.compareStatesEvery === 0;
    const problem =
      compareEffects(expected, effects) ??
      (isWhole ? compareState(book.model, machine) : compareCounts(book.model, machine));
    if (problem !== undefined) this.fail(`entry ${index} of group ${group}: ${problem}`);
    this.rests.followed(book.model, machine);
  }

  override atEnd(): void {
    for (const { message, told } of this.#records.values()) {
      for (const queue of message.queues) {
        const group = this.cluster.workload.homeOf(queue);
        if (told.get(group) !== 'accepted' || this.#lost.has(group)) continue;
        const fate = this.#fates.get(fateKey(queue, message.id));
        const isSeen = fate?.how === 'settled' || fate?.how === 'discarded';
        // A queue that was too long gives it up before its turn, and one with a delivery limit when too many nodes were lost with it.
        const { deliveryLimit } = this.cluster.workload.topology.recordOf(queue).config;
        const isGivenUp = fate?.how === 'discarded' && (fate.endedBy === undefined || deliveryLimit !== undefined);
        if (isSeen && !isGivenUp && fate.arrivals === 0 && !this.#forgone.has(fate.endedBy ?? ''))
          this.fail(`message ${message.id} was confirmed and never delivered`);
        if (isSeen || ['purged', 'expired', 'double', 'replaced'].includes(fate?.how ?? '') || this.#deleted.has(queue))
          continue;
        const mayStay = this.cluster.workload.volatile.groupOf(queue) !== undefined || this.#isStream(queue);
        if (fate?.how === 'ready' && mayStay) continue;
        this.fail(`message ${message.id} was confirmed and is ${fate?.how ?? 'not'} in queue ${queue} at the end`);
      }
    }
  }

  #book(group: GroupId): GroupBook {
    let book = this.#books.get(group);
    if (book !== undefined) return book;
    const created: GroupBook = {
      name: `group ${group}`,
      group,
      payload: new Uint8Array(0),
      followed: 0,
      model: new ShardModel(
        {
          entered: message => this.#entered(created, message),
          copied: (message, position) => this.#copied(created, message, position),
          passedOver: (queue, body) => this.#passedOver(created, queue, body),
          handedOut: (message, consumer, number) => this.#handedOut(created, message, consumer, number),
          returned: (message, consumer, number) => this.#returned(message, consumer, number),
          letGo: (message, how, consumer, number) => this.#letGo(message, how, consumer, number),
          departed: (message, how, consumer, number) =>
            this.#departed(message, how, consumer && keyOf(consumer, number!)),
          executed: (session, _sequence, command) => this.#commandExecuted(created, session, command),
          deadLetterDelivered: (queue, number) => this.#deadLetterDelivered(queue, number),
          queueDeleted: ({ id }) => {
            this.#deleted.add(id);
            this.cluster.statistics.queuesDeleted++;
          },
        },
        message => this.fail(`group ${group}: ${message}`),
        // What is in the memory of one node takes steps of the full size.
        this.cluster.groups.includes(group) ? this.cluster.stepShares : STEP_SHARES,
      ),
    };
    book = created;
    this.#books.set(group, book);
    return book;
  }

  #entered(book: GroupBook, message: ModelMessage): void {
    const { position, length } = message.pieces[0]!;
    const { id } = this.#identify(book.payload.subarray(position, position + length), message.queue);
    this.#ids.set(message, id);
    if (this.#isStream(message.queue)) this.#streamed.set(`${message.queue}/${message.place}`, message);
    const key = fateKey(message.queue, id);
    if (this.#fates.has(key)) this.fail(`message ${id} entered queue ${message.queue} twice`);
    const told = this.#records.get(id)!.told.get(book.group);
    if (told !== undefined && told !== 'accepted' && !isUncertain(told)) {
      this.fail(`message ${id} was refused: ${plain(told)}; now it enters queue ${message.queue}`);
    }
    const { group, model } = book;
    const ttlMs = Math.min(
      this.#records.get(id)!.message.ttlMs ?? Number.POSITIVE_INFINITY,
      model.queues.get(message.queue)!.config.messageTtlMs ?? Number.POSITIVE_INFINITY,
    );
    // It may wait for the credit of a consumer.
    const waitsMs = message.expiryMs === model.timeMs + CREDIT_WAIT_MS ? Math.max(ttlMs, CREDIT_WAIT_MS) : ttlMs;
    const start = { group, expiryMs: model.timeMs + waitsMs, entry: model.applied };
    this.#fates.set(key, {
      ...start,
      how: 'ready',
      isNew: true,
      arrivals: 0,
      arrivedBy: undefined,
      endedBy: undefined,
    });
  }

  #copied({ payload }: GroupBook, message: ModelMessage, position: number): void {
    const { id } = this.#identify(payload.subarray(position, position + message.bytes), message.queue);
    if (id !== this.idOf(message)) this.fail(`a bundle has message ${id} in the place of ${this.idOf(message)}`);
  }

  #passedOver({ group, model, payload }: GroupBook, queue: QueueId, { position, length }: BodyPiece): void {
    const { id, source, isLetter } = this.#identify(payload.subarray(position, position + length), queue);
    const isOlder = isLetter && keepsLast(model.queues.get(queue)!.config);
    if (isLetter && !isOlder)
      this.fail(`message ${id} was in a queue before, and is taken for a duplicate in queue ${queue}`);
    const isKnown = [...this.#records.values()].some(({ message }) => message.source === source && message.id !== id);
    if (!isKnown) this.fail(`message ${id} does not enter queue ${queue}, and no other message has its id`);
    const start = { group, expiryMs: model.timeMs, entry: model.applied, isNew: true, arrivals: 0 };
    this.#fates.set(fateKey(queue, id), { ...start, how: 'double', arrivedBy: undefined, endedBy: undefined });
  }

  #handedOut({ model }: GroupBook, message: ModelMessage, consumer: ModelConsumer, number: number): void {
    this.rests.handedOut(message);
    const id = this.idOf(message);
    const { queue, priority, messageGroup = 0 } = message;
    const isRead = this.#isStream(queue);
    const key = keyOf(consumer, number);
    const offset = isRead ? message.place : NO_OFFSET;
    const found = { consumer, number, id, queue, deliveryCount: failuresOf(message, model.version), offset };
    this.#deliveries.set(key, { ...found, hasArrived: false, end: undefined });
    const { connection } = this.#records.get(id)!.message;
    if (isRead) {
      this.#noteFirst(`${connection} to ${keyOf(consumer, 0)}`, queue, id);
      return;
    }
    const fate = this.#fates.get(fateKey(queue, id))!;
    assert(fate.how === 'ready', () => `message ${id} is ${fate.how} and handed out`);
    fate.how = 'held';
    const leftMs = this.timeLeft(queue, id);
    const { notBeforeMs = 0 } = this.#records.get(id)!.message;
    const { reachedDayMs: timeMs } = this.model(fate.group)!;
    if (timeMs < notBeforeMs && !message.wasChosen && !this.#isStream(queue))
      this.fail(`message ${id} of queue ${queue} is handed out ${notBeforeMs - timeMs} ms before its time`);
    // A message without any waiting time may be handed out by the entry that contains it.
    if (leftMs < 0 || (leftMs === 0 && fate.entry !== this.model(fate.group)!.applied))
      this.fail(`message ${id} of queue ${queue} is handed out ${-leftMs} ms after its time`);
    const isLastKept = keepsLast(model.queues.get(queue)!.config);
    if (isLastKept) this.#checkAlone(model.queues.get(queue)!, message);
    // A message that came back unseen was on its way to another consumer first, and one that replaces another takes its place.
    if (fate.isNew && !isLastKept && notBeforeMs === 0 && !message.wasChosen)
      this.#noteFirst(`${connection} with priority ${priority} for account ${messageGroup}`, queue, id);
    fate.isNew = false;
  }

  /** Fails if another consumer has a message with the same id. */
  #checkAlone({ id: queue, consumers }: ModelQueue, message: ModelMessage): void {
    const sourceOf = (one: ModelMessage): number | undefined => this.#records.get(this.idOf(one))!.message.source;
    const held = consumers.flatMap(consumer => [...consumer.held.values()]).filter(other => other !== message);
    const other = held.find(one => sourceOf(one) === sourceOf(message));
    if (other === undefined) return;
    this.fail(
      `messages ${this.idOf(other)} and ${this.idOf(message)} of queue ${queue} have the same id and are both held`,
    );
  }

  /** Whether a message with the same id has entered the queue later, and was not passed over. */
  hasNewer(queue: QueueId, id: number): boolean {
    const { source } = this.#records.get(id)!.message;
    const { entry } = this.#fates.get(fateKey(queue, id))!;
    return [...this.#records.values()].some(({ message }) => {
      const fate = message.source === source && message.id !== id && this.#fates.get(fateKey(queue, message.id));
      return fate && fate.entry >= entry && (fate.how === 'ready' || fate.how === 'held');
    });
  }

  #noteFirst(connection: string, queue: QueueId, id: number): void {
    const key = `${connection}/${queue}`;
    const previous = this.#order.get(key) ?? 0;
    if (id < previous)
      this.fail(`connection ${connection} published ${id} before ${previous}; queue ${queue} delivers it after`);
    this.#order.set(key, id);
  }

  #returned(message: ModelMessage, consumer: ModelConsumer, number: number): void {
    const key = keyOf(consumer, number);
    const delivery = this.#deliveries.get(key)!;
    delivery.end = 'returned';
    const fate = this.#fates.get(fateKey(message.queue, delivery.id))!;
    fate.how = 'ready';
    this.rests.returned(message, consumer);
    if (!this.#isFenced(consumer)) this.#object({ message, id: delivery.id, how: 'returned', delivery: key });
  }

  /** A reader has done with it, or the stream is gone. */
  #letGo(message: ModelMessage, how: Departure | 'returned', consumer: ModelConsumer, number: number): void {
    const key = keyOf(consumer, number);
    const delivery = this.#deliveries.get(key)!;
    delivery.end = how;
    // A reader that begins to fetch gives up its credit, and then its messages.
    if (how === 'returned' && consumer.credit.prefetch === 0) return;
    if (how !== 'deleted' && !this.#isFenced(consumer)) this.#object({ message, id: delivery.id, how, delivery: key });
  }

  #isFenced({ session: { node, incarnation } }: ModelConsumer): boolean {
    return this.cluster.fences().some(fence => fence.node === node && incarnation <= fence.through);
  }

  #isStream(queue: QueueId): boolean {
    return this.cluster.workload.topology.recordOf(queue).config.stream !== undefined;
  }

  #departed(message: ModelMessage, how: Departure, key: string | undefined): void {
    const id = this.idOf(message);
    const delivery = key === undefined ? undefined : this.#deliveries.get(key)!;
    if (delivery !== undefined) delivery.end = how;
    const fate = this.#fates.get(fateKey(message.queue, id))!;
    fate.how = how;
    fate.endedBy = key;
    if (how === 'settled' && delivery !== undefined) {
      this.rests.succeeded(message, delivery.consumer);
    }
    if (how === 'purged') this.cluster.statistics.purged++;
    if (how === 'expired') this.cluster.statistics.expired++;
    this.#object({ message, id, how, delivery: key });
  }

  /** Fails unless a part of the workload has caused the end. */
  #object(gone: Gone): void {
    const objections: string[] = [];
    for (const part of this.cluster.workload.parts) {
      if (!part.departures.includes(gone.how)) continue;
      const objection = part.objection(gone);
      if (objection === undefined) return;
      objections.push(objection);
    }
    this.fail(`message ${gone.id} of queue ${gone.message.queue} is ${gone.how}, but ${objections.join(', and ')}`);
  }

  #commandExecuted({ group, payload }: GroupBook, session: ModelSession, command: ExecutedCommand): void {
    if (command.body !== undefined) {
      const { position, length } = command.body;
      const { id, isLetter } = this.#identify(payload.subarray(position, position + length), command.queues[0]!);
      const { logged } = this.#records.get(id)!;
      if (logged.has(group) && isLetter !== true) this.fail(`message ${id} was executed twice in group ${group}`);
      logged.set(group, command.outcome ?? 'accepted');
    } else if (ASKED.has(command.kind)) {
      const name = `${group}/${session.node}/${session.incarnation}`;
      const executed = this.#executed.get(name);
      if (executed === undefined) this.#executed.set(name, [command]);
      else executed.push(command);
    }
  }

  #identify(block: Uint8Array, queue: QueueId): Message {
    const read = readMessage(block);
    const record = read && this.#records.get(read.id);
    if (record === undefined) this.fail(`queue ${queue} refers to ${block.length} bytes that were never published`);
    const { message } = record;
    if (read?.bodyBytes !== message.bodyBytes) this.fail(`message ${message.id} has lost bytes`);
    if (!message.queues.includes(keeperOf(queue)))
      this.fail(`message ${message.id} was not published to queue ${queue}`);
    return message;
  }
}

/** Whether the outcome of the message is unknown to its publisher. */
const isUncertain = (told: Decision | 'accepted' | undefined): boolean =>
  typeof told === 'object' && (told.kind === 'stale-topology' || told.kind === 'abandoned');

const plain = (outcome: Decision | 'accepted' | undefined): string =>
  typeof outcome === 'object' ? sortedJson(outcome) : 'accepted';
