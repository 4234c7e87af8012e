import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { create, toBinary } from '@bufbuild/protobuf';
import { Metadata } from '@grpc/grpc-js';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Connection } from '../../../src/client/link/connection.ts';
import { HEARTBEATS } from '../../../src/grpc-wire/heartbeats.ts';
import { METHODS } from '../../../src/grpc-wire/service-methods.ts';

/** More than the 12 s for which a stream may be silent. */
const SECONDS = 20;
const BYTES_PER_SECOND = 8_000;

/** A response with about this number of bytes, framed as by gRPC. */
function responseOf(bytes: number): Buffer {
  const response = { case: 'part', value: { body: new Uint8Array(bytes) } } as const;
  const encoded = toBinary(METHODS.consume.output, create(METHODS.consume.output, { response }));
  const head = Buffer.alloc(5);
  head.writeUInt32BE(encoded.length, 1);
  return Buffer.concat([head, encoded]);
}

/** Returns a function that opens streams on one connection, to a node that the test plays. The test moves the client's timers. */
async function connected() {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const endpoint = { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
  const route = { address: `${endpoint.host}:${endpoint.port}`, endpoint };
  const connection = new Connection(route, { name: undefined, tls: undefined }, new Metadata());
  onTestFinished(() => {
    vi.useRealTimers();
    connection.destroy();
    server.close();
  });
  return async () => {
    const errors: string[] = [];
    const stream = connection.open(METHODS.consume).on('error', ({ message }) => errors.push(message));
    const [far] = (await once(server, 'stream')) as [ServerHttp2Stream];
    far.on('error', () => {}).respond({ 'content-type': 'application/grpc', [HEARTBEATS]: '1' });
    await once(stream, 'metadata');
    /** The answer to the ping shows that the client has read the bytes. */
    const send = async (bytes: Buffer): Promise<void> => {
      await new Promise(resolve => far.write(bytes, resolve));
      await new Promise(resolve => far.session!.ping(resolve));
    };
    return { stream, errors, send };
  };
}

it.each([
  { seconds: SECONDS, errors: [] },
  { seconds: 1, errors: ['no heartbeat for 12000 ms'] },
])('a stream is not silent while a large response arrives (for $seconds s)', async ({ seconds, errors }) => {
  const one = await (await connected())();
  const response = responseOf((SECONDS + 1) * BYTES_PER_SECOND);
  for (let second = 0; second < SECONDS; second++) {
    if (second < seconds) await one.send(response.subarray(second * BYTES_PER_SECOND, (second + 1) * BYTES_PER_SECOND));
    vi.advanceTimersByTime(1_000);
  }
  expect(one.errors).toEqual(errors);
});

it('the whole responses of another stream do not hide that a stream is silent', async () => {
  const open = await connected();
  const [silent, busy] = [await open(), await open()];
  for (let second = 0; second < SECONDS; second++) {
    await Promise.all([busy.send(responseOf(BYTES_PER_SECOND)), once(busy.stream, 'data')]);
    vi.advanceTimersByTime(1_000);
  }
  expect([silent.errors[0], busy.errors]).toEqual(['no heartbeat for 12000 ms', []]);
});
