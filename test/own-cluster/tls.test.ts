import { type ConnectionOptions, connect as connectTls } from 'node:tls';
import { connect, type GetMessage } from 'amqplib';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { KeyAndCertificate } from '../../src/cli/server/throw-away-authority.ts';
import { HttpTestClient } from '../harness/clients/http-client.ts';
import { Certificates, nowMs } from '../harness/nodes/certificates.ts';
import { runHere } from '../harness/nodes/run-warren.ts';
import { RunningCluster } from '../harness/nodes/running-cluster.ts';
import { eventually } from '../harness/waiting.ts';

const DAY_MS = 86_400_000;

let certificates: Certificates;
let cluster: RunningCluster;

beforeAll(async () => {
  certificates = new Certificates();
  const listen = { amqpPort: 'off', amqpTlsPort: 0, grpcTlsPort: 0, mqttTlsPort: 0, managementTlsPort: 0 };
  cluster = await RunningCluster.start(1, { tls: certificates.tls, listen });
});

afterAll(async () => {
  await cluster.stop();
  certificates.remove();
});

/** Returns the TLS version of the connection, or the reason why there is none. */
function tryTls(options: ConnectionOptions = {}): Promise<string> {
  const { amqpTls } = cluster.ports[0]!;
  return new Promise(resolve => {
    const socket = connectTls({ port: amqpTls, host: 'localhost', ca: certificates.authority, ...options }, () => {
      // A server that does not like the certificate says so after the handshake of TLS 1.3.
      socket.write('AMQP\0\0\x09\x01');
      socket.once('data', () => {
        resolve(socket.getProtocol()!);
        socket.destroy();
      });
    });
    socket.on('error', (error: NodeJS.ErrnoException) => resolve(error.code ?? error.message));
    socket.on('close', () => resolve('closed'));
  });
}

it('serves AMQP clients with TLS 1.2 and 1.3, and has no port without TLS if that is off', async () => {
  const { amqp, amqpTls } = cluster.ports[0]!;
  expect(amqp).toBeUndefined();
  const client = await connect(`amqps://guest:guest@localhost:${amqpTls}`, { ca: [certificates.authority] });
  const channel = await client.createConfirmChannel();
  await channel.assertQueue('secured');
  channel.sendToQueue('secured', Buffer.alloc(300_000, 7));
  await channel.waitForConfirms();
  const message = await channel.get('secured', { noAck: true });
  expect((message as GetMessage).content.equals(Buffer.alloc(300_000, 7))).toBe(true);
  await client.close();
  expect(await tryTls({ maxVersion: 'TLSv1.2' })).toBe('TLSv1.2');
  expect(await tryTls()).toBe('TLSv1.3');
});

it('tells the command line which name to expect', async () => {
  const address = ['--address', `tls://127.0.0.1:${cluster.ports[0]!.grpcTls}`];
  const expecting = (name: string) =>
    runHere(['users', 'list', ...address, '--authority', certificates.tls.authorityFile, '--server-name', name]);
  expect(await expecting('localhost')).toMatchObject({ code: 0 });
  expect(await expecting('other.example')).toMatchObject({ code: 1, error: expect.stringMatching(/not for other/) });
});

it('is reached by a shovel that trusts its authority, and by no other', async () => {
  const { amqpTls, management } = cluster.ports[0]!;
  const http = new HttpTestClient(management);
  const uri = `amqps://guest:guest@localhost:${amqpTls}`;
  const trusting = `${uri}?cacertfile=${encodeURIComponent(certificates.tls.authorityFile)}`;
  for (const [destination, state, reason] of [
    [uri, 'starting', /certificate/],
    [trusting, 'running', /^$/],
  ] as const) {
    const value = { 'src-uri': 'amqp://', 'src-queue': 'a', 'dest-uri': destination, 'dest-queue': 'b' };
    await http.ask('PUT', '/api/parameters/shovel/%2F/tls', { value });
    await eventually(`the shovel to be ${state}`, async () => {
      const [row] = await http.get<readonly { readonly state: string; readonly reason?: string }[]>('/api/shovels');
      return row?.state === state && reason.test(row.reason ?? '');
    });
  }
  await http.ask('DELETE', '/api/parameters/shovel/%2F/tls');
});

it('refuses old versions and bad certificates, and says why in its log', async () => {
  const show = (wish: object, from = certificates): ConnectionOptions => {
    const { certificate, key } = from.issue(wish);
    return { cert: certificate, key };
  };
  expect(await tryTls(show({}))).toBe('TLSv1.3');

  const strangers = new Certificates();
  const old = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' } as const;
  const refused: [ConnectionOptions, string][] = [
    [old, 'it speaks a version of TLS that is too old'],
    [show({ fromMs: nowMs() - 3 * DAY_MS, days: 2 }), 'its certificate has expired'],
    [show({ fromMs: nowMs() + DAY_MS }), 'its certificate is not valid yet'],
    [show({}, strangers), 'its certificate is of an unknown authority'],
    [show({ purposes: ['server'] }), 'its certificate is for another purpose (extended key usage)'],
    [{ ca: strangers.authority }, "it ended the TLS handshake; perhaps it does not accept this node's certificate"],
    [{ servername: 'elsewhere' }, "it ended the TLS handshake; perhaps it does not accept this node's certificate"],
  ];
  strangers.remove();
  for (const [options, reason] of refused) {
    const before = cluster.warnings.length;
    expect(await tryTls(options)).not.toMatch(/^TLS/);
    await expect.poll(() => cluster.warnings.slice(before)).toEqual([`connection refused: ${reason}`]);
  }
});

it('lets clients in as the user that their certificate names', async () => {
  const { amqpTls } = cluster.ports[0]!;
  const enter = (credentials?: KeyAndCertificate) => {
    const shown = credentials && { cert: credentials.certificate, key: credentials.key };
    const proof = { response: () => Buffer.alloc(0), mechanism: 'EXTERNAL' };
    const options = { ca: [certificates.authority], ...shown, credentials: proof };
    return connect({ protocol: 'amqps', hostname: 'localhost', port: amqpTls! }, options);
  };
  const subject = { O: 'Acme, Inc.', CN: 'worker' };
  const before = cluster.warnings.length;
  await expect(enter(certificates.issue({ subject }))).rejects.toThrow(/ACCESS_REFUSED.*EXTERNAL/);
  await expect(enter()).rejects.toThrow(/ACCESS_REFUSED.*EXTERNAL/);
  expect(cluster.warnings.slice(before)).toEqual([
    String.raw`login refused: user 'CN=worker,O=Acme\, Inc.' - invalid credentials`,
    String.raw`ACCESS_REFUSED - user 'CN=worker,O=Acme\, Inc.' - invalid credentials`,
    'login refused: the client sent no certificate',
    'ACCESS_REFUSED - the client sent no certificate',
  ]);
  const user = String.raw`CN=worker,O=Acme\, Inc.`;
  await cluster.administration().putUser({ user, password: 'none', tags: [] });
  await cluster.administration().setPermissions({ user, vhost: '/', configure: '', write: '', read: '' });
  await (await enter(certificates.issue({ subject }))).close();
});

it('serves every other protocol with TLS, too', async () => {
  const { grpcTls, managementTls, mqttTls } = cluster.ports[0]!;
  const say = (port: number, protocol: string, text: string | Buffer): Promise<Buffer> =>
    new Promise((resolve, reject) => {
      const options = { port, host: 'localhost', ca: certificates.authority, ALPNProtocols: [protocol] };
      const socket = connectTls(options, () => socket.write(text));
      socket.on('error', reject);
      socket.once('data', (answer: Buffer) => {
        expect(socket.alpnProtocol || protocol).toBe(protocol);
        resolve(answer);
        socket.destroy();
      });
    });
  const request = 'GET /api/overview HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic Z3Vlc3Q6Z3Vlc3Q=\r\n\r\n';
  expect(String(await say(managementTls!, 'http/1.1', request))).toMatch(/^HTTP\/1.1 200 OK/);
  // CONNECT with a clean session as guest, and CONNACK: accepted.
  const greeting = Buffer.from('\x10\x1b\0\x04MQTT\x04\xc2\0\x3c\0\x01c\0\x05guest\0\x05guest', 'latin1');
  expect([...(await say(mqttTls!, 'mqtt', greeting))]).toEqual([0x20, 2, 0, 0]);
  // HTTP/2 begins with a frame of settings.
  expect((await say(grpcTls!, 'h2', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'))[3]).toBe(4);
});

it('takes new certificate files while it runs', async () => {
  const nameOf = (): Promise<string> =>
    new Promise((resolve, reject) => {
      const { amqpTls } = cluster.ports[0]!;
      const socket = connectTls({ port: amqpTls, host: 'localhost', ca: certificates.authority }, () => {
        resolve(String(socket.getPeerCertificate().subject.CN));
        socket.destroy();
      });
      socket.on('error', reject);
    });
  expect(await nameOf()).toBe('node');
  certificates.files('node', { subject: { CN: 'renewed' } });
  await expect.poll(nameOf).toBe('renewed');
});
