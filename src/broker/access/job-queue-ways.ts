/** Finds the job queues that a message reaches through the default exchange, directly or as a dead letter. */
import { queueOfFailed } from '../../message/failed-queue.ts';
import type { DeadLetterTarget, QueueConfig } from '../../queue/commands/queue-config.ts';
import { JOB_SETTINGS } from '../policies/parameter-records.ts';
import type { ParametersView } from '../policies/parameters.ts';
import type { Policies } from '../policies/policies.ts';
import { DEFAULT_EXCHANGE } from '../port/names.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import type { TopologyView } from '../topology/topology.ts';

export interface WaysGateway {
  readonly topology: TopologyView;
  readonly parameters: ParametersView;
  readonly settings: { readonly policies: Policies; of(queue: QueueRecord): QueueConfig };
}

export type DeadLetterWay = Pick<DeadLetterTarget, 'exchange' | 'routingKey'>;

/** A dead letter is followed through this many queues. A longer chain counts as leading to every job queue. */
const CHAIN_MAX = 100;

/** The job queue that has this name. `NAME.failed` counts as `NAME`, because a redrive leads from there to the workers. */
export function jobQueueOf({ parameters }: WaysGateway, vhost: string, queue: string): string | undefined {
  return [queue, queueOfFailed(queue)].find(name => name !== undefined && parameters.jobSettings({ vhost, name }));
}

export const allJobQueues = ({ parameters }: WaysGateway, vhost: string): string[] =>
  parameters.list().flatMap(one => (one.vhost === vhost && one.component === JOB_SETTINGS ? one.name : []));

/**
 * The job queues that messages reach if they are put into this queue. `keys` are their routing keys, which decide if the queue dead-letters
 * without a key of its own; undefined if they can be any.
 */
export function jobQueuesAt(gateway: WaysGateway, vhost: string, name: string, keys?: readonly string[]): string[] {
  const own = jobQueueOf(gateway, vhost, name);
  return own === undefined ? jobQueuesBehind(gateway, vhost, deadLetterWayOf(gateway, vhost, name), keys) : [own];
}

/** The job queues that dead letters with this target reach. `keys`: see `jobQueuesAt`. */
export function jobQueuesBehind(
  gateway: WaysGateway,
  vhost: string,
  way: DeadLetterWay | undefined,
  keys?: readonly string[],
): string[] {
  if (way?.exchange !== DEFAULT_EXCHANGE) return [];
  const first = way.routingKey === undefined ? keys : [way.routingKey];
  if (first === undefined) return allJobQueues(gateway, vhost);
  const names = new Set(first);
  const found: string[] = [];
  for (const name of names) {
    if (names.size > first.length + CHAIN_MAX) return allJobQueues(gateway, vhost);
    const own = jobQueueOf(gateway, vhost, name);
    const next = own === undefined ? deadLetterWayOf(gateway, vhost, name) : undefined;
    if (own !== undefined) found.push(own);
    // Without a key of its own, this queue only repeats keys that are in `names` already.
    if (next?.exchange === DEFAULT_EXCHANGE && next.routingKey !== undefined) names.add(next.routingKey);
  }
  return found;
}

function deadLetterWayOf({ topology, settings }: WaysGateway, vhost: string, name: string): DeadLetterWay | undefined {
  const queue = topology.queue(vhost, name);
  return queue && settings.of(queue).deadLetter;
}

/** The job queues that a user may write, for work that goes on without the user. It is stored as JSON, in the shorter form. */
export type WritableJobQueues = { readonly only: readonly string[] } | { readonly except: readonly string[] };

export const isWritable = (writable: WritableJobQueues, name: string): boolean =>
  'only' in writable ? writable.only.includes(name) : !writable.except.includes(name);
