import type { FailedJobs } from '../../admin/diagnostics/failed-jobs.ts';
import type { SharedLimitRow } from '../../admin/parameters/shared-limit-administration.ts';
import type { ClusterState } from '../../broker/operators/cluster-state.ts';
import { DEAD_LETTER_STRATEGIES, type DeadLetterCount } from '../../broker/operators/dead-letter-counts.ts';
import { type LinkRow, shownState } from '../../broker/operators/link-row.ts';
import { bytesOf, MEMORY_KINDS, type NodeMemory } from '../../broker/operators/node-memory.ts';
import { FAILING_CLIENT, type Problem, STALLED } from '../../broker/operators/problem.ts';
import type { ShovelRow } from '../../broker/operators/shovel-row.ts';
import { RABBITMQ_VERSION } from '../../broker/port/rabbitmq-version.ts';
import { type QueueKind, TakenTraffic } from '../../broker/session/listing/traffic.ts';
import { Family, histogramText } from './exposition.ts';
import type { MonitorSources, PeerFacts } from './sources.ts';

/** RabbitMQ's labels for protocols; others keep their names. */
const PROTOCOLS: Readonly<Record<string, string>> = { 'AMQP 0-9-1': 'amqp091', 'AMQP 1-0': 'amqp10' };
const QUEUE_TYPES: readonly QueueKind[] = ['classic', 'quorum', 'stream'];

const NOTHING = new TakenTraffic();

const one = (name: string, help: string, value: number): string => new Family(name, help).add(value).take();

/** The paths with metrics, as RabbitMQ names them in the label `rabbitmq_endpoint`. */
export type MetricsEndpoint = 'aggregated' | 'per-object' | 'detailed';

/**
 * The identity of the node. All panels of RabbitMQ's dashboards join their metrics with it, and select totals by the label
 * `rabbitmq_endpoint`.
 */
export function identityMetrics(
  { serverInfo, management, isStandby }: MonitorSources,
  clusterId: string,
  endpoint: MetricsEndpoint,
): string {
  const who = {
    rabbitmq_node: serverInfo.nodeName,
    rabbitmq_cluster: serverInfo.clusterName,
    rabbitmq_cluster_permanent_id: clusterId,
    rabbitmq_endpoint: endpoint,
  };
  const build = {
    rabbitmq_version: RABBITMQ_VERSION,
    warren_version: serverInfo.version,
    erlang_version: '25',
    prometheus_client_version: '0',
    prometheus_plugin_version: RABBITMQ_VERSION,
  };
  return (
    new Family('rabbitmq_identity_info', 'Name of node and cluster').add(1, who).take() +
    new Family('rabbitmq_build_info', 'Versions').add(1, build).take() +
    one(
      'warren_up',
      'Whether the node has a place in the cluster, also as a standby',
      management() !== undefined || isStandby() ? 1 : 0,
    ) +
    one('warren_standby', 'Whether the node is a standby', isStandby() ? 1 : 0)
  );
}

/** Metrics of this node: its shards, clients and machine. The cost does not depend on the number of queues. */
export function nodeMetrics(sources: MonitorSources, queues: number): string {
  const facts = sources.facts();
  const { numbers } = facts.totals;
  const count = (name: string): number => numbers[name] ?? 0;
  const { disk, memory } = sources.alarms();
  return [
    one('rabbitmq_queue_messages_ready', 'Ready messages', count('messages_ready')),
    one('warren_backlog_messages', 'Ready messages, except for those that streams keep', sources.backlog()),
    one(
      'rabbitmq_stream_consumer_max_offset_lag',
      'Largest number of messages that a reader of a stream is behind',
      sources.streamLags().reduce((most, { lag }) => Math.max(most, lag), 0),
    ),
    one('rabbitmq_queue_messages_unacked', 'Unacknowledged messages', count('messages_unacknowledged')),
    one('rabbitmq_queue_messages', 'Ready and unacknowledged messages', count('messages')),
    one('rabbitmq_queues', 'Queues that this node leads', queues),
    one('rabbitmq_connections', 'Client connections', facts.clients.connections),
    one('rabbitmq_channels', 'Channels of clients', facts.clients.channels),
    one('rabbitmq_consumers', 'Consumers of clients', facts.clients.consumers),
    one('rabbitmq_channel_consumers', 'Consumers of clients', facts.clients.consumers),
    one('rabbitmq_queue_consumers', 'Consumers of clients', facts.clients.consumers),
    one('rabbitmq_connections_opened_total', 'Client connections opened', count('connection_created')),
    one('rabbitmq_connections_closed_total', 'Client connections closed', count('connection_closed')),
    one('rabbitmq_channels_opened_total', 'Channels opened', count('channel_created')),
    one('rabbitmq_channels_closed_total', 'Channels closed', count('channel_closed')),
    one('rabbitmq_queues_declared_total', 'Declarations of queues', count('queue_declared')),
    one('rabbitmq_queues_created_total', 'Declarations of new queues', count('queue_created')),
    one('rabbitmq_queues_deleted_total', 'Queues that clients deleted', count('queue_deleted')),
    one(
      'rabbitmq_channel_messages_unroutable_dropped_total',
      'Published messages without a queue, dropped',
      count('drop_unroutable'),
    ),
    one(
      'rabbitmq_channel_messages_unroutable_returned_total',
      'Published messages without a queue, returned',
      count('return_unroutable'),
    ),
    one('rabbitmq_resident_memory_limit_bytes', 'Memory use above which publishers are blocked', facts.memoryBytesMax),
    one('rabbitmq_process_resident_memory_bytes', 'Heap and buffers', facts.heapBytes + facts.bufferBytes),
    one('rabbitmq_disk_space_available_bytes', 'Free disk space of the data directory', facts.diskFreeBytes),
    one(
      'rabbitmq_disk_space_available_limit_bytes',
      'Free disk space below which publishers are blocked',
      facts.diskFreeBytesMin,
    ),
    one('rabbitmq_process_open_fds', 'Open files and sockets', facts.filesOpen),
    one('rabbitmq_process_max_fds', 'Maximum number of open files and sockets', facts.filesMax),
    one('rabbitmq_process_open_tcp_sockets', 'Client connections', facts.clients.connections),
    one('rabbitmq_process_max_tcp_sockets', 'Maximum number of client connections', facts.connectionsMax),
    one('rabbitmq_erlang_uptime_seconds', 'Time since the node started', facts.uptimeMs / 1_000),
    one('rabbitmq_alarms_memory_used_watermark', '1 while publishers are blocked because of memory', memory ? 1 : 0),
    one(
      'rabbitmq_alarms_free_disk_space_watermark',
      '1 while publishers are blocked because of disk space',
      disk ? 1 : 0,
    ),
    one('rabbitmq_alarms_file_descriptor_limit', 'Always 0', 0),
    one(
      'warren_logins_refused_total',
      'Logins refused because of a wrong password or token',
      facts.logins?.refused ?? 0,
    ),
    one('warren_logins_delayed_total', 'Refused logins whose reply was delayed', facts.logins?.delayed ?? 0),
    ...(facts.tracing === undefined
      ? []
      : [
          one('warren_spans_reported_total', 'Spans that the collector has accepted', facts.tracing.sent),
          one('warren_spans_lost_total', 'Spans that the collector has not accepted in time', facts.tracing.lost),
          one('warren_spans_omitted_total', 'Spans left out because of limits', facts.tracing.omitted),
        ]),
    facts.certificateEndMs === undefined
      ? ''
      : one(
          'warren_certificate_expiry_timestamp_seconds',
          'Time at which the TLS certificate in use or one of its issuers expires',
          facts.certificateEndMs / 1_000,
        ),
    one(
      'warren_behaviour_version',
      'Behaviour version of the cluster, which a release must support to open its data',
      sources.behaviourVersion(),
    ),
    sources.podTemplate === undefined
      ? ''
      : new Family('warren_pod_info', 'Checksum of the template of the pod')
          .add(1, { template: sources.podTemplate })
          .take(),
    one('warren_resident_memory_bytes', 'Resident memory of the process', facts.residentBytes ?? 0),
    memoryMetrics(facts.memory),
    one('warren_journal_bytes', 'Size of the journal', sources.journalBytes()),
    histogramText('warren_journal_sync_seconds', 'Time of a write to the journal with its sync', [[sources.syncs, {}]]),
    one(
      'warren_event_loop_delay_seconds',
      'Event loop delay, 99th percentile since the last scrape',
      sources.loopDelay(),
    ),
  ].join('');
}

function memoryMetrics({ use, largest }: NodeMemory): string {
  const kinds = new Family('warren_memory_bytes', 'Memory for what the queues on this node keep, by kind');
  const queues = new Family('warren_largest_queue_memory_bytes', 'Memory for the largest queues on this node');
  for (const kind of MEMORY_KINDS) kinds.add(use[kind], { kind });
  for (const { vhost, name: queue, use: own } of largest) queues.add(bytesOf(own), { vhost, queue });
  return kinds.take() + queues.take();
}

/** Erlang's numbers for the states of a connection between nodes. */
const LINK_STATES = { pending: 1, up: 3 } as const;

/** The links to the other members of the cluster. Alerts for RabbitMQ use the first metric. */
export function peerMetrics(peers: readonly PeerFacts[]): string {
  const family = new Family('erlang_vm_dist_node_state', 'Connection to another node: 3 if it is up, 1 if it is not');
  for (const { name, isLinked } of peers) family.add(LINK_STATES[isLinked ? 'up' : 'pending'], { peer: name });
  const trips = peers.flatMap(({ name, roundTrips }) => (roundTrips ? [[roundTrips, { peer: name }] as const] : []));
  const help = 'Round trip to another node, including the waits for both event loops';
  return family.take() + histogramText('warren_peer_round_trip_seconds', help, trips);
}

/** The number of problems in the whole cluster. All nodes report the same number. */
export function problemMetrics(problems: readonly Problem[]): string {
  const family = new Family('warren_concerns', 'Problems, as listed by warren status');
  for (const level of ['error', 'warning', 'note']) {
    family.add(problems.filter(problem => problem.level === level).length, { level });
  }
  const failing = new Family(
    'warren_failing_client',
    'Clients that fail messages which others process, and get one at a time from queues with a circuit breaker',
  );
  const names = problems.flatMap(({ kind, about }) => (kind === FAILING_CLIENT && about ? about.name : []));
  for (const connection of new Set(names)) failing.add(1, { connection });
  const stalled = one(
    'warren_stalled_work',
    'Pieces of work that are due and have made no progress for a minute, as listed by warren status',
    problems.filter(({ kind }) => kind === STALLED).length,
  );
  return family.take() + failing.take() + stalled;
}

/** Jobs of the whole cluster. All nodes report the same number. */
export const failedJobMetrics = (jobs: readonly Pick<FailedJobs, 'count' | 'unread'>[]): string =>
  one(
    'warren_failed_jobs',
    'Jobs that were dead-lettered and not sent back, moved or deleted since: they are in a queue without a consumer',
    jobs.reduce((sum, { count, unread }) => sum + count + unread, 0),
  );

export const oldestJobMetrics = (ageMs: number): string =>
  one(
    'warren_oldest_job_age_seconds',
    'Time since the oldest job became due, in the queues that this node leads and in which jobs wait; without dead-letter queues',
    ageMs / 1_000,
  );

/** The shards led by this node that the loss of a zone would stop. */
export function zoneMetrics({ zoneLosses, shards }: ClusterState, node: string): string {
  const family = new Family('warren_shard_stops_with_zone', 'Shards without a majority if all nodes of the zone fail');
  const led = new Set(shards.filter(({ leader }) => leader === node).map(({ id }) => id));
  for (const { zone, shards: stopped } of zoneLosses) {
    for (const shard of stopped) if (led.has(shard)) family.add(1, { zone, group: String(shard) });
  }
  return family.take();
}

/** All nodes report the same numbers. */
export function standbyMetrics({ standbys }: ClusterState): string {
  const family = new Family('warren_standby_behind_seconds', 'Age of the latest recovery point of the standby');
  for (const { name, behindMs } of standbys) family.add(behindMs / 1_000, { standby: name });
  const failed = new Family(
    'warren_standby_failed_moments',
    'Attempts to set a recovery point for the standby since the last one succeeded',
  );
  for (const { name, failedMoments } of standbys) failed.add(failedMoments, { standby: name });
  return family.take() + failed.take();
}

/** All nodes report the same numbers. */
export function sharedLimitMetrics(limits: readonly SharedLimitRow[]): string {
  const running = new Family('warren_shared_limit_messages', 'Messages that clients have from the queues of the limit');
  const waiting = new Family('warren_shared_limit_queues_waiting', 'Queues that wait because of the limit');
  for (const { vhost, name: limit, queues } of limits) {
    running.add(
      queues.reduce((sum, queue) => sum + queue.running, 0),
      { vhost, limit },
    );
    waiting.add(queues.filter(({ isWaiting }) => isWaiting).length, { vhost, limit });
  }
  return running.take() + waiting.take();
}

/** Totals of the federation links on this node. */
export function linkMetrics(links: readonly LinkRow[]): string {
  const states = new Family('warren_federation_links', 'Federation links that run on this node');
  for (const state of ['running', 'starting', 'error', 'blocked']) {
    states.add(links.filter(link => shownState(link) === state).length, { state });
  }
  const sum = (countOf: (link: LinkRow) => number): number => links.reduce((total, link) => total + countOf(link), 0);
  return [
    states.take(),
    one(
      'warren_federation_messages_received',
      'Messages that federation links on this node have received',
      sum(link => link.forwarded),
    ),
    one(
      'warren_federation_messages_waiting',
      'Messages that wait on the upstreams of federation links on this node',
      sum(link => link.waiting ?? 0),
    ),
  ].join('');
}

/** The tables that shovels of this node read. */
export function outboxMetrics(shovels: readonly ShovelRow[], nowMs: number): string {
  const waiting = new Family('warren_outbox_rows', 'Rows of a database table that are not published yet');
  const aside = new Family(
    'warren_outbox_rows_set_aside',
    'Rows that cannot be published, with the reason in the table',
  );
  const age = new Family('warren_outbox_oldest_row_seconds', 'Age of the oldest row that is not published yet');
  for (const { vhost, name, outbox } of shovels) {
    if (outbox === undefined) continue;
    const labels = { vhost, shovel: name };
    waiting.add(outbox.waiting, labels);
    aside.add(outbox.aside, labels);
    age.add(outbox.oldestMs === undefined ? 0 : Math.max(0, nowMs - outbox.oldestMs) / 1_000, labels);
  }
  return waiting.take() + aside.take() + age.take();
}

/** The shovels of this node whose messages become HTTP calls. */
export function webhookMetrics(shovels: readonly ShovelRow[]): string {
  const accepted = new Family(
    'warren_push_accepted',
    'Messages that HTTP endpoints have accepted since the shovel started',
  );
  const failed = new Family('warren_push_failed', 'Calls of HTTP endpoints without 2xx since the shovel started');
  const underWay = new Family('warren_push_calls', 'Calls of HTTP endpoints that are in flight');
  const delayed = new Family(
    'warren_push_endpoints_resting',
    'HTTP endpoints whose circuit is open, because they failed',
  );
  for (const { vhost, name, forwarded, pending, push } of shovels) {
    if (push === undefined) continue;
    const labels = { vhost, shovel: name };
    accepted.add(forwarded, labels);
    failed.add(push.failedCalls, labels);
    underWay.add(pending, labels);
    delayed.add(push.restingCount, labels);
  }
  return accepted.take() + failed.take() + underWay.take() + delayed.take();
}

/** Messages by protocol. All counters exist from the start, because `rate` misses the first event of a new one. */
export function trafficMetrics({ traffic, clients }: MonitorSources): string {
  const present = {
    publishers: new Family('rabbitmq_global_publishers', 'Channels that have published'),
    consumers: new Family('rabbitmq_global_consumers', 'Consumers'),
  };
  const families = {
    received: new Family('rabbitmq_global_messages_received_total', 'Published'),
    receivedConfirm: new Family('rabbitmq_global_messages_received_confirm_total', 'Published with confirms'),
    confirmed: new Family('rabbitmq_global_messages_confirmed_total', 'Confirmed to publishers'),
    routed: new Family('rabbitmq_global_messages_routed_total', 'Entered a queue'),
    dropped: new Family(
      'rabbitmq_global_messages_unroutable_dropped_total',
      'Published messages without a queue, dropped',
    ),
    lost: new Family('warren_unroutable_messages_total', 'Dropped messages without a queue that warren status reports'),
    returned: new Family(
      'rabbitmq_global_messages_unroutable_returned_total',
      'Published messages without a queue, returned',
    ),
  };
  const taken = {
    delivered: new Family('rabbitmq_global_messages_delivered_total', 'Delivered to consumers and gets'),
    manual: new Family(
      'rabbitmq_global_messages_delivered_consume_manual_ack_total',
      'Delivered to consumers with manual acknowledgement',
    ),
    auto: new Family(
      'rabbitmq_global_messages_delivered_consume_auto_ack_total',
      'Delivered to consumers with automatic acknowledgement',
    ),
    got: new Family(
      'rabbitmq_global_messages_delivered_get_manual_ack_total',
      'Delivered to gets with manual acknowledgement',
    ),
    gotAuto: new Family(
      'rabbitmq_global_messages_delivered_get_auto_ack_total',
      'Delivered to gets with automatic acknowledgement',
    ),
    nothing: new Family('rabbitmq_global_messages_get_empty_total', 'Gets that found nothing'),
    redelivered: new Family('rabbitmq_global_messages_redelivered_total', 'Delivered again'),
    acknowledged: new Family('rabbitmq_global_messages_acknowledged_total', 'Acknowledged by clients'),
  };
  const all = traffic();
  const now = clients();
  for (const name of new Set(['AMQP 0-9-1', ...all.keys()])) {
    const found = all.get(name);
    const protocol = PROTOCOLS[name] ?? name;
    present.publishers.add(now.get(name)?.publishers ?? 0, { protocol });
    present.consumers.add(now.get(name)?.consumers ?? 0, { protocol });
    families.received.add(found?.published ?? 0, { protocol });
    families.receivedConfirm.add(found?.toConfirm ?? 0, { protocol });
    families.confirmed.add(found?.confirmed ?? 0, { protocol });
    families.routed.add(found?.routed ?? 0, { protocol });
    families.dropped.add(found?.dropped ?? 0, { protocol });
    families.lost.add(found?.lost ?? 0, { protocol });
    families.returned.add(found?.returned ?? 0, { protocol });
    for (const type of QUEUE_TYPES) {
      const labels = { protocol, queue_type: `rabbit_${type}_queue` };
      const counts = found?.taken.get(type) ?? NOTHING;
      const { delivered, deliveredAutoAck, got, gotAutoAck } = counts;
      taken.delivered.add(delivered + deliveredAutoAck + got + gotAutoAck, labels);
      taken.manual.add(delivered, labels);
      taken.auto.add(deliveredAutoAck, labels);
      taken.got.add(got, labels);
      taken.gotAuto.add(gotAutoAck, labels);
      taken.nothing.add(counts.gotNothing, labels);
      taken.redelivered.add(counts.redelivered, labels);
      taken.acknowledged.add(counts.acknowledged, labels);
    }
  }
  return [...Object.values(present), ...Object.values(families), ...Object.values(taken)]
    .map(family => family.take())
    .join('');
}

/** The types of queues with dead letters; streams have none. */
const GIVING_UP = ['classic', 'quorum'] as const satisfies readonly QueueKind[];
const DEAD_LETTERS: readonly (readonly [DeadLetterCount, string, string])[] = [
  ['maxlen', 'rabbitmq_global_messages_dead_lettered_maxlen_total', 'Dead letters: length limit exceeded'],
  ['expired', 'rabbitmq_global_messages_dead_lettered_expired_total', 'Dead letters: expired'],
  ['rejected', 'rabbitmq_global_messages_dead_lettered_rejected_total', 'Dead letters: rejected by consumers'],
  [
    'delivery_limit',
    'rabbitmq_global_messages_dead_lettered_delivery_limit_total',
    'Dead letters: delivery limit exceeded',
  ],
  [
    'confirmed',
    'rabbitmq_global_messages_dead_lettered_confirmed_total',
    'Dead letters stored by all of their target queues',
  ],
  ['dropped', 'warren_dead_letters_dropped_total', 'Dead letters dropped because of the strategy at-most-once'],
  ['cycled', 'warren_dead_letters_cycled_total', 'Dead letters dropped because of a cycle'],
];

/** Dead letters of the queues that this node leads. With the strategy `disabled` the messages are lost. */
export function deadLetterMetrics({ deadLetters }: MonitorSources): string {
  const counts = deadLetters();
  return DEAD_LETTERS.map(([what, name, help]) => {
    const family = new Family(name, help);
    for (const type of GIVING_UP) {
      for (const strategy of DEAD_LETTER_STRATEGIES) {
        const labels = { queue_type: `rabbit_${type}_queue`, dead_letter_strategy: strategy };
        family.add(counts.of(type, strategy, what), labels);
      }
    }
    return family.take();
  }).join('');
}

export function raftMetrics({ groups }: MonitorSources): string {
  const families = {
    term: new Family('rabbitmq_raft_term_total', 'Term of each Raft group'),
    commit: new Family('rabbitmq_raft_log_commit_index', 'Last entry that is committed'),
    applied: new Family('rabbitmq_raft_log_last_applied_index', 'Last entry that is applied'),
    durable: new Family('rabbitmq_raft_log_last_written_index', 'Last entry that is on disk'),
    base: new Family('rabbitmq_raft_log_snapshot_index', 'Last entry before the start of the log'),
    leader: new Family('warren_raft_leader', 'Whether this node leads the group'),
  };
  for (const { group, isLeader, ...numbers } of groups()) {
    const labels = { group: String(group) };
    for (const name of ['term', 'commit', 'applied', 'durable', 'base'] as const)
      families[name].add(numbers[name], labels);
    families.leader.add(isLeader ? 1 : 0, labels);
  }
  return Object.values(families)
    .map(family => family.take())
    .join('');
}
