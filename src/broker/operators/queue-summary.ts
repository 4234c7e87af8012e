import type { LastPublish } from '../../queue/pages/known-publishes.ts';

export type { LastPublish };

/** The state of a queue at one moment, by which later messages can be recognized. */
export interface QueueSummary {
  /** The last entry in the log of the queue's home. Later messages have a higher one. */
  readonly entry: number;
  readonly ready: number;
  /** The number of delayed messages. */
  readonly delayed: number;
  /** The number of delayed messages that are on hold. Missing if there are none. */
  readonly onHold?: number;
  /** The number of unacknowledged messages. */
  readonly unacked: number;
  /** The number of done jobs in the queue's history, if the query has asked for it. */
  readonly done?: number | undefined;
  /** The number of dead letters that wait for their target; in a delayed exchange, that of due messages. Missing if there are none. */
  readonly deadLetters?: number;
  /** Whether the queue is paused. */
  readonly isPaused: boolean;
  /** The number of messages that operators have moved to other queues since the declaration. */
  readonly moved: number;
  /** The number of messages that were purged or deleted by operators or clients. */
  readonly purged: number;
  /** The time of day at which the queue last stored a message of `restore --queue`. Missing if it never has. */
  readonly restoredAtMs?: number;
  /** The number of consumers with a negative priority. */
  readonly lastConsumers: number;
  /** The releases of workers that operators have stopped. Missing if there are none. */
  readonly stoppedReleases?: readonly string[];
  /** The partition of a queue that has messages in two shards, in the earlier one (R33). The other numbers include it. */
  readonly left?: LeftPartition | undefined;
  /** The summaries of the partitions of a queue with `x-parts`, in their order. `entry` above is that of the first partition. */
  readonly parts?: readonly Pick<QueueSummary, 'entry' | 'ready'>[] | undefined;
}

export interface LeftPartition {
  /** The position after its last message. */
  readonly end: number;
}

/** Adds up the summaries of the partitions of a queue with `x-parts` (R34). All consumers are in all partitions. */
export function summaryOfPartitions(parts: readonly QueueSummary[]): QueueSummary {
  const sumOf = (name: 'ready' | 'delayed' | 'onHold' | 'unacked' | 'moved' | 'purged'): number =>
    parts.reduce((sum, partition) => sum + (partition[name] ?? 0), 0);
  const sums = {
    ready: sumOf('ready'),
    delayed: sumOf('delayed'),
    onHold: sumOf('onHold'),
    unacked: sumOf('unacked'),
    moved: sumOf('moved'),
    purged: sumOf('purged'),
  };
  const restoredAtMs = Math.max(...parts.map(partition => partition.restoredAtMs ?? 0));
  return {
    ...parts[0]!,
    ...sums,
    ...(restoredAtMs > 0 && { restoredAtMs }),
    isPaused: parts.some(({ isPaused }) => isPaused),
    parts,
  };
}
