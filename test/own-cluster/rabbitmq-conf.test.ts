import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect as connectPlain, type Server, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { type ChannelModel, connect } from 'amqplib';
import { SignJWT } from 'jose';
import { generate } from 'mqtt-packet';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ThrowAwayAuthority } from '../../src/cli/server/throw-away-authority.ts';
import type { PortName } from '../../src/node/config/client-ports.ts';
import { ConfSettings } from '../../src/node/config/conf-settings.ts';
import { convertRabbitmqConf } from '../../src/node/config/rabbitmq-conf.ts';
import { Key } from '../../src/protocols/stream/spec.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { CONNECT, RawMqttClient } from '../harness/clients/mqtt-client.ts';
import { RheaClient } from '../harness/clients/rhea-client.ts';
import { RawStompClient } from '../harness/clients/stomp-client.ts';
import { frame, list, login, map, string, u32 } from '../harness/clients/stream-client.ts';
import { nowMs } from '../harness/nodes/certificates.ts';
import { ConfiguredNode } from '../harness/nodes/configured-node.ts';
import { SmallDirectory } from '../harness/nodes/small-directory.ts';
import { ALL_SCOPES, TokenIssuer } from '../harness/nodes/token-issuer.ts';
import { eventually } from '../harness/waiting.ts';

/*
 * The effect of each key of rabbitmq.conf that a node follows, as clients see it. A test names its lines, and the tests of one node share
 * its file. The last test fails if the conversion reads a key that no test has.
 */

const [HERE, ELSEWHERE] = ['127.0.0.1', '127.0.0.2'];
const MIB = 1024 * 1024;
const PEOPLE = 'ou=people,dc=example';
const VALID = { fromMs: nowMs() - 86_400_000, days: 30 };

const root = new ThrowAwayAuthority('root', VALID.fromMs, 30);
const upper = new ThrowAwayAuthority('upper', VALID.fromMs, 30, root);
const lower = new ThrowAwayAuthority('lower', VALID.fromMs, 30, upper);
const ofServer = root.issue({ subject: { CN: 'node' }, hosts: [HERE, ELSEWHERE], ...VALID });

/** The options of a client with the certificate of `ada`, issued by the first of these authorities. */
function issuedBy(...chain: readonly ThrowAwayAuthority[]): ConnectionOptions {
  const { key, certificate } = chain[0]!.issue({ subject: { CN: 'nobody' }, hosts: ['ada'], ...VALID });
  return { ca: root.certificate, key, cert: [certificate, ...chain.map(one => one.certificate)].join('') };
}

/** Sends bytes, and returns the beginning of the answer. Empty if the connection ends without one. */
function answerOn(socket: Socket, request: string | Uint8Array): Promise<string> {
  return new Promise<string>(resolve => {
    socket.on('error', () => {}).once('close', () => resolve(''));
    socket.once('data', chunk => resolve(chunk.toString('latin1'))).write(request);
  }).finally(() => socket.destroy());
}

const GET = 'GET / HTTP/1.0\r\n\r\n';
const upgrade = (path: string): string =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==\r\n\r\n`;
const NAMELESS = { mqtt: generate(CONNECT as never), stomp: 'CONNECT\naccept-version:1.2\n\n\0' };
const ACCEPTED = ' \x02\0\0';

function isOpen(port: number, host: string): Promise<boolean> {
  const socket = connectPlain(port, host);
  return succeeds(once(socket, 'connect')).finally(() => socket.destroy());
}

const succeeds = (promise: Promise<unknown>): Promise<boolean> => promise.then(Boolean, () => false);

/** The node of the tests that are running. */
let node: ConfiguredNode;
let issuer: TokenIssuer;
let directory: SmallDirectory;
/** The ports of the directory and of the issuer's keys, behind TLS. */
const secured = { directory: 0, keys: 0 };
const servers: Server[] = [];

beforeAll(async () => {
  issuer = await TokenIssuer.start();
  directory = await SmallDirectory.start(ofServer);
  for (const name of ['dc=example', PEOPLE, 'ou=groups,dc=example']) directory.put(name);
  directory.put('cn=reader,dc=example', {}, 'reads');
  directory.put(`uid=ada,${PEOPLE}`, { uid: ['ada'] }, 'of the directory');
  directory.put('cn=staff,ou=groups,dc=example', { member: [`uid=ada,${PEOPLE}`] });
  directory.needsLogin = true;
  const keys = await (await fetch(`${issuer.url}/keys`)).text();
  const own = { key: ofServer.key, cert: ofServer.certificate };
  const relay = createTlsServer(own, socket => {
    const plain = connectPlain(directory.port, HERE).on('error', () => {});
    socket
      .on('error', () => {})
      .pipe(plain)
      .pipe(socket);
  });
  servers.push(
    relay,
    createHttpsServer(own, (_, response) => response.end(keys)),
  );
  await Promise.all(servers.map(server => once(server.listen(0, HERE), 'listening')));
  [secured.directory, secured.keys] = servers.map(server => (server.address() as AddressInfo).port) as [number, number];
});

afterAll(async () => {
  for (const server of servers) server.close();
  await Promise.all([issuer.close(), directory.close()]);
});

type Lines = Readonly<Record<string, string | number | boolean | (() => string | number)>>;
type Effect = readonly [lines: Lines, check: () => Promise<void> | void];
const tested = new Set<string>();

/** Starts a node with the lines of all effects, and checks each. */
function withFile(title: string, open: readonly PortName[], effects: readonly Effect[], settings = {}): void {
  const lines = effects.flatMap(([one]) => Object.entries(one));
  for (const [key] of lines) tested.add(key);
  describe(title, () => {
    beforeAll(async () => {
      node = await ConfiguredNode.create();
      const text = lines.map(([key, value]) => `${key} = ${typeof value === 'function' ? value() : value}\n`).join('');
      expect(await node.start(text, open, settings), node.log).toBe(true);
      expect(node.log).not.toMatch(/is ignored|no effect/);
    });
    afterAll(() => node.remove());
    for (const [one, check] of effects) it(Object.keys(one).join(', '), check);
  });
}

const port = (name: PortName) => () => node.ports[name];
const authorityFile = (): string => node.write('root.pem', root.certificate);
const http = (login = 'guest:guest') => new HttpTestClient(node.ports.management, login);
const facts = async () => (await http().get<Record<string, number>[]>('/api/nodes'))[0]!;
const plainly = (name: PortName, request: string | Uint8Array) =>
  answerOn(connectPlain(node.ports[name], HERE), request);

async function amqp(username = 'guest', password = 'guest', more = {}, socket = {}): Promise<ChannelModel> {
  const connection = await connect({ hostname: HERE, port: node.ports.amqp, username, password, ...more }, socket);
  return connection.on('error', () => {});
}
const logsIn = (...login: Parameters<typeof amqp>) =>
  succeeds(amqp(...login).then(one => one.close().then(() => true)));
const userOf = async (token: string) => (await http(`:${token}`).ask('GET', '/api/whoami')).json;

async function channel(vhost = '/') {
  const opened = await (await amqp('guest', 'guest', { vhost })).createConfirmChannel();
  return opened.on('error', () => {});
}

const AMQP: Effect = [
  { 'listeners.tcp.1': port('amqp') },
  async () => expect(await isOpen(node.ports.amqp, HERE)).toBe(true),
];
const HTTP: Effect = [
  { 'management.tcp.port': port('management') },
  async () => expect((await http().ask('GET', '/')).status).toBe(200),
];

/** A port that is open only at another address than that of the node. */
const elsewhere = (name: PortName, lines: Lines): Effect => [
  lines,
  async () =>
    expect([await isOpen(node.ports[name], HERE), await isOpen(node.ports[name], ELSEWHERE)]).toEqual([false, true]),
];
const apart = (section: string, name: PortName) =>
  elsewhere(name, { [`${section}.ip`]: ELSEWHERE, [`${section}.port`]: port(name) });
const together = (key: string, name: PortName) => elsewhere(name, { [key]: () => `${ELSEWHERE}:${node.ports[name]}` });

function definitions(key: string): Effect {
  const vhosts = ['/', 'things'];
  const users = ['guest', 'ada', 'bob'];
  const text = JSON.stringify({
    vhosts: vhosts.map(name => ({ name })),
    users: users.map(name => ({ name, password: name, tags: 'administrator' })),
    permissions: vhosts.flatMap(vhost =>
      users.map(user => ({ user, vhost, configure: '.*', write: '.*', read: '.*' })),
    ),
    exchanges: [{ vhost: 'things', name: 'devices', type: 'topic' }],
  });
  return [
    { [key]: () => node.write('first.json', text) },
    async () => expect(await logsIn('bob', 'bob', { vhost: 'things' })).toBe(true),
  ];
}

/** The options of TLS in this section, which is the only one of its file. */
function tls(section: string, name: PortName): Effect[] {
  const open = (options: ConnectionOptions) => connectTls({ host: ELSEWHERE, port: node.ports[name], ...options });
  const isServed = async (options: ConnectionOptions) => (await answerOn(open(options), GET)) !== '';
  const key = createPrivateKey(ofServer.key).export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase: 'sesame',
  });
  const effects: Effect[] = [
    [
      {
        certfile: () => node.write('node.pem', ofServer.certificate),
        keyfile: () => node.write('node.key', String(key)),
        password: 'sesame',
      },
      async () => expect(await isServed(issuedBy(root))).toBe(true),
    ],
    [
      { cacertfile: authorityFile, verify: 'verify_peer', fail_if_no_peer_cert: true },
      async () => {
        expect(await isServed({ ca: root.certificate })).toBe(false);
        expect(await isServed(issuedBy(new ThrowAwayAuthority('root', VALID.fromMs, 30)))).toBe(false);
      },
    ],
    [
      { depth: 1 },
      async () => {
        const first = open(issuedBy(upper));
        const ticket = once(first, 'session');
        expect(await answerOn(first, GET)).not.toBe('');
        expect(await isServed({ ...issuedBy(upper), session: (await ticket)[0] })).toBe(true);
        expect(await isServed(issuedBy(lower, upper))).toBe(false);
      },
    ],
    [
      { 'versions.1': 'tlsv1.3' },
      async () => expect(await isServed({ ...issuedBy(root), maxVersion: 'TLSv1.2' })).toBe(false),
    ],
    [
      { 'ciphers.1': 'TLS_AES_128_GCM_SHA256' },
      async () => expect(await isServed({ ...issuedBy(root), ciphers: 'TLS_AES_256_GCM_SHA384' })).toBe(false),
    ],
  ];
  return effects.map(([lines, check]) => [
    Object.fromEntries(Object.entries(lines).map(([word, value]) => [`${section}.${word}`, value])),
    check,
  ]);
}

const certified = (name: PortName, request: string | Uint8Array) =>
  answerOn(connectTls({ host: ELSEWHERE, port: node.ports[name], ...issuedBy(root) }), request);
const hasConnection = (fields: object) =>
  expect
    .poll(() => http().get('/api/connections'), { timeout: 30_000 })
    .toContainEqual(expect.objectContaining(fields));

withFile(
  'the protocols',
  ['amqp', 'management', 'metrics', 'mqtt', 'stomp', 'mqttWeb', 'stompWeb', 'stompWebTls'],
  [
    AMQP,
    HTTP,
    definitions('load_definitions'),
    apart('web_stomp.ssl', 'stompWebTls'),
    ...tls('web_stomp.ssl', 'stompWebTls'),
    [
      {
        'mqtt.listeners.tcp.1': port('mqtt'),
        'mqtt.vhost': 'things',
        anonymous_login_user: 'ada',
        anonymous_login_pass: 'ada',
      },
      async () => {
        const clients = [
          await RawMqttClient.enter(node.ports.mqtt),
          await RheaClient.connect(node.ports.amqp, { username: undefined, password: undefined } as never),
        ] as const;
        await hasConnection({ protocol: 'MQTT 3.1.1', user: 'ada', vhost: 'things' });
        await hasConnection({ protocol: 'AMQP 1-0', user: 'ada' });
        clients[0].drop();
        await clients[1].close();
      },
    ],
    [
      { 'mqtt.exchange': 'devices', 'mqtt.prefetch': 2, 'mqtt.max_session_expiry_interval_seconds': 604_800 },
      async () => {
        const device = await RawMqttClient.enter(node.ports.mqtt, { clientId: 'till', clean: false });
        device.send({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: 'meter\n', qos: 1 }] });
        await device.next('suback');
        for (const messageId of [1, 2, 3])
          device.send({ cmd: 'publish', topic: 'meter\n', payload: 'x', qos: 1, messageId });
        const path = '/api/queues/things/mqtt-subscription-tillqos1';
        const wanted = { messages_ready: 1, messages_unacknowledged: 2, arguments: { 'x-expires': 604_800_000 } };
        await expect.poll(() => http().get(path), { timeout: 30_000 }).toMatchObject(wanted);
        expect(await http().get(`${path}/bindings`)).toContainEqual(expect.objectContaining({ source: 'devices' }));
        device.drop();
      },
    ],
    [
      {
        'stomp.listeners.tcp.1': port('stomp'),
        'stomp.default_user': 'bob',
        'stomp.default_pass': 'bob',
        'stomp.default_vhost': 'things',
      },
      async () => {
        const client = await RawStompClient.open(node.ports.stomp);
        client.write(NAMELESS.stomp);
        await hasConnection({ protocol: 'STOMP 1.2', user: 'bob', vhost: 'things' });
        client.drop();
      },
    ],
    [{ 'stomp.trailing_lf': false }, async () => expect((await plainly('stomp', NAMELESS.stomp)).at(-1)).toBe('\0')],
    [
      { 'stomp.default_nack_requeue': false },
      async () => {
        const one = await channel();
        await one.assertQueue('failed');
        await one.assertQueue('jobs', { deadLetterExchange: '', deadLetterRoutingKey: 'failed' });
        one.sendToQueue('jobs', Buffer.from('job'));
        const client = await RawStompClient.enter(node.ports.stomp);
        client.send('SUBSCRIBE', { id: 1, destination: '/amq/queue/jobs', ack: 'client-individual' });
        client.send('NACK', { id: (await client.next('MESSAGE')).headers.ack });
        await eventually('the dead letter', () => one.get('failed'));
        client.drop();
      },
    ],
    ...(['mqtt', 'stomp'] as const).map(
      (name): Effect => [
        { [`web_${name}.tcp.port`]: port(`${name}Web`), [`web_${name}.ws_path`]: '/socket' },
        async () => {
          const statusOf = async (path: string) => (await plainly(`${name}Web`, upgrade(path))).split(' ')[1];
          expect(await Promise.all(['/socket', '/ws', '/other'].map(statusOf))).toEqual(['101', '101', '400']);
        },
      ],
    ),
    [
      { 'management.path_prefix': '/broker/' },
      async () => {
        for (const path of ['/broker/api/vhosts/%2F', '/broker/', '/api/overview'])
          expect((await http().ask('GET', path)).status).toBe(200);
        expect((await http().ask('GET', '/broker')).headers.get('location')).toBe('./broker/');
      },
    ],
    [
      { 'management.login_session_timeout': 5 },
      async () => {
        const { headers } = await http('').ask(
          'POST',
          '/api/warren/session',
          { username: 'ada', password: 'ada' },
          { 'x-warren-page': '1' },
        );
        expect(headers.get('set-cookie')).toContain('Max-Age=300;');
      },
    ],
    [
      {
        'prometheus.tcp.port': port('metrics'),
        'prometheus.path': '/numbers',
        'prometheus.return_per_object_metrics': true,
      },
      async () => {
        await (await channel()).assertQueue('counted');
        for (const path of ['/numbers', '/metrics']) {
          const { text } = await new HttpTestClient(node.ports.metrics).ask('GET', path);
          expect(text).toMatch(/^rabbitmq_queue_messages\{.*queue="counted"/m);
          expect(text).toMatch(/^rabbitmq_queues \d/m);
          const types = text.match(/^# TYPE .*/gm)!;
          expect(types).toEqual([...new Set(types)]);
        }
      },
    ],
    [
      { default_queue_type: 'quorum' },
      async () => {
        await (await channel()).assertQueue('typed');
        expect(await http().get('/api/queues/%2F/typed')).toMatchObject({ type: 'quorum' });
        expect(await http().get('/api/vhosts/%2F')).toMatchObject({ default_queue_type: 'quorum' });
      },
    ],
  ],
);

withFile(
  'the limits',
  ['amqp', 'management', 'mqttWebTls', 'metrics', 'mqttWeb', 'stompWeb', 'mqtt'],
  [
    AMQP,
    HTTP,
    definitions('definitions.local.path'),
    apart('web_mqtt.ssl', 'mqttWebTls'),
    apart('prometheus.tcp', 'metrics'),
    apart('web_mqtt.tcp', 'mqttWeb'),
    apart('web_stomp.tcp', 'stompWeb'),
    ...tls('web_mqtt.ssl', 'mqttWebTls'),
    [
      { channel_max: 9, frame_max: 16_384, heartbeat: 600 },
      async () => {
        const opened = await amqp('guest', 'guest', { heartbeat: 900 });
        expect(opened.connection).toMatchObject({ channelMax: 9, frameMax: 16_384, heartbeat: 600 });
        await opened.close();
      },
    ],
    [
      { initial_frame_max: 16_384 },
      async () => {
        const padded = (bytes: number) =>
          logsIn('guest', 'guest', {}, { clientProperties: { pad: 'x'.repeat(bytes) } });
        expect([await padded(12_000), await padded(20_000)]).toEqual([true, false]);
      },
    ],
    [
      {
        total_memory_available_override_value: '512MiB',
        'vm_memory_high_watermark.relative': 0.75,
        'disk_free_limit.absolute': '1MB',
        connection_max: 77,
      },
      async () =>
        expect(await facts()).toMatchObject({ mem_limit: 384 * MIB, disk_free_limit: 1e6, sockets_total: 77 }),
    ],
    [
      { max_message_size: 33 * MIB },
      async () => {
        expect(node.log).toContain('is more than a sixteenth of the memory');
        const one = await channel();
        const closed = once(one, 'error');
        one.publish('', 'nowhere', Buffer.alloc(33 * MIB));
        await one.waitForConfirms();
        one.publish('', 'nowhere', Buffer.alloc(33 * MIB + 1));
        expect(String(await closed)).toContain(`max size ${33 * MIB}`);
      },
    ],
    [
      { consumer_timeout: 100 },
      async () => {
        const one = await channel();
        const closed = once(one, 'error');
        await one.assertQueue('slow');
        await one.consume('slow', () => {});
        one.sendToQueue('slow', Buffer.from('job'));
        expect(String(await closed)).toContain('100 ms');
      },
    ],
    [
      // The user needs no `anonymous_login_pass`.
      { 'mqtt.listeners.tcp.1': port('mqtt'), anonymous_login_user: 'ada' },
      async () => {
        const client = await RawMqttClient.enter(node.ports.mqtt);
        await hasConnection({ user: 'ada' });
        client.drop();
      },
    ],
    [
      { cluster_name: 'shop' },
      async () =>
        expect(await http().get('/api/cluster-name')).toMatchObject({ name: expect.stringContaining('shop') }),
    ],
    [
      { 'distribution.listener.interface': ELSEWHERE },
      async () =>
        expect([await isOpen(node.ports.cluster, HERE), await isOpen(node.ports.cluster, ELSEWHERE)]).toEqual([
          false,
          true,
        ]),
    ],
    [
      { 'log.level': 'error', 'log.console.level': 'info', 'log.console.formatter': 'json' },
      () => expect(node.log.split('\n')).toContainEqual(expect.stringMatching(/^\{.*"level":("info"|30)/)),
    ],
  ],
  { secret: 'a secret for this test only' },
);

const OAUTH = { 'auth_oauth2.resource_server_id': 'warren' };
const READER = {
  'auth_ldap.dn_lookup_bind.user_dn': 'cn=reader,dc=example',
  'auth_ldap.dn_lookup_bind.password': 'reads',
};

withFile(
  'a directory and an issuer',
  ['amqp', 'management', 'managementTls', 'metrics', 'mqttWeb', 'stompWeb'],
  [
    AMQP,
    HTTP,
    definitions('management.load_definitions'),
    apart('management.ssl', 'managementTls'),
    together('prometheus.tcp.listener', 'metrics'),
    together('web_mqtt.tcp.listener', 'mqttWeb'),
    together('web_stomp.tcp.listener', 'stompWeb'),
    ...tls('management.ssl', 'managementTls'),
    [
      {
        'auth_backends.1': 'oauth2',
        'auth_backends.2': 'internal',
        'auth_backends.3.authn': 'ldap',
        'auth_backends.3.authz': 'internal',
        'auth_ldap.servers.1': HERE,
        'auth_ldap.port': () => directory.port,
        'auth_ldap.use_starttls': true,
        'auth_ldap.ssl_options.cacertfile': authorityFile,
        'auth_ldap.dn_lookup_attribute': 'uid',
        'auth_ldap.dn_lookup_base': PEOPLE,
        ...READER,
      },
      async () => {
        expect(await logsIn('ada', 'of the directory')).toBe(true);
        expect(directory.asked).toEqual(expect.arrayContaining(['starttls', 'bind cn=reader,dc=example']));
      },
    ],
    [
      { ...OAUTH, 'auth_oauth2.issuer': () => issuer.url },
      async () =>
        expect([await logsIn('', await issuer.sign()), await logsIn('', await issuer.sign({ aud: 'other' }))]).toEqual([
          true,
          false,
        ]),
    ],
    [
      {
        'auth_oauth2.additional_scopes_key': 'roles',
        'auth_oauth2.scope_aliases.boss': 'warren.tag:management',
        'auth_oauth2.preferred_username_claims.1': 'mail',
      },
      async () =>
        expect(await userOf(await issuer.sign({ roles: ['boss'], mail: 'eve' }))).toEqual({
          name: 'eve',
          tags: ['management'],
        }),
    ],
    [
      { 'auth_oauth2.resource_server_type': 'broker' },
      async () => {
        const authorization_details = [{ type: 'broker', locations: ['cluster:warren'], actions: ['monitoring'] }];
        expect(await userOf(await issuer.sign({ authorization_details }))).toMatchObject({ tags: ['monitoring'] });
      },
    ],
    [
      { 'management.oauth_client_id': 'page', 'management.oauth_scopes': 'openid mail' },
      async () =>
        expect(await http('').get('/api/auth')).toMatchObject({ oauth_client_id: 'page', oauth_scopes: 'openid mail' }),
    ],
    [
      { 'vm_memory_high_watermark.absolute': '700MiB', 'disk_free_limit.relative': 0 },
      async () => expect(await facts()).toMatchObject({ mem_limit: 700 * MIB, disk_free_limit: 0 }),
    ],
  ],
);

const STREAM_GREETING = frame(Key.peerProperties, [u32(1), map({})]);

/** Logs in with the stream protocol, asks where a stream is, and waits until the answers contain these bytes. */
async function expectFromStreams(socket: Socket, ...wanted: readonly Buffer[]): Promise<void> {
  const answers: Buffer[] = [];
  socket.on('data', (chunk: Buffer) => answers.push(chunk));
  socket.write(STREAM_GREETING);
  socket.write(frame(Key.saslAuthenticate, [u32(2), ...login('guest', 'guest')]));
  socket.write(frame(Key.tune, [u32(0), u32(0)]));
  socket.write(frame(Key.open, [u32(3), string('/')]));
  socket.write(frame(Key.metadata, [u32(4), list([string('any')])]));
  await eventually('the answer', () => Buffer.concat(answers).includes(Buffer.concat(wanted)));
  socket.destroy();
}

withFile(
  'streams',
  ['amqp', 'stream', 'streamTls'],
  [
    AMQP,
    [
      { 'stream.listeners.tcp.1': port('stream'), 'stream.advertised_host': 'plain', 'stream.advertised_port': 7_000 },
      () => expectFromStreams(connectPlain(node.ports.stream, HERE), string('plain'), u32(7_000)),
    ],
    [
      { 'stream.frame_max': 65_536, 'stream.heartbeat': 17 },
      () => expectFromStreams(connectPlain(node.ports.stream, HERE), frame(Key.tune, [u32(65_536), u32(17)])),
    ],
    [
      {
        'ssl_options.certfile': () => node.write('node.pem', ofServer.certificate),
        'ssl_options.keyfile': () => node.write('node.key', ofServer.key),
        'stream.listeners.ssl.1': port('streamTls'),
        'stream.advertised_tls_host': 'secured',
        'stream.advertised_tls_port': 7_001,
      },
      () => {
        const socket = connectTls({ host: HERE, port: node.ports.streamTls, ca: root.certificate });
        return expectFromStreams(socket, string('secured'), u32(7_001));
      },
    ],
  ],
);

withFile(
  'events',
  ['amqp', 'management'],
  [
    AMQP,
    HTTP,
    definitions('load_definitions'),
    [
      { 'event_exchange.vhost': 'things' },
      async () => {
        const isThere = async () => succeeds((await channel('things')).checkExchange('amq.rabbitmq.event'));
        await eventually('the exchange', isThere);
      },
    ],
  ],
  { eventExchange: true },
);

const PROXIED = [
  ['stream.proxy_protocol', 'stream', STREAM_GREETING],
  ['proxy_protocol', 'amqp', GET],
  ['mqtt.proxy_protocol', 'mqtt', NAMELESS.mqtt],
  ['stomp.proxy_protocol', 'stomp', NAMELESS.stomp],
  ['web_mqtt.proxy_protocol', 'mqttWeb', GET],
  ['web_stomp.proxy_protocol', 'stompWeb', GET],
] as const;
const proxied = (name: PortName, request: string | Uint8Array, from = HERE) =>
  plainly(name, Buffer.concat([Buffer.from(`PROXY TCP4 ${from} ${HERE} 1 2\r\n`), Buffer.from(request)]));
const named = (username: string, password: string) =>
  generate({ ...CONNECT, username, password: Buffer.from(password) } as never);
const signing = generateKeyPairSync('rsa', { modulusLength: 2_048 });

withFile(
  'load balancers',
  ['amqp', 'mqtt', 'stomp', 'stream', 'mqttWeb', 'stompWeb', 'management', 'metricsTls'],
  [
    AMQP,
    HTTP,
    apart('prometheus.ssl', 'metricsTls'),
    ...tls('prometheus.ssl', 'metricsTls'),
    ...PROXIED.map(
      ([key, name, request]): Effect => [
        {
          [key]: true,
          [name.endsWith('Web')
            ? key.replace('proxy_protocol', 'tcp.port')
            : key.replace('proxy_protocol', 'listeners.tcp.1')]: port(name),
        },
        async () =>
          expect([await plainly(name, request), await proxied(name, request)]).toEqual([
            '',
            expect.stringMatching(/./),
          ]),
      ],
    ),
    [
      { default_user: 'ada', default_pass: 'ada', default_vhost: 'shop', 'loopback_users.ada': true },
      async () => {
        expect(await proxied('mqtt', named('shop:ada', 'ada'))).toBe(ACCEPTED);
        expect(await proxied('mqtt', named('shop:ada', 'ada'), '192.0.2.1')).not.toBe(ACCEPTED);
      },
    ],
    [
      {
        'auth_backends.1': 'oauth2',
        'auth_backends.2': 'internal',
        ...OAUTH,
        'auth_oauth2.signing_keys.own': () =>
          node.write('own.pem', String(signing.publicKey.export({ type: 'spki', format: 'pem' }))),
        'auth_oauth2.algorithms.1': 'RS512',
        'auth_oauth2.verify_aud': false,
        'auth_oauth2.scope_prefix': 'api:',
      },
      async () => {
        const claims = { sub: 'eve', aud: 'other', scope: 'api:tag:management' };
        const token = (alg: string) =>
          new SignJWT(claims).setExpirationTime('1h').setProtectedHeader({ alg, kid: 'own' }).sign(signing.privateKey);
        expect(await userOf(await token('RS512'))).toEqual({ name: 'eve', tags: ['management'] });
        expect(await userOf(await token('RS256'))).not.toHaveProperty('name');
      },
    ],
  ],
);

const keysAt = (key: string): Effect => [
  {
    'auth_backends.1': 'oauth2',
    'auth_backends.2': 'internal',
    ...OAUTH,
    [key]: () => `https://${HERE}:${secured.keys}/`,
    'auth_oauth2.https.cacertfile': authorityFile,
  },
  async () => expect(await logsIn('', await issuer.sign({ scope: ALL_SCOPES }))).toBe(true),
];

withFile(
  'no listeners',
  ['amqp', 'mqtt', 'stomp', 'management'],
  [
    HTTP,
    [
      { 'listeners.tcp': 'none', 'mqtt.listeners.tcp': 'none', 'stomp.listeners.tcp': 'none' },
      async () => {
        const { listeners } = await http().get<{ listeners: { protocol: string }[] }>('/api/overview');
        expect(listeners.map(({ protocol }) => protocol)).toContain('http');
        expect(listeners.filter(({ protocol }) => /amqp|mqtt|stomp/.test(protocol))).toEqual([]);
      },
    ],
    [
      {
        'auth_backends.1': 'internal',
        'auth_backends.2.authn': 'ldap',
        'auth_backends.2.authz': 'internal',
        'auth_ldap.servers.1': HERE,
        'auth_ldap.port': () => directory.port,
        'auth_ldap.user_dn_pattern': `uid=$\{username},${PEOPLE}`,
        'auth_ldap.timeout': 100,
      },
      async () => {
        directory.fallSilent();
        await http('ada:unheard').ask('GET', '/api/whoami');
        directory.wake();
        await expect.poll(() => node.log).toContain('no answer within 0.1 s');
      },
    ],
  ],
);

withFile(
  'certificates as logins',
  ['amqp', 'amqpTls', 'mqtt', 'mqttTls', 'stompTls', 'management'],
  [
    AMQP,
    definitions('load_definitions'),
    apart('management.tcp', 'management'),
    together('listeners.ssl.1', 'amqpTls'),
    ...tls('ssl_options', 'amqpTls'),
    keysAt('auth_oauth2.jwks_uri'),
    [
      {
        'mqtt.listeners.ssl.1': () => `${ELSEWHERE}:${node.ports.mqttTls}`,
        'mqtt.listeners.tcp.1': port('mqtt'),
        'mqtt.allow_anonymous': false,
        'mqtt.ssl_cert_login': true,
        ssl_cert_login_from: 'subject_alternative_name',
        ssl_cert_login_san_type: 'dns',
        ssl_cert_login_san_index: 0,
      },
      async () => {
        expect(await certified('mqttTls', NAMELESS.mqtt)).toBe(ACCEPTED);
        expect(await plainly('mqtt', NAMELESS.mqtt)).not.toBe(ACCEPTED);
        expect(await plainly('mqtt', named('guest', 'guest'))).toBe(ACCEPTED);
      },
    ],
    [
      {
        'stomp.listeners.ssl.1': () => `${ELSEWHERE}:${node.ports.stompTls}`,
        'stomp.ssl_cert_login': false,
        'stomp.default_user': 'nobody',
      },
      async () => expect(await certified('stompTls', NAMELESS.stomp)).toMatch(/^ERROR.*user 'nobody'/s),
    ],
  ],
);

withFile(
  'the former listener of the web UI',
  ['amqp', 'managementTls'],
  [
    AMQP,
    elsewhere('managementTls', {
      'management.listener.ssl': true,
      'management.listener.ip': ELSEWHERE,
      'management.listener.port': port('managementTls'),
    }),
    ...tls('management.listener.ssl_opts', 'managementTls'),
    keysAt('auth_oauth2.jwks_url'),
    [
      {
        'auth_backends.3': 'ldap',
        'auth_ldap.servers.1': HERE,
        'auth_ldap.port': () => secured.directory,
        'auth_ldap.use_ssl': true,
        'auth_ldap.ssl_options.cacertfile': authorityFile,
        'auth_ldap.user_dn_pattern': `uid=$\{username},${PEOPLE}`,
        'auth_ldap.group_lookup_base': 'ou=groups,dc=example',
        ...READER,
      },
      async () => expect(await logsIn('ada', 'of the directory')).toBe(true),
    ],
  ],
  { ldap: { groups: { 'cn=staff,ou=groups,dc=example': 'guest' } } },
);

describe('a file that is newer than its cluster', () => {
  const text = 'trust_store.directory = /certificates\ndefault_user = ada\ndefault_pass = ada\n';
  beforeAll(async () => {
    node = await ConfiguredNode.create();
  });
  afterAll(() => node.remove());

  it('stops a node with a protection that it cannot follow, also if it has data', async () => {
    expect(await node.start('', [])).toBe(true);
    await node.stop();
    expect(await node.start(text, [])).toBe(false);
    expect(node.log).toMatch(/line 1 of .*trust_store\.directory/);
  });

  it.each(['default_pass = ada', ''])(
    "locks out neither warren nor RabbitMQ's programs with default_user: %s",
    async line => {
      await node.stop();
      const lines = `management.tcp.port = ${node.ports.management}\ndefault_user = ada\n${line}`;
      expect(await node.start(lines, ['management'])).toBe(true);
      expect(await node.run('users', 'list')).toMatch(/guest +administrator/);
      expect(await node.run('rabbitmqctl', 'list_users')).toContain('guest\t[administrator]');
      expect(await node.run('rabbitmqadmin', 'list', 'users')).toContain('administrator');
    },
  );
});

/** Keys that are read only to refuse other values, or because they change nothing. The unit tests have them. */
const WITHOUT_EFFECT =
  /^(auth_mechanisms|default_user_tags|default_permissions|ssl_options)$|\.(crl_check|honor_\w+|reuse_sessions|\w+_renegotiat\w+|log_(level|alert)|dh|dhfile|bypass_pem_cache)$/;
/** These keys share their code with the tested `SECTION.tcp.listener`. */
const OTHER_FORMS = /^management\.(tcp|listener)\.listener$|\.ssl\.listener$/;

it('each key that the conversion reads has a test of its effect', () => {
  const spies = [vi.spyOn(ConfSettings.prototype, 'take'), vi.spyOn(ConfSettings.prototype, 'takeAll')];
  convertRabbitmqConf([], { isGiven: () => false, memoryBytes: 0 });
  const read = spies.flatMap(spy => spy.mock.calls.map(([key]) => key));
  vi.restoreAllMocks();
  const isTested = (key: string): boolean =>
    tested.has(key) || [...tested].some(one => one.replace(/\.\w+$/, '') === key);
  expect(read.filter(key => !isTested(key) && !WITHOUT_EFFECT.test(key) && !OTHER_FORMS.test(key))).toEqual([]);
});
