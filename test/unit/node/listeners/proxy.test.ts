import { execFileSync } from 'node:child_process';
import { connect, Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { SystemClock } from '../../../../src/lib/clock.ts';
import { addressList } from '../../../../src/node/config/address-list.ts';
import { ClientListener } from '../../../../src/node/listeners/client-listener.ts';
import { clientBehind, ProxyAcceptor } from '../../../../src/node/listeners/proxy-acceptor.ts';
import { readProxyHeader } from '../../../../src/node/listeners/proxy-header.ts';
import { TlsAcceptor } from '../../../../src/node/tls/acceptor.ts';
import { TlsIdentity } from '../../../../src/node/tls/identity.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { Certificates } from '../../../harness/nodes/certificates.ts';
import { valueOrError } from '../../../harness/results.ts';

const SIGNATURE = '0d0a0d0a000d0a515549540a';
const v2 = (rest: string): Buffer => Buffer.from(SIGNATURE + rest.replaceAll(' ', ''), 'hex');
const V1_TCP4 = Buffer.from('PROXY TCP4 192.0.2.7 10.0.0.1 56324 5672\r\n');
/** With a TLV behind the addresses. */
const V2_TCP4 = v2('21 11 0010 c0000207 0a000001 dc04 1628 04000100');

it.each([
  ['version 1, IPv4', V1_TCP4, { address: '192.0.2.7', port: 56_324 }],
  ['version 1, IPv6', Buffer.from('PROXY TCP6 2001:db8::1 ::1 9 5672\r\n'), { address: '2001:db8::1', port: 9 }],
  ['version 1, unknown', Buffer.from('PROXY UNKNOWN whatever this is\r\n'), undefined],
  ['version 2, IPv4', V2_TCP4, { address: '192.0.2.7', port: 56_324 }],
  [
    'version 2, IPv6',
    v2(`21 21 0024 20010db8${'0'.repeat(22)}01 ${'0'.repeat(31)}1 0009 1628`),
    { address: '2001:db8::1', port: 9 },
  ],
  ['version 2, of the balancer itself', v2('20 00 0000'), undefined],
  ['version 2, a local socket', v2(`21 31 00d8 ${'00'.repeat(216)}`), undefined],
])('reads who is behind a balancer: %s', (_, header, client) => {
  const followed = Buffer.concat([header, Buffer.from('AMQP')]);
  expect(readProxyHeader(followed)).toEqual({ found: 'header', bytes: header.length, client });
  for (let length = 1; length < header.length; length++) {
    expect(readProxyHeader(header.subarray(0, length))).toEqual({ found: 'part' });
  }
});

it.each([
  Buffer.from('AMQP\0\0\x09\x01'),
  Buffer.from('PROXY TCP4 192.0.2.700 10.0.0.1 1 2\r\n'),
  Buffer.from('PROXY TCP4 192.0.2.7 10.0.0.1\r\n'),
  Buffer.from(`PROXY ${'x'.repeat(200)}\r\n`),
  v2('31 11 000c'),
  v2('21 11 ffff'),
  v2('21 11 0004 c0000207'),
])('takes nothing else for a header (%#)', bytes => {
  expect(readProxyHeader(bytes)).toEqual({ found: 'nothing' });
});

it('knows balancers by address and network', () => {
  const list = addressList(['10.0.0.0/8', '192.0.2.1', '2001:db8::/32'])!;
  expect(['10.1.2.3', '192.0.2.1', '192.0.2.2'].map(address => list.check(address, 'ipv4'))).toEqual([
    true,
    true,
    false,
  ]);
  expect(list.check('2001:db8::7', 'ipv6')).toBe(true);
  expect(list.check('::ffff:10.1.2.3', 'ipv6')).toBe(true);
  for (const wrong of ['balancer', '10.0.0.0/33', '10.0.0.0/', '10.0.0.0/x'])
    expect(addressList([wrong])).toBeUndefined();
});

/** A port that says from whom it is called, and what came. */
async function listen(balancers: readonly string[], { hasTls = false, isRequired = true } = {}) {
  const warnings: string[] = [];
  const logger = { info() {}, warn: (_: object, text: string) => warnings.push(text), error() {} };
  const clock = new SystemClock();
  const certificates = new Certificates();
  const identity = valueOrError(
    await TlsIdentity.read({ ...certificates.tls, versionMin: '1.2' }, { clock, logger }),
  ) as TlsIdentity;
  const accepted: (string | undefined)[] = [];
  const accept = (socket: Socket): void => {
    accepted.push(socket.remoteAddress);
    socket.on('error', () => {});
    socket.on('data', chunk => socket.end(`${socket.remoteAddress} ${socket.remotePort} ${chunk}`));
  };
  const listener = new ClientListener(
    { hosts: ['127.0.0.1'], port: 0 },
    {
      accept,
      balancers: new ProxyAcceptor({ balancers: addressList(balancers)!, isRequired }, { clock, logger }),
      tls: hasTls ? new TlsAcceptor({ certificates: 'none' }, { identity, logger }) : undefined,
      slots: connectionSlots(),
      logger,
    },
  );
  onTestFinished(() => {
    listener.close();
    identity.close();
    certificates.remove();
  });
  return { port: await listener.listen(), warnings, accepted, ca: certificates.authority };
}

const answer = (socket: Socket): Promise<string> =>
  new Promise(resolve => {
    let text = '';
    socket.on('data', chunk => {
      text += chunk;
    });
    socket.on('error', () => {});
    socket.on('close', () => resolve(text));
  });

it('shows protocols the client, whatever pieces the header comes in', async () => {
  const { port } = await listen(['127.0.0.1']);
  for (const cut of [1, 20, V1_TCP4.length]) {
    const socket = connect(port, '127.0.0.1').setNoDelay();
    socket.write(V1_TCP4.subarray(0, cut), () =>
      socket.write(Buffer.concat([V1_TCP4.subarray(cut), Buffer.from('hello')])),
    );
    expect(await answer(socket)).toBe('192.0.2.7 56324 hello');
  }
});

it('shows them the client behind TLS', async () => {
  const { port, ca } = await listen(['127.0.0.1'], { hasTls: true });
  const socket = connect(port, '127.0.0.1', () => {
    socket.write(V2_TCP4);
    const secured = connectTls({ socket, ca, servername: 'localhost' }, () => secured.write('hello'));
    void answer(secured).then(text => answered(text));
  });
  let answered: (text: string) => void = () => {};
  expect(await new Promise(resolve => (answered = resolve))).toBe('192.0.2.7 56324 hello');
});

it('believes no other client, and requires the header of those that it believes', async () => {
  const strange = await listen(['10.0.0.0/8']);
  const first = connect(strange.port, '127.0.0.1');
  const own = new Promise(resolve => first.once('connect', () => resolve(first.localPort)));
  first.write(V1_TCP4);
  expect(await answer(first)).toBe(`127.0.0.1 ${await own} ${V1_TCP4}`);
  const known = await listen(['127.0.0.1']);
  const second = connect(known.port, '127.0.0.1');
  second.write('hello');
  expect(await answer(second)).toBe('');
  expect(known.warnings).toEqual([expect.stringContaining('it sends no PROXY header')]);
});

it.each([false, true])('serves connections with and without an optional header; TLS: %s', async hasTls => {
  const { port, ca, warnings } = await listen(['127.0.0.1'], { hasTls, isRequired: false });
  const ask = (header: Buffer): Promise<string> => {
    const socket = connect(port, '127.0.0.1');
    return new Promise(resolve =>
      socket.write(header, () => {
        const client = hasTls ? connectTls({ socket, ca, servername: 'localhost' }) : socket;
        client.write('PROPFIND');
        resolve(answer(client));
      }),
    );
  };
  expect(await ask(V2_TCP4)).toBe('192.0.2.7 56324 PROPFIND');
  expect(await ask(Buffer.alloc(0))).toMatch(/^0\.0\.0\.0 \d+ PROPFIND$/);
  expect(warnings).toEqual([]);
});

it.each([
  ['10.0.0.1', '192.0.2.7', '192.0.2.7'],
  ['10.0.0.1', undefined, '10.0.0.1'],
  ['10.0.0.1', '127.0.0.1', '10.0.0.1'],
  ['10.0.0.1', '::1', '10.0.0.1'],
  ['10.0.0.1', '::ffff:127.0.0.1', '10.0.0.1'],
  ['127.0.0.2', '127.0.0.1', '127.0.0.1'],
  ['127.0.0.2', undefined, '0.0.0.0'],
  ['::ffff:127.0.0.1', undefined, '0.0.0.0'],
  ['::1', undefined, '0.0.0.0'],
])('gives loopback addresses only to clients on this machine: balancer %s names %s', (balancer, named, wanted) => {
  const client = named === undefined ? undefined : { address: named, port: 2 };
  expect(clientBehind({ address: balancer, port: 1 }, client).address).toBe(wanted);
});

it('logs a client that ends a TLS handshake, but no health check of the balancer', async () => {
  const { port, warnings } = await listen(['127.0.0.1'], { hasTls: true });
  for (const header of [v2('20 00 0000'), Buffer.from('PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\n'), V2_TCP4]) {
    const socket = connect(port, '127.0.0.1');
    // The beginning of a record of TLS.
    socket.end(Buffer.concat([header, Buffer.from('160301', 'hex')]));
    await answer(socket);
  }
  await expect.poll(() => warnings).toEqual([expect.stringContaining('it ended the TLS handshake')]);
});

it('logs no health check that resets its connection to a TLS port', async () => {
  const { port, warnings } = await listen(['10.0.0.0/8'], { hasTls: true });
  const failHandshake = () => answer(connect(port, '127.0.0.1').end('no TLS at all'));
  const check = connect(port, '127.0.0.1');
  // Connections are accepted in their order.
  await failHandshake();
  check.resetAndDestroy();
  await failHandshake();
  await expect.poll(() => warnings).toEqual([expect.any(String), warnings[0]]);
});

it('passes no health check to a protocol that was reset before it was accepted', async () => {
  const { port, warnings, accepted } = await listen(['127.0.0.1']);
  // This process accepts nothing while it waits for the other one.
  const check = `const socket = net.connect(${port}, '127.0.0.1');
    socket.write('PROXY UNKNOWN\\r\\n', () => socket.resetAndDestroy());`;
  execFileSync(process.execPath, ['-e', check]);
  const next = connect(port, '127.0.0.1');
  next.write(Buffer.concat([V1_TCP4, Buffer.from('hello')]));
  await answer(next);
  expect(accepted).not.toContain(undefined);
  expect(warnings).toEqual([]);
});

it('reads a header whose parts have all arrived before it looks', async () => {
  const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '127.0.0.1' });
  onTestFinished(() => void socket.destroy());
  for (const byte of V1_TCP4) socket.push(Buffer.of(byte));
  const acceptor = new ProxyAcceptor(
    { balancers: addressList(['127.0.0.1'])!, isRequired: true },
    { clock: new SystemClock(), logger: { info() {}, warn() {}, error() {} } },
  );
  expect(await new Promise(known => acceptor.admit(socket, known))).toEqual({ address: '192.0.2.7', port: 56_324 });
});
