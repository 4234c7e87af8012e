/**
 * Finds the job queues that a message reaches through the default exchange, directly or as a dead letter. Dead letters are followed through
 * all exchanges. A step that others have chosen needs no permission of the sender: a binding, or a dead-letter key that leads on from a bound
 * queue, if the sender may configure neither that queue nor the one that has set the key.
 */
import { queueOfFailed } from '../../message/failed-queue.ts';
import type { DeadLetterTarget, QueueConfig } from '../../queue/commands/queue-config.ts';
import { JOB_SETTINGS } from '../policies/parameter-records.ts';
import type { ParametersView } from '../policies/parameters.ts';
import type { Policies } from '../policies/policies.ts';
import { DEFAULT_EXCHANGE } from '../port/names.ts';
import type { QueueRecord } from '../records/topology-records.ts';
import { possibleQueues } from '../routing/possible-queues.ts';
import type { TopologyView } from '../topology/topology.ts';

export interface RoutesGateway {
  readonly topology: TopologyView;
  readonly parameters: ParametersView;
  readonly settings: { readonly policies: Policies; of(queue: QueueRecord): QueueConfig };
}

export type DeadLetterRoute = Pick<DeadLetterTarget, 'exchange' | 'routingKey'>;

export interface Sender {
  readonly vhost: string;
  mayConfigure(queue: string): boolean;
}

/** A message that enters a queue. */
export interface Arrival {
  readonly queue: string;
  /** The routing keys of the message; undefined if they can be any. */
  readonly keys?: readonly string[] | undefined;
  /** Whether others have chosen this queue for it. Otherwise the sender has named the queue. */
  readonly isLed?: boolean;
  /** Whether its key is the dead-letter key of a queue that the sender may not configure. */
  readonly hasOwnersKey?: boolean;
}

/** Dead letters are followed through this many queues in a row, and in this many steps. Routes beyond that count as leading to every job queue. */
const CHAIN_MAX = 100;
const STEPS_MAX = 50_000;

/** The job queue that has this name. `NAME.failed` counts as `NAME`, because a redrive leads from there to the workers. */
export function jobQueueOf({ parameters }: RoutesGateway, vhost: string, queue: string): string | undefined {
  return [queue, queueOfFailed(queue)].find(name => name !== undefined && parameters.jobSettings({ vhost, name }));
}

export const allJobQueues = ({ parameters }: RoutesGateway, vhost: string): string[] =>
  parameters.list().flatMap(one => (one.vhost === vhost && one.component === JOB_SETTINGS ? one.name : []));

/** The job queues whose write permission the sender of a message needs. */
export const jobQueuesAt = (gateway: RoutesGateway, sender: Sender, arrival: Arrival): string[] =>
  follow(gateway, sender, [arrival]);

/** Like `jobQueuesAt`, for any dead letter with a target that the sender sets. */
export function jobQueuesBehind(gateway: RoutesGateway, sender: Sender, route: DeadLetterRoute | undefined): string[] {
  if (route === undefined) return [];
  const keys = route.routingKey === undefined ? undefined : [route.routingKey];
  const first = arrivalsOf(gateway, sender.vhost, {
    exchange: route.exchange,
    keys,
    isLed: false,
    hasOwnersKey: false,
  });
  return first === undefined ? allJobQueues(gateway, sender.vhost) : follow(gateway, sender, first);
}

/** A dead letter that enters an exchange. `isLed` is for the default exchange, because a binding always leads it. */
type Departure = Required<Omit<Arrival, 'queue'>> & { readonly exchange: string };

function follow(gateway: RoutesGateway, sender: Sender, first: readonly Arrival[]): string[] {
  const { vhost } = sender;
  const found = new Set<string>();
  const followed = new Set<string>();
  let steps = 0;
  for (let [arrivals, length] = [first, 0]; arrivals.length > 0; length++) {
    const next: (readonly Arrival[])[] = [];
    for (const arrival of arrivals) {
      const jobQueue = jobQueueOf(gateway, vhost, arrival.queue);
      if (jobQueue !== undefined && !arrival.isLed) found.add(jobQueue);
      // The owner of a job queue decides where its failed jobs go.
      const departure = jobQueue === undefined ? departureOf(gateway, sender, arrival) : undefined;
      if (departure === undefined) continue;
      // The keys of the sender stay the same along the whole route, and may be many.
      const id = JSON.stringify({ ...departure, keys: departure.keys === first[0]!.keys || departure.keys });
      if (followed.has(id)) continue;
      followed.add(id);
      const reached = arrivalsOf(gateway, vhost, departure);
      steps += (reached?.length ?? 0) + (departure.keys?.length ?? 0);
      if (reached === undefined || length > CHAIN_MAX || steps > STEPS_MAX) return allJobQueues(gateway, vhost);
      next.push(reached);
    }
    arrivals = next.flat();
  }
  return [...found];
}

function departureOf({ topology, settings }: RoutesGateway, sender: Sender, arrival: Arrival): Departure | undefined {
  const queue = topology.queue(sender.vhost, arrival.queue);
  const route = queue && settings.of(queue).deadLetter;
  if (route === undefined) return undefined;
  const { exchange, routingKey } = route;
  const isOthers = !sender.mayConfigure(arrival.queue);
  const hasOwnersKey = routingKey === undefined ? arrival.hasOwnersKey === true : isOthers;
  const keys = routingKey === undefined ? arrival.keys : [routingKey];
  const isLed = exchange === DEFAULT_EXCHANGE && arrival.isLed === true && isOthers && hasOwnersKey;
  return { exchange, keys, isLed, hasOwnersKey };
}

/** Undefined if the dead letter can name any queue. */
function arrivalsOf({ topology }: RoutesGateway, vhost: string, departure: Departure): Arrival[] | undefined {
  const { exchange, keys, hasOwnersKey } = departure;
  if (exchange === DEFAULT_EXCHANGE) return keys?.map(queue => ({ queue, keys, isLed: departure.isLed, hasOwnersKey }));
  return possibleQueues(topology, vhost, exchange, keys).map(({ name }) => ({
    queue: name,
    keys,
    isLed: true,
    hasOwnersKey,
  }));
}

/** The job queues that a user may write, for work that goes on without the user. It is stored as JSON, in the shorter form. */
export type WritableJobQueues = { readonly only: readonly string[] } | { readonly except: readonly string[] };

export const isWritable = (writable: WritableJobQueues, name: string): boolean =>
  'only' in writable ? writable.only.includes(name) : !writable.except.includes(name);
