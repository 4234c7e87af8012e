import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { CertificateRequest } from '../../src/cli/server/throw-away-authority.ts';
import { SystemClock } from '../../src/lib/clock.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { parseConfig } from '../../src/node/config/config.ts';
import { TlsIdentity } from '../../src/node/tls/identity.ts';
import { linkSecurity } from '../../src/node/tls/node-links.ts';
import { checkedHost } from '../../src/node/tls/peer-check.ts';
import { GrpcTransport } from '../../src/replication/transport/grpc-transport.ts';
import type { TransportListener } from '../../src/replication/transport/transport.ts';
import { RecordingListener } from '../harness/cluster/recording-listener.ts';
import { Certificates, nowMs } from '../harness/nodes/certificates.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { transportContract } from './transport.contract.ts';

const MEBIBYTE = 1024 * 1024;
const BOUNDS = { control: MEBIBYTE, log: 64 * MEBIBYTE, clients: 64 * MEBIBYTE };
const DAY_MS = 86_400_000;

type Mode = 'off' | 'offered' | 'required';

let certificates: Certificates;
/** Log lines of the called sides. */
let warnings: string[] = [];
const opened: { close(): unknown }[] = [];

beforeAll(() => {
  certificates = new Certificates();
});

afterAll(() => certificates.remove());

afterEach(async () => {
  for (const one of opened.splice(0)) await one.close();
  warnings = [];
});

async function transportAt(
  port: number,
  listener: TransportListener,
  nodes: Mode,
  { secret = 'secret', name = 'node', request = {} as Partial<CertificateRequest> } = {},
): Promise<GrpcTransport> {
  const clock = new SystemClock();
  const logger = { info() {}, warn: (_: object, text: string) => warnings.push(text), error() {} };
  const config = {
    ...certificates.files(name, request),
    versionMin: '1.2',
    clientCertificates: 'none',
    clientKeyUsage: 'client',
    userFrom: 'dns',
    nodes,
  } as const;
  const identity = await TlsIdentity.read(config, { clock, logger: { ...logger, warn() {} } });
  if (!identity.ok) throw new Error(identity.error);
  opened.push(identity.value);
  return new GrpcTransport(
    { listenHosts: ['127.0.0.1'], listenPort: port, secret, bounds: BOUNDS },
    {
      listener,
      clock,
      random: new SeededRandom(port),
      security: linkSecurity(identity.value, logger, config, () => 1, 'localhost'),
    },
  );
}

transportContract('the transport over gRPC with TLS', async () => {
  const ports = new Map<string, number>();
  return {
    async transport(place, secret, listener) {
      const port = ports.get(place) ?? (await freePort());
      ports.set(place, port);
      return { transport: await transportAt(port, listener, 'required', { secret }), address: `127.0.0.1:${port}` };
    },
    async close() {},
  };
});

async function start(name: string, nodes: Mode, request: Partial<CertificateRequest> = {}, host = '127.0.0.1') {
  const port = await freePort();
  const address = `${host}:${port}`;
  const known = { clusterName: 'warren', clusterId: undefined, nodeId: undefined, incarnation: undefined };
  const state = { isDirectoryEmpty: false, clusterState: new Uint8Array(0), newestVersion: 1, wallMs: 0 };
  const listener = new RecordingListener(() => ({ nodeName: name, directoryId: name, address, ...known, ...state }));
  const transport = await transportAt(port, listener, nodes, { name, request });
  opened.push(transport);
  expect(await transport.start()).toMatchObject({ ok: true });
  return { transport, listener, address };
}

it.each([
  ['offered', 'off'],
  ['off', 'offered'],
  ['offered', 'offered'],
  ['offered', 'required'],
  ['required', 'offered'],
] as const)('links nodes while a cluster goes over to TLS: %s and %s', async (first, second) => {
  const a = await start('a', first);
  const b = await start('b', second);
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  b.transport.addPeer({ nodeName: 'a', address: a.address });
  await a.listener.until(() => a.transport.link('b') !== undefined);
  await b.listener.until(() => b.transport.link('a') !== undefined);
  expect([...a.listener.all('refused'), ...b.listener.all('refused')]).toEqual([]);
});

it.each([
  ['a node without certificates', 'off', {}, /^no TLS with 127\.0\.0\.1:\d+: it uses no certificate between nodes/],
  ['an ended certificate', 'required', { fromMs: nowMs() - 3 * DAY_MS, days: 1 }, /: its certificate has expired$/],
  [
    'a wrong name',
    'required',
    { hosts: ['elsewhere'] },
    /: its certificate is for DNS:elsewhere, not for 127\.0\.0\.1$/,
  ],
] as const)('refuses %s, says why, and goes on trying', async (_, nodes, request, reason) => {
  const a = await start('a', 'required');
  const b = await start('b', nodes, request);
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await a.listener.until(() => a.listener.all('refused').length > 0);
  expect(a.listener.all('refused')).toMatchObject([{ peer: 'b', reason: expect.stringMatching(reason) }]);
  expect(a.listener.all('turned-away')).toEqual([]);
});

it('links nodes whose certificates have only their full names', async () => {
  const a = await start('a', 'required', { hosts: ['localhost.corp.example'] }, 'localhost');
  const b = await start('b', 'required', { hosts: ['*.corp.example'] }, 'localhost');
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  b.transport.addPeer({ nodeName: 'a', address: a.address });
  await b.listener.until(() => b.transport.link('a') !== undefined);
  expect([...a.listener.all('refused'), ...b.listener.all('refused')]).toEqual([]);
});

it('refuses callers whose certificate is not theirs', async () => {
  const a = await start('a', 'required', { hosts: ['elsewhere'] });
  const b = await start('b', 'required');
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await b.listener.until(() => b.listener.all('refused').length > 0);
  expect(b.listener.all('refused')).toMatchObject([
    { peer: 'a', reason: "node 'a': its certificate is for DNS:elsewhere, not for 127.0.0.1" },
  ]);
});

it('refuses callers whose certificate has ended', async () => {
  const a = await start('a', 'required', { fromMs: nowMs() - 3 * DAY_MS, days: 1 });
  const b = await start('b', 'required');
  a.transport.addPeer({ nodeName: 'b', address: b.address });
  await a.listener.until(() => a.listener.all('refused').length > 0);
  expect(a.listener.all('refused')[0]!.reason).toMatch(/it does not accept this node's certificate/);
  expect(warnings).toContain('connection refused: its certificate has expired');
});

it('lets a standby start whose peers open all links, at another address than its own', async () => {
  const primary = await start('b', 'required');
  const standby = await start('c', 'required', { hosts: ['127.0.0.1'] }, 'localhost');
  const address = standby.address.replace('localhost', '127.0.0.1');
  standby.transport.addPeer({ nodeName: 'b', address: primary.address, isConfigured: true });
  primary.transport.addPeer({ nodeName: 'c', address, isConfigured: true });
  await primary.listener.until(() => primary.transport.link('c') !== undefined);
  await standby.listener.until(() => standby.transport.link('b') !== undefined);

  const hostOf = (nodeName: string, isStandby: boolean): string | undefined => {
    const listen = { clusterAddress: standby.address };
    const tls = { ...certificates.tls, nodes: 'required' };
    const others = { peers: `b=${primary.address}`, secret: 'sixteen characters' };
    const parsed = parseConfig({ nodeName, standby: isStandby, listen, tls, ...others }, {});
    return parsed.ok ? checkedHost(parsed.value) : parsed.error;
  };
  expect([hostOf('c', true), hostOf('a', true), hostOf('c', false)]).toEqual([undefined, 'localhost', 'localhost']);
});
