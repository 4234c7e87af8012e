import { connect, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ClientListener } from '../../../../src/node/listeners/client-listener.ts';
import { listenAddresses } from '../../../../src/node/listeners/listen-addresses.ts';
import { connectionSlots } from '../../../harness/clients/connection-slots.ts';
import { freePort } from '../../../harness/nodes/free-port.ts';
import { valueOrError } from '../../../harness/results.ts';

/** `::1` of many machines without IPv6 is like the last one here: no machine has it. */
const ADDRESSES = ['127.0.0.1', '127.0.0.2', '127.0.0.1', '192.0.2.1'];

async function found(host: string, amqpHosts: readonly string[] = [], clusterHost = '') {
  const warnings: string[] = [];
  const logger = { info() {}, error() {}, warn: (_fields: object, text: string) => warnings.push(text) };
  const lookUp = async (name: string) => {
    if (name !== 'many') throw new Error('ENOTFOUND');
    return ADDRESSES.map(address => ({ address }));
  };
  return {
    addresses: valueOrError(await listenAddresses({ host, amqpHosts, clusterHost }, { logger, lookUp })),
    warnings,
  };
}

it('takes a name for all its addresses that this machine has', async () => {
  const own = ['127.0.0.1', '127.0.0.2'];
  const { addresses, warnings } = await found('many');
  expect(addresses).toEqual({ all: own, amqp: own, cluster: own });
  expect(warnings).toEqual([
    '"listen.host" names many, which also stands for 192.0.2.1; this machine has no such address, so the node listens at 127.0.0.1 and 127.0.0.2 only',
  ]);
  expect((await found('::', ['127.0.0.3', 'many'])).addresses).toEqual({
    all: ['::'],
    amqp: ['127.0.0.3', ...own],
    cluster: ['::'],
  });
  expect((await found('0.0.0.0', [], '127.0.0.1')).addresses).toMatchObject({
    all: ['0.0.0.0'],
    cluster: ['127.0.0.1'],
  });
});

it('says which name has no address', async () => {
  const remedy = "which has no address; set it to one of this machine's";
  expect((await found('nowhere')).addresses).toBe(`"listen.host" names nowhere, ${remedy}`);
  expect((await found('many', ['nowhere'])).addresses).toBe(`"listen.amqpHosts" names nowhere, ${remedy}`);
});

it('leaves out what a server at all addresses has, too', async () => {
  expect((await found('::1', ['127.0.0.3', '0.0.0.0', '::1'])).addresses).toEqual({
    all: ['::1'],
    amqp: ['0.0.0.0', '::1'],
    cluster: ['::1'],
  });
  expect((await found('::1', ['127.0.0.3', '0.0.0.0', '::1', '::'])).addresses).toMatchObject({ amqp: ['::'] });
});

it('opens a port at every address that is free, or at none if the first is not', async () => {
  const port = await freePort();
  const hosts = ['127.0.0.1', '127.0.0.2'];
  const warnings: string[] = [];
  const logger = { info() {}, warn: (_fields: object, text: string) => warnings.push(text), error() {} };
  const listener = () =>
    new ClientListener(
      { hosts, port },
      { accept: socket => socket.end('welcome'), tls: undefined, slots: connectionSlots(), logger },
    );
  const taken = createServer();
  await new Promise<void>(resolve => taken.listen(port, '127.0.0.1', resolve));
  await expect(listener().listen()).rejects.toMatchObject({ code: 'EADDRINUSE', address: '127.0.0.1' });
  await new Promise(resolve => taken.close(resolve));
  await new Promise<void>(resolve => taken.listen(port, '127.0.0.2', resolve));
  const first = listener();
  await first.listen();
  expect(first.hosts).toEqual(['127.0.0.1']);
  expect(warnings).toEqual([`port ${port} is in use at 127.0.0.2: the node listens at 127.0.0.1 only`]);
  first.close();
  await new Promise(resolve => taken.close(resolve));

  const second = listener();
  onTestFinished(() => second.close());
  expect(await second.listen()).toBe(port);
  for (const host of hosts) {
    const socket = connect(port, host);
    const welcome = await new Promise(resolve => socket.once('data', resolve));
    expect(String(welcome)).toBe('welcome');
    socket.destroy();
  }
});

it('listens on IPv6 in a pod, if the machine has it and no single address is set', async () => {
  const logger = { info() {}, error() {}, warn() {} };
  const inPod = async (host: string) =>
    valueOrError(await listenAddresses({ host, amqpHosts: [], clusterHost: '' }, { logger }, { isDualStack: true }));
  // Without a host, Node.js takes `::` if it can.
  const server = createServer().listen(0);
  const all = [(server.address() as { address: string }).address];
  server.close();
  expect(await inPod('0.0.0.0')).toEqual({ all, amqp: all, cluster: all });
  expect(await inPod('127.0.0.1')).toMatchObject({ all: ['127.0.0.1'] });
});
