import { type GroupId, type Incarnation, type NodeId, type QueueId, queueId } from '../../lib/ids.ts';
import { added, flag, list, number, type RecordOf } from '../../lib/layout.ts';
import type { FieldTable } from '../../message/field-table.ts';

/** One start of a node. Connections and volatile queues belong to it, and it is fenced as a whole (R24). */
export interface NodeStart {
  readonly node: NodeId;
  readonly incarnation: Incarnation;
}

/** A client's connection. Its number is at least 1 and unique within the start of the node. */
export interface ConnectionOwner extends NodeStart {
  readonly connection: number;
}

/**
 * The place of a queue's messages (R4): replicated in a shard or, for exclusive and non-durable queues, in the memory of one node, with
 * which they end.
 */
export type QueueHome =
  { readonly kind: 'shard'; readonly group: GroupId } | ({ readonly kind: 'volatile' } & NodeStart);

/** A change of the number of partitions while the queue is in use (R34). */
export interface PartitionChange {
  /** Counts the steps of all changes of the queue, so that a late step has no effect. */
  readonly step: number;
  /** The number of partitions that the queue shall have. */
  readonly wanted: number;
  /** Whether all nodes hold their publishes to the queue. */
  readonly isHeld: boolean;
}

/**
 * A declared queue, or a partition of one. The record only changes when the queue moves to another shard (R33), or when its partitions change (R34).
 * The optional fields depend on the state of the queue. An ordinary queue, whose messages are all in one place, has none of them except
 * `ignoredArguments`, `hasPriorities` and `moves`.
 */
export interface QueueRecord {
  readonly id: QueueId;
  readonly vhost: string;
  readonly name: string;
  /** False for exclusive queues, whatever the client asked for, as in RabbitMQ. */
  readonly durable: boolean;
  readonly autoDelete: boolean;
  /** The connection with which the queue ends. Undefined: the queue is not exclusive. */
  readonly exclusiveOwner: ConnectionOwner | undefined;
  readonly arguments: FieldTable;
  /** The `x-` arguments that were unknown or unusable at the declaration. They are shown, and never have an effect. */
  readonly ignoredArguments?: FieldTable | undefined;
  /** The place of new messages. It changes with a move. */
  readonly home: QueueHome;
  /** Whether messages have the priorities of RabbitMQ's quorum queues, 0 to 31, although the queue has no `x-max-priority`. */
  readonly hasPriorities?: boolean | undefined;
  /** The number of moves to other shards. Undefined: there were none. */
  readonly moves?: number | undefined;
  /**
   * After a move, while the former shard still has messages of the queue: the record before the move, with the same id, and with `closing`
   * as its state. The queue does not move again until then, so this record has no `previous`.
   */
  readonly previous?: QueueRecord | undefined;
  /** After a move, when `previous` has ended: true while the former shard still has dead letters of the queue. */
  readonly leftLetters?: boolean | undefined;
  /**
   * In a queue with `x-parts`: its further partitions, in other shards. All partitions take messages at once (R34). They have the name and the
   * arguments of the queue, and ids of their own. Partitions that leave the queue come last, until they are empty. An empty list is left for a
   * moment before the queue becomes an ordinary one.
   */
  readonly siblings?: readonly QueueRecord[] | undefined;
  /** In the records of `siblings`: the id of the queue. */
  readonly partOf?: QueueId | undefined;
  /**
   * In the records of `siblings` and `previous`. `new`: the partition takes no messages yet, but consumers come to it. `closing`: it takes no more
   * messages, and ends when consumers have taken those that it has. Undefined: it takes messages.
   */
  readonly state?: 'new' | 'closing' | undefined;
  /** In a queue with `x-parts`, and in its `siblings`: the number of partitions that take new messages. They are the first ones of `partitionsOf`. */
  readonly partCount?: number | undefined;
  /** In a queue with `x-parts`: the last change of the number of its partitions. Undefined: it has never changed. */
  readonly partsChange?: PartitionChange | undefined;
}

export type QueueArguments = Pick<QueueRecord, 'arguments' | 'ignoredArguments'>;

/** All arguments with which the queue was declared. */
export const declaredArguments = ({ arguments: used, ignoredArguments }: QueueArguments): FieldTable =>
  ignoredArguments === undefined ? used : new Map([...used, ...ignoredArguments]);

/**
 * Whether the number of partitions is still changing, partitions that have left the queue remain to be removed, or the last one remains to become an
 * ordinary queue.
 */
export const arePartitionsChanging = ({ siblings, partCount, partsChange }: QueueRecord): boolean =>
  partsChange !== undefined &&
  (partsChange.isHeld ||
    partsChange.wanted !== partCount ||
    partsChange.wanted === 1 ||
    siblings!.length >= partsChange.wanted);

/**
 * The partitions of a queue that has moved, the one with the earlier messages first. They have the same id in different shards, and the last one
 * takes the new messages (R33). The partitions of a queue with `x-parts` have different ids, and the record of the queue is the first one (R34).
 * Nearly all queues have one partition.
 */
export function partitionsOf(queue: QueueRecord): readonly QueueRecord[] {
  if (queue.siblings !== undefined) return [queue, ...queue.siblings];
  return queue.previous === undefined ? [queue] : [queue.previous, queue];
}

/**
 * All locations of a queue's messages. They differ from `partitionsOf` if a queue has got further partitions while it moved: its first partition
 * then has messages in two shards, and the former one comes last here.
 */
export const locationsOf = (queue: QueueRecord): readonly QueueRecord[] =>
  queue.siblings === undefined || queue.previous === undefined
    ? partitionsOf(queue)
    : [...partitionsOf(queue), queue.previous];

/** Undefined: the messages are in the memory of one node. */
export const shardOf = ({ home }: Pick<QueueRecord, 'home'>): GroupId | undefined =>
  home.kind === 'shard' ? home.group : undefined;

/** Names the home of a queue, and so the log that has its messages: `s3` for a shard, `n2` for the memory of a node. */
export const homeKey = ({ home }: Pick<QueueRecord, 'home'>): string =>
  home.kind === 'shard' ? `s${home.group}` : `n${home.node}`;

/** Whether the shard that the queue has left with its last move still has messages or dead letters of it (R33). */
export const isInFormerShard = (queue: QueueRecord | undefined): boolean =>
  queue?.previous !== undefined || queue?.leftLetters === true;

/** The id and the shard of a further partition. */
export interface PartitionHome {
  readonly id: QueueId;
  readonly group: GroupId;
}

/** The record of a queue with these further partitions. By default, all partitions take new messages. */
export function withSiblings(
  queue: QueueRecord,
  places: readonly PartitionHome[],
  partCount = places.length + 1,
  partsChange?: PartitionChange,
): QueueRecord {
  const own = withoutSiblings(queue);
  const siblings = places.map(({ id, group }, i): QueueRecord => {
    const isOpen = i + 1 < partCount;
    return {
      ...own,
      moves: undefined,
      previous: undefined,
      leftLetters: undefined,
      partCount,
      id,
      home: { kind: 'shard', group },
      partOf: queue.id,
      ...(!isOpen && { state: i + 1 < (partsChange?.wanted ?? partCount) ? 'new' : 'closing' }),
    };
  });
  return { ...own, siblings, partCount, ...(partsChange && { partsChange }) };
}

/** The record without further partitions. */
export const withoutSiblings = ({ siblings: _, partCount: __, partsChange: ___, ...own }: QueueRecord): QueueRecord =>
  own;

const queue = number<QueueId>('u48');
const group = number<GroupId>('u32');

/** One step of a change of partitions. Has no effect if another step came first. */
export const partitionStep = {
  queue,
  /** The number of the last step that the sender knows; 0: there was none. */
  after: number('u32'),
  wanted: number('u8'),
  partCount: number('u8'),
  isHeld: flag,
  /** The shards of all further partitions. Known partitions keep their places, new ones come last, and missing ones are removed. */
  groups: list('u8', group),
};
export type PartitionStep = RecordOf<typeof partitionStep>;

/** The queue has left the shard `from` for `to` (R33). Has no effect if that is known already. */
export const queueMoved = {
  queue,
  from: group,
  to: group,
  /** The number of moves including this one. Undefined for shards of earlier versions, which do not count them. */
  number: added(number('u32')),
  /** Whether `from` keeps the messages of the queue until consumers have taken them. */
  leavesMessages: added(flag),
};
export type QueueMoved = RecordOf<typeof queueMoved>;

/** The shard that the queue has left with its move `number` has no message of it any more. */
export const partitionEnded = {
  queue,
  number: number('u32'),
  /** Whether the shard still has dead letters of the queue. */
  leavesLetters: flag,
};
export type PartitionEnded = RecordOf<typeof partitionEnded>;

export interface ExchangeRecord {
  /** Ids are never reused: a redeclared exchange has another one. */
  readonly id: number;
  readonly vhost: string;
  readonly name: string;
  readonly type: string;
  readonly durable: boolean;
  readonly autoDelete: boolean;
  readonly internal: boolean;
  readonly arguments: FieldTable;
}

declare const destination: unique symbol;
/** The destination of a binding as one number, for comparisons and counts: the id of a queue, or the negative id of an exchange. */
export type Destination = number & { readonly [destination]: true };

export const queueDestination = (queue: QueueId): Destination => queue as number as Destination;
export const exchangeDestination = (exchange: number): Destination => -exchange as Destination;
/** Undefined if the destination is an exchange. */
export const destinationQueue = (end: Destination): QueueId | undefined => (end > 0 ? queueId(end) : undefined);
/** Undefined if the destination is a queue. */
export const destinationExchange = (end: Destination): number | undefined => (end < 0 ? -end : undefined);

export interface BindingRecord {
  readonly id: number;
  /** The id of the source exchange. */
  readonly source: number;
  readonly destination: Destination;
  readonly routingKey: string;
  readonly arguments: FieldTable;
}

/** The next ids. Ids ascend and are never reused; the counters are part of the replicated state. */
export interface TopologyCounters {
  readonly nextQueue: QueueId;
  readonly nextExchange: number;
  readonly nextBinding: number;
}

/** All that a topology is restored from. Each list is in ascending order of ids. */
export interface StoredTopology {
  readonly vhosts: readonly string[];
  readonly exchanges: readonly ExchangeRecord[];
  readonly queues: readonly QueueRecord[];
  readonly bindings: readonly BindingRecord[];
  readonly counters: TopologyCounters;
}

export type TopologyChange =
  | { readonly kind: 'vhost-declared' | 'vhost-removed'; readonly vhost: string }
  | { readonly kind: 'exchange-declared' | 'exchange-removed'; readonly exchange: ExchangeRecord }
  | { readonly kind: 'queue-declared' | 'queue-removed'; readonly queue: QueueRecord }
  /** The queue has moved (R33), or its partitions have changed (R34). `queue` is the record before the change. */
  | { readonly kind: 'queue-changed'; readonly queue: QueueRecord; readonly now: QueueRecord }
  | { readonly kind: 'bound' | 'unbound'; readonly binding: BindingRecord };

/** Called before each change, so that a checkpoint can still copy what changes (R14). */
export interface TopologyObserver {
  beforeChange(change: TopologyChange): void;
}
