import { connect, createServer } from 'node:net';
import { Client, credentials, Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { SystemClock } from '../../src/lib/clock.ts';
import { SeededRandom } from '../../src/lib/random.ts';
import { GrpcTransport } from '../../src/replication/transport/grpc-transport.ts';
import { readMessages, streamBelow, widenReceiveWindow } from '../../src/replication/transport/http2-stream.ts';
import { LANE_METHODS } from '../../src/replication/transport/node-service.ts';
import { WIDE_WINDOW_BYTES } from '../../src/replication/transport/receive-window.ts';
import { RecordingListener } from '../harness/cluster/recording-listener.ts';
import { ManualClock } from '../harness/manual-clock.ts';
import { freePort } from '../harness/nodes/free-port.ts';
import { type TransportHarness, transportContract } from './transport.contract.ts';

const MEBIBYTE = 1024 * 1024;
const BOUNDS = { control: MEBIBYTE, log: 64 * MEBIBYTE, clients: 64 * MEBIBYTE };
const security = { mode: 'secret', clusterVersion: () => 1 } as const;

async function makeHarness(): Promise<TransportHarness> {
  const ports = new Map<string, number>();
  return {
    async transport(place, secret, listener) {
      const port = ports.get(place) ?? (await freePort());
      ports.set(place, port);
      const transport = new GrpcTransport(
        { listenHosts: ['127.0.0.1'], listenPort: port, secret, bounds: BOUNDS },
        { listener, clock: new SystemClock(), random: new SeededRandom(port), security },
      );
      return { transport, address: `127.0.0.1:${port}` };
    },
    async close() {},
  };
}

transportContract('the transport over gRPC', makeHarness);

const opened: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of opened.splice(0)) await one.close();
});

it('says which port is in use when it cannot listen', async () => {
  const taken = createServer();
  opened.push(taken);
  const port = await freePort();
  await new Promise<void>(resolve => taken.listen(port, '127.0.0.1', resolve));
  const listener = new RecordingListener(() => {
    throw new Error('not asked');
  });
  const transport = new GrpcTransport(
    { listenHosts: ['127.0.0.1', '127.0.0.2'], listenPort: port, secret: 'secret', bounds: BOUNDS },
    { listener, clock: new SystemClock(), random: new SeededRandom(1), security },
  );
  opened.push(transport);
  expect(await transport.start()).toEqual({
    ok: false,
    error: { code: 'port-in-use', text: `port ${port} of 127.0.0.1 is in use by another process` },
  });
});

it('keeps few connections that no node is behind, for a short time, and those of nodes', async () => {
  const clock = new ManualClock();
  const start = async (
    nodeName: string,
  ): Promise<{ transport: GrpcTransport; port: number; heard: RecordingListener }> => {
    const port = await freePort();
    const address = `127.0.0.1:${port}`;
    const known = { clusterName: 'warren', clusterId: undefined, nodeId: undefined, incarnation: undefined };
    const state = { isDirectoryEmpty: false, clusterState: new Uint8Array(0), newestVersion: 1, wallMs: 0 };
    const heard = new RecordingListener(() => ({ nodeName, directoryId: nodeName, address, ...known, ...state }));
    const transport = new GrpcTransport(
      { listenHosts: ['127.0.0.1'], listenPort: port, secret: 'secret', bounds: BOUNDS },
      { listener: heard, clock, random: new SeededRandom(port), security },
    );
    opened.push(transport);
    await transport.start();
    return { transport, port, heard };
  };
  const [a, b] = [await start('a'), await start('b')];
  const link = async (): Promise<void> => {
    b.transport.addPeer({ nodeName: 'a', address: `127.0.0.1:${a.port}` });
    await a.heard.until(() => a.transport.link('b') !== undefined);
    await b.heard.until(() => b.transport.link('a') !== undefined);
  };
  let closed = 0;
  for (let i = 0; i < 30; i++) {
    const socket = connect(a.port, '127.0.0.1').resume();
    socket.on('error', () => {});
    socket.on('close', () => closed++);
    opened.push({ close: () => socket.destroy() });
  }
  await expect.poll(() => closed).toBe(30 - 16);
  await link();
  clock.advance(10_000);
  await expect.poll(() => closed).toBe(30);
  expect([...a.heard.all('disconnected'), ...b.heard.all('disconnected')]).toEqual([]);
  expect(a.transport.link('b')).toBeDefined();
});

describe('a peer whose name has several addresses', () => {
  const nobody = '127.0.0.9';

  async function start(name: string, port: number, addresses: readonly string[], named = `127.0.0.1:${port}`) {
    const listener = new RecordingListener(() => ({
      nodeName: name,
      directoryId: `of ${name}`,
      clusterName: 'warren',
      clusterId: undefined,
      nodeId: undefined,
      incarnation: undefined,
      isDirectoryEmpty: true,
      newestVersion: 1,
      wallMs: 0,
      address: named,
      clusterState: new Uint8Array(0),
    }));
    const transport = new GrpcTransport(
      { listenHosts: ['127.0.0.1'], listenPort: port, secret: 'secret', bounds: BOUNDS },
      { listener, clock: new SystemClock(), random: new SeededRandom(1), security, lookUp: async () => addresses },
    );
    opened.push(transport);
    expect(await transport.start()).toMatchObject({ ok: true });
    return { transport, listener };
  }

  it('is linked by the one at which it listens, also when another program listens at the first', async () => {
    const port = await freePort();
    const other = createServer(socket => socket.end('220 this is no broker\r\n').on('error', () => {}));
    opened.push(other);
    await new Promise<void>(resolve => other.listen(port, '127.0.0.8', resolve));
    await start('b', port, []);
    const { transport, listener } = await start('a', await freePort(), [nobody, '127.0.0.8', '127.0.0.1']);
    transport.addPeer({ nodeName: 'b', address: `b.example:${port}` });
    await listener.until(() => listener.all('connected').length === 1);
  });

  it('is linked again at its configured address, although it names another one', async () => {
    const port = await freePort();
    await start('b', port, [], `${nobody}:${port}`);
    const { transport, listener } = await start('a', await freePort(), []);
    transport.addPeer({ nodeName: 'b', address: `127.0.0.1:${port}`, isConfigured: true });
    await listener.until(() => listener.all('connected').length === 1);
    transport.link('b')!.end('the line has broken');
    await listener.until(() => listener.all('connected').length === 2);
  });

  it('is awaited while its name leads to another node, or to the caller itself', async () => {
    const [own, other] = [await freePort(), await freePort()];
    await start('c', other, []);
    const { transport, listener } = await start('a', own, ['127.0.0.1']);
    transport.addPeer({ nodeName: 'b', address: `b.example:${other}` });
    transport.addPeer({ nodeName: 'd', address: `d.example:${own}` });
    await listener.until(() => listener.all('unreached').length === 2);
    expect(
      listener
        .all('unreached')
        .map(({ reason }) => reason)
        .sort(),
    ).toEqual([
      `the name b.example leads to node 'c' at 127.0.0.1:${other}`,
      `the name d.example leads to node 'a' at 127.0.0.1:${own}`,
    ]);
  });

  it('is named with all that was tried when none leads to it, and so is a name without addresses', async () => {
    const port = await freePort();
    const { transport, listener } = await start('a', await freePort(), [nobody, '127.0.0.1']);
    transport.addPeer({ nodeName: 'b', address: `b.example:${port}` });
    await listener.until(() => listener.all('unreached').length === 1);
    const { reason } = listener.all('unreached')[0]!;
    expect(reason).toBe(
      [nobody, '127.0.0.1'].map(host => `${host}:${port} refuses connections: nothing listens there`).join('; '),
    );
    const nameless = await start('c', await freePort(), []);
    nameless.transport.addPeer({ nodeName: 'b', address: `b.example:${port}` });
    await nameless.listener.until(() => nameless.listener.all('unreached').length === 1);
    expect(nameless.listener.all('unreached')[0]!.reason).toBe('the name b.example has no address');
  });
});

it('passes by the layers of this grpc-js at both ends of a call, in order', async () => {
  const { path, requestSerialize, requestDeserialize } = LANE_METHODS.log;
  const server = new Server();
  const widened = new Promise<boolean>(resolve => {
    const handler = (call: ServerDuplexStream<Buffer, Buffer>): void => {
      resolve(widenReceiveWindow(call, 1024 * 1024));
      for (let i = 0; i < 5; i++) call.write(Buffer.from(`early ${i}`));
      // Each answer waits for the question before, so that all but the first find the layers passed by.
      readMessages(call, message => call.write(message), expect.fail);
    };
    server.register(path, handler, requestSerialize, requestDeserialize, 'bidi');
  });
  opened.push({ close: () => server.forceShutdown() });
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  const client = new Client(`127.0.0.1:${port}`, credentials.createInsecure());
  opened.push(client);
  const call = client.makeBidiStreamRequest(path, requestSerialize, requestDeserialize).on('error', () => {});
  // Only then there is a stream under this end.
  const messages = await new Promise<string[]>(resolve => call.once('data', first => resolve([`${first}`])));
  await new Promise<void>(resolve => {
    const take = (message: Buffer): void => {
      messages.push(`${message}`);
      if (messages.length === 10) resolve();
      else if (messages.length >= 5 && messages.length < 10) call.write(Buffer.from(`late ${messages.length}`));
    };
    readMessages(call, take, expect.fail);
  });
  expect(messages).toEqual([0, 1, 2, 3, 4].map(i => `early ${i}`).concat([5, 6, 7, 8, 9].map(i => `late ${i}`)));
  expect(await widened).toBe(true);
  expect(widenReceiveWindow(call, WIDE_WINDOW_BYTES)).toBe(true);
  await expect.poll(() => streamBelow(call)!.state.localWindowSize).toBeGreaterThan(WIDE_WINDOW_BYTES - 1_000);
  const layers = vi.fn();
  call.on('data', layers);
  call.write(Buffer.from('passed by'));
  await expect.poll(() => messages).toContain('passed by');
  expect(layers).not.toHaveBeenCalled();
});
