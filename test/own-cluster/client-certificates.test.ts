import { once } from 'node:events';
import { request } from 'node:https';
import { connect as connectTls } from 'node:tls';
import { create } from '@bufbuild/protobuf';
import { Client, credentials as grpcCredentials, type ServiceError } from '@grpc/grpc-js';
import { Client as StompClient } from '@stomp/stompjs';
import { connectAsync } from 'mqtt';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { WebSocket } from 'ws';
import { AdminClient } from '../../src/cli/lib/admin-client.ts';
import type { KeyAndCertificate } from '../../src/cli/server/throw-away-authority.ts';
import { connect } from '../../src/client/client.ts';
import { grpcMethod, METHODS } from '../../src/grpc-wire/service-methods.ts';
import { Certificates, nowMs } from '../harness/nodes/certificates.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';

const DAY_MS = 86_400_000;

/** Clients that name no user, on the machine itself, where guest may come in: the certificate says who they are. */
let certificates: Certificates;
let cluster: RunningCluster;

beforeAll(async () => {
  certificates = new Certificates();
  const listen = {
    grpcTlsPort: 0,
    mqttTlsPort: 0,
    mqttWebTlsPort: 0,
    stompTlsPort: 0,
    stompWebTlsPort: 0,
    managementTlsPort: 0,
  };
  const tls = { ...certificates.tls, clientCertificates: 'required', userFrom: 'dns', clientKeyUsage: 'any' };
  cluster = await RunningCluster.start(1, { tls, listen });
  const administration = cluster.administration();
  for (const [user, tag] of [
    ['device', 'management'],
    ['boss', 'administrator'],
  ] as const) {
    await administration.putUser({ user, password: 'none', tags: [tag] });
    await administration.setPermissions({ user, vhost: '/', configure: '', write: '.*', read: '.*' });
  }
});

afterAll(async () => {
  await cluster.stop();
  certificates.remove();
});

const named = (name: string): KeyAndCertificate => certificates.issue({ hosts: [name] });
const nameless = (): KeyAndCertificate => certificates.issue();
const shown = ({ certificate, key }: KeyAndCertificate) => ({ ca: certificates.authority, cert: certificate, key });
const ports = () => cluster.ports[0]!;

/** The answer of the HTTP API, as status and JSON. */
function ask(
  path: string,
  certificate: KeyAndCertificate,
  authorization?: string,
): Promise<readonly [number, unknown]> {
  return new Promise((resolve, reject) => {
    const options = { host: 'localhost', port: ports().managementTls, path, ...shown(certificate) };
    const headers = authorization === undefined ? {} : { authorization };
    request({ ...options, headers }, response => {
      let text = '';
      response.on('data', chunk => (text += chunk));
      response.on('end', () => resolve([response.statusCode!, JSON.parse(text)]));
    })
      .on('error', reject)
      .end();
  });
}

type Open = { readonly close: () => Promise<unknown> };
/** Rejects if the node does not let the client in. */
const CLIENTS: Readonly<Record<string, (certificate: KeyAndCertificate, user?: string) => Promise<Open>>> = {
  async MQTT(certificate, user) {
    const login = user === undefined ? {} : { username: user, password: user };
    const url = `mqtts://localhost:${ports().mqttTls}`;
    const client = await connectAsync(url, { ...shown(certificate), ...login, reconnectPeriod: 0 });
    return { close: () => client.endAsync() };
  },
  async 'MQTT over WebSocket'(certificate, user) {
    const login = user === undefined ? {} : { username: user, password: user };
    const url = `wss://localhost:${ports().mqttWebTls}/ws`;
    const client = await connectAsync(url, { wsOptions: shown(certificate), ...login, reconnectPeriod: 0 });
    return { close: () => client.endAsync() };
  },
  async STOMP(certificate, user) {
    const socket = connectTls({ host: 'localhost', port: ports().stompTls, ...shown(certificate) });
    await once(socket, 'secureConnect');
    const login = user === undefined ? '' : `login:${user}\npasscode:${user}\n`;
    socket.write(`CONNECT\naccept-version:1.2\nhost:/\n${login}\n\0`);
    const [answer] = await once(socket, 'data');
    if (!String(answer).startsWith('CONNECTED')) throw new Error(String(answer));
    return { close: async () => socket.destroy() };
  },
  async 'STOMP over WebSocket'(certificate, user) {
    const client = new StompClient({
      webSocketFactory: () =>
        new WebSocket(`wss://localhost:${ports().stompWebTls}/ws`, 'v12.stomp', shown(certificate)),
      connectHeaders: { host: '/', ...(user === undefined ? {} : { login: user, passcode: user }) },
      reconnectDelay: 0,
    });
    await new Promise<void>((resolve, reject) => {
      client.onConnect = () => resolve();
      client.onStompError = ({ headers, body }) => reject(new Error(`${headers.message}: ${body}`));
      client.activate();
    });
    return { close: () => client.deactivate() };
  },
};

/** Users of connections, by protocol, as an operator sees them. */
async function connected(protocol: string): Promise<readonly string[]> {
  const [, rows] = await ask('/api/connections', named('boss'));
  return (rows as { user: string; protocol: string }[])
    .filter(row => row.protocol.startsWith(protocol))
    .map(row => row.user);
}

it.each(Object.entries(CLIENTS))(
  'over %s the name of the certificate counts, unless the client names a user',
  async (name, open) => {
    const protocol = name.split(' ')[0]!;
    for (const [user, expected] of [
      [undefined, 'device'],
      ['guest', 'guest'],
    ] as const) {
      const client = await open(named('device'), user);
      await expect.poll(() => connected(protocol)).toEqual([expected]);
      await client.close();
      await expect.poll(() => connected(protocol)).toEqual([]);
    }
    await expect(open(named('stranger'))).rejects.toThrow(
      /Bad username or password|Access refused for user 'stranger'/,
    );
    await expect(open(nameless())).rejects.toThrow(/Bad username or password|certificate has no dns/);
  },
);

it('tells the HTTP API who asks, unless a header does', async () => {
  const guest = `Basic ${Buffer.from('guest:guest').toString('base64')}`;
  expect(await ask('/api/whoami', named('device'))).toEqual([200, { name: 'device', tags: ['management'] }]);
  expect(await ask('/api/whoami', named('device'), guest)).toMatchObject([200, { name: 'guest' }]);
  const refused = [401, { error: 'not_authorized', reason: 'Login failed' }];
  expect(await ask('/api/whoami', named('stranger'))).toEqual(refused);
  expect(await ask('/api/whoami', nameless())).toEqual(refused);
});

it('tells gRPC who calls, unless the metadata do', async () => {
  const declare = grpcMethod<(typeof METHODS)['declareQueue']>(METHODS.declareQueue);
  const refusalOf = ({ certificate, key }: KeyAndCertificate): Promise<string> => {
    const secure = grpcCredentials.createSsl(
      ...([certificates.authority, key, certificate].map(Buffer.from) as [Buffer, Buffer, Buffer]),
    );
    const client = new Client(`localhost:${ports().grpcTls}`, secure);
    return new Promise(resolve => {
      const queue = create(METHODS.declareQueue.input, { name: 'q', durable: true });
      client.makeUnaryRequest(
        declare.path,
        declare.requestSerialize,
        declare.responseDeserialize,
        queue,
        (error: ServiceError | null) => {
          resolve(error?.details ?? 'done');
          client.close();
        },
      );
    });
  };
  expect(await refusalOf(named('device'))).toBe("access to queue 'q' in vhost '/' refused for user 'device'");
  expect(await refusalOf(named('stranger'))).toBe('wrong user or password');
  expect(await refusalOf(nameless())).toBe('wrong user or password');
});

it('lets warren-client check an IP address, and name the remedy for an unknown authority', async () => {
  const { certificate: cert, key } = named('device');
  const [address, tls] = [`127.0.0.1:${ports().grpcTls}`, { ca: certificates.authority, cert, key }];
  await (await connect(address, { tls })).close();
  const faultWith = (given: object): Promise<unknown> =>
    connect(address, { tls: given, timeoutMs: 300, onError() {} }).then(warren => warren.close(), String);
  await expect.poll(() => faultWith({ ...tls, serverName: '127.0.0.2' })).toContain('does not match');
  await expect.poll(() => faultWith({ cert, key })).toContain('pass its certificate as tls.ca');
});

it('tells our own programs apart that name no user', async () => {
  const { grpcTls } = ports();
  const { certificate: cert, key } = named('device');
  const warren = await connect(`localhost:${grpcTls}`, { tls: { ca: certificates.authority, cert, key } });
  await expect(warren.queue('q')).rejects.toThrow(/refused for user 'device'/);
  await warren.close();
  const statusAs = async (name: string): Promise<string> => {
    const files = certificates.files(name, { hosts: [name] });
    const { authorityFile, certificateFile, keyFile } = files;
    const flags = { address: `tls://localhost:${grpcTls}`, authority: authorityFile, certificate: certificateFile };
    const client = await AdminClient.connect(new Map(Object.entries({ ...flags, 'tls-key': keyFile })));
    const { shards } = await client.call('getStatus', {}).finally(() => client.close());
    return `${shards.length} shards`;
  };
  expect(await statusAs('boss')).toMatch(/^\d+ shards$/);
  await expect(statusAs('stranger')).rejects.toThrow('wrong user or password');
});

it('takes certificates for other purposes, but of its own authority alone', async () => {
  const enter = (credentials: KeyAndCertificate, chain = ''): Promise<string> =>
    ask('/api/whoami', { ...credentials, certificate: credentials.certificate + chain }).then(
      ([, answer]) => (answer as { readonly name: string }).name,
      () => 'refused',
    );
  const wish = { hosts: ['device'], purposes: ['server', 'mail'] } as const;
  expect(await enter(certificates.issue(wish))).toBe('device');
  // OpenSSL finds nothing wrong with these but their purpose, too, or nothing that it tells.
  const strangers = new Certificates();
  strangers.remove();
  expect(await enter(strangers.issue(wish))).toBe('refused');
  expect(await enter(strangers.issue(wish), strangers.authority)).toBe('refused');
  expect(await enter(certificates.issue({ ...wish, fromMs: nowMs() - 2 * DAY_MS, days: 1 }))).toBe('refused');
});

// py-amqp and Proton choose EXTERNAL whenever it is offered, also if they have a password.
it('logs no client in by its certificate with userFrom none', async () => {
  const tls = { ...certificates.tls, clientCertificates: 'required', userFrom: 'none' };
  const other = await RunningCluster.start(1, {
    tls,
    listen: { amqpTlsPort: 0, grpcTlsPort: 0, managementTlsPort: 0 },
  });
  try {
    const { amqpTls, grpcTls, managementTls } = other.ports[0]!;
    const guest = shown(certificates.issue({ subject: { CN: 'guest' } }));
    const answerTo = async (port: number | undefined, text: string, end: string): Promise<string> => {
      const socket = connectTls({ host: 'localhost', port, ...guest });
      socket.write(text, 'latin1');
      let answer = '';
      for await (const chunk of socket) {
        answer += chunk.toString('latin1');
        if (answer.includes(end)) break;
      }
      return answer;
    };
    await other.administration().putUser({ user: 'CN=guest', password: 'none', tags: ['administrator'] });
    await other.administration().setPermissions({ user: 'CN=guest', vhost: '/', configure: '.*', write: '', read: '' });
    expect(await answerTo(amqpTls, 'AMQP\0\0\x09\x01', 'en_US')).toContain('PLAIN AMQPLAIN\0');
    const offered = await answerTo(amqpTls, 'AMQP\x03\x01\0\0', 'ANONYMOUS');
    expect(offered.match(/[A-Z]*(PLAIN|EXTERNAL)/g)).toEqual(['PLAIN', 'AMQPLAIN']);
    const whoami = 'GET /api/whoami HTTP/1.1\r\nhost: localhost\r\n\r\n';
    expect(await answerTo(managementTls, whoami, '\r\n')).toMatch(/^HTTP\/1.1 401/);
    const declare = async (login: { user?: string; password?: string }): Promise<void> => {
      const warren = await connect(`localhost:${grpcTls}`, { tls: guest, ...login });
      await warren.queue('q').finally(() => warren.close());
    };
    await expect(declare({})).rejects.toThrow(/user|password/);
    await declare({ user: 'guest', password: 'guest' });
  } finally {
    await other.stop();
  }
});
