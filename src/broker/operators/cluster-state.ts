import type { MessageCounts } from '../../queue/rules/managing/queue-counts.ts';
import type { NodeFacts } from './node-facts.ts';
import type { FoundProblem } from './problem.ts';
import type { Samples } from './samples.ts';
import type { LostShard } from './shard-recovery.ts';
import type { StandbyRow } from './standby-row.ts';

/** The state of the cluster, combined from the answers of all nodes. Numbers are safe integers. */
export interface ClusterState {
  /** `copyId`: only in a copy of a cluster, whose `id` is that of the original. */
  readonly cluster: { readonly id: string; readonly name: string; readonly copyId?: string | undefined };
  readonly nodes: readonly MemberState[];
  readonly shards: readonly ShardState[];
  readonly upgrade: {
    readonly version: number;
    readonly newestVersion: number;
    readonly waitsFor: readonly { readonly name: string }[];
  };
  /** The shards that cannot elect a leader with the running nodes, and their queues. Missing if there are none. */
  readonly lostShards?: readonly LostShard[];
  /** The members whose nodes run with empty data directories, if the other voters of group 0 are too few to add them again. */
  readonly lostMajority?: readonly string[] | undefined;
  readonly queueCount: number;
  /** The messages of all queues. Undefined while a shard has no leader that answers. Excludes volatile queues of silent nodes. */
  readonly messages: MessageCounts | undefined;
  /** The ready messages without those of streams. Undefined like `messages`. */
  readonly backlog?: number | undefined;
  /** False if a node was lost so recently that the activity of its clients is unknown. */
  readonly areRatesKnown: boolean;
  /** The problems that nodes have found in their queues and clients. */
  readonly problems: readonly FoundProblem[];
  /** These two are also among the problems. Released interfaces have fields for them. */
  readonly stuckQueues: readonly StuckQueue[];
  readonly droppingQueues: readonly DroppingQueue[];
  /** The sum of all histories. Undefined if there are none. */
  readonly histories: HistorySum | undefined;
  readonly shortHistories: readonly ShortHistory[];
  readonly fillingDisks: readonly FillingDisk[];
  readonly zoneLosses: readonly ZoneLoss[];
  readonly standbys: readonly StandbyRow[];
  /** During a switchover, the unacknowledged messages for which it waits. Undefined like `messages`. */
  readonly awaitedMessages?: number | undefined;
  /** Some of their queues, with their virtual hosts. */
  readonly awaitedQueues?: readonly string[] | undefined;
  readonly brokenLinks: readonly { readonly node: string; readonly other: string; readonly over: string | undefined }[];
  /** The reason why the answering node cannot serve clients yet. */
  readonly waiting: string | undefined;
}

export interface MemberState {
  readonly name: string;
  readonly id: number;
  /** Undefined for a node that does not answer. */
  readonly pid: number | undefined;
  readonly up: boolean;
  /** When a node that does not answer was last reached. Undefined if no running node has reached it since its own start. */
  readonly downSinceMs?: number | undefined;
  readonly address: string;
  /** The location, as `a/b` for zone b in zone a; empty if it is not known. */
  readonly zone: string;
  readonly diskAlarm: boolean;
  readonly memoryAlarm: boolean;
  readonly connections: number | undefined;
  /** Undefined for a node that does not answer. */
  readonly facts: NodeFacts | undefined;
  /** Undefined unless they were requested. */
  readonly samples: Samples | undefined;
}

/** A node that stops still answers and votes, but counts as down. */
export const isRunning = ({ up, facts }: MemberState): boolean => up && facts?.stop === undefined;

/** Shards that would have no majority without the nodes of a zone. */
export interface ZoneLoss {
  readonly zone: string;
  /** In ascending order, at least one. */
  readonly shards: readonly number[];
}

export interface ShardState {
  readonly id: number;
  readonly leader: string | undefined;
  readonly replicas: readonly string[];
  readonly term: number;
  readonly commit: number;
  /** The number of entries between the leader and its slowest replica. Undefined without a leader that answers. */
  readonly lag: number | undefined;
  /** Why the shard has no leader, according to its replicas. */
  readonly problem: string | undefined;
}

/** A queue that has dropped messages within the last hour. They are lost. */
export interface DroppingQueue {
  readonly vhost: string;
  readonly queue: string;
  /** The total, not only of the last hour. */
  readonly dropped: number;
  /** A text for operators. */
  readonly reason: string;
  /** Whether the messages had failed. Otherwise the limits of the queue have dropped them, as intended. */
  readonly isFailure: boolean;
}

export interface HistorySum {
  readonly queues: number;
  readonly messages: number;
  /** On the disk of each node with a replica; `memoryBytes`: in its memory. */
  readonly bytes: number;
  readonly memoryBytes: number;
}

/** A history that is shorter than its settings demand, because of its size or because a disk was full. */
export interface ShortHistory {
  readonly vhost: string;
  readonly queue: string;
  readonly reachMs: number;
  readonly wantedMs: number;
}

/** Histories are going to fill the disk of a node. */
export interface FillingDisk {
  readonly node: string;
  /** The remaining time at the rate of the last hour. */
  readonly inMs: number;
}

/** A queue whose dead letters cannot be sent. */
export interface StuckQueue {
  readonly vhost: string;
  readonly queue: string;
  readonly exchange: string;
  readonly deadLetters: number;
  readonly reason: string;
}
