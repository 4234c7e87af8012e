import { connectionId } from '../../admin/lists/connection-id.ts';
import type { Slices } from '../../admin/lists/loop-share.ts';
import type { Management } from '../../admin/management.ts';
import type { LedQueue } from '../../admin/rows/cluster-queries.ts';
import { QUEUE_NUMBER_NAMES, QUEUE_NUMBERS } from '../../admin/rows/queue-numbers.ts';
import type { ChannelRow, ConnectionRow } from '../../broker/session/listing/client-listing.ts';
import type { StreamLag } from '../../broker/session/listing/stream-watch.ts';
import type { Exchange } from '../../broker/topology/exchange.ts';
import { Family, type Labels } from './exposition.ts';

/** A metric for each object of one kind. */
interface Metric<Item> {
  readonly name: string;
  readonly help: string;
  /** Undefined if the object has no such number. */
  readonly value: (item: Item) => number | undefined;
}

interface QueueMetric extends Metric<LedQueue> {
  readonly families: readonly string[];
}

const QUEUES: readonly QueueMetric[] = [
  {
    name: 'queue_messages',
    help: 'All messages: ready, unacknowledged and delayed.',
    value: ({ numbers }) => numbers.ready + numbers.unacked + numbers.resting,
    families: ['queue_coarse_metrics', 'queue_metrics'],
  },
  ...QUEUE_NUMBER_NAMES.flatMap((name): readonly QueueMetric[] => {
    const { metric, meaning, unit } = QUEUE_NUMBERS[name];
    const divisor = unit === 'duration' || unit === 'time' ? 1_000 : 1;
    // The totals of an unused queue are 0.
    const least = metric?.name.endsWith('_total') ? 0 : undefined;
    const shown = (number: number | undefined) => (number === undefined ? least : number / divisor);
    return metric === undefined ? [] : [{ ...metric, help: meaning, value: ({ numbers }) => shown(numbers[name]) }];
  }),
];
const EXCHANGES: readonly Metric<Exchange>[] = [
  {
    name: 'exchange_messages_published_total',
    help: 'Messages that clients of this node have published to the exchange',
    value: ({ traffic }) => traffic.published,
  },
  {
    name: 'exchange_messages_unroutable_dropped_total',
    help: 'Published messages without a queue, dropped',
    value: ({ traffic }) => traffic.dropped,
  },
  {
    name: 'exchange_messages_unroutable_returned_total',
    help: 'Published messages without a queue, returned',
    value: ({ traffic }) => traffic.returned,
  },
];
/** Facts about the cluster, which all nodes report. Their names begin with `rabbitmq_cluster_`. */
const EXCHANGES_OF_CLUSTER: readonly (Metric<Exchange> & { readonly family: string })[] = [
  {
    family: 'exchange_bindings',
    name: 'exchange_bindings',
    help: 'Bindings that begin at the exchange',
    value: ({ bindingCount }) => bindingCount,
  },
  { family: 'exchange_names', name: 'exchange_name', help: 'Always 1', value: () => 1 },
];
const CONNECTIONS: readonly Metric<ConnectionRow>[] = [
  { name: 'connection_incoming_bytes_total', help: 'From the client', value: ({ link }) => link?.received ?? 0 },
  { name: 'connection_outgoing_bytes_total', help: 'To the client', value: ({ link }) => link?.sent ?? 0 },
  { name: 'connection_channels', help: 'Channels', value: ({ channels }) => channels },
];
const PROGRESS: readonly Metric<{ readonly silentMs: number }>[] = [
  {
    name: 'queue_longest_without_progress_seconds',
    help: 'Longest time since a client of this node, or a worker with a lease in a queue that it leads, got its oldest unacknowledged message or last saved progress',
    value: ({ silentMs }) => silentMs / 1_000,
  },
];
const LAGS: readonly Metric<StreamLag>[] = [
  {
    name: 'stream_consumer_max_offset_lag',
    help: 'Largest number of messages that a reader on this node is behind',
    value: ({ lag }) => lag,
  },
];
type ReleaseCounts = NonNullable<LedQueue['releases']>[number];

/** For each release of the workers, in queues with `x-release-start`. */
const RELEASES: readonly Metric<ReleaseCounts>[] = [
  {
    name: 'queue_release_share',
    help: 'Maximum share of the messages, from 0 to 1',
    value: ({ share = 0 }) => share / 100,
  },
  { name: 'queue_release_messages_done_total', help: 'Acknowledged messages', value: ({ done }) => done },
  { name: 'queue_release_messages_failed_total', help: 'Failed messages', value: ({ failed }) => failed },
];
const CHANNELS: readonly Metric<ChannelRow>[] = [
  { name: 'channel_consumers', help: 'Consumers', value: ({ consumers }) => consumers },
  { name: 'channel_messages_unacked', help: 'Unacknowledged messages of the client', value: ({ unacked }) => unacked },
  {
    name: 'channel_messages_unconfirmed',
    help: 'Published messages that are not confirmed yet',
    value: ({ unconfirmed }) => unconfirmed,
  },
  { name: 'channel_prefetch', help: 'Prefetch of each new consumer', value: ({ prefetch }) => prefetch },
];

export interface Making {
  readonly management: Management;
  readonly slices: Slices;
  readonly streamLags: () => readonly StreamLag[];
}

/** Returns text in parts of limited size, so that other work is not blocked. */
async function* metricsOf<Item>(
  items: readonly Item[],
  labelsOf: (item: Item) => Labels,
  metrics: readonly Metric<Item>[],
  prefix: string,
  slices: Slices,
): AsyncGenerator<string> {
  for (const { name, help, value } of metrics) {
    const family = new Family(`${prefix}${name}`, help);
    for (const item of items) {
      const number = value(item);
      if (number !== undefined) family.add(number, labelsOf(item));
      if (!slices.isOver) continue;
      yield family.take();
      await slices.pause();
    }
    yield family.take();
  }
}

/** The partitions of a queue have metrics of their own: a sum would fall when a partition leaves the node, as if the node had started again. */
function labelsOfQueue({ record: { vhost, name, home, partCount } }: LedQueue): Labels {
  const labels = { vhost, queue: name };
  return partCount === undefined || home.kind !== 'shard' ? labels : { ...labels, shard: `${home.group}` };
}

async function* queueMetrics(
  { management, slices }: Making,
  metrics: readonly Metric<LedQueue>[],
  prefix: string,
  vhosts?: readonly string[],
): AsyncGenerator<string> {
  const queues: LedQueue[] = [];
  for (const queue of management.lists.ledQueues()) {
    if (vhosts === undefined || vhosts.includes(queue.record.vhost)) queues.push(queue);
    if (slices.isOver) await slices.pause();
  }
  yield* metricsOf(queues, labelsOfQueue, metrics, prefix, slices);
}

async function* releaseMetrics({ management, slices }: Making, prefix: string, vhosts?: readonly string[]) {
  const found: (ReleaseCounts & { readonly labels: Labels })[] = [];
  for (const queue of management.lists.ledQueues()) {
    const { record, releases = [] } = queue;
    if (vhosts !== undefined && !vhosts.includes(record.vhost)) continue;
    for (const row of releases) found.push({ ...row, labels: { ...labelsOfQueue(queue), release: row.release } });
    if (slices.isOver) await slices.pause();
  }
  yield* metricsOf(found, ({ labels }) => labels, RELEASES, prefix, slices);
}

async function* exchangeMetrics(
  { management, slices }: Making,
  families: readonly string[],
  vhosts: readonly string[] | undefined,
): AsyncGenerator<string> {
  const ofCluster = EXCHANGES_OF_CLUSTER.filter(({ family }) => families.includes(family));
  const isOfNode = families.includes('exchange_metrics');
  if (ofCluster.length === 0 && !isOfNode) return;
  const { topology } = management;
  const exchanges: Exchange[] = [];
  for (const { vhost, name } of topology.exchanges()) {
    const exchange = vhosts === undefined || vhosts.includes(vhost) ? topology.exchange(vhost, name) : undefined;
    if (exchange !== undefined) exchanges.push(exchange);
    if (slices.isOver) await slices.pause();
  }
  const labelsOf = ({ record }: Exchange): Labels => ({ vhost: record.vhost, exchange: record.name });
  if (isOfNode) yield* metricsOf(exchanges, labelsOf, EXCHANGES, 'rabbitmq_detailed_', slices);
  const typed = (exchange: Exchange): Labels => ({ ...labelsOf(exchange), type: exchange.record.type });
  yield* metricsOf(exchanges, typed, ofCluster, 'rabbitmq_cluster_', slices);
}

async function* clientMetrics({ management, slices }: Making, prefix: string): AsyncGenerator<string> {
  const own = <Row extends ConnectionRow | ChannelRow>(rows: readonly Row[]): Row[] =>
    rows.filter(({ owner }) => owner.node === management.ownNode);
  const connections = own(await management.allClients('connections'));
  const channels = own(await management.allClients('channels'));
  yield* metricsOf(connections, ({ owner }) => ({ connection: connectionId(owner) }), CONNECTIONS, prefix, slices);
  const labelsOf = ({ owner, channel }: ChannelRow): Labels => ({ channel: `${connectionId(owner)} (${channel})` });
  yield* metricsOf(channels, labelsOf, CHANNELS, prefix, slices);
}

/** A queue has a value only if clients of this node have its messages, or if it is led here and has leases. */
async function* progressMetrics({ management, slices }: Making, prefix: string, vhosts?: readonly string[]) {
  const queues = new Map<string, { readonly labels: Labels; silentMs: number }>();
  const note = (vhost: string, queue: string, silentMs: number): void => {
    if (vhosts !== undefined && !vhosts.includes(vhost)) return;
    const key = JSON.stringify([vhost, queue]);
    queues.set(key, { labels: { vhost, queue }, silentMs: Math.max(silentMs, queues.get(key)?.silentMs ?? 0) });
  };
  for (const { owner, vhost, queue, heldForMs } of await management.allClients('consumers'))
    if (owner.node === management.ownNode && heldForMs !== undefined) note(vhost, queue, heldForMs);
  for (const { vhost, queue, silentMs } of management.lists.ledLeases()) note(vhost, queue, silentMs);
  yield* metricsOf([...queues.values()], ({ labels }) => labels, PROGRESS, prefix, slices);
}

function lagMetrics({ streamLags, slices }: Making, prefix: string, vhosts?: readonly string[]) {
  const lags = streamLags().filter(({ vhost }) => vhosts === undefined || vhosts.includes(vhost));
  return metricsOf(lags, ({ vhost, queue }) => ({ vhost, queue }), LAGS, prefix, slices);
}

/** Metrics for each queue that this node leads, and for each client of this node. */
export async function* perObjectMetrics(making: Making): AsyncGenerator<string> {
  yield* queueMetrics(making, QUEUES, 'rabbitmq_');
  yield* releaseMetrics(making, 'rabbitmq_');
  yield* progressMetrics(making, 'rabbitmq_');
  yield* lagMetrics(making, 'rabbitmq_');
  yield* clientMetrics(making, 'rabbitmq_');
}

/** The requested families, for some virtual hosts or all. Unknown families are ignored. */
export async function* detailedMetrics(
  making: Making,
  families: readonly string[],
  vhosts: readonly string[] | undefined,
): AsyncGenerator<string> {
  const metrics = QUEUES.filter(metric => metric.families.some(family => families.includes(family)));
  if (metrics.length > 0) yield* queueMetrics(making, metrics, 'rabbitmq_detailed_', vhosts);
  if (families.includes('queue_metrics')) yield* releaseMetrics(making, 'rabbitmq_detailed_', vhosts);
  if (families.includes('queue_progress_metrics')) yield* progressMetrics(making, 'rabbitmq_detailed_', vhosts);
  if (families.includes('stream_consumer_metrics')) yield* lagMetrics(making, 'rabbitmq_detailed_', vhosts);
  if (families.some(family => family === 'connection_metrics' || family === 'channel_metrics')) {
    yield* clientMetrics(making, 'rabbitmq_detailed_');
  }
  yield* exchangeMetrics(making, families, vhosts);
  if (families.includes('vhost_status')) {
    const status = new Family('rabbitmq_cluster_vhost_status', 'Whether the virtual host serves clients');
    for (const { vhost, isLeaving } of making.management.administration.view.vhosts()) {
      if (vhosts === undefined || vhosts.includes(vhost)) status.add(isLeaving ? 0 : 1, { vhost });
    }
    yield status.take();
  }
}
