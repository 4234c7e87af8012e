import type { ConsumerId, Incarnation, LogIndex, NodeId, QueueId } from '../../../../src/lib/ids.ts';
import { VERSIONS } from '../../../../src/lib/versions.ts';
import type { Command, Credit } from '../../../../src/queue/commands/command-table.ts';
import type { SequencedOutcome } from '../../../../src/queue/commands/effects.ts';
import { CHUNK_REFERENCES, countOf, NEVER_FAILED } from '../../../../src/queue/commands/limits.ts';
import type { DeliveryRate, QueueConfig } from '../../../../src/queue/commands/queue-config.ts';
import type { Notes } from '../../../../src/queue/pages/notes.ts';
import type { PastAttempt } from '../../../../src/queue/rules/failing/failures.ts';
import type { ConsumerState } from '../../../../src/queue/state/consumers.ts';
import type { BodyPiece } from '../../../../src/raft/bodies.ts';
import type { ModelCircuit } from './model-circuits.ts';
import type { ModelId } from './model-ids.ts';
import type { ModelPermits } from './model-permits.ts';
import { ModelTotals } from './model-totals.ts';
import type { ModelTracking } from './model-tracking.ts';

/** One message in one queue. */
export interface ModelMessage {
  readonly queue: QueueId;
  /** Counts the messages of one priority in the order in which they came; see `newPlace`. */
  place: number;
  /** Where its body is; a message in several pieces lists them. */
  readonly pieces: readonly BodyPiece[];
  readonly bytes: number;
  /** In a stream, when the message has no reference any more. */
  row?: ModelRow;
  /** Those of them that its queue does not count, because it came under a limit of bytes. */
  readonly uncounted?: number;
  /** It came in pieces, which all its queues share. */
  readonly isAssembled: boolean;
  /** Queues that took it with one command. */
  readonly shares: number;
  /** Shard time at which it came. */
  readonly cameMs: number;
  /** Shard time at which its wait is over; Infinity: never. */
  readonly expiryMs: number;
  /** 0 in a queue without priorities. */
  readonly priority: number;
  /** How often it was handed out and came back. */
  attempts: number;
  /** How often that was no failed attempt. */
  pardons: number;
  /** How often its consumer was lost with it; above 1 it is a suspect. */
  losses: number;
  /** It was deferred, and is due. */
  wasDeferred: boolean;
  /** It came back from a consumer that was gone. */
  wasLost: boolean;
  /** Its present consumer has saved progress. */
  hasProgressed: boolean;
  /** The last failed attempt, if one is known. */
  failure: PastAttempt | undefined;
  /** The shard time before which it is not delivered. */
  restsUntilMs: number;
  /** The shard time until which it is delayed again if the operator who has it returns it; 0: it was not delayed. */
  delayedAgainUntilMs: number;
  /** It counts as arriving when its delay is over, and joins its group only then. */
  deferral: Pick<ModelMessage, 'messageGroup' | 'isBarrier'> | undefined;
  /** An operator took it out of the line. */
  wasChosen: boolean;
  /** Shard time of its last delivery. */
  handedOutMs: number;
  /** It was cancelled while a consumer had it. */
  isCancelled: boolean;
  /** What its consumers have attached to it. */
  notes: Notes;
  /** The stack trace that its present consumer has sent. */
  announced?: Notes['stackTrace'];
  /** It was in a queue before it came, and its queue keeps the last message with each id. */
  readonly hasComeBack: boolean;
  /** When it was published, if it has come back; 0: not known. */
  readonly publishedMs: number;
  /** By which its queue knows it again. */
  id: string | undefined;
  /** The id that a job holds in a job queue. */
  heldId?: string | undefined;
  /** Newer messages with its id do not delay it any longer than until then. */
  readonly delayEndMs: number;
  /** Messages of a group are handed out in the order of their places. */
  messageGroup: number | undefined;
  /** No other message of its group is there when it is handed out, and none is before it is gone. */
  isBarrier: boolean;
  /** The release that its worker must have; empty: any. */
  readonly needs: string;
  /** The turn of a message without a group: see `turns`. */
  turn: number;
}

/** A message that no consumer has had. */
export const NO_PAST = {
  attempts: 0,
  pardons: 0,
  losses: 0,
  wasLost: false,
  wasDeferred: false,
  hasProgressed: false,
  failure: undefined,
  restsUntilMs: 0,
  delayedAgainUntilMs: 0,
  deferral: undefined,
  wasChosen: false,
  handedOutMs: 0,
  isCancelled: false,
  notes: {},
  hasComeBack: false,
  publishedMs: 0,
};

export interface ModelRow {
  /** The bundle. Undefined: the message has kept its body. */
  readonly body: BodyPiece | undefined;
  readonly last: ModelMessage;
  isOpen: boolean;
}

export interface ModelQueue {
  /** Whether the stream was prepared for bundles. */
  mayBundle?: boolean;
  readonly id: QueueId;
  config: QueueConfig;
  /** The highest priority first, then in the order of their places. In a stream, all messages. */
  ready: ModelMessage[];
  /** Messages that are delivered later. */
  delayed: ModelMessage[];
  /** Messages that only a consumer without other messages may have. */
  suspects: ModelMessage[];
  /** It gives nothing out. */
  isPaused: boolean;
  /** The rate limit in its settings, and the one that an operator has set; 0: none. */
  ownRate: DeliveryRate | undefined;
  perSecondSet: number;
  readonly consumers: ModelConsumer[];
  /** Consumers that wait for messages, the next one first: by priority, then in turn. */
  ring: ModelConsumer[];
  /** With a single active consumer: the one whose turn it is, until all that it holds has come back. */
  turn: ModelConsumer | undefined;
  places: number;
  /** The next place for each priority. */
  readonly placesOf: Map<number, number>;
  /** Shard time of the last get, declaration, begin or end of a consumer. */
  usedMs: number;
  /** Ids of the messages that came, in their order; see `Deduplication`. */
  readonly ids: ModelId[];
  /** Messages above the length limit that came from a backup, or wait for a permit. */
  surplus: { readonly messages: number; readonly bytes: number };
  totals: ModelTotals;
  tracking: ModelTracking | undefined;
  /** Undefined: the queue has no circuit breaker. */
  circuit: ModelCircuit | undefined;
  /** Undefined: the queue shares no limit. */
  permits: ModelPermits | undefined;
  /** The results of its messages. Undefined: there was none. */
  results: ModelQueue | undefined;
  /** When the next message would follow at the rate of the queue. */
  nextMs: number;
  /** The times until which the rate of groups holds back each group. */
  readonly pauses: Map<number, number>;
  /** By group: when it was served last, or came, counted in turns. */
  readonly turns: Map<number, number>;
  lastTurn: number;
}

/** `deadLetters`: dead letters of an earlier queue with this id. */
export const newQueue = (id: QueueId, config: QueueConfig, timeMs: number, deadLetters: number): ModelQueue => ({
  id,
  config,
  ready: [],
  delayed: [],
  suspects: [],
  isPaused: false,
  ownRate: config.rate,
  perSecondSet: 0,
  consumers: [],
  ring: [],
  turn: undefined,
  places: 0,
  placesOf: new Map(),
  usedMs: timeMs,
  ids: [],
  nextMs: 0,
  pauses: new Map(),
  turns: new Map(),
  lastTurn: 0,
  surplus: { messages: 0, bytes: 0 },
  totals: new ModelTotals(deadLetters),
  tracking: undefined,
  circuit: undefined,
  permits: undefined,
  results: undefined,
});

/** Whether the consumer only stands for single messages that were taken one by one. */
export const isPseudo = ({ state }: Pick<ModelConsumer, 'state'>): boolean =>
  state === 'getter' || state === 'operator';

export interface ModelConsumer {
  /** The first offset that a reader may get. */
  start?: number;
  readonly session: ModelSession;
  readonly id: ConsumerId;
  readonly tag: string;
  readonly worker: string;
  readonly isExclusive: boolean;
  readonly priority: number;
  readonly queueId: QueueId;
  /** The suspect that it holds. */
  suspect?: ModelMessage | undefined;
  /** Whether its suspect has its last attempt, so it gets nothing else. */
  isAlone: boolean;
  /** Whether its node has said that its connection holds a suspect. */
  isBarred?: boolean;
  /** It is being closed: as good as gone for every command. */
  isLeaving: boolean;
  /** Undefined once the queue is deleted. */
  queue: ModelQueue | undefined;
  state: ConsumerState;
  credit: Credit;
  /** Deliveries 1 to here were given. */
  last: number;
  bytes: number;
  /** By delivery number, ascending. */
  readonly held: Map<number, ModelMessage>;
  /** The first place in the stream that is not read yet; -1 in other queues. */
  cursor: number;
}

export interface ModelUpload {
  readonly pieces: BodyPiece[];
}

/** The shard's knowledge of one start of a node. */
export interface ModelSession {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
  lastSequence: number;
  seenThrough: number;
  topologyIndex: number;
  outcomes: SequencedOutcome[];
  /** It is fenced. */
  isEnded: boolean;
  readonly consumers: Map<ConsumerId, ModelConsumer>;
  readonly uploads: Map<number, ModelUpload>;
}

/** The priority that counts in the queue. */
export const priorityIn = ({ config }: ModelQueue, priority: number | undefined): number =>
  Math.min(priority ?? config.defaultPriority ?? 0, config.maxPriority ?? 0);

/**
 * The place of a message that comes. With priorities each takes a chunk of places at a time: those that expire in one moment go in the
 * order of their places.
 */
export function newPlace(queue: ModelQueue, priority: number): number {
  if (queue.config.maxPriority === undefined) return queue.places++;
  let place = queue.placesOf.get(priority) ?? 0;
  if (place % CHUNK_REFERENCES === 0) {
    place = queue.places;
    queue.places += CHUNK_REFERENCES;
  }
  queue.placesOf.set(priority, place + 1);
  return place;
}

/** The delivery count that its consumers are told. */
export function failuresOf({ attempts, pardons }: ModelMessage, version: number): number {
  if (version >= VERSIONS.countedReleases) return countOf(attempts - pardons, pardons);
  return attempts === 0 ? 0 : attempts - pardons || (version >= VERSIONS.releases ? NEVER_FAILED : 1);
}

/** The message is ready: in its place. */
export function makeReady({ ready }: ModelQueue, message: ModelMessage): void {
  const { priority, place } = message;
  const before = ready.findLastIndex(
    other => other.priority > priority || (other.priority === priority && other.place < place),
  );
  ready.splice(before + 1, 0, message);
}

/** Returns the message that is removed first if there are too many. */
export function leastWanted(ready: readonly ModelMessage[]): ModelMessage {
  const lowest = ready.at(-1)!.priority;
  return ready.find(({ priority }) => priority === lowest)!;
}

/** The consumer that a command speaks of. */
export function consumerOf({ consumers }: ModelSession, id: ConsumerId): ModelConsumer | undefined {
  const found = consumers.get(id);
  return found?.isLeaving === true ? undefined : found;
}

/** Why a message is not in its queue any more. */
export type Departure = 'settled' | 'discarded' | 'purged' | 'deleted' | 'expired' | 'replaced';

/** Hears of everything that happens to a message, in the order of the log. */
export interface ModelListener {
  entered(message: ModelMessage, session: ModelSession): void;
  /** The queue has had it: it does not enter. `body` is its message block. */
  passedOver(queue: QueueId, body: BodyPiece): void;
  /** The current entry should have a copy of the message at this position. */
  copied?(message: ModelMessage, position: number): void;
  handedOut(message: ModelMessage, consumer: ModelConsumer, number: number): void;
  /** It is ready again. */
  returned(message: ModelMessage, consumer: ModelConsumer, number: number): void;
  /** A reader of a stream does not hold it any more; what becomes of the message is another matter. */
  letGo(message: ModelMessage, how: Departure | 'returned', consumer: ModelConsumer, number: number): void;
  /** `consumer` and `number` identify the delivery; undefined if no consumer held the message. */
  departed(
    message: ModelMessage,
    how: Departure,
    consumer: ModelConsumer | undefined,
    number: number | undefined,
  ): void;
  /** A command was executed: once, whatever was repeated. */
  executed(session: ModelSession, sequence: number, command: ExecutedCommand, index: LogIndex): void;
  queueDeleted(queue: ModelQueue): void;
  /** A dead letter of this queue has reached its target, as the shard was told. */
  deadLetterDelivered(queue: QueueId, number: number): void;
}

/** A command as the log has it, with what it came to. */
export interface ExecutedCommand {
  readonly kind: Command['kind'] | 'publish';
  readonly queues: readonly QueueId[];
  readonly outcome: SequencedOutcome['outcome'] | undefined;
  /** The message block of a publish. */
  readonly body: BodyPiece | undefined;
}

export const bytesOf = (pieces: readonly BodyPiece[]): number => pieces.reduce((sum, { length }) => sum + length, 0);

export const nameOf = ({ session, id }: ModelConsumer): string =>
  `consumer ${id} of node ${session.node}.${session.incarnation}`;
