import { afterEach, expect, it } from 'vitest';
import { OtherBroker } from '../../../../src/cli/migration/other-broker.ts';
import { connected } from '../../../../src/cli/migration/refusals.ts';
import { printable } from '../../../../src/lib/printable.ts';
import { type Answers, RecordedApi, refusal } from '../../../harness/clients/recorded-api.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { valueOrError } from '../../../harness/results.ts';

let api: RecordedApi | undefined;

afterEach(async () => {
  await api?.close();
  api = undefined;
});

/** RabbitMQ 3.10.8 gave the answers. */
async function brokerWith(answers: Answers): Promise<OtherBroker> {
  api = await RecordedApi.open(answers);
  return valueOrError(OtherBroker.at('amqp://admin:s3cret@127.0.0.1', `http://127.0.0.1:${api.port}`)) as OtherBroker;
}

const ROW = { vhost: '/', type: 'classic', auto_delete: false, exclusive: false, durable: true, arguments: {} };

it('a queue whose node is down has an unknown number of messages', async () => {
  const other = await brokerWith({
    '/overview': { rabbitmq_version: '3.10.8', disable_stats: false },
    '/consumers': [],
    '/queues': [
      { ...ROW, name: 'kept', node: 'rabbit@b', state: 'down' },
      { ...ROW, name: 'other', node: 'rabbit@a', state: 'running', messages: 0 },
    ],
  });
  expect((await other.queues()).map(({ name, messages }) => [name, messages])).toEqual([
    ['kept', undefined],
    ['other', 0],
  ]);
});

it('a broker that keeps no statistics says how long its queues are, and not who consumes', async () => {
  const other = await brokerWith({
    '/overview': { rabbitmq_version: '3.10.8', disable_stats: true },
    '/consumers': refusal(400, { error: 'bad_request', reason: 'Stats in management UI are disabled on this node' }),
    '/queues': [{ ...ROW, name: 'many' }],
    '/queues?disable_stats=true&enable_queue_totals=true': [{ ...ROW, name: 'many', messages: 300_000 }],
  });
  expect(await other.queues()).toMatchObject([{ name: 'many', messages: 300_000, consumers: undefined }]);
});

it('the smallest of argument and policy limits a queue', async () => {
  const other = await brokerWith({
    '/overview': {},
    '/consumers': [],
    '/queues': [
      { ...ROW, name: 'a', arguments: { 'x-max-length': 100 }, effective_policy_definition: { 'max-length': 50 } },
      { ...ROW, name: 'b', arguments: { 'x-max-length-bytes': 7 }, effective_policy_definition: {} },
      { ...ROW, name: 'c' },
    ],
  });
  expect((await other.queues()).map(({ limit }) => limit)).toEqual([
    { messages: 50, bytes: undefined },
    { messages: undefined, bytes: 7 },
    undefined,
  ]);
});

it('shovels and federation links are named with the command that ends them', async () => {
  const direct = { type: 'direct', protocol: 'Direct 0-9-1', user: 'none', vhost: '/' };
  const link = { connection_name: 'Federation link (upstream: the other, policy: fed)' };
  const other = await brokerWith({
    '/parameters': [
      { vhost: 'shop', component: 'shovel', name: 'mine', value: {} },
      { vhost: '/', component: 'federation-upstream', name: 'the other', value: {} },
    ],
    '/connections': [
      { ...direct, client_properties: { connection_name: 'Shovel mine' } },
      { ...direct, client_properties: link },
      { type: 'network', user: 'guest', vhost: 'up', peer_host: '10.0.0.1', peer_port: 5, client_properties: link },
      // A shovel of another broker, and one that is defined in a file.
      { ...direct, client_properties: { connection_name: 'Shovel static' } },
      { type: 'network', user: 'app', vhost: '/', peer_host: '10.0.0.2', peer_port: 6, client_properties: {} },
    ],
  });
  const federation = "rabbitmqctl clear_parameter -p / federation-upstream 'the other'";
  expect(await other.clients(undefined)).toEqual([
    { text: 'Shovel mine', endedBy: 'rabbitmqctl clear_parameter -p shop shovel mine' },
    { text: link.connection_name, endedBy: federation },
    { text: link.connection_name, endedBy: federation },
    { text: 'Shovel static' },
    { text: "user 'app' from 10.0.0.2:6" },
  ]);
});

it('the commands that end shovels can be copied from the message', async () => {
  const row = { type: 'direct', protocol: 'Direct 0-9-1', user: 'none', vhost: '/' };
  const other = await brokerWith({
    '/parameters': ['a', 'b'].map(name => ({ vhost: '/', component: 'shovel', name, value: {} })),
    '/connections': ['a', 'b'].map(name => ({ ...row, client_properties: { connection_name: `Shovel ${name}` } })),
  });
  expect(printable((await connected(other, { vhost: undefined }))!)).toMatch(
    /: rabbitmqctl clear_parameter -p \/ shovel a; rabbitmqctl clear_parameter -p \/ shovel b$/,
  );
});

it('without statistics connections of the login of the move are its bridges', async () => {
  const row = { vhost: '/', node: 'rabbit@a' };
  const other = await brokerWith({
    '/parameters': [{ vhost: '/', component: 'shovel', name: 'mine', value: {} }],
    '/connections': [
      { ...row, name: '10.0.0.1:45668 -> 10.0.0.9:5672', user: 'admin' },
      { ...row, name: '10.0.0.2:45668 -> 10.0.0.9:5672', user: 'app' },
      { ...row, name: '<rabbit@a.1797911674.907.0>', user: 'none' },
    ],
  });
  expect(await other.clients(undefined)).toEqual([
    { text: "user 'app' from 10.0.0.2:45668" },
    { text: '<rabbit@a.1797911674.907.0>', endedBy: 'rabbitmqctl clear_parameter -p / shovel mine' },
  ]);
});

it.each([
  [
    'not_authorized',
    'Login failed',
    /user 'admin' cannot log in at .*\(Login failed\): check the name and the password/,
  ],
  ['not_authorised', 'Not administrator user', /user 'admin' is no administrator/],
  ['not_authorised', 'Not management user', /user 'admin' is no administrator/],
])('tells a wrong password from a missing tag: %s, %s', async (error, reason, sentence) => {
  const other = await brokerWith({ '/overview': refusal(401, { error, reason }) });
  await expect(other.overview()).rejects.toThrow(sentence);
  await expect(other.overview()).rejects.not.toThrow(/s3cret/);
});

it('the HTTP API is trusted by the authority that the URI names, also where clients do without TLS', async () => {
  const certificates = new Certificates();
  api = await RecordedApi.open({ '/overview': { rabbitmq_version: '3.10.8' } }, certificates.tls);
  const url = `https://127.0.0.1:${api.port}`;
  const file = `?cacertfile=${certificates.tls.authorityFile}`;
  for (const uri of [`amqps://a:b@127.0.0.1${file}`, `amqp://a:b@127.0.0.1${file}`]) {
    expect(await (valueOrError(OtherBroker.at(uri, url)) as OtherBroker).overview()).toEqual({
      rabbitmq_version: '3.10.8',
    });
  }
  const stranger = valueOrError(OtherBroker.at('amqps://a:b@127.0.0.1', url)) as OtherBroker;
  await expect(stranger.overview()).rejects.toThrow(/no answer from https:.*: name the file with its authority/);
  const lost = valueOrError(OtherBroker.at('amqps://a:b@127.0.0.1?cacertfile=/nowhere', url)) as OtherBroker;
  await expect(lost.overview()).rejects.toThrow("cannot read '/nowhere': ENOENT");
  certificates.remove();
});

it('the URI of a known broker says which cluster is meant, once', () => {
  const other = valueOrError(OtherBroker.at('amqps://a:b@h/shop?verify=verify_none', undefined)) as OtherBroker;
  const known = other.of({ id: 'id-1', name: 'rabbit@old' }).of({ id: 'id-2', name: 'rabbit@old & new' });
  expect(known.uri).toBe('amqps://a:b@h/shop?verify=verify_none&cluster_id=id-2&cluster_name=rabbit%40old%20%26%20new');
  expect(known.address.cluster).toEqual({ id: 'id-2', name: 'rabbit@old & new' });
  expect([known.vhost, known.uriOf('a/b')]).toEqual([
    'shop',
    'amqps://a:b@h/a%2Fb?verify=verify_none&cluster_id=id-2&cluster_name=rabbit%40old%20%26%20new',
  ]);
});
