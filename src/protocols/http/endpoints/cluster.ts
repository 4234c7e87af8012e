import { backlogNow, countersNow, lengthsNow, QUEUE_TOTALS, ratesNow } from '../../../admin/lists/cluster-numbers.ts';
import { type Counters, messageCounters } from '../../../admin/lists/counters.ts';
import { isStream } from '../../../broker/arguments/queue-type.ts';
import { exchangeTypeNames } from '../../../broker/exchange-types/exchange-type.ts';
import { type ClusterState, isRunning, type MemberState } from '../../../broker/operators/cluster-state.ts';
import { alarmsIn, type NodeFacts } from '../../../broker/operators/node-facts.ts';
import type { Samples } from '../../../broker/operators/samples.ts';
import { BUILT_IN_PLUGINS } from '../../../broker/port/rabbitmq-plugins.ts';
import { RABBITMQ_VERSION } from '../../../broker/port/rabbitmq-version.ts';
import { awaitedTexts } from '../../../broker/session/listing/node-stop.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { columnsOf, picked } from '../requests/list-query.ts';
import { notFound } from '../requests/refusal.ts';
import { sampleRange } from '../requests/sample-range.ts';
import { visible } from '../requests/vhost-scope.ts';
import { counterFields, only, withSamples } from '../rows/counter-fields.ts';
import { memoryJson } from '../rows/node-memory.ts';
import { memberNamed, rabbitName } from '../rows/node-names.ts';
import { NO_QUEUES, sumsOf } from '../rows/queue-sums.ts';
import { seen } from './clients.ts';
import { clusterNameOf } from './features.ts';

const PRODUCT = 'Warren';

/** Erlang's default. Tools expect a limit; this one is never reached. */
const PROCESSES_MAX = 1_048_576;

const EXCHANGE_TYPES = exchangeTypeNames().map(name => ({ name, description: '', enabled: true }));
const AUTH_MECHANISMS = ['PLAIN', 'AMQPLAIN'].map(name => ({ name, description: '', enabled: true }));

const MESSAGE_STATS = Object.keys(messageCounters({})) as (keyof ReturnType<typeof messageCounters>)[];
const CHURN_RATES = [
  'connection_created',
  'connection_closed',
  'channel_created',
  'channel_closed',
  'queue_declared',
  'queue_created',
  'queue_deleted',
] as const;
const NO_SAMPLES: Samples = { timesMs: [], numbers: {} };
const NODE_STATS = ['mem_used', 'sockets_used', 'proc_used'] as const;

const overview = action('management', async (call: Call) => {
  const { broker, management, caller } = call;
  const state = await management.state();
  const { nodeName, version } = broker.serverInfo;
  const numbers = countersNow(state);
  const answer = {
    management_version: RABBITMQ_VERSION,
    rates_mode: 'basic',
    exchange_types: EXCHANGE_TYPES,
    product_version: version,
    product_name: PRODUCT,
    rabbitmq_version: RABBITMQ_VERSION,
    cluster_name: clusterNameOf(call),
    erlang_version: '25',
    erlang_full_version: '25',
    disable_stats: false,
    enable_queue_totals: false,
    churn_rates: counterFields(
      only(numbers, CHURN_RATES),
      ratesNow(state),
      pastOf(call, 'msg_rates', CHURN_RATES, numbers),
    ),
    ...(seesAll(call) ? totalsOfCluster(call, state) : await totalsInSight(call)),
    ...(state.messages === undefined && { unavailable_queues: true }),
    object_totals: await objectTotals(call, state),
    statistics_db_event_queue: 0,
    ...(caller.has('monitoring') ? { node: rabbitName(nodeName), ...listeners(state) } : {}),
  };
  const columns = columnsOf(call.query);
  return ok(picked(answer, columns));
});

const vhostsInSight = (call: Call): readonly { readonly vhost: string }[] =>
  visible(
    call,
    call.management.topology.vhosts().map(vhost => ({ vhost })),
  );

/** Whether the caller gets the totals of the whole cluster. Others get those of their vhosts, as in RabbitMQ. */
const seesAll = (call: Call): boolean =>
  call.caller.has('monitoring') || vhostsInSight(call).length === call.management.topology.vhosts().length;

/** RabbitMQ does not have this field. */
const isBacklogAsked = ({ query }: Call): boolean => query.columns?.includes('messages_backlog') === true;

function totalsOfCluster(call: Call, state: ClusterState) {
  const { management, clock } = call;
  const numbers = countersNow(state);
  const messages = pastOf(call, 'msg_rates', MESSAGE_STATS, numbers);
  const lengths = only(lengthsNow(state, management.past, clock.wallMs()), QUEUE_TOTALS);
  const backlog = backlogNow(state, management.past, clock.wallMs());
  return {
    totals_of: 'cluster' as const,
    message_stats: counterFields(only(numbers, MESSAGE_STATS), ratesNow(state), messages),
    queue_totals: {
      ...counterFields(lengths, lengthRates(call), pastOf(call, 'lengths', QUEUE_TOTALS)),
      ...(isBacklogAsked(call) &&
        backlog !== undefined &&
        counterFields({ messages_backlog: backlog }, {}, pastOf(call, 'lengths', ['messages_backlog']))),
    },
  };
}

async function totalsInSight(call: Call) {
  const { management, share } = call;
  const queues = vhostsInSight(call).flatMap(({ vhost }) => management.topology.shownQueues(vhost));
  const sums = await sumsOf(management, queues, share.begin(), () => '');
  const { message_stats: stats, ...totals } = sums.get('') ?? NO_QUEUES;
  const streams =
    isBacklogAsked(call) &&
    (await sumsOf(
      management,
      queues.filter(queue => isStream(queue.arguments)),
      share.begin(),
      () => '',
    ));
  const backlog = streams && {
    messages_backlog: Math.max(0, (totals.messages_ready ?? 0) - (streams.get('')?.messages_ready ?? 0)),
  };
  return { totals_of: 'vhosts' as const, message_stats: stats, queue_totals: { ...totals, ...backlog } };
}

async function objectTotals(call: Call, { nodes }: ClusterState) {
  const { management, caller } = call;
  const { topology } = management;
  const sum = (count: 'connections' | 'channels' | 'consumers'): number =>
    nodes.reduce((total, { facts }) => total + (facts?.clients[count] ?? 0), 0);
  const clients = caller.has('monitoring')
    ? { channels: sum('channels'), connections: sum('connections'), consumers: sum('consumers') }
    : {
        channels: seen(call, await management.allClients('channels')).length,
        connections: seen(call, await management.allClients('connections')).length,
        consumers: visible(call, await management.allClients('consumers')).length,
      };
  return {
    ...clients,
    exchanges: visible(call, topology.exchanges()).length,
    queues: vhostsInSight(call).reduce((total, { vhost }) => total + topology.shownQueueCount(vhost), 0),
  };
}

/** Returns past samples if the query asks for them. `totals` are the current values of counters. */
function pastOf(
  { query, management, clock }: Call,
  age: 'lengths' | 'msg_rates',
  names: readonly string[],
  totals?: Counters,
): Samples | undefined {
  const range = sampleRange(query, age, clock.wallMs());
  return range && management.past.samples(range, names, totals);
}

const LENGTHS_EVERY_MS = 5_000;

/** Returns the rates at which the lengths of all queues change. Empty while they are unknown. */
function lengthRates({ management, clock }: Call): Counters {
  const range = { nowMs: clock.wallMs(), ageMs: 2 * LENGTHS_EVERY_MS, everyMs: LENGTHS_EVERY_MS };
  const { timesMs, numbers } = management.past.samples(range, QUEUE_TOTALS);
  const [after, before] = timesMs;
  if (after === undefined || before === undefined) return {};
  const rateOf = ([now, then]: readonly number[]): number => ((now! - then!) * 1_000) / (after - before);
  return Object.fromEntries(Object.entries(numbers).map(([name, lengths]) => [name, rateOf(lengths)]));
}

function listeners({ nodes }: ClusterState) {
  const all = nodes.flatMap(({ name, facts }) =>
    (facts?.listeners ?? []).map(listener => ({ node: rabbitName(name), ...listener })),
  );
  return {
    listeners: all.map(({ node, protocol, address, port, isTls }) => ({
      node,
      protocol,
      ip_address: address,
      port,
      tls: isTls,
      socket_opts: {},
    })),
    contexts: all
      .filter(({ protocol }) => protocol === 'http' || protocol === 'https')
      .map(({ node, port }) => ({
        node,
        description: 'RabbitMQ Management',
        path: '/',
        port: String(port),
        ssl_opts: [],
      })),
  };
}

/** The changes per hour in bytes, and the milliseconds until publishers are blocked. */
function forecastJson(facts: NodeFacts) {
  const { diskFreePerHour, memoryPerHour } = facts.trends;
  const { disk, memory } = alarmsIn(facts);
  return {
    disk_free_per_hour: diskFreePerHour,
    disk_free_alarm_in: disk,
    mem_used_per_hour: memoryPerHour,
    mem_alarm_in: memory,
  };
}

/** If a node does not answer, its row has only the fields that other nodes know. */
function nodeJson(node: MemberState) {
  const { name, pid, diskAlarm, memoryAlarm, facts, samples } = node;
  const alarms = { mem_alarm: memoryAlarm, disk_free_alarm: diskAlarm };
  const about = { name: rabbitName(name), type: 'disc', running: isRunning(node), ...alarms, partitions: [] };
  if (facts === undefined) return { ...about };
  const { dataDir, totals, residentBytes } = facts;
  return {
    ...about,
    os_pid: String(pid),
    uptime: facts.uptimeMs,
    processors: facts.processors,
    run_queue: 0,
    ...counterFields(only(totals.numbers, NODE_STATS), totals.rates, samples),
    mem_limit: facts.memoryBytesMax,
    mem_by_kind: facts.memory.use,
    mem_largest_queues: facts.memory.largest.map(({ vhost, name, use }) => ({ vhost, name, ...use })),
    ...withSamples({ mem_resident: residentBytes ?? null, disk_free: facts.diskFreeBytes }, samples ?? NO_SAMPLES),
    disk_free_limit: facts.diskFreeBytesMin,
    ...forecastJson(facts),
    fd_used: facts.filesOpen,
    fd_total: facts.filesMax,
    sockets_total: facts.connectionsMax,
    // Listeners are not included, although RabbitMQ counts them as sockets.
    client_connections: facts.clients.connections,
    proc_total: PROCESSES_MAX,
    rates_mode: 'basic',
    being_drained: false,
    ...(facts.stop && { stopping: { waits_for: awaitedTexts(facts.stop) } }),
    enabled_plugins: BUILT_IN_PLUGINS,
    applications: [{ name: 'rabbit', description: 'RabbitMQ', version: RABBITMQ_VERSION }],
    exchange_types: EXCHANGE_TYPES,
    auth_mechanisms: AUTH_MECHANISMS,
    contexts: [],
    log_files: ['stderr'],
    config_files: [],
    db_dir: dataDir,
    net_ticktime: 60,
    cluster_links: [],
  };
}

async function clusterState({ management, query, clock }: Call): Promise<ClusterState> {
  const range = sampleRange(query, 'node_stats', clock.wallMs());
  return range === undefined ? management.state() : management.stateWithSamples(range);
}

const listNodes = action('monitoring', async (call: Call) => {
  const { query } = call;
  const { nodes } = await clusterState(call);
  const columns = columnsOf(query);
  return ok(nodes.map(node => picked(nodeJson(node), columns)));
});

async function findNode(call: Call): Promise<MemberState> {
  const member = memberNamed(call, await clusterState(call), call.path.node!);
  if (member === undefined) throw notFound(`node '${call.path.node}'`);
  return member;
}

const showNode = action('monitoring', async (call: Call) => {
  const member = await findNode(call);
  const { memory } = call.query;
  const asked = call.path.node!;
  const row = {
    ...nodeJson(member),
    // Tools that built a name from `rabbit@` and the host name look for that name in the answer.
    ...(asked === member.name ? {} : { name: asked }),
    ...(memory === 'true' ? memoryJson(member) : {}),
  };
  return ok(picked(row, columnsOf(call.query)));
});

const showMemory = action('monitoring', async (call: Call) => ok(memoryJson(await findNode(call))));

/** The configuration of this node as text, without secrets. */
const effectiveSettings = action('administrator', ({ settings }: Call) => ({
  status: 200,
  headers: { 'content-type': 'text/plain; charset=utf-8' },
  body: settings.map(({ path, value }) => `${path}: ${value}\n`).join(''),
}));

export const CLUSTER = declared({
  '/overview': { about: 'Returns the totals, message rates and listeners of the cluster', GET: overview },
  '/version': {
    about: 'Returns the version of RabbitMQ with which this API is compatible',
    GET: action('anybody', () => ok(RABBITMQ_VERSION)),
  },
  '/config/effective': {
    about: 'Returns the configuration of the node as text, without secrets',
    GET: effectiveSettings,
  },
  '/nodes': { about: 'Lists the nodes of the cluster', GET: listNodes },
  '/nodes/:node': { about: 'Returns a node', GET: showNode },
  '/nodes/:node/memory': { about: 'Returns the memory that a node uses', GET: showMemory },
  '/whoami': {
    about: 'Returns the name and the tags of the caller',
    GET: action('management', ({ caller }: Call) => ok({ name: caller.user, tags: [...caller.tags] })),
  },
  // Scripts that RabbitMQ's web UI loads. `dispatcher.js` belongs to that web UI itself.
  '/extensions': {
    about: 'Lists the scripts of the web UI, in the format of the extensions of RabbitMQ',
    GET: action('management', () => ok([{ javascript: 'dispatcher.js' }])),
  },
});
