/** Ids are branded types, so that the type checker tells them apart. Terms, indexes and other quantities are plain safe integers. */
declare const brand: unique symbol;
type Branded<Value, Name extends string> = Value & { readonly [brand]: Name };

/** One node name with one data directory (R9). Assigned by group 0 and never reused. 1 or more. */
export type NodeId = Branded<number, 'NodeId'>;
/** A Raft group: 0 is the metadata group, higher ids are shards. Above 2^31: the memory of one node. */
export type GroupId = Branded<number, 'GroupId'>;
/** A queue. Ids are never reused; only group 0 knows the names (R3). 1 or more, below 2^48. */
export type QueueId = Branded<number, 'QueueId'>;
/** A start of a node, counted by group 0 (R24). 1 or more, below 2^32. */
export type Incarnation = Branded<number, 'Incarnation'>;
/** A consumer, unique within an incarnation of the node that holds its connection. 1 or more, below 2^32. */
export type ConsumerId = Branded<number, 'ConsumerId'>;

/** Raft term (Raft 5.1). */
export type Term = number;
/** The position of an entry in a group's log, from 1. */
export type LogIndex = number;

export const nodeId = (value: number): NodeId => value as NodeId;
export const groupId = (value: number): GroupId => value as GroupId;
export const queueId = (value: number): QueueId => value as QueueId;
export const incarnation = (value: number): Incarnation => value as Incarnation;
export const consumerId = (value: number): ConsumerId => value as ConsumerId;

export const METADATA_GROUP: GroupId = groupId(0);

/** No queue ever has this id. A publish to it has no effect, and succeeds only if its shard knows the producer sequence. */
export const NO_QUEUE_ID: QueueId = queueId(2 ** 48 - 1);
