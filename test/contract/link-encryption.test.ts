import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import { afterAll, expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../src/lib/clock.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { VERSIONS } from '../../src/lib/versions.ts';
import type { TlsConfig } from '../../src/node/config/tls-options.ts';
import { TlsIdentity } from '../../src/node/tls/identity.ts';
import { linkSecurity } from '../../src/node/tls/node-links.ts';
import { GrpcTransport } from '../../src/replication/transport/grpc-transport.ts';
import { KEY_NAME_PREFIX, SecretTls } from '../../src/replication/transport/secret-tls.ts';
import { RecordingListener } from '../harness/cluster/recording-listener.ts';
import { Certificates } from '../harness/nodes/certificates.ts';
import { CuttablePort } from '../harness/nodes/cuttable-port.ts';
import { freePort } from '../harness/nodes/free-port.ts';

const BOUNDS = { control: 65_536, log: 65_536, clients: 65_536 };
const DATA = Buffer.from('the account of a customer');
const HOST = '127.0.0.1';
const clock = new SystemClock();
const logger = { info() {}, warn() {}, error() {} };
const certificates = new Certificates();
afterAll(() => certificates.remove());

interface Choice {
  readonly mode?: TlsConfig['nodes'];
  readonly secrets?: readonly [string, string?];
  readonly newestVersion?: number;
  readonly clusterVersion?: number;
}

/** Starts a node that others reach through a relay, which records the traffic. */
async function start(nodeName: string, choice: Choice = {}) {
  const { mode = 'secret', secrets: [secret, secondSecret = ''] = ['secret'] } = choice;
  const { newestVersion = VERSIONS.v2_0_0, clusterVersion = VERSIONS.v2_0_0 } = choice;
  const [port, relay] = [await freePort(), await CuttablePort.open()];
  const address = relay.leadTo(port);
  const traffic: Buffer[] = [];
  relay.onBytes = bytes => traffic.push(bytes);
  const identity = await TlsIdentity.read({ ...certificates.files(nodeName), versionMin: '1.2' }, { clock, logger });
  if (!identity.ok) throw new Error(identity.error);
  const known = { clusterName: 'warren', clusterId: undefined, nodeId: undefined, incarnation: undefined };
  const state = { isDirectoryEmpty: false, clusterState: new Uint8Array(0), newestVersion, wallMs: 0 };
  const directoryId = `directory of ${nodeName}`;
  const listener = new RecordingListener(() => ({ nodeName, directoryId, address, ...known, ...state }));
  const security = linkSecurity(identity.value, logger, { nodes: mode }, () => clusterVersion);
  const transport = new GrpcTransport(
    { listenHosts: [HOST], listenPort: port, secret, secondSecret, bounds: BOUNDS },
    { listener, clock, random: new SeededRandom(port), security },
  );
  onTestFinished(async () => {
    identity.value.close();
    await Promise.all([transport.close(), relay.close()]);
  });
  expect(await transport.start()).toMatchObject({ ok: true });
  return { transport, listener, port, address, traffic: () => Buffer.concat(traffic) };
}

/** Links two nodes, and returns whether others can read a frame of each lane. */
async function isReadable(caller: Choice, called: Choice): Promise<boolean> {
  const [a, b] = [await start('a', caller), await start('b', called)];
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await a.listener.until(() => a.transport.link('b') !== undefined);
  for (const lane of ['control', 'log', 'clients'] as const) a.transport.link('b')!.send(lane, 1, 0, DATA);
  await b.listener.until(() => b.listener.all('frame').length === 3);
  expect([...a.listener.all('refused'), ...b.listener.all('refused')]).toEqual([]);
  return b.traffic().includes(DATA);
}

/** Passes connections on to a port, except those with TLS, which it answers like a node without TLS. */
async function withoutTls(port: number): Promise<string> {
  const server = createServer(caller =>
    caller
      .on('error', () => {})
      .once('data', (first: Buffer) => {
        if (first[0] === 0x16) return void caller.end('there is no TLS here');
        const called = connect(port, HOST).on('error', () => {});
        called.write(first);
        caller.pipe(called).pipe(caller);
      }),
  );
  const own = await freePort();
  await once(server.listen(own, HOST), 'listening');
  onTestFinished(() => void server.close());
  return `${HOST}:${own}`;
}

const MODES = ['off', 'secret', 'offered'] as const;

it.each(MODES.flatMap(a => MODES.map(b => [a, b] as const)))(
  'encrypts a link unless both nodes are off: %s calls %s',
  async (a, b) => expect(await isReadable({ mode: a }, { mode: b })).toBe(a === 'off' && b === 'off'),
);

it.each<[Required<Choice>['secrets'], Required<Choice>['secrets']]>([
  [['old', 'new'], ['old']],
  [['old', 'new'], ['new']],
  [['new'], ['old', 'new']],
  [
    ['a', 'common'],
    ['b', 'common'],
  ],
])('encrypts a link with any common secret: %j calls %j', async (a, b) =>
  expect(await isReadable({ secrets: a }, { secrets: b })).toBe(false),
);

it('takes no key from the secret where certificates are required', async () => {
  const [a, b] = [await start('a'), await start('b', { mode: 'required' })];
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await b.listener.until(() => b.listener.all('refused').length > 0);
  expect(b.listener.all('refused')[0]!.reason).toMatch(/^it uses no certificate between nodes/);
  expect(b.listener.all('connected')).toEqual([]);
});

const [UPGRADING, EARLIER] = [{ clusterVersion: 77 }, { mode: 'off', newestVersion: 77 }] as const;

it.each<[string, Choice, Choice, RegExp | undefined]>([
  ['of an earlier release during an upgrade', EARLIER, UPGRADING, undefined],
  ['to an earlier release during an upgrade', UPGRADING, EARLIER, undefined],
  ['of an earlier release after the upgrade', EARLIER, {}, /node a needs a later release/],
  ['to an earlier release after the upgrade', {}, EARLIER, /node b needs a later release/],
  ['of this release, also during an upgrade', { mode: 'off' }, UPGRADING, /prevents TLS/],
  ['to this release, also during an upgrade', UPGRADING, { mode: 'off' }, /prevents TLS/],
])('decides on a plain call %s', async (_, caller, called, refusal) => {
  const [a, b] = [await start('a', caller), await start('b', called)];
  a.transport.addPeer({ nodeName: 'b', address: await withoutTls(b.port) });
  await a.listener.until(() => a.transport.link('b') !== undefined || a.listener.all('turned-away').length > 0);
  expect(a.listener.all('turned-away')[0]?.reason).toEqual(refusal && expect.stringMatching(refusal));
});

it('tells a caller with another secret nothing but its name and the reason', async () => {
  const [a, b] = [await start('a', { secrets: ['guess'] }), await start('b')];
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await a.listener.until(() => a.listener.all('turned-away').length > 0);
  expect(a.listener.all('turned-away')[0]!.reason).toMatch(/the shared secret differs/);
  expect(b.traffic().includes('directory of b')).toBe(false);
});

it('refuses a caller that has only seen the name of the key', async () => {
  const [a, b] = [await start('a'), await start('b')];
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await a.listener.until(() => a.transport.link('b') !== undefined);
  const [identity] = new RegExp(`${KEY_NAME_PREFIX}[0-9a-f]{16}`).exec(b.traffic().toString('latin1'))!;
  const pskCallback = () => ({ identity, psk: Buffer.alloc(32) });
  const socket = connectTls({ host: HOST, port: b.port, ciphers: 'TLS_AES_128_GCM_SHA256', pskCallback });
  await expect(once(socket, 'secureConnect')).rejects.toThrow(/alert/);
});

it('takes no certificate in place of the key', async () => {
  const identity = await TlsIdentity.read({ ...certificates.files('other'), versionMin: '1.2' }, { clock, logger });
  if (!identity.ok) throw new Error(identity.error);
  const [server, port] = [createTlsServer(identity.value.options), await freePort()];
  await once(server.listen(port, HOST), 'listening');
  onTestFinished(() => {
    identity.value.close();
    server.close();
  });
  const tls = new SecretTls(['secret'], false, (_: Socket) => {});
  expect(await tls.probe({ host: HOST, port }, clock)).toEqual({ found: 'unshared' });
});

it('finds the kind of a connection whose first record arrives in pieces', async () => {
  const [b, port] = [await start('b'), await freePort()];
  const server = createServer(async caller => {
    const called = connect({ port: b.port, host: HOST, noDelay: true }).on('error', () => {});
    called.pipe(caller.on('error', () => called.destroy()));
    const [hello] = (await once(caller, 'data')) as [Buffer];
    for (let at = 0; at < hello.length; at += 3) {
      called.write(hello.subarray(at, at + 3));
      await new Promise(setImmediate);
    }
  });
  await once(server.listen(port, HOST), 'listening');
  onTestFinished(() => void server.close());
  const tls = new SecretTls(['secret'], false, () => {});
  expect(await tls.probe({ host: HOST, port }, clock)).toMatchObject({ found: 'secure' });
});

it.each(['GET / HTTP/1.1\r\nHost: warren\r\n\r\n', 'AMQP\0\0\x09\x01', 'PRI * HTTP/2.0\r\n\r\nno preface'])(
  'hangs up on %j, and goes on',
  async garbage => {
    const [a, b] = [await start('a'), await start('b')];
    const stranger = connect(b.port, HOST).on('error', () => {});
    stranger.resume().write(garbage);
    await new Promise(resolve => stranger.once('close', resolve));
    a.transport.addPeer({ nodeName: 'b', address: b.address });
    await a.listener.until(() => a.transport.link('b') !== undefined);
    expect(b.listener.all('refused')).toEqual([]);
  },
);
