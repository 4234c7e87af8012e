import type { GraphId } from '../../../admin/diagnostics/topology-graph.ts';
import { isOfCluster, type Problem } from '../../../broker/operators/problem.ts';
import { orRefuse } from '../requests/broker-session.ts';
import { declared } from '../requests/declared.ts';
import { action, type Call, ok } from '../requests/endpoint.ts';
import { fields, string, strings, table, withDefault } from '../requests/fields.ts';
import { nameFilter } from '../requests/list-query.ts';
import { badRequest, notFound } from '../requests/refusal.ts';
import { exchangeNamed, vhostOf, visible } from '../requests/vhost-scope.ts';
import { deathJson } from '../rows/message-row.ts';

const DEPTH = 6;
const DEPTH_MAX = 100;
/** A graph of all virtual hosts with this number of nodes includes no further virtual host. */
const NODES_OF_ALL = 120;

/** Without the tag `monitoring`, users see problems of the cluster, and those of queues and exchanges that they can list. */
function mayRead({ caller }: Call, problem: Problem): boolean {
  const { about } = problem;
  if (caller.has('monitoring') || isOfCluster(problem)) return true;
  return (about?.kind === 'queue' || about?.kind === 'exchange') && caller.sees(about.vhost ?? '/');
}

const listProblems = action('management', async (call: Call) => {
  const sight = call.management.sightOf(call.caller.identity);
  const all = await call.management.concerns.all();
  const found = all.filter(problem => mayRead(call, problem)).map(problem => sight.problem(problem));
  return ok(
    found.map(({ about, atMs, ...problem }) => ({
      ...problem,
      ...(about && { about: { ...about } }),
      ...(atMs !== undefined && { at: Math.floor(atMs) }),
    })),
  );
});

const trace = action(
  'management',
  async call => {
    const vhost = vhostOf(call, true);
    const { exchange, routing_key: routingKey, headers } = call.body;
    const request = { vhost, exchange: exchangeNamed(exchange), routingKey, headers };
    return ok(orRefuse(await call.management.traceRoute(request)));
  },
  fields({ exchange: string, routing_key: withDefault('', string), headers: table }),
);

/** Returns the vhost in the path, or else all vhosts that the caller can see. */
const vhostsOf = (call: Call): readonly string[] =>
  call.path.vhost === undefined
    ? visible(
        call,
        call.management.topology.vhosts().map(vhost => ({ vhost })),
      ).map(({ vhost }) => vhost)
    : [vhostOf(call)];

const showTopology = action('management', async (call: Call) => {
  const { management, query, caller, path } = call;
  const isOfAll = path.vhost === undefined;
  const { around, depth = String(DEPTH) } = query;
  if (around !== undefined && !/^(queue|exchange|cluster):/.test(around)) {
    throw badRequest(`around is '${around}'; it must be queue:NAME, exchange:NAME or cluster:NAME`);
  }
  if (!/^\d{1,9}$/.test(depth)) throw badRequest(`depth is '${depth}'; it must be a whole number`);
  if (isOfAll && around !== undefined) throw badRequest('around needs a virtual host in the path');
  const request = {
    around: around as GraphId | undefined,
    depth: Math.min(Number(depth), DEPTH_MAX),
    isWanted: nameFilter(query),
  };
  const nodes = [];
  const edges = [];
  let leftOut = 0;
  for (const vhost of vhostsOf(call)) {
    if (nodes.length >= NODES_OF_ALL) {
      leftOut += management.topology.shownQueues(vhost).length;
      continue;
    }
    // The list of links requires the same tag.
    const graph = await management.topologyGraph({ ...request, vhost }, caller.has('monitoring'));
    if (graph === undefined) throw notFound(`${around?.replace(':', " '")}'`);
    const idOf = (id: GraphId): string => (isOfAll ? `${vhost} ${id}` : id);
    for (const { id, publishRate, deliverRate, ...node } of graph.nodes) {
      nodes.push({ ...node, id: idOf(id), vhost, publish_rate: publishRate, deliver_rate: deliverRate });
    }
    for (const edge of graph.edges) edges.push({ ...edge, from: idOf(edge.from), to: idOf(edge.to) });
    leftOut += graph.leftOut;
  }
  return ok({ nodes, edges, left_out: leftOut });
});

/** The oldest message is read in this number of queues, the longest that the caller sees. */
const FAILED_READ_MAX = 50;

/** Only users who can see the messages of the queue get the details of the oldest one. */
const listFailed = action('management', async (call: Call) => {
  const { management, caller } = call;
  const queues = visible(call, await management.failed.all());
  const deaths = await Promise.all(queues.slice(0, FAILED_READ_MAX).map(({ oldest }) => oldest()));
  return ok(
    queues.map(({ vhost, name, messages, sources, sourceCount }, i) => {
      const oldest = deaths[i];
      const mayLook = caller.isViewer || management.accessOf(caller.identity, vhost).queue('read', name) === undefined;
      const death = mayLook && oldest !== undefined ? deathJson(oldest) : undefined;
      return { vhost, name, messages, sources, source_count: sourceCount, oldest: death };
    }),
  );
});

const SOURCES_NAMED = 5;

/** Shows what the deletion of queues affects: their messages, their consumers, and the queues that send dead letters to them. */
const showUse = action(
  'management',
  async (call: Call<{ readonly queues: readonly string[] }>) => {
    const { management, body } = call;
    const vhost = vhostOf(call);
    const queues = body.queues.flatMap(name => management.topology.queue(vhost, name) ?? []);
    const rowOf = await management.queueRows(queues);
    const counts = queues.flatMap(queue => rowOf(queue).counts ?? []);
    const { names, count } = await management.failed.deadLetters.sourcesOf(queues, SOURCES_NAMED);
    return ok({
      messages: counts.reduce((sum, { ready, unacked, resting }) => sum + ready + unacked + resting, 0),
      messages_ready: counts.reduce((sum, { ready }) => sum + ready, 0),
      messages_resting: counts.reduce((sum, { resting }) => sum + resting, 0),
      consumers: counts.reduce((sum, { consumers }) => sum + consumers, 0),
      uncounted_queues: queues.length - counts.length,
      dead_letter_sources: names,
      dead_letter_source_count: count,
    });
  },
  fields({ queues: strings }),
);

/** The number of findings from which on no further virtual hosts are searched. */
const FINDINGS_MAX = 1_000;

const listFindings = action('management', async (call: Call) => {
  const rows = [];
  for (const vhost of vhostsOf(call)) {
    if (rows.length >= FINDINGS_MAX) break;
    const findings = await call.management.findings(vhost, call.query.kind);
    rows.push(...findings.map(finding => ({ vhost, ...finding })));
  }
  return ok(rows);
});

const graph = {
  about: 'Returns the exchanges and queues as a graph, with the routes between them and message rates',
  GET: showTopology,
};

const mistakes = {
  about:
    'Lists probable mistakes: queues without consumers, bindings that never match, dead letters that reach no queue, cycles, and arguments without effect',
  GET: listFindings,
};

export const DIAGNOSTICS = declared({
  '/warren/attention': {
    about:
      'Lists the problems that [`warren status`](reference/cli.md#status) reports, each with the recommended next step',
    GET: listProblems,
  },
  '/warren/trace-route/:vhost': {
    about:
      'Shows which queues a message with this exchange, routing key and headers would reach, and why; nothing is published',
    POST: trace,
  },
  '/warren/topology': graph,
  '/warren/topology/:vhost': graph,
  '/warren/failed-queues': {
    about:
      'Lists the queues that contain dead letters, with the queues that these come from, and why the first one failed',
    GET: listFailed,
  },
  '/warren/queue-use/:vhost': {
    about:
      'Shows what deleting the given queues would affect: their messages, their consumers, and the queues that send dead letters to them',
    POST: showUse,
  },
  '/warren/findings': mistakes,
  '/warren/findings/:vhost': mistakes,
});
