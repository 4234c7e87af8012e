// Only the leader of a queue knows its counts, so the HTTP API leaves them out while there is none. A default such as `?? 0` would then show
// a full queue as empty. Pages therefore get these fields with the type `unknown`, and read them with `amountOf`, whose result no default
// replaces.

import type { Page } from '../../../src/http-api/common.ts';
import type { QueuedJobState } from '../../../src/http-api/job-states.ts';
import type * as Queues from '../../../src/http-api/queues.ts';
import type * as Topologies from '../../../src/http-api/topology.ts';
import type * as Work from '../../../src/http-api/work-queues.ts';

export const UNKNOWN = Symbol('unknown');
export type Amount = number | typeof UNKNOWN;

type Counted =
  | 'messages'
  | 'messages_ready'
  | 'messages_unacknowledged'
  | 'message_bytes'
  | 'consumers'
  | 'workers'
  | QueuedJobState
  | 'publish_rate'
  | 'deliver_rate';

type Guarded<Row> = { readonly [Field in keyof Row]: Field extends Counted ? unknown : Row[Field] };

export type QueueRow = Guarded<Queues.QueueRow>;
export type QueueDetails = Guarded<Queues.QueueDetails>;
export type PartitionRow = Guarded<Queues.PartitionRow>;
export type WorkQueue = Guarded<Work.WorkQueue>;
export type WorkQueueDetails = Guarded<Work.WorkQueueDetails>;
export type TopologyNode = Guarded<Topologies.TopologyNode>;
export type Topology = Omit<Topologies.Topology, 'nodes'> & { readonly nodes: readonly TopologyNode[] };

/** An answer of the HTTP API as pages get it. */
export type Shown<Answer> = Answer extends Queues.QueueRow | Work.WorkQueue
  ? Guarded<Answer>
  : Answer extends Topologies.Topology
    ? Topology
    : Answer extends Page<infer Row>
      ? Page<Shown<Row>>
      : Answer;

export function amountOf<Row>(row: Row, field: Counted & keyof Row): Amount {
  const value = row[field];
  return typeof value === 'number' ? value : UNKNOWN;
}

/** Whether there is known to be at least one. */
export const isSome = (amount: Amount): amount is number => amount !== UNKNOWN && amount > 0;

/** The ready messages of a queue that do not wait for earlier messages of their group. Undefined for a queue without groups. */
export function availableIn(queue: QueueRow): number | undefined {
  const ready = amountOf(queue, 'messages_ready');
  return ready === UNKNOWN || queue.messages_behind === undefined ? undefined : ready - queue.messages_behind;
}
