import type { QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import {
  isLasting,
  type MessageGroup,
  type NeededRelease,
  type ProducerSequence,
  type PublishId,
  type StoredAgain,
} from '../../../../src/message/message-block.ts';
import { CREDIT_WAIT_MS, NEVER_FAILED, PERMIT_WAIT_MS } from '../../../../src/queue/commands/limits.ts';
import type { Outcome } from '../../../../src/queue/commands/outcomes.ts';
import { keepsLast } from '../../../../src/queue/commands/queue-config.ts';
import type { BodyPiece } from '../../../../src/raft/bodies.ts';
import { isOver, surplusOf } from './model-dead-letters.ts';
import { delay, wake } from './model-delays.ts';
import { historiesOf, named } from './model-histories.ts';
import { findReplaced, hasHad, holdId, idFor, isDuplicate } from './model-ids.ts';
import { drawTurn, groupFor, hasTurn } from './model-message-groups.ts';
import type { ModelQueues } from './model-queues.ts';
import { forgetResultOf } from './model-results.ts';
import {
  bytesOf,
  type ModelConsumer,
  type ModelMessage,
  type ModelQueue,
  type ModelSession,
  makeReady,
  NO_PAST,
  newPlace,
  priorityIn,
} from './model-state.ts';
import { isStream } from './model-streams.ts';
import { endTracked, trackMessage } from './model-tracking.ts';

const NO_SUCH_QUEUE: Outcome = { kind: 'no-such-queue' };
const REFUSED: Outcome = { kind: 'refused' };
const OUTDATED: Outcome = { kind: 'outdated' };

const withRoom = ({ consumers }: ModelQueue): ModelConsumer[] =>
  consumers.filter(
    ({ state, credit, held }) => state === 'active' && (credit.prefetch === 0 || held.size < credit.prefetch),
  );

const least = (a: ModelQueue['surplus'], b: ModelQueue['surplus']): ModelQueue['surplus'] => ({
  messages: Math.min(a.messages, b.messages),
  bytes: Math.min(a.bytes, b.bytes),
});

/** The earlier attempts of a message that an operator, a task or a backup stores again. */
function pastOf(again: StoredAgain | undefined, isOfStream: boolean): Pick<ModelMessage, 'attempts' | 'pardons'> {
  const { deliveryCount = 0 } = again ?? {};
  if (isOfStream || deliveryCount === 0) return { attempts: 0, pardons: 0 };
  return deliveryCount === NEVER_FAILED ? { attempts: 1, pardons: 1 } : { attempts: deliveryCount, pardons: 0 };
}

/** The properties of a message apart from its body. */
export interface ModelPublish {
  readonly ttlMs: number;
  readonly letter: string | undefined;
  /** Undefined: the message has none. */
  readonly priority: number | undefined;
  readonly producerSequence: ProducerSequence | undefined;
  /** When each of the queues may hand the message out. */
  readonly notBeforeIn: ReadonlyMap<QueueId, number>;
  readonly isDeferred: boolean;
  readonly ids: readonly PublishId[];
  readonly isReplayed: boolean;
  readonly isMoved: boolean;
  /** All queues take it, or none. */
  readonly isWhole: boolean;
  readonly again: StoredAgain | undefined;
  readonly publishedMs: number;
  readonly messageGroups: readonly MessageGroup[];
  readonly needs: NeededRelease | undefined;
  readonly isBarrier: boolean;
  /** The bytes before its body. */
  readonly headBytes: number;
}

/** Which queues take a message. */
export class ModelPublishes {
  readonly #queues: ModelQueues;

  constructor(queues: ModelQueues) {
    this.#queues = queues;
  }

  /** Whether one of the queues has no room for a message of this size; waiting consumers make room first. */
  isCrowded(
    queues: readonly QueueId[],
    bytes: number,
    { again, headBytes }: Pick<ModelPublish, 'again' | 'headBytes'>,
  ): boolean {
    if (again?.isAboveLimit) return false;
    return queues.some(id => {
      const queue = named(this.#queues, id);
      const { overflow } = queue?.config.length ?? {};
      const mayRefuse = overflow !== undefined && (overflow !== 'drop-head' || again !== undefined);
      return queue !== undefined && mayRefuse && isOver(queue, 1, bytes - this.#uncounted(queue, headBytes));
    });
  }

  /** A limit of bytes counts only bodies. */
  #uncounted({ config }: ModelQueue, headBytes: number): number {
    return config.length?.maxBytes !== undefined && this.#queues.version >= VERSIONS.v72 ? headBytes : 0;
  }

  /** Whether one of the queues has had the message; whatever is over leaves first. */
  hasDuplicate(queues: readonly QueueId[], ids: readonly PublishId[]): boolean {
    return this.#targetsOf(queues).some(queue => hasHad(queue, ids, this.#queues.timeMs));
  }

  /** Whether one of the queues is neither here nor known to be deleted, so that no queue takes the message. */
  hasUnknown(queues: readonly QueueId[]): boolean {
    const { version, tombstones } = this.#queues;
    return version >= VERSIONS.v72 && queues.some(id => !named(this.#queues, id) && !tombstones.has(id));
  }

  #targetsOf(queues: readonly QueueId[]): ModelQueue[] {
    return queues.flatMap(id => named(this.#queues, id) ?? []);
  }

  #refuses(queue: ModelQueue, bytes: number, about: ModelPublish): boolean {
    const { deadLetters, timeMs } = this.#queues;
    const mayPass =
      deadLetters.areMoving(queue.id) && !isOver(queue, 1, bytes - this.#uncounted(queue, about.headBytes));
    return (deadLetters.refuses(queue, timeMs) && !mayPass) || this.isCrowded([queue.id], bytes, about);
  }

  enqueue(
    session: ModelSession,
    queues: readonly QueueId[],
    head: BodyPiece,
    upload: number | undefined,
    about: ModelPublish,
  ): Outcome | undefined {
    const outcome = this.#enqueue(session, queues, head, upload, about);
    if (about.producerSequence !== undefined)
      this.#queues.known.decided(about.producerSequence, outcome, about.isWhole);
    return outcome;
  }

  #enqueue(
    session: ModelSession,
    queues: readonly QueueId[],
    head: BodyPiece,
    upload: number | undefined,
    about: ModelPublish,
  ): Outcome | undefined {
    const {
      ttlMs,
      letter,
      priority,
      producerSequence,
      notBeforeIn,
      ids,
      messageGroups,
      isReplayed,
      isMoved,
      isBarrier,
      needs,
      again,
    } = about;
    const pieces = [head];
    const uploaded = upload === undefined ? undefined : session.uploads.get(upload);
    const named = this.#targetsOf(queues);
    if (upload !== undefined) {
      if (uploaded === undefined) return { kind: 'no-such-upload' };
      session.uploads.delete(upload);
      pieces.push(...uploaded.pieces);
    }
    if (this.hasUnknown(queues)) return { kind: 'moving' };
    if (letter !== undefined && this.#queues.deadLetters.known.has(letter)) return undefined;
    const decided = this.#queues.known.find(producerSequence);
    if (decided !== undefined) return decided === 'taken' ? undefined : REFUSED;
    const known = named.filter(queue => hasHad(queue, ids, this.#queues.timeMs));
    const duplicates = named.filter(queue => isDuplicate(queue, ids, about, this.#queues));
    const targets = named.filter(queue => !duplicates.includes(queue));
    const isWhole =
      letter !== undefined || about.isWhole || (producerSequence !== undefined && isLasting(producerSequence));
    for (const queue of this.#queues.version >= VERSIONS.v75 ? targets : [])
      if (this.isCrowded([queue.id], bytesOf(pieces), about)) queue.totals.refused++;
    if (isWhole && targets.some(queue => this.#refuses(queue, bytesOf(pieces), about))) return REFUSED;
    for (const queue of duplicates) {
      queue.totals.deduplicated++;
      this.#queues.listener.passedOver(queue.id, head);
    }
    if (named.length > 0 && targets.length === 0 && again !== undefined) return OUTDATED;
    const full = targets.filter(queue => this.#refuses(queue, bytesOf(pieces), about));
    const givers = full.filter(
      queue =>
        queue.config.length?.overflow === 'reject-publish-dlx' &&
        queue.config.deadLetter !== undefined &&
        !this.#queues.deadLetters.isFull(queue.id, this.#queues.timeMs),
    );
    const takers = targets.filter(queue => !full.includes(queue));
    if (!isReplayed) this.#remember(session, takers, pieces, upload !== undefined);
    const shares = takers.length + givers.length;
    for (const queue of [...takers, ...givers]) {
      const isRestored = again?.isAboveLimit === true && this.#queues.version >= VERSIONS.v71;
      const askedMs = this.#queues.dayTimes.dueMs(notBeforeIn.get(queue.id)!);
      const waitMs = about.isDeferred && takers.includes(queue) && !isStream(queue) ? askedMs - this.#queues.timeMs : 0;
      const queueTtlMs = (isRestored ? undefined : queue.config.messageTtlMs) ?? Number.POSITIVE_INFINITY;
      const keptMs = waitMs > 0 ? waitMs + Math.max(queueTtlMs, CREDIT_WAIT_MS) : queueTtlMs;
      const lifeMs = this.#lifeMs(queue, Math.min(ttlMs, keptMs));
      queue.surplus = least(queue.surplus, surplusOf(queue));
      const replaced = takers.includes(queue) ? findReplaced(queue, ids) : undefined;
      if (replaced !== undefined) this.#replace(queue, replaced);
      const ownPriority = replaced?.priority ?? priorityIn(queue, priority);
      // A message that a full queue passes on is briefly in line as one without a priority.
      const place =
        replaced?.place ?? newPlace(queue, givers.includes(queue) ? priorityIn(queue, undefined) : ownPriority);
      const isAssembled = upload !== undefined;
      const expiryMs = this.#queues.timeMs + lifeMs;
      const bytes = bytesOf(pieces);
      const cameMs = this.#queues.timeMs;
      const times = {
        cameMs: isRestored ? this.#restoredMs(queue, about.publishedMs) : cameMs,
        expiryMs,
        priority: ownPriority,
      };
      const isOrdered = isMoved && keepsLast(queue.config) && this.#queues.version >= VERSIONS.storedAgain;
      const isNamed = !known.includes(queue) || keepsLast(queue.config);
      const id = takers.includes(queue) && isNamed ? idFor(queue, ids) : undefined;
      const messageGroup = takers.includes(queue) ? groupFor(queue, messageGroups) : undefined;
      const { delayMaxMs } = queue.config.deduplication ?? {};
      const isBounded = delayMaxMs !== undefined && keepsLast(queue.config) && id !== undefined;
      const { delayEndMs: firstEndMs = Number.POSITIVE_INFINITY } = replaced ?? {};
      const isFirst = isBounded && firstEndMs === Number.POSITIVE_INFINITY;
      const delayEndMs = isFirst ? Math.max(askedMs, cameMs + delayMaxMs) : firstEndMs;
      const notBeforeMs = isBounded ? Math.min(askedMs, delayEndMs) : askedMs;
      const own = { messageGroup, isBarrier: isBarrier && messageGroup !== undefined };
      const isDeferred = waitMs > 0 && notBeforeMs > cameMs;
      const inGroup = {
        ...(isDeferred ? { messageGroup: undefined, isBarrier: false, deferral: own } : own),
        turn: drawTurn(queue, isDeferred ? undefined : messageGroup),
      };
      const message = {
        queue: queue.id,
        place,
        delayEndMs,
        pieces,
        bytes,
        uncounted: this.#uncounted(queue, about.headBytes),
        isAssembled,
        shares,
        ...times,
        ...NO_PAST,
        ...pastOf(again, isStream(queue)),
        hasComeBack: isOrdered && id !== undefined,
        publishedMs: about.publishedMs,
        id,
        ...inGroup,
        needs: isStream(queue) || !takers.includes(queue) || !isMeant(needs, queue) ? '' : needs!.release,
      };
      if (id !== undefined) queue.ids.push({ text: id, cameMs });
      if (takers.includes(queue)) {
        holdId(queue, message, ids, this.#queues.version);
        trackMessage(queue, message, ids, this.#queues.version);
        forgetResultOf(this.#queues, queue, message);
      }
      makeReady(queue, message);
      if (replaced === undefined) {
        this.#queues.counters.enqueued++;
        queue.totals.published++;
      }
      this.#queues.counters.ready++;
      this.#queues.listener.entered(message, session);
      if (again?.isAboveLimit && queue.config.length?.overflow === 'drop-head') queue.surplus = surplusOf(queue);
      if (replaced !== undefined) this.#queues.listener.departed(replaced, 'replaced', undefined, undefined);
      const isForLater = takers.includes(queue) && notBeforeMs > this.#queues.timeMs && !isStream(queue);
      if (isForLater && expiryMs <= this.#queues.timeMs) {
        this.#queues.endings.giveUpReady(queue, message, 'expired', 'expired');
      } else if (isForLater) {
        queue.ready.splice(queue.ready.indexOf(message), 1);
        this.#queues.counters.ready--;
        delay(queue, message, notBeforeMs, this.#queues.counters);
      } else if (expiryMs <= this.#queues.timeMs && !hasTurn(queue, message, this.#queues.timeMs)) {
        this.#queues.endings.giveUpReady(queue, message, 'expired', 'expired');
      }
      if (message.needs === '' && !isForLater) this.#keepForPermit(queue);
      if (givers.includes(queue)) this.#queues.endings.giveUpReady(queue, message, 'maxlen', 'discarded');
    }
    if (named.length === 0) return NO_SUCH_QUEUE;
    if (full.length > 0) return REFUSED;
    if (letter !== undefined) this.#queues.deadLetters.known.add(letter);
    return undefined;
  }

  /** A stream keeps the time of a message from a backup, as far as its order allows. */
  #restoredMs(queue: ModelQueue, publishedMs: number): number {
    const { timeMs, version, dayTimes } = this.#queues;
    if (!isStream(queue) || publishedMs === 0 || version < VERSIONS.v76) return timeMs;
    queue.totals.restoredMs = Math.floor(timeMs);
    return Math.min(timeMs, Math.max(queue.ready.at(-1)?.cameMs ?? 0, dayTimes.adopt({ touch() {} }, publishedMs)));
  }

  /** Under a shared limit, a queue that drops messages keeps one for each consumer with room. */
  #keepForPermit(queue: ModelQueue): void {
    const { permits, config, ready, delayed, suspects } = queue;
    if (permits === undefined || config.length?.overflow !== 'drop-head' || isStream(queue)) return;
    const isWanted =
      ready.length + delayed.filter(({ deferral }) => !deferral).length + suspects.length <= withRoom(queue).length;
    if (isWanted && isOver(queue, 0, 0) && this.#queues.version >= VERSIONS.v71) queue.surplus = surplusOf(queue);
  }

  /** A message does not expire while its consumer has room for it and waits for credit. */
  #lifeMs(queue: ModelQueue, ttlMs: number): number {
    if (ttlMs >= CREDIT_WAIT_MS || isStream(queue) || this.#queues.version < VERSIONS.awaitedCredit) return ttlMs;
    const waiting = [...queue.ready, ...queue.suspects];
    const free = withRoom(queue);
    const sum = (of: (consumer: ModelConsumer) => number): number => free.reduce((all, one) => all + of(one), 0);
    const roomOf = ({ credit, held }: ModelConsumer): number =>
      credit.prefetch === 0 ? Number.POSITIVE_INFINITY : credit.prefetch - held.size;
    const messages = sum(one => Math.min(roomOf(one), Math.max(0, one.credit.deliverThrough - one.last)));
    const bytes = sum(one => Math.max(0, one.credit.bytesThrough - one.bytes));
    const hasCredit =
      messages > waiting.length && bytes > waiting.reduce((all, one) => all + one.bytes - (one.uncounted ?? 0), 0);
    if (sum(roomOf) <= waiting.length) return ttlMs;
    if (!hasCredit) return CREDIT_WAIT_MS;
    const needsPermit = queue.permits !== undefined && this.#queues.version >= VERSIONS.v71;
    return needsPermit ? Math.max(ttlMs, PERMIT_WAIT_MS) : ttlMs;
  }

  /** The message leaves, as if it had never come. */
  #replace(queue: ModelQueue, message: ModelMessage): void {
    if (!queue.ready.includes(message)) wake(queue, message, this.#queues.counters);
    queue.ready.splice(queue.ready.indexOf(message), 1);
    this.#queues.counters.ready--;
    queue.totals.deduplicated++;
    endTracked(queue, message, 'replaced', this.#queues.timeMs, {});
  }

  /** Adds an accepted message to the queue's history, too. */
  #remember(
    session: ModelSession,
    takers: readonly ModelQueue[],
    pieces: readonly BodyPiece[],
    isAssembled: boolean,
  ): void {
    const { timeMs: cameMs, counters, listener } = this.#queues;
    const histories = historiesOf(this.#queues, takers);
    const plain = { pieces, bytes: bytesOf(pieces), isAssembled, shares: histories.length, cameMs, ...NO_PAST };
    for (const history of histories) {
      const rest = {
        expiryMs: Number.POSITIVE_INFINITY,
        priority: 0,
        delayEndMs: Number.POSITIVE_INFINITY,
        id: undefined,
        messageGroup: undefined,
        isBarrier: false,
        needs: '',
        turn: 0,
      };
      const message = { queue: history.id, place: newPlace(history, 0), ...plain, ...rest };
      makeReady(history, message);
      counters.enqueued++;
      counters.ready++;
      history.totals.published++;
      listener.entered(message, session);
    }
  }
}

const isMeant = (needs: NeededRelease | undefined, { id }: ModelQueue): boolean =>
  needs !== undefined && (needs.queue === 0 || needs.queue === id);
