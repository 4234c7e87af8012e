import { queueId } from '../../lib/ids.ts';
import { BATCH_HEADER } from '../../message/batch.ts';
import { textsOf } from '../../message/field-table.ts';
import { type FirstLife, firstLifeOf } from '../../message/first-life.ts';
import type { BasicProperties } from '../../message/properties.ts';
import { isWritable, jobQueuesAt, type WritableJobQueues } from '../access/job-queue-routes.ts';
import type { ClusterGateway } from '../gateway/gateway.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { isPermanent } from './permanent-queues.ts';

interface Move {
  readonly vhost: string;
  /** The id of the queue that has the message. */
  readonly from: number;
  /** The name of the target queue. If undefined, the target is the queue from which the message was first dead-lettered. */
  readonly to?: string | undefined;
  /** Limits the targets that messages name, because a publisher can write any queue into `x-death`. Undefined: no limit. */
  readonly writable?: WritableJobQueues | undefined;
}

/**
 * Returns the queue to which a redrive or a move sends a message, and how the message was first published. If the message cannot be sent,
 * returns the reason as a string.
 */
export function redriveTarget(
  gateway: Pick<ClusterGateway, 'topology' | 'parameters' | 'settings' | 'router'>,
  { vhost, from, to, writable }: Move,
  properties: BasicProperties,
  { exchange, routingKey }: { readonly exchange: string; readonly routingKey: string },
): { readonly target: QueueRecord; readonly life: FirstLife | undefined } | string {
  const source = properties.headers?.has(BATCH_HEADER) ? gateway.topology.queueById(queueId(from)) : undefined;
  // The final job would run here as soon as its parts have left, and elsewhere without their results.
  if (source !== undefined && gateway.settings.of(source).groupHeader === BATCH_HEADER)
    return 'the jobs of a batch cannot leave their queue; redrive, cancel or delete them';
  const life = firstLifeOf(properties, exchange, routingKey, queue => isPermanent(gateway, vhost, queue));
  const name = to ?? life?.queue;
  if (name === undefined) return 'their earlier queue is unknown; name a target queue';
  const target = gateway.topology.queue(vhost, name);
  if (target === undefined) return `queue '${name}' does not exist any more; name another queue`;
  if (writable !== undefined && life !== undefined) {
    const keys = [life.routingKey, ...textsOf(life.properties.headers?.get('CC'))];
    // The user is not logged in any more, so any queue on the route may be theirs.
    const reached = jobQueuesAt(gateway, { vhost, mayConfigure: () => true }, { queue: name, keys });
    const forbidden = reached.find(jobQueue => !isWritable(writable, jobQueue));
    if (forbidden !== undefined) return `job queue '${forbidden}' needs the write permission for its name`;
  }
  return target.id === from ? 'first died in this queue; name another queue' : { target, life };
}
