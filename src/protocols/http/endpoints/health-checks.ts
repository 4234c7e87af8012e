import { whyNeeded } from '../../../admin/diagnostics/needed-by.ts';
import { type ClusterState, isRunning } from '../../../broker/operators/cluster-state.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, type HttpResponse, ok } from '../requests/endpoint.ts';
import { type JsonObject, toJsonText } from '../requests/json.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { memberNamed, ownMember, rabbitName } from '../rows/node-names.ts';

const GOOD = { status: 'ok' };
const bad = (reason: string, more: JsonObject = {}): HttpResponse => ({
  status: 503,
  body: toJsonText({ status: 'failed', reason, ...more }),
});

/** Names of protocols in requests, all of which RabbitMQ accepts, and the names of their listeners. */
const PROTOCOLS: readonly (readonly [probed: RegExp, listed: string])[] = [
  [/^amqp0[._-]?9[._-]?1$/, 'amqp'],
  [/^mqtt(3[._]?1([._]?1)?|5([._]?0)?)$/, 'mqtt'],
  [/^stomp1[._]?[012]$/, 'stomp'],
  [/^(amqp|mqtt|stomp|stream)(s|\+tls|\+ssl)$/, '$1/ssl'],
  [/^(http1(\.1)?|http_api|management(_ui)?|ui)$/, 'http'],
  [/^web[-_]?(mqtt|stomp)$/, 'http/web-$1'],
  [/^web[-_]?(mqtt|stomp)[/+](tls|ssl)$/, 'https/web-$1'],
];

function listedAs(probed: string): string {
  const [pattern, listed] = PROTOCOLS.find(([one]) => one.test(probed)) ?? [];
  return pattern === undefined ? probed : probed.replace(pattern, listed!);
}

function alarms({ nodes }: ClusterState, isWanted: (name: string) => boolean = () => true) {
  const found = nodes
    .filter(({ name }) => isWanted(name))
    .flatMap(({ name, diskAlarm, memoryAlarm }) => [
      ...(diskAlarm ? [{ node: rabbitName(name), resource: 'disk' }] : []),
      ...(memoryAlarm ? [{ node: rabbitName(name), resource: 'memory' }] : []),
    ]);
  return found.length === 0 ? ok(GOOD) : bad('There are alarms in effect', { alarms: found });
}

const STOPPING = 'this node is stopping';
const isStopping = (call: Call, state: ClusterState): boolean => ownMember(call, state)?.facts?.stop !== undefined;

/**
 * Wraps a health check so that it fails while the node is stopping. The node still answers over HTTP then, and a load balancer must send it
 * no new clients. In a cluster of one node the check runs as usual, because running jobs may need new connections to that node.
 */
export const unlessStopping =
  <Answer>(run: (call: Call, state: ClusterState) => HttpResponse<Answer> | Promise<HttpResponse<Answer>>) =>
  async (call: Call): Promise<HttpResponse<Answer>> => {
    const state = await call.management.state();
    return state.nodes.length > 1 && isStopping(call, state) ? bad(STOPPING) : run(call, state);
  };

const check = <Answer>(run: (call: Call, state: ClusterState) => HttpResponse<Answer>) =>
  action('management', unlessStopping(run));

/** A health check that needs no credentials, as in RabbitMQ 4. */
const openCheck = <Answer>(run: (call: Call, state: ClusterState) => HttpResponse<Answer>) =>
  action('anybody', unlessStopping(run));

const isServing = openCheck((call, state) => {
  if (isStopping(call, state)) return bad(STOPPING);
  return state.waiting === undefined ? ok(GOOD) : bad(`this node waits: ${state.waiting}`);
});

/** Answers at all only if the node knows the cluster's metadata. */
const hasMetadata = openCheck(() => ok(GOOD));
const hasVhosts = openCheck(({ management }) =>
  management.topology.vhosts().length > 0 ? ok(GOOD) : bad('the cluster has no virtual host'),
);

const DAY_MS = 86_400_000;
/** Milliseconds of the units in RabbitMQ's API, where a month has 28 days. */
const UNITS: Readonly<Record<string, number>> = {
  days: DAY_MS,
  weeks: 7 * DAY_MS,
  months: 28 * DAY_MS,
  years: 365 * DAY_MS,
};

const certificate = check((call, state) => {
  const { within, unit } = call.path;
  const unitMs = Object.hasOwn(UNITS, unit!) ? UNITS[unit!]! : undefined;
  if (unitMs === undefined) throw badRequest('Time unit not recognised. Use: days, weeks, months, years.');
  if (!/^\d{1,6}$/.test(within!)) throw badRequest('Invalid expiration value.');
  const { certificateEndMs, listeners = [] } = ownMember(call, state)?.facts ?? {};
  if (certificateEndMs === undefined || certificateEndMs > call.clock.wallMs() + Number(within) * unitMs) {
    return ok(GOOD);
  }
  const expired = listeners
    .filter(({ isTls, hasSharedKey }) => isTls && !hasSharedKey)
    .map(({ protocol, port }) => ({ protocol, port }));
  return bad('Certificates expiring', { expired });
});

const portListener = check((call, state) => {
  const port = Number(call.path.port);
  if (!Number.isInteger(port)) throw badRequest(`'${call.path.port}' is not a port`);
  const ports = (ownMember(call, state)?.facts?.listeners ?? []).map(listener => listener.port);
  return ports.includes(port) ? ok({ ...GOOD, port }) : bad('No active listener', { missing: port, ports });
});

const protocolListener = check((call, state) => {
  const wanted = call.path.protocol!.toLowerCase().split(',');
  const protocols = (ownMember(call, state)?.facts?.listeners ?? []).map(({ protocol }) => protocol);
  const missing = wanted.filter(name => !protocols.includes(listedAs(name)));
  return missing.length === 0
    ? ok({ ...GOOD, protocol: call.path.protocol! })
    : bad('No active listener', { missing: missing.join(','), protocols });
});

const critical = action('management', async ({ management, broker }: Call) => {
  const [members, { brokenLinks }] = await Promise.all([management.members(), management.state()]);
  const reason = whyNeeded(members, brokenLinks, broker.serverInfo.nodeName);
  return reason === undefined ? ok(GOOD) : bad(reason, { queues: [] });
});

const withoutLeader = check((_call, { shards }) => {
  const lost = shards.filter(({ leader }) => leader === undefined).map(({ id }) => id);
  return lost.length === 0 ? ok(GOOD) : bad(`no leader for shards ${lost.join(', ')}`, { queues: [] });
});

const connectionLimit = openCheck((call, state) => {
  const { clients, connectionsMax } = ownMember(call, state)?.facts ?? {};
  if (clients === undefined || connectionsMax === undefined || clients.connections < connectionsMax) return ok(GOOD);
  return bad(`this node has its maximum of ${connectionsMax} connections`);
});

/** Compares the running nodes with all members, including those that are down. */
const allMembers = openCheck((_call, { nodes }) => {
  const [online, target] = [nodes.filter(isRunning).length, nodes.length];
  if (online === target) return ok(GOOD);
  return bad(`target cluster size not reached: ${online} of ${target} nodes are online`, { online, target });
});

const nodeHealth = action('management', async (call: Call) => {
  const state = await call.management.state();
  const member = call.path.node === undefined ? ownMember(call, state) : memberNamed(call, state, call.path.node);
  if (member === undefined) throw notFound(`node '${call.path.node}'`);
  const reason = `node ${member.name} ${member.up ? 'is stopping' : 'does not answer'}`;
  return ok(isRunning(member) ? { status: 'ok' } : { status: 'failed', reason });
});

const leaderless = { about: 'Fails if a shard has no leader', GET: withoutLeader };
const service = { about: 'Fails while this node cannot serve clients', GET: isServing };

const health = { about: 'Returns the status `failed` if the node does not answer or is stopping', GET: nodeHealth };

export const HEALTH_CHECKS = declared({
  '/health/checks/alarms': {
    about: 'Fails if a node is short of memory or disk space',
    GET: check((_call, state) => alarms(state)),
  },
  '/health/checks/local-alarms': {
    about: 'Fails if this node is short of memory or disk space',
    GET: check(({ broker }, state) => alarms(state, name => name === broker.serverInfo.nodeName)),
  },
  '/health/checks/virtual-hosts': {
    about: 'Succeeds, because virtual hosts have no processes that can fail',
    GET: check(() => ok(GOOD)),
  },
  '/health/checks/node-is-quorum-critical': {
    about: 'Fails if shards would lose their majority without this node',
    GET: critical,
  },
  '/health/checks/node-is-mirror-sync-critical': {
    about: 'Succeeds, because there are no mirrored queues',
    GET: check(() => ok(GOOD)),
  },
  '/health/checks/port-listener/:port': { about: 'Fails if this node does not listen on this port', GET: portListener },
  '/health/checks/protocol-listener/:protocol': {
    about: 'Fails if this node does not listen for this protocol',
    GET: protocolListener,
  },
  '/health/checks/certificate-expiration/:within/:unit': {
    about: 'Fails if a certificate of this node expires within this time',
    GET: certificate,
  },
  '/health/checks/quorum-queues-without-elected-leaders/all-vhosts': leaderless,
  '/health/checks/quorum-queues-without-elected-leaders/vhost/:vhost': leaderless,
  '/health/checks/ready-to-serve-clients': service,
  '/health/checks/is-in-service': service,
  '/health/checks/below-node-connection-limit': {
    about: 'Fails if this node accepts no further connections',
    GET: connectionLimit,
  },
  '/health/checks/reached-target-cluster-size': { about: 'Fails if a node of the cluster is missing', GET: allMembers },
  '/health/checks/metadata-store/initialized': {
    about: 'Fails while this node does not know the users and queues of the cluster',
    GET: hasMetadata,
  },
  '/health/checks/metadata-store/initialized/with-data': {
    about: 'Fails while this node knows no virtual host',
    GET: hasVhosts,
  },
  '/healthchecks/node': health,
  '/healthchecks/node/:node': health,
});
