import { afterAll, beforeAll, expect, it } from 'vitest';
import { COMMAND_LISTS } from '../../src/admin/command-lists.ts';
import type { Answers } from '../../src/http-api/answers.ts';
import type { Method } from '../../src/http-api/paths.ts';
import { ENDPOINTS } from '../../src/protocols/http/endpoints.ts';
import type { AnswerSchemas, Schema } from '../../src/protocols/http/open-api.ts';
import { OWN_ROUTES } from '../../src/protocols/http/own-routes.ts';
import { QUERY_PARAMETERS } from '../../src/protocols/http/query-parameters.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { answerValidator } from '../harness/clients/http-contract.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

interface OpenApi {
  readonly components: Pick<AnswerSchemas, 'schemas'>;
  readonly paths: Record<
    string,
    Record<string, { responses?: { '2XX': { content?: Record<string, { schema: Schema }> } } }>
  >;
}

const vhost = 'answers';
const durable = (name: string, more: object = {}) => ({ name, durable: true, arguments: more });
const POLICY = { pattern: '^jobs', definition: { 'max-length': 100 } };
const URI = `amqp:///${vhost}`;
const MESSAGE = { exchange: 'in', routing_key: 'due', properties: {}, payload: 'x', payload_encoding: 'string' };
const RECORDED = { 'x-track': '1h', 'x-history-max-age': '1h', 'x-group-header': 'customer' };

const DEFINITIONS = {
  queues: [
    ...['failed', 'idle', 'spare', 'doomed', 'unused'].map(name => durable(name)),
    durable('jobs', { ...RECORDED, 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': 'failed' }),
    durable('log', { 'x-queue-type': 'stream' }),
  ],
  exchanges: [
    { ...durable('jobs'), type: 'direct' },
    { ...durable('in', { 'x-delayed-type': 'direct' }), type: 'x-delayed-message' },
  ],
  bindings: ['queue', 'exchange'].map(type => ({
    source: 'in',
    destination: 'jobs',
    routing_key: 'due',
    destination_type: type,
  })),
  policies: [{ name: 'one', ...POLICY }],
  parameters: Object.entries({
    operator_policy: POLICY,
    additive_policy: POLICY,
    shovel: { 'src-uri': URI, 'src-queue': 'idle', 'dest-uri': URI, 'dest-queue': 'spare' },
    schedule: { every: '7d', exchange: 'in', key: 'due' },
  }).map(([component, value]) => ({ name: 'one', component, value })),
};

/** The values of the parameters of paths. */
const names: Record<string, string> = {
  ...{ vhost, queue: 'jobs', destination: 'jobs', stream: 'log', exchange: 'in', source: 'in', key: 'due' },
  ...{ name: 'one', component: 'shovel', user: 'guest', password: 'guest', node: 'node-0', list: 'policies' },
  ...{ id: 'first', position: '2', within: '1', unit: 'days', protocol: 'amqp' },
};

/** Each route takes from this body the fields that it knows. */
const BODY = {
  ...MESSAGE,
  ...POLICY,
  ...{ username: 'guest', password: 'guest', kind: 'vhost', vhost, changes: [], ids: ['first'], queues: ['spare'] },
  ...{ count: 1, text: 'x', to: 'spare', ackmode: 'ack_requeue_true', encoding: 'auto' },
  ...{ uri: URI, value: { every: '7d' } },
};
const QUERY = 'attempts=true&results=true&counted=true&all=true&states=true&memory=true&depth=3&rest=1';
const SAMPLES = ['lengths', 'msg_rates', 'node_stats'].map(name => `${name}_age=60&${name}_incr=5`).join('&');

const OTHER_NAMES: { [Route in keyof Answers]?: Record<string, string> } = {
  'GET global-parameters/:name': { name: 'cluster_name' },
  'GET warren/queues/:vhost/:queue/failures': { queue: 'failed' },
  'POST queues/:vhost/:queue/redrive': { queue: 'failed' },
  'POST warren/queues/:vhost/:queue/move': { queue: 'idle' },
  'POST warren/queues/:vhost/:queue/delete-messages': { queue: 'doomed' },
  'GET warren/queues/:vhost/:queue/offsets': { queue: 'log' },
  'PUT warren/job-queues/:vhost/:queue': { queue: 'mail' },
  'PUT warren/job-queues/:vhost/:queue/schedules/:name': { queue: 'mail' },
  'DELETE queues/:vhost/:queue': { queue: 'doomed' },
};

const OTHER_BODIES: { [Route in keyof Answers]?: object } = {
  'POST warren/queues/:vhost/:queue/dry-run': { operation: 'retry' },
  'POST warren/job-queues/:vhost/:queue/purge': { state: 'failed', request_id: 'two' },
  'POST warren/job-queues/:vhost/:queue/retry': { state: 'failed', request_id: 'one' },
  'POST warren/schedules/:vhost/dry-run': { value: { every: '7d', key: 'spare' } },
  'DELETE warren/delays/:vhost/:exchange': {},
  'DELETE warren/dead-letters/:vhost': {},
  'PUT warren/results/:vhost/:queue/:id': { payload: 'x', then_read: ['first'] },
  'POST warren/leases/:vhost': { deliveries: [] },
  'POST warren/delete-queues/:vhost': { queues: ['unused'] },
  'POST warren/queues/:vhost/:queue/reject': { positions: ['99'] },
};

/** These routes need a standby, a lost shard, an issuer of tokens, a webhook, or a client with another protocol. */
const NOT_ASKED = /take-over|recover-shard|explain-token|\/secret|\/sessions|stream\/.*:connection/;

let cluster: RunningCluster;
let http: HttpTestClient;
const refusals: string[] = [];

/** Warren's own routes refuse the fields and parameters that they do not know. */
function knownPart(route: string, body: object, query: string): [body: object, query: string] {
  const [method, path] = route.split(' ') as [Method, string];
  if (!OWN_ROUTES.test(path)) return [body, query];
  const fields =
    path === 'warren/cli/changes'
      ? { kind: 0, vhost: 0 }
      : (ENDPOINTS[`/${path}`]?.[method]?.body?.schema.properties ?? {});
  const parameters = [...new URLSearchParams(query)].filter(([name]) => name in (QUERY_PARAMETERS[route] ?? {}));
  return [
    Object.fromEntries(Object.entries(body).filter(([name]) => Object.hasOwn(fields as object, name))),
    `${new URLSearchParams(parameters)}`,
  ];
}

async function ask(route: string, body: object, query = ''): Promise<unknown> {
  const given = { ...names, ...OTHER_NAMES[route as keyof Answers] };
  const [method, path] = route.replace(/:(\w+)/g, (_, name) => encodeURIComponent(given[name]!)).split(' ');
  const sent = method === 'GET' ? undefined : body;
  const headers = route === 'POST warren/session' ? { 'x-warren-page': 'poll' } : {};
  const { status, text, json } = await http.ask(method!, `/api/${path}?${query}`, sent, headers);
  if (status >= 300) refusals.push(`${route}: ${text}`);
  return json;
}

beforeAll(async () => {
  cluster = await RunningCluster.shared();
  http = new HttpTestClient(cluster.ports[0]!.management);
});

/** Creates objects, clients and messages, so that the lists have rows. */
async function fillVhost(): Promise<void> {
  await ask('PUT vhosts/:vhost', {});
  await ask('POST definitions/:vhost', DEFINITIONS);
  await ask('PUT topic-permissions/:vhost/:user', { exchange: 'in', write: '.*', read: '.*' });
  await ask('PUT vhost-limits/:vhost/max-queues', { value: 100 });
  await ask('PUT warren/shared-limits/:vhost/:name', { at_once: 1 });
  await ask('PUT warren/results/:vhost/:queue/:id', { payload: 'x' });
  expect(refusals).toEqual([]);
  // The request to suspend a client has an answer only if another client has its name.
  const [client] = await Promise.all([0, 1].map(() => cluster.connect('guest', { vhost, name: 'worker' })));
  const channel = await client!.createConfirmChannel();
  for (const messageId of ['first', 'second', 'third'])
    channel.publish('in', 'due', Buffer.from('x'), { messageId, headers: { customer: 'ada' } });
  channel.publish('in', 'due', Buffer.from('x'), { headers: { 'x-delay': 3_600_000 } });
  await channel.waitForConfirms();
  await channel.consume('jobs', message => message?.properties.messageId === 'first' && channel.reject(message, false));
  await expect.poll(() => channel.checkQueue('failed')).toMatchObject({ messageCount: 1 });
  const consumer = async () =>
    (await http.get<Answers['GET consumers']>(`/api/consumers/${vhost}`)).find(({ queue }) => queue.name === 'jobs');
  await expect.poll(consumer).toBeDefined();
  const { name, connection_name: connection } = (await consumer())!.channel_details;
  Object.assign(names, { channel: name, connection, port: `${cluster.ports[0]!.amqp}` });
  OTHER_NAMES['GET warren/jobs/:id'] = (await ask('POST warren/purge-queues/:vhost', { queues: ['spare'] })) as {
    id: string;
  };
}

afterAll(() => cluster.stop());

it('answers each route as its OpenAPI document says', async () => {
  await fillVhost();
  const { paths, components } = await http.get<OpenApi>('/api/openapi.json');
  const routes: Record<string, Schema> = {};
  // Requests that read come first, while the objects are unchanged.
  for (const method of ['GET', 'PUT', 'POST', 'DELETE']) {
    for (const [path, item] of Object.entries(paths)) {
      const schema = item[method.toLowerCase()]?.responses?.['2XX'].content?.['application/json']?.schema;
      if (schema !== undefined) routes[`${method} ${path.slice(1).replace(/\{(\w+)\}/g, ':$1')}`] = schema;
    }
  }
  const faultsOf = answerValidator({ routes, schemas: components.schemas });
  expect(faultsOf('GET whoami', { name: 1, more: 1 })).toHaveLength(3);
  const faults = faultsOf('GET queues', await ask('GET queues', {}, 'page=1'));
  for (const list of Object.keys(COMMAND_LISTS))
    faults.push(...faultsOf('GET warren/cli/lists/:list', await ask(`GET warren/cli/lists/${list}`, {})));
  for (const route of Object.keys(routes).filter(one => !NOT_ASKED.test(one))) {
    const body = /definitions|configuration/.test(route) ? {} : (OTHER_BODIES[route as keyof Answers] ?? BODY);
    const request = knownPart(route, body, `vhost=${vhost}&${QUERY}&${SAMPLES}`);
    faults.push(...faultsOf(route, await ask(route, ...request)));
  }
  expect([...refusals, ...faults]).toEqual([]);
});
